// Causes the faults of a simulation, each kind at its own random times.
#pragma once

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/cluster/cluster.h"

namespace sim {

/// Not thread-safe.
class Faults {
 public:
  explicit Faults(Cluster& cluster);

  void start();
  /// Ends all faults, and restores the network, the clocks and the disks.
  void stop();

 private:
  void repeat(Micros mean, void (Faults::*fault)());
  Node* choose_victim();
  void note(const char* what, const Node* node);

  void crash();
  void crash_in_disk_call();
  void disk_error();
  void partition();
  void pause();
  void clock_rate();
  void disk_stall();
  void forget_writes();
  void empty_disk();
  void interrupt_first_start();
  void transfer();
  void bad_network();
  void stale_replies();
  void change_members();
  void change_addresses();
  void clone_member();

  void stagger_boots();
  void read_from_deposed_leader(raft::NodeId old, Micros patience);
  void repeat_reads(raft::NodeId old, std::uint64_t write, Micros until);
  void reconnect_later(raft::NodeId id);
  void block_messages_after_transfer(raft::NodeId id, Micros until);
  void deliver_stale_replies(raft::NodeId to, Micros until);
  void cut_groups(const std::vector<Node*>& all, bool one_way);
  void cut_ring(const std::vector<Node*>& all);
  void restore_copy(raft::NodeId id, const Node::DiskCopy& copy);
  [[nodiscard]] bool may_forget(const Node& victim, const Node::DiskCopy& copy);
  void request_change(const kv::Operation& operation);
  void add_member();
  void promote_member(raft::NodeId learner);
  void remove_member();
  void replace_member();

  Cluster& cluster_;
  Random random_;
  bool stopped_ = false;
};

}  // namespace sim
