#include "tests/crash/report.h"

#include <gtest/gtest.h>

#include <iostream>

namespace crash {
namespace {

/// Each time that LevelDB begins a log file, it writes a table, and it compacts tables when there are four.
constexpr std::uint64_t kLogFilesMin = 5;

}  // namespace

void report(std::string_view database, const SweepResults& counts, std::uint64_t states_min) {
  std::cout << database << ": " << counts.states << " states of " << counts.operations << " calls, "
            << counts.repeated << " like an earlier one, " << counts.nested << " after a crash in recovery, "
            << counts.failures << " errors, " << counts.log_files << " log files\n";
  EXPECT_EQ(counts.fault, "");
  EXPECT_GE(counts.states, states_min / sample_stride());
  EXPECT_LT(counts.repeated, counts.states * 3 / 4) << "too few states were really recovered";
  if (counts.failures == 0) {
    EXPECT_GE(counts.log_files, kLogFilesMin);
  }
}

void report(std::string_view database, const FlipResults& counts) {
  std::cout << database << ": bits flipped in " << counts.files << " files: " << counts.refused
            << " refused, " << counts.harmless << " changed nothing\n";
  EXPECT_EQ(counts.fault, "");
  EXPECT_GT(counts.refused, kFlipsPerFile);
}

}  // namespace crash
