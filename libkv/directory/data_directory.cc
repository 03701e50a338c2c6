#include "libkv/directory/data_directory.h"

#include <leveldb/env.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <random>

#include "libkv/directory/layout.h"
#include "libkv/directory/link_tree.h"
#include "libkv/directory/member_files.h"
#include "libraft/directory/file_system.h"
#include "libraft/disk/database.h"
#include "libraft/membership/identity.h"

namespace kv {
namespace {

using raft::ErrorCode;
using raft::fail;

/// The file has two lines: the data directory and its log. A copy of the directory must not use that log.
constexpr const char* kLogPlace = "/wal-dir";
constexpr const char* kFirstStart = "/first-start";

/// Without an identity file, one of these shows that a directory is flat.
constexpr std::array kSignsOfFlatLayout{"/snap",      "/wal/CURRENT",  kFirstStart,
                                        "/set-aside", "/former-peers", "/move-from-etcd"};

/// A log on another disk may be a mount point or a link, or in a directory that the member cannot change. Its
/// files then move to a directory in it, as they do if it is shared with a log of etcd, which stays.
raft::Result<void> set_log_aside(raft::FileSystem& files, std::string log, const std::string& suffix) {
  if (!files.exists(log, true)) return {};
  log.resize(log.find_last_not_of('/') + 1);
  ASSIGN_OR_RETURN(const raft::Paths paths, files.list(log));
  const bool is_shared =
      std::ranges::any_of(paths, [](const auto& path) { return path.extension() == ".wal"; });
  if (!is_shared && !files.is_elsewhere(log) && files.rename(log, log + suffix)) return {};
  return move_log_files(files, log, log + "/wal" + suffix);
}

}  // namespace

DataDirectory::DataDirectory(std::string root, const std::string& log, leveldb::Env* disk)
    : root_(std::move(root)), flat_log_(root_ + "/wal"), disk_(disk), files_(raft::FileSystem::of(disk)) {
  log_ = log;
  member_log_ = member() + "/wal";
}

std::string DataDirectory::member() const {
  const auto has_home = [this](const char* home) { return sees(root_ + home + "/identity"); };
  const bool is_folder =
      sees(root_ + "/snap") && (has_home(layout::kDatabase) || has_home(layout::kSecondHome));
  return is_folder ? root_ : root_ + "/member";
}

bool DataDirectory::is_flat() const {
  if (!files().has_links()) return !sees(member() + layout::kDatabase + "/.");  // it cannot migrate
  const auto has = [this](const char* name) { return sees(root_ + name); };
  if (has("/identity") ? layout::is_guard(files(), root_ + "/identity")
                       : std::ranges::none_of(kSignsOfFlatLayout, has))
    return false;
  const std::string folder = member();
  return !sees(folder + layout::kDatabase + "/identity") && !sees(folder + layout::kSecondHome + "/identity");
}

std::string DataDirectory::home() const {
  if (is_flat()) return root_;
  const std::string folder = member();
  const auto has = [&](const std::string& name) { return sees(folder + name); };
  const bool is_second = !has(layout::kDatabase + std::string("/")) &&
                         (has(layout::kSecondHome) || (has(layout::kDatabase) && !has_placeholder()));
  return folder + (is_second ? layout::kSecondHome : layout::kDatabase);
}

std::string DataDirectory::top() const {
  return !is_flat() && exists(member()) ? member() : root_;
}

const std::string& DataDirectory::log() const {
  if (has_separate_log()) return log_;
  return is_flat() ? flat_log_ : member_log_;
}

DataDirectory DataDirectory::find(const std::string& root) {
  const DataDirectory plain(root);
  // A home or `member` that is given in its place stands for the whole directory.
  const std::string real = plain.files().real_path(root);
  for (const std::string_view home : {layout::kDatabase, layout::kSecondHome}) {
    if (real.ends_with(home) && plain.identity() && !plain.has_log())
      return find(real.substr(0, real.size() - home.size()));
  }
  if (plain.member() == root && !plain.has_log() && real.ends_with("/member"))
    return find(std::filesystem::path(real).parent_path());
  const auto log = plain.recorded_log();
  if (!log || !*log) return root;  // the survey of the result reports a record that cannot be read
  const DataDirectory recorded(root, **log);
  const auto owner = recorded.identity();
  if (!owner) return recorded.has_log() ? recorded : plain;
  // It may be damaged, or its disk may not be mounted.
  const bool is_own_rest = !plain.has_log() && recorded.check_log_owner(*owner);
  return recorded.check_log(*owner) || is_own_rest ? recorded : plain;
}

raft::Result<std::optional<std::string>> DataDirectory::recorded_log() const {
  ASSIGN_OR_RETURN(const auto text, files().read(home() + kLogPlace));
  const std::string place = text.value_or("");
  const std::string own = files().real_path(root_) + "\n";
  if (!place.starts_with(own)) return std::nullopt;
  return place.substr(own.size(), place.size() - own.size() - 1);
}

raft::Result<void> DataDirectory::record_log(const Identity& identity) const {
  RETURN_IF_ERROR(MemberFiles(*this).record_log(identity));
  const bool inside = files().real_path(log()) == files().real_path(DataDirectory(root_, "", disk_).log());
  const std::string place = inside ? "" : files().real_path(root_) + "\n" + files().real_path(log()) + "\n";
  ASSIGN_OR_RETURN(const auto text, files().read(home() + kLogPlace));
  return text.value_or("") == place ? raft::Result<void>() : write(home() + kLogPlace, place);
}

raft::Result<void> DataDirectory::record_log_place(const std::string& root, const std::string& log) const {
  std::error_code ignored;
  std::string place =
      std::filesystem::weakly_canonical(std::filesystem::absolute(root, ignored), ignored).string();
  if (place.size() > 1 && place.ends_with('/')) place.pop_back();
  return write(
      home() + kLogPlace,
      place + "\n" +
          std::filesystem::weakly_canonical(std::filesystem::absolute(log, ignored), ignored).string() +
          "\n");
}

raft::FileSystem& DataDirectory::files() const {
  return *files_;
}

bool DataDirectory::exists(const std::string& path, bool if_unknown) const {
  return files_->exists(path, if_unknown);
}

raft::Result<void> DataDirectory::remove(const std::string& path) const {
  return files_->remove(path);
}

raft::Result<void> DataDirectory::rename(const std::string& from, const std::string& to) const {
  return files_->rename(from, to);
}

bool DataDirectory::sees(const std::string& path) const {
  return files().env().FileExists(path);
}

raft::Result<void> DataDirectory::begin_first_start() const {
  return MemberFiles(*this).begin_first_start();
}

bool DataDirectory::is_first_start() const {
  return MemberFiles(*this).is_first_start();
}

raft::Result<void> DataDirectory::end_first_start() const {
  RETURN_IF_ERROR(remove(home() + layout::kRestored));
  return MemberFiles(*this).end_first_start();
}

raft::Result<void> DataDirectory::check_log(const Identity& identity) const {
  return MemberFiles(*this).check_log(identity, std::nullopt);
}

raft::Result<void> DataDirectory::check_log_owner(const Identity& identity) const {
  return MemberFiles(*this).check_log_owner(identity);
}

raft::Result<void> DataDirectory::check_unchanged(const Identity& identity) const {
  return MemberFiles(*this).check_unchanged(identity);
}

DataDirectory::State DataDirectory::state() const {
  if (exists(identity_file())) return exists(states()) ? State::kInUse : State::kClaimed;
  const auto segments = sees(member_log_) ? layout::etcd_log_files(files(), member_log_) : raft::Paths();
  const bool has_etcd_log = !segments || !segments->empty();  // what cannot be listed is not empty
  const bool of_etcd = has_etcd_database() || (has_etcd_log && !has_placeholder() && !is_moving());
  return of_etcd ? State::kOfEtcd : State::kEmpty;
}

bool DataDirectory::is_moving() const {
  return sees(move_file());
}

bool DataDirectory::has_log() const {
  return raft::database_exists(files().env(), log());
}

raft::Result<void> DataDirectory::check_usable() const {
  return MemberFiles(*this).check_usable();
}

raft::Result<void> DataDirectory::prepare() const {
  RETURN_IF_ERROR(check_usable());
  RETURN_IF_ERROR(layout::create_private(files(), root_, raft::Owner::kCaller));
  if (is_flat()) return {};
  RETURN_IF_ERROR(layout::create_private(files(), member()));
  return layout::create_private(files(), home());
}

raft::Result<void> DataDirectory::claim(const Identity& identity) const {
  return MemberFiles(*this).claim(identity);
}

std::uint64_t draw_id() {
  std::random_device device;
  std::uint64_t id = 0;
  while (id == 0) id = std::uint64_t{device()} << 32U | device();
  return id;
}

raft::Result<void> DataDirectory::replace_identity(const Identity& identity) const {
  return write(identity_file(), raft::encode_identity(identity));
}

raft::Result<Identity> DataDirectory::identity() const {
  const std::string path = identity_file();
  const auto text = files().read(path);
  const bool is_read = text && *text;
  if (is_read && **text == layout::kGuard && path != identity_file())
    return identity();  // it has just been migrated
  if (is_read) return raft::decode_identity(path, **text);
  if (!text) return fail(text.error());
  if (has_placeholder() && !exists(states())) {
    return fail(ErrorCode::kNotFound, member(),
                "has only placeholders; kvd 0.2 and older keep the data beside this folder");
  }
  return fail(ErrorCode::kNotFound, path, "cannot be read; is this the data directory of a kvd server?");
}

raft::Result<void> DataDirectory::order_set_aside() const {
  return MemberFiles(*this).order_set_aside();
}

raft::Result<void> DataDirectory::set_aside_if_ordered() const {
  ASSIGN_OR_RETURN(const auto pending, MemberFiles(*this).pending_procedure());
  if (!pending || pending->kind != raft::Procedure::Kind::kSetAside) return {};
  RETURN_IF_ERROR(remove(member() + layout::kMigrating));
  if (has_placeholder()) {
    // Without an identity file, the placeholders would be a sign of lost data.
    if (is_placeholder(member() + layout::kFirstEtcdSegment))
      RETURN_IF_ERROR(remove(member() + layout::kFirstEtcdSegment));
    RETURN_IF_ERROR(remove(member() + layout::kDatabase));
    for (const char* part : {"/wal", "/snap"}) files().remove_if_empty(member() + part);
  }
  ASSIGN_OR_RETURN(const std::vector<std::string> logs, MemberFiles(*this).own_logs());
  for (const std::string& own : logs) RETURN_IF_ERROR(set_log_aside(files(), own, pending->aside));
  return MemberFiles(*this).set_aside({states()}, pending->aside);
}

raft::Result<std::shared_ptr<void>> DataDirectory::lock_log() const {
  if (auto lock = files().lock(log() + "/LOCK"); lock || lock.error().cause != raft::Cause::kOther)
    return lock;
  return fail(ErrorCode::kUnavailable, log(),
              "is in use by a running kvd, or cannot be written; stop it first");
}

std::optional<std::string> DataDirectory::read(const std::string& path) const {
  return exists(path) ? files().read(path).value_or("") : std::nullopt;
}

raft::Result<void> DataDirectory::write(const std::string& path, std::string_view text) const {
  return files().write(path, text);
}

}  // namespace kv
