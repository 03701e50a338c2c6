// The backups follow a cluster through gaps in its log, through restores, and when it is put back.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <set>

#include "tests/sim/backups/scripted_life.h"

namespace sim::backups {
namespace {

using namespace kv::backup;

TEST(Backups, EntriesThatAnEmptyArchiveHasMissedNeedANewBackup) {
  ScriptedLife life(1);
  life.stop_writing();
  for (const char* accident : {"gap", "new disk", "gap"}) life.suffer(accident);
  EXPECT_EQ(life.world.failure, "");
}

TEST(Backups, ANewDiskDoesNotLeadBackToAnAbandonedBranch) {
  for (unsigned seed = 1; seed <= 10; ++seed) {
    ScriptedLife life(seed);
    life.settle();
    life.stop_writing();  // merged pieces would reveal the branch
    life.write_and_upload();
    life.replace_last_entry();
    life.settle();
    life.suffer("new disk");
    const Catalog remote = list_remote(life.world, life.world.now());
    const Backup& newest = *std::ranges::max_element(remote.backups, {}, &Backup::time);
    EXPECT_EQ(newest.branch, 2U) << "seed " << seed;
    EXPECT_EQ(life.world.failure, "") << "seed " << seed;
  }
}

TEST(Backups, TheRemoteShowsThatAClusterWasPutBackIfTheDirectoryCannot) {
  for (unsigned seed = 1; seed <= 5; ++seed) {
    auto life = ScriptedLife::with_one_member(seed);
    life.stop_writing();
    life.write_and_upload();
    life.replace_last_entry();
    std::erase_if(life.first_machine().folder.files, [](const auto& one) { return one.second.is_piece(); });
    life.settle();
    EXPECT_EQ(life.world.failure, "") << "seed " << seed;
  }
}

TEST(Backups, ALogThatBeginsWhereTheArchiveEndsMayBeOfAnotherBranch) {
  for (const bool is_put_back : {false, true}) {
    auto life = ScriptedLife::with_one_member();
    life.stop_writing();
    life.write_and_upload();
    life.apply("stop");
    if (is_put_back) life.replace_last_entry();
    Member& member = life.first_machine().member;
    member.base = member.commit = member.cluster->log.size();
    life.world.write(*member.cluster);
    life.settle();
    life.settle();
    EXPECT_EQ(life.world.counts["sets aside"], is_put_back ? 1 : 0);
    EXPECT_EQ(life.world.failure, "");
  }
}

TEST(Backups, ARestoreEndsTheOldHistoryOnlyIfItKeepsTheDirectory) {
  std::set<bool> seen;
  for (unsigned seed = 1; seed <= 10; ++seed) {
    auto life = ScriptedLife::with_one_member(seed);
    World& world = life.world;
    const std::uint64_t directory = life.first_machine().folder.inode;
    life.stop_writing();
    life.suffer("restore");
    const bool is_kept = life.first_machine().folder.inode == directory;
    seen.insert(is_kept);
    EXPECT_EQ(restore(list_remote(world, world.now()), world.remote, {}, nullptr),
              is_kept ? &world.writes.back() : nullptr)
        << "seed " << seed;
    EXPECT_EQ(world.failure, "") << "seed " << seed;
  }
  EXPECT_EQ(seen.size(), 2U);
}

}  // namespace
}  // namespace sim::backups
