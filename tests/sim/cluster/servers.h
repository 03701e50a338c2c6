// The servers of a cluster, and their operator, who loses disks and does what the errors of kvd say. Checks
// that there are never members of two clusters, and that no member takes part again without its data.
#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/cluster/server.h"

namespace sim {

class Cluster;

/// Not thread-safe.
class Servers {
 public:
  explicit Servers(Cluster& cluster);

  /// Starts a server for each of `members`. With SimOptions::founding, their disks are empty, and they
  /// compute other IDs. Otherwise they have the directories of a cluster, and those in `later` are only
  /// started by start_all().
  void start(const std::vector<raft::NodeId>& members, const std::vector<raft::NodeId>& later);
  void start_all();
  /// Starts a server that joins as this member, with a token or with --initial-cluster-state=existing. It
  /// tries again until the member has been added.
  void join(raft::NodeId id);

  /// The ID of the cluster; 0 as long as no member serves.
  [[nodiscard]] std::uint64_t cluster_id() const { return cluster_id_; }
  /// Whether all servers have the data of a member that was not replaced, or are about to join.
  [[nodiscard]] bool complete() const;
  /// The address of a server in the network, see Server::address(). The first server is 0.
  [[nodiscard]] raft::NodeId address(std::size_t server) const;
  [[nodiscard]] Server* find(const std::string& host);

  /// Empties the disk of the server on which this member runs. The member never comes back. Does nothing and
  /// returns false if no majority of the members would have its data.
  bool empty_disk(raft::NodeId member);
  /// The same for some of kDirectoryParts, one for each bit in `parts`. The server is started with the
  /// others. If it refuses to, its disk is emptied, as the error message says.
  bool remove_parts(raft::NodeId member, std::uint64_t parts);
  static constexpr std::size_t kDirectoryParts = 4;
  /// Like empty_disk(), but the volume with the data still exists.
  bool unmount(raft::NodeId member);
  /// Mounts one such volume again if its member has been replaced, and a majority does not need the data of
  /// the new one. Returns whether it has done so.
  bool mount_again();
  /// The same while the new member has not received a snapshot, so that the old one keeps its place.
  bool mount_in_time();
  /// Stops one of the servers that belong to no cluster yet, and restarts it after a while. With `empty`, its
  /// disk is emptied, if a majority does not need it.
  void interrupt(Random& random, bool empty);

 private:
  /// Which other servers the settings name.
  enum class Peers : std::uint8_t { kFounders, kAllAsFounders, kAllAsExisting, kAllWithToken };
  /// What is special about the content of a disk.
  enum class Data : std::uint8_t {
    kUsual,
    kIncomplete,      // parts were removed, and no start has succeeded since
    kOutdated,        // of a member that was replaced
    kSecondCluster,   // its server has founded one alone, after it had lost its disk
    kStoppedCluster,  // and former peers have stopped that
  };
  struct Machine {
    raft::NodeId number;
    Peers peers = Peers::kFounders;
    Data data = Data::kUsual;
    bool lost_data = false;                // the cluster may count on a disk that was emptied
    std::unique_ptr<Server::Disk> volume;  // is not mounted, and has the data of volume_member
    Node* volume_member = nullptr;
    bool volume_has_place = false;  // it was a voter, and no successor has lost its disk since
    std::unique_ptr<Server> server;

    [[nodiscard]] bool joins() const {
      return peers == Peers::kAllAsExisting || peers == Peers::kAllWithToken;
    }
  };

  Machine& add(raft::NodeId number, Peers peers);
  void start_founder(Machine& machine);
  void configure(const Machine& machine, kv::member::Config& config);
  void on_identified(Machine& machine, std::uint64_t cluster, raft::NodeId id);
  void on_failed(Machine& machine, const raft::Error& error);
  void on_former_peers(Machine& machine);
  static void restart(Machine& machine);
  static std::unique_ptr<Server::Disk> replace_disk(Machine& machine);
  void give_up_member(Machine& machine);
  Machine* machine_that_may_lose(raft::NodeId member);
  bool has_data(Machine& machine);
  bool may_lose(const Machine& machine);
  bool is_named(raft::NodeId member);
  bool has_vote(raft::NodeId member);
  void mount(Machine& machine);

  Cluster& cluster_;
  Random random_;
  std::vector<raft::NodeId> founders_;
  std::list<Machine> machines_;
  std::uint64_t cluster_id_ = 0;
};

}  // namespace sim
