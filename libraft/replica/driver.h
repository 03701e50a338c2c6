// Runs a replica with threads, a disk, a network and a clock. These are its threads, by the names that
// `top -H` shows:
//   raft       steps the replica (replica.h), see DriverParts::shares_steps. Also does the network I/O, see
//              DriverParts::waiter
//   log        makes writes durable, and reads entries that are no longer in memory
//   apply      runs the state machine (applier.h)
//   snapshots  reads and stores snapshots (snapshot_worker.h); see also StateMachine::syncs_while_applying()
// StateMachine::write_behind() adds a fifth one, write-behind.
// They exchange batches through queues. No lock is held during I/O.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <shared_mutex>
#include <span>
#include <vector>

#include "libraft/base/boot_clock.h"
#include "libraft/base/log_sink.h"
#include "libraft/base/result.h"
#include "libraft/base/waiter.h"
#include "libraft/base/wall_clock.h"
#include "libraft/core/membership.h"
#include "libraft/core/status.h"
#include "libraft/export.h"
#include "libraft/log/log_store.h"
#include "libraft/net/transport.h"
#include "libraft/replica/options.h"
#include "libraft/replica/state_machine.h"

namespace raft {

/// Callbacks of the driver. They must not block. Those that are null are not called.
struct DriverEvents {
  /// The reads with these tickets may be served from the state machine now. Thread: raft or apply.
  std::function<void(std::span<const std::uint64_t> tickets)> reads_ready;
  /// The role, the leader or the term has changed. Thread: raft.
  std::function<void(const CoreStatus&)> status_changed;
  /// The current configuration, at the start and after each change. Thread: raft.
  std::function<void(const Membership&)> membership_changed;
  /// A tick has passed. Useful for checking deadlines. Thread: raft.
  std::function<void(std::chrono::steady_clock::time_point)> ticked;
  /// A fatal error, usually of the disk: this member no longer takes part in the cluster. Called once.
  /// Thread: any.
  std::function<void(const Error&)> failed;
  /// Returns for how long `ticked` need not be called. An idle member then sleeps through ticks, for less
  /// than two heartbeat intervals. Called after each step; if the time becomes shorter in between, call
  /// Driver::wake(). If null, `ticked` is called for every tick. Thread: raft.
  std::function<std::chrono::nanoseconds()> sleep_max = nullptr;
  /// A transfer of a snapshot to `peer` has ended. It has succeeded if the peer has said so. Thread: raft.
  std::function<void(NodeId peer, bool has_succeeded)> snapshot_sent = nullptr;
  /// While this returns true, `reads_ready` is called only on the apply thread, where it may use the state
  /// machine. Thread: raft.
  std::function<bool()> reads_on_apply_thread = nullptr;
};

/// The parts that a driver uses but does not own. They must outlive it.
struct DriverParts {
  LogStore* log = nullptr;
  StateMachine* machine = nullptr;
  Transport* transport = nullptr;
  /// Where the raft thread waits for input. If this is an AsioTransport that was started without a thread,
  /// the raft thread also does the network I/O, and no other thread has to be woken for each message. Null:
  /// the thread sleeps.
  Waiter* waiter = nullptr;
  /// The clock for ticks. Leases between members are measured in ticks, so it must not stand still while the
  /// system is suspended. Tests replace it.
  BootClock::time_point (*now)() = BootClock::now;
  /// Returns the time for new log entries (Entry::time), or 0 as long as they may have none, because older
  /// versions of libraft cannot read it. Called before each step of the replica. Thread: raft.
  std::function<std::uint64_t()> wall_time = wall_clock_now;
  /// If false, no threads are started, and the simulator does their work (driver_impl.h).
  bool has_threads = true;
  /// Returns the entries that a compaction of the log must keep. May be empty. Thread: raft.
  std::function<std::optional<RetainedEntries>()> retained = nullptr;
  /// Returns for how many payload bytes the disk of the log has room. If that is less than
  /// CompactionOptions::bytes, the log is compacted earlier and further. May be empty. Thread: raft.
  std::function<std::uint64_t()> log_room = nullptr;
  /// Allows a start with an empty state machine beside a log that no longer begins with the first entry, as
  /// after damage. The member votes, but does not lead, until the leader or one of these has sent it a
  /// snapshot.
  std::vector<NodeId> state_sources = {};
  /// While the raft thread sleeps, the thread that brings input steps the replica itself, unless the input
  /// would meet a queue. That is the log thread, an I/O thread of libkv, or one that waits for a Node. Where
  /// a callback says "Thread: raft", it then means one thread at a time, which may run beside the handlers of
  /// the transport.
  bool shares_steps = false;
  /// Set this if the log may be an old copy. Until the member has caught up with a leader, it then takes part
  /// only in elections in which it has heard from all voters. Called once when that ends. Thread: raft.
  std::function<void()> copy_caught_up = nullptr;
  /// An entry that the program knows to be committed, although neither the log nor StateMachine::applied()
  /// may say so. The member applies its log up to there without waiting for a leader.
  Index committed = {};
  /// If the log makes this member the only voter, it waits so long before it leads. Set this if the log may
  /// be from before the cluster grew, so that the other members have time to connect, and to tell it so.
  std::chrono::milliseconds sole_voter_wait = {};
};

/// Thread: all methods may be called from any thread.
class RAFT_EXPORT Driver {
 public:
  static Result<std::unique_ptr<Driver>> start(const ReplicaOptions& options, DriverParts parts,
                                               DriverEvents events, LogSink log);
  struct Impl;
  explicit Driver(std::unique_ptr<Impl> impl);  ///< used by start()
  ~Driver();                                    ///< calls stop()

