// Tests that a member whose peer URLs have changed reports them to the other members and updates the member
// table.
#include "libraft/cluster/peer_url_announcer.h"

#include <gtest/gtest.h>

#include "libraft/cluster/membership_manager.h"

namespace raft {
namespace {

using Urls = std::vector<std::string>;
using std::chrono::seconds;

constexpr PeerUrlAnnouncer::Clock::time_point kBegan{seconds(100)};

/// Member 1, a follower. Records what it is asked to do.
struct RecordingContext final : ClusterContext {
  NodeId self() const override { return NodeId(1); }
  std::vector<MemberInfo> members() const override { return table; }
  std::vector<NodeId> removed_members() const override { return {}; }
  Configuration configuration() const override { return {}; }
  bool inherits_urls() const override { return true; }
  std::string objection_to(const MemberChange&, const MemberInfo&) const override { return ""; }
  bool has_leader() const override { return true; }
  bool is_leader() const override { return false; }
  bool connected(NodeId) const override { return reaches_others; }
  void read(std::function<void(bool)> done) override { reads.push_back(std::move(done)); }
  void propose(const MemberChange& change, std::function<void()>) override { proposed.push_back(change); }
  void send_urls(NodeId to, const Urls& urls) override { sent.emplace_back(to, urls); }
  void report(LogLevel, std::string_view, const LogFields&) const override {}

  std::vector<MemberInfo> table;
  bool reaches_others = true;
  std::vector<std::function<void(bool)>> reads;
  std::vector<MemberChange> proposed;
  std::vector<std::pair<NodeId, Urls>> sent;
};

MemberChange update_to(const std::string& url) {
  return {MemberChange::Kind::kUpdate, {.id = NodeId(1), .peer_urls = {url}}};
}

TEST(MembershipManager, JudgesAChangeByTheConnectionsOfThisMoment) {
  RecordingContext context;
  for (const std::uint64_t id : {1, 2, 3}) context.table.push_back({.id = NodeId(id), .name = "started"});
  MembershipManager manager({}, NodeId(1), context);
  const MemberChange add{.member = {.id = NodeId(4)}};
  EXPECT_EQ(manager.check_change(add), std::nullopt) << "no tick has seen the connections yet";
  manager.on_tick(kBegan);
  context.reaches_others = false;
  EXPECT_EQ(manager.check_change(add), ChangeRefusal::kUnhealthy);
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
    for (const auto& done : std::exchange(context_.reads, {})) done(true);
  }

  RecordingContext context_;
  std::vector<std::pair<NodeId, Urls>> reported_urls_;
  int updated_count_ = 0;
  bool may_share_urls_ = true;
};

TEST_F(PeerUrlAnnouncerTest, NewUrlsAreSentToTheOthersAndUpdatedInTheMemberTableOnce) {
  PeerUrlAnnouncer announcer = make_announcer({.urls = {"new"}, .replaces = {{"old"}}});
  announcer.on_tick(kBegan);
  ASSERT_EQ(context_.sent.size(), 1U);
  EXPECT_EQ(context_.sent[0], std::pair(NodeId(2), (Urls{"new"})));
  EXPECT_TRUE(context_.proposed.empty()) << "the table may be behind";
  answer_reads();
  ASSERT_EQ(context_.proposed.size(), 1U);
  EXPECT_EQ(context_.proposed[0], update_to("new"));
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
  context_.reads.back()(false);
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
  EXPECT_EQ(context_.sent.back().second, (Urls{"by hand", "new"}));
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
  EXPECT_EQ(context_.proposed[0], update_to("old"));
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
    const Urls urls{url};
    announcer.on_urls(NodeId(2), urls);
    announcer.on_tick(now += seconds(1));
    answer_reads();
    return context_.proposed.size();
  };
  EXPECT_EQ(proposals_after_report("two", true), 0U);
  EXPECT_EQ(proposals_after_report("old", false), 0U);
  EXPECT_EQ(proposals_after_report("old", true), 1U);
}

TEST_F(PeerUrlAnnouncerTest, AfterASwapTheOthersAddressIsInUseBeforeItLeavesTheTable) {
  PeerUrlAnnouncer announcer = make_announcer({.urls = {"two"}, .replaces = {{"old"}}});
  announcer.on_tick(kBegan);
  announcer.on_urls(NodeId(2), {"old"});
  answer_reads();
  EXPECT_TRUE(context_.proposed.empty()) << "only this member's entry has the address of member 2";
  announcer.on_tick(kBegan + seconds(1));
  EXPECT_EQ(reported_urls_, (std::vector<std::pair<NodeId, Urls>>{{NodeId(2), {"old"}}}));
  answer_reads();
  EXPECT_EQ(context_.proposed, std::vector{update_to("two")});
}

TEST_F(PeerUrlAnnouncerTest, AMemberThatHasNotMovedOnlyUsesTheReportsOfUnreachableMembers) {
  PeerUrlAnnouncer announcer = make_announcer({});
  const Urls urls{"elsewhere"};
  announcer.on_urls(NodeId(2), urls);
  announcer.on_tick(kBegan);
  EXPECT_TRUE(reported_urls_.empty());
  context_.reaches_others = false;
  announcer.on_urls(NodeId(2), urls);
  announcer.on_tick(kBegan + seconds(1));
  EXPECT_EQ(reported_urls_, (std::vector<std::pair<NodeId, Urls>>{{NodeId(2), {"elsewhere"}}}));
  EXPECT_TRUE(context_.reads.empty()) << "it has nothing to announce itself";
}

}  // namespace
}  // namespace raft
