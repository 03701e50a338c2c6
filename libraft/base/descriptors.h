// What this process does when it has no free file descriptor. Thread-safe.
#pragma once

#include <chrono>

#include "libraft/base/error.h"
#include "libraft/export.h"

namespace raft {

/// Sets how long an open database waits for a descriptor (libraft/disk/descriptor_wait.h). The default is 30
/// seconds, as a server gets descriptors back when connections end. A tool would wait in vain for those that
/// it holds itself. With 0, clients do not retry either.
RAFT_EXPORT void set_descriptor_wait(std::chrono::milliseconds limit);
RAFT_EXPORT std::chrono::milliseconds descriptor_wait();

/// Whether `cause` is a lack of descriptors or threads.
inline bool is_shortage(Cause cause) {
  return cause == Cause::kNoDescriptor || cause == Cause::kNoThread;
}

/// Whether it is one that this process does not wait out.
inline bool is_final_shortage(Cause cause) {
  return is_shortage(cause) && descriptor_wait().count() == 0;
}

/// Records that a file could not be opened for lack of a descriptor. Only tools ask for that: some skip
/// unreadable files on purpose, and must not report the rest as all there is.
RAFT_EXPORT void note_lack_of_descriptors();
RAFT_EXPORT bool has_lacked_descriptors();

}  // namespace raft
