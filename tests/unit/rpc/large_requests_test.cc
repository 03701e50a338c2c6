#include "libkv/rpc/server/large_requests.h"

#include <gtest/gtest.h>

#include <map>
#include <vector>

namespace kv::rpc::large_requests_test {
namespace {

TEST(LargeRequests, ConnectionsTakeTurnsOnceThereAreSmallRequests) {
  Loop loop("test");
  LargeRequests::Totals totals;
  LargeRequests requests(loop, totals);
  std::shared_ptr<LargeRequests::Line> greedy;
  std::shared_ptr<LargeRequests::Line> modest;
  std::map<char, std::shared_ptr<LargeRequests::Turn>> turns;
  std::string begun;
  for (const char name : std::string("xyz"))
    EXPECT_TRUE((turns[name] = requests.enter(greedy, 1U << 20U))->has_begun());
  turns.clear();
  EXPECT_EQ(requests.enter(modest, kLargeRequestBytes), nullptr);
  for (const char name : std::string("abcdefM")) {
    const auto& turn = turns[name] = requests.enter(name == 'M' ? modest : greedy, 1U << 20U);
    turn->start = [&begun, name] { begun += name; };
    if (turn->has_begun()) begun += name;
  }
  EXPECT_EQ(begun, "ab");
  turns.erase('d');  // its client has gone
  for (std::size_t ended = 0; ended != begun.size();) {
    const Loop::Turn turn(loop);
    turns.erase(begun[ended++]);
  }
  EXPECT_EQ(begun, "abcMef");
  EXPECT_EQ(totals.open, 0U);
}

TEST(LargeRequests, ShorterOnesBeginTogetherSoThatTheyShareASync) {
  Loop loop("test");
  LargeRequests::Totals totals;
  LargeRequests requests(loop, totals);
  std::shared_ptr<LargeRequests::Line> line;
  EXPECT_EQ(requests.enter(line, kLargeRequestBytes), nullptr);
  std::vector<std::shared_ptr<LargeRequests::Turn>> turns(6);
  for (auto& turn : turns) EXPECT_TRUE((turn = requests.enter(line, 256U << 10U))->has_begun());
}

TEST(RequestWindow, KeepsAPathBusyWithoutALongQueueWhenItsDelayChanges) {
  constexpr std::size_t kBytes = 40000;
  constexpr double kCapacity = 100e6;
  RequestWindow window;
  RequestWindow::Clock::time_point now;
  for (const double delay : {0.004, 0.05, 0.01}) {
    for (int round = 0; round < 400; ++round) {
      const std::size_t count = round % 40 == 0 ? 1 : window.bytes() / kBytes + 1;
      const RequestWindow::Seconds took(std::max(delay, static_cast<double>(count * kBytes) / kCapacity));
      now += std::chrono::round<std::chrono::microseconds>(took);
      for (std::size_t i = 0; i < count; ++i) window.on_success(kBytes, took, count == 1, now);
    }
    EXPECT_GE(static_cast<double>(window.bytes()), kCapacity * delay) << delay;
    EXPECT_LE(static_cast<double>(window.bytes()), 3 * kCapacity * delay) << delay;
  }
}

}  // namespace
}  // namespace kv::rpc::large_requests_test
