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

/// Returns the paths of the backups in the directory, in order.
std::vector<std::string> backups_in(const Folder& folder) {
  std::vector<std::string> paths;
  for (const auto& [path, file] : folder.files) {
    if (file.is_backup()) paths.push_back(path);
  }
  return paths;
}

/// The machine gets the settings of the package, and its member loses the record of the service.
void reinstall(ScriptedLife& life) {
  life.apply("stop");
  life.first_machine().member.service.reset();
  life.change_settings([](tools::BackupSettings& one) {
    one.keep_days = kv::backup::Settings().keep_days;
    one.has_keep_days = false;
  });
  life.settle();
}

/// As if the backups had been made by hand.
void erase_recorded_retention(ScriptedLife& life) {
  std::erase_if(life.first_machine().folder.notes,
                [](const auto& one) { return one.first.contains("/.retention-"); });
  for (const std::string& marker : life.stored(".keep-")) life.world.remote.erase(marker);
}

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
  EXPECT_GT(life.stored().back(), backup_name(kv::backup::Time(world.now() - kHour)))
      << "no new backup has been uploaded";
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

TEST(Backups, AReinstalledMachineKeepsTheRetentionThatTheDirectoryHasRecorded) {
  for (const bool is_new_member : {false, true}) {
    SCOPED_TRACE(is_new_member ? "a new member" : "the same member");
    auto life = ScriptedLife::with_one_member();
    life.keep_days(30);
    life.live(18);
    const std::vector<std::string> local = backups_in(life.first_machine().folder);
    const std::vector<std::string> remote = life.stored();
    if (is_new_member) ++life.first_machine().member.id;
    reinstall(life);
    EXPECT_TRUE(std::ranges::includes(backups_in(life.first_machine().folder), local));
    EXPECT_TRUE(std::ranges::includes(life.stored(), remote));
    EXPECT_EQ(life.world.failure, "");
  }
}

TEST(Backups, TheDefaultRetentionDeletesOnlyTheBackupsOfItsOwnInstallation) {
  auto life = ScriptedLife::with_one_member();
  const Folder& folder = life.first_machine().folder;
  const std::vector<std::string> remote = life.collect_backups(/*kept_days=*/30);
  const std::vector<std::string> local = backups_in(folder);
  life.apply("stop");
  erase_recorded_retention(life);
  reinstall(life);
  life.live(19);
  EXPECT_TRUE(std::ranges::includes(backups_in(folder), local));
  EXPECT_TRUE(std::ranges::includes(life.stored(), remote));
  EXPECT_LE(backups_in(folder).size(), local.size() + 15) << "its own ones expire";
  EXPECT_LE(life.stored().size(), remote.size() + 15);
  life.keep_days(13);
  life.settle();
  EXPECT_FALSE(folder.files.contains(local.front()) || life.world.remote.contains(remote.front()));
  EXPECT_EQ(life.world.failure, "");
}

TEST(Backups, AServiceThatHasHadTheDefaultRetentionWithoutNotesGoesOnPruning) {
  auto life = ScriptedLife::with_one_member();
  life.keep_days(kv::backup::Settings().keep_days);
  life.live(16);
  life.apply("stop");
  erase_recorded_retention(life);
  life.settle();
  life.live(3);
  EXPECT_LE(backups_in(life.first_machine().folder).size(), 15U);
  EXPECT_LE(life.stored().size(), 15U);
  EXPECT_EQ(life.world.failure, "");
}

TEST(Backups, AFullDiskDeletesNoBackupOfAnotherCluster) {
  auto life = ScriptedLife::with_one_member();
  Machine& machine = life.first_machine();
  life.collect_backups(/*kept_days=*/6);
  life.apply("stop");
  const Folder earlier = machine.folder;
  life.apply("restore");
  machine.folder = earlier;  // the accident may also replace the disk
  life.keep_days(1);
  life.settle();
  life.apply("disk full");
  life.live(2);
  EXPECT_TRUE(std::ranges::includes(backups_in(machine.folder), backups_in(earlier)));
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
