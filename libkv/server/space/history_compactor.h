// Compacts the history of a member automatically (ETCD_API.md#automatic-compaction).
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>

#include "libkv/machine/state_machine.h"
#include "libkv/server/member_context.h"
#include "libkv/server/space/auto_compaction.h"

namespace kv {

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
                   const KvStateMachine& machine, Time now);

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
  std::atomic<std::int64_t> inherited_;  // the last revision that was on disk at the start, or in a snapshot
  AutoCompaction schedule_;
  std::optional<std::pair<Time, std::uint64_t>> first_check_;  // with its wall time
  std::mutex mutex_;                                           // guards the next member
  std::map<raft::NodeId, std::uint64_t> clocks_;               // the last time that each member has reported
};

}  // namespace kv
