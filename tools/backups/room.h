// Keeps backups from taking the disk space that a member on the same file system needs.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "libraft/disk/disk_env.h"
#include "tools/backups/input.h"
#include "tools/common/cli/outcome.h"

namespace tools {

struct RoomCheck {
  std::string directory;  ///< in which files are written
  std::string data_dir;   ///< of the member; empty: DATA_DIR of the settings
  /// The archive leaves only a margin above the member's reserve, because a member that is short of space
  /// keeps no log for it. Other files leave twice the margin. Neither stops before the member would warn.
  bool is_archive = false;

  /// Fails like a write to a full disk, but with the cause kNoRoom, if `bytes` more would leave too little
  /// for the member. Thread: any.
  [[nodiscard]] Outcome<void> allows(std::uint64_t bytes) const;
  /// The same without a look at the disk, for the member in the data directory `member`.
  [[nodiscard]] Outcome<void> allows(std::uint64_t bytes, const raft::DiskSpace& space,
                                     const std::string& member) const;
};

/// Returns an input that fails instead of giving bytes for which there is no room.
std::unique_ptr<Input> with_room_check(std::unique_ptr<Input> input, RoomCheck room);

}  // namespace tools
