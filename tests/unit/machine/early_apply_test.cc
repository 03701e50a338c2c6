// A state machine that is ahead of its log, beside one that writes every batch at once.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "libkv/machine/state_machine.h"
#include "libraft/base/random.h"
#include "libraft/disk/write_behind.h"
#include "tests/support/fault_env.h"
#include "tests/unit/machine/copy_fixture.h"

namespace kv::early_apply_test {
namespace {

using raft::Index;
using raft::testing::FaultEnv;

constexpr std::uint64_t kKeys = 50;

std::unique_ptr<KvStateMachine> open(leveldb::Env& env) {
  return KvStateMachine::open({.env = &env,
                               .path = "/snap",
                               .members = {{.id = raft::NodeId(1), .peer_urls = {"http://one:1"}}},
                               .value_cache_bytes = 0,
                               .write_buffer_bytes = 4096,
                               .use_saved_index = true,
                               .cluster_id = 7,
                               .log_base = Index(1),
                               .first = {Index(1), raft::Term(1)},
                               .applies_early = true})
      .value();
}

raft::Entry entry_of(const Operation& operation) {
  const Principal user{.user = "root", .revision = 1};
  return {.type = raft::EntryType::kCommand,
          .payload = std::make_shared<const std::string>(
              encode_command(raft::NodeId(1), 1, operation, std::nullopt, user, raft::Term(3)))};
}

/// What a list, single reads, a watch from the oldest revision and HashKV find.
std::string everything_in(const ReadView& view) {
  std::string text = std::to_string(view.hash(0, [] { return false; }).value().value().hash);
  const auto add = [&](const RangeOp& op) {
    for (const auto result = view.range(op); const KeyValue& one : result.value().kvs)
      text += one.key + one.value;
  };
  add({.key = "k", .range_end = "l"});
  for (std::uint64_t i = 0; i < kKeys; ++i) add({.key = "k" + std::to_string(i)});
  const ChangesOp all{.from = std::max<std::int64_t>(2, view.compacted_revision() + 1),
                      .to = view.revision(),
                      .previous = true};
  if (all.from > all.to) return text;
  for (const auto found = view.changes(all); const Change& one : found.value().changes)
    text += one.kv.key + one.kv.value + (one.previous ? one.previous->value : "-");
  return text;
}

class EarlyApply : public ::testing::Test {
 protected:
  EarlyApply() {
    execute(RaiseVersionOp{.version = kSupportedVersion, .members = {raft::NodeId(1)}});
    execute(PutOp{.key = "k0", .value = "first"});
    log_up_to(early_->applied().index);
  }

  void execute(const Operation& operation) {
    for (KvStateMachine* const machine : {early_.get(), usual_.get()}) {
      copying::execute(*machine, operation);
      while (machine->compact_some().value()) {
      }
    }
    hashes_[usual_->applied().index] = usual_->state_hash().hash;
  }
  void execute_random(raft::Random& random) {
    const std::string key = "k" + std::to_string(random.below(kKeys));
    const std::uint64_t kind = random.below(40);
    if (kind == 0) return execute(CompactOp{.revision = usual_->view().revision() - 3});
    if (kind == 1)
      return execute(LeaseGrantOp{.lease = static_cast<std::int64_t>(1 + random.below(9)), .ttl = 60});
    if (kind < 5) return execute(DeleteRangeOp{.key = key, .range_end = key + "5"});
    execute(PutOp{.key = key, .value = std::to_string(random.next()) + std::string(random.below(300), 'v')});
  }
  void log_up_to(Index index) {
    raft::WriteBehind& writes = *early_->write_behind();
    writes.set_log(logged_ = index, true);
    while (writes.has_work()) ASSERT_TRUE(writes.work());
  }
  /// Opens the files as a killed process would leave them, and returns their last entry.
  Index last_in_files() {
    EXPECT_TRUE(early_->sync());
    FaultEnv copy(FaultEnv::Background::kThread);
    copy.restore(disk_.image());
    const StateHash found = open(copy)->state_hash();
    EXPECT_EQ(found.hash, hashes_[found.index]);
    return found.index;
  }

