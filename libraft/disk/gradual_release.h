// Releases the disk space of removed files in small steps.
#pragma once

#include "libraft/base/descriptor.h"
#include "libraft/base/worker.h"
#include "libraft/disk/held_directories.h"

namespace raft {

/// When a file is removed, many file systems tell the disk at once which blocks it may discard, and all syncs
/// wait meanwhile: more than 5 ms for a log file of 8 MiB. So this class shortens removed files step by step,
/// on a thread of its own. If other processes or threads still read a file, the system releases its space
/// when they have closed it. The destructor releases what remains at once. Thread-safe.
class GradualRelease {
 public:
  /// Opens a file that is about to be removed, which keeps its space until release(). Returns none if this is
  /// not possible or not worth while; the space is then released at once.
  static Descriptor hold(const FilePlace& place);
  /// The file was removed, or has to remain. Does not wait. `held` may be empty.
  void release(Descriptor held);

  /// Exists while a Raft log of this process is synced. Without such syncs, no request can be waiting, so the
  /// steps follow each other without a pause.
  struct LogSync {
    LogSync();
    LogSync(const LogSync&) = delete;
    LogSync& operator=(const LogSync&) = delete;
    ~LogSync();
  };

 private:
  Worker worker_{{.name = "free-space"}};
};

}  // namespace raft
