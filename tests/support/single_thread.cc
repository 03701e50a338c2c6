// For tests with a single thread: runs LevelDB's background work when LevelDB waits for it. Must be linked as
// an object file, because it replaces a function of the C library.
#include <pthread.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <limits>

#include "tests/support/fault_env.h"

/// LevelDB can only be waiting for its own background work: for a full memtable to be written, or for a
/// database to be closed. This function does that work and returns. The caller then checks its condition
/// again, as after any wakeup.
extern "C" int pthread_cond_wait(pthread_cond_t* condition, pthread_mutex_t* mutex) {
  // A database on the real disk starts the background thread of the process, which must be able to wait.
  if (::syscall(SYS_gettid) != ::getpid()) {
    const timespec never{.tv_sec = std::numeric_limits<std::time_t>::max(), .tv_nsec = 0};
    return pthread_cond_timedwait(condition, mutex, &never);
  }
  if (!raft::testing::FaultEnv::has_background_work()) {
    std::fputs("deadlock: the only thread waits, but no background work is scheduled\n", stderr);
    std::abort();
  }
  pthread_mutex_unlock(mutex);
  raft::testing::FaultEnv::run_background();
  return pthread_mutex_lock(mutex);
}
