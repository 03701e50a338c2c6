// Keeps backups from taking the disk space that a member on the same file system needs.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "tools/backups/input.h"
#include "tools/common/cli/outcome.h"

namespace tools {

struct RoomCheck {
  std::string directory;  ///< in which files are written
  std::string data_dir;   ///< of the member; empty: DATA_DIR of the settings
  /// Other files stop where the member would warn of a full disk. The archive may take half of the space
  /// between that level and the member's reserve, so that it goes on when a backup does not fit.
  bool is_archive = false;

  /// Fails like a write to a full disk if `bytes` more would leave too little for the member. Thread: any.
  [[nodiscard]] Outcome<void> allows(std::uint64_t bytes) const;
};

/// Returns an input that fails instead of giving bytes for which there is no room.
std::unique_ptr<Input> with_room_check(std::unique_ptr<Input> input, RoomCheck room);

}  // namespace tools
