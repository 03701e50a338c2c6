#include "libkv/directory/data_directory.h"

#include <leveldb/env.h>

#include <filesystem>
#include <random>

#include "libkv/directory/layout.h"
#include "libraft/directory/file_system.h"
#include "libraft/disk/database.h"
#include "libraft/membership/identity.h"

namespace kv {

using raft::ErrorCode;
using raft::fail;

DataDirectory::DataDirectory(std::string root, const std::string& log, leveldb::Env* disk)
    : root_(std::move(root)), flat_log_(root_ + "/wal"), disk_(disk), files_(raft::FileSystem::of(disk)) {
  log_ = log;
  member_log_ = member() + "/wal";
}

DirectoryLayout DataDirectory::current_layout() const {
  return resolved_ ? *resolved_ : layout::resolve(files(), root_);
}

DataDirectory DataDirectory::resolved() const {
  DataDirectory copy = *this;
  if (DirectoryLayout found = current_layout(); found.is_final)
    copy.resolved_ = std::make_shared<const DirectoryLayout>(std::move(found));
  return copy;
}

std::string DataDirectory::member() const {
  return resolved_ ? resolved_->member : layout::member_folder(files(), root_);
}

bool DataDirectory::is_flat() const {
  return current_layout().is_flat;
}

std::string DataDirectory::home() const {
  return current_layout().home;
}

std::string DataDirectory::top() const {
  return !is_flat() && exists(member()) ? member() : root_;
}

const std::string& DataDirectory::log() const {
  return has_separate_log() ? log_ : usual_log();
}

std::string DataDirectory::identity_file() const {
  return in_home(raft::kIdentityFile);
}

std::string DataDirectory::founding_file() const {
  return in_home(raft::kFoundingFile);
}

std::string DataDirectory::last_start_file() const {
  return in_home(kLastStartFile);
}

std::string DataDirectory::recovery_file() const {
  return in_home(raft::kProcedureFile);
}

std::string DataDirectory::last_recovery_file() const {
  return in_home(kLastRecoveryFile);
}

std::string DataDirectory::move_file() const {
  return in_home(kMoveOrderFile);
}

/// The record has two lines: the data directory and its log. A copy of the directory must not use that log.
raft::Result<std::optional<std::string>> DataDirectory::recorded_log() const {
  ASSIGN_OR_RETURN(const auto text, files().read(in_home(kLogPlaceFile)));
  const std::string place = text.value_or("");
  const std::string own = files().real_path(root_) + "\n";
  if (!place.starts_with(own)) return std::nullopt;
  return place.substr(own.size(), place.size() - own.size() - 1);
}

raft::Result<void> DataDirectory::record_log_place(const std::string& root, const std::string& log) const {
  const auto real = [](const std::string& path) {
    std::error_code ignored;
    return std::filesystem::weakly_canonical(std::filesystem::absolute(path, ignored), ignored).string();
  };
  std::string place = real(root);
  if (place.size() > 1 && place.ends_with('/')) place.pop_back();
  return write(in_home(kLogPlaceFile), place + "\n" + real(log) + "\n");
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

DataDirectory::State DataDirectory::state() const {
  if (exists(identity_file())) return exists(states()) ? State::kInUse : State::kClaimed;
  const auto segments = sees(member_log_) ? layout::etcd_log_files(files(), member_log_) : raft::Paths();
  const bool has_etcd_log = !segments || !segments->empty();  // an unreadable folder may hold a log
  const bool of_etcd = has_etcd_database() || (has_etcd_log && !has_placeholder() && !is_moving());
  return of_etcd ? State::kOfEtcd : State::kEmpty;
}

bool DataDirectory::is_moving() const {
  return sees(move_file());
}

bool DataDirectory::has_log() const {
  return raft::database_exists(files().env(), log());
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
    return identity();  // a start has just converted the directory
  if (is_read) return raft::decode_identity(path, **text);
  if (!text) return fail(text.error());
  if (has_placeholder() && !exists(states())) {
    return fail(ErrorCode::kNotFound, member(),
                "has only placeholders; kvd 0.2 and older keep the data beside this folder");
  }
  return fail(ErrorCode::kNotFound, path, "cannot be read; is this the data directory of a kvd server?");
}

raft::Result<std::shared_ptr<void>> DataDirectory::lock_log() const {
  if (auto lock = files().lock(log() + "/LOCK"); lock || lock.error().cause != raft::Cause::kOther)
    return lock;
  return fail(ErrorCode::kUnavailable, log(),
              "is in use by a running kvd, or cannot be written; stop it first");
}

raft::Result<void> DataDirectory::write(const std::string& path, std::string_view text) const {
  return files().write(path, text);
}

}  // namespace kv
