// Monitors the disk space of the member: enforces the quota, compacts the history automatically and releases
// unused space.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include "libkv/machine/state_machine.h"
#include "libkv/server/member_component.h"
#include "libkv/server/member_context.h"
#include "libkv/server/space/disk_monitor.h"
#include "libkv/server/space/history_compactor.h"
#include "libkv/server/space/idle_flag.h"
#include "libkv/server/space/shared_quota.h"
#include "libkv/server/space/space_policy.h"
#include "libraft/base/queue.h"
#include "libraft/disk/disk_env.h"

namespace kv {

struct SpaceMonitorOptions {
  std::optional<std::uint64_t> quota_bytes;
  std::function<std::optional<raft::DiskSpace>()> disk_space;  ///< see ReplicaServerOptions
  AutoCompactionOptions auto_compaction;
  std::chrono::milliseconds election_timeout{1000};
  KeptHistory kept_history = {};
};

/// Thread-safe.
class SpaceMonitor final : public MemberComponent {
 public:
  /// Does not own its arguments.
  SpaceMonitor(const SpaceMonitorOptions& options, MemberContext& context, KvStateMachine& machine);
  ~SpaceMonitor() override { SpaceMonitor::stop_threads(); }

  /// Starts the background threads. Called when the member has started.
  raft::Result<void> start();

  [[nodiscard]] bool admits(const Operation& operation) const;
  /// See DiskMonitor.
  [[nodiscard]] bool disks_admit(const Operation& operation, WriteDone& done) {
    return disk_.admit(operation, done);
  }
  [[nodiscard]] bool disks_are_full() const { return disk_.disks_are_full(); }
  /// This member's NOSPACE alarm, if it is active.
  [[nodiscard]] std::optional<Alarm> alarm() const {
    return context_.find_alarm(context_.self(), AlarmType::kNoSpace);
  }
  /// Calls `done` when the alarm is active, or could not be raised.
  void raise_alarm(WriteDone done);
  /// Rejects a write that exceeds the quota. As in etcd, the response is sent when the alarm is active.
  void refuse(WriteDone done);

  /// See KvServer.
  [[nodiscard]] std::uint64_t bytes_on_disk() const;
  /// An estimate of the size of the live data, in bytes: between 1 and bytes_on_disk().
  [[nodiscard]] std::uint64_t bytes_in_use() const;
  void await_compaction(CompactionDone done);
  /// Calls `done` on the background thread. Callers that wait at the same time share one run.
  void defragment(const DefragmentDone& done);
  /// Whether the files are being rewritten. Readers that can wait should not keep the old ones meanwhile.
  [[nodiscard]] bool is_rewriting() const { return is_rewriting_.load(std::memory_order_relaxed); }
  /// Answers those who wait for compacted records that have been deleted by now.
  void answer_compactions();

  // MemberComponent
  void on_applied(AppliedBatch& batch) override;
  void on_status_changed(const raft::CoreStatus& /*status*/) override { note_change(); }
  void on_message(raft::NodeId from, const ComponentMessage& message) override;
  void on_tick(Clock::time_point now) override { quota_.on_tick(now); }
  void on_snapshot_installed() override {
    quota_.update(Clock::now());
    measure();
    compactor_.on_snapshot_installed();
    note_change();
  }
  void fail_requests() override;
  void stop_threads() override;

 private:
  [[nodiscard]] AlarmOp own_alarm() const;
  [[nodiscard]] bool nears_quota() const { return own_quota_ && is_near_quota(*own_quota_, bytes_on_disk()); }
  /// What counts against the quota. Clients can do nothing about the rest, which this member is releasing.
  [[nodiscard]] std::uint64_t live_bytes() const;
  void note_change();
  void measure();
  // Called on the background thread.
  /// Long work should end when this returns false, because the thread is being stopped.
  using ShouldContinue = std::function<bool()>;
  void run(const std::stop_token& stop);
  void maintain(const ShouldContinue& should_continue);
  /// `should_continue` must outlive the result.
  ShouldContinue yielding_to_writes(const ShouldContinue& should_continue);
  std::chrono::milliseconds time_to_next_round();
  SpacePolicy::Advice check_disk_space(Clock::time_point now);
  std::uint64_t measure_if_changing(Clock::time_point now);
  void warn_if_near_quota(Clock::time_point now);
  raft::Result<std::string> defragment_now(const ShouldContinue& should_continue);
  /// Waits until the compacted records are deleted, and then calls `rewrite`: KvStateMachine::reclaim() or
  /// defragment().
  raft::Result<void> delete_and_rewrite(raft::Result<void> (KvStateMachine::*rewrite)(const ShouldContinue&),
                                        const ShouldContinue& should_continue);
  void collect_garbage(const ShouldContinue& should_continue);
  void report_failed_rewrite(const raft::Error& error);

  const std::optional<std::uint64_t> own_quota_;  // quota_ is never lower
  SharedQuota quota_;
  MemberContext& context_;
  KvStateMachine& machine_;
  /// The size of the files minus the bytes written since the state was opened, so that the current size can
  /// be computed without asking the file system.
  std::atomic<std::int64_t> bytes_before_ = 0;
  std::atomic<std::int64_t> live_bytes_before_ = 0;  // likewise
  std::atomic<std::uint64_t> written_at_measurement_ = 0;
  std::atomic<bool> is_rewriting_ = false;
  IdleFlag idle_;
  DiskMonitor disk_;
  HistoryCompactor compactor_;
  SpacePolicy policy_;              // only for the background thread
  Clock::time_point next_warning_;  // no warning is logged before this time; only for the background thread
  Clock::time_point next_postponed_warning_;  // likewise
  Clock::time_point settled_until_;           // likewise; see measure_if_changing()
  bool are_files_changing_ = true;            // likewise; by more than a few small writes
  raft::Index measured_at_;                   // likewise; the applied index
  // Limited by the number of open calls.
  std::mutex compactions_mutex_;                                     // guards the next two members
  std::deque<std::pair<std::int64_t, CompactionDone>> compactions_;  // with their revisions, which ascend
  bool has_stopped_ = false;
  raft::BatchQueue<DefragmentDone> defragmentations_{SIZE_MAX};  // null only wakes the thread
  std::jthread thread_;                                          // last, because it uses all other members
};

}  // namespace kv
