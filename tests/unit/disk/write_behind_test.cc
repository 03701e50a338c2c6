#include "libraft/disk/write_behind.h"

#include <gtest/gtest.h>

#include <string>
#include <thread>

namespace raft::write_behind_test {
namespace {

class WriteBehindTest : public ::testing::Test {
 protected:
  WriteBehindTest() { writes_.set_log(Index(5), false); }

  void add(std::uint64_t index, std::uint64_t bytes = 0) {
    writes_.add(Index(index), bytes, [this, index] {
      made_ += std::to_string(index);
      return Result<void>();
    });
  }
  void log_up_to(std::uint64_t index) {
    writes_.set_log(Index(index), false);
    while (writes_.has_work()) ASSERT_TRUE(writes_.work());
  }

  WriteBehind writes_{Index(5)};
  std::string made_;
};

TEST(WriteBehindWithoutLog, LetsEveryWritePass) {
  EXPECT_FALSE(WriteBehind(Index(1)).must_wait(Index(1000)));
}

TEST_F(WriteBehindTest, AWriteWaitsForTheLogForEarlierWritesAndWhileTheDiskIsSlow) {
  EXPECT_FALSE(writes_.must_wait(Index(5)));
  EXPECT_TRUE(writes_.must_wait(Index(6)));
  add(6);
  writes_.set_log(Index(7), false);
  EXPECT_TRUE(writes_.must_wait(Index(7)));
  log_up_to(7);
  EXPECT_FALSE(writes_.must_wait(Index(7)));
  writes_.set_log(Index(7), true);
  EXPECT_TRUE(writes_.must_wait(Index(7)));
}

TEST_F(WriteBehindTest, WritesAreMadeInOrderAsFarAsTheLogReaches) {
  for (const std::uint64_t index : {7U, 8U, 9U}) add(index);
  const auto are_made = writes_.barrier();
  EXPECT_FALSE(writes_.has_work());
  log_up_to(8);
  EXPECT_EQ(made_, "78");
  EXPECT_EQ(writes_.stored(), Index(8));
  EXPECT_FALSE(are_made());
  add(10);
  log_up_to(9);
  EXPECT_EQ(made_, "789");
  EXPECT_TRUE(are_made());
}

TEST_F(WriteBehindTest, AStopMakesOnlyTheFirstMegabytesOfTheWrites) {
  for (const std::uint64_t index : {6U, 7U, 8U, 9U}) add(index, 3U << 20U);
  writes_.set_log(Index(9), true);
  writes_.close();
  while (writes_.await_work()) ASSERT_TRUE(writes_.work());
  EXPECT_EQ(made_, "67");
  EXPECT_EQ(writes_.stored(), Index(7));
  EXPECT_FALSE(writes_.is_empty());
}

TEST_F(WriteBehindTest, AStopBeginsNoWriteAndNoChoreAfterItsTimeLimit) {
  writes_.add_chore([] { return Result<bool>(true); });  // never ends
  add(6);
  writes_.add(Index(7), 1, [this] {
    writes_.close(std::chrono::milliseconds(0));
    return Result<void>();
  });
  add(8);
  writes_.set_log(Index(8), true);
  while (writes_.await_work()) ASSERT_TRUE(writes_.work());
  EXPECT_EQ(made_, "6");
  EXPECT_EQ(writes_.stored(), Index(7));
}

TEST_F(WriteBehindTest, ASecondDriverMakesTheWritesThatAStopHasLeft) {
  for (const std::uint64_t index : {6U, 7U, 8U, 9U}) add(index, 3U << 20U);
  writes_.set_log(Index(9), true);
  writes_.close();
  while (writes_.await_work()) ASSERT_TRUE(writes_.work());
  add(10);
  log_up_to(10);
  EXPECT_EQ(made_, "678910");
  EXPECT_TRUE(writes_.is_empty());
}

TEST_F(WriteBehindTest, ASnapshotCountsAsStoredAfterTheWritesBeforeIt) {
  add(6);
  writes_.note_stored(Index(50));
  EXPECT_EQ(writes_.stored(), Index(5));
  log_up_to(50);
  EXPECT_EQ(writes_.stored(), Index(50));
}

TEST_F(WriteBehindTest, AChoreWaitsForEarlierWritesAndTakesTurnsWithLaterOnes) {
  add(6);
  writes_.add_chore([this, left = 2]() mutable {
    made_ += "c";
    return Result<bool>(--left > 0);
  });
  EXPECT_FALSE(writes_.has_work());
  writes_.set_log(Index(7), false);
  ASSERT_TRUE(writes_.work());
  add(7);
  log_up_to(7);
  EXPECT_EQ(made_, "6c7c");
}

TEST_F(WriteBehindTest, ItsMemoryIsCountedUntilTheWritesAreMade) {
  add(6, WriteBehind::kBytesMax / 2);
  EXPECT_FALSE(writes_.is_full());
  add(7, WriteBehind::kBytesMax / 2);
  EXPECT_TRUE(writes_.is_full());
  writes_.set_log(Index(6), false);
  EXPECT_EQ(writes_.backlog().bytes, 2 * writes_.backlog().unlogged_bytes);
  log_up_to(6);
  EXPECT_FALSE(writes_.is_full());
}

TEST_F(WriteBehindTest, AWriteThatFailsIsNotStored) {
  writes_.add(Index(5), 0, []() -> Result<void> { return fail(ErrorCode::kIo, "disk", "is broken"); });
  add(6);
  writes_.set_log(Index(6), false);
  EXPECT_FALSE(writes_.work());
  EXPECT_EQ(made_, "");
  EXPECT_FALSE(writes_.is_empty());
}

TEST_F(WriteBehindTest, ItsThreadMakesTheLoggedWritesBeforeItEnds) {
  std::jthread writer([this] {
    while (writes_.await_work()) EXPECT_TRUE(writes_.work());
  });
  for (std::uint64_t index = 6; index < 3000; ++index) {
    add(index);
    writes_.set_log(Index(index - 1), false);
  }
  writes_.close();
  writer.join();
  EXPECT_EQ(writes_.stored(), Index(2998));
}

}  // namespace
}  // namespace raft::write_behind_test
