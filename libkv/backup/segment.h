// The files of an archive and their encoding (FORMAT.md). Pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/export.h"
#include "libraft/base/result.h"
#include "libraft/core/types.h"

namespace kv::backup {

/// What the name and the header of a segment say.
struct SegmentId {
  std::uint64_t cluster = 0;
  raft::Index first;
  std::uint64_t member = 0;

  auto operator<=>(const SegmentId&) const = default;
};

KV_EXPORT std::string segment_name(const SegmentId& id);
/// Returns nothing if this is not the name of a segment.
KV_EXPORT std::optional<SegmentId> parse_segment_name(std::string_view name);

inline constexpr std::size_t kSegmentHeaderBytes = 44;
KV_EXPORT std::string encode_segment_header(const SegmentId& id);
/// kCorruption if this is not the header of segment `id`, kMismatch if a newer version wrote it.
raft::Result<void> check_segment_header(const SegmentId& id, std::string_view bytes);

/// The size at which a writer ends a run. A run with one large entry is larger.
inline constexpr std::size_t kRunBytes = 1U << 20U;
/// More than the fields of an entry need in a run.
inline constexpr std::size_t kEntryHeadBytes = 32;

/// The head of a run.
struct RunHead {
  raft::Index first;
  std::uint32_t count = 0;
  std::uint32_t bytes = 0;       ///< of the entries
  std::uint32_t compressed = 0;  ///< the number of bytes that follow the head
  std::uint64_t data_checksum = 0;

  [[nodiscard]] raft::Index last() const { return first + (count - 1); }
};
inline constexpr std::size_t kRunHeadBytes = 36;

/// Encodes a run with its head. `entries` must not be empty.
KV_EXPORT std::string encode_run(const SegmentId& segment, std::span<const raft::Entry> entries);
/// Returns nothing if the head is damaged. All sizes of a valid head are within their limits.
std::optional<RunHead> decode_run_head(const SegmentId& segment, std::string_view bytes);
/// Returns nothing if the data is damaged.
std::optional<std::vector<raft::Entry>> decode_run(const RunHead& head, std::string_view data);

}  // namespace kv::backup
