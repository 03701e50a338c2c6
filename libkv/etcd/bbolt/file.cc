#include "libkv/etcd/bbolt/file.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

namespace kv::bbolt {
namespace {

/// Reads with pread() and not through a mapping, because a file that is truncated meanwhile must not end the
/// process.
class File final : public RandomAccessBytes {
 public:
  File(int fd, std::uint64_t size, std::string path) : fd_(fd), size_(size), path_(std::move(path)) {}
  ~File() override { ::close(fd_); }
  File(const File&) = delete;
  File& operator=(const File&) = delete;

  [[nodiscard]] std::uint64_t size() const override { return size_; }
  [[nodiscard]] raft::Result<std::string> read(std::uint64_t offset, std::size_t count) const override {
    std::string bytes(count, '\0');
    for (std::size_t done = 0; done < count;) {
      const ssize_t got = ::pread(fd_, bytes.data() + done, count - done, static_cast<off_t>(offset + done));
      if (got < 0 && errno == EINTR) continue;
      if (got <= 0) {
        return raft::fail(raft::ErrorCode::kIo, path_,
                          got < 0 ? std::strerror(errno) : "was truncated while it was read");
      }
      done += static_cast<std::size_t>(got);
    }
    return bytes;
  }
  [[nodiscard]] const std::string& name() const override { return path_; }

 private:
  const int fd_;
  const std::uint64_t size_;
  const std::string path_;
};

raft::Result<std::unique_ptr<RandomAccessBytes>> open_regular_file(const std::string& path, bool locks) {
  using raft::ErrorCode;
  const int fd =
      ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);  // does not wait for a pipe's writer
  if (fd < 0) {
    return raft::fail(errno == ENOENT ? ErrorCode::kNotFound : ErrorCode::kIo, path, std::strerror(errno));
  }
  struct stat found{};
  const bool is_file = ::fstat(fd, &found) == 0 && S_ISREG(found.st_mode);
  auto file = std::make_unique<File>(fd, static_cast<std::uint64_t>(found.st_size), path);
  // A process that has a database open for writing holds a lock on it.
  if (is_file && locks && ::flock(fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    return raft::fail(ErrorCode::kUnavailable, path, "is in use by another process");
  }
  if (!is_file) return raft::fail(ErrorCode::kInvalidArgument, path, "is not a regular file");
  return std::unique_ptr<RandomAccessBytes>(std::move(file));
}

}  // namespace

raft::Result<std::unique_ptr<RandomAccessBytes>> open_file(const std::string& path) {
  return open_regular_file(path, true);
}

raft::Result<std::unique_ptr<RandomAccessBytes>> open_busy_file(const std::string& path) {
  return open_regular_file(path, false);
}

}  // namespace kv::bbolt
