// The requests of the peer port, and how a member waits for their responses, in virtual time.
#include "libraft/cluster/peer_poll.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "libraft/cluster/peer_requests.h"

namespace raft::poll_test {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using Time = PeerPoll::Clock::time_point;

TEST(PeerRequests, HaveTheBytesThatOtherReleasesExpect) {
  const std::string nonce("\x09\0\0\0\0\0\0\0", 8);
  EXPECT_EQ(encode_request(PeerRequest::kMembers), "");
  EXPECT_EQ(encode_request(PeerRequest::kBootstrap, std::string(32, 'x')), "\x01" + std::string(32, 'x'));
  EXPECT_EQ(encode_request(PeerRequest::kJoin, 9), "\x03" + nonce);
  EXPECT_EQ(encode_request(PeerRequest::kFormats), "\x04");
  EXPECT_EQ(encode_request(PeerRequest::kReport), "\x05");
  EXPECT_EQ(encode_request(PeerRequest::kCheck, 9), "\x06" + nonce);
  EXPECT_EQ(encode_request(PeerRequest::kRestore), "\x07");
  EXPECT_EQ(encode_request(PeerRequest::kSignedMembers, 9), "\x08" + nonce);
  EXPECT_EQ(decode_request("\x06" + nonce).nonce(), 9U);
}

TEST(PeerRequests, OneThatIsUnknownOrMalformedAsksForTheMembers) {
  for (const char* bytes : {"\x08", "\x03short", "\x05more", "access"})
    EXPECT_EQ(decode_request(bytes).kind, PeerRequest::kMembers) << bytes;
}

/// A server responds with the request, after as many milliseconds as its port says. Port 1 refuses.
class EchoClient final : public MemberListClient {
 public:
  EchoClient(Time& now, std::vector<int>& asked) : now_(now), asked_(asked) {}

  void request(const Endpoint& endpoint, const std::string& body, milliseconds /*timeout*/,
               Done done) override {
    asked_.push_back(endpoint.port);
    Result<std::string> response = body;
    if (endpoint.port == 1) response = fail(ErrorCode::kUnavailable, "peer", "refuses");
    due_.emplace(now_ + milliseconds(endpoint.port), std::bind_front(std::move(done), response));
  }
  void run_until(Time time) override {
    now_ = std::max(now_, due_.empty() ? time : std::min(time, due_.begin()->first));
    if (!due_.empty() && due_.begin()->first <= now_) due_.extract(due_.begin()).mapped()();
  }
  void wake() override {}

 private:
  Time& now_;
  std::vector<int>& asked_;
  std::multimap<Time, std::function<void()>> due_;
};

class PeerPollTest : public ::testing::Test {
 protected:
  PeerPollTest() {
    config_.now = [this] { return now_; };
    config_.member_list_client = [this](const auto& /*tls*/) {
      return std::make_unique<EchoClient>(now_, asked_);
    };
    EXPECT_TRUE(poll_.open());
  }

  PeerPoll::Response await_response() {
    for (;;) {
      if (auto response = poll_.next(seconds(1))) return std::move(*response);
    }
  }

  Time now_;
  std::vector<int> asked_;
  std::string request_ = "first";
  ClusterConfig config_;
  PeerPoll poll_{config_, [this](const std::string& /*peer*/) { return request_; }};
};

TEST_F(PeerPollTest, ASlowPeerDoesNotDelayAnother) {
  ASSERT_TRUE(poll_.ask({"http://a:3000", "http://b:20"}));
  EXPECT_EQ(await_response().peer, "http://b:20");
  EXPECT_TRUE(now_ == Time() + milliseconds(20));
  EXPECT_FALSE(poll_.is_done());
  EXPECT_EQ(await_response().peer, "http://a:3000");
  EXPECT_TRUE(poll_.is_done());
}

TEST_F(PeerPollTest, APeerIsAskedAgainOnlyAfterItsResponse) {
  poll_.add("a", parse_urls("http://a:3000").value());
  EXPECT_FALSE(poll_.next(seconds(1)));
  request_ = "second";
  poll_.ask_again("a", now_);
  EXPECT_EQ(await_response().bytes.value(), "first");
  EXPECT_EQ(asked_.size(), 1U);
  request_ = "third";
  EXPECT_EQ(await_response().bytes.value(), "third");
}

TEST_F(PeerPollTest, APeerIsAskedAtTheUrlThatWorks) {
  poll_.add("a", parse_urls("http://a:1,http://a:2").value());
  for (int i = 0; i < 3; ++i) poll_.ask_again(await_response().peer, now_);
  poll_.try_next_url("a");
  await_response();
  EXPECT_EQ(asked_, (std::vector{1, 2, 2, 1}));
}

TEST_F(PeerPollTest, AnInvalidUrlDoesNotKeepTheOthersFromBeingAsked) {
  EXPECT_TRUE(ask_peers(config_, {"no url", "http://a:2"}, "",
                        [](const PeerPoll::Response& response) { return response.bytes.has_value(); }));
}

TEST_F(PeerPollTest, AWaitLogsItsReasonWhenItChangesAndEveryTenSeconds) {
  std::stop_source stop;
  std::vector<long> logged_at;
  const auto second = [this] { return now_.time_since_epoch() / seconds(1); };
  const PeerPoll::Wait steps{.is_over = [] { return Result<bool>(false); },
                             .on_response = nullptr,
                             .reason = [&] { return std::string(second() < 5 ? "one" : "another"); },
                             .interval = milliseconds(100),
                             .quiet_time = seconds(2)};
  const auto waiting = [&](const std::string& /*reason*/) {
    if (second() == 20) stop.request_stop();
  };
  const auto waited = poll_.wait(
      steps, waiting, [&](LogLevel, std::string_view) { logged_at.push_back(second()); }, stop.get_token());
  ASSERT_FALSE(waited);
  EXPECT_EQ(waited.error().code, ErrorCode::kCancelled);
  EXPECT_EQ(logged_at, (std::vector<long>{2, 5, 15}));
}

}  // namespace
}  // namespace raft::poll_test
