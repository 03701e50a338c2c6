// Lets the disk fetch many scattered rows of a database at the same time.
#pragma once

#include "libraft/export.h"

namespace raft {

/// While a thread has an object of this class, its reads of tables do not wait for the disk. If the bytes are
/// not in the page cache, the kernel is asked to fetch them, and the read fails with NotFound. The caller
/// repeats such reads afterwards. Only the Env of disk_env.h does this, and not on all file systems.
class RAFT_EXPORT ReadAhead {
 public:
  ReadAhead();
  ReadAhead(const ReadAhead&) = delete;
  ReadAhead& operator=(const ReadAhead&) = delete;
  ~ReadAhead();

  /// Whether the calling thread has one.
  [[nodiscard]] static bool is_active();
};

}  // namespace raft
