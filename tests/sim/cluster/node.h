// A member of the simulated cluster, while a process on its server (server.h) runs it. This class does the
// work of the threads of its replica in virtual time, checks it, and passes requests and messages to it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "libkv/machine/state_machine.h"
#include "libkv/server/replica_server.h"
#include "libkv/server/server_runner.h"
#include "libkv/server/serving/gate.h"
#include "tests/sim/check/kv_checks.h"
#include "tests/sim/check/raft_checks.h"
#include "tests/sim/cluster/checked_log.h"
#include "tests/sim/cluster/driver_stages.h"
#include "tests/sim/cluster/network.h"
#include "tests/sim/cluster/process_clock.h"
#include "tests/sim/cluster/trace.h"
#include "tests/sim/run/options.h"
#include "tests/support/fault_env.h"

namespace sim {

/// What all members of a simulation share. Must outlive them.
struct SimContext {
  const SimOptions& options;
  EventQueue& queue;
  Network& network;
  Trace& trace;
  Coverage& coverage;
  Verdict& verdict;
  RaftChecks& raft;
  KvChecks& kv;
  LogTree& tree;
  bool is_of_clone = false;
};

using WriteResult = std::expected<kv::Outcome, kv::RequestFailure>;
using ReadResult = std::expected<kv::ReadView, kv::RequestFailure>;
using LeaseResult = std::expected<kv::LeaseTtl, kv::ServerError>;

/// The data directory of each member on its own disk.
inline constexpr const char* kDataDirectory = "/simulated";

std::string name_of(raft::NodeId id);
/// The peer URLs of a member that is the first one at its address.
std::vector<std::string> peer_urls_of(raft::NodeId id);

/// An attempt of the call with this number, whose client gives up at that virtual time.
kv::CallAttempt attempt_of(Micros deadline);

class Server;

/// Not thread-safe.
class Node final : private kv::ServerRunner {
 public:
  /// `on_stopped` is called when the member has stopped or crashed; it then answers no earlier request.
  Node(raft::NodeId self, Server& host, std::function<void()> on_stopped);

  // For its server and the peer port of that.

  /// A process is about to start the replica with these parts, and has done so.
  void attach(kv::ReplicaServerParts& parts);
  void begin_running();
  /// The process is about to end, and has done so.
  void drop_clients();
  void detach();
  /// `address` is that of the server at which the member `to` was found.
  void send(raft::NodeId address, raft::NodeId to, std::vector<raft::Message> messages);
  /// Checks that the state is one of the cluster if clients are served.
  void check_service();
  void schedule_step();

  // Faults.

  [[nodiscard]] Server& host() const { return host_; }
  /// Stops the member immediately. With `power_loss`, unsynced data may be lost or partly written.
  void crash(bool power_loss);
  /// Lets the power fail, and loses all unsynced data: nothing of the log, but the end of the state.
  void crash_without_end_of_state();
  /// The content of the disk, as a copy of the data directory would have it.
  struct DiskCopy {
    std::map<std::string, std::string> files;
    raft::HardState hard_state;
    raft::Index configuration;  ///< the index of the newest one in the log
    raft::Index committed;      ///< by any member
  };
  /// Requires running().
  [[nodiscard]] DiskCopy copy_disk() const;
  /// Stops the member, and replaces the content of its disk: it forgets everything that it has written since
  /// the copy. `is_harmless`: nobody relies on that.
  void crash_and_restore(const DiskCopy& copy, bool is_harmless = true);
  /// Whether its disk was reverted, and it may not have caught up since. It may then wait for all voters.
  [[nodiscard]] bool may_be_reverted();
  /// Replaces the state by that of `other`, as released builds did with a diverged one. This member must be
  /// down, the other one running.
  void take_state_of(const Node& other);
  /// Makes the state durable, as the kernel does after a while. Returns false if the disk has failed.
  bool sync_state();
  /// Lets the power fail during a disk call, after `steps` more calls.
  void crash_in_disk_call(std::uint64_t steps) { disk().cut_power(steps); }
  /// Suspends the member. Messages and requests wait until the pause is over.
  void pause(Micros duration);
  [[nodiscard]] bool is_paused() const { return context_.queue.now() < paused_until_; }
  /// Sets the length of a tick, in thousandths of its normal length.
  void set_clock_rate(std::uint32_t permille) { clock_.set_rate(permille); }
  /// Writes to the log that begin before `until` complete about two seconds after it.
  void stall_disk(Micros until) { log_speed_.stalled_until = until; }
  /// The same for the state.
  void stall_state(Micros until) { state_speed_.stalled_until = until; }
  /// Each write to the log, or to the state, takes so much longer.
  void slow_down_log(Micros delay) { log_speed_.delay = delay; }
  void slow_down_state(Micros delay) { state_speed_.delay = delay; }

  void receive(raft::NodeId from, std::vector<raft::Message> messages);
  /// `peer` has closed its connection to this member.
  void disconnected(raft::NodeId peer);

  // The requests of clients, as in kv::ReplicaServer. They require running().

  /// With `number`, which is unique in the simulation, KvChecks::find_command() finds the write in the log.
  void write(kv::Operation operation, const kv::WriteOptions& options, kv::WriteDone done,
             std::optional<std::uint64_t> number = std::nullopt);
  void change_members(kv::Operation operation, kv::WriteDone done);
  void read(kv::ReadDone done);
  void keep_alive(std::int64_t lease, kv::LeaseDone done);
  /// See kv::ServingGate. The callbacks run later, as they do on the thread of a client's connection.
  void admit(const kv::CallAttempt& attempt, std::function<void()> begin,
             std::function<void()> send_elsewhere);
  [[nodiscard]] std::shared_ptr<kv::ServingGate::Wait> while_waiting(const kv::CallAttempt& attempt,
                                                                     kv::ServingGate::Need need,
                                                                     std::function<void()> send_elsewhere);
  void transfer(std::optional<raft::NodeId> target);
  /// Opens a stream with one watch. `stream` is unique in the simulation.
  void open_watch(std::uint64_t stream, std::shared_ptr<kv::WatchSink> sink,
                  const kv::WatchStreamOptions& options, kv::WatchRequest watch);
  void request_watch_progress(std::uint64_t stream);
  void close_watch(std::uint64_t stream);

