// A member of the simulated cluster: the production code of the log, the state machine and the replica, on a
// simulated disk. It has the same stages as libraft/node/driver.cc, in virtual time.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "libkv/machine/state_machine.h"
#include "libkv/server/leases/lease_timers.h"
#include "libkv/server/membership/peer_directory.h"
#include "libkv/server/requests/proposed_writes.h"
#include "libkv/watch/hub.h"
#include "libraft/disk/fail_stop_env.h"
#include "libraft/log/log_store.h"
#include "libraft/node/applier.h"
#include "libraft/node/replica.h"
#include "libraft/node/snapshot_worker.h"
#include "libraft/node/state_machine.h"
#include "tests/sim/check/kv_checks.h"
#include "tests/sim/check/raft_checks.h"
#include "tests/sim/cluster/network.h"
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
};

/// Functions with which a member reports to the clients.
struct NodeCallbacks {
  std::function<void(raft::NodeId, const kv::AppliedCommand&)> on_applied;
  std::function<void(raft::NodeId, std::span<const std::uint64_t> tickets, const kv::ReadView&)>
      on_reads_ready;
  /// A lease was renewed for `ttl` seconds. 0 if the lease does not exist.
  std::function<void(std::uint64_t ticket, std::int64_t ttl)> on_lease_renewed;
  /// The member has stopped or crashed. It will not respond to any earlier request.
  std::function<void(raft::NodeId)> on_node_stopped;
};

/// The peer URLs of a member that is the first one at its address.
std::vector<std::string> peer_urls_of(raft::NodeId id);

/// Not thread-safe.
class Node final : private raft::StateMachine {
 public:
  /// `founders` are the initial members of the cluster, including this one. Empty for a member that joins
  /// later.
  Node(raft::NodeId self, std::uint64_t cluster_id, std::vector<raft::NodeId> founders,
       const SimContext& context, NodeCallbacks callbacks);
  ~Node() override;

  /// Opens the disk and joins the cluster. The member stays down if its disk fails or it crashes during
  /// recovery.
  void start();
  /// Stops the member immediately. With `power_loss`, unsynced data may be lost or partly written.
  void crash(bool power_loss);
  /// Lets the power fail, and loses all unsynced data: nothing of the log, but the end of the state.
  void crash_without_end_of_state();
  /// The content of the disk, as a copy of the data directory would have it.
  struct DiskCopy {
    std::map<std::string, std::string> files;
    raft::HardState hard_state;
    raft::Index configuration;  ///< the index of the newest one in the log
  };
  /// Requires running().
  [[nodiscard]] DiskCopy copy_disk() const;
  /// Stops the member, and replaces the content of its disk: it forgets everything that it has written since
  /// the copy.
  void crash_and_restore(const DiskCopy& copy);
  /// Replaces the state by that of `other`, as libkv/member/resync.cc does. This member must be down, the
  /// other one running.
  void take_state_of(const Node& other);
  /// Lets the power fail during a disk call, after `steps` more calls.
  void crash_in_disk_call(std::uint64_t steps) { disk_.cut_power(steps); }
  /// Suspends the member. Messages wait until the pause is over.
  void pause(Micros duration);
  /// Sets the length of a tick, in thousandths of its normal length.
  void set_clock_rate(std::uint32_t permille) { clock_permille_ = permille; }
  /// Disk writes that begin before `until` complete about two seconds after it.
  void stall_disk(Micros until) { stalled_until_ = until; }

  void receive(raft::NodeId from, std::vector<raft::Message> messages);
  /// `peer` has closed its connection to this member.
  void disconnected(raft::NodeId peer);
  /// Proposes a command. `number` is unique in the simulation. If the command is lost with the leader, it is
  /// proposed again until LoadOptions::timeout has passed.
  void propose(std::uint64_t number, const kv::Operation& operation,
               const std::optional<kv::SessionTag>& session = std::nullopt,
               const std::optional<kv::Principal>& principal = std::nullopt);
  void read(std::uint64_t ticket);
  /// Renews a lease. Only the leader responds, through NodeCallbacks. If no response comes, the client tries
  /// another member.
  void keep_alive(std::uint64_t ticket, std::int64_t lease);
  void transfer(std::optional<raft::NodeId> target);
  /// The watches of this member's clients. Requires running(). Call schedule_watches() after each request.
  [[nodiscard]] kv::Hub& watches() { return *hub_; }
  void schedule_watches();

