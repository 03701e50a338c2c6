#include "libkv/rpc/server/large_requests.h"

#include <gtest/gtest.h>

#include <map>

namespace kv::rpc::large_requests_test {
namespace {

TEST(LargeRequests, ConnectionsTakeTurnsAndSmallRequestsNeedNone) {
  Loop loop("test");
  LargeRequests requests(loop);
  std::shared_ptr<LargeRequests::Line> greedy;
  std::shared_ptr<LargeRequests::Line> modest;
  std::map<char, std::shared_ptr<LargeRequests::Turn>> turns;
  std::string begun;
  for (const char name : std::string("abcdefM")) {
    const auto& turn = turns[name] = requests.enter(name == 'M' ? modest : greedy, 1U << 20U);
    turn->start = [&begun, name] { begun += name; };
    if (turn->has_begun()) begun += name;
  }
  EXPECT_EQ(begun, "ab");
  EXPECT_EQ(requests.enter(greedy, kLargeRequestBytes), nullptr);
  turns.erase('d');  // its client has gone
  for (std::size_t ended = 0; ended != begun.size();) {
    const Loop::Turn turn(loop);
    turns.erase(begun[ended++]);
  }
  EXPECT_EQ(begun, "abcMef");
}

}  // namespace
}  // namespace kv::rpc::large_requests_test
