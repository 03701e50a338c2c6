#include "libkv/rpc/server/stall_rule.h"

#include <gtest/gtest.h>

#include <array>

namespace kv::rpc::stall_rule_test {
namespace {

using namespace std::chrono_literals;
using enum Verdict;
using Verdicts = std::vector<Verdict>;

const std::array<char, 3> kConnections{};

Holding call_of(std::size_t connection, std::size_t bytes, std::chrono::seconds stalled) {
  return {.connection = &kConnections.at(connection), .response_bytes = bytes, .stalled = stalled};
}

Verdicts with_memory(std::size_t used, const std::vector<Holding>& calls) {
  return judge(calls, {.bytes = used, .bytes_max = 800, .holders = 3}, 10s);
}

TEST(StallRule, NoTimeEndsACallWhileThereIsMemory) {
  EXPECT_EQ(with_memory(800, {call_of(0, 800, 1000h)}), Verdicts{kKeep});
}

TEST(StallRule, NoShortageEndsACallThatMakesProgress) {
  EXPECT_EQ(with_memory(9000, {call_of(0, 9000, 9s)}), Verdicts{kKeep});
}

TEST(StallRule, TheLargestHoldersLoseOnlyWhatIsNeeded) {
  EXPECT_EQ(with_memory(
                900, {call_of(0, 300, 1h), call_of(1, 200, 10s), call_of(1, 250, 10s), call_of(2, 150, 1h)}),
            (Verdicts{kKeep, kKeep, kEndForMemory, kKeep}));
}

TEST(StallRule, AModestClientDoesNotPayForOthers) {
  EXPECT_EQ(with_memory(2000, {call_of(0, 100, 1h), call_of(1, 900, 0s)}), (Verdicts{kKeep, kKeep}));
}

TEST(StallRule, AConnectionAboveItsShareLosesCallsOnlyForItsOwn) {
  std::vector calls{call_of(0, 150, 10s), call_of(0, 100, 10s)};
  EXPECT_EQ(with_memory(250, calls), (Verdicts{kKeep, kKeep}));
  for (Holding& call : calls) call.has_waiting_calls = true;
  EXPECT_EQ(with_memory(250, calls), (Verdicts{kEndForMemory, kKeep}));
}

TEST(StallRule, OutdatedDataMovesIntoMemoryAsFarAsItFits) {
  const auto outdated = [](std::size_t connection, std::size_t unmade, std::chrono::seconds stalled) {
    Holding call = call_of(connection, 10 - connection, stalled);
    call.is_outdated = true;
    call.unmade_bytes = unmade;
    return call;
  };
  EXPECT_EQ(with_memory(20, {outdated(0, 100, 0s), outdated(1, 400, 0s)}), (Verdicts{kBuffer, kKeep}));
  EXPECT_EQ(with_memory(30, {outdated(0, 400, 10s), outdated(1, 400, 29s), outdated(2, 400, 30s)}),
            (Verdicts{kBuffer, kKeep, kEndForData}));
  std::vector streams{outdated(0, 100, 1h), outdated(0, 100, 1h)};
  for (Holding& stream : streams) stream.can_do_without = true;
  EXPECT_EQ(with_memory(20, streams), (Verdicts{kKeep, kBuffer}));
}

TEST(StallRule, ATrickleIsNoProgress) {
  const Progress::Clock::time_point start{};
  Progress progress;
  progress.add(kProgressBytes - 1, start + 5s);
  EXPECT_EQ(progress.stalled(start + 6s), 6s);
  progress.add(1, start + 7s);
  EXPECT_EQ(progress.stalled(start + 8s), 1s);
}

TEST(StallRule, ConnectionsWithCallsAreClosedLastAndBusyOnesNever) {
  using enum Loss::Kind;
  const auto chosen = [](const std::vector<Loss>& losses) {
    Displacement choice;
    int best = -1;
    for (int i = 0; i < std::ssize(losses); ++i) best = choice.consider(losses[i], 10s) ? i : best;
    return choice.has_choice() ? best : -1;
  };
  EXPECT_EQ(chosen({{kStalled, 2h}, {kUnused, 11s}, {kUnused, 10s}, {kIdle, 1h}}), 1);
  EXPECT_EQ(chosen({{kStalled, 2h}, {kIdle, 1h}}), 1);
  EXPECT_EQ(chosen({{kBusy, 3h}, {kIdle, 119s}, {kStalled, 119s}}), -1);
  EXPECT_EQ(chosen({{kStalled, 120s}, {kIdle, 1s}, {kUnused, 0s}, {kBusy, 1h}}), 0);
  EXPECT_EQ(chosen({{kChannel, 9h}, {kStalled, 120s}}), 1);
  EXPECT_EQ(chosen({{kChannel, 1h}, {kChannel, 2h}, {kBusy, 3h}, {kIdle, 1s}}), 1);
  EXPECT_EQ(chosen({{kChannel, 119s}}), -1);
  EXPECT_EQ(chosen({{kIdle, 1h}, {kUnused, 1s}, {kUnused, 1s}}), -1) << "a flood";
}

}  // namespace
}  // namespace kv::rpc::stall_rule_test
