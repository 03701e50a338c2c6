// Writes the entries of one member to an archive.
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "libkv/backup/archive.h"
#include "libraft/base/durable_file.h"
#include "libraft/base/system_error.h"

namespace kv::backup {
namespace {

constexpr std::uint64_t kSegmentBytes = 64U << 20U;
/// Readers find a run by going through those before it.
constexpr std::uint64_t kSegmentRuns = 4096;

raft::Result<void> errno_error(const std::string& path) {
  return raft::fail(raft::system_error(path, errno));
}

struct stat status_of(int fd) {
  struct stat found{};
  ::fstat(fd, &found);
  return found;
}

/// Whether `path` is still the open file, with all that was written to it.
bool is_intact_at(const std::string& path, int fd, std::uint64_t size) {
  const struct stat open = status_of(fd);
  struct stat named{};
  return ::stat(path.c_str(), &named) == 0 && named.st_dev == open.st_dev && named.st_ino == open.st_ino &&
         std::cmp_equal(open.st_size, size);
}

}  // namespace

raft::Result<void> ArchiveWriter::write(std::span<const raft::Entry> entries) {
  const raft::Index first = entries.front().index;
  // After this process was resumed from a snapshot of its machine, it would overwrite what it wrote later.
  if (file_ && std::cmp_greater(status_of(*file_).st_size, size_))
    return raft::fail(raft::ErrorCode::kAlreadyExists, segment_name(segment_),
                      "another process has written to it");
  // Old segments are deleted regularly, and an idle member may still have one open.
  if (file_ && (first != next_ || size_ >= kSegmentBytes || runs_ >= kSegmentRuns ||
                !is_intact_at(directory_ + "/" + segment_name(segment_), *file_, size_)))
    file_.reset();
  if (!file_) RETURN_IF_ERROR(open_segment(first));
  if (auto written = append(encode_run(segment_, entries)); !written) {
    file_.reset();  // what was written of the run is ignored
    return written;
  }
  ++runs_;
  next_ = entries.back().index.next();
  return {};
}

raft::Result<void> ArchiveWriter::open_segment(raft::Index first) {
  segment_ = {.cluster = cluster_, .first = first, .member = member_};
  const std::string path = directory_ + "/" + segment_name(segment_);
  // A file with this name lacks this entry, so it is incomplete or damaged, and is written again.
  file_.reset(::open(path.c_str(), O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, S_IRUSR | S_IWUSR));
  if (!file_) return errno_error(path);
  if (::flock(*file_, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    file_.reset();
    return raft::fail(raft::ErrorCode::kAlreadyExists, path, "another process is writing it");
  }
  size_ = 0;
  runs_ = 0;
  auto begun = ::ftruncate(*file_, 0) == 0 ? append(encode_segment_header(segment_)) : errno_error(path);
  if (begun) begun = raft::sync_path(directory_);
  if (!begun) file_.reset();
  return begun;
}

raft::Result<void> ArchiveWriter::append(std::string_view bytes) {
  const std::string path = directory_ + "/" + segment_name(segment_);
  size_ += bytes.size();
  return raft::write_all(*file_, bytes) && ::fdatasync(*file_) == 0 ? raft::Result<void>()
                                                                    : errno_error(path);
}

}  // namespace kv::backup
