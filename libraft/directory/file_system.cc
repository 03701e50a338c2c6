#include "libraft/directory/file_system.h"

#include <leveldb/env.h>

#include <filesystem>
#include <map>
#include <mutex>
#include <system_error>

#include "libraft/directory/env_files.h"
#include "libraft/directory/machine_files.h"

namespace raft {
namespace {

struct KnownDisks {
  std::mutex mutex;
  std::map<const leveldb::Env*, FileSystem*> files;
};

/// Never destroyed, as the destructor of another static object may stop a member.
KnownDisks& known_disks() {
  static auto* const disks = std::make_unique<KnownDisks>().release();
  return *disks;
}

}  // namespace

std::shared_ptr<FileSystem> FileSystem::of(leveldb::Env* disk) {
  if (disk == nullptr) return make_machine_files();
  const std::lock_guard lock(known_disks().mutex);
  const auto found = known_disks().files.find(disk);
  if (found == known_disks().files.end()) return std::make_shared<EnvFiles>(*disk);
  return {std::shared_ptr<void>(), found->second};  // owns nothing
}

std::shared_ptr<void> FileSystem::stand_for(const leveldb::Env* disk) {
  const std::lock_guard lock(known_disks().mutex);
  known_disks().files[disk] = this;
  return {nullptr, [disk](void*) {
            const std::lock_guard guard(known_disks().mutex);
            known_disks().files.erase(disk);
          }};
}

bool FileSystem::exists(const std::string& path, bool if_unknown) const {
  const auto found = kind(path);
  return found ? *found != Kind::kMissing : if_unknown;
}

std::optional<std::uint64_t> FileSystem::size(const std::string& path) const {
  std::uint64_t bytes = 0;
  const bool is_known = has_file(path) && kind(path).value_or(Kind::kOther) == Kind::kFile &&
                        env().GetFileSize(path, &bytes).ok();
  return is_known ? std::optional(bytes) : std::nullopt;
}

std::uint64_t FileSystem::bytes_in(const std::string& path) const {
  if (const auto bytes = size(path)) return *bytes;
  std::uint64_t bytes = 0;
  for (const auto& entry : list(path).value_or(Paths())) bytes += bytes_in(entry);
  return bytes;
}

/// EnvFiles inherits this, because a program's Env usually wraps the real file system.
std::string FileSystem::real_path(const std::string& path) const {
  std::error_code ignored;
  return std::filesystem::canonical(path, ignored).string();
}

bool FileSystem::is_elsewhere(const std::string& path) const {
  return !link_target(path).empty() || is_mount_point(path);
}

Result<Paths> FileSystem::list_if_exists(const std::string& directory) const {
  ASSIGN_OR_RETURN(const Kind found, kind(directory));
  return found == Kind::kDirectory ? list(directory) : Paths();
}

Result<std::optional<std::string>> FileSystem::read(const std::string& path) const {
  if (!has_file(path)) return std::nullopt;
  auto text = read_whole(path);
  if (text) return std::move(*text);
  if (text.error().code == ErrorCode::kCorruption) return std::string(kUnreadableContent);
  if (!has_file(path)) return std::nullopt;  // it has just been removed
  return fail(std::move(text.error()));
}

Result<void> FileSystem::rename_if_exists(const std::string& from, const std::string& to) {
  return exists(from, true) ? rename(from, to) : Result<void>();
}

}  // namespace raft
