#include "libkv/directory/data_directory.h"

#include <fcntl.h>
#include <leveldb/env.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <random>

#include "libkv/directory/link_tree.h"
#include "libraft/base/durable_file.h"
#include "libraft/base/units.h"
#include "libraft/disk/database.h"

namespace kv {
namespace {

using raft::ErrorCode;
using raft::fail;

// The complete file, with two hexadecimal numbers. Later formats change the first line.
constexpr const char* kFormat = "kvd data directory, format 1\ncluster %016llx\nmember %016llx\n";

std::string render(const Identity& identity) {
  char text[128];
  std::snprintf(text, sizeof(text), kFormat, static_cast<unsigned long long>(identity.cluster),
                static_cast<unsigned long long>(identity.member));
  return text;
}

raft::Result<Identity> parse(const std::string& path, const std::string& found) {
  unsigned long long cluster = 0;
  unsigned long long member = 0;
  if (std::sscanf(found.c_str(), kFormat, &cluster, &member) != 2 || found != render({cluster, member})) {
    return fail(ErrorCode::kMismatch, path,
                "has a format that this version does not support; the data directory was not changed");
  }
  return Identity{cluster, member};
}

/// The file has two lines: the data directory and its log. A copy of the directory must not use that log.
constexpr const char* kLogPlace = "/wal-dir";
/// In the directory of the log: a copy of the identity file.
constexpr const char* kLogOwner = "/owner";
constexpr const char* kFirstStart = "/first-start";
/// Contains what is appended to the names of the parts.
constexpr const char* kSetAside = "/set-aside";

constexpr const char* kEtcdMember = "/member";
constexpr const char* kEtcdStates = "/member/snap";
constexpr const char* kEtcdDatabase = "/member/snap/db";
constexpr const char* kEtcdLog = "/member/wal";
constexpr const char* kEtcdSegment = "/member/wal/0000000000000000-0000000000000000.wal";
/// Where the placeholders are prepared.
constexpr const char* kNewPlaceholders = "/member.placeholders";
/// etcd takes this for the directory of a proxy, and does not start if it is a file.
constexpr const char* kEtcdProxy = "/proxy";
/// Is recognised by its content, which therefore must never change.
constexpr std::string_view kPlaceholder =
    "This is a data directory of kvd. This file keeps etcd from starting here with an empty store.\n";

std::string real_path(const std::string& path) {
  std::error_code ignored;
  return std::filesystem::canonical(path, ignored).string();
}

/// A log on another disk may be a mount point, or in a directory that the member cannot change. Its files
/// then move to a directory in it, as they do if it is shared with a log of etcd, which stays.
raft::Result<void> set_log_aside(const std::string& log, const std::string& suffix) {
  std::vector<std::string> names;
  leveldb::Env::Default()->GetChildren(log, &names);
  const bool is_shared =
      std::ranges::any_of(names, [](const std::string& name) { return name.ends_with(".wal"); });
  if (!is_shared && raft::rename_durably(log, log + suffix)) return {};
  return move_log_files(log, log + "/wal" + suffix);
}

/// Swaps two directories in `root`, so that etcd finds one of them at any moment. Some network file systems
/// cannot do that at once. A placeholder at kEtcdProxy then keeps etcd from starting, until the caller
/// removes it.
raft::Result<void> swap_directories(const std::string& path, const std::string& other,
                                    const std::string& root) {
  if (::renameat2(AT_FDCWD, path.c_str(), AT_FDCWD, other.c_str(), RENAME_EXCHANGE) == 0) {
    RETURN_IF_ERROR(raft::sync_path(std::filesystem::path(path).parent_path()));
    return raft::sync_path(std::filesystem::path(other).parent_path());
  }
  if (errno != EINVAL && errno != ENOSYS) return fail(ErrorCode::kIo, path, std::strerror(errno));
  const std::string scratch = root + kNewPlaceholders;
  std::error_code ignored;
  std::filesystem::remove_all(scratch, ignored);
  RETURN_IF_ERROR(raft::write_durably(root + kEtcdProxy, kPlaceholder));
  RETURN_IF_ERROR(raft::rename_durably(other, scratch));
  RETURN_IF_ERROR(raft::rename_durably(path, other));
  return raft::rename_durably(scratch, path);
}

raft::Result<void> compare(const std::string& path, const Identity& found, const Identity& identity) {
  if (found == identity) return {};
  const auto describe = [](const Identity& one) {
    return "member " + raft::format_hex(one.member) + " of cluster " + raft::format_hex(one.cluster);
  };
  return fail(ErrorCode::kMismatch, path,
              "belongs to " + describe(found) + ", but this is " + describe(identity) +
                  "; use another --data-dir, or the --initial-cluster and --initial-cluster-token that it "
                  "was created with");
}

}  // namespace

DataDirectory::DataDirectory(std::string root, const std::string& log, leveldb::Env* disk)
    : root_(std::move(root)), log_(log.empty() ? root_ + "/wal" : log), disk_(disk) {}

DataDirectory DataDirectory::find(const std::string& root) {
  const std::string place = DataDirectory(root).read(root + kLogPlace).value_or("");
  const std::string own = real_path(root) + "\n";
  if (!place.starts_with(own)) return root;
  const DataDirectory recorded(root, place.substr(own.size(), place.size() - own.size() - 1));
  const auto owner = recorded.identity();
  return (owner ? recorded.check_log(*owner).has_value() : recorded.has_log()) ? recorded
                                                                               : DataDirectory(root);
}

raft::Result<void> DataDirectory::record_log(const Identity& identity) const {
  if (read(log_ + kLogOwner) != render(identity)) RETURN_IF_ERROR(write(log_ + kLogOwner, render(identity)));
  const bool inside = real_path(log_) == real_path(DataDirectory(root_).log());
  const std::string place = inside ? "" : real_path(root_) + "\n" + real_path(log_) + "\n";
  return read(root_ + kLogPlace).value_or("") == place ? raft::Result<void>()
                                                       : write(root_ + kLogPlace, place);
}

raft::Result<void> DataDirectory::record_log_place(const std::string& root, const std::string& log) const {
  std::error_code ignored;
  std::string place =
      std::filesystem::weakly_canonical(std::filesystem::absolute(root, ignored), ignored).string();
  if (place.size() > 1 && place.ends_with('/')) place.pop_back();
  return write(root_ + kLogPlace, place + "\n" + real_path(log) + "\n");
}

leveldb::Env& DataDirectory::files() const {
  return disk_ != nullptr ? *disk_ : *leveldb::Env::Default();
}

/// A disk in memory may know a directory only by the files in it.
bool DataDirectory::exists(const std::string& path, bool if_unknown) const {
  if (files().FileExists(path)) return true;
  std::vector<std::string> names;
  return files().GetChildren(path, &names).IsIOError() ? if_unknown : !names.empty();
}

raft::Result<void> DataDirectory::remove(const std::string& path) const {
  if (!exists(path)) return {};
  RETURN_IF_ERROR(raft::to_result(files().RemoveFile(path), path));
  return disk_ != nullptr ? raft::Result<void>() : raft::sync_path(root_);
}

raft::Result<void> DataDirectory::rename(const std::string& from, const std::string& to) const {
  if (!exists(from, true)) return {};
  return disk_ != nullptr ? raft::to_result(disk_->RenameFile(from, to), from)
                          : raft::rename_durably(from, to);
}

raft::Result<void> DataDirectory::begin_first_start() const {
  RETURN_IF_ERROR(prepare());
  RETURN_IF_ERROR(remove(last_start_file()));
  return write(root_ + kFirstStart, "");
}

/// An older version may have completed the start, without removing the file.
bool DataDirectory::is_first_start() const {
  return exists(root_ + kFirstStart) && !exists(last_start_file());
}

raft::Result<void> DataDirectory::end_first_start() const {
  return remove(root_ + kFirstStart);
}

raft::Result<void> DataDirectory::check_log(const Identity& identity) const {
  if (!has_log() && (!is_first_start() || exists(states()))) {
    return fail(ErrorCode::kCorruption, log_,
                "contains no Raft log, but " + root_ +
                    " belongs to a member that had one; check --wal-dir, and that its disk is mounted; if "
                    "the log is lost, empty the data directory, or run kvctl member replace");
  }
  // A log of an older version does not say whose it is.
  const std::string inside = DataDirectory(root_).log();
  if (exists(log_ + kLogOwner) || !exists(inside + kLogOwner)) return check_log_owner(identity);
  return fail(ErrorCode::kMismatch, log_,
              "is not the log of this member, which is " + inside + "; check --wal-dir");
}

raft::Result<void> DataDirectory::check_log_owner(const Identity& identity) const {
  const std::string text = read(log_ + kLogOwner).value_or("");
  if (text.empty()) return {};
  ASSIGN_OR_RETURN(const Identity owner, parse(log_ + kLogOwner, text));
  // A recovery changes the cluster, and keeps the log.
  if (owner == identity) return {};
  if (owner.member == identity.member && (exists(recovery_file()) || exists(last_recovery_file()))) return {};
  return fail(ErrorCode::kMismatch, log_,
              "is the log of another member or cluster than " + root_ +
                  "; check --wal-dir; after a restore without --wal-dir, replace it by " +
                  DataDirectory(root_).log());
}

raft::Result<void> DataDirectory::check_unchanged(const Identity& identity) const {
  for (const std::string& part : {identity_file(), log_, states()}) {
    if (!exists(part, true))
      return fail(ErrorCode::kCorruption, part, "was removed while the member was running");
  }
  if (const auto found = this->identity()) RETURN_IF_ERROR(compare(identity_file(), *found, identity));
  return check_log_owner(identity);
}

DataDirectory::State DataDirectory::state() const {
  if (exists(identity_file())) return exists(states()) ? State::kInUse : State::kClaimed;
  const bool of_etcd = (exists(root_ + kEtcdStates) || exists(root_ + kEtcdLog)) && !has_placeholder();
  return of_etcd ? State::kOfEtcd : State::kEmpty;
}

bool DataDirectory::has_placeholder() const {
  return is_placeholder(root_ + kEtcdDatabase);
}

bool DataDirectory::has_only_placeholders(const std::string& directory) const {
  std::error_code error;
  for (std::filesystem::recursive_directory_iterator at(directory, error), end; !error && at != end;
       at.increment(error)) {
    if (!at->is_directory(error) && !is_placeholder(at->path())) return false;
  }
  return !error;
}

bool DataDirectory::is_placeholder(const std::string& path) const {
  std::uint64_t size = 0;  // a database is too large to be read
  return files().GetFileSize(path, &size).ok() && size == kPlaceholder.size() && read(path) == kPlaceholder;
}

bool DataDirectory::has_etcd_database() const {
  return files().FileExists(root_ + kEtcdDatabase) && !has_placeholder();
}

bool DataDirectory::is_moving() const {
  return files().FileExists(move_file());
}

/// --wal-dir may name the place of etcd's log.
bool DataDirectory::has_log_among_etcd_data() const {
  return (real_path(log_) + "/").starts_with(real_path(root_) + kEtcdMember + "/");
}

std::pair<std::string, std::string> DataDirectory::etcd_data_renaming() const {
  std::string renamed;
  for (int number = 1; renamed.empty() || (exists(renamed) && !has_only_placeholders(renamed)); ++number)
    renamed = root_ + "/member.of-etcd-" + std::to_string(number);
  return {root_ + (has_log_among_etcd_data() ? kEtcdStates : kEtcdMember), renamed};
}

/// `member` is a directory that is or becomes that of etcd.
raft::Result<void> DataDirectory::create_placeholders(const std::string& member, bool with_log) const {
  for (const std::string_view file : {kEtcdDatabase, kEtcdSegment}) {
    const std::filesystem::path path = member + std::string(file.substr(std::strlen(kEtcdMember)));
    if (exists(path) || (file == kEtcdSegment && !with_log)) continue;
    RETURN_IF_ERROR(raft::create_directories_durably(path.parent_path()));
    RETURN_IF_ERROR(write(path, kPlaceholder));
  }
  return {};
}

raft::Result<std::string> DataDirectory::lock_out_etcd() const {
  if (disk_ != nullptr) return std::string();  // etcd only sees the machine's files
  const bool contains_log = has_log_among_etcd_data();
  if (!has_etcd_database()) {
    RETURN_IF_ERROR(create_placeholders(root_ + kEtcdMember, !contains_log));
    return std::string();
  }
  const auto [from, to] = etcd_data_renaming();
  const std::string prepared = root_ + kNewPlaceholders;
  std::error_code ignored;
  std::filesystem::remove_all(to, ignored);
  RETURN_IF_ERROR(create_placeholders(prepared, !contains_log));
  RETURN_IF_ERROR(raft::rename_durably(contains_log ? prepared + "/snap" : prepared, to));
  std::filesystem::remove(prepared, ignored);
  RETURN_IF_ERROR(swap_directories(from, to, root_));
  if (is_placeholder(root_ + kEtcdProxy)) RETURN_IF_ERROR(remove(root_ + kEtcdProxy));
  return to;
}

raft::Result<void> DataDirectory::let_etcd_in(const std::string& kept) const {
  const std::string place = root_ + (exists(kept + "/db") ? kEtcdStates : kEtcdMember);
  if (!exists(place)) {
    RETURN_IF_ERROR(raft::create_directories_durably(std::filesystem::path(place).parent_path()));
    RETURN_IF_ERROR(raft::rename_durably(kept, place));
  } else if (!has_etcd_database()) {
    if (!has_only_placeholders(place))
      return fail(ErrorCode::kMismatch, place, "has files that kvd did not put there; move them away first");
    RETURN_IF_ERROR(swap_directories(kept, place, root_));
    std::error_code ignored;
    std::filesystem::remove_all(kept, ignored);
  }
  return is_placeholder(root_ + kEtcdProxy) ? remove(root_ + kEtcdProxy) : raft::Result<void>();
}

bool DataDirectory::has_log() const {
  return raft::database_exists(files(), log_);
}

raft::Result<void> DataDirectory::prepare() const {
  if (state() == State::kOfEtcd)
    return fail(ErrorCode::kMismatch, root_, "contains data of etcd; take it over with kvd move");
  // --wal-dir of etcd may be the usual place of the log.
  const bool has_log_directory = exists(DataDirectory(root_).log()) && !is_moving();
  if (!exists(identity_file()) && (has_log_directory || exists(states()))) {
    return fail(ErrorCode::kMismatch, root_,
                "contains a log or a state but no identity file, so it was not created by kvd");
  }
  if (!exists(identity_file()) && has_log()) {
    return fail(
        ErrorCode::kMismatch, log_,
        "contains a log, but " + root_ +
            " belongs to no member; check that its disk is mounted; if it is lost, delete the log too");
  }
  if (exists(root_)) return {};
  if (disk_ != nullptr) return raft::to_result(disk_->CreateDir(root_), root_);
  if (const auto created = raft::create_directories_durably(root_); !created)
    return fail(created.error().code, root_, "cannot be created: " + created.error().what);
  if (::chmod(root_.c_str(), S_IRWXU) != 0) return fail(ErrorCode::kIo, root_, std::strerror(errno));
  return {};
}

raft::Result<void> DataDirectory::claim(const Identity& identity) const {
  RETURN_IF_ERROR(prepare());
  if (!exists(identity_file())) return replace_identity(identity);
  const auto found = this->identity();
  if (found) return compare(identity_file(), *found, identity);
  if (found.error().code != ErrorCode::kNotFound) return fail(found.error());
  return fail(ErrorCode::kIo, identity_file(), "cannot be read");
}

std::uint64_t draw_id() {
  std::random_device device;
  std::uint64_t id = 0;
  while (id == 0) id = std::uint64_t{device()} << 32U | device();
  return id;
}

raft::Result<void> DataDirectory::replace_identity(const Identity& identity) const {
  return write(identity_file(), render(identity));
}

raft::Result<Identity> DataDirectory::identity() const {
  const std::string path = identity_file();
  std::string text;
  if (leveldb::ReadFileToString(&files(), path, &text).ok()) return parse(path, text);
  return fail(ErrorCode::kNotFound, path, "cannot be read; is this the data directory of a kvd server?");
}

raft::Result<void> DataDirectory::order_set_aside() const {
  int number = 1;
  while (exists(identity_file() + ".replaced-" + std::to_string(number))) ++number;
  return write(root_ + kSetAside, ".replaced-" + std::to_string(number));
}

raft::Result<void> DataDirectory::set_aside_if_ordered() const {
  const auto suffix = read(root_ + kSetAside);
  if (!suffix) return {};
  if (has_placeholder()) {
    // Without an identity file, older versions would take the placeholders for data of etcd.
    std::error_code ignored;
    for (const char* part : {kEtcdSegment, kEtcdLog}) std::filesystem::remove(root_ + part, ignored);
    std::filesystem::remove_all(root_ + kEtcdStates, ignored);
  }
  const std::string log = disk_ != nullptr ? "" : real_path(log_);
  RETURN_IF_ERROR(log.empty() ? rename(log_, log_ + *suffix) : set_log_aside(log, *suffix));
  for (const std::string& part : {states(), resync_file(), identity_file()})
    RETURN_IF_ERROR(rename(part, part + *suffix));
  return remove(root_ + kSetAside);
}

raft::Result<std::shared_ptr<void>> DataDirectory::lock_log() const {
  leveldb::FileLock* lock = nullptr;
  if (files().LockFile(log_ + "/LOCK", &lock).ok())
    return std::shared_ptr<void>(lock, [env = &files()](leveldb::FileLock* held) { env->UnlockFile(held); });
  return fail(ErrorCode::kUnavailable, log_,
              "is in use by a running kvd, or cannot be written; stop it first");
}

std::optional<std::string> DataDirectory::read(const std::string& path) const {
  if (!exists(path)) return std::nullopt;
  std::string text;
  return leveldb::ReadFileToString(&files(), path, &text).ok() ? text : "";
}

raft::Result<void> DataDirectory::write(const std::string& path, std::string_view text) const {
  return disk_ != nullptr ? raft::replace_file(*disk_, path, path + ".new", text)
                          : raft::write_durably(path, text);
}

}  // namespace kv
