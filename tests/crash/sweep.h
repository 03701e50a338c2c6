// Simulates a crash or an error at every disk operation of a workload, and tests the recovery.
#pragma once

#include <cstdint>
#include <string>

#include "tests/crash/database_under_test.h"

namespace crash {

struct SweepResults {
  std::uint64_t operations = 0;  ///< disk operations before which a crash was simulated
  std::uint64_t states = 0;      ///< disk states that were recovered
  std::uint64_t repeated = 0;    ///< those that equal an earlier one, whose recovery counts for them
  std::uint64_t nested = 0;      ///< those with a crash during an earlier recovery
  std::uint64_t failures = 0;    ///< injected errors
  std::uint64_t log_files = 0;   ///< log files that the workload has begun
  std::string fault;             ///< the first fault found, and where; ends the sweep
};

/// 1, or the variable KVD_SWEEP_STRIDE: the quick tests try only one of so many disk operations and bits.
std::uint64_t sample_stride();

/// Simulates a crash before every disk operation, with every kind of data loss. For every `nested_every`th
/// state, also simulates crashes during the recovery.
SweepResults sweep_crashes(DatabaseUnderTest& database, std::uint64_t seed, std::uint64_t nested_every);

/// Makes every `stride`th disk operation fail once with each kind of error, and then tests the recovery.
SweepResults sweep_failures(DatabaseUnderTest& database, std::uint64_t seed, std::uint64_t stride);

}  // namespace crash
