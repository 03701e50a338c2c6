// A file that is named relative to an open directory, and the durable operations on it. Their counterparts
// in durable_file.h take a path, and call these.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "libraft/base/ownership.h"
#include "libraft/base/result.h"
#include "libraft/export.h"

namespace raft {

class DescriptorWait;

/// A file, as openat() and its relatives need it.
struct RAFT_EXPORT FilePlace {
  /// A file that is found by its path alone.
  explicit FilePlace(const std::string& whole_path);
  FilePlace(std::string whole_path, int held, std::string relative);

  [[nodiscard]] FilePlace parent() const;
  /// Of a file that is created here.
  [[nodiscard]] Owner owner() const;

  std::string path;  ///< for messages
  int directory;
  std::string name;                      ///< relative to `directory`
  const DescriptorWait* wait = nullptr;  ///< of the Env that opens it
};

/// Creates a file that only its owner can read, lets `fill` write to its descriptor, and syncs it. Does not
/// sync its directory. Fails if the file exists.
RAFT_EXPORT Result<void> create_synced(const FilePlace& place, Owner owner,
                                       const std::function<Result<void>(int fd)>& fill);

// See durable_file.h for these.
RAFT_EXPORT Result<void> write_durably(const FilePlace& place, std::string_view text, Owner owner);
RAFT_EXPORT Result<void> rename_durably(const FilePlace& from, const FilePlace& to);
RAFT_EXPORT Result<void> sync_path(const FilePlace& place);

}  // namespace raft
