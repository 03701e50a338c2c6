// Owns a file descriptor.
#pragma once

#include <unistd.h>

#include <utility>

namespace tools {

class Descriptor {
 public:
  /// Takes the result of a call like open(), which may have failed.
  explicit Descriptor(int fd = -1) : fd_(fd) {}
  ~Descriptor() { reset(); }
  Descriptor(const Descriptor&) = delete;
  Descriptor& operator=(const Descriptor&) = delete;

  explicit operator bool() const { return fd_ >= 0; }
  int operator*() const { return fd_; }

  /// Closes the descriptor, and takes another. Returns false if close() has failed.
  bool reset(int fd = -1) {
    const int old = std::exchange(fd_, fd);
    return old < 0 || ::close(old) == 0;
  }

 private:
  int fd_;
};

}  // namespace tools
