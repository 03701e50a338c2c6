// Reads files from the disk, past the page cache, for checks of what a restart would find.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <memory>
#include <optional>
#include <span>
#include <string_view>

#include "libraft/export.h"

namespace raft {

/// The message of the event `direct-reads-unavailable`.
inline constexpr std::string_view kNoDirectReadsText =
    "files cannot be read with O_DIRECT, so checks use the page cache, and may miss damage on the disk";

/// While a thread has an object of this class, its reads neither use nor fill the page cache, and pause so
/// that the disk is free for others most of the time. Only the Env of disk_env.h does this. Where a file
/// system cannot, files are read as usual.
class RAFT_EXPORT DirectReads {
 public:
  DirectReads();
  DirectReads(const DirectReads&) = delete;
  DirectReads& operator=(const DirectReads&) = delete;
  DirectReads(DirectReads&&) = delete;
  DirectReads& operator=(DirectReads&&) = delete;
  ~DirectReads();

  struct File {
    int descriptor = -1;
    std::uint64_t number = next_number();  ///< unlike the descriptor, it is never used again
  };

  /// Returns the number of bytes, which is less than wanted at the end of the file, or -1 if the disk cannot
  /// read them. Returns nothing if the caller has to read as usual.
  static std::optional<std::ptrdiff_t> read(const File& file, std::uint64_t offset, std::span<char> into);

  /// Whether a file had to be read as usual, so that the page cache may have hidden damage.
  [[nodiscard]] bool has_fallen_back() const { return has_fallen_back_; }

 private:
  static constexpr std::size_t kAlignment = 4096;
  static constexpr std::size_t kWindowBytes = 256U << 10U;
  static constexpr std::size_t kWindows = 4;  // a scan merges a few tables

  /// A piece of a file, so that small reads do not each wait for the disk.
  struct Window {
    alignas(kAlignment) std::array<char, kWindowBytes> bytes;
    std::uint64_t file = 0;
    std::uint64_t begin = 0;
    std::size_t size = 0;
    std::uint64_t last_use = 0;
    bool is_unreadable = false;
  };

  static std::uint64_t next_number();
  const Window* window_with(const File& file, std::uint64_t offset);
  bool fill(Window& window, int descriptor);

  const std::unique_ptr<std::array<Window, kWindows>> windows_;
  std::uint64_t uses_ = 0;
  std::chrono::nanoseconds owed_pause_{};
  bool has_fallen_back_ = false;
};

}  // namespace raft
