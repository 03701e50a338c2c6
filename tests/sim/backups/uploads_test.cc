// What the backup service sends to the remote and repairs there, also while listings or uploads hang.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "libkv/backup/remote_plan.h"
#include "tests/sim/backups/scripted_life.h"
#include "tools/backups/service/steps/remote_view.h"

namespace sim::backups {
namespace {

using namespace kv::backup;
using namespace tools;

TEST(Backups, DamageToTheNewestStateOnTheRemoteIsRepaired) {
  for (unsigned seed = 1; seed <= 10; ++seed) {
    ScriptedLife life(seed);
    life.settle();
    for (auto& [name, file] : life.world.remote) file.damaged_until = file.is_backup() ? kNever / 2 : 0;
    life.test_by_hand();
    EXPECT_GT(life.world.counts["notes damage"], 0) << "seed " << seed;
    EXPECT_EQ(life.world.failure, "") << "seed " << seed;
  }
}

TEST(Backups, OnlyNewEntriesAreUploadedUntilTheFirstListingEnds) {
  auto life = ScriptedLife::with_one_member();
  life.stop_writing();
  life.write_and_upload();
  life.world.remote_faults.listing_hangs = true;
  life.apply("crash");
  const Files added = life.write_and_upload();
  ASSERT_EQ(added.size(), 1U);
  EXPECT_TRUE(added.begin()->second.is_piece());
  EXPECT_EQ(added.begin()->second.writes, std::vector<const Write*>{&life.world.writes.back()});
  EXPECT_EQ(life.world.failure, "");
}

// Another uploader would take its replacement for a duplicate.
TEST(Backups, ADamagedPieceIsDeletedWithoutWaitingForAListing) {
  auto life = ScriptedLife::with_one_member();
  life.stop_writing();
  life.settle();
  life.world.remote_faults.listing_hangs = true;
  const Files added = life.write_and_upload();
  ASSERT_EQ(added.size(), 1U);
  life.damage_and_note(added.begin()->first);
  World& world = life.world;
  EXPECT_FALSE(world.remote.contains(added.begin()->first));
  EXPECT_EQ(restore(list_remote(world, world.now()), world.remote, {}, nullptr), &world.writes.back());
  EXPECT_EQ(world.failure, "");
}

TEST(Backups, AFileThatWasListedDuringItsUploadDoesNotExpireAsUnfinished) {
  const std::string name = "log/1-5-6-1000.kvlog.80";
  RemoteView view;
  view.begin_listing();
  view.add_sent(parse_listing("80 " + name));
  view.take_listing(parse_listing("0 " + name));
  EXPECT_TRUE(view.listed(1).unfinished.empty());
  view.begin_listing();
  view.take_listing(parse_listing("0 " + name));
  EXPECT_EQ(view.listed(1).unfinished.size(), 1U) << "it was truncated later";
}

TEST(Backups, AnOldBackupDoesNotExpireWhileItIsUploaded) {
  for (unsigned seed = 11; seed <= 20; ++seed) {
    auto life = ScriptedLife::with_one_member(seed);
    World& world = life.world;
    for (int left = 4; left > 0; --left) {
      world.scheduler.skip(44 * kHour);
      life.settle();
    }
    world.remote.erase(
        std::ranges::find_if(world.remote, [](const auto& one) { return one.second.is_backup(); }));
    world.surprise();
    world.remote_faults.backups_hang = true;
    life.settle();
    EXPECT_EQ(world.failure, "") << "seed " << seed;
  }
}

TEST(Backups, MachinesWithDifferentKeysDoNotReplaceEachOthersMarkerForEver) {
  auto life = ScriptedLife::with_one_member();
  life.add_member(/*days=*/1);
  life.settle();
  life.change_settings([](BackupSettings& one) { one.encrypt_to = "age1other"; });
  life.settle();
  const std::vector<std::string> markers = life.stored("key-");
  EXPECT_FALSE(markers.empty());
  life.settle();
  EXPECT_EQ(life.stored("key-"), markers);
  EXPECT_EQ(life.world.failure, "");
}

TEST(Backups, NothingIsUploadedUnencryptedUnlessTheSettingsSaySo) {
  auto life = ScriptedLife::with_one_member();
  life.stop_writing();
  for (const std::string keys : {"", "none", ""}) {
    life.change_settings([&](tools::BackupSettings& one) { one.encrypt_to = keys; });
    life.world.surprise();
    EXPECT_EQ(life.write_and_upload().empty(), keys.empty()) << "ENCRYPT_TO=" << keys;
  }
  EXPECT_EQ(life.world.failure, "");
}

}  // namespace
}  // namespace sim::backups