  [[nodiscard]] raft::NodeId self() const { return self_; }
  [[nodiscard]] bool running() const { return server_ != nullptr; }
  [[nodiscard]] raft::testing::FaultEnv& disk() const;
  /// Where its state is in the LogTree, or was when it stopped. Only known with a careless operator.
  [[nodiscard]] const LoggedEntry* last_applied() const { return last_applied_; }
  /// The following functions require running().
  [[nodiscard]] raft::CoreStatus status() const { return driver_->replica().status(); }
  [[nodiscard]] const raft::Membership& membership() const { return driver_->replica().membership(); }
  [[nodiscard]] const kv::KvStateMachine& machine() const { return *machine_; }
  [[nodiscard]] const raft::Core& core() const { return driver_->replica().core(); }
  [[nodiscard]] std::uint64_t steps() const { return driver_->steps(); }
  /// The user with the current auth revision, as a valid token of this member would identify it. Empty while
  /// authentication is disabled.
  [[nodiscard]] std::optional<kv::Principal> principal_of(const std::string& user) const;
  [[nodiscard]] kv::WriteOptions as_root() const { return {.principal = principal_of("root")}; }
  /// Whether kvd would answer requests that need no leader.
  [[nodiscard]] bool serves() const;
  [[nodiscard]] kv::ServingVerdict verdict() const { return server_->gate()->verdict(); }
  /// Whether the member is receiving a snapshot.
  [[nodiscard]] bool is_receiving_snapshot() const;
  [[nodiscard]] bool has_pending_writes() const { return server_->status().proposals_pending > 0; }
  [[nodiscard]] bool knows_address_of(raft::NodeId peer) const;

 private:
  struct DiskSpeed {
    Micros delay = 0;
    Micros stalled_until = 0;
  };

  // kv::ServerRunner
  kv::WatchLimits watch_limits() override;
  void on_started(Stages stages) override;
  void on_applied(const kv::AppliedBatch& batch) override;
  void on_snapshot_installed() override;

  /// Runs `what` after `delay`, or when the member's pause has ended. Does nothing if the member has stopped
  /// or restarted by then.
  template <class What>
  void schedule(Micros delay, What what) {
    context_.queue.after(delay, [this, incarnation = incarnation_, act = std::move(what)]() mutable {
      if (incarnation == incarnation_) when_awake(std::move(act));
    });
  }
  /// Runs `what` at once, or when the member's pause has ended.
  template <class What>
  void when_awake(What what) {
    if (is_paused()) return schedule(paused_until_ - context_.queue.now(), std::move(what));
    clock_.activate();
    what();
  }
  template <class Done>
  Done unless_stopped(Done done);
  std::function<void()> later(std::function<void()> what, bool is_refusal);

  void step();
  [[nodiscard]] std::chrono::nanoseconds time_to_tick() const;
  void schedule_tick();
  void check_sleep();
  void raise_command_version();
  void check_addresses();
  void check_sender(raft::NodeId from);

  [[nodiscard]] Micros draw_duration(Micros typical, const DiskSpeed& speed);
  void begin_write();
  void end_write();
  void store_commit_when_idle();
  void begin_apply();
  void end_apply();
  void work_in_background();
  void count_events(const kv::AppliedCommand& applied);
  void check_state_hashes();
  void begin_waiting_writes();
  void check_stored();
  void begin_snapshot_jobs();

  void schedule_watches();
  void process_watches();

  /// Must be called after each use of the disk. If the disk has failed, stops the member and returns false.
  /// The caller must then return without using the member any further.
  bool survives();
  void stop(const char* how, std::uint64_t kind);

  const raft::NodeId self_;
  Server& host_;
  const SimContext context_;
  const std::function<void()> on_stopped_;
  Random random_;
  Random watch_random_;
  ProcessClock& clock_;
  DiskSpeed log_speed_;
  DiskSpeed state_speed_;
  Micros paused_until_ = 0;
  std::uint64_t incarnation_ = 0;
  std::optional<raft::Index> committed_at_revert_;  // until it has caught up
  bool opened_before_ = false;
  const LoggedEntry* last_applied_ = nullptr;

  // Of the running process.
  std::optional<CheckedLog> log_;
  kv::KvStateMachine* machine_ = nullptr;
  kv::ReplicaServer* server_ = nullptr;
  std::uint32_t applied_version_ = 0;  // the command version before the batch that is being applied
  raft::Term applied_term_;            // of the entry before that batch
  Stages stages_;
  std::optional<raft::DriverStages> driver_;
  std::map<std::uint64_t, std::unique_ptr<kv::WatchStream>> streams_;
  /// For members whose addresses are not known here: the seconds in which messages from them have arrived.
  std::map<raft::NodeId, std::set<Micros>> heard_from_;

  /// Which events of the running process are scheduled.
  struct Due {
    bool step = false;
    std::optional<Micros> tick;  ///< the time of the earliest one
    bool write = false;
    bool commit = false;
    bool apply = false;
    bool background = false;
    bool waiting_writes = false;
    bool jobs = false;
    bool watches = false;
    bool watch_tick = false;
    bool watch_progress = false;
    bool watch_history = false;
  };
  Due due_;
  Micros written_at_ = 0;
};

}  // namespace sim
