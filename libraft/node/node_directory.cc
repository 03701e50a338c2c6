#include "libraft/node/node_directory.h"

#include <leveldb/env.h>

#include <filesystem>
#include <system_error>

#include "libraft/base/descriptors.h"
#include "libraft/base/durable_file.h"
#include "libraft/disk/database.h"
#include "libraft/membership/identity.h"

namespace raft {
namespace {

constexpr const char* kIdentityName = "identity";
constexpr const char* kOptionsName = "node-options";
constexpr const char* kLogOwnerName = "log/owner";
constexpr const char* kFirstStartName = "first-start";
constexpr const char* kSetAsideName = "set-aside";

constexpr const char* kAdviceForLostParts =
    "; put it back or, if a majority works without this node, start it with an empty directory";

}  // namespace

/// A file that cannot be examined may exist.
bool NodeDirectory::has(const std::string& name) const {
  std::error_code error;
  return std::filesystem::exists(path(name), error) || error;
}

bool NodeDirectory::has_log() const {
  return database_exists(*leveldb::Env::Default(), log());
}

std::optional<std::string> NodeDirectory::read(const std::string& name) const {
  if (!has(name)) return std::nullopt;
  const auto text = read_file(*leveldb::Env::Default(), path(name));
  if (text) return *text;
  note_if_lack_of_descriptors(text.error().what);
  reads_ = fail(text.error());
  return "";
}

Result<void> NodeDirectory::write(const std::string& name, std::string_view text) const {
  return reads_ ? write_durably(path(name), text) : reads_;
}

Result<void> NodeDirectory::remove(const std::string& name) const {
  if (!has(name)) return {};
  RETURN_IF_ERROR(to_result(leveldb::Env::Default()->RemoveFile(path(name)), path(name)));
  return sync_path(root_);
}

Result<Identity> NodeDirectory::read_identity(const std::string& name) const {
  const auto text = read(name);
  RETURN_IF_ERROR(reads_);
  if (!text) return fail(ErrorCode::kNotFound, path(name), std::string("is missing") + kAdviceForLostParts);
  return decode_identity(path(name), *text);
}

Result<void> NodeDirectory::compare(const std::string& name, const Identity& expected) const {
  ASSIGN_OR_RETURN(const Identity found, read_identity(name));
  if (found == expected) return {};
  const auto text = [](const Identity& one) {
    return "member " + std::to_string(one.member) + " of cluster " + std::to_string(one.cluster);
  };
  return fail(ErrorCode::kMismatch, path(name),
              "belongs to " + text(found) + ", but this is " + text(expected) +
                  "; check `directory`, `self` and `cluster_id`");
}

Result<void> NodeDirectory::write_identity(const Identity& owner) const {
  RETURN_IF_ERROR(write(kOptionsName, encode_identity(configured_)));
  return write(kIdentityName, encode_identity(owner));
}

Result<void> NodeDirectory::update() const {
  if (const auto suffix = read(kSetAsideName)) {
    RETURN_IF_ERROR(reads_);
    for (const char* part : {"log", "state", "state.received", kIdentityName}) {
      if (has(part)) RETURN_IF_ERROR(rename_durably(path(part), path(part) + *suffix));
    }
    RETURN_IF_ERROR(remove(kSetAsideName));
  }
  const bool is_older = !has(kIdentityName) && !has(kLogOwnerName) && has_log();
  return is_older ? write_identity(configured_) : Result<void>();
}

Result<void> NodeDirectory::check_options() const {
  auto same = compare(kOptionsName, configured_);
  if (const auto owner = identity(); !same && owner && compare(kOptionsName, *owner))
    same.error().what +=
        "; if they were wrong at the first start after the upgrade from 0.2, delete the files identity and "
        "log/owner";
  return same;
}

Result<void> NodeDirectory::record_log(const Identity& owner) const {
  if (!has(kLogOwnerName)) RETURN_IF_ERROR(write(kLogOwnerName, encode_identity(owner)));
  return remove(kFirstStartName);
}

Result<Identity> NodeDirectory::identity() const {
  return read_identity(kIdentityName);
}

Result<void> NodeDirectory::check_usable() const {
  if (has(kIdentityName) || !(has_log() || has("state"))) return {};
  return fail(ErrorCode::kMismatch, root_,
              std::string("contains data, but no identity file") + kAdviceForLostParts);
}

Result<void> NodeDirectory::prepare() const {
  RETURN_IF_ERROR(check_usable());
  return create_directories_durably(root_);
}

Result<void> NodeDirectory::begin_first_start() const {
  return write(kFirstStartName, "");
}

bool NodeDirectory::is_first_start() const {
  return has(kFirstStartName);
}

Result<void> NodeDirectory::claim(const Identity& owner) const {
  return has(kIdentityName) ? compare(kIdentityName, owner) : write_identity(owner);
}

Result<void> NodeDirectory::check_log(const Identity& owner) const {
  if (is_log_lost({.has_log = has_log(), .has_state = has("state"), .is_first_start = is_first_start()}))
    return fail(ErrorCode::kCorruption, log(), std::string("the Raft log is missing") + kAdviceForLostParts);
  return has(kLogOwnerName) ? compare(kLogOwnerName, owner) : Result<void>();
}

Result<void> NodeDirectory::check_unchanged(const Identity& /*owner*/) const {
  for (const char* part : {kIdentityName, kLogOwnerName}) {
    if (!has(part)) return fail(ErrorCode::kCorruption, path(part), "was removed while the node was running");
  }
  return {};
}

Result<void> NodeDirectory::order_set_aside() const {
  ASSIGN_OR_RETURN(const Paths entries, list_directory(root_));
  std::size_t number = 1;
  while (number <= entries.size() && has("identity.replaced-" + std::to_string(number))) ++number;
  return write(kSetAsideName, ".replaced-" + std::to_string(number));
}

}  // namespace raft
