#include <gtest/gtest.h>

#include "tests/support/wait_limit.h"
#include "tests/unit/server/members_fixture.h"

namespace kv {
namespace {

using namespace std::chrono_literals;
using Deleted = std::expected<void, ServerError>;

class CompactionWaitersTest : public testing::Members {
 protected:
  /// Writes three versions of a key and compacts two of them.
  void compact() {
    for (const char* value : {"1", "2", "3"}) {
      ASSERT_TRUE(leader().write(PutOp{.key = "k", .value = value})->result);
    }
    ASSERT_TRUE(leader().write(CompactOp{.revision = 4})->result);
  }
  std::future<Deleted> await() {
    auto answer = std::make_shared<std::promise<Deleted>>();
    leader().server->await_compaction([answer](const Deleted& got) { answer->set_value(got); });
    return answer->get_future();
  }
};

TEST_F(CompactionWaitersTest, AreCompletedWhenTheRecordsAreDeleted) {
  start(1);
  compact();
  auto deleted = await();
  ASSERT_EQ(deleted.wait_for(raft::testing::kWaitLimit), std::future_status::ready);
  EXPECT_TRUE(deleted.get());
}

TEST_F(CompactionWaitersTest, WaitWhileAViewUsesTheRecordsAndFailWhenTheMemberStops) {
  start(1);
  ASSERT_TRUE(leader().write(PutOp{.key = "k", .value = "0"})->result);
  std::optional<ReadView> reader = leader().server->local_view();
  compact();
  auto deleted = await();
  ASSERT_TRUE(leader().write(PutOp{.key = "other", .value = "v"})->result);
  EXPECT_EQ(deleted.wait_for(0s), std::future_status::timeout);
  leader().server->stop();
  ASSERT_EQ(deleted.wait_for(raft::testing::kWaitLimit), std::future_status::ready);
  EXPECT_EQ(deleted.get(), Deleted(std::unexpected(ServerError::kStopped)));
  reader.reset();
}

TEST_F(CompactionWaitersTest, DoNotWaitForALaterCompaction) {
  start(1);
  std::optional<ReadView> before_first = leader().server->local_view();
  compact();
  auto first = await();
  ASSERT_TRUE(leader().write(PutOp{.key = "k", .value = "4"})->result);
  // More than one step of a compaction is owed for this, so the first one has begun its pass afterwards.
  for (int i = 0; i < 2; ++i)
    ASSERT_TRUE(leader().write(PutOp{.key = "large", .value = std::string(1'200'000, 'v')})->result);
  const ReadView before_second = leader().server->local_view();
  ASSERT_TRUE(leader().write(CompactOp{.revision = 6})->result);
  auto second = await();
  before_first.reset();
  ASSERT_EQ(first.wait_for(raft::testing::kWaitLimit), std::future_status::ready);
  EXPECT_TRUE(first.get());
  EXPECT_EQ(second.wait_for(0s), std::future_status::timeout);
}

TEST_F(CompactionWaitersTest, FailImmediatelyAfterStop) {
  start(1);
  ReplicaServer& server = *leader().server;
  server.stop();
  std::optional<Deleted> got;
  server.await_compaction([&](const Deleted& deleted) { got = deleted; });
  EXPECT_EQ(got, Deleted(std::unexpected(ServerError::kStopped)));
}

}  // namespace
}  // namespace kv
