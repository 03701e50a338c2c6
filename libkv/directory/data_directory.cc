#include "libkv/directory/data_directory.h"

#include <leveldb/env.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <filesystem>
#include <random>

#include "libkv/directory/layout.h"
#include "libkv/directory/link_tree.h"
#include "libkv/directory/member_files.h"
#include "libraft/base/descriptors.h"
#include "libraft/base/durable_file.h"
#include "libraft/directory/small_files.h"
#include "libraft/disk/database.h"
#include "libraft/disk/file_lock.h"
#include "libraft/membership/identity.h"

namespace kv {
namespace {

using raft::ErrorCode;
using raft::fail;

/// The file has two lines: the data directory and its log. A copy of the directory must not use that log.
constexpr const char* kLogPlace = "/wal-dir";
constexpr const char* kFirstStart = "/first-start";
using layout::kSetAside;

/// Without an identity file, one of these shows that a directory is flat.
constexpr std::array kSignsOfFlatLayout{"/snap",   "/wal/CURRENT",  kFirstStart,
                                        kSetAside, "/former-peers", "/move-from-etcd"};

using layout::real_path;

/// A log on another disk may be a mount point or a link, or in a directory that the member cannot change. Its
/// files then move to a directory in it, as they do if it is shared with a log of etcd, which stays.
raft::Result<void> set_log_aside(const std::string& log, const std::string& suffix) {
  std::vector<std::string> names;
  RETURN_IF_ERROR(raft::to_result(leveldb::Env::Default()->GetChildren(log, &names), log));
  const bool is_shared =
      std::ranges::any_of(names, [](const std::string& name) { return name.ends_with(".wal"); });
  const std::string real = real_path(log);
  if (!is_shared && !layout::is_elsewhere(log) && raft::rename_durably(real, real + suffix)) return {};
  return move_log_files(log, log + "/wal" + suffix);
}

/// Callers take a file that cannot be read for missing or empty, so a lack of descriptors must be recorded.
leveldb::Status noted(leveldb::Status status) {
  if (status.IsIOError()) raft::note_if_lack_of_descriptors(status.ToString());
  return status;
}

}  // namespace

DataDirectory::DataDirectory(std::string root, const std::string& log, leveldb::Env* disk)
    : root_(std::move(root)), flat_log_(root_ + "/wal"), disk_(disk) {
  log_ = log;
  member_log_ = member() + "/wal";
}

std::string DataDirectory::member() const {
  if (disk_ != nullptr) return root_ + "/member";
  const auto has_home = [this](const char* home) { return files().FileExists(root_ + home + "/identity"); };
  return has_home(layout::kDatabase) || has_home(layout::kSecondHome) ? root_ : root_ + "/member";
}

bool DataDirectory::is_flat() const {
  // The migration needs links, which an Env does not have.
  if (disk_ != nullptr) return !disk_->FileExists(member() + layout::kDatabase + "/.");
  const auto has = [this](const char* name) { return files().FileExists(root_ + name); };
  if (has("/identity") ? layout::is_guard(root_ + "/identity")
                       : std::ranges::none_of(kSignsOfFlatLayout, has))
    return false;
  const std::string folder = member();
  return !files().FileExists(folder + layout::kDatabase + "/identity") &&
         !files().FileExists(folder + layout::kSecondHome + "/identity");
}

std::string DataDirectory::home() const {
  if (is_flat()) return root_;
  const std::string folder = member();
  const auto has = [&](const std::string& name) { return files().FileExists(folder + name); };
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
  const std::string real = real_path(root);
  for (const std::string_view home : {layout::kDatabase, layout::kSecondHome}) {
    if (real.ends_with(home) && plain.identity() && !plain.has_log())
      return find(real.substr(0, real.size() - home.size()));
  }
  if (plain.member() == root && !plain.has_log() && real.ends_with("/member"))
    return find(std::filesystem::path(real).parent_path());
  const auto log = plain.recorded_log();
  if (!log) return root;
  const DataDirectory recorded(root, *log);
  const auto owner = recorded.identity();
  if (!owner) return recorded.has_log() ? recorded : plain;
  // It may be damaged, or its disk may not be mounted.
  const bool is_own_rest = !plain.has_log() && recorded.check_log_owner(*owner);
  return recorded.check_log(*owner) || is_own_rest ? recorded : plain;
}

std::optional<std::string> DataDirectory::recorded_log() const {
  const std::string place = read(home() + kLogPlace).value_or("");
  const std::string own = real_path(root_) + "\n";
  if (!place.starts_with(own)) return std::nullopt;
  return place.substr(own.size(), place.size() - own.size() - 1);
}

raft::Result<void> DataDirectory::record_log(const Identity& identity) const {
  RETURN_IF_ERROR(MemberFiles(*this).record_log(identity));
  const bool inside = real_path(log()) == real_path(DataDirectory(root_, "", disk_).log());
  const std::string place = inside ? "" : real_path(root_) + "\n" + real_path(log()) + "\n";
  return read(home() + kLogPlace).value_or("") == place ? raft::Result<void>()
                                                        : write(home() + kLogPlace, place);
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

leveldb::Env& DataDirectory::files() const {
  return raft::SmallFiles(disk_).env();
}

bool DataDirectory::exists(const std::string& path, bool if_unknown) const {
  return raft::SmallFiles(disk_).exists(path, if_unknown);
}

raft::Result<void> DataDirectory::remove(const std::string& path) const {
  return raft::SmallFiles(disk_).remove(path);
}

raft::Result<void> DataDirectory::rename(const std::string& from, const std::string& to) const {
  return raft::SmallFiles(disk_).rename(from, to);
}

raft::Result<void> DataDirectory::begin_first_start() const {
  return MemberFiles(*this).begin_first_start();
}

bool DataDirectory::is_first_start() const {
  return MemberFiles(*this).is_first_start();
}

raft::Result<void> DataDirectory::end_first_start() const {
  if (disk_ == nullptr) RETURN_IF_ERROR(remove(home() + layout::kRestored));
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
  const bool has_etcd_log = files().FileExists(member_log_) && !layout::etcd_log_files(member_log_).empty();
  const bool of_etcd = has_etcd_database() || (has_etcd_log && !has_placeholder() && !is_moving());
  return of_etcd ? State::kOfEtcd : State::kEmpty;
}

bool DataDirectory::is_moving() const {
  return files().FileExists(move_file());
}

bool DataDirectory::has_log() const {
  return raft::database_exists(files(), log());
}

raft::Result<void> DataDirectory::check_usable() const {
  return MemberFiles(*this).check_usable();
}

raft::Result<void> DataDirectory::prepare() const {
  RETURN_IF_ERROR(check_usable());
  if (disk_ != nullptr)
    return exists(root_) ? raft::Result<void>() : raft::to_result(disk_->CreateDir(root_), root_);
  if (is_flat()) return {};
  RETURN_IF_ERROR(layout::create_private(root_, raft::Owner::kCaller));
  RETURN_IF_ERROR(layout::create_private(member()));
  return layout::create_private(home());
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
  std::string text;
  const leveldb::Status status = noted(leveldb::ReadFileToString(&files(), path, &text));
  if (text == layout::kGuard && path != identity_file()) return identity();  // it has just been migrated
  if (status.ok()) return raft::decode_identity(path, text);
  if (raft::names_lack_of_descriptors(status.ToString()))
    return fail(ErrorCode::kUnavailable, path, status.ToString());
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
  ASSIGN_OR_RETURN(const auto suffix, MemberFiles(*this).set_aside_suffix());
  if (!suffix) return {};
  if (disk_ == nullptr) RETURN_IF_ERROR(remove(member() + layout::kMigrating));
  if (has_placeholder()) {
    // Without an identity file, the placeholders would be a sign of lost data.
    if (is_placeholder(member() + layout::kFirstEtcdSegment))
      RETURN_IF_ERROR(remove(member() + layout::kFirstEtcdSegment));
    RETURN_IF_ERROR(remove(member() + layout::kDatabase));
    for (const char* part : {"/wal", "/snap"}) ::rmdir((member() + part).c_str());
  }
  for (const std::string& own : MemberFiles(*this).own_logs()) {
    RETURN_IF_ERROR(disk_ != nullptr || !exists(own) ? rename(own, own + *suffix)
                                                     : set_log_aside(own, *suffix));
  }
  return MemberFiles(*this).set_aside({states(), resync_file()}, *suffix);
}

raft::Result<std::shared_ptr<void>> DataDirectory::lock_log() const {
  const std::string file = log() + "/LOCK";
  if (disk_ == nullptr) {
    std::unique_ptr<leveldb::FileLock> lock;
    if (noted(raft::lock_file(raft::FilePlace(file), lock)).ok())
      return std::shared_ptr<void>(std::move(lock));
  } else if (leveldb::FileLock* lock = nullptr; noted(disk_->LockFile(file, &lock)).ok()) {
    return std::shared_ptr<void>(lock, [env = disk_](leveldb::FileLock* held) { env->UnlockFile(held); });
  }
  return fail(ErrorCode::kUnavailable, log(),
              "is in use by a running kvd, or cannot be written; stop it first");
}

std::optional<std::string> DataDirectory::read(const std::string& path) const {
  return exists(path) ? raft::SmallFiles(disk_).read(path).value_or("") : std::nullopt;
}

raft::Result<void> DataDirectory::write(const std::string& path, std::string_view text) const {
  return raft::SmallFiles(disk_).write(path, text);
}

}  // namespace kv
