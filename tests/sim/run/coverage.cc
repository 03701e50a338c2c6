#include "tests/sim/run/coverage.h"

namespace sim {

std::string_view name(CoverageEvent what) {
  switch (what) {
    case CoverageEvent::kLeaderChange:
      return "leader changes";
    case CoverageEvent::kLogTruncated:
      return "log truncations";
    case CoverageEvent::kCrash:
      return "crashes";
    case CoverageEvent::kCrashInDiskCall:
      return "crashes inside a disk call";
    case CoverageEvent::kCrashInRecovery:
      return "crashes during recovery";
    case CoverageEvent::kUnsyncedBytesLost:
      return "restarts with unsynced bytes lost or torn";
    case CoverageEvent::kStateBehindLog:
      return "restarts with a state behind the log";
    case CoverageEvent::kAppliedAheadOfLog:
      return "batches applied before the own log had them";
    case CoverageEvent::kCrashAheadOfLog:
      return "crashes of members that were ahead of their log";
    case CoverageEvent::kDiskError:
      return "write errors";
    case CoverageEvent::kDiskFull:
      return "full disks";
    case CoverageEvent::kSyncError:
      return "failed syncs";
    case CoverageEvent::kReadError:
      return "read errors";
    case CoverageEvent::kWritesForgotten:
      return "disks that forgot completed writes";
    case CoverageEvent::kRevertNoticed:
      return "reverted disks noticed by their members";
    case CoverageEvent::kLossFound:
      return "lost entries found by a leader";
    case CoverageEvent::kPromisesForgotten:
      return "old copies that lack promises";
    case CoverageEvent::kForked:
      return "runs with two histories";
    case CoverageEvent::kLossReported:
      return "members that stopped because the leader lacked their entries";
    case CoverageEvent::kQuorumLost:
      return "runs that needed kvd recover";
    case CoverageEvent::kAcknowledgedWriteLost:
      return "acknowledged writes lost as kvd-recovery(7) allows";
    case CoverageEvent::kLearnerReturned:
      return "learners that ran again with an empty disk";
    case CoverageEvent::kAddressChanged:
      return "changed addresses";
    case CoverageEvent::kCloneRefused:
      return "messages of clones refused";
    case CoverageEvent::kCloneAccepted:
      return "messages of clones accepted";
    case CoverageEvent::kVolumeBackInTime:
      return "volumes mounted before their members were replaced";
    case CoverageEvent::kRemovedMemberStopped:
      return "members stopped as soon as their removal had succeeded";
    case CoverageEvent::kDiskEmptied:
      return "disks emptied";
    case CoverageEvent::kIncompleteDirectoryRefused:
      return "incomplete data directories refused";
    case CoverageEvent::kDamageRepaired:
      return "damaged data directories repaired";
    case CoverageEvent::kIncompleteDirectoryUsed:
      return "incomplete data directories that were sufficient";
    case CoverageEvent::kFirstStartInterrupted:
      return "first starts interrupted";
    case CoverageEvent::kJoinedMemberReplaced:
      return "members that had joined later and were replaced";
    case CoverageEvent::kSecondClusterFounded:
      return "clusters founded alone, because no former peer could connect";
    case CoverageEvent::kStoppedByFormerPeers:
      return "servers stopped by former peers";
    case CoverageEvent::kOldDataSetAside:
      return "old data set aside";
    case CoverageEvent::kDirectoryMigrated:
      return "directory migrated";
    case CoverageEvent::kAddressUnknown:
      return "messages from members whose addresses were not known";
    case CoverageEvent::kOtherClusterRejected:
      return "messages rejected by members of another cluster";
    case CoverageEvent::kMessageLost:
      return "messages lost";
    case CoverageEvent::kMessageDuplicated:
      return "messages duplicated";
    case CoverageEvent::kOldMessageReplayed:
      return "old messages replayed";
    case CoverageEvent::kStaleReplyDelivered:
      return "late replies from an earlier term";
    case CoverageEvent::kPartition:
      return "partitions";
    case CoverageEvent::kOneWayPartition:
      return "one-way partitions";
    case CoverageEvent::kPause:
      return "pauses";
    case CoverageEvent::kClockRate:
      return "clock rate changes";
    case CoverageEvent::kDiskStall:
      return "logs that hang";
    case CoverageEvent::kStateStall:
      return "states that hang";
    case CoverageEvent::kSlowDisk:
      return "slow logs and states";
    case CoverageEvent::kSendQueueFull:
      return "messages dropped from a full queue";
    case CoverageEvent::kConnectionStalled:
      return "connections stalled by a large packet";
    case CoverageEvent::kSentElsewhere:
      return "calls sent to another member";
    case CoverageEvent::kBoundedRequest:
      return "requests that had to succeed in time";
    case CoverageEvent::kTransfer:
      return "leadership transfers requested";
    case CoverageEvent::kClientTimeout:
      return "client timeouts";
    case CoverageEvent::kTimedOutWriteApplied:
      return "writes applied after their client gave up";
    case CoverageEvent::kWriteRepeated:
      return "writes proposed again after a leader change";
    case CoverageEvent::kCommandOfEarlierTerm:
      return "commands without effect, because they arrived in a later term";
    case CoverageEvent::kVersionConflict:
      return "version conflicts";
    case CoverageEvent::kReadAtFollower:
      return "linearizable reads at followers";
    case CoverageEvent::kReadAcrossLeaderChange:
      return "reads across a leader change";
    case CoverageEvent::kReadConfirmedByQuestion:
      return "reads of followers that needed no read round";
    case CoverageEvent::kCommittedByFollower:
      return "entries that a follower committed first";
    case CoverageEvent::kHistoryCompacted:
      return "history compactions";
    case CoverageEvent::kLogCompacted:
      return "log compactions";
    case CoverageEvent::kSnapshotInstalled:
      return "snapshots installed";
    case CoverageEvent::kSnapshotInterrupted:
      return "snapshots interrupted by a crash";
    case CoverageEvent::kSnapshotContinued:
      return "snapshots continued after a crash";
    case CoverageEvent::kMemberAdded:
      return "members added";
    case CoverageEvent::kMemberRemoved:
      return "members removed";
    case CoverageEvent::kMemberPromoted:
      return "promotions requested";
    case CoverageEvent::kChangeRefused:
      return "changes of members refused as unsafe";
    case CoverageEvent::kJointConfiguration:
      return "joint configurations";
    case CoverageEvent::kLeaderCrashInJoint:
      return "leader crashes inside a joint configuration";
    case CoverageEvent::kRemovedLeader:
      return "leaders removed";
    case CoverageEvent::kLeaseRenewed:
      return "leases kept alive";
    case CoverageEvent::kLeaseExpired:
      return "leases expired";
    case CoverageEvent::kLeaseCheckpointReset:
      return "lease checkpoints reset before a renewal";
    case CoverageEvent::kLeaseReads:
      return "seeds with lease reads";
    case CoverageEvent::kRetryGotFirstResult:
      return "retries that got the first result";
    case CoverageEvent::kSessionExpired:
      return "writes in sessions that had expired";
    case CoverageEvent::kAuthChanged:
      return "changes of users and roles";
    case CoverageEvent::kUserAllowed:
      return "permitted writes of users";
    case CoverageEvent::kUserDenied:
      return "denied writes of users";
    case CoverageEvent::kAuthRevisionOutdated:
      return "writes with an outdated auth revision";
    case CoverageEvent::kBareMajorityRestored:
      return "recoveries with a bare majority";
    case CoverageEvent::kWatchResumed:
      return "watches resumed on another connection";
    case CoverageEvent::kWatchReadFromDisk:
      return "history read from disk for watches";
    case CoverageEvent::kWatchCompacted:
      return "watches cancelled by a compaction";
    case CoverageEvent::kCount:
      break;
  }
  return "?";
}

}  // namespace sim
