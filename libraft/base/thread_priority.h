// Priorities of threads.
#pragma once

#include <sys/resource.h>

namespace raft {

/// Lets other threads run before the calling one. If the CPUs are busy, it still gets about half of the
/// time of another thread. It must not get much less, because clients wait for it, and it also yields to all
/// other programs. For work that takes long, and that clients can cause at will. Has no effect where
/// setpriority() is forbidden.
inline void lower_thread_priority() {
  constexpr int kNiceness = 3;  // added to the nice value, which on Linux each thread has for itself
  static_cast<void>(setpriority(PRIO_PROCESS, 0, getpriority(PRIO_PROCESS, 0) + kNiceness));
}

}  // namespace raft
