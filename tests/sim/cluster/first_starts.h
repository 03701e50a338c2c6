// The servers of the initial members. While a disk belongs to no cluster, its server runs the production code
// of the first start (libkv/member/first_start.h): it founds the cluster with the others, or, if its disk was
// emptied, joins again as a new member.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "libkv/member/first_start.h"
#include "tests/sim/cluster/event_queue.h"
#include "tests/sim/cluster/random.h"
#include "tests/support/fault_env.h"

namespace sim {

class Cluster;

/// Not thread-safe.
class FirstStarts {
 public:
  explicit FirstStarts(Cluster& cluster);

  /// Starts a server for each of `members`. With SimOptions::founding, their disks are empty, and they
  /// compute other IDs. Otherwise they have founded the cluster before, and those in `later` are only started
  /// by start_all().
  void start(const std::vector<raft::NodeId>& members, const std::vector<raft::NodeId>& later);
  void start_all();

  /// The ID of the cluster; 0 as long as no member serves.
  [[nodiscard]] std::uint64_t cluster_id() const { return cluster_id_; }
  /// Whether all servers run, or have run, a member of the cluster.
  [[nodiscard]] bool complete() const;
  /// The address of a server in the network, which is the ID of its first member. The first server is 0.
  [[nodiscard]] raft::NodeId address(std::size_t server) const { return servers_.at(server).address; }

  /// Empties the disk of the server on which this member runs. The member never comes back. Does nothing and
  /// returns false if no majority of the members would have its data.
  bool empty_disk(raft::NodeId member);
  /// The same for some of kDirectoryParts, one for each bit in `parts`. The server is started with the
  /// others. If it refuses to, its disk is emptied, as the error message says.
  bool remove_parts(raft::NodeId member, std::uint64_t parts);
  static constexpr std::size_t kDirectoryParts = 4;
  /// Stops one of the servers that belong to no cluster yet, and restarts it after a while. With `empty`, its
  /// disk is emptied, if a majority does not need it.
  void interrupt(Random& random, bool empty);

 private:
  class Port;
  class Client;
  struct Server {
    raft::NodeId address;
    kv::member::Config config;
    std::shared_ptr<raft::testing::FaultEnv> disk;  // shared with its member
    std::optional<raft::NodeId> member;             // its ID in the cluster to which it belongs
    raft::Founders founders;                        // as that member knows them
    bool lost_data = false;                         // the cluster may count on a disk that was emptied
    bool has_remains = false;                       // parts of the data directory of an earlier member

    // Its process, until it belongs to a cluster:
    std::function<std::string(std::string_view)> respond;
    std::vector<std::function<void()>> responses;  // those that have arrived since the last turn
    std::stop_source end_of_turn;
    std::uint64_t turn = 0;     // the one that is scheduled
    std::uint64_t process = 0;  // changes when the process stops
    std::unique_ptr<kv::member::FirstStart> first_start;
  };

  void configure(Server& server, raft::NodeId number, const std::vector<raft::NodeId>& members);
  static void replace_disk(Server& server);
  void run(Server& server);
  void schedule_turn(Server& server, Micros delay);
  void take_turn(Server& server);
  bool survives(Server& server, const raft::Result<void>& result);
  static void end_process(Server& server);
  void restart(Server& server);
  void request(Server& server, const std::string& host, const std::string& body, Micros timeout,
               raft::MemberListClient::Done done);
  raft::Result<std::string> respond(Server& server, const std::string& body);
  void start_member(Server& server, const kv::member::MemberList& list);
  void start_founder(Server& server);
  Server* server_that_may_lose(raft::NodeId member);
  void give_up_member(Server& server);
  bool has_data(Server& server);
  bool may_lose(const Server& server);

  Cluster& cluster_;
  Random random_;
  std::vector<Server> servers_;  // never resized after start()
  std::uint64_t cluster_id_ = 0;
};

}  // namespace sim
