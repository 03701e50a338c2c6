// Tests that a member whose peer URLs have changed reports them to the other members and updates the member
// table.
#include "libkv/server/membership/peer_url_announcer.h"

#include <gtest/gtest.h>

#include "libkv/server/component_message.h"
#include "tests/unit/server/fake_member_context.h"

namespace kv {
namespace {

using raft::NodeId;
using Urls = std::vector<std::string>;
using std::chrono::seconds;

constexpr MemberComponent::Clock::time_point kBegan{seconds(100)};

std::string message_with(const Urls& urls) {
  return encode_component_message(
      {.kind = ComponentMessageKind::kPeerUrls, .body = encode_peer_urls_message(urls)});
}

/// This is member 1, whose URL in the member table is "old". There is also a member 2.
class PeerUrlAnnouncerTest : public ::testing::Test {
 protected:
  PeerUrlAnnouncerTest() {
    context_.table = {{.id = NodeId(1), .peer_urls = {"old"}}, {.id = NodeId(2), .peer_urls = {"two"}}};
  }
  PeerUrlAnnouncer make_announcer(OwnPeerUrls own) {
    return {std::move(own),
            context_,
            {.urls_reported = [this](NodeId member,
                                     const Urls& urls) { reported_urls_.emplace_back(member, urls); },
             .updated = [this] { ++updated_count_; },
             .peers = [this] { return context_.table; },
             .may_share_urls = [this] { return may_share_urls_; }}};
  }
  /// Completes the waiting linearizable reads.
  void answer_reads() {
    for (const ReadDone& done : std::exchange(context_.reads, {})) done(ReadView(nullptr));
  }

