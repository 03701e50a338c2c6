#include <gtest/gtest.h>

#include <random>

#include "libkv/api/kv/decode.h"

namespace kv::api {
namespace {

using etcdserverpb::TxnRequest;
using Ops = google::protobuf::RepeatedPtrField<etcdserverpb::RequestOp>;

void put(Ops& ops, const std::string& key) {
  ops.Add()->mutable_request_put()->set_key(key);
}

void remove(Ops& ops, const std::string& key, const std::string& range_end = "") {
  auto& request = *ops.Add()->mutable_request_delete_range();
  request.set_key(key);
  request.set_range_end(range_end);
}

void get(Ops& ops, const std::string& key) {
  ops.Add()->mutable_request_range()->set_key(key);
}

TxnRequest& nest(Ops& ops) {
  return *ops.Add()->mutable_request_txn();
}

std::optional<ApiError> checked(const TxnRequest& txn) {
  return validate(txn, 128);
}

TEST(ValidateRange, RequiresAKeyAndAValidSortOrder) {
  etcdserverpb::RangeRequest request;
  EXPECT_EQ(validate(request), errors::kEmptyKey);
  request.set_key("k");
  EXPECT_EQ(validate(request), std::nullopt);
  request.set_sort_order(static_cast<etcdserverpb::RangeRequest::SortOrder>(9));
  EXPECT_EQ(validate(request), errors::kInvalidSortOption);
  request.set_sort_order(etcdserverpb::RangeRequest::ASCEND);
  request.set_sort_target(static_cast<etcdserverpb::RangeRequest::SortTarget>(9));
  EXPECT_EQ(validate(request), errors::kInvalidSortOption);
}

TEST(ValidatePut, RefusesValuesAndLeasesThatAreToBeIgnored) {
  etcdserverpb::PutRequest request;
  EXPECT_EQ(validate(request), errors::kEmptyKey);
  request.set_key("k");
  request.set_value("v");
  request.set_ignore_value(true);
  EXPECT_EQ(validate(request), errors::kValueProvided);
  request.clear_value();
  request.set_lease(1);
  request.set_ignore_lease(true);
  EXPECT_EQ(validate(request), errors::kLeaseProvided);
}

TEST(ValidateTxn, LimitsTheLongestListOfOperations) {
  TxnRequest txn;
  for (int i = 0; i < 129; ++i) get(*txn.mutable_success(), "k");
  EXPECT_EQ(checked(txn), errors::kTooManyOps);
  txn.mutable_success()->RemoveLast();
  EXPECT_EQ(checked(txn), std::nullopt);
}

TEST(ValidateTxn, NestedTxnsShareTheLimitOfTheirParent) {
  TxnRequest txn;
  for (int i = 0; i < 100; ++i) get(*txn.mutable_failure(), "k");
  TxnRequest& inner = nest(*txn.mutable_success());
  for (int i = 0; i < 28; ++i) get(*inner.mutable_success(), "k");
  EXPECT_EQ(checked(txn), std::nullopt);
  get(*inner.mutable_success(), "k");
  EXPECT_EQ(checked(txn), errors::kTooManyOps);
}

TEST(ValidateTxn, ValidatesEachOperation) {
  TxnRequest txn;
  put(*nest(*txn.mutable_failure()).mutable_success(), "");
  EXPECT_EQ(checked(txn), errors::kEmptyKey);
  TxnRequest no_request;
  no_request.add_success();
  EXPECT_EQ(checked(no_request), errors::kKeyNotFound);
  TxnRequest no_compare_key;
  no_compare_key.add_compare();
  EXPECT_EQ(checked(no_compare_key), errors::kEmptyKey);
}

// ETCD_API.md#order-of-checks: first the number of operations, then each operation (depth first), then keys
// that are written twice.
TEST(ValidateTxn, ChecksInTheSameOrderAsEtcd) {
  TxnRequest txn;
  put(*txn.mutable_success(), "k");
  put(*txn.mutable_success(), "k");
  EXPECT_EQ(checked(txn), errors::kDuplicateKey);
  auto& range = *txn.add_failure()->mutable_request_range();
  range.set_key("k");
  range.set_sort_order(static_cast<etcdserverpb::RangeRequest::SortOrder>(9));
  EXPECT_EQ(checked(txn), errors::kInvalidSortOption) << "before keys written twice";
  auto& inner = *nest(*txn.mutable_success()).add_failure()->mutable_request_put();
  inner.set_key("x");
  inner.set_value("v");
  inner.set_ignore_value(true);
  EXPECT_EQ(checked(txn), errors::kValueProvided) << "success before failure, and depth first";
  txn.add_compare();
  EXPECT_EQ(checked(txn), errors::kEmptyKey) << "compares before ops";
  EXPECT_EQ(validate(txn, 2), errors::kTooManyOps) << "the budget before all";
}

TEST(ValidateTxn, ManyDeletedRangesAreCheckedQuickly) {
  TxnRequest txn;
  for (int i = 0; i < 400; ++i) {
    TxnRequest& inner = nest(*txn.mutable_success());
    for (int j = 0; j < 400; ++j) {
      const std::string key = std::to_string(1000 + i) + std::to_string(1000 + j);
      (j % 2 == 0) ? put(*inner.mutable_success(), "put" + key)
                   : remove(*inner.mutable_success(), "del" + key);
    }
  }
  EXPECT_EQ(validate(txn, 1000), std::nullopt);
  put(*txn.mutable_success(), "del10001001");
  EXPECT_EQ(validate(txn, 1000), errors::kDuplicateKey);
}

TEST(ValidateTxn, RefusesTwoPutsOfAKeyInABranch) {
  TxnRequest txn;
  put(*txn.mutable_success(), "k");
  put(*txn.mutable_failure(), "k");
  EXPECT_EQ(checked(txn), std::nullopt) << "only one branch runs";
  put(*txn.mutable_success(), "k");
  EXPECT_EQ(checked(txn), errors::kDuplicateKey);
}

TEST(ValidateTxn, RefusesAPutAndADeletionOfAKeyInABranch) {
  TxnRequest txn;
  remove(*txn.mutable_success(), "a", "m");
  put(*txn.mutable_success(), "m");
  EXPECT_EQ(checked(txn), std::nullopt);
  put(*txn.mutable_success(), "b");
  EXPECT_EQ(checked(txn), errors::kDuplicateKey);
}

TEST(ValidateTxn, AllowsAPutAndADeletionOfAllFollowingKeysLikeEtcd) {
  const std::string from_key(1, '\0');
  TxnRequest txn;
  remove(*txn.mutable_success(), "a", from_key);
  put(*txn.mutable_success(), "z");
  TxnRequest& inner = nest(*txn.mutable_success());
  put(*inner.mutable_success(), "y");
  remove(*inner.mutable_success(), "b", from_key);
  EXPECT_EQ(checked(txn), std::nullopt);
  put(*inner.mutable_success(), "z");
  EXPECT_EQ(checked(txn), errors::kDuplicateKey) << "put twice";
}

TEST(ValidateTxn, FindsTheSameDeletedKeysAsALinearSearch) {
  std::mt19937 random(20261123);  // fixed seed, so that failures are reproducible
  const std::string zero(1, '\0');
  std::vector<std::string> keys{zero, "a"};
  for (char c = 'a'; c <= 'h'; ++c)
    keys.insert(keys.end(), {c + zero, c + std::string("m"), std::string(1, static_cast<char>(c + 1))});
  const auto any = [&] { return keys[random() % keys.size()]; };
  for (int round = 0; round < 2000; ++round) {
    TxnRequest txn;
    TxnRequest& inner = nest(*txn.mutable_success());
    std::vector<std::pair<std::string, std::string>> ranges(1 + random() % 8);
    for (auto& [first, end] : ranges) {
      first = any();
      end = random() % 3 == 0 ? std::string() : any();
      remove(*(random() % 2 == 0 ? txn : inner).mutable_success(), first, end);
    }
    auto& written = *txn.add_success()->mutable_request_put();
    for (const std::string& key : keys) {
      written.set_key(key);
      const bool is_deleted = std::ranges::any_of(ranges, [&key](const auto& range) {
        return range.second.empty() ? key == range.first : key >= range.first && key < range.second;
      });
      ASSERT_EQ(checked(txn).has_value(), is_deleted) << "round " << round;
    }
  }
}

TEST(ValidateTxn, AllowsOverlappingDeletions) {
  TxnRequest txn;
  remove(*txn.mutable_success(), "a", "m");
  remove(*txn.mutable_success(), "b");
  EXPECT_EQ(checked(txn), std::nullopt);
}

TEST(ValidateTxn, AllowsPutsOfAKeyInBothBranchesOfANestedTxn) {
  TxnRequest txn;
  TxnRequest& inner = nest(*txn.mutable_success());
  put(*inner.mutable_success(), "k");
  put(*inner.mutable_failure(), "k");
  EXPECT_EQ(checked(txn), std::nullopt);
  put(*txn.mutable_success(), "k");
  EXPECT_EQ(checked(txn), errors::kDuplicateKey);
}

}  // namespace
}  // namespace kv::api
