// Runs a benchmark: a closed loop of calls on many streams, or many watchers and a few writers.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "libkv/client/client.h"
#include "tools/common/output/histogram.h"
#include "tools/kvctl/bench/bench_plan.h"
#include "tools/kvctl/settings.h"

namespace tools::kvctl {

struct BenchResult {
  Histogram latency_ns;  ///< of successful calls, or of received events
  std::uint64_t failures = 0;
  std::map<std::string, std::uint64_t> failure_texts;
  std::chrono::duration<double> elapsed{};  ///< without the warm-up

  [[nodiscard]] double per_second() const;
};

/// Runs the benchmark on its own connections, with the endpoints, TLS settings and user of `client`. Calls
/// `progress` regularly with the number of calls made so far. Fails if a connection cannot be established, or
/// if no response arrives within the timeout of `client`.
Outcome<std::unique_ptr<BenchResult>> run_bench(const BenchPlan& plan, Client& client,
                                                const std::function<void(std::uint64_t)>& progress);

/// Opens `streams` watches of the whole prefix on each connection, each on a gRPC stream of its own, and
/// keeps `writers` puts in progress. The latency of an event is the time from the start of its put until a
/// watcher receives it. Events that a watcher did not receive, or received more than once, count as failures.
/// Calls `progress` regularly with the number of events received so far. Fails like run_bench, and if a watch
/// is refused.
Outcome<std::unique_ptr<BenchResult>> run_watch_bench(const BenchPlan& plan, Client& client,
                                                      const std::function<void(std::uint64_t)>& progress);

}  // namespace tools::kvctl
