#include <gtest/gtest.h>

#include <random>

#include "libkv/machine/apply/unread_results.h"
#include "libkv/machine/encoding/outcome_codec.h"
#include "tests/unit/machine/machine_fixture.h"

namespace kv {
namespace {

class RandomWrites {
 public:
  explicit RandomWrites(unsigned seed) : random_(seed) {}

  TxnOp txn(int depth = 2) {
    TxnOp made;
    for (int left = 1 + below(5); left > 0; --left) made.success.push_back(op(depth));
    return made;
  }
  int below(int end) { return static_cast<int>(random_() % static_cast<unsigned>(end)); }

 private:
  std::string key() { return {static_cast<char>('a' + below(12))}; }
  Op op(int depth) {
    const int kind = below(depth > 0 ? 8 : 7);
    const std::string end = below(2) == 0 ? key() : std::string("z", below(2));
    if (kind < 3) {
      std::string value(below(3) == 0 ? below(40000) : below(9), key()[0]);
      return {PutOp{.key = key(), .value = std::move(value), .prev_kv = below(2) == 0}};
    }
    if (kind == 3)
      return {DeleteRangeOp{.key = key(), .range_end = below(4) == 0 ? end : "", .prev_kv = true}};
    if (kind == 7) return {txn(depth - 1)};
    return {RangeOp{.key = key(),
                    .range_end = end,
                    .limit = below(2) == 0 ? 0 : below(6),
                    .sort_order = static_cast<SortOrder>(below(3)),
                    .sort_target = static_cast<SortTarget>(below(5)),
                    .keys_only = below(5) == 0,
                    .count_only = below(9) == 0,
                    .min_create_revision = below(5) == 0 ? below(50) : 0}};
  }

  std::mt19937 random_;
};

class ResultReaderTest : public MachineTest {
 protected:
  static std::unique_ptr<KvStateMachine> open_in(const raft::testing::TemporaryDirectory& directory) {
    return *KvStateMachine::open({.env = leveldb::Env::Default(), .path = directory.path()});
  }
  static raft::Entry entry_at(std::uint64_t index, const Operation& operation, bool in_session = false) {
    const SessionTag tag{.session = {.opened_index = 0, .nonce = 7}, .sequence = index};
    return {.index = raft::Index(index),
            .term = raft::Term(3),
            .type = raft::EntryType::kCommand,
            .payload = std::make_shared<const std::string>(
                encode_command(kSelf, index, operation, in_session ? std::optional(tag) : std::nullopt))};
  }

  const IsAwaited always_ = [](raft::NodeId, std::uint64_t) { return true; };
  const IsAwaited never_ = [](raft::NodeId, std::uint64_t) { return false; };
};

TEST_F(ResultReaderTest, OutcomesAndStatesDoNotDependOnWhoWaits) {
  const raft::testing::TemporaryDirectory first;
  const raft::testing::TemporaryDirectory second;
  const auto with_client = open_in(first);
  const auto without_client = open_in(second);
  int unread = 0;
  for (unsigned seed = 0; seed < 150; ++seed) {
    RandomWrites random(seed);
    std::vector<raft::Entry> batch;
    for (std::uint64_t i = 1; i <= 3; ++i)
      batch.push_back(entry_at(machine_->applied().index.value() + i, random.txn(), random.below(2) == 0));
    const auto expected = machine_->apply(batch);
    auto found = with_client->apply(batch, always_);
    ASSERT_TRUE(expected && found && without_client->apply(batch, never_));
    for (std::size_t i = 0; i < batch.size(); ++i) {
      Outcome& outcome = (*found)[i].outcome;
      unread += outcome.unread ? 1 : 0;
      ASSERT_TRUE(read_unread(outcome));
      ASSERT_TRUE(encode_outcome(outcome, SIZE_MAX) == encode_outcome((*expected)[i].outcome, SIZE_MAX))
          << "seed " << seed;
    }
    ASSERT_EQ(with_client->state_hash().hash, machine_->state_hash().hash) << "seed " << seed;
    ASSERT_EQ(without_client->state_hash().hash, machine_->state_hash().hash) << "seed " << seed;
  }
  EXPECT_GT(unread, 20);
}

TEST_F(ResultReaderTest, NothingIsReadIfNobodyWaits) {
  put("a", "1");
  const raft::Entry entry = entry_at(2, DeleteRangeOp{.key = "a", .range_end = "", .prev_kv = true});
  const Outcome outcome = machine_->apply({&entry, 1}, never_)->front().outcome;
  EXPECT_EQ(std::get<DeleteRangeResult>(*outcome.result).deleted, 1);
  EXPECT_TRUE(std::get<DeleteRangeResult>(*outcome.result).previous.empty());
  EXPECT_EQ(outcome.unread, nullptr);
}

TEST_F(ResultReaderTest, UnreadValuesSurviveACompactionInTheSameBatch) {
  const std::string large(100000, 'v');
  const std::int64_t revision = put("a", large);
  const std::vector batch{entry_at(2, PutOp{.key = "a", .value = "small", .prev_kv = true}),
                          entry_at(3, CompactOp{revision + 1})};
  Outcome outcome = machine_->apply(batch, always_)->front().outcome;
  ASSERT_NE(outcome.unread, nullptr);
  while (*machine_->compact_some()) continue;
  EXPECT_TRUE(machine_->compacting());
  ASSERT_TRUE(read_unread(outcome));
  EXPECT_TRUE(std::get<PutResult>(*outcome.result).previous->value == large);
  while (*machine_->compact_some()) continue;
  EXPECT_FALSE(machine_->compacting());
}

}  // namespace
}  // namespace kv
