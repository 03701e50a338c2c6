// The state machine survives a crash and an error at every disk operation.
#include <gtest/gtest.h>

#include "tests/crash/report.h"
#include "tests/crash/state_machine_under_test.h"

namespace crash {
namespace {

constexpr std::uint64_t kCrashStatesMin = 12'000;
constexpr std::uint64_t kFailureStatesMin = 1'500;
constexpr std::uint64_t kSkippingStatesMin = 1'500;

TEST(StateSweep, ACrashAtEveryCallLosesNothingDurable) {
  StateMachineUnderTest database(21, 330, 3'000);
  ASSERT_EQ(database.model_difference(), "");
  report("state", sweep_crashes(database, 1, 19), kCrashStatesMin);
}

TEST(StateSweep, AnErrorAtEveryCallIsFinalAndLosesNothingDurable) {
  StateMachineUnderTest database(22, 60, 3'000);
  ASSERT_EQ(database.model_difference(), "");
  report("state", sweep_failures(database, 2, 1), kFailureStatesMin);
}

TEST(StateSweep, ACrashWhileTheLogFilesAreSkippedLosesNothingDurable) {
  StateMachineUnderTest database(24, 120, 16'000, StateLog::kSkipped);
  ASSERT_EQ(database.model_difference(), "");
  report("state", sweep_crashes(database, 4, 19), kSkippingStatesMin);
}

TEST(StateSweep, AnErrorWhileTheLogFilesAreSkippedIsFinalAndLosesNothingDurable) {
  StateMachineUnderTest database(25, 50, 16'000, StateLog::kSkipped);
  ASSERT_EQ(database.model_difference(), "");
  report("state", sweep_failures(database, 5, 1), kSkippingStatesMin);
}

TEST(StateSweep, AFlippedBitInAnyFileIsReportedWithItsPlaceOrHarmless) {
  StateMachineUnderTest database(23, 60, 3'000);
  ASSERT_EQ(database.model_difference(), "");
  report("state", flip_bits(database, 3, kFlipsPerFile));
}

}  // namespace
}  // namespace crash
