// Prints the result of a benchmark as text or as JSON.
#pragma once

#include <ostream>

#include "tools/kvctl/bench/bench_load.h"

namespace tools::kvctl {

/// Latencies are printed in milliseconds.
void print(std::ostream& out, const BenchPlan& plan, const Settings& settings, const BenchResult& result);

}  // namespace tools::kvctl
