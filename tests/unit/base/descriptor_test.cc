#include "libraft/base/descriptor.h"

#include <fcntl.h>
#include <gtest/gtest.h>

#include <cerrno>
#include <utility>

namespace raft {
namespace {

Descriptor open_null_device() {
  return Descriptor(::open("/dev/null", O_RDONLY | O_CLOEXEC));
}

bool is_open_descriptor(int fd) {
  return ::fcntl(fd, F_GETFD) >= 0;
}

TEST(Descriptor, IsClosedByItsLastOwner) {
  Descriptor owner = open_null_device();
  const int replaced = *owner;
  int moved = -1;
  {
    Descriptor first = open_null_device();
    moved = *first;
    owner = std::move(first);
  }
  EXPECT_FALSE(is_open_descriptor(replaced));
  EXPECT_TRUE(is_open_descriptor(moved));
  EXPECT_TRUE(owner.close());
  EXPECT_FALSE(owner);
  EXPECT_FALSE(is_open_descriptor(moved));
}

TEST(Descriptor, OnlyAnExplicitCloseReportsAFailure) {
  const int closed = *open_null_device();
  errno = ENOSPC;
  {
    const Descriptor stale(closed);
  }
  EXPECT_EQ(errno, ENOSPC);
  EXPECT_FALSE(Descriptor(closed).close());
  EXPECT_EQ(errno, EBADF);
}

}  // namespace
}  // namespace raft