  /// Proposes a command. If this member is not the leader, it forwards the command to the leader. Returns
  /// false if the inbox is full; the command was not proposed then.
  [[nodiscard]] bool propose(SharedBytes payload);
  /// Requests a linearizable read. DriverEvents::reads_ready returns the ticket as soon as the read may be
  /// served. Returns false if the inbox is full.
  [[nodiscard]] bool read(std::uint64_t ticket);
  /// The same for a request that `asker` has forwarded to this member in a PeerMessage, whose `term` it has
  /// read after the request began. If this member is the leader and the two are a quorum, the read needs no
  /// further message. It is then linearizable from the time at which `asker` sent the request, and its ticket
  /// may be returned twice.
  [[nodiscard]] bool read_for(std::uint64_t ticket, NodeId asker, Term term);
  /// True if a read of the state machine that begins now is linearizable without read(): this member is the
  /// only voter, and has applied its whole log. It is cheap.
  [[nodiscard]] bool may_read_at_once() const;
  /// Receives messages from a peer: for the transport's ReceiveHandler.
  void receive(NodeId from, std::vector<Message> messages);
  /// `peer` has closed its connection: for the transport's DisconnectHandler.
  void disconnected(NodeId peer);
  void transfer_leadership(std::optional<NodeId> target);
  /// Lets the raft thread call DriverEvents::sleep_max again.
  void wake();

  [[nodiscard]] CoreStatus status() const;
  [[nodiscard]] Membership membership() const;
  /// If this member is the leader, the peers whose logs have caught up, as of the last tick; otherwise empty.
  [[nodiscard]] std::vector<NodeId> caught_up_peers() const;
  /// As of the last tick.
  [[nodiscard]] DiskDelays disk_delays() const;
  /// Whether this member leads, but has had no response from a quorum for about 3.5 heartbeat intervals, as
  /// of the last tick. It is probably cut off, and what it proposes now may be lost.
  [[nodiscard]] bool is_quorum_silent() const;
  [[nodiscard]] Index applied() const;
  /// The number of committed entries that this member has not applied yet. It is cheap enough to be checked
  /// on every write.
  [[nodiscard]] std::uint64_t backlog() const;
  /// Counters for a watchdog. They increase as long as the threads make progress.
  struct ProgressCounters {
    std::uint64_t raft_steps = 0;
    std::uint64_t applied_batches = 0;
    std::uint64_t synced_batches = 0;  ///< of writes to the log
  };
  [[nodiscard]] ProgressCounters progress_counters() const;
  /// How often this member, as the leader, has found that the disk of another one had lost acknowledged
  /// entries.
  [[nodiscard]] std::uint64_t peer_losses() const;

  /// Stops all threads. Proposals and reads that are not completed get no response.
  void stop();

 private:
  friend class DriverStages;
  friend class NodeParticipant;

  /// A Node hands out its driver before it knows which member it is, and keeps it through a repair. While it
  /// has adopted no other, that driver accepts nothing and has an empty status.
  Driver();
  /// Takes the place of `started`, or of none if that is null. The previous one must have stopped.
  void adopt(std::unique_ptr<Driver> started);
  /// The public methods that give a driver work refuse it if this is true, and the node uses the following
  /// four instead. A command without the node's header would stop every member, a ticket would complete one
  /// of the node's own requests, and a driver that is stopped would leave them waiting.
  [[nodiscard]] bool belongs_to_node() const { return adoption_mutex_ != nullptr; }
  [[nodiscard]] bool read_for_node(std::uint64_t ticket);
  void receive_for_node(NodeId from, std::vector<Message> messages);
  void stop_threads();
  /// Like propose(), but the command is appended in `term` or never. The transport must support that.
  [[nodiscard]] bool propose_in_term(SharedBytes payload, Term term);
  /// Keeps impl_ in place. Only the driver of a Node needs a lock for that.
  [[nodiscard]] std::shared_lock<std::shared_mutex> hold() const;

  const std::unique_ptr<std::shared_mutex> adoption_mutex_;
  std::unique_ptr<Impl> impl_;
};

}  // namespace raft