  [[nodiscard]] raft::NodeId self() const { return self_; }
  [[nodiscard]] bool running() const { return replica_ != nullptr; }
  [[nodiscard]] raft::testing::FaultEnv& disk() { return disk_; }
  /// The following functions require running().
  [[nodiscard]] raft::CoreStatus status() const { return replica_->status(); }
  [[nodiscard]] const raft::Membership& membership() const { return replica_->membership(); }
  [[nodiscard]] const kv::KvStateMachine& machine() const { return *machine_; }
  [[nodiscard]] const raft::Core& core() const { return replica_->core(); }
  /// The user with the current auth revision, as a valid token of this member would identify it. Empty while
  /// authentication is disabled.
  [[nodiscard]] std::optional<kv::Principal> principal_of(const std::string& user) const;
  /// Whether the member is receiving a snapshot.
  [[nodiscard]] bool is_receiving_snapshot() const { return receiving_; }

 private:
  // Implements raft::StateMachine, as libkv/server does for the driver.
  raft::EntryId applied() const override { return machine_->applied(); }
  raft::Result<void> apply(std::span<const raft::Entry> entries) override;
  raft::Configuration configuration() const override { return machine_->configuration(); }
  std::optional<raft::MembershipTarget> membership_target() const override {
    return machine_->membership_target();
  }
  raft::Result<void> sync() override;
  raft::Result<std::unique_ptr<raft::SnapshotSource>> open_snapshot() override;
  raft::Result<std::unique_ptr<raft::SnapshotSink>> receive_snapshot(
      const raft::IncomingSnapshot& snapshot) override;
  raft::Result<void> install(std::unique_ptr<raft::SnapshotSink> received) override;
  raft::Result<raft::BackgroundWork> background_work() override;

  raft::Result<void> open();
  void schedule(Micros delay, std::function<void()> what);
  void schedule_step();
  void tick();
  [[nodiscard]] std::uint64_t wall_time() const;
  void step();
  void carry_out(raft::ReplicaWork work);
  void send(raft::NodeId to, std::vector<raft::Message> messages);

  void begin_write();
  void end_write(std::uint64_t sequence);

  void begin_apply();
  void end_apply();
  void compact_in_background();
  void check_state_hashes();
  void update_peers();
  void check_addresses();

  void answer_writes(std::span<const kv::AppliedCommand> applied, raft::Term term);

  void begin_snapshot_jobs();
  void end_snapshot_jobs();

  void update_lease_keeper();
  void raise_command_version();
  void tick_leases();
  void handle_lease_outcome(const kv::OperationResult& result);
  void open_watches();
  void publish_changes();
  void process_watches();
  void read_watch_history(const kv::ChangesOp& op);
  void tick_watches();
  void answer_reads(std::span<const std::uint64_t> tickets);
  void renew(std::uint64_t ticket);
  void propose_own(const kv::Operation& operation);
  [[nodiscard]] kv::LeaseTimers::Time clock_time() const;

  /// Must be called after each use of the disk, with the result. If the disk has failed, stops the member and
  /// returns false. The caller must then return without using the member any further.
  bool survives(const raft::Result<void>& result);
  void stop(const char* how, std::uint64_t kind);
  void shut_down();

  const raft::NodeId self_;
  const std::uint64_t cluster_id_;
  const std::vector<raft::NodeId> founders_;
  const SimContext context_;
  const NodeCallbacks callbacks_;
  Random random_;
  raft::testing::FaultEnv disk_;
  std::uint64_t incarnation_ = 0;
  bool opened_before_ = false;

  std::unique_ptr<raft::FailStopEnv> env_;
  std::unique_ptr<raft::LogStore> log_;
  std::unique_ptr<kv::KvStateMachine> machine_;
  std::unique_ptr<raft::Replica> replica_;
  std::unique_ptr<raft::SnapshotWorker> snapshot_worker_;
  std::unique_ptr<raft::Applier> applier_;

  kv::ProposedWrites proposed_;

  struct KeepAliveRequest {
    std::int64_t lease = 0;
    kv::LeaseTimers::Time requested_at;
  };
  std::optional<kv::PeerDirectory> directory_;
  /// The members whose addresses this one knows. Empty as long as it has no state: it then asks the other
  /// members for their addresses when it starts.
  std::optional<std::set<raft::NodeId>> known_peers_;

  std::optional<kv::LeaseTimers> keeper_;
  raft::Term leader_term_;
  std::map<std::uint64_t, KeepAliveRequest> keep_alive_requests_;
  std::uint64_t next_own_command_ = 0;

  std::optional<kv::Hub> hub_;
  Random watch_random_;
  bool watches_due_ = false;

  raft::ReplicaInput input_;
  bool step_due_ = false;
  std::vector<raft::Persist> writes_;
  bool writing_ = false;
  std::vector<raft::ApplyItem> applies_;
  bool applying_ = false;
  bool background_due_ = false;
  std::vector<raft::SnapshotJob> jobs_;
  bool running_jobs_ = false;
  bool receiving_ = false;

  Micros paused_until_ = 0;
  Micros stalled_until_ = 0;
  std::uint32_t clock_permille_ = 1000;
  std::uint32_t missed_ticks_ = 0;
};

}  // namespace sim
