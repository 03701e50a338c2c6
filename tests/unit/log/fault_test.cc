// Disk errors and power failures at every single step: acknowledged data is never lost, and no other data
// appears.
#include <gtest/gtest.h>

#include "tests/support/log_script.h"

namespace raft {
namespace {

using testing::difference;
using testing::FaultEnv;
using testing::LogOnDisk;
using testing::Loss;
using testing::make_script;
using testing::Model;
using testing::Step;

/// How far a script was run.
struct Outcome {
  int acknowledged = 0;
  bool failed = false;
};

/// Opens the log, runs half of the script, opens the log again and runs the rest. Stops at the first error.
Outcome run_until_failure(LogOnDisk& log, const std::vector<Step>& script) {
  Outcome run;
  for (const Step& step : script) {
    if (run.acknowledged == 0 || run.acknowledged == static_cast<int>(script.size()) / 2) {
      if (!log.open()) return {run.acknowledged, true};
    }
    if (!log.run(step)) return {run.acknowledged, true};
    ++run.acknowledged;
  }
  return run;
}

/// Everything that was acknowledged must be there, and the step that failed must be there completely or not
/// at all.
void expect_acknowledged(FaultEnv& disk, const std::vector<Step>& script, int acknowledged,
                         const std::string& context) {
  LogOnDisk log(disk);
  const auto opened = log.open();
  ASSERT_TRUE(opened) << context << ": " << opened.error().text();
  Model model;
  for (int i = 0; i < acknowledged; ++i) model.apply(script[i]);
  const std::string without = difference(log.store(), model);
  if (without.empty()) return;
  ASSERT_LT(acknowledged, static_cast<int>(script.size())) << context << ": " << without;
  model.apply(script[acknowledged]);
  EXPECT_EQ(difference(log.store(), model), "") << context << "; without the failed step: " << without;
}

TEST(LogFaults, AnErrorAtAnyStepLosesNothingAcknowledged) {
  const auto script = make_script(3, 44, 6'000);
  for (std::uint64_t step = 0;; ++step) {
    FaultEnv disk;
    LogOnDisk log(disk);
    disk.fail_step(step);
    const Outcome run = run_until_failure(log, script);
    if (disk.steps() <= step) break;
    if (run.failed && log.is_open()) {
      EXPECT_FALSE(log.run(LogBatch{.hard_state = HardState{Term(999), NodeId(9)}})) << "step " << step;
    }
    log.close();
    EXPECT_TRUE(log.failed() || log.left_directory()) << "step " << step;
    expect_acknowledged(disk, script, run.acknowledged, "step " + std::to_string(step));
  }
}

/// Removing a file must not remove the only state record, if the next file was begun but not written.
TEST(LogFaults, ATruncatedLogCanBeOpenedAgainAndAgainAfterAPowerFailure) {
  Random random(7);
  for (std::uint64_t step = 0;; ++step) {
    FaultEnv disk;
    disk.cut_power(step);
    EntryId base;
    bool is_complete = false;
    {
      LogOnDisk log(disk, 1);  // a new file for each write
      is_complete = log.open().has_value();
      for (std::uint64_t index = 1; is_complete && index < 6; ++index) {
        const LogBatch batch{.hard_state = HardState{Term(index), NodeId(2)},
                             .entries = {testing::entry(index, index, "x")}};
        is_complete = log.run(batch) && log.run(EntryId{Index(index), Term(index)});
        if (is_complete) base = {Index(index), Term(index)};
      }
    }
    if (disk.power_is_off()) disk.power_on(random);
    for (int i = 0; i < 3; ++i) {
      LogOnDisk log(disk, 1);
      const auto opened = log.open();
      ASSERT_TRUE(opened) << "step " << step << ", start " << i << ": " << opened.error().text();
      ASSERT_GE(log.store().initial_state().base.index, base.index) << "step " << step;
      ASSERT_GE(log.store().initial_state().hard_state.term, base.term) << "step " << step;
    }
    if (is_complete) break;
  }
}

class PowerCut : public ::testing::TestWithParam<Loss> {};

TEST_P(PowerCut, AtAnyStepLosesNothingAcknowledged) {
  const auto script = make_script(5, 40, 6'000);
  Random random(17);
  for (std::uint64_t step = 0;; ++step) {
    FaultEnv disk;
    LogOnDisk log(disk);
    disk.cut_power(step);
    const Outcome run = run_until_failure(log, script);
    log.close();
    if (!disk.power_is_off()) break;
    disk.power_on(GetParam(), random, step % 2 == 0 ? 0 : 20'000);
    expect_acknowledged(disk, script, run.acknowledged, "step " + std::to_string(step));
  }
}

TEST_P(PowerCut, WhileTheLogIsOpenedLosesNothing) {
  const auto script = make_script(6, 30, 6'000);
  Random random(23);
  FaultEnv first;
  {
    LogOnDisk log(first);
    first.cut_power(150);
    (void)run_until_failure(log, script);
  }
  first.power_on(Loss::kSuffix, random, 9'000);
  const auto image = first.image();
  Model model;
  {
    LogOnDisk log(first);
    ASSERT_TRUE(log.open());
    model.hard_state = log.store().initial_state().hard_state;
    model.base = log.store().initial_state().base;
    model.commit = log.store().initial_state().commit;
    if (log.store().initial_state().last > model.base.index) {
      const auto entries =
          log.store().read(model.base.index.next(), log.store().initial_state().last, SIZE_MAX);
      ASSERT_TRUE(entries);
      for (const Entry& entry : *entries) model.entries[entry.index] = entry;
    }
  }
  for (std::uint64_t step = 0;; ++step) {
    FaultEnv disk;
    disk.restore(image);
    {
      LogOnDisk log(disk);
      disk.cut_power(step);
      (void)log.open();
    }
    if (!disk.power_is_off()) break;
    disk.power_on(GetParam(), random);
    LogOnDisk log(disk);
    const auto opened = log.open();
    ASSERT_TRUE(opened) << "step " << step << ": " << opened.error().text();
    EXPECT_EQ(difference(log.store(), model), "") << "step " << step;
  }
}

INSTANTIATE_TEST_SUITE_P(WithEveryKindOfLoss, PowerCut,
                         ::testing::Values(Loss::kEverything, Loss::kSuffix, Loss::kSectors));

TEST(LogFaults, AFullDiskIsReportedAsNoSpace) {
  FaultEnv disk;
  LogOnDisk log(disk);
  ASSERT_TRUE(log.open());
  disk.fail_step(0, "No space left on device");
  const auto appended = log.run(LogBatch{.hard_state = HardState{Term(2), std::nullopt}});
  ASSERT_FALSE(appended);
  EXPECT_EQ(appended.error().code, ErrorCode::kNoSpace);
}

}  // namespace
}  // namespace raft
