// The state of a cluster at a certain time or revision: a snapshot, rolled forward with the log in an
// archive, or back with its own history.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "libkv/backup/catalog.h"
#include "libraft/core/snapshot.h"

namespace kv {
class KvStateMachine;
}

namespace kv::backup {

struct Target {
  std::string archive;  ///< empty: none
  std::optional<Time> time;
  std::optional<std::int64_t> revision;
  std::optional<Time> backup_time;       ///< when the snapshot was made, if that is known
  std::vector<Confirmed> confirmations;  ///< in addition to those in the archive, like the next one
  std::vector<ClockFault> clock_faults;
  raft::Index archive_end;  ///< an entry that is known to exist, although the archive may lack it

  /// Whether a state other than that of the snapshot is wanted.
  [[nodiscard]] bool is_set() const {
    return !archive.empty() || time || revision || archive_end != raft::Index();
  }
};

/// What shows to which log a state belongs.
struct StateEnd {
  raft::EntryId last;
  Time written;  ///< the time of its last write; 0 if no entry of this cluster need have it
};
KV_EXPORT StateEnd end_of(const KvStateMachine& machine);
/// Whether a log has no entry for the last write of a state, because `entry` follows one of the time
/// `previous`. The two are then from different histories.
bool skips_last_write(const StateEnd& state, Time previous, const Mark& entry);

struct Observer {
  std::function<void(const std::string&)> warning;
  std::function<void(const std::string&)> notice;
  std::function<void(std::uint64_t entries)> progress;
};

/// Returns the state of the target. `machine` has that of a snapshot of `cluster`; it is changed, and must
/// outlive the result. Without a time or revision, the target is the newest state in the archive. Errors:
/// kCorruption if the archive has a gap before the target, kNotFound if it has nothing of this cluster,
/// kLimit if the recorded times and revisions do not show that the target is reached.
KV_EXPORT raft::Result<std::unique_ptr<raft::SnapshotSource>> open_target_state(KvStateMachine& machine,
                                                                                std::uint64_t cluster,
                                                                                const Target& target,
                                                                                const Observer& observer);

/// Checks that the archive continues from a snapshot whose last entry is `last`, without a gap. Returns what
/// it contains, as a sentence.
KV_EXPORT raft::Result<std::string> check_archive(const std::string& directory, std::uint64_t cluster,
                                                  const raft::EntryId& last, const Observer& observer);

}  // namespace kv::backup
