// Compacts the history of a member automatically (ETCD_API.md#automatic-compaction).
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>

#include "libkv/machine/state_machine.h"
#include "libkv/server/member_context.h"
#include "libkv/server/space/auto_compaction.h"

namespace kv {

/// A store that was created under the name etcd, or moved from etcd, is only compacted if a retention is set.
///
/// This belongs to the store, and not to the name under which a member runs: an upgrade or a change of leader
/// must neither discard history that was kept, nor let a store grow that was compacted. So a member notes it
/// when it creates the store, and tells the others along with its time. They note it too. One such member is
/// enough, as a compaction cannot be undone, and the first one after a start is not due for a minute.
struct KeptHistory {
  bool is_noted = false;  ///< in the directory of this member
  bool applies = false;   ///< the settings of this member have no retention
  std::function<void()> note =
      nullptr;  ///< called once, on any thread, when another member has told this one
};

/// Gives AutoCompaction the age of the revisions, and proposes what it decides.
///
/// A compaction cannot be undone, so wall clocks are trusted as little as possible. Revisions that this
/// process has seen arrive are dated by its steady clock. Only the others are dated by their stored times,
/// which are compared with a time that the clocks of a majority of the voters have reached. Thread-safe,
/// except check().
class HistoryCompactor {
 public:
  using Time = AutoCompaction::Time;

  /// Does not own its arguments.
  HistoryCompactor(const AutoCompactionOptions& options, MemberContext& context,
                   const KvStateMachine& machine, Time now, KeptHistory kept = {});

  /// Must be called regularly, by one thread. `wall_time` is in milliseconds since 1970.
  void check(Time now, std::uint64_t wall_time);
  /// The time between checks that keeps the compactions punctual.
  [[nodiscard]] std::chrono::milliseconds check_interval() const { return check_interval_; }
  /// Takes the time of another member.
  void on_message(raft::NodeId from, const ComponentMessage& message);
  void on_snapshot_installed() { inherited_ = machine_.view().revision(); }

 private:
  void report_clock(Time now, std::uint64_t wall_time);
  [[nodiscard]] std::uint64_t time_of_majority();
  [[nodiscard]] std::int64_t stored_revision(const ReadView& view, std::chrono::milliseconds age);

  MemberContext& context_;
  const KvStateMachine& machine_;
  const std::chrono::milliseconds check_interval_;
  const KeptHistory kept_;
  std::atomic<bool> keeps_history_ = kept_.is_noted;
  std::atomic<std::int64_t> inherited_;  // the last revision that was on disk at the start, or in a snapshot
  AutoCompaction schedule_;
  std::optional<std::pair<Time, std::uint64_t>> first_check_;  // with its wall time
  std::mutex mutex_;                                           // guards the next member
  std::map<raft::NodeId, std::uint64_t> clocks_;               // the last time that each member has reported
};

}  // namespace kv
