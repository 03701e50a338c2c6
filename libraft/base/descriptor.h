// Owns a file descriptor.
#pragma once

#include <unistd.h>

#include <cerrno>
#include <utility>

namespace raft {

/// Closes its descriptor when it is destroyed or assigned to. That leaves errno as it was, so a function can
/// return after a failed call, and its caller still finds the reason there.
class Descriptor {
 public:
  Descriptor() = default;
  /// Takes the result of a call like open(), which may have failed.
  explicit Descriptor(int fd) : fd_(fd) {}
  ~Descriptor() { reset(); }
  Descriptor(Descriptor&& other) noexcept : fd_(other.release()) {}
  Descriptor& operator=(Descriptor&& other) noexcept {
    reset(other.release());
    return *this;
  }
  Descriptor(const Descriptor&) = delete;
  Descriptor& operator=(const Descriptor&) = delete;

  explicit operator bool() const { return fd_ >= 0; }
  /// Negative if none is open.
  int operator*() const { return fd_; }

  /// Closes the descriptor, and takes another. Leaves errno as it was.
  void reset(int fd = -1) {
    if (fd_ >= 0) {
      const int error = errno;
      ::close(fd_);
      errno = error;
    }
    fd_ = fd;
  }
  /// For a file that was written, as some file systems report a failed write only now. Returns false if
  /// close() has failed; errno then has the reason. The descriptor is closed in either case.
  [[nodiscard]] bool close() { return fd_ < 0 || ::close(release()) == 0; }
  /// Passes the descriptor to another owner.
  int release() { return std::exchange(fd_, -1); }

 private:
  int fd_ = -1;
};

}  // namespace raft
