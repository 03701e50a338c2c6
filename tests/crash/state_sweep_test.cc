// The state machine survives a crash and an error at every disk operation.
#include <gtest/gtest.h>

#include "tests/crash/report.h"
#include "tests/crash/state_machine_under_test.h"

namespace crash {
namespace {

constexpr std::uint64_t kCrashStatesMin = 12'000;
constexpr std::uint64_t kFailureStatesMin = 1'500;
constexpr std::uint64_t kGenerationStatesMin = 8'000;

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

TEST(StateSweep, ACrashWithGenerationsLosesNothingDurable) {
  StateMachineUnderTest database(24, 72, 16'000, StateLayout::kGenerations);
  ASSERT_EQ(database.model_difference(), "");
  report("state", sweep_crashes(database, 4, 59), kGenerationStatesMin);
}

TEST(StateSweep, AnErrorWithGenerationsIsFinalAndLosesNothingDurable) {
  StateMachineUnderTest database(25, 50, 16'000, StateLayout::kGenerations);
  ASSERT_EQ(database.model_difference(), "");
  report("state", sweep_failures(database, 5, 1), kGenerationStatesMin);
}

TEST(StateSweep, AFlippedBitInAnyFileIsReportedWithItsPlaceOrHarmless) {
  StateMachineUnderTest database(23, 60, 3'000);
  ASSERT_EQ(database.model_difference(), "");
  report("state", flip_bits(database, 3, kFlipsPerFile));
}

TEST(StateSweep, AFlippedBitWithGenerationsIsReportedWithItsPlaceOrHarmless) {
  StateMachineUnderTest database(26, 60, 3'000, StateLayout::kGenerations);
  ASSERT_EQ(database.model_difference(), "");
  report("state", flip_bits(database, 6, kFlipsPerFile));
}

}  // namespace
}  // namespace crash
