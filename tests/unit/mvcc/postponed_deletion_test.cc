// A large store keeps compacted records as long as they are few.
#include <leveldb/env.h>

#include <random>
#include <string>

#include "tests/unit/mvcc/store_fixture.h"

namespace kv {
namespace {

class PostponedDeletion : public StoreTest {
 protected:
  static constexpr std::size_t kKeys = 30;

  void SetUp() override {
    open();
    for (std::size_t key = 0; key < kKeys; ++key) update(key);
  }

  void update(std::size_t key) { put("k" + std::to_string(key), std::string(1000, 'v')); }

  bool step(std::uint64_t postpone_from_bytes = 1) {
    const auto more = store_->compact_some(postpone_from_bytes);
    EXPECT_TRUE(more) << more.error().text();
    return more.value_or(false);
  }

  void finish(std::uint64_t postpone_from_bytes = 1) {
    while (step(postpone_from_bytes)) {
    }
  }

  void update_and_compact(std::size_t keys) {
    for (std::size_t key = 0; key < keys; ++key) update(key);
    compact(store_->revision());
    finish();
  }

  void reopen_with_saved_index() {
    store_.reset();
    store_ =
        *Store::open({.env = leveldb::Env::Default(), .path = directory_.path(), .use_saved_index = true});
  }

  std::uint32_t history_hash() {
    return (*store_->view().hash(0, [] { return false; })).value_or(HistoryHash()).hash;
  }
};

TEST_F(PostponedDeletion, KeepsRecordsUntilTheyAreAThirdOfTheStore) {
  const std::uint64_t in_use = store_->stats().bytes_in_use;
  update_and_compact(7);
  update_and_compact(7);
  EXPECT_EQ(stored_records(), kKeys + 14);
  EXPECT_FALSE(store_->stats().compacting);
  EXPECT_EQ(store_->stats().bytes_in_use, in_use);
  EXPECT_EQ(refusal(one("k0", store_->revision() - 1)), KvError::kCompacted);

  update_and_compact(2);
  EXPECT_EQ(stored_records(), kKeys);
  EXPECT_EQ(store_->stats().bytes_in_use, in_use);
  EXPECT_EQ(store_->stats().deleted, store_->revision());
}

TEST_F(PostponedDeletion, KeepsOnlyFewVersionsForEachKey) {
  for (std::size_t version = 0; version < 5 * kKeys; ++version) put("small", "");
  update_and_compact(0);
  EXPECT_EQ(stored_records(), kKeys + 1);
}

TEST_F(PostponedDeletion, DoesNotApplyToASmallStore) {
  update(0);
  compact(store_->revision());
  finish(1U << 20U);
  EXPECT_EQ(stored_records(), kKeys);
}

TEST_F(PostponedDeletion, EndsOnRequestAndChangesNothingThatClientsSee) {
  remove("k29");
  update_and_compact(3);
  const ChangesOp last{.from = store_->revision(), .to = store_->revision(), .previous = true};
  EXPECT_FALSE(store_->view().changes(last)->changes.at(0).previous);
  const RangeResult keys = range(everything());
  const std::uint32_t hash = history_hash();
  const std::uint64_t state_hash = store_->state_hash();
  ASSERT_EQ(stored_records(), kKeys + 4);

  compact_all();
  EXPECT_EQ(stored_records(), kKeys - 1);
  EXPECT_EQ(range(everything()), keys);
  EXPECT_EQ(history_hash(), hash);
  EXPECT_EQ(store_->state_hash(), state_hash);

  update_and_compact(3);
  EXPECT_EQ(stored_records(), kKeys + 2);
}

TEST_F(PostponedDeletion, KeepsTheSavedIndexUsable) {
  leveldb::Env& env = *leveldb::Env::Default();
  ASSERT_TRUE(store_->save_index(env));
  for (const std::size_t keys : {std::size_t{3}, kKeys, std::size_t{3}}) {
    update_and_compact(keys);
    while (*store_->save_index_some(env)) {
    }
  }
  reopen_with_saved_index();
  EXPECT_TRUE(env.FileExists(directory_.path() + "/index"));
  EXPECT_EQ(stored_records(), kKeys + 3);
}

TEST_F(PostponedDeletion, LeavesNoRecordBehindWhereverItIsInterrupted) {
  for (std::uint32_t seed = 1; seed <= 20; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937 random(seed);
    for (int turn = 0; turn < 60; ++turn) {
      const auto choice = random() % 30;
      if (choice < 15) update(random() % kKeys);
      if (choice == 15) remove("k" + std::to_string(random() % kKeys));
      if (choice >= 16 && choice < 20 && store_->revision() > store_->compacted_revision())
        compact(store_->revision());
      if (choice >= 20 && choice < 28) step();
      if (choice == 28) {
        ASSERT_TRUE(store_->save_index(*leveldb::Env::Default()));
      }
      if (choice == 29) reopen_with_saved_index();
      ASSERT_LE(store_->stats().bytes_in_use, stored_records() * 1100);
      ASSERT_GE(store_->stats().bytes_in_use, store_->view().keys() * 1000);
    }
    update_and_compact(1);
    compact_all();
    ASSERT_EQ(stored_records(), store_->view().keys());
  }
}

}  // namespace
}  // namespace kv
