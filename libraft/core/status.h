// The status of a member, for its program and for log lines.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "libraft/core/types.h"

namespace raft {

enum class RoleName : std::uint8_t { kFollower, kPreCandidate, kCandidate, kLeader };

/// The role of a member, and the positions in its log.
struct CoreStatus {
  RoleName role = RoleName::kFollower;
  Term term;
  std::optional<NodeId> leader;
  Index commit;
  Index durable;
  EntryId last;
  Index base;  ///< the entry before the first one in the log
  /// A peer has seen this log further than it was at the start, and the member has not caught up since.
  bool is_reverted = false;
  bool operator==(const CoreStatus&) const = default;
};

/// How long the writes of a member take now: the one in progress or the last one, whichever is longer. They
/// are measured in ticks, and return to 0 after five election timeouts without a write.
struct DiskDelays {
  std::chrono::milliseconds log{0};
  std::chrono::milliseconds state{0};  ///< applying a batch of entries
};

}  // namespace raft
