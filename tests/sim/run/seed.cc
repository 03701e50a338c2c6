#include "tests/sim/run/seed.h"

#include <algorithm>
#include <memory>

#include "tests/sim/cluster/faults.h"
#include "tests/sim/run/aftermath.h"
#include "tests/sim/run/availability.h"
#include "tests/sim/run/recovery.h"

namespace sim {
namespace {

constexpr std::uint64_t kRestoreRandomStream = 5;
constexpr std::uint64_t kEarlierSeed = std::uint64_t{1} << 40U;
constexpr Micros kFirstStarts = 240 * kSecond;
constexpr Micros kLoadAfterRepair = 3 * kSecond;
/// A watch stream may hold only one event at a time, and thousands of events may be missing.
constexpr Micros kWatchesCatchUp = 900 * kSecond;

/// Restores all members, or, in half of the runs, only a bare majority, while the others stay disconnected.
/// The latter requires that the membership did not change, and that no reverted member waits for the others.
/// Returns the restored members.
std::vector<raft::NodeId> restore_members(Cluster& cluster) {
  Random random(cluster.options().seed, kRestoreRandomStream);
  if (!cluster.servers().complete()) {
    for (Node* node : cluster.nodes()) cluster.restart(*node);
    if (!cluster.run_until(kFirstStarts, [&] { return cluster.servers().complete(); }))
      cluster.fail("after the faults ended: a server with an empty disk does not become a member");
  }
  std::vector<raft::NodeId> restored;
  for (const Node* node : cluster.nodes()) restored.push_back(node->self());
  const bool bare_majority =
      cluster.options().faults.membership == 0 && cluster.options().faults.emptied_disk == 0 &&
      !cluster.options().faults.is_careless && restored.size() > 2 && random.percent(50) &&
      std::ranges::none_of(cluster.nodes(), &Node::may_be_reverted);
  if (bare_majority) {
    cluster.coverage().hit(CoverageEvent::kBareMajorityRestored);
    while (restored.size() > cluster.options().members / 2 + 1) {
      const auto left_out = restored.begin() + static_cast<std::ptrdiff_t>(random.below(restored.size()));
      cluster.isolate(*left_out);
      restored.erase(left_out);
    }
  }
  for (const raft::NodeId id : restored) cluster.restart(*cluster.node(id));
  return restored;
}

void start_load(Cluster& cluster) {
  cluster.clients().start();
  cluster.lease_clients().start();
  cluster.session_clients().start();
  cluster.auth_clients().start();
}

void stop_load(Cluster& cluster) {
  cluster.clients().stop();
  cluster.lease_clients().stop();
  cluster.session_clients().stop();
  cluster.auth_clients().stop();
}

void expect_service(Cluster& cluster) {
  const std::vector<raft::NodeId> restored = restore_members(cluster);
  if (!cluster.failed()) expect_recovery(cluster, restored);
  if (cluster.failed()) return;
  cluster.watch_clients().catch_up();
  if (!cluster.run_until(kWatchesCatchUp, [&] { return cluster.watches_caught_up(); }))
    cluster.fail("after the faults ended, a watch did not receive all events");
}

/// Runs the cluster from whose backup the simulated one was restored. A minority of its members keeps
/// running. What the backup contains does not matter here, so the restored cluster begins without data.
std::unique_ptr<Cluster> run_earlier_cluster(SimOptions options, EventQueue& queue, Trace& trace,
                                             Coverage& coverage) {
  options.seed += kEarlierSeed;
  options.faults = {};
  auto earlier = std::make_unique<Cluster>(options, queue, trace, coverage);
  earlier->clients().start();
  earlier->run_for(20 * options.election_timeout());
  earlier->clients().stop();
  for (std::uint64_t id = 1; id <= options.members / 2 + 1; ++id) earlier->retire(raft::NodeId(id));
  return earlier;
}

}  // namespace

SeedResult run_seed(const SimOptions& options, Trace& trace, Coverage& coverage) {
  if (options.replica.core.lease_reads) coverage.hit(CoverageEvent::kLeaseReads);
  EventQueue queue;
  std::unique_ptr<Cluster> earlier;
  if (options.restored) earlier = run_earlier_cluster(options, queue, trace, coverage);
  Cluster cluster(options, queue, trace, coverage, earlier.get());
  if (options.grown) cluster.grow();
  Faults faults(cluster);
  AvailabilityTest availability(cluster);
  start_load(cluster);
  cluster.watch_clients().start();
  faults.start();
  if (options.impairment.kind == Impairment::kNone) {
    cluster.run_for(options.duration);
  } else {
    availability.run();
  }
  faults.stop();
  stop_load(cluster);
  cluster.stop_earlier_members();
  if (options.faults.is_careless && repair_cluster(cluster)) {
    start_load(cluster);
    cluster.run_for(kLoadAfterRepair);
    stop_load(cluster);
  }
  if (!cluster.failed()) expect_service(cluster);
  if (cluster.is_forked()) cluster.fail("the run ends with two histories");
  if (earlier && earlier->failed()) cluster.fail("the cluster before the restore: " + earlier->failure());
  if (!cluster.failed()) cluster.clients().check();
  cluster.add_totals();
  return {cluster.failed(), cluster.failed() ? cluster.failure() : "", trace.hash()};
}

}  // namespace sim
