// Holds data that has to be read again, and may be too large for memory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>

#include "libraft/base/descriptor.h"
#include "tools/common/cli/outcome.h"

namespace tools {

/// Bytes that are appended, and read at any offset. Beyond a limit, they go to a file in $TMPDIR, or else in
/// /var/tmp, because /tmp is often in memory. The file has no name, so nothing stays behind after a crash.
///
/// A member may need the same disk, so the file leaves a reserve free. If it cannot be created or cannot
/// grow, a warning is printed, and the rest stays in memory: a command does not fail for lack of a disk.
/// Not thread-safe.
class Spool {
 public:
  explicit Spool(std::size_t memory_bytes_max) : memory_bytes_max_(memory_bytes_max) {}

  /// Returns the offset of `bytes`.
  std::uint64_t append(std::string_view bytes);
  [[nodiscard]] std::uint64_t size() const { return size_; }
  /// Returns fewer than `bytes` only at the end. Fails with kExitIo.
  Outcome<std::string> read(std::uint64_t offset, std::size_t bytes);
  /// Returns the descriptor of a file with all the bytes, at its beginning, or nothing if they are in memory.
  /// It belongs to this object.
  std::optional<int> as_file();
  void clear();

 private:
  /// Moves `blocks_` to the file, as far as there is room.
  void write_blocks();
  Outcome<void> write_block(const std::string& block);
  Outcome<std::string> read_file(std::uint64_t offset, std::size_t bytes);

  const std::size_t memory_bytes_max_;
  std::uint64_t size_ = 0;
  raft::Descriptor fd_;
  std::uint64_t file_bytes_ = 0;
  bool has_room_ = true;
  std::deque<std::string> blocks_;  // what follows the file; all but the last are full
  std::uint64_t read_end_ = 0;      // of the last read from the file
  std::string read_ahead_;          // a part of the file
  std::uint64_t read_ahead_offset_ = 0;
};

}  // namespace tools
