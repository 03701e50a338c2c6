// The servers of a cluster, and their operator, who loses disks and does what the errors of kvd say. Checks
// that there are never members of two clusters, and that no member takes part again without its data.
#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/cluster/clone.h"
#include "tests/sim/cluster/server.h"

namespace sim {

class Cluster;

/// Not thread-safe.
class Servers {
 public:
  explicit Servers(Cluster& cluster);

  /// How the operator uses --initial-cluster-state at the next starts.
  struct Habits {
    bool gives_new = true;       ///< to initial members, as the chart does at every start
    bool gives_existing = true;  ///< or a token, to members that were added
  };
  Habits& habits() { return habits_; }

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
  /// returns false if no majority of the members would have its data, or with a careless operator, none.
  bool empty_disk(raft::NodeId member);
  /// The same for some of kDirectoryParts, one for each bit in `parts`. The server is started with the
  /// others. If it refuses to, its disk is emptied, as the error message says.
  bool remove_parts(raft::NodeId member, std::uint64_t parts);
  static constexpr std::size_t kDirectoryParts = 4;
  /// Damages the log or the state in a way that a start notices (damage.h). If the server does not repair
  /// itself, its disk is emptied. With `is_rash`, a majority need not remain.
  bool damage(raft::NodeId member, raft::DamagedPart part, Random& random, bool is_rash = false);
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
  /// The last error with which a member has stopped because the leader lacked its entries. Its disk was
  /// emptied then, as the manual says.
  [[nodiscard]] const std::string& reported_loss() const { return reported_loss_; }

  // careless_operator.cc

  /// Mounts a volume again, whatever has become of its member. Returns false if there is none.
  bool mount_any();
  /// Restarts each of these running members at the address of the next one, or a single one at a new address.
  /// Unless `tells_them`, their settings may still have the old addresses of the others.
  void rotate_addresses(const std::vector<Node*>& members, bool tells_them = true);
  /// Starts a copy of this member at a new address, and returns it.
  Node& clone(const Node& member);
  /// The clone with this address in the network, or null.
  [[nodiscard]] Clone* clone_at(raft::NodeId address);
  void stop_clones();
  /// Restarts the servers that run no member yet, so that their settings have the present addresses.
  void restart_waiting();
  /// The same only for those whose settings name no running member. Returns whether there are any.
  bool restart_stranded();
  /// Does what the messages of the servers ask for: gives those that wait the addresses of all others, and
  /// switches off those without a place. Removes members that no server will run again, and empties the disks
  /// of those that stay diverged.
  void tidy_up();
  /// Whether members whose data is gone are at least half of the voters of a configuration that counts.
  [[nodiscard]] bool has_lost_majority();
  /// Whether the cluster can do without the vote of this member.
  [[nodiscard]] bool may_lose(raft::NodeId member) { return machine_that_may_lose(member) != nullptr; }
  /// True if it has set its damaged state aside. It counts as lost, as the only source of a new one may be.
  [[nodiscard]] static bool awaits_state(const Node& member);
  /// Switches all servers off, and returns those that were on.
  std::vector<Server*> stop_all();
  /// Switches on the server of a member that is now the only one of this new cluster.
  void start_recovered(Node& member, std::uint64_t cluster);
  /// Switches a server on with an empty disk. It keeps its settings, unless they are outdated.
  void start_empty(Server& server);

 private:
  /// Which other servers the settings name.
  enum class Peers : std::uint8_t { kFounders, kAllAsFounders, kAllAsExisting, kAllWithToken };
  /// What is special about the content of a disk.
  enum class Data : std::uint8_t {
    kUsual,
    kIncomplete,      // parts were removed or damaged, and no start with a state has succeeded since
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
    raft::Index volume_committed;   // by any member, when it was unmounted
    bool volume_has_place = false;  // it was a voter, and no successor has lost its disk since
    bool is_off = false;            // for good, or until it is added to a recovered cluster
    bool has_diverged = false;      // at the last tidy_up()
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
  [[nodiscard]] bool has_last_data(const Machine& machine) const;
  static void restart_without(Machine& machine, std::string_view part_of_path);
  void on_lost_history(Machine& machine);
  void on_former_peers(Machine& machine);
  static void restart(Machine& machine);
  static std::unique_ptr<Server::Disk> replace_disk(Machine& machine);
  void give_up_member(Machine& machine);
  Machine* machine_that_may_lose(raft::NodeId member);
  bool has_data(Machine& machine);
  bool may_lose(const Machine& machine);
  bool is_named(raft::NodeId member);
  Machine& machine_of(const Server& server);
  [[nodiscard]] bool is_on(const Machine& machine) const;
  void mount(Machine& machine);

  Cluster& cluster_;
  Random random_;
  Habits habits_;
  std::vector<raft::NodeId> founders_;
  std::list<Machine> machines_;
  std::list<Clone> clones_;
  std::set<raft::NodeId> lost_;        // members whose disks were lost
  std::set<raft::NodeId> may_return_;  // those among them that have had neither a name nor a vote
  std::set<raft::NodeId> returned_;    // and have run again with an empty disk
  std::uint64_t cluster_id_ = 0;
  std::string reported_loss_;
  bool was_recovered_ = false;
};

}  // namespace sim
