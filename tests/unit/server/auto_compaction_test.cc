#include "libkv/server/space/auto_compaction.h"

#include <gtest/gtest.h>

namespace kv {
namespace {

using namespace std::chrono_literals;
using Mode = AutoCompactionOptions::Mode;
using Time = AutoCompaction::Time;

constexpr Time kBegin{std::chrono::hours(1000)};

/// A member whose revision grows by one per minute, and which checks for compactions every minute.
class History {
 public:
  explicit History(AutoCompactionOptions options) : compaction_(options, kBegin) {}

  /// Runs for some minutes and returns the compactions, as pairs of minute and revision.
  std::vector<std::pair<int, std::int64_t>> run(int minutes, bool leads = true) {
    std::vector<std::pair<int, std::int64_t>> done;
    for (const int end = minute_ + minutes; minute_ < end; ++minute_) {
      const auto due = compaction_.due({.now = kBegin + std::chrono::minutes(minute_),
                                        .revision = minute_ + 1,
                                        .compacted = compacted_,
                                        .leads = leads});
      if (!due) continue;
      done.emplace_back(minute_, *due);
      if (carried_out) compacted_ = *due;
    }
    return done;
  }

  bool carried_out = true;

 private:
  AutoCompaction compaction_;
  int minute_ = 0;
  std::int64_t compacted_ = -1;
};

using Done = std::vector<std::pair<int, std::int64_t>>;

TEST(AutoCompaction, DoesNothingWhenItIsOff) {
  History history({});
  EXPECT_EQ(history.run(10000), Done{});
}

TEST(AutoCompaction, KeepsThePeriodAndCompactsOnceAnHour) {
  History history({.mode = Mode::kPeriodic, .period = 1h});
  const Done done = history.run(240);
  ASSERT_GE(done.size(), 3U);
  EXPECT_EQ(done[0], (std::pair<int, std::int64_t>(60, 1)));
  for (const auto& [minute, revision] : done) EXPECT_LE(revision, minute - 60 + 1);
  for (std::size_t i = 1; i < done.size(); ++i) EXPECT_GE(done[i].first - done[i - 1].first, 60);
}

TEST(AutoCompaction, CompactsEveryHourEvenIfThePeriodIsLonger) {
  History history({.mode = Mode::kPeriodic, .period = 24h});
  const Done done = history.run(27 * 60);
  ASSERT_FALSE(done.empty());
  EXPECT_EQ(done.front().first, 24 * 60);
  EXPECT_GE(done.size(), 2U);
  for (const auto& [minute, revision] : done) EXPECT_LE(revision, minute - 24 * 60 + 1);
}

TEST(AutoCompaction, AFollowerRecordsRevisionsAndDoesNotPropose) {
  History history({.mode = Mode::kPeriodic, .period = 1h});
  EXPECT_EQ(history.run(180, false), Done{});
  // The new leader already knows which revision is an hour old.
  const Done done = history.run(1);
  ASSERT_EQ(done.size(), 1U);
  EXPECT_GT(done[0].second, 100);
  EXPECT_LE(done[0].second, 121);
}

TEST(AutoCompaction, RetriesAFailedCompaction) {
  History history({.mode = Mode::kPeriodic, .period = 1h});
  history.carried_out = false;
  EXPECT_EQ(history.run(63), (Done{{60, 1}, {61, 1}, {62, 1}}));
  history.carried_out = true;
  EXPECT_EQ(history.run(30), (Done{{63, 1}}));
}

TEST(AutoCompaction, KeepsTheConfiguredNumberOfRevisions) {
  History history({.mode = Mode::kRevision, .revisions = 10});
  const Done done = history.run(60);
  ASSERT_GE(done.size(), 4U);
  for (const auto& [minute, revision] : done) EXPECT_EQ(revision, minute + 1 - 10);
  for (std::size_t i = 1; i < done.size(); ++i) EXPECT_GE(done[i].first - done[i - 1].first, 5);
}

TEST(AutoCompaction, DoesNothingIfThereIsNothingToCompact) {
  AutoCompaction compaction({.mode = Mode::kRevision, .revisions = 1000}, kBegin);
  EXPECT_EQ(compaction.due({.now = kBegin + 1h, .revision = 900, .compacted = -1, .leads = true}),
            std::nullopt);
  // The history was already compacted further than necessary.
  EXPECT_EQ(compaction.due({.now = kBegin + 2h, .revision = 1500, .compacted = 600, .leads = true}),
            std::nullopt);
}

}  // namespace
}  // namespace kv
