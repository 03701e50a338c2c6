// What the backup service and its commands report is true: in random lives, and in scripted scenarios.
#include <gtest/gtest.h>

#include <chrono>
#include <cstdlib>
#include <map>
#include <string>
#include <utility>

#include "tests/sim/backups/scripted_life.h"

namespace sim::backups {
namespace {

using namespace kv::backup;
using namespace tools;

unsigned number_from(const char* variable, unsigned otherwise) {
  const char* const text = std::getenv(variable);
  return text == nullptr ? otherwise : static_cast<unsigned>(std::stoul(text));
}

TEST(Backups, WhatTheReportPromisesCanBeRestored) {
  constexpr unsigned kUsualSeeds = 200;
  const unsigned first = number_from("KVD_SIM_FROM", 1);
  const unsigned seeds = number_from("KVD_SIM_SEEDS", kUsualSeeds);
  std::map<std::string, int> counts;
  for (unsigned seed = first; seed < first + seeds; ++seed) {
    Life life(seed);
    for (int left = seed % 50 == 0 ? 90 : 9; left > 0 && life.world.failure.empty(); --left)
      life.run_episode();
    life.check_steps_work();
    EXPECT_TRUE(life.world.failure.empty()) << "seed " << seed << ": " << life.world.failure;
    for (const auto& [kind, count] : life.world.counts) counts[kind] += count;
  }
  if (seeds < kUsualSeeds) return;
  for (const Life::Accident& one : Life::accidents()) EXPECT_GT(counts[one.name], 0) << one.name;
  for (const char* kind : {"promises", "prunes", "deletes", "notes damage", "sets aside", "cancels a step",
                           "command succeeds", "stops"})
    EXPECT_GT(counts[kind], 0) << kind;
}

TEST(Backups, StatusNamesTheDestinationThatLacksWrites) {
  auto life = ScriptedLife::with_one_member();
  World& world = life.world;
  const auto problem_after_writes = [&] {
    for (int left = 4; left > 0; --left) life.write_and_upload();
    return status_problem(world, life.first_machine());
  };
  life.stop_writing();
  EXPECT_EQ(problem_after_writes(), StatusProblem::kNone);
  world.remote_faults.hangs = true;
  EXPECT_EQ(problem_after_writes(), StatusProblem::kRemoteBehind);
  life.apply("stop");
  EXPECT_EQ(problem_after_writes(), StatusProblem::kBehind);
  EXPECT_EQ(world.failure, "");
}

TEST(Backups, TheTestMissesTheNewestPieceAlsoAfterAnEarlierOneWasSentAgain) {
  auto life = ScriptedLife::with_one_member();
  life.stop_writing();
  life.write_and_upload();
  const Files earlier = life.write_and_upload();
  const Files newest = life.write_and_upload();
  ASSERT_EQ(std::pair(earlier.size(), newest.size()), std::pair(1UL, 1UL));
  life.world.remote.erase(earlier.begin()->first);
  life.world.surprise();
  life.settle();
  EXPECT_TRUE(life.passes_check_of_listing());
  ASSERT_EQ(life.world.remote.erase(newest.begin()->first), 1U);
  life.world.surprise();
  EXPECT_FALSE(life.passes_check_of_listing());
  EXPECT_EQ(life.world.failure, "");
}

TEST(Backups, TheTestDoesNotTakeAnAbandonedBranchForTheLostOne) {
  auto life = ScriptedLife::with_one_member();
  life.settle();
  life.stop_writing();
  life.write_and_upload();
  life.replace_last_entry();
  life.settle();
  life.write_and_upload();
  EXPECT_TRUE(life.passes_check_of_listing());
  const auto is_of_new_branch = [](const auto& one) {
    return !one.second.writes.empty() && one.second.history().branch == 2;
  };
  ASSERT_GT(std::erase_if(life.world.remote, is_of_new_branch), 0U);
  life.world.surprise();
  EXPECT_FALSE(life.passes_check_of_listing());
  EXPECT_EQ(life.world.failure, "");
}

TEST(Backups, ARestoreOfTheNewestStateDoesNotLeaveOutAFileThatItCannotRead) {
  auto life = ScriptedLife::with_one_member();
  World& world = life.world;
  life.stop_writing();
  life.write_and_upload();
  life.apply("stop");
  world.store(backup_name(kv::backup::Time(world.now() + kMinute)) + ".of-a-later-format", 1, {});
  const Catalog listed = list_remote(world, world.now());
  EXPECT_EQ(restore(listed, world.remote, {}, nullptr), nullptr);
  EXPECT_NE(restore(listed, world.remote, {.revision = listed.backups.back().revision}, nullptr), nullptr);
}

TEST(Backups, SilentDamageInTheDirectoryIsRepairedOrReportedWithinAMinute) {
  for (const bool hits_backup : {false, true}) {
    for (const bool can_save : {true, false}) {
      SCOPED_TRACE(std::string(hits_backup ? "a backup" : "a segment") + (can_save ? "" : ", without room"));
      auto life = ScriptedLife::with_one_member();
      World& world = life.world;
      Machine& machine = life.first_machine();
      life.stop_writing();
      life.write_and_upload();
      for (auto& [path, file] : machine.folder.files) {
        if (file.is_backup() == hits_backup) file.damaged_until = file.writes.back()->mark.index.value();
      }
      if (!can_save) machine.faults.shared_bytes = machine.folder.bytes() + kReserveBytes;
      life.run_for(kMinute);
      const Report report = report_of(world, machine);
      const Write* const restored = restore(read_folder(world, machine), machine.folder.files, {}, nullptr);
      EXPECT_EQ(restored == &world.writes.back(), can_save);
      EXPECT_EQ(report.is_current(report.archive.value_or(0), world.now()), can_save);
      EXPECT_EQ(world.failure, "");
    }
  }
}

TEST(Backups, AnOrderlyStopSendsTheLastWritesOrWarns) {
  for (const bool hangs : {false, true}) {
    SCOPED_TRACE(hangs ? "the remote hangs" : "the remote works");
    auto life = ScriptedLife::with_one_member();
    World& world = life.world;
    life.stop_writing();
    life.change_settings([](BackupSettings& one) {
      one.upload_interval = std::chrono::minutes(2);
      one.max_loss = std::chrono::minutes(10);
    });
    life.run_for(20 * kSecond);
    world.remote_faults.hangs = hangs;
    world.write(world.clusters.front());
    life.run_for(kSecond);
    life.apply("orderly stop");
    life.run_for(25 * kSecond);
    EXPECT_EQ(world.counts[hangs ? "stops with a warning" : "stops"], 1);
    EXPECT_EQ(life.remote_has_last_write(), !hangs);
    EXPECT_EQ(world.failure, "");
  }
}

}  // namespace
}  // namespace sim::backups
