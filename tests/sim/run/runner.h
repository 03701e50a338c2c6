// Runs many seeds on all cores, in worker processes.
#pragma once

#include <cstdint>
#include <optional>

#include "tests/sim/run/coverage.h"

namespace sim {

struct RunOptions {
  std::uint64_t first_seed = 1;
  std::uint64_t seeds = 100;
  std::uint64_t step = 1;  ///< from one seed to the next
  double minutes = 0;      ///< if more than 0: the time to run for, instead of `seeds`
  unsigned jobs = 1;
  bool keep_going = false;  ///< continue after a failure
};

struct RunResult {
  Coverage coverage;
  std::optional<std::uint64_t> failed_seed;  ///< the smallest seed that failed
  double seconds = 0;
};

/// Stops after the first failure, unless `keep_going` is set.
RunResult run_seeds(const RunOptions& options);
/// Runs one seed in this process, and prints its options and its result. With `trace`, also prints every
/// event. Returns true if the seed passes.
bool run_one(std::uint64_t seed, bool trace);

}  // namespace sim
