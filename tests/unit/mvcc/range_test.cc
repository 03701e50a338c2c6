// Range requests (ETCD_API.md#range).
#include <algorithm>

#include "libraft/base/random.h"
#include "tests/unit/mvcc/store_fixture.h"

namespace kv {
namespace {

class Range : public StoreTest {
 protected:
  void SetUp() override {
    open();
    put("a", "3");  // revision 2
    put("b", "1");  // 3
    put("c", "2");  // 4
    put("a", "4");  // 5
    put("d", "0");  // 6
    remove("d");    // 7
    put("e", "9");  // 8
  }
};

TEST_F(Range, EmptyRangeEndIsExactlyTheKey) {
  const RangeResult result = range(one("a"));
  ASSERT_EQ(result.kvs.size(), 1U);
  EXPECT_EQ(result.kvs[0], (KeyValue{"a", "4", 2, 5, 2, 0}));
  EXPECT_EQ(result.count, 1);
  EXPECT_FALSE(result.more);
}

TEST_F(Range, AMissingKeyHasNoResult) {
  EXPECT_EQ(range(one("x")), RangeResult{});
  EXPECT_EQ(range(one("d")), RangeResult{}) << "deleted";
}

TEST_F(Range, AZeroByteAsRangeEndIsEverythingFromTheKeyOn) {
  EXPECT_EQ(keys_of(range(between("b", std::string(1, '\0')))), "b c e");
  EXPECT_EQ(keys_of(range(everything())), "a b c e");
}

TEST_F(Range, RangeEndIsExcluded) {
  EXPECT_EQ(keys_of(range(between("a", "c"))), "a b");
  EXPECT_EQ(range(between("c", "c")), RangeResult{});
  EXPECT_EQ(range(between("c", "a")), RangeResult{});
}

TEST_F(Range, KeysCompareAsUnsignedBytes) {
  put("\xff", "high");
  put("\x7f", "low");
  EXPECT_EQ(keys_of(range(between("f", std::string(1, '\0')))), "\x7f \xff");
}

TEST_F(Range, APageIsTheSameWithoutACount) {
  for (const std::int64_t revision : {0, 6, 5}) {
    RangeOp op = everything(revision);
    op.limit = 2;
    RangeResult expected = range(op);
    EXPECT_TRUE(expected.more);
    expected.count = 0;
    EXPECT_EQ(*store_->view().page(op), expected) << revision;
  }
  EXPECT_EQ(store_->view().page(everything(99)).error().refused, KvError::kFutureRevision);
}

TEST_F(Range, TheCostOfAReadIsKnownBeforeIt) {
  const auto fits = [this](const RangeOp& op, ReadBudget budget) { return store_->view().fits(op, budget); };
  constexpr ReadBudget kPlenty{.keys = 100, .bytes = 10000};
  EXPECT_TRUE(fits(everything(), kPlenty));
  EXPECT_FALSE(fits(everything(), {.keys = 4, .bytes = 10000})) << "five keys, one of which is deleted";
  EXPECT_FALSE(fits(everything(), {.keys = 100, .bytes = 10}));
  RangeOp op = everything();
  op.limit = 1;
  EXPECT_TRUE(fits(op, {.keys = 2, .bytes = 10000}));
  op.sort_order = SortOrder::kDescend;
  EXPECT_FALSE(fits(op, {.keys = 2, .bytes = 10000})) << "all keys have to be sorted";
  op = everything();
  op.keys_only = true;
  EXPECT_TRUE(fits(op, {.keys = 100, .bytes = 0})) << "the index has what is needed";
  op.count_only = true;
  EXPECT_TRUE(fits(op, {})) << "the index has the number of keys";
  op.revision = 6;
  EXPECT_FALSE(fits(op, {.keys = 3, .bytes = 10000})) << "but only that of the newest revision";
  EXPECT_TRUE(fits(everything(99), {})) << "an error costs nothing";
}

TEST_F(Range, TheFirstKeyOfAQueueIsFoundWithoutExaminingThoseThatWereTaken) {
  request([](Store& store) {
    for (int i = 10000; i < 16000; ++i) store.put("q" + std::to_string(i), "v", 0);
  });
  const std::int64_t full = store_->revision();
  request([](Store& store) { store.delete_range("q", "q13000"); });
  RangeOp first{.key = "q", .range_end = "r", .limit = 1, .sort_order = SortOrder::kAscend};
  ReadBudget budget{.keys = 200, .bytes = 10000};
  EXPECT_TRUE(store_->view().fits(first, budget));
  EXPECT_EQ(range(first).kvs.at(0).key, "q13000");
  EXPECT_EQ(range(first).count, 3000);
  first.revision = full;
  EXPECT_EQ(range(first).kvs.at(0).key, "q10000");
}

TEST_F(Range, RevisionZeroAndBelowAreTheNewest) {
  EXPECT_EQ(range(one("a", 0)).kvs[0].value, "4");
  EXPECT_EQ(range(one("a", -5)).kvs[0].value, "4");
}

TEST_F(Range, AnOlderRevisionShowsTheStateAtThatTime) {
  EXPECT_EQ(range(one("a", 4)).kvs[0], (KeyValue{"a", "3", 2, 2, 1, 0}));
  EXPECT_EQ(keys_of(range(everything(6))), "a b c d");
  EXPECT_EQ(keys_of(range(everything(7))), "a b c");
  EXPECT_EQ(range(everything(6)).count, 4);
  EXPECT_EQ(range(everything(1)), RangeResult{});
}

TEST_F(Range, AFutureRevisionIsRejected) {
  EXPECT_EQ(refusal(one("a", 9)), KvError::kFutureRevision);
  EXPECT_EQ(refusal(one("a", 8)), std::nullopt);
}

TEST_F(Range, OnlyRevisionsBelowTheCompactedOneAreRejected) {
  compact(5);
  EXPECT_EQ(refusal(one("a", 4)), KvError::kCompacted);
  EXPECT_EQ(range(one("a", 5)).kvs[0].value, "4");
  compact_all();
  EXPECT_EQ(keys_of(range(everything(5))), "a b c");
  EXPECT_EQ(keys_of(range(everything(6))), "a b c d");
}

TEST_F(Range, ALimitDoesNotChangeTheCount) {
  RangeOp op = everything();
  op.limit = 2;
  const RangeResult result = range(op);
  EXPECT_EQ(keys_of(result), "a b");
  EXPECT_TRUE(result.more);
  EXPECT_EQ(result.count, 4);
  op.key = "b";
  EXPECT_EQ(range(op).count, 3) << "only keys from the first key of the page on are counted";
}

TEST_F(Range, MoreIsFalseWhenTheLimitIsJustReached) {
  RangeOp op = everything();
  op.limit = 4;
  EXPECT_FALSE(range(op).more);
  op.limit = 3;
  op.revision = 6;
  EXPECT_TRUE(range(op).more);
  EXPECT_EQ(range(op).count, 4);
}

TEST_F(Range, ANegativeLimitMeansNoLimit) {
  RangeOp op = everything();
  op.limit = -1;
  EXPECT_EQ(range(op).kvs.size(), 4U);
  op.limit = INT64_MAX;
  EXPECT_EQ(range(op).kvs.size(), 4U);
}

TEST_F(Range, CountOnlyGivesNoKeys) {
  RangeOp op = everything();
  op.count_only = true;
  op.limit = 1;
  EXPECT_EQ(range(op), (RangeResult{.kvs = {}, .more = false, .count = 4}));
  op.revision = 6;
  EXPECT_EQ(range(op).count, 4);
  op.sort_target = SortTarget::kValue;
  op.min_mod_revision = 100;
  EXPECT_EQ(range(op), (RangeResult{.kvs = {}, .more = false, .count = 4}));
}

TEST_F(Range, KeysOnlyOmitsOnlyTheValues) {
  RangeOp op = one("a");
  op.keys_only = true;
  EXPECT_EQ(range(op).kvs[0], (KeyValue{"a", "", 2, 5, 2, 0}));
  op.revision = 3;
  EXPECT_EQ(range(op).kvs[0], (KeyValue{"a", "", 2, 2, 1, 0}));
}

TEST_F(Range, SortsRunsOfEqualKeysLikeAStableSort) {
  raft::Random random(1);
  for (int batch = 0; batch < 40; ++batch) {
    request([&](Store& store) {
      for (std::uint64_t key = random.below(900), end = key + random.below(80); key < end; ++key)
        store.put(std::to_string(1000 + key), std::to_string(random.below(9)), 0);
    });
  }
  const auto expect_order = [this](SortTarget target, auto field) {
    for (const SortOrder order : {SortOrder::kAscend, SortOrder::kDescend}) {
      RangeOp op = everything();
      RangeResult wanted = range(op);
      std::ranges::stable_sort(wanted.kvs, [&](const KeyValue& a, const KeyValue& b) {
        return order == SortOrder::kAscend ? a.*field < b.*field : b.*field < a.*field;
      });
      op.sort_target = target;
      op.sort_order = order;
      for (const std::size_t limit : {wanted.kvs.size(), std::size_t{300}, std::size_t{1}}) {
        op.limit = static_cast<std::int64_t>(limit);
        wanted.kvs.resize(limit);
        EXPECT_EQ(keys_of(range(op)), keys_of(wanted))
            << static_cast<int>(target) << " " << static_cast<int>(order);
      }
    }
  };
  expect_order(SortTarget::kKey, &KeyValue::key);
  expect_order(SortTarget::kVersion, &KeyValue::version);
  expect_order(SortTarget::kCreate, &KeyValue::create_revision);
  expect_order(SortTarget::kMod, &KeyValue::mod_revision);
  expect_order(SortTarget::kValue, &KeyValue::value);
}

TEST_F(Range, SortsByEveryTarget) {
  RangeOp op = everything();
  op.sort_order = SortOrder::kDescend;
  EXPECT_EQ(keys_of(range(op)), "e c b a");
  op.sort_target = SortTarget::kValue;
  EXPECT_EQ(keys_of(range(op)), "e a c b");
  op.keys_only = true;
  EXPECT_EQ(keys_of(range(op)), "e a c b") << "sorted by the values, which are not returned";
  EXPECT_EQ(range(op).kvs[0].value, "");
  op.sort_order = SortOrder::kAscend;
  op.sort_target = SortTarget::kMod;
  EXPECT_EQ(keys_of(range(op)), "b c a e");
  op.sort_target = SortTarget::kCreate;
  EXPECT_EQ(keys_of(range(op)), "a b c e");
  op.sort_order = SortOrder::kDescend;
  op.sort_target = SortTarget::kVersion;
  EXPECT_EQ(range(op).kvs[0].key, "a");
}

TEST_F(Range, AnExplicitOrderIsAppliedBeforeTheLimit) {
  RangeOp op = everything();
  op.limit = 1;
  op.sort_order = SortOrder::kAscend;
  op.sort_target = SortTarget::kValue;
  EXPECT_EQ(keys_of(range(op)), "b");
  op.limit = 2;
  op.sort_order = SortOrder::kDescend;
  op.sort_target = SortTarget::kKey;
  const RangeResult result = range(op);
  EXPECT_EQ(keys_of(result), "e c");
  EXPECT_TRUE(result.more);
}

TEST_F(Range, ATargetWithoutAnOrderIsAppliedAfterTheLimit) {
  put("c", "0");
  RangeOp op = everything();
  op.limit = 1;
  op.sort_target = SortTarget::kValue;
  EXPECT_EQ(keys_of(range(op)), "b") << "of a and b, the first limit + 1 keys; c has the smallest value";
  EXPECT_TRUE(range(op).more);
  op.limit = 0;
  EXPECT_EQ(keys_of(range(op)), "c b a e");
}

TEST_F(Range, BoundsAreInclusiveAndDoNotChangeTheCount) {
  RangeOp op = everything();
  op.min_mod_revision = 4;
  op.max_mod_revision = 5;
  EXPECT_EQ(keys_of(range(op)), "a c");
  EXPECT_EQ(range(op).count, 4);
  op = everything();
  op.min_create_revision = 3;
  op.max_create_revision = 4;
  EXPECT_EQ(keys_of(range(op)), "b c");
  op.revision = 6;
  EXPECT_EQ(keys_of(range(op)), "b c");
}

TEST_F(Range, BoundsAreAppliedBeforeTheLimit) {
  RangeOp op = everything();
  op.min_create_revision = 3;
  op.limit = 2;
  EXPECT_EQ(keys_of(range(op)), "b c");
  EXPECT_TRUE(range(op).more);
  op.limit = 3;
  EXPECT_FALSE(range(op).more);
}

TEST_F(Range, AViewDoesNotChange) {
  const ReadView before = store_->view();
  put("a", "5");
  remove("b");
  EXPECT_EQ(before.revision(), 8);
  EXPECT_EQ(before.range(one("a"))->kvs[0].value, "4");
  EXPECT_EQ(keys_of(*before.range(everything())), "a b c e");
  EXPECT_EQ(before.range(one("a", 9)).error().refused, KvError::kFutureRevision);
}

TEST_F(Range, TheEmptyStoreHasRevisionOneAndWasNeverCompacted) {
  raft::testing::TemporaryDirectory elsewhere;
  const auto fresh =
      Store::open({.env = leveldb::Env::Default(), .path = elsewhere.path(), .initial_rows = {}});
  ASSERT_TRUE(fresh);
  EXPECT_EQ((*fresh)->view().revision(), 1);
  EXPECT_EQ((*fresh)->view().compacted_revision(), -1);
  EXPECT_EQ(*(*fresh)->view().range(everything()), RangeResult{});
}

}  // namespace
}  // namespace kv
