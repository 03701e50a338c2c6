// Servers whose disks belong to no cluster yet, as in libkv/member/first_start.cc. The initial members found
// the cluster together (libraft/founding). A server whose disk was emptied later joins again as a new member.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "libkv/machine/member_info.h"
#include "libraft/founding/founding.h"
#include "tests/sim/cluster/event_queue.h"
#include "tests/sim/cluster/random.h"

namespace sim {

class Cluster;

/// Not thread-safe.
class FirstStarts {
 public:
  explicit FirstStarts(Cluster& cluster);

  /// Starts the servers of the initial members. With SimOptions::founding, their disks are empty. Otherwise
  /// they have founded the cluster before, and those in `later` are only started by start_all().
  void start(const std::vector<raft::NodeId>& members, const std::vector<raft::NodeId>& later);
  void start_all();

  /// The ID of the cluster; 0 as long as no member serves.
  [[nodiscard]] std::uint64_t cluster_id() const { return cluster_id_; }
  /// Whether all servers run, or have run, a member of the cluster.
  [[nodiscard]] bool complete() const;

  /// Empties the disk of the server on which this member runs. The member never comes back. Does nothing and
  /// returns false if no majority of the members would have its data.
  bool empty_disk(raft::NodeId member);
  /// Stops one of the servers that belong to no cluster yet, and restarts it after a while. With `empty`, its
  /// disk is emptied, if a majority does not need it.
  void interrupt(Random& random, bool empty);

 private:
  /// The last request to another server.
  struct Request {
    std::uint64_t number = 0;
    Micros sent_at = 0;
    bool pending = false;
    bool was_done = false;  // an earlier one was answered or given up
  };
  struct Response {
    raft::FoundingReport report;
    std::vector<kv::MemberInfo> members;  // of the cluster, if the server belongs to it
  };
  struct Server {
    raft::NodeId address;  // the ID of the initial member
    // On its disk:
    std::optional<raft::FoundingState> state = {};
    std::optional<raft::NodeId> member = {};  // its ID in the cluster to which it belongs
    // Its process, until it belongs to a cluster:
    std::optional<raft::Founding> founding = {};
    std::uint64_t process = 0;  // changes when the process stops
    bool writing = false;
    std::map<raft::NodeId, Request> requests = {};
    std::optional<raft::NodeId> replaces = {};

    bool lost_data = false;  // the cluster may count on a disk that was emptied
  };

  void run(Server& server);
  void stop(Server& server);
  void after(Server& server, Micros delay, std::function<void()> act);
  void write(Server& server, std::function<void()> then);
  void store(Server& server);
  void ask_others(Server& server);
  void ask(Server& server, Server& other);
  std::optional<Response> respond(Server& server, std::uint64_t nonce, std::optional<raft::NodeId> replaces);
  void on_response(Server& server, Server& other, std::uint64_t number, const Response& response);
  void join(Server& server, const Response& response);
  void start_member(Server& server, std::uint64_t cluster, raft::NodeId member);
  bool has_data(Server& server);
  bool may_lose(const Server& server);

  Cluster& cluster_;
  Random random_;
  std::vector<raft::NodeId> members_;
  std::map<raft::NodeId, Server> servers_;  // by address
  std::uint64_t cluster_id_ = 0;
  std::map<raft::NodeId, std::uint64_t> nonces_;  // of the disks with which members have served
};

}  // namespace sim
