#include "libkv/api/kv/large_response.h"

#include <gtest/gtest.h>

#include "libkv/api/kv/decode.h"
#include "tests/unit/api/services_fixture.h"

namespace kv::api {
namespace {

/// Has more data than is sent at once, in values of very different sizes, with and without times and leases.
class LargeResponseTest : public ServicesTest {
 protected:
  static constexpr int kKeys = 400;

  LargeResponseTest() {
    member_.apply(LeaseGrantOp{.lease = INT64_MAX, .ttl = 60}, {});
    for (int i = 0; i < kKeys; ++i) {
      if (i == kKeys - 100) member_.entry_time = 1800000000000;
      const std::size_t size = i % 2 == 0 ? 30000 : i % 3 * 60;
      member_.apply(PutOp{.key = "k" + std::to_string(1000 + i),
                          .value = std::string(size, 'v') + std::string(i % 7, 'w'),
                          .lease = i % 5 == 0 ? INT64_MAX : 0},
                    {});
    }
  }

  static etcdserverpb::RangeRequest all() {
    etcdserverpb::RangeRequest request;
    request.set_key("k");
    request.set_range_end("l");
    return request;
  }
  /// The keys and the counts of the response that is made in memory.
  std::string expected(etcdserverpb::RangeRequest request) {
    etcdserverpb::RangeResponse response;
    EXPECT_TRUE(response.ParseFromString(*encode_range({}, member_.local_view(), to_op(request))));
    return content(response);
  }
  static std::string content(etcdserverpb::RangeResponse response) {
    response.clear_header();
    return response.SerializeAsString();
  }
  bool is_served(const etcdserverpb::RangeRequest& request) {
    return content(call<etcdserverpb::RangeResponse>("/etcdserverpb.KV/Range", request)) == expected(request);
  }
};

TEST_F(LargeResponseTest, RangesHaveTheSameContentAsSmallOnes) {
  etcdserverpb::RangeRequest request = all();
  EXPECT_TRUE(is_served(request));
  request.set_limit(kKeys - 9);
  EXPECT_TRUE(is_served(request));
  request.set_revision(member_.local_view().revision());
  member_.apply(DeleteRangeOp{.key = "k1350", .range_end = "k1380"}, {});
  EXPECT_TRUE(is_served(request));
  request.set_min_create_revision(20);
  request.set_sort_order(etcdserverpb::RangeRequest::DESCEND);
  request.set_sort_target(etcdserverpb::RangeRequest::VALUE);
  EXPECT_TRUE(is_served(request));
}

TEST_F(LargeResponseTest, ResponsesWithinTheDefaultLimitOfClientsAreNotPadded) {
  etcdserverpb::RangeRequest request = all();
  request.set_limit(270);
  const std::string bytes = raw("/etcdserverpb.KV/Range", request.SerializeAsString()).response;
  etcdserverpb::RangeResponse response;
  ASSERT_TRUE(response.ParseFromString(bytes));
  EXPECT_GT(bytes.size(), kWholeResponseBytesMax * 9 / 10);
  EXPECT_EQ(bytes.size(), response.ByteSizeLong());
}

TEST_F(LargeResponseTest, CompactedRevisionsAreRefused) {
  member_.apply(CompactOp{kKeys}, {});
  etcdserverpb::RangeRequest request = all();
  request.set_revision(kKeys - 1);
  EXPECT_EQ(refusal("/etcdserverpb.KV/Range", request).code, rpc::Code::kOutOfRange);
}

TEST_F(LargeResponseTest, EachOperationOfATransactionSeesTheEarlierOnes) {
  etcdserverpb::RangeRequest keys = all();
  keys.set_keys_only(true);
  const std::string before = expected(all());
  const std::string keys_before = expected(keys);
  etcdserverpb::TxnRequest txn;
  *txn.add_success()->mutable_request_range() = all();
  *txn.add_success()->mutable_request_range() = keys;
  EXPECT_TRUE(
      content(call<etcdserverpb::TxnResponse>("/etcdserverpb.KV/Txn", txn).responses(1).response_range()) ==
      keys_before);

  auto& overwrite = *txn.add_success()->mutable_request_put();
  overwrite.set_key("k1000");
  overwrite.set_prev_kv(true);
  auto& nested = *txn.add_success()->mutable_request_txn();
  auto& removal = *nested.add_success()->mutable_request_delete_range();
  removal.set_key("k1100");
  removal.set_range_end("l");
  removal.set_prev_kv(true);
  *nested.add_success()->mutable_request_range() = all();
  const auto response = call<etcdserverpb::TxnResponse>("/etcdserverpb.KV/Txn", txn);
  ASSERT_EQ(response.responses_size(), 4);
  EXPECT_TRUE(response.succeeded());
  EXPECT_TRUE(content(response.responses(0).response_range()) == before);
  EXPECT_TRUE(content(response.responses(1).response_range()) == keys_before);
  EXPECT_EQ(response.responses(2).response_put().prev_kv().value().size(), 30000U);
  const auto& inner = response.responses(3).response_txn();
  const auto& deleted = inner.responses(0).response_delete_range();
  EXPECT_EQ(deleted.deleted(), kKeys - 100);
  ASSERT_EQ(deleted.prev_kvs_size(), kKeys - 100);
  EXPECT_TRUE(deleted.prev_kvs(200).SerializeAsString() ==
              response.responses(0).response_range().kvs(300).SerializeAsString());
  EXPECT_EQ(deleted.header().revision(), response.header().revision());
  EXPECT_TRUE(content(inner.responses(1).response_range()) == expected(all()));
}

TEST_F(LargeResponseTest, ValuesThatDoNotFitIntoMemoryAreSortedByTheirEnds) {
  constexpr int kValues = 24;
  for (int i = 0; i < kValues; ++i)
    put("s" + std::to_string(10 + i), std::string(1 << 20, 'v') + std::to_string(10 + i * 7 % kValues));
  const auto sorted = member_.local_view().range(
      {.key = "s", .range_end = "t", .sort_target = SortTarget::kValue, .keys_only = true});
  ASSERT_EQ(std::ssize(sorted->kvs), kValues);
  for (int i = 0; i < kValues; ++i) EXPECT_EQ(sorted->kvs[i * 7 % kValues].key, "s" + std::to_string(10 + i));
}

}  // namespace
}  // namespace kv::api
