#include "libraft/node/node_directory.h"

#include "libraft/base/durable_file.h"
#include "libraft/membership/identity.h"

namespace raft {
namespace {

constexpr const char* kIdentityName = "identity";
constexpr const char* kOptionsName = "node-options";

constexpr const char* kAdviceForLostParts =
    "; put it back or, if a majority works without this node, start it with an empty directory";

}  // namespace

std::optional<std::string> NodeDirectory::read(const std::string& name) const {
  const auto text = files().read(path(name));
  if (text) return *text;
  reads_ = fail(text.error());
  return "";
}

Result<void> NodeDirectory::write(const std::string& name, std::string_view text) const {
  return reads_ ? MemberDirectory::write(name, text) : reads_;
}

Result<Identity> NodeDirectory::read_identity(const std::string& name) const {
  const auto text = read(name);
  RETURN_IF_ERROR(reads_);
  if (!text) return fail(ErrorCode::kNotFound, path(name), std::string("is missing") + kAdviceForLostParts);
  return decode_identity(path(name), *text);
}

Result<Identity> NodeDirectory::identity() const {
  return read_identity(kIdentityName);
}

Result<void> NodeDirectory::update() const {
  if (const auto suffix = set_aside_suffix()) {
    RETURN_IF_ERROR(reads_);
    RETURN_IF_ERROR(set_aside({log(), state(), path("state.received")}, *suffix));
  }
  if (files().exists(path(kIdentityName), true) || files().exists(owner_file(log()), true) || !has_log())
    return {};
  RETURN_IF_ERROR(write(kOptionsName, encode_identity(configured_)));
  return write(kIdentityName, encode_identity(configured_));
}

Result<void> NodeDirectory::check_options() const {
  ASSIGN_OR_RETURN(const Identity found, read_identity(kOptionsName));
  if (found == configured_) return {};
  std::string what = explain_owner(found, configured_);
  if (const auto owner = identity(); owner && *owner == found) {
    what +=
        "; if they were wrong at the first start after the upgrade from 0.2, delete the files identity and "
        "log/owner";
  }
  return fail(ErrorCode::kMismatch, path(kOptionsName), what);
}

Result<void> NodeDirectory::prepare() const {
  RETURN_IF_ERROR(check_usable());
  return files().is_file_system() ? create_directories_durably(root_) : Result<void>();
}

Result<void> NodeDirectory::begin_first_start() const {
  RETURN_IF_ERROR(write(kOptionsName, encode_identity(configured_)));
  return MemberDirectory::begin_first_start();
}

Error NodeDirectory::explain(Fault fault) const {
  const std::string advice = kAdviceForLostParts;
  if (fault == Fault::kNoIdentity)
    return {ErrorCode::kMismatch, root_, "contains data, but no identity file" + advice};
  if (fault == Fault::kLogLost) return {ErrorCode::kCorruption, log(), "the Raft log is missing" + advice};
  return {ErrorCode::kMismatch, log(),
          "belongs to another member or cluster, so the log of this one is missing" + advice};
}

std::string NodeDirectory::explain_owner(const Identity& found, const Identity& owner) const {
  const auto text = [](const Identity& one) {
    return "member " + std::to_string(one.member) + " of cluster " + std::to_string(one.cluster);
  };
  return "belongs to " + text(found) + ", but this is " + text(owner) +
         "; check `directory`, `self` and `cluster_id`";
}

}  // namespace raft
