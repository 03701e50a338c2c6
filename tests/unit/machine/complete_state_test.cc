// Which databases of a member fit its log, and that tools read whatever a member starts from.
#include "libkv/machine/states/complete_state.h"

#include <gtest/gtest.h>

#include "libraft/disk/overlay_env.h"
#include "tests/support/fault_env.h"
#include "tests/unit/machine/install_fixture.h"

namespace kv {
namespace {

StoredState stored_state(std::uint64_t installed_at, std::uint64_t applied) {
  return {.path = "snap", .installed_at = raft::Index(installed_at), .applied = {raft::Index(applied), {}}};
}

raft::LogState log_between(std::uint64_t base, std::uint64_t last) {
  raft::LogState log;
  log.base.index = raft::Index(base);
  log.last = raft::Index(last);
  return log;
}

TEST(CompleteState, TheLogMustContinueFromTheDatabase) {
  const raft::LogState log = log_between(10, 20);
  for (const std::uint64_t applied : {10U, 15U, 20U})
    EXPECT_TRUE(compare_with_log({stored_state(1, applied)}, log));
  EXPECT_TRUE(compare_with_log({}, log));
  const auto cut = compare_with_log({stored_state(1, 22)}, log);
  ASSERT_FALSE(cut);
  EXPECT_NE(cut.error().text().find("entry 21: is missing"), std::string::npos) << cut.error().text();
  const auto gap = compare_with_log({stored_state(1, 8)}, log);
  ASSERT_FALSE(gap);
  EXPECT_NE(gap.error().text().find("entry 9: is missing"), std::string::npos) << gap.error().text();
}

TEST(CompleteState, DatabasesThatAMemberWouldDeleteDoNotCount) {
  const raft::LogState log = log_between(10, 20);
  EXPECT_TRUE(compare_with_log({stored_state(1, 15), stored_state(30, 30)}, log))
      << "received, but not accepted by the log";
  EXPECT_TRUE(compare_with_log({stored_state(1, 15), stored_state(8, 8)}, log)) << "does not reach the log";
}

/// The log and the state, opened as a member opens them.
struct StartedMember {
  explicit StartedMember(leveldb::Env& env) {
    log = *raft::open_log_store({.env = &env, .path = "/wal", .first_base = kBootstrapEntry});
    KvStateMachineOptions options = installing::first_options(env);
    options.log_base = log->initial_state().base.index;
    machine = installing::must_open(options);
  }

  void write(const std::string& key) const {
    const raft::Entry entry = installing::put_entry(*machine, key, "value");
    ASSERT_TRUE(log->append(
        {.hard_state = raft::HardState{entry.term, {}}, .entries = {entry}, .commit = entry.index}));
    ASSERT_TRUE(machine->apply({&entry, 1}));
  }

  std::unique_ptr<raft::LogStore> log;
  std::unique_ptr<KvStateMachine> machine;
};

/// Founds a cluster, writes, truncates the log, and installs a snapshot.
void live_on(leveldb::Env& disk) {
  const std::unique_ptr<leveldb::Env> memory(leveldb::NewMemEnv(leveldb::Env::Default()));
  const auto leader = installing::must_open(installing::first_options(*memory));
  for (int i = 0; i < 9; ++i) installing::put(*leader, "key" + std::to_string(i), "value");
  const StartedMember member(disk);
  for (const char* key : {"key0", "key1", "key2"}) member.write(key);
  ASSERT_TRUE(member.machine->sync());
  ASSERT_TRUE(member.log->truncate_prefix(member.machine->applied()));
  member.write("key3");
  auto sink = installing::receive(*member.machine, leader->applied().index, installing::snapshot_of(*leader));
  ASSERT_TRUE(sink && member.log->truncate_prefix(leader->applied()));
  ASSERT_TRUE(member.machine->install(std::move(*sink)));
  member.write("key9");
  ASSERT_TRUE(member.machine->compact_some());
}

TEST(CompleteState, AfterAPowerFailureAtAnyStepToolsReadWhatTheMemberStartsWith) {
  using raft::testing::FaultEnv;
  using raft::testing::Loss;
  FaultEnv recorded(FaultEnv::Background::kThread);
  recorded.record_states();
  live_on(recorded);
  raft::Random random(1);
  std::uint64_t keys_max = 0;
  for (std::size_t step = 0; step < recorded.recorded_states().size(); ++step) {
    for (const Loss loss : {Loss::kEverything, Loss::kSuffix}) {
      SCOPED_TRACE("step " + std::to_string(step));
      FaultEnv disk(FaultEnv::Background::kThread);
      disk.restore_state(recorded.recorded_states()[step]);
      disk.power_on(loss, random);
      raft::OverlayEnv files(&disk, raft::OverlayWork::kRun);
      const auto read = open_complete_state({.env = &files,
                                             .paths = {.states = "/snap", .log = "/wal"},
                                             .cluster_id = 0xc1,
                                             .self = raft::NodeId(1),
                                             .initial_members = installing::first_options(disk).members});
      const bool had_state = !installing::directories(disk).empty();
      const StartedMember member(disk);
      // Before the log is complete, there is nothing to read.
      if (!read && !had_state && read.error().code == raft::ErrorCode::kNotFound) continue;
      ASSERT_TRUE(read) << read.error().text();
      const raft::Index last = member.log->initial_state().last;
      if (const raft::Index next = member.machine->applied().index.next(); next <= last) {
        ASSERT_TRUE(member.machine->apply(*member.log->read(next, last, 1U << 20U)));
      }
      EXPECT_EQ(read->machine->applied(), member.machine->applied());
      EXPECT_EQ(read->machine->members(), member.machine->members());
      EXPECT_EQ(read->machine->view().keys(), member.machine->view().keys());
      keys_max = std::max(keys_max, read->machine->view().keys());
    }
  }
  EXPECT_GE(keys_max, 9U);
}

}  // namespace
}  // namespace kv
