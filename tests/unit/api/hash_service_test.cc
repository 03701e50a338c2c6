// Tests the methods Hash and HashKV of the Maintenance service (ETCD_API.md#hashkv).
#include <atomic>

#include "libkv/api/call/services.h"
#include "libraft/base/waiting.h"
#include "tests/unit/api/services_fixture.h"

namespace kv::api {
namespace {

using etcdserverpb::HashKVRequest;
using etcdserverpb::HashKVResponse;

constexpr const char* kHashKv = "/etcdserverpb.Maintenance/HashKV";

class Hash : public ServicesTest {
 protected:
  HashKVResponse hash_kv(std::int64_t revision = 0) {
    HashKVRequest request;
    request.set_revision(revision);
    return call<HashKVResponse>(kHashKv, request);
  }
};

TEST_F(Hash, ReturnsTheHashAndItsRevisions) {
  put("foo", "bar");
  put("foo", "bar1");
  const HashKVResponse now = hash_kv();
  EXPECT_EQ(now.hash(), 3324146857U) << "the hash that etcd returns for this history";
  EXPECT_EQ(now.compact_revision(), -1);
  EXPECT_EQ(now.hash_revision(), 3);
  EXPECT_EQ(now.header().revision(), 3);
  const HashKVResponse before = hash_kv(2);
  EXPECT_EQ(before.hash(), 3305255506U);
  EXPECT_EQ(before.hash_revision(), 2);
  EXPECT_EQ(before.header().revision(), 3);
}

TEST_F(Hash, FailsForAFutureRevision) {
  HashKVRequest request;
  request.set_revision(9);
  EXPECT_EQ(
      refusal(kHashKv, request),
      (rpc::Status{rpc::Code::kOutOfRange, "etcdserver: mvcc: required revision is a future revision"}));
}

TEST_F(Hash, MethodHashReturnsTheHashOfTheHistory) {
  put("foo", "bar");
  const auto all =
      call<etcdserverpb::HashResponse>("/etcdserverpb.Maintenance/Hash", etcdserverpb::HashRequest());
  EXPECT_EQ(all.hash(), hash_kv().hash());
  EXPECT_EQ(all.header().revision(), 2);
}

TEST_F(Hash, ManyRequestsWaitForTheirTurn) {
  constexpr int kCalls = 200;
  put("foo", std::string(100000, 'v'));
  raft::Latch answered(kCalls);
  for (int i = 0; i < kCalls; ++i) {
    channel_->unary(kHashKv, "", {.timeout = raft::testing::kWaitLimit}, [&](const rpc::UnaryResult& result) {
      EXPECT_EQ(result.status, rpc::Status{});
      answered.count_down();
    });
  }
  answered.wait();
}

TEST(LongReads, StopInTheDestructor) {
  raft::Latch running(1);
  std::atomic<int> ran = 0;
  {
    SharedState state;
    const auto read = [&](const std::stop_token& stop) {
      if (ran++ == 0) running.count_down();
      while (!stop.stop_requested()) std::this_thread::yield();
    };
    state.long_reads.add({.run = read});
    running.wait();
    state.long_reads.add({.run = read});
  }
  EXPECT_EQ(ran, 1);
}

}  // namespace
}  // namespace kv::api
