// A simulated cluster with its network, its clients and its checks.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "tests/sim/cluster/auth_clients.h"
#include "tests/sim/cluster/clients.h"
#include "tests/sim/cluster/first_starts.h"
#include "tests/sim/cluster/lease_clients.h"
#include "tests/sim/cluster/node.h"
#include "tests/sim/cluster/session_clients.h"
#include "tests/sim/cluster/watch_clients.h"

namespace sim {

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
  /// Starts a member that was not started before. `founders` are the initial members if it is one of them.
  void start_member(raft::NodeId id, std::vector<kv::MemberInfo> founders,
                    std::shared_ptr<raft::testing::FaultEnv> disk);
  /// Starts a new, empty member with a new id. It is not one of the initial members.
  Node& join();
  /// An id that was never used before.
  raft::NodeId next_id() { return raft::NodeId(next_id_++); }
  Node& join(raft::NodeId id);
  /// Whether members that stopped start again by themselves after some time.
  void set_auto_restart(bool on) { auto_restart_ = on; }
  void restart(Node& node);
  void stop_earlier_members();
  /// Stops a member forever.
  void retire(raft::NodeId id);
  /// Cuts all connections of the member, in both directions.
  void isolate(raft::NodeId id);
  void reconnect(raft::NodeId id);

  [[nodiscard]] FirstStarts& first_starts() { return first_starts_; }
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

  // Result

  void fail(std::string what) { verdict_.fail(std::move(what)); }
  [[nodiscard]] bool failed() const { return verdict_.failed(); }
  [[nodiscard]] const std::string& failure() const { return verdict_.failure(); }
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
  Network network_;
  Random random_;
  std::map<raft::NodeId, std::unique_ptr<Node>> nodes_;
  std::set<raft::NodeId> retired_;
  std::uint64_t next_id_ = 1;
  Cluster* other_ = nullptr;  // the earlier or the restored one, whose members have the same addresses
  bool auto_restart_ = true;
  Clients clients_;
  LeaseClients lease_clients_;
  SessionClients session_clients_;
  AuthClients auth_clients_;
  WatchClients watch_clients_;
  FirstStarts first_starts_;
};

}  // namespace sim
