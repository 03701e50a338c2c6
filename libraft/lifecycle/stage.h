// The stages of a member, and the rule that leads from one to the next. README.md has the diagram. Pure code:
// Participant carries out each stage, and asks next_stage() what follows.
#pragma once

#include <cstdint>

#include "libraft/export.h"

namespace raft {

enum class Stage : std::uint8_t {
  kPreparing,      ///< checks the data directory, and completes a change to it that was interrupted
  kImporting,      ///< takes over the data of another system, together with its other members
  kRecovering,     ///< makes this member a cluster of its own, because the operator has asked for that
  kRestoring,      ///< agrees with the other restored members on the ID of their cluster
  kIdentifying,    ///< reads which member the directory belongs to, if any
  kBootstrapping,  ///< an initial member without data creates the cluster, or finds its place in it
  kJoining,        ///< a member without data that was added asks the cluster which member it is
  kReplacing,      ///< a member that has lost its data waits until the cluster has given it a new ID
  kOpening,        ///< opens the peer port, the log and the state, and starts the replica
  kRunning,        ///< takes part in Raft
  kRepairing,      ///< a member that cannot start asks the others whether it may give up its damaged files
  kStopped,        ///< has failed, or was removed
};

/// What the data directory and the settings say.
struct Situation {
  // Known after kPreparing. Only kvd has these cases.
  bool is_importing = false;
  bool forces_new_cluster = false;
  bool is_restored = false;
  // Known after kIdentifying.
  bool has_identity = false;
  bool was_added = false;      ///< the settings are those of a member that joins a running cluster
  bool has_lost_data = false;  ///< a file shows that this member has run with other data
};

/// How a stage has ended, which usually depends on what the peers have answered.
enum class Finding : std::uint8_t {
  kDone,
  kNotYet,       ///< the stage goes on
  kNeverRan,     ///< the cluster exists, and lists this member as one that has yet to start
  kHasRun,       ///< the cluster knows that this member has run, although its directory is empty
  kMustRestart,  ///< it is recorded in the directory that the next start sets data aside, or joins a cluster
  kTooFewPeers,  ///< too few members have responded to allow a repair
  kDamage,       ///< an error whose cause is a damaged file
  kError,        ///< any other error
};

/// Maximum number of repairs in one start. A repair of the state may find that the log is damaged too.
inline constexpr int kRepairsOfStartMax = 2;

struct LifeCycle {
  Stage stage = Stage::kPreparing;
  int repairs = 0;  ///< how many this start has ordered

  bool operator==(const LifeCycle&) const = default;
};

/// Whether `stage` can end with `finding`.
[[nodiscard]] RAFT_EXPORT bool can_end_with(Stage stage, Finding finding);

/// Returns what follows if the current stage has ended with `finding`, which must be possible.
[[nodiscard]] RAFT_EXPORT LifeCycle next_stage(LifeCycle current, const Situation& situation,
                                               Finding finding);

}  // namespace raft
