// A client that has all endpoints, and uses them as etcd's Go client does.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "tests/sim/cluster/cluster.h"
#include "tests/sim/cluster/watch_connection.h"

namespace sim {

/// Writes, reads and renews a lease at one member after the other, and has a watch at each of them. It
/// repeats a call at its next endpoint when it is sent elsewhere. No call may fail, unless it begins shortly
/// after the fault. The lease must not end, and no watch may be stale for long. Not thread-safe.
class RoamingClient {
 public:
  /// Must exist as long as the cluster runs.
  explicit RoamingClient(Cluster& cluster) : cluster_(cluster) {}

  /// Calls that begin within `grace` after `fault_at`, or overlap that time, may fail.
  void start(Micros fault_at, Micros grace);
  void stop() { stopped_ = true; }

 private:
  enum class Kind : std::uint8_t { kWrite, kRead, kRenewal };
  struct Call {
    Kind kind = Kind::kWrite;
    std::uint64_t number = 0;
    kv::CallAttempt attempt;
    bool has_succeeded = false;
  };
  struct Watch {
    Node* member = nullptr;
    std::uint64_t stream = 0;
    std::shared_ptr<WatchConnection> connection = nullptr;
    std::shared_ptr<kv::ServingGate::Wait> wait = nullptr;
    std::int64_t revision = 0;  // it has received all events up to this one
  };

  Node& next_endpoint();
  void begin_calls();
  void send(const std::shared_ptr<Call>& call);
  void expect_event(std::int64_t revision);
  void open(const std::shared_ptr<Watch>& watch);
  void read_events(Watch& watch);

  Cluster& cluster_;
  Micros fault_at_ = 0;
  Micros grace_ = 0;
  std::uint64_t turns_ = 0;
  std::uint64_t calls_ = 0;
  std::vector<std::shared_ptr<Watch>> watches_;
  bool stopped_ = false;
};

}  // namespace sim
