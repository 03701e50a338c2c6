#include "libraft/directory/env_files.h"

#include <leveldb/env.h>

#include <filesystem>

#include "libraft/disk/database.h"
#include "libraft/disk/fail_stop_env.h"

namespace raft {
namespace {

Result<void> beyond_env(const std::string& path) {
  return fail(ErrorCode::kInvalidArgument, path, "a leveldb::Env has only files and directories");
}

}  // namespace

std::unique_ptr<FailStopEnv> EnvFiles::member_env(std::vector<std::string> /*directories*/,
                                                  std::shared_ptr<const DescriptorWait> /*wait*/) const {
  return std::make_unique<FailStopEnv>(&disk_);
}

Result<std::shared_ptr<void>> EnvFiles::lock(const std::string& file) {
  leveldb::FileLock* taken = nullptr;
  RETURN_IF_ERROR(to_result(disk_.LockFile(file, &taken), file));
  return std::shared_ptr<void>(taken, [disk = &disk_](leveldb::FileLock* held) { disk->UnlockFile(held); });
}

Result<FileSystem::Kind> EnvFiles::kind(const std::string& path) const {
  if (disk_.FileExists(path)) return disk_.FileExists(path + "/.") ? Kind::kDirectory : Kind::kFile;
  // An in-memory Env may know a directory only by the files in it.
  const auto entries = list(path);
  if (!entries && entries.error().code != ErrorCode::kNotFound) return fail(entries.error());
  return entries && !entries->empty() ? Kind::kDirectory : Kind::kMissing;
}

bool EnvFiles::has_file(const std::string& path) const {
  return disk_.FileExists(path);
}

Result<Paths> EnvFiles::list(const std::string& directory) const {
  std::vector<std::string> names;
  RETURN_IF_ERROR(to_result(disk_.GetChildren(directory, &names), directory));
  const std::string prefix = directory + "/";  // an in-memory Env compares paths as text
  Paths paths;
  for (const std::string& name : names) {
    if (name != "." && name != "..") paths.emplace_back(prefix + name);
  }
  return paths;
}

Result<std::string> EnvFiles::read_whole(const std::string& path) const {
  return read_file(disk_, path);
}

Result<void> EnvFiles::write(const std::string& path, std::string_view text) {
  RETURN_IF_ERROR(replace_file(disk_, path, path + ".new", text));
  return sync_above(path);
}

Result<void> EnvFiles::create_directory(const std::string& path, Owner owner) {
  if (exists(path)) return {};
  leveldb::Status status = disk_.CreateDir(path);
  if (const auto parent = std::filesystem::path(path).parent_path();
      status.IsNotFound() && parent.has_relative_path()) {
    RETURN_IF_ERROR(create_directory(parent, owner));
    status = disk_.CreateDir(path);
  }
  RETURN_IF_ERROR(to_result(status, path));
  return sync_above(path);
}

Result<void> EnvFiles::rename(const std::string& from, const std::string& to) {
  RETURN_IF_ERROR(to_result(disk_.RenameFile(from, to), from));
  return sync_above(to);
}

Result<void> EnvFiles::remove(const std::string& path) {
  if (!has_file(path)) return {};
  RETURN_IF_ERROR(to_result(disk_.RemoveFile(path), path));
  return sync_above(path);
}

Result<void> EnvFiles::remove_all(const std::string& path) {
  ASSIGN_OR_RETURN(const Kind found, kind(path));
  if (found != Kind::kDirectory) return remove(path);
  ASSIGN_OR_RETURN(const Paths entries, list(path));
  for (const auto& entry : entries) RETURN_IF_ERROR(remove_all(entry));
  return disk_.RemoveDir(path).ok() ? sync_above(path) : remove(path);  // the path may be a link
}

/// An Env cannot sync a directory. Most Envs wrap the real file system, so this syncs the real path, and
/// ignores the error that the other Envs cause.
Result<void> EnvFiles::sync(const std::string& directory) {
  static_cast<void>(sync_path(directory));
  return {};
}

Result<void> EnvFiles::sync_above(const std::string& path) {
  return sync(std::filesystem::path(path).parent_path());
}

void EnvFiles::remove_if_empty(const std::string& directory) {
  static_cast<void>(disk_.RemoveDir(directory));
}

Result<void> EnvFiles::link_or_copy(const std::string& from, const std::string& to) {
  ASSIGN_OR_RETURN(const std::string bytes, read_whole(from));
  return write_synced_file(disk_, to, bytes);
}

Result<void> EnvFiles::create_symlink(const std::string& /*target*/, const std::string& path) {
  return beyond_env(path);
}

Result<void> EnvFiles::create_socket(const std::string& path) {
  return beyond_env(path);
}

}  // namespace raft
