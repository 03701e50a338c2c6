// The options of the Raft core, with their units.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "libraft/export.h"

namespace raft {

/// Times are measured in ticks. ReplicaOptions::tick is the length of a tick.
struct RAFT_EXPORT CoreOptions {
  /// Time without a heartbeat after which a follower starts an election, and without a quorum after which a
  /// leader steps down. Followers normally act after a quarter of it (libraft/README.md#elections).
  std::uint32_t election_ticks = 100;
  /// Each election timeout is a random value in [election_ticks, election_ticks + election_jitter_ticks).
  std::uint32_t election_jitter_ticks = 50;
  /// Interval between the leader's heartbeats. At most election_ticks / 5.
  std::uint32_t heartbeat_ticks = 10;
  /// Whether a pre-vote comes before each election (thesis 9.6). It is disabled only in tests, to show what
  /// it prevents.
  bool pre_vote = true;
  /// Whether a leader steps down without a quorum, and members that have a leader refuse to vote for others
  /// (thesis 6.2). It is disabled only in tests, to show what it prevents.
  bool check_quorum = true;
  /// Maximum payload bytes in one AppendEntries message. A larger entry is sent alone.
  std::size_t append_bytes_max = 1U << 20U;
  /// Maximum number of unacknowledged AppendEntries messages with entries, per peer.
  std::size_t inflight_messages_max = 128;
  /// Unacknowledged payload bytes after which a peer is sent no more entries.
  std::size_t inflight_bytes_max = 16U << 20U;
  /// Memory for the newest entries in bytes, for peers and for the apply thread. Entries that are not
  /// committed and durable yet always stay in memory.
  std::size_t cache_bytes_max = 4U << 20U;
  /// Maximum number of read requests that wait until the leadership is confirmed. Further requests are
  /// rejected.
  std::size_t reads_max = 65536;

  /// A member whose log is at most this many entries behind the leader's has caught up. A learner may then
  /// become a voter.
  std::uint64_t caught_up_entries = 1024;
  /// Time after which a leader whose log, state machine or links are slow transfers its leadership to a
  /// member that is clearly faster (libraft/README.md). 0 disables this.
  std::uint32_t disk_stall_ticks = 200;
  /// The priority in elections. Members with a lower priority wait longer before they start an election, and
  /// a leader transfers its leadership to a caught-up voter with a higher priority (priority.h). If all
  /// members have the same, none is preferred.
  std::uint8_t election_priority = 0;
  /// Whether a leader answers reads without asking the other members if a quorum has confirmed it within the
  /// last nine tenths of election_ticks (thesis 6.4.1). This requires check_quorum, and clocks whose rates
  /// differ by less than 10 %. Only those members count that have promised not to vote for others within the
  /// leader's election timeout, which they do if they have this setting too. They keep the promise across a
  /// restart; one that restarts without the setting, or with a shorter timeout, must be started that late.
  bool lease_reads = false;
  /// For times that are sent to other members, whose ticks may differ. A replica sets it to its own tick.
  std::chrono::milliseconds tick{10};

  /// Returns a description of each invalid value. Empty if all values are valid.
  [[nodiscard]] std::vector<std::string> validate() const;
};

}  // namespace raft
