// A simulated cluster with its network, its clients and its checks.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "libkv/member/recovery.h"
#include "tests/sim/cluster/auth_clients.h"
#include "tests/sim/cluster/clients.h"
#include "tests/sim/cluster/lease_clients.h"
#include "tests/sim/cluster/servers.h"
#include "tests/sim/cluster/session_clients.h"
#include "tests/sim/cluster/watch_clients.h"

namespace sim {

/// Adds a member that becomes a voter when it has caught up.
kv::AddMemberOp addition_of(raft::NodeId id);

/// Not thread-safe.
class Cluster {
 public:
  /// `earlier` is a cluster with the same members, from whose backup this one was restored. The servers of
  /// its running members do not run members of this cluster before stop_earlier_members() is called.
  Cluster(const SimOptions& options, EventQueue& queue, Trace& trace, Coverage& coverage,
          Cluster* earlier = nullptr);
  ~Cluster();

  // Time

  [[nodiscard]] Micros now() const { return queue_.now(); }
  void run_for(Micros duration);
  /// Runs until `condition` holds and returns true. Returns false if that takes longer than `limit`, or a
  /// check fails.
  bool run_until(Micros limit, const std::function<bool()>& condition);

  // Members

  [[nodiscard]] std::vector<Node*> nodes();
  [[nodiscard]] Node* node(raft::NodeId id);
  /// The members that are running.
  [[nodiscard]] std::vector<Node*> running();
  /// The leader with the highest term, or null if there is none.
  [[nodiscard]] Node* leader();
  /// For the server that is about to run a member for the first time there.
  Node& add_node(raft::NodeId id, Server& host);
  /// An id that was never used before.
  raft::NodeId next_id() { return raft::NodeId(next_id_++); }
  /// Starts a server with an empty disk, which runs this member once it has been added.
  void join(raft::NodeId id) { servers_.join(id); }
  /// With SimOptions::grown: adds members one after the other, until there are SimOptions::members.
  void grow();
  /// The server with this name whose peer port is open, of this cluster or of the other one; else any.
  [[nodiscard]] Server* server_at(const std::string& host);
  /// Whether members that stopped start again by themselves after some time.
  void set_auto_restart(bool on) { auto_restart_ = on; }
  void restart(Node& node);
  void stop_earlier_members();
  /// Stops a member forever.
  void retire(raft::NodeId id);
  [[nodiscard]] bool is_retired(raft::NodeId id) const { return retired_.contains(id); }
  /// Undoes retire(), for a member whose volume is back.
  void bring_back(raft::NodeId id) { retired_.erase(id); }
  /// Cuts all connections of the member, in both directions.
  void isolate(raft::NodeId id);
  void reconnect(raft::NodeId id);

  [[nodiscard]] Servers& servers() { return servers_; }
  [[nodiscard]] const SimContext& context() const { return context_; }
  [[nodiscard]] Network& network() { return network_; }
  [[nodiscard]] Clients& clients() { return clients_; }
  [[nodiscard]] LeaseClients& lease_clients() { return lease_clients_; }
  [[nodiscard]] SessionClients& session_clients() { return session_clients_; }
  [[nodiscard]] AuthClients& auth_clients() { return auth_clients_; }
  [[nodiscard]] WatchClients& watch_clients() { return watch_clients_; }
  /// Whether all watches have received everything that was applied on any member.
  [[nodiscard]] bool watches_caught_up() const {
    return watch_clients_.have_received(kv_.model().revision());
  }
  [[nodiscard]] const KvChecks& kv() const { return kv_; }
  [[nodiscard]] RaftChecks& raft() { return raft_; }
  [[nodiscard]] const SimOptions& options() const { return options_; }
  [[nodiscard]] EventQueue& queue() { return queue_; }
  [[nodiscard]] Coverage& coverage() { return coverage_; }
  [[nodiscard]] Trace& trace() { return trace_; }

  // Losses

  /// Makes `branch` the only history, after a fork or the loss of the majority, and resumes all checks. It
  /// must have the entries up to `stored`, except those that a fork may cost.
  void continue_from(const Branch& branch, raft::Index stored);
  /// Starts a member whose disk was recovered in `term`, after continue_from() with its log.
  void start_recovered(Node& member, const kv::member::Recovery& recovery, raft::Term term);

  // Result

  void fail(std::string what) { verdict_.fail_in_any_case(std::move(what)); }
  [[nodiscard]] bool is_forked() const { return verdict_.is_forked(); }
  [[nodiscard]] bool failed() const { return verdict_.failed(); }
  [[nodiscard]] const std::string& failure() const { return verdict_.failure(); }
  /// A line for each member, each after a line break.
  [[nodiscard]] std::string describe_members();
  /// Compares the state of a running member with the model.
  void compare_with_model(raft::NodeId id);
  /// Adds the totals of this simulation to the coverage.
  void add_totals();

 private:
  void deliver(raft::NodeId from, raft::NodeId to, std::vector<raft::Message> messages);
  void on_node_stopped(raft::NodeId id);
  Node* choose(Random& random);

  const SimOptions options_;
  Trace& trace_;
  Coverage& coverage_;
  Verdict verdict_;
  EventQueue& queue_;
  RaftChecks raft_;
  KvChecks kv_;
  LogTree tree_;
  Network network_;
  const SimContext context_{options_, queue_, network_, trace_, coverage_, verdict_, raft_, kv_, tree_};
  Random random_;
  std::map<raft::NodeId, std::unique_ptr<Node>> nodes_;
  std::vector<std::unique_ptr<Node>>
      former_nodes_;  // whose IDs run on other servers now; events refer to them
  std::set<raft::NodeId> retired_;
  std::uint64_t next_id_ = 1;
  Cluster* other_ = nullptr;  // the earlier or the restored one, whose members have the same addresses
  bool auto_restart_ = true;
  Clients clients_;
  LeaseClients lease_clients_;
  SessionClients session_clients_;
  AuthClients auth_clients_;
  WatchClients watch_clients_;
  Servers servers_;
};

}  // namespace sim
