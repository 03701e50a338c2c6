#include "tests/shortage/refusals.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>

namespace shortage {
namespace {

constexpr long kPreallocatedBytesMax = 65536;

std::atomic<Resource> scarce = Resource::kNone;
std::atomic<long> calls = 0;
std::atomic<long> first_refused = 0;
std::atomic<long> last_refused = 0;

bool lacks(Resource resource, int error) {
  if (resource != scarce) return false;
  const long number = ++calls;
  if (number < first_refused || number > last_refused) return false;
  errno = error;
  return true;
}

bool no_descriptor() {
  return lacks(Resource::kDescriptors, EMFILE);
}

bool no_space() {
  return lacks(Resource::kSpace, ENOSPC);
}

bool no_space_in(long descriptor) {
  const int file = static_cast<int>(descriptor);
  struct stat found{};
  return file > STDERR_FILENO && ::fstat(file, &found) == 0 && S_ISREG(found.st_mode) && no_space();
}

/// Also shortens the range, because megabytes of zeros would take much of the time of a trial.
bool cannot_preallocate(long descriptor, long& bytes) {
  bytes = std::min(bytes, kPreallocatedBytesMax);
  return no_space_in(descriptor);
}

bool cannot_open(long flags) {
  return no_descriptor() || ((flags & O_CREAT) != 0 && no_space());
}

}  // namespace

void refuse(Resource resource, long first, long last) {
  scarce = Resource::kNone;
  calls = 0;
  first_refused = first;
  last_refused = last;
  scarce = resource;
}

long counted_calls() {
  return calls;
}

bool is_refusal_ahead() {
  return calls < first_refused;
}

// All these functions take at most four integers or pointers, which 64-bit Linux passes in the same
// registers.
#define REPLACE(name, is_refused, failure)                                                           \
  [[gnu::visibility("default")]] long replaced##name(long a, long b, long c, long d) __asm__(#name); \
  long replaced##name(long a, long b, long c, long d) {                                              \
    static const auto real = reinterpret_cast<decltype(&replaced##name)>(::dlsym(RTLD_NEXT, #name)); \
    return (is_refused) ? (failure) : real(a, b, c, d);                                              \
  }

REPLACE(pthread_create, lacks(Resource::kThreads, EAGAIN), EAGAIN)

REPLACE(open, cannot_open(b), -1)
REPLACE(open64, cannot_open(b), -1)
REPLACE(__open_2, cannot_open(b), -1)
REPLACE(__open64_2, cannot_open(b), -1)
REPLACE(openat, cannot_open(c), -1)
REPLACE(openat64, cannot_open(c), -1)
REPLACE(__openat_2, cannot_open(c), -1)
REPLACE(__openat64_2, cannot_open(c), -1)
REPLACE(fopen, no_descriptor(), 0)
REPLACE(fopen64, no_descriptor(), 0)
REPLACE(opendir, no_descriptor(), 0)
REPLACE(socket, no_descriptor(), -1)
REPLACE(socketpair, no_descriptor(), -1)
REPLACE(accept, no_descriptor(), -1)
REPLACE(accept4, no_descriptor(), -1)
REPLACE(pipe, no_descriptor(), -1)
REPLACE(pipe2, no_descriptor(), -1)
REPLACE(eventfd, no_descriptor(), -1)
REPLACE(epoll_create, no_descriptor(), -1)
REPLACE(epoll_create1, no_descriptor(), -1)
REPLACE(timerfd_create, no_descriptor(), -1)
REPLACE(inotify_init1, no_descriptor(), -1)
REPLACE(mkdir, no_space(), -1)
REPLACE(rename, no_space(), -1)
REPLACE(renameat, no_space(), -1)
REPLACE(link, no_space(), -1)
REPLACE(symlink, no_space(), -1)
REPLACE(write, no_space_in(a), -1)
REPLACE(writev, no_space_in(a), -1)
REPLACE(pwrite, no_space_in(a), -1)
REPLACE(pwrite64, no_space_in(a), -1)
REPLACE(fallocate, cannot_preallocate(a, d), -1)
REPLACE(fallocate64, cannot_preallocate(a, d), -1)
REPLACE(fsync, no_space_in(a), -1)
REPLACE(fdatasync, no_space_in(a), -1)

}  // namespace shortage