  testing::FakeMemberContext context_{NodeId(1)};
  std::vector<std::pair<NodeId, Urls>> reported_urls_;
  int updated_count_ = 0;
  bool may_share_urls_ = true;
};

TEST_F(PeerUrlAnnouncerTest, NewUrlsAreSentToTheOthersAndUpdatedInTheMemberTableOnce) {
  PeerUrlAnnouncer announcer = make_announcer({.urls = {"new"}, .replaces = {{"old"}}});
  announcer.on_tick(kBegan);
  ASSERT_EQ(context_.sent.size(), 1U);
  EXPECT_EQ(context_.sent[0], std::pair(NodeId(2), message_with({"new"})));
  EXPECT_TRUE(context_.proposed.empty()) << "the table may be behind";
  answer_reads();
  ASSERT_EQ(context_.proposed.size(), 1U);
  EXPECT_EQ(std::get<UpdateMemberOp>(context_.proposed[0]), (UpdateMemberOp{NodeId(1), {"new"}}));
  EXPECT_EQ(updated_count_, 0) << "it may be lost";
  context_.table[0].peer_urls = {"new"};
  announcer.on_tick(kBegan + seconds(1));
  answer_reads();
  announcer.on_tick(kBegan + seconds(2));
  EXPECT_TRUE(context_.reads.empty());
  EXPECT_EQ(context_.proposed.size(), 1U);
  EXPECT_EQ(updated_count_, 1);
}

TEST_F(PeerUrlAnnouncerTest, ALostProposalIsRepeated) {
  PeerUrlAnnouncer announcer = make_announcer({.urls = {"new"}, .replaces = {{"old"}}});
  announcer.on_tick(kBegan);
  context_.reads.back()(std::unexpected(RequestFailure{ServerError::kTimeout, Stage::kQueued}));
  context_.reads.clear();
  for (int again = 1; again < 3; ++again) {
    announcer.on_tick(kBegan + seconds(again));
    answer_reads();
  }
  EXPECT_EQ(context_.proposed.size(), 2U);
}

TEST_F(PeerUrlAnnouncerTest, UrlsThatAnAdministratorHasSetAreKept) {
  PeerUrlAnnouncer announcer = make_announcer({.urls = {"new"}, .replaces = {{"old"}}});
  announcer.on_tick(kBegan);
  context_.table[0].peer_urls = {"by hand"};
  answer_reads();
  EXPECT_TRUE(context_.proposed.empty());
  EXPECT_EQ(updated_count_, 1);
  announcer.on_tick(kBegan + seconds(1));
  EXPECT_EQ(context_.sent.back().second, message_with({"by hand", "new"}));
}

TEST_F(PeerUrlAnnouncerTest, UrlsThatACopyHasAnnouncedAreTakenBack) {
  PeerUrlAnnouncer announcer = make_announcer({.urls = {"old"}, .replaces = {}});
  context_.table[0].peer_urls = {"elsewhere"};
  announcer.on_tick(kBegan);
  EXPECT_TRUE(context_.reads.empty()) << "they are from an administrator";
  context_.table[0].has_announced_urls = true;
  announcer.on_tick(kBegan + seconds(1));
  answer_reads();
  ASSERT_EQ(context_.proposed.size(), 1U);
  EXPECT_EQ(std::get<UpdateMemberOp>(context_.proposed[0]), (UpdateMemberOp{NodeId(1), {"old"}}));
}

TEST_F(PeerUrlAnnouncerTest, WaitsWhileAnotherMemberUsesTheUrls) {
  PeerUrlAnnouncer announcer = make_announcer({.urls = {"two"}, .replaces = {{"old"}}});
  announcer.on_tick(kBegan);
  answer_reads();
  EXPECT_TRUE(context_.proposed.empty());
  context_.table[1].peer_urls = {"elsewhere"};
  announcer.on_tick(kBegan + seconds(1));
  answer_reads();
  EXPECT_EQ(context_.proposed.size(), 1U);
}

TEST_F(PeerUrlAnnouncerTest, TakesTheUrlsOfAMemberThatHasMovedAwayOnceAllSupportThis) {
  PeerUrlAnnouncer announcer = make_announcer({.urls = {"two"}, .replaces = {{"old"}}});
  auto now = kBegan;
  const auto proposals_after_report = [&](const std::string& url, bool may_share) {
    may_share_urls_ = may_share;
    const std::string body = encode_peer_urls_message({url});
    announcer.on_message(NodeId(2), {.kind = ComponentMessageKind::kPeerUrls, .body = body});
    announcer.on_tick(now += seconds(1));
    answer_reads();
    return context_.proposed.size();
  };
  EXPECT_EQ(proposals_after_report("two", true), 0U);
  EXPECT_EQ(proposals_after_report("old", false), 0U);
  EXPECT_EQ(proposals_after_report("old", true), 1U);
}

TEST_F(PeerUrlAnnouncerTest, ReportedUrlsAreOnlyUsedForUnreachableMembers) {
  PeerUrlAnnouncer announcer = make_announcer({});
  const std::string body = encode_peer_urls_message({"elsewhere"});
  announcer.on_message(NodeId(2), {.kind = ComponentMessageKind::kPeerUrls, .body = body});
  announcer.on_tick(kBegan);
  EXPECT_TRUE(reported_urls_.empty());
  context_.reaches_others = false;
  announcer.on_message(NodeId(2), {.kind = ComponentMessageKind::kPeerUrls, .body = body});
  announcer.on_tick(kBegan + seconds(1));
  EXPECT_EQ(reported_urls_, (std::vector<std::pair<NodeId, Urls>>{{NodeId(2), {"elsewhere"}}}));
  EXPECT_TRUE(context_.reads.empty()) << "it has nothing to announce itself";
}

TEST(PeerUrlsMessage, EncodesTheUrlsExampleInFormatMdAndRejectsOtherBytes) {
  const std::string bytes = encode_component_message(
      {.kind = ComponentMessageKind::kPeerUrls, .body = encode_peer_urls_message({"http://b:1"})});
  EXPECT_EQ(bytes, std::string("\x01\x06\x01\x0ahttp://b:1"));
  const auto decoded = [](const std::string& body) {
    return decode_peer_urls_message({.kind = ComponentMessageKind::kPeerUrls, .body = body});
  };
  EXPECT_EQ(decoded(bytes.substr(2)), Urls{"http://b:1"});
  for (std::size_t size = 2; size < bytes.size(); ++size) EXPECT_FALSE(decoded(bytes.substr(2, size - 2)));
  EXPECT_FALSE(decoded(bytes.substr(2) + "x"));
  EXPECT_FALSE(decoded(std::string(1, '\0')));
  EXPECT_FALSE(decoded(encode_peer_urls_message({std::string(kPeerUrlBytesMax + 1, 'a')})));
  EXPECT_FALSE(decoded(encode_peer_urls_message({"http://b:1\nevent=forged"})));
  EXPECT_EQ(decoded(encode_peer_urls_message(Urls(100, "u")))->size(), kPeerUrlsMax);
}

}  // namespace
}  // namespace kv
