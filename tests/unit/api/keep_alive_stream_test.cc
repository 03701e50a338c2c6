#include <gtest/gtest.h>

#include <atomic>
#include <future>

#include "tests/unit/api/services_fixture.h"

namespace kv::api {
namespace {

class KeepAliveStreamTest : public ServicesTest {
 protected:
  struct Renewals {
    std::shared_ptr<rpc::ClientStream> stream;
    std::atomic<int> answers = 0;
    std::promise<rpc::Status> done;

    rpc::Status status() {
      auto ended = done.get_future();
      if (ended.wait_for(raft::testing::kWaitLimit) == std::future_status::ready) return ended.get();
      return {rpc::Code::kUnknown, "the stream is still open"};
    }
  };

  std::shared_ptr<Renewals> renew(int count, rpc::Metadata metadata = {}) {
    auto renewals = std::make_shared<Renewals>();
    renewals->stream = channel_->stream(
        "/etcdserverpb.Lease/LeaseKeepAlive", {.metadata = std::move(metadata)},
        {.on_message = [renewals](const std::string&) { ++renewals->answers; },
         .on_done = [renewals](rpc::Status status) { renewals->done.set_value(std::move(status)); }});
    all_.push_back(renewals);
    for (int i = 0; i < count; ++i) renewals->stream->send("\x08\x07");
    return renewals;
  }
  /// Other calls of the connection are served meanwhile.
  bool await_held(std::size_t count) {
    const auto limit = std::chrono::steady_clock::now() + raft::testing::kWaitLimit;
    while (member_.held_renewals() < count && std::chrono::steady_clock::now() < limit) put("k", "v");
    put("k", "v");
    return member_.held_renewals() == count;
  }
  void TearDown() override {
    member_.hold_renewals(false);
    for (const auto& renewals : all_) renewals->stream.reset();
  }

 private:
  std::vector<std::shared_ptr<Renewals>> all_;
};

TEST_F(KeepAliveStreamTest, RenewalsBeyondTheLimitWaitInsteadOfEndingTheStream) {
  member_.hold_renewals(true);
  const auto renewals = renew(10000);
  renewals->stream->half_close();
  EXPECT_TRUE(await_held(4096));
  member_.hold_renewals(false);
  EXPECT_EQ(renewals->status(), rpc::Status{});
  EXPECT_EQ(renewals->answers, 10000);
}

TEST_F(KeepAliveStreamTest, OnlyStreamsThatRequireALeaderEndWhenAnElectionFindsNone) {
  member_.hold_renewals(true);
  const auto requiring = renew(1, {{"hasleader", "true"}});
  const auto patient = renew(1);
  ASSERT_TRUE(await_held(2));
  const auto now = std::chrono::steady_clock::now();
  member_.election.begin_election(now);
  member_.election.end_election();
  member_.election.on_tick(now + std::chrono::seconds(1));
  requiring->stream->send("\x08\x07");
  ASSERT_TRUE(await_held(3)) << "a quick election ends no stream";

  member_.election.begin_election(now);
  member_.election.on_tick(now + std::chrono::seconds(1));
  EXPECT_EQ(requiring->status(), (rpc::Status{rpc::Code::kUnavailable, "etcdserver: no leader"}));
  member_.hold_renewals(false);
  patient->stream->half_close();
  EXPECT_EQ(patient->status(), rpc::Status{});
  EXPECT_EQ(patient->answers, 1);
}

}  // namespace
}  // namespace kv::api
