// Which backups are kept when space runs out, when the retention changes, and when machines share a remote.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "libraft/disk/budget.h"
#include "tests/sim/backups/scripted_life.h"

namespace sim::backups {
namespace {

using namespace kv::backup;

TEST(Backups, BackupsLeaveTheMemberItsSpaceAndGoOnWithAShorterRetention) {
  auto life = ScriptedLife::with_one_member();
  World& world = life.world;
  Machine& machine = life.first_machine();
  life.keep_days(6);
  // There is room for two more backups.
  machine.faults.shared_bytes =
      machine.folder.bytes() + kReserveBytes + 2 * raft::budget::kMarginBytes + 5 * kBackupBytes / 2;
  life.live(5);
  life.stop_writing();
  life.run_for(30 * kSecond);
  EXPECT_GT(world.counts["has no room"], 0);
  EXPECT_TRUE(life.remote_has_last_write()) << "the archive goes on for longer";
  ASSERT_FALSE(life.stored().empty());
  life.keep_days(1);
  life.run_for(3 * kMinute);
  EXPECT_GT(life.stored().back(), backup_name(world.now() - kHour)) << "no new backup has been uploaded";
  EXPECT_EQ(world.failure, "");
}

TEST(Backups, ARemoteThatAcceptsNothingForDaysIsPruned) {
  auto life = ScriptedLife::with_one_member();
  const std::vector<std::string> before = life.collect_backups(/*kept_days=*/3);
  ASSERT_GE(before.size(), 4U);
  life.world.remote_faults.quota = 0;
  life.live(4);
  EXPECT_EQ(life.stored(), std::vector{before.back()});
  life.settle();
  EXPECT_EQ(life.world.failure, "");
}

TEST(Backups, AShorterRetentionMakesRoomOnAFullRemote) {
  auto life = ScriptedLife::with_one_member();
  const std::vector<std::string> before = life.collect_backups(/*kept_days=*/6);
  life.apply("remote full");
  life.live(1);
  EXPECT_EQ(life.stored(), before);
  life.stop_writing();
  life.keep_days(1);
  life.run_for(3 * kMinute);
  ASSERT_EQ(life.stored().size(), 2U) << ::testing::PrintToString(life.stored());
  EXPECT_EQ(life.stored().front(), before.back());
  EXPECT_EQ(life.stored(".keep-").size(), 1U) << ::testing::PrintToString(life.stored(".keep-"));
  EXPECT_TRUE(life.remote_has_last_write());
  EXPECT_EQ(life.world.failure, "");
}

TEST(Backups, TheLongestRetentionAppliesOnASharedRemote) {
  auto life = ScriptedLife::with_one_member();
  const std::vector<std::string> kept = life.collect_backups(/*kept_days=*/6);
  ASSERT_GE(kept.size(), 5U);
  life.add_member(/*days=*/1);
  life.run_for(kMinute);
  life.live(1);
  EXPECT_TRUE(std::ranges::includes(life.stored(), kept)) << ::testing::PrintToString(life.stored());
  life.keep_days(1);
  life.settle();
  EXPECT_FALSE(life.world.remote.contains(kept.front())) << "all machines have lowered their retention";
  EXPECT_EQ(life.world.failure, "");
}

TEST(Backups, TheRetentionOfALostMachineAppliesUntilItsMarkerIsDeleted) {
  auto life = ScriptedLife::with_one_member();
  const std::vector<std::string> kept = life.collect_backups(/*kept_days=*/6);
  ASSERT_GE(kept.size(), 5U);
  for (const char* accident : {"stop", "new disk"}) life.apply(accident);
  life.keep_days(1);
  life.settle();
  EXPECT_TRUE(std::ranges::includes(life.stored(), kept)) << ::testing::PrintToString(life.stored());
  for (const std::string& marker : life.stored(".keep-6-")) life.world.remote.erase(marker);
  life.settle();
  EXPECT_FALSE(life.world.remote.contains(kept.front()));
  EXPECT_EQ(life.world.failure, "");
}

TEST(Backups, ANewMemberWithTheOldDirectoryDoesNotShortenTheRetention) {
  auto life = ScriptedLife::with_one_member();
  const std::vector<std::string> kept = life.collect_backups(/*kept_days=*/6);
  ASSERT_GE(kept.size(), 5U);
  life.apply("stop");
  ++life.first_machine().member.id;
  life.keep_days(1);
  life.settle();
  EXPECT_TRUE(std::ranges::includes(life.stored(), kept)) << ::testing::PrintToString(life.stored());
  EXPECT_EQ(life.stored(".keep-6-").size(), 1U);
  EXPECT_EQ(life.world.failure, "");
}

// The members make their backups in turns, so each still needs one that the other has replaced on the remote.
TEST(Backups, WhatHasExpiredOnTheRemoteIsNotSentAgain) {
  auto life = ScriptedLife::with_one_member();
  life.keep_days(1);
  life.live(1, 13 * kHour);
  life.add_member(/*days=*/1);
  life.run_for(kMinute);
  life.live(3, 13 * kHour);
  life.run_for(5 * kMinute);
  EXPECT_FALSE(life.world.deleted_backups.empty());
  EXPECT_EQ(life.world.failure, "");
}

}  // namespace
}  // namespace sim::backups
