// A follower of a log finds every committed entry exactly once, whatever the member does meanwhile.
#include "libraft/log/follower.h"

#include <gtest/gtest.h>

#include "libraft/base/random.h"
#include "tests/support/log_script.h"

namespace raft {
namespace {

using testing::entry;
using testing::kLogPath;
using testing::LogOnDisk;

class LogFollowerTest : public ::testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(log_.open()); }

  void append(std::uint64_t index, std::uint64_t term, std::uint64_t commit, std::size_t bytes = 10) {
    const std::string payload = std::to_string(term) + "/" + std::to_string(index) + std::string(bytes, 'x');
    ASSERT_TRUE(log_.run(LogBatch{.entries = {entry(index, term, payload)}, .commit = Index(commit)}));
  }

  /// Returns the entries that one call finds, as TERM/INDEX.
  std::string poll(LogFollower& follower) {
    std::string found;
    const auto polled = follower.poll([&](const Entry& seen) {
      found += (found.empty() ? "" : " ") + std::string(seen.bytes().substr(0, seen.bytes().find('x')));
    });
    return polled ? found : polled.error().text();
  }

  testing::FaultEnv disk_;
  LogOnDisk log_{disk_};
};

TEST_F(LogFollowerTest, FindsEntriesWhenTheyAreCommitted) {
  LogFollower follower(disk_, kLogPath, Index(0));
  EXPECT_EQ(poll(follower), "");
  append(1, 1, 0);
  EXPECT_EQ(poll(follower), "");
  append(2, 1, 1);
  EXPECT_EQ(poll(follower), "1/1");
  append(3, 1, 1);
  append(4, 1, 3);
  EXPECT_EQ(poll(follower), "1/2 1/3");
  ASSERT_TRUE(log_.run(LogBatch{.commit = Index(4), .commit_alone = true}));
  EXPECT_EQ(poll(follower), "1/4");
  EXPECT_EQ(poll(follower), "");
  LogFollower later(disk_, kLogPath, Index(2));
  EXPECT_EQ(poll(later), "1/3 1/4");
}

TEST_F(LogFollowerTest, IgnoresEntriesThatConflictWithTheLeadersLog) {
  LogFollower follower(disk_, kLogPath, Index(0));
  append(1, 1, 0);
  append(2, 1, 1);
  append(3, 1, 1);
  EXPECT_EQ(poll(follower), "1/1");
  append(2, 2, 1);  // removes entry 3 as well
  EXPECT_EQ(poll(follower), "");
  append(3, 2, 3);
  EXPECT_EQ(poll(follower), "2/2 2/3");
}

TEST_F(LogFollowerTest, FindsEntriesThatWereDeletedFromTheLogMeanwhile) {
  LogFollower follower(disk_, kLogPath, Index(0));
  EXPECT_EQ(poll(follower), "");
  append(1, 1, 0);
  append(2, 1, 2);
  ASSERT_TRUE(log_.run(EntryId{Index(2), Term(1)}));
  append(3, 1, 3);
  EXPECT_EQ(poll(follower), "1/1 1/2 1/3");
}

TEST_F(LogFollowerTest, ContinuesAfterEntriesThatItHasMissed) {
  append(1, 1, 0);
  append(2, 1, 2);
  ASSERT_TRUE(log_.run(EntryId{Index(2), Term(1)}));
  append(3, 1, 3);
  LogFollower follower(disk_, kLogPath, Index(0));
  EXPECT_EQ(poll(follower), "1/3");
}

TEST_F(LogFollowerTest, SurvivesRestartsAndNewFiles) {
  log_.close();
  disk_.restore({});
  ASSERT_TRUE(log_.open_as_older_release());
  Random random(7);
  LogFollower follower(disk_, kLogPath, Index(0));
  std::uint64_t next = 1;
  std::string expected;
  std::string found;
  for (int step = 0; step < 450; ++step) {
    // Large entries fill the log file, so that a new one begins. Truncations then remove the old ones.
    append(next, 1, next, random.below(20) == 0 ? 40'000 : 10);
    expected += " 1/" + std::to_string(next++);
    if (random.below(40) == 0) {
      ASSERT_TRUE(step < 150 ? log_.open_as_older_release() : log_.open());
    }
    if (random.below(5) != 0) continue;
    if (const std::string more = poll(follower); !more.empty()) found += " " + more;
    if (random.below(5) == 0) {
      ASSERT_TRUE(log_.run(EntryId{Index(next - 1), Term(1)}));
    }
  }
  if (const std::string more = poll(follower); !more.empty()) found += " " + more;
  EXPECT_EQ(found, expected);
}

TEST_F(LogFollowerTest, DoesNotReturnAnEntryThatWasReplacedInASegmentThatItHasMissed) {
  LogFollower follower(disk_, kLogPath, Index(0));
  append(1, 1, 0, 70'000);
  EXPECT_EQ(poll(follower), "");
  append(1, 2, 0, 70'000);
  append(2, 2, 2);
  ASSERT_TRUE(log_.run(EntryId{Index(1), Term(2)}));
  EXPECT_EQ(poll(follower), "2/2");
}

TEST_F(LogFollowerTest, IgnoresUncommittedEntriesThatASnapshotHasReplaced) {
  for (const std::uint64_t snapshot : {2, 3, 9}) {
    log_.close();
    disk_.restore({});
    ASSERT_TRUE(log_.open());
    LogFollower follower(disk_, kLogPath, Index(0));
    for (std::uint64_t index = 1; index <= 3; ++index) append(index, 1, 1);
    EXPECT_EQ(poll(follower), "1/1");
    ASSERT_TRUE(log_.run(EntryId{Index(snapshot), Term(2)}));
    append(snapshot + 1, 2, snapshot + 1);
    EXPECT_EQ(poll(follower), "2/" + std::to_string(snapshot + 1));
  }
}

TEST_F(LogFollowerTest, ReportsAMissingLog) {
  LogFollower follower(disk_, "/elsewhere", Index(0));
  const auto polled = follower.poll({});
  ASSERT_FALSE(polled);
  EXPECT_EQ(polled.error().code, ErrorCode::kNotFound) << polled.error().text();
}

}  // namespace
}  // namespace raft