  FaultEnv disk_{FaultEnv::Background::kThread};
  FaultEnv other_disk_{FaultEnv::Background::kThread};
  std::unique_ptr<KvStateMachine> early_ = open(disk_);
  std::unique_ptr<KvStateMachine> usual_ = open(other_disk_);
  std::map<Index, std::uint64_t> hashes_;
  Index logged_;
};

TEST_F(EarlyApply, ReadersSeeEverythingAndTheFilesOnlyWhatTheLogHas) {
  raft::Random random(1);
  for (int round = 0; round < 40; ++round) {
    SCOPED_TRACE("round " + std::to_string(round));
    for (std::uint64_t left = random.below(30); left > 0; --left) execute_random(random);
    log_up_to(logged_ + random.below(1 + (early_->applied().index - logged_)));
    ASSERT_TRUE(early_->collect_garbage([] { return true; }));
    ASSERT_TRUE(round % 8 != 0 || early_->defragment([] { return true; }));
    ASSERT_TRUE(early_->save_index());
    ASSERT_EQ(everything_in(early_->view()), everything_in(usual_->view()));
    ASSERT_EQ(last_in_files(), logged_);
    ASSERT_EQ(early_->open_snapshot_for_member().value()->info().last.index, logged_);
    ASSERT_TRUE(early_->verify([] { return true; }));
  }
  EXPECT_GT(early_->directories().size(), 2U);
}

TEST_F(EarlyApply, TheApplyThreadDoesNotUseASlowDisk) {
  raft::Random random(2);
  const std::uint64_t steps = disk_.steps();
  for (int i = 0; i < 300; ++i) execute_random(random);
  EXPECT_EQ(disk_.steps(), steps);
}

TEST_F(EarlyApply, TheIndexIsNotSavedAheadOfTheLog) {
  execute(PutOp{.key = "k1", .value = "early"});
  ASSERT_TRUE(early_->save_index());
  EXPECT_FALSE(
      std::ranges::any_of(disk_.files(), [](const std::string& path) { return path.ends_with("/index"); }));
}

TEST_F(EarlyApply, ASnapshotReplacesAStateWhoseWritesStillWait) {
  execute(PutOp{.key = "k1", .value = "early"});
  const ReadView old = early_->view();
  const std::string before = everything_in(old);
  copying::execute(*usual_, PutOp{.key = "k2", .value = "missed"});
  const auto source = usual_->open_snapshot().value();
  ASSERT_TRUE(copying::install_chunks(*early_, usual_->applied(), copying::chunks_of(*source).value()));
  EXPECT_EQ(early_->stored(), logged_);
  EXPECT_EQ(everything_in(old), before);
  log_up_to(usual_->applied().index);
  EXPECT_EQ(early_->stored(), logged_);
  EXPECT_EQ(everything_in(early_->view()), everything_in(usual_->view()));
}

TEST_F(EarlyApply, OnlyEntriesWithoutOtherEffectsAreAppliedEarly) {
  EXPECT_TRUE(early_->may_apply_early(entry_of(PutOp{.key = "k"})));
  EXPECT_TRUE(early_->may_apply_early(entry_of(LeaseRevokeOp{1})));
  EXPECT_TRUE(early_->may_apply_early({.type = raft::EntryType::kNoop}));
  EXPECT_FALSE(early_->may_apply_early({.type = raft::EntryType::kConfiguration}));
  EXPECT_FALSE(early_->may_apply_early(entry_of(RemoveMemberOp{raft::NodeId(1)})));
  EXPECT_FALSE(early_->may_apply_early(entry_of(RaiseVersionOp{.version = kSupportedVersion})));
  EXPECT_FALSE(early_->may_apply_early(
      {.type = raft::EntryType::kCommand, .payload = std::make_shared<const std::string>("\x01")}));
  FaultEnv empty(FaultEnv::Background::kThread);
  EXPECT_FALSE(open(empty)->may_apply_early(entry_of(PutOp{.key = "k"})));  // it has no generations
}

}  // namespace
}  // namespace kv::early_apply_test
