#include <gtest/gtest.h>

#include "libkv/watch/history_cache.h"
#include "tests/unit/watch/changes.h"

namespace kv {
namespace {

RevisionEvents revision(std::int64_t number, std::size_t value_bytes = 10) {
  return std::move(to_events({put_at(number, "key", std::string(value_bytes, 'v'))}).front());
}

TEST(RecentRevisions, KnowsWhichRevisionsItHas) {
  RecentRevisions recent(1U << 20U);
  recent.restart(5);
  EXPECT_TRUE(recent.covers(5, true));
  EXPECT_FALSE(recent.covers(4, false));
  recent.push(revision(5), true);
  recent.push(revision(6), true);
  EXPECT_EQ(recent.first(false), 5);
  EXPECT_EQ(recent.next(), 7);
  EXPECT_EQ(recent.at(6).revision, 6);
  EXPECT_TRUE(recent.covers(7, true));
}

TEST(RecentRevisions, RemovesTheOldestRevisionsIfItIsTooLarge) {
  RecentRevisions recent(3000);
  recent.restart(1);
  for (std::int64_t number = 1; number <= 10; ++number) {
    recent.push(revision(number, 1000), true);
    recent.trim();
    EXPECT_LE(recent.bytes(), 3000U);
  }
  EXPECT_GT(recent.first(false), 7);
  EXPECT_EQ(recent.at(10).revision, 10);
}

TEST(RecentRevisions, OneRevisionThatIsTooLargeLeavesItEmpty) {
  RecentRevisions recent(100);
  recent.restart(1);
  recent.push(revision(1, 1000), true);
  recent.trim();
  EXPECT_EQ(recent.first(false), 2);
  EXPECT_EQ(recent.bytes(), 0U);
  EXPECT_TRUE(recent.covers(2, true));
}

TEST(RecentRevisions, KnowsWhichRevisionsHavePreviousValues) {
  RecentRevisions recent(1U << 20U);
  recent.restart(1);
  recent.push(revision(1), false);
  recent.push(revision(2), true);
  EXPECT_TRUE(recent.covers(1, false));
  EXPECT_FALSE(recent.covers(1, true));
  EXPECT_TRUE(recent.covers(2, true));
}

}  // namespace
}  // namespace kv
