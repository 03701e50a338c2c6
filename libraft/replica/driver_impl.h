// The state of a driver (driver.h), and the work of its threads. The simulator does this work in virtual
// time.
#pragma once

#include <atomic>
#include <mutex>
#include <thread>
#include <variant>

#include "libraft/base/queue.h"
#include "libraft/disk/write_behind.h"
#include "libraft/replica/applier.h"
#include "libraft/replica/driver.h"
#include "libraft/replica/inbox.h"

namespace raft {

using LogJob = std::variant<Persist, LogReadRequest>;
using StateJob = std::variant<SnapshotJob, SyncState>;

/// Maximum number of items in each of the queues to the other threads. The replica's own limits are reached
/// long before.
inline constexpr std::size_t kQueuedItemsMax = 1U << 20U;

/// The threads, and what they share. Everything but the replica may be used by any thread.
struct Driver::Impl {
  void run_raft();
  void run_log();
  void run_apply();
  void run_snapshots();
  void run_write_behind();

  // What the threads do with one batch of input.
  void step(ReplicaInput& input);
  void read_and_write();
  void report_writes();
  BackgroundWork apply(std::vector<ApplyItem>& items);
  void run_jobs(std::vector<StateJob>& jobs);
  void write_waiting();

  [[nodiscard]] bool meets_no_queue(const ReplicaInput& input) const;
  [[nodiscard]] StandIn stand_in();
  void allow_early_apply();
  void begin_steps();
  void write();
  void store_commit(Index committed_in_log, std::optional<StoredProgress> progress = {});
  /// The last entry in the files of the state. The log has it too.
  [[nodiscard]] Index stored() const;
  void sync_state();
  void run_job(SnapshotJob job);
  [[nodiscard]] std::chrono::nanoseconds wait_limit() const;
  [[nodiscard]] std::uint32_t ticks_to_sleep() const;
  void add_due_ticks(ReplicaInput& input, BootClock::time_point now);
  void add_membership_target(ReplicaInput& input);
  [[nodiscard]] RoundTrip round_trip_to_quorum() const;
  [[nodiscard]] StalledPeers stalled_peers() const;
  bool dispatch(ReplicaWork& work);
  void publish_status();
  void publish_membership();
  void fail_stop(const Error& error);

  const ReplicaOptions options;
  const DriverParts parts;
  const DriverEvents events;
  const LogSink log;

  // Only for the thread that steps (inbox.h).
  Replica replica;
  BootClock::time_point next_tick;
  std::uint32_t unreported_ticks = 0;         // since DriverEvents::ticked
  std::uint32_t quiet_ticks = 0;              // from next_tick on, that need no step
  bool has_new_status = false;                // since the last tick
  bool has_reported_copy = false;             // DriverParts::copy_caught_up was called
  std::optional<SecondLeader> second_leader;  // the last one that was logged

  // Log thread only.
  std::vector<LogJob> taken_jobs;
  std::vector<Persist> taken_writes;
  Index stored_commit = parts.log->initial_state().commit;
  Index last_written;

  WriteBehind* const write_behind = parts.machine->write_behind();  // may be null
  std::atomic<bool> failed = false;  // after a fatal error, the threads discard their input
  SleepingWaiter sleeping_waiter;
  const std::shared_ptr<Inbox> inbox = std::make_shared<Inbox>(
      options.inbox_items_max, parts.waiter != nullptr ? *parts.waiter : sleeping_waiter, stand_in());
  BatchQueue<LogJob> log_jobs{kQueuedItemsMax};
  BatchQueue<ApplyItem> apply_items{kQueuedItemsMax};
  BatchQueue<StateJob> snapshot_jobs{kQueuedItemsMax};
  SnapshotWorker snapshot_worker{*parts.machine};
  Applier applier{*parts.machine, snapshot_worker, *inbox, log};

  std::mutex status_mutex;  // guards the next four members
  CoreStatus status = replica.status();
  Membership membership = replica.membership();
  std::vector<NodeId> caught_up_peers;
  DiskDelays disk_delays;
  std::atomic<bool> is_quorum_silent = false;
  std::atomic<std::uint64_t> committed = status.commit.value();
  // The last index of a leader that is the only voter. Published before another member learns of an entry.
  std::atomic<std::uint64_t> sole_voter_end = UINT64_MAX;
  std::atomic<std::uint64_t> raft_steps = 0;
  std::atomic<std::uint64_t> synced_batches = 0;
  std::atomic<std::uint64_t> peer_losses = 0;

  std::mutex stop_mutex;  // held while threads are joined
  std::jthread raft_thread;
  std::jthread log_thread;
  std::jthread apply_thread;
  std::jthread snapshot_thread;
  std::jthread write_behind_thread;
};

}  // namespace raft
