// The raft log survives a crash and an error at every disk operation.
#include <gtest/gtest.h>

#include "tests/crash/log_under_test.h"
#include "tests/crash/report.h"

namespace crash {
namespace {

constexpr std::uint64_t kCrashStatesMin = 10'000;
constexpr std::uint64_t kFailureStatesMin = 2'000;
constexpr std::uint64_t kUpgradeStatesMin = 2'000;

TEST(LogSweep, ACrashAtEveryCallLosesNothingAcknowledged) {
  LogUnderTest database(11, 150, 6'000);
  report("log", sweep_crashes(database, 1, 19), kCrashStatesMin);
}

TEST(LogSweep, AnErrorAtEveryCallIsFinalAndLosesNothingAcknowledged) {
  LogUnderTest database(12, 90, 6'000);
  report("log", sweep_failures(database, 2, 1), kFailureStatesMin);
}

TEST(LogSweep, AFlippedBitInAnyFileIsReportedWithItsPlaceOrHarmless) {
  LogUnderTest database(13, 60, 6'000);
  report("log", flip_bits(database, 3, kFlipsPerFile));
}

/// The log begins as a single database, continues with segments, and is opened again while it has both.
LogUnderTest upgraded_log(std::uint64_t seed) {
  return {seed, 32, 8'000, 12};
}

TEST(LogSweep, ACrashAtEveryCallOfAnUpgradeLosesNothingAcknowledged) {
  LogUnderTest database = upgraded_log(14);
  report("upgraded log", sweep_crashes(database, 4, 19), kUpgradeStatesMin);
}

TEST(LogSweep, AnErrorAtEveryCallOfAnUpgradeIsFinalAndLosesNothingAcknowledged) {
  LogUnderTest database = upgraded_log(15);
  report("upgraded log", sweep_failures(database, 5, 1), kUpgradeStatesMin);
}

}  // namespace
}  // namespace crash
