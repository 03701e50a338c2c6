// Prints the results of a sweep, and checks that it has tested enough.
#pragma once

#include <cstdint>
#include <string_view>

#include "tests/crash/bit_flips.h"
#include "tests/crash/sweep.h"

namespace crash {

/// Number of bits to flip in each large file.
inline const std::uint64_t kFlipsPerFile = 600 / sample_stride();

/// Fails the test if the sweep has found a fault or has tested fewer than `states_min` states. During a sweep
/// of crashes, the workload must also have begun enough log files.
void report(std::string_view database, const SweepResults& counts, std::uint64_t states_min);
void report(std::string_view database, const FlipResults& counts);

}  // namespace crash
