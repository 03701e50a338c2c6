#include "libkv/directory/data_directory.h"

#include <leveldb/env.h>
#include <sys/stat.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <random>

#include "libraft/base/durable_file.h"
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

std::string real_path(const std::string& path) {
  std::error_code ignored;
  return std::filesystem::canonical(path, ignored).string();
}

raft::Result<void> compare(const std::string& path, const Identity& found, const Identity& identity) {
  if (found == identity) return {};
  char text[160];
  std::snprintf(
      text, sizeof(text), "belongs to member %llx of cluster %llx, but this is member %llx of cluster %llx",
      static_cast<unsigned long long>(found.member), static_cast<unsigned long long>(found.cluster),
      static_cast<unsigned long long>(identity.member), static_cast<unsigned long long>(identity.cluster));
  return fail(ErrorCode::kMismatch, path,
              std::string(text) +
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
  return recorded.has_log() ? recorded : DataDirectory(root);
}

raft::Result<void> DataDirectory::record_log() const {
  const bool inside = real_path(log_) == real_path(DataDirectory(root_).log());
  const std::string place = inside ? "" : real_path(root_) + "\n" + real_path(log_) + "\n";
  return read(root_ + kLogPlace).value_or("") == place ? raft::Result<void>()
                                                       : write(root_ + kLogPlace, place);
}

leveldb::Env& DataDirectory::files() const {
  return disk_ != nullptr ? *disk_ : *leveldb::Env::Default();
}

DataDirectory::State DataDirectory::state() const {
  if (files().FileExists(identity_file()))
    return files().FileExists(states()) ? State::kInUse : State::kClaimed;
  const DataDirectory etcd(root_ + "/member");
  return files().FileExists(etcd.states()) || files().FileExists(etcd.log()) ? State::kOfEtcd : State::kEmpty;
}

bool DataDirectory::has_log() const {
  return raft::database_exists(files(), log_);
}

raft::Result<void> DataDirectory::prepare() const {
  if (!files().FileExists(identity_file()) &&
      (files().FileExists(DataDirectory(root_).log()) || files().FileExists(states()))) {
    return fail(ErrorCode::kMismatch, root_,
                "contains a log or a state but no identity file, so it was not created by kvd");
  }
  if (files().FileExists(root_)) return {};
  if (disk_ != nullptr) return raft::to_result(disk_->CreateDir(root_), root_);
  if (const auto created = raft::create_directories_durably(root_); !created)
    return fail(created.error().code, root_, "cannot be created: " + created.error().what);
  if (::chmod(root_.c_str(), S_IRWXU) != 0) return fail(ErrorCode::kIo, root_, std::strerror(errno));
  return {};
}

raft::Result<void> DataDirectory::claim(const Identity& identity) const {
  RETURN_IF_ERROR(prepare());
  if (!files().FileExists(identity_file())) return replace_identity(identity);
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

raft::Result<std::shared_ptr<void>> DataDirectory::lock_log() const {
  leveldb::FileLock* lock = nullptr;
  if (files().LockFile(log_ + "/LOCK", &lock).ok())
    return std::shared_ptr<void>(lock, [env = &files()](leveldb::FileLock* held) { env->UnlockFile(held); });
  return fail(ErrorCode::kUnavailable, log_,
              "is in use by a running kvd, or cannot be written; stop it first");
}

std::optional<std::string> DataDirectory::read(const std::string& path) const {
  if (!files().FileExists(path)) return std::nullopt;
  std::string text;
  return leveldb::ReadFileToString(&files(), path, &text).ok() ? text : "";
}

raft::Result<void> DataDirectory::write(const std::string& path, std::string_view text) const {
  return disk_ != nullptr ? raft::replace_file(*disk_, path, path + ".new", text)
                          : raft::write_durably(path, text);
}

}  // namespace kv
