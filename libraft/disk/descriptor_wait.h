// When opening a file waits for a free file descriptor. Thread-safe.
#pragma once

#include <leveldb/status.h>

#include <functional>
#include <string>
#include <vector>

#include "libraft/export.h"

namespace raft {

/// Calls `open` until there is a free file descriptor for `path`. Nothing is wrong with the disk if there is
/// none, and nothing has happened yet, so the call can be repeated, unlike after other errors. Gives up after
/// descriptor_wait().
leveldb::Status with_descriptor(const std::string& path, const std::function<leveldb::Status()>& open);

/// While it exists, no thread waits to open a file in these directories. A start or a stop needs this because
/// it waits for other threads. The other members of the process are not affected.
class RAFT_EXPORT NoDescriptorWaitIn {
 public:
  /// Paths are compared as text. Empty ones are ignored.
  explicit NoDescriptorWaitIn(std::vector<std::string> directories);
  ~NoDescriptorWaitIn();
  NoDescriptorWaitIn(const NoDescriptorWaitIn&) = delete;
  NoDescriptorWaitIn& operator=(const NoDescriptorWaitIn&) = delete;

  [[nodiscard]] bool covers(const std::string& path) const;

 private:
  const std::vector<std::string> directories_;
};

}  // namespace raft
