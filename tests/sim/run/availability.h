// Checks that the healthy members of a cluster serve their clients while something is slow or half there.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "tests/sim/cluster/cluster.h"
#include "tests/sim/cluster/watch_connection.h"
#include "tests/sim/run/roaming_client.h"

namespace sim {

/// Each healthy member has a client that writes, reads, renews a lease and has a watch that requires a
/// leader. No lease and no watch may end. Each request must succeed within a bound at the first attempt,
/// except while the leader is replaced. That may only happen if it is the impaired member. If all members
/// are slow alike, none may say that it cannot serve. If one is broken but reachable, a client with all
/// endpoints must not notice (RoamingClient). Not thread-safe.
class AvailabilityTest {
 public:
  /// Must exist as long as the cluster runs.
  explicit AvailabilityTest(Cluster& cluster);

  /// Waits for a leader, causes SimOptions::impairment, and ends it after SimOptions::duration.
  void run();

 private:
  struct Client {
    Node* member = nullptr;
    std::int64_t lease = 0;
    std::shared_ptr<WatchConnection> watch;
  };

  [[nodiscard]] bool await_cluster();
  void connect(Node& member);
  void send_requests(const Client& client);
  [[nodiscard]] std::shared_ptr<bool> expect_success(const Client& client, const char* request);
  void write_large_value();
  void impair();
  void end_impairment();
  void fail(const Client& client, const std::string& what);

  Cluster& cluster_;
  const ImpairmentOptions options_;
  Random random_;
  Node* victim_ = nullptr;  // null if all members are affected alike
  Micros bound_ = 0;
  Micros failover_begin_ = 0;  // requests that overlap this period may fail
  Micros failover_end_ = 0;
  std::vector<Client> clients_;
  RoamingClient roaming_{cluster_};
  bool stopped_ = false;
};

}  // namespace sim
