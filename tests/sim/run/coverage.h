// Counts the events that a long run must have covered. If one of them never happens, the run proves too
// little.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace sim {

enum class CoverageEvent : std::uint8_t {
  kLeaderChange,
  kLogTruncated,
  kCrash,
  kCrashInDiskCall,
  kCrashInRecovery,
  kUnsyncedBytesLost,
  kStateBehindLog,
  kAppliedAheadOfLog,
  kCrashAheadOfLog,
  kDiskError,
  kDiskFull,
  kSyncError,
  kReadError,
  kWritesForgotten,
  kLossFound,
  kRevertNoticed,
  kPromisesForgotten,
  kForked,
  kLossReported,
  kQuorumLost,
  kAcknowledgedWriteLost,
  kLearnerReturned,
  kAddressChanged,
  kCloneRefused,
  kCloneAccepted,
  kVolumeBackInTime,
  kRemovedMemberStopped,
  kDiskEmptied,
  kIncompleteDirectoryRefused,
  kIncompleteDirectoryUsed,
  kDamageRepaired,
  kFirstStartInterrupted,
  kJoinedMemberReplaced,
  kSecondClusterFounded,
  kStoppedByFormerPeers,
  kOldDataSetAside,
  kDirectoryMigrated,
  kAddressUnknown,
  kOtherClusterRejected,
  kMessageLost,
  kMessageDuplicated,
  kOldMessageReplayed,
  kStaleReplyDelivered,
  kPartition,
  kOneWayPartition,
  kPause,
  kClockRate,
  kDiskStall,
  kStateStall,
  kSlowDisk,
  kSendQueueFull,
  kConnectionStalled,
  kSentElsewhere,
  kBoundedRequest,
  kTransfer,
  kClientTimeout,
  kTimedOutWriteApplied,
  kWriteRepeated,
  kCommandOfEarlierTerm,
  kVersionConflict,
  kReadAtFollower,
  kReadAcrossLeaderChange,
  kReadConfirmedByQuestion,
  kCommittedByFollower,
  kHistoryCompacted,
  kLogCompacted,
  kSnapshotInstalled,
  kSnapshotInterrupted,
  kSnapshotContinued,
  kMemberAdded,
  kMemberRemoved,
  kMemberPromoted,
  kChangeRefused,
  kJointConfiguration,
  kLeaderCrashInJoint,
  kRemovedLeader,
  kLeaseRenewed,
  kLeaseExpired,
  kLeaseCheckpointReset,
  kLeaseReads,
  kRetryGotFirstResult,
  kSessionExpired,
  kAuthChanged,
  kUserAllowed,
  kUserDenied,
  kAuthRevisionOutdated,
  kBareMajorityRestored,
  kWatchResumed,
  kWatchReadFromDisk,
  kWatchCompacted,
  kCount,
};

inline constexpr std::size_t kCoverageEvents = static_cast<std::size_t>(CoverageEvent::kCount);

std::string_view name(CoverageEvent what);

/// The totals of one seed or of many.
struct Coverage {
  std::array<std::uint64_t, kCoverageEvents> counts{};
  std::uint64_t seeds = 0;
  std::uint64_t events = 0;
  std::uint64_t operations = 0;
  std::uint64_t entries = 0;
  std::uint64_t virtual_micros = 0;

  void hit(CoverageEvent what, std::uint64_t times = 1) { counts[static_cast<std::size_t>(what)] += times; }
  [[nodiscard]] std::uint64_t count_of(CoverageEvent what) const {
    return counts[static_cast<std::size_t>(what)];
  }
  void add(const Coverage& other) {
    for (std::size_t i = 0; i < kCoverageEvents; ++i) counts[i] += other.counts[i];
    seeds += other.seeds;
    events += other.events;
    operations += other.operations;
    entries += other.entries;
    virtual_micros += other.virtual_micros;
  }
};

}  // namespace sim
