// What the sender and the receiver of a copy share (libkv/snapshot/FORMAT.md#copies).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "libraft/base/bytes.h"
#include "libraft/base/checksum.h"

namespace kv {

/// The command version from which on all members can receive a copy.
inline constexpr std::uint32_t kCopyVersion = 8;
/// The magic of all snapshots, and format 2.
inline constexpr std::string_view kCopyPrelude{"kvd-snap\2\0\0\0", 12};
/// Size and checksum.
inline constexpr std::size_t kCopyFrameHeadBytes = 4 + 8;
inline constexpr std::size_t kCopyFrameBytesMax = 64U << 20U;

inline std::string copy_frame(std::string_view content) {
  std::string frame;
  raft::ByteWriter writer(frame);
  writer.u32(static_cast<std::uint32_t>(content.size()));
  writer.u64(raft::checksum(content));
  frame += content;
  return frame;
}

}  // namespace kv
