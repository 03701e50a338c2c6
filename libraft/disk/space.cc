#include "libraft/disk/space.h"

#include <sys/statvfs.h>

#include <algorithm>
#include <filesystem>

#include "libraft/base/durable_file.h"
#include "libraft/base/units.h"
#include "libraft/disk/budget.h"
#include "libraft/disk/disk_env.h"
#include "libraft/disk/file_names.h"

namespace raft {
namespace {

/// A state with more generations has one of the largest size, or will soon.
constexpr std::size_t kMeasuredGenerationsMax = 64;

struct FileSystemSpace {
  std::uint64_t free = 0;
  std::uint64_t total = 0;
  std::optional<std::uint64_t> free_inodes;  ///< not set if the file system has no limit
};

std::optional<FileSystemSpace> space_of(const struct statvfs& space) {
  // ramfs, tmpfs without a limit and many FUSE file systems report a size of 0.
  if (space.f_blocks == 0) return std::nullopt;
  return FileSystemSpace{
      .free = static_cast<std::uint64_t>(space.f_bavail) * space.f_frsize,
      .total = static_cast<std::uint64_t>(space.f_blocks) * space.f_frsize,
      .free_inodes = space.f_files == 0 ? std::nullopt : std::optional<std::uint64_t>(space.f_favail)};
}

std::optional<FileSystemSpace> space_at(const std::string& path) {
  struct statvfs space{};
  return ::statvfs(path.c_str(), &space) == 0 ? space_of(space) : std::nullopt;
}

/// A file that has just been removed counts as empty.
std::uint64_t bytes_of_file(const std::filesystem::path& file) {
  std::error_code removed;
  const std::uintmax_t bytes = std::filesystem::file_size(file, removed);
  return removed ? 0 : bytes;
}

budget::Stored measure_stored(const std::string& directory) {
  budget::Stored stored;
  std::size_t generations = 0;
  std::error_code error;
  for (std::filesystem::recursive_directory_iterator at(directory, error), end; !error && at != end;
       at.increment(error)) {
    const std::string name = at->path().filename().string();
    if (name.ends_with(".ldb") && stored.root_tables < budget::kCompactionBytesMax)
      stored.root_tables += bytes_of_file(at->path());
    const bool is_generation = name.starts_with(kGenerationPrefix);
    if (!is_generation && !name.starts_with(kSegmentPrefix)) continue;
    at.disable_recursion_pending();
    if (is_generation && ++generations > kMeasuredGenerationsMax) stored.largest_part = budget::kCopyBytesMax;
    if (stored.largest_part >= budget::kCopyBytesMax) continue;
    std::uint64_t bytes = 0;
    for (const auto& file : list_directory(at->path().string()).value_or(Paths()))
      bytes += bytes_of_file(file);
    stored.largest_part = std::max(stored.largest_part, bytes);
  }
  return stored;
}

}  // namespace

std::optional<DiskSpace> disk_space(const std::string& path, const DiskOptions& options) {
  const auto space = space_at(path);
  if (!space) return std::nullopt;
  const std::uint64_t required = budget::reserve(measure_stored(path), options.reserve_bytes);
  return DiskSpace{.free = space->free,
                   .required = required,
                   .low = budget::warning_level(required, space->total),
                   .free_inodes = space->free_inodes};
}

std::optional<std::uint64_t> free_bytes(const std::string& path) {
  const auto space = space_at(path);
  return space ? std::optional(space->free) : std::nullopt;
}

std::optional<DiskSpace> refresh_free_space(const std::string& path, const DiskSpace& earlier) {
  const auto space = space_at(path);
  if (!space) return std::nullopt;
  return DiskSpace{.free = space->free,
                   .required = earlier.required,
                   .low = earlier.low,
                   .free_inodes = space->free_inodes};
}

std::uint64_t slack_for(int file) {
  struct statvfs measured{};
  const auto space = ::fstatvfs(file, &measured) == 0 ? space_of(measured) : std::nullopt;
  return budget::slack(space ? space->free : UINT64_MAX);
}

Result<void> check_room(const std::string& directory, std::uint64_t bytes) {
  const auto space = space_at(directory);
  if (!space) return {};
  const auto refuse = [&directory](const std::string& free, const std::string& needed) {
    return fail(ErrorCode::kNoSpace, directory,
                "No space left on device: " + free + " free, " + needed + " needed, including the reserve",
                Cause::kNoRoom);
  };
  if (const std::uint64_t needed = budget::needed_for_work(bytes); space->free < needed)
    return refuse(format_bytes(space->free), format_bytes(needed));
  if (const std::uint64_t inodes = space->free_inodes.value_or(UINT64_MAX); inodes < budget::kWorkInodes)
    return refuse(std::to_string(inodes) + " inodes", std::to_string(budget::kWorkInodes));
  return {};
}

bool is_postponed(const Error& error) {
  return error.cause == Cause::kNoRoom;
}

}  // namespace raft
