// Functions for scripted scenarios. Faults happen only when a script causes them.
#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <cstdlib>
#include <memory>
#include <string>
#include <vector>

#include "tests/sim/cluster/cluster.h"
#include "tests/sim/run/recovery.h"

namespace sim {

/// The number of seeds with which each scenario runs.
inline constexpr std::uint64_t kScenarioSeeds = 10;

/// Similar to the unreliable network of the MIT labs: a tenth of the messages is lost, and the others arrive
/// late and in any order.
NetworkOptions unreliable_network();
/// Compacts the log after every few entries, and keeps almost none.
void compact_often(SimOptions& options);

/// A simulated cluster and the steps of a script. A step that does not succeed makes the test fail.
class Scenario {
 public:
  explicit Scenario(const SimOptions& options);
  ~Scenario();

  [[nodiscard]] Cluster& cluster() { return *cluster_; }
  /// Waits for a leader other than `except`, and returns it.
  Node& leader(std::optional<raft::NodeId> except = std::nullopt);
  /// A running member that is not the leader.
  Node& follower();
  /// Sends `times` puts to the member, one after the other. Each must succeed.
  void put(Node& node, int times = 1);
  /// Sends a put, which must not succeed within six election timeouts.
  void expect_put_to_fail(Node& node);
  /// Sends `times` puts to the leader. Each must succeed.
  void put_to_leader(int times = 1) {
    for (int i = 0; i < times; ++i) put(leader());
  }
  /// Sends `times` puts without waiting for their results.
  void put_without_waiting(Node& node, int times);
  /// Adds a learner, and starts it. With `promoted`, it becomes a voter as soon as it has caught up.
  raft::NodeId add_member(bool promoted = true);
  /// Waits until the member is a voter, and the change of members is complete.
  void await_voter(raft::NodeId id);
  /// Waits until all running members have applied the same entries.
  void await_same_state();
  void wait_election_timeouts(int count) {
    cluster_->run_for(static_cast<Micros>(count) * cluster_->options().election_timeout());
  }
  void crash(Node& node) { node.crash(true); }
  void crash_all();
  void start_all();
  /// Restores the network, starts all members, and checks that they recover and that the history is
  /// linearizable.
  void check_recovery();

 private:
  Micros time_limit() const { return 30 * cluster_->options().election_timeout(); }

  Trace trace_{std::getenv("KVD_SIM_TRACE") != nullptr ? Trace::Output::kPrint : Trace::Output::kNone};
  Coverage coverage_;
  EventQueue queue_;
  std::unique_ptr<Cluster> cluster_;
};

/// Runs `script` with a new cluster for each seed, whose options `adapt` changes, then checks that the
/// cluster recovers.
template <class Adapt, class Script>
void for_seeds_with(Adapt adapt, Script script) {
  for (std::uint64_t seed = 1; seed <= kScenarioSeeds; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    SimOptions options = fault_free_options(seed);
    adapt(options);
    Scenario scenario(options);
    script(scenario);
    if (!scenario.cluster().failed()) scenario.check_recovery();
    ASSERT_FALSE(scenario.cluster().failed()) << scenario.cluster().failure();
  }
}

template <class Script>
void for_seeds(std::uint32_t members, Script script, bool unreliable = false, bool compacting = false) {
  for_seeds_with(
      [=](SimOptions& options) {
        options.members = members;
        if (unreliable) options.network = unreliable_network();
        if (compacting) compact_often(options);
      },
      script);
}

}  // namespace sim
