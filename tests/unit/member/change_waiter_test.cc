#include "libkv/member/change_waiter.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "tests/support/temporary_directory.h"
#include "tests/support/wait_limit.h"

namespace kv::member {
namespace {

bool sleeps_for(const ChangeWaiter& waiter, std::chrono::milliseconds limit) {
  const auto began = std::chrono::steady_clock::now();
  waiter.wait(limit, -1);
  return std::chrono::steady_clock::now() - began >= limit;
}

bool wakes_once(const ChangeWaiter& waiter) {
  return !sleeps_for(waiter, raft::testing::kWaitLimit) && sleeps_for(waiter, std::chrono::milliseconds(5));
}

TEST(ChangeWaiter, EachChangeEndsOneWait) {
  const raft::testing::TemporaryDirectory root;
  const std::string home = root.path() + "/member/db";
  std::filesystem::create_directories(home);
  ChangeWaiter waiter;
  ASSERT_TRUE(waiter.open());
  ASSERT_TRUE(waiter.watch({root.path() + "/missing", home}));
  waiter.wake();
  EXPECT_TRUE(wakes_once(waiter));
  for (const char* text : {"created", "overwritten"}) {
    std::ofstream(home + "/note") << text;
    EXPECT_TRUE(wakes_once(waiter)) << text;
  }
  std::filesystem::remove(home + "/note");
  EXPECT_TRUE(wakes_once(waiter));
  std::filesystem::rename(root.path() + "/member", root.path() + "/old");
  EXPECT_TRUE(wakes_once(waiter));
}

}  // namespace
}  // namespace kv::member
