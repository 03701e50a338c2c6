#include <gtest/gtest.h>

#include <future>
#include <string>
#include <vector>

#include "tests/support/wait_limit.h"
#include "tools/kvd/log.h"

namespace tools::kvd {
namespace {

TEST(KvdLogQueue, AnOutputThatHangsBlocksNobodyAndTheLostLinesAreCounted) {
  std::vector<std::string> output;
  std::promise<void> unblock;
  std::promise<void> reported;
  const std::future<void> has_reported = reported.get_future();
  LogQueue queue(30, [&](std::uint64_t lines) {
    output.push_back(std::to_string(lines) + " dropped");
    reported.set_value();
  });
  queue.push(10, [blocked = unblock.get_future().share()] { blocked.wait(); });
  for (int line = 0; line < 10000; ++line)
    queue.push(10, [&, line] { output.push_back(std::to_string(line)); });
  EXPECT_FALSE(queue.flush());
  unblock.set_value();
  ASSERT_EQ(has_reported.wait_for(raft::testing::kWaitLimit), std::future_status::ready);
  while (!queue.flush()) {
  }
  EXPECT_EQ(output, (std::vector<std::string>{"0", "1", "9998 dropped"}));
}

}  // namespace
}  // namespace tools::kvd
