// The watch benchmark: many watchers of the same keys, and a few writers.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "tools/kvctl/bench/bench_load.h"

namespace tools::kvctl {

/// Opens `streams` watches of the whole prefix on each connection, each on a gRPC stream of its own, and
/// keeps `writers` puts in progress. The latency of an event is the time from the start of its put until a
/// watcher receives it. Events that a watcher did not receive, or received more than once, count as failures.
/// Calls `progress` regularly with the number of events received so far. Fails like run_bench, and if a watch
/// is refused.
Outcome<std::unique_ptr<BenchResult>> run_watch_bench(const BenchPlan& plan, Client& client,
                                                      const std::function<void(std::uint64_t)>& progress);

}  // namespace tools::kvctl
