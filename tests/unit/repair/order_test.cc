// How a running member with a damaged state asks the others for checks, in virtual time.
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "libraft/base/units.h"
#include "libraft/cluster/member_list.h"
#include "libraft/cluster/peer_requests.h"
#include "libraft/lifecycle/participant.h"
#include "libraft/lifecycle/repairs.h"
#include "libraft/node/node_directory.h"
#include "tests/support/temporary_directory.h"

namespace raft::order_test {
namespace {

using std::chrono::milliseconds;
using Time = std::chrono::steady_clock::time_point;

constexpr Identity kDamaged{.cluster = 7, .member = 1};

struct Responder {
  milliseconds delay{1};  ///< it is silent if this exceeds the timeout
  bool completes_check = true;
};

/// The port of each member is its ID.
struct FakeCluster {
  Time now;
  MemberCodec codec;
  PeerReport report;
  std::map<std::uint16_t, Responder> others{{2, {}}, {3, {}}};
  std::set<std::string> check_requests;
};

class FakeClient final : public MemberListClient {
 public:
  explicit FakeClient(FakeCluster& cluster) : cluster_(cluster) {}

  void request(const Endpoint& endpoint, const std::string& body, milliseconds timeout, Done done) override {
    const milliseconds delay = cluster_.others.at(endpoint.port).delay;
    Result<std::string> response = fail(ErrorCode::kUnavailable, "peer", "no response");
    if (delay < timeout) response = respond(endpoint.port, body);
    due_.emplace(cluster_.now + std::min(delay, timeout), std::bind_front(std::move(done), response));
  }
  void run_until(Time time) override {
    cluster_.now = std::max(cluster_.now, due_.empty() ? time : std::min(time, due_.begin()->first));
    if (!due_.empty() && due_.begin()->first <= cluster_.now) due_.extract(due_.begin()).mapped()();
  }
  void wake() override {}

 private:
  std::string respond(std::uint16_t id, const std::string& body) {
    cluster_.report.identity.member = id;
    if (decode_request(body).kind == PeerRequest::kReport)
      return encode_peer_report(cluster_.codec, cluster_.report);
    cluster_.check_requests.insert(body);
    if (!cluster_.others.at(id).completes_check) return response_tag(PeerRequest::kCheck);
    return encode_member_list(cluster_.codec, kDamaged.cluster, cluster_.report.members);
  }

  FakeCluster& cluster_;
  std::multimap<Time, std::function<void()>> due_;
};

class RepairOrder : public ::testing::Test {
 protected:
  RepairOrder() {
    cluster_.codec.encode = [](const MemberInfo& member) {
      return std::pair(std::to_string(member.id.value()), member.peer_urls.front());
    };
    cluster_.codec.decode = [](std::string_view key, std::string_view value) -> Result<MemberInfo> {
      return MemberInfo{.id = NodeId(parse_number<std::uint64_t>(key).value_or(0)),
                        .peer_urls = {std::string(value)}};
    };
    PeerReport& report = cluster_.report;
    report.identity = kDamaged;
    report.files = {.has_sound_log = true, .sound_state = Index(50)};
    for (std::uint64_t id = 1; id <= 3; ++id) {
      report.configuration.voters.emplace_back(id);
      report.members.push_back({.id = NodeId(id), .peer_urls = {"http://m:" + std::to_string(id)}});
    }
    config_.now = [this] { return cluster_.now; };
    config_.sleep = [this](milliseconds time) { cluster_.now += time; };
    config_.member_list_client = [this](const auto& /*tls*/) {
      return std::make_unique<FakeClient>(cluster_);
    };
    config_.directory = std::make_shared<NodeDirectory>(root_.path(), kDamaged, nullptr);
    config_.is_own = [](const MemberInfo& member) { return member.id.value() == kDamaged.member; };
    config_.codec = cluster_.codec;
    EXPECT_TRUE(claim_directory(*config_.directory, kDamaged));
  }

  Result<void> order() {
    return order_repair(config_, {.damage = {}, .peer_urls = {"http://m:2", "http://m:3"}, .check_nonce = 5},
                        [](LogLevel, std::string_view) {});
  }
  bool waits() {
    const auto ordered = order();
    return !ordered && ordered.error().code == ErrorCode::kTimeout;
  }

  const testing::TemporaryDirectory root_;
  FakeCluster cluster_;
  ClusterConfig config_;
};

TEST_F(RepairOrder, ADistantMemberCountsIfTheNearestNeverCompletesItsCheck) {
  cluster_.others[2].completes_check = false;
  cluster_.others[3].delay = milliseconds(3000);
  EXPECT_TRUE(order());
}

TEST_F(RepairOrder, ASilentMemberCausesNoDelay) {
  cluster_.others[2].delay = std::chrono::hours(1);
  EXPECT_TRUE(order());
  EXPECT_TRUE(cluster_.now < Time() + milliseconds(100));
}

TEST_F(RepairOrder, TheRequestStaysTheSameHoweverLongTheChecksTake) {
  cluster_.others[2].completes_check = cluster_.others[3].completes_check = false;
  ASSERT_TRUE(waits());
  cluster_.now += std::chrono::hours(3);
  ASSERT_TRUE(waits());
  EXPECT_EQ(cluster_.check_requests.size(), 1U);
}

}  // namespace
}  // namespace raft::order_test
