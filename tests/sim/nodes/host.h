// Simulated machines whose processes run all of a raft::Node but its threads
// (libraft/node/node_participant.h).
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "libraft/node/node_participant.h"
#include "tests/sim/cluster/event_queue.h"
#include "tests/sim/cluster/fiber.h"
#include "tests/sim/cluster/process_clock.h"
#include "tests/sim/cluster/random.h"
#include "tests/support/fault_env.h"

namespace sim::nodes {

class Port;
struct World;

/// The name of a host is the ID of its node.
raft::PeerAddress address(int id);

class Host {
 public:
  /// Its options list the nodes from 1 to `listed`.
  Host(World& world, int id, int listed);
  ~Host();

  /// Starts the process if there is none.
  void start();
  /// Cuts the power.
  void stop();
  void wipe();
  /// Does some of the work of each thread.
  void work();
  /// Only for the main thread.
  void sleep(std::chrono::nanoseconds duration);

  /// These send a request, check its result, and count it in `successes` or `failures`.
  void write();
  void read();
  /// Whether it runs, and has applied a configuration in which it votes and no change is in progress.
  [[nodiscard]] bool votes() const;
  /// Null if there is no process.
  [[nodiscard]] raft::NodeParticipant* node() const;
  [[nodiscard]] World& world() const { return world_; }

  raft::NodeOptions options;
  raft::testing::FaultEnv disk;
  Port* port = nullptr;              ///< while it is open
  std::optional<raft::Error> error;  ///< with which the last process has ended, unless the power failed
  std::uint64_t successes = 0;       ///< of the last process
  std::uint64_t failures = 0;        ///< likewise

 private:
  class Process;

  void create_process();
  raft::Result<void> run();
  void drive();

  World& world_;
  std::unique_ptr<Process> process_;
  Fiber main_thread_;
  Micros wakes_at_ = 0;
};

/// What the nodes of one cluster have done.
struct Record {
  std::string applied;               ///< the longest state, with which all others begin
  std::size_t observed = 0;          ///< the length of the longest state that a client has learned of
  std::set<std::uint64_t> commands;  ///< the numbers of those in `applied`
  std::map<std::uint64_t, std::uint64_t> newest;  ///< the last applied command of each process
  std::map<raft::Term, raft::NodeId> leaders;
};

struct World {
  explicit World(std::uint64_t seed) : random(seed) { clock.activate(); }

  Host& host(int id) { return hosts.at(std::to_string(id)); }
  Host& add(int id, int listed) {
    return hosts.try_emplace(std::to_string(id), *this, id, listed).first->second;
  }
  /// Returns whether `condition` came true in time.
  bool run_until(Micros limit, const std::function<bool()>& condition);
  void run_for(Micros time) {
    run_until(time, [] { return false; });
  }

  Random random;
  EventQueue queue;
  ProcessClock clock{queue, 0};
  std::set<std::pair<raft::NodeId, raft::NodeId>> cuts;  ///< each one counts in both directions
  /// As with TCP: only cuts and crashes lose messages. The commands of a process must then keep their order.
  bool is_network_ordered = false;
  std::uint64_t processes = 0;           ///< how many were started
  std::vector<std::uint64_t> proposers;  ///< the process of each command, which is its position here
  std::set<std::uint64_t> refused;       ///< commands that must never be applied
  std::map<std::uint64_t, Record> clusters;
  std::map<std::string, Host> hosts;  ///< last, because they use the other members
};

}  // namespace sim::nodes
