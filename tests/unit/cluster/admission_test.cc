#include "libraft/cluster/admission.h"

#include <gtest/gtest.h>

#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "libraft/cluster/member_list.h"

namespace raft {
namespace {

constexpr Admission::Time kSomeTime{std::chrono::seconds(100)};
constexpr NodeId kKeyed(2);
constexpr NodeId kKeyless(3);
constexpr NodeId kAddedLater(4);

/// The admission of member 1, in a store that needs a login.
class AdmissionTest : public ::testing::Test {
 protected:
  Admission& admission() {
    if (!admission_) {
      admission_.emplace(rules, AdmissionFacts{.needs_login = [this] { return needs_login; },
                                               .stores_keys = [this] { return stores_keys; },
                                               .members = [this] { return members; },
                                               .removed_members = [this] { return removed; },
                                               .configuration = [this] { return configuration; }});
    }
    return *admission_;
  }
  std::optional<RefusalCode> refusal_of(const PeerProof& peer) {
    return admission().check_peer(peer, kSomeTime).transform([](const Refusal& one) { return one.code; });
  }
  std::string objection_to(const MemberInfo& lost, const PeerProof& server) {
    return admission().check_replacement(lost, server, 7, kSomeTime);
  }

  AdmissionRules rules{.trusts_network = false,
                       .replace_command = [](const MemberInfo& one) { return "replace " + one.name; },
                       .trust_option = "--trust"};
  bool needs_login = true;
  bool stores_keys = true;
  std::vector<MemberInfo> members{{.id = NodeId(1), .name = "a", .peer_urls = {"http://a:1"}, .key = "A"},
                                  {.id = kKeyed, .name = "b", .peer_urls = {"http://b:1"}, .key = "B"},
                                  {.id = kKeyless, .peer_urls = {"http://c:1"}}};
  std::vector<NodeId> removed;
  Membership configuration;
  const MemberInfo added{.id = kAddedLater, .name = "d", .peer_urls = {"http://d:1"}, .key = "D"};

 private:
  std::optional<Admission> admission_;
};

TEST_F(AdmissionTest, AMemberNeedsItsOwnKeyEvenAtItsAddress) {
  EXPECT_EQ(refusal_of({.member = kKeyed, .key = "B"}), std::nullopt);
  EXPECT_TRUE(admission().waiting(kSomeTime).empty());
  for (const char* key : {"", "A", "other"})
    EXPECT_EQ(refusal_of({.member = kKeyed, .key = key, .is_at_address = true}), RefusalCode::kUnknownKey);
  EXPECT_TRUE(admission().check_peer({.member = kKeyed}, kSomeTime).value().reason.ends_with("replace b"));
  EXPECT_EQ(admission().waiting(kSomeTime), std::vector{kKeyed});
  EXPECT_TRUE(admission().waiting(kSomeTime + Admission::kWaitingTime).empty());
}

TEST_F(AdmissionTest, FormerMembersDoNotDisplaceTheFirstKeyOfACurrentOne) {
  members[2].name = "c";
  EXPECT_EQ(refusal_of({.member = kKeyless, .key = "C", .is_at_address = true}), std::nullopt);
  for (std::uint64_t id = 100; id < 100 + (2 * kMembersMax); ++id)
    admission().remember({{.id = NodeId(id), .key = "former"}});
  EXPECT_EQ(refusal_of({.member = kKeyless, .key = "other", .is_at_address = true}),
            RefusalCode::kUnknownKey);
}

TEST_F(AdmissionTest, ACertificateIsEnough) {
  EXPECT_EQ(refusal_of({.member = kKeyed, .has_certificate = true}), std::nullopt);
  EXPECT_EQ(objection_to(members[1], {.has_certificate = true}), "");
}

TEST_F(AdmissionTest, AMemberWithoutAKeyIsTheServerAtItsAddressUntilItHasPublishedOne) {
  EXPECT_EQ(refusal_of({.member = kKeyless, .key = "C"}), RefusalCode::kAddress);
  EXPECT_EQ(refusal_of({.member = kKeyless, .is_at_address = true}), RefusalCode::kUnknownKey);
  EXPECT_EQ(refusal_of({.member = kKeyless, .key = "C", .is_at_address = true}), std::nullopt);
  EXPECT_EQ(refusal_of({.member = kKeyless, .key = "C"}), std::nullopt);
  EXPECT_EQ(refusal_of({.member = kKeyless, .key = "other"}), RefusalCode::kAddress);
  members[2].key = "C";
  EXPECT_EQ(refusal_of({.member = kKeyless, .key = "other", .is_at_address = true}),
            RefusalCode::kUnknownKey);
}

TEST_F(AdmissionTest, OnlyTheKeyOfAMemberThatHasRunReplacesIt) {
  EXPECT_EQ(objection_to(members[1], {.key = "B"}), "");
  EXPECT_TRUE(objection_to(members[1], {.key = "A"}).ends_with("replace b"));
  EXPECT_EQ(admission().waiting(kSomeTime), std::vector{kKeyed});
  members[2].name = "c";
  EXPECT_NE(objection_to(members[2], {}), "");
}

TEST_F(AdmissionTest, OnlyTheServerAtItsAddressReplacesAMemberThatHasNeverRun) {
  EXPECT_NE(objection_to(members[2], {}), "");
  EXPECT_EQ(admission().take_members_to_ask(), std::set{kKeyless});
  admission().found_at_address(kKeyless, 8);
  EXPECT_NE(objection_to(members[2], {}), "");
  admission().found_at_address(kKeyless, 7);
  EXPECT_EQ(objection_to(members[2], {}), "");
}

TEST_F(AdmissionTest, AMemberThatHasRunKeepsItsFirstKey) {
  members[2].name = "c";
  EXPECT_EQ(refusal_of({.member = kKeyless, .key = "C", .is_at_address = true}), std::nullopt);
  EXPECT_EQ(refusal_of({.member = kKeyless, .key = "other", .is_at_address = true}),
            RefusalCode::kUnknownKey);
}

TEST_F(AdmissionTest, AMemberWithoutAStateChecksTheKeysInTheFirstListOfAClosedCluster) {
  const std::vector<MemberInfo> listed = std::exchange(members, {});
  needs_login = stores_keys = false;
  EXPECT_TRUE(admission().learn({.key = "other"}, "http://c:1", {added}, false));
  EXPECT_EQ(refusal_of({.member = kKeyed}), std::nullopt);
  EXPECT_TRUE(admission().learn({.key = "B"}, "http://b:1", listed, true));
  EXPECT_FALSE(admission().learn({.key = "other"}, "http://c:1", {added}, true));
  EXPECT_EQ(refusal_of({.member = kKeyed, .key = "B"}), std::nullopt);
  EXPECT_EQ(refusal_of({.member = kKeyed}), RefusalCode::kUnknownKey);
  EXPECT_EQ(refusal_of({.member = kAddedLater, .key = "D"}), RefusalCode::kUnknownMember);
}

TEST_F(AdmissionTest, BeforeAnUpgradeIsConfirmedOnlyReplacementsAreChecked) {
  stores_keys = false;
  members[1].key.clear();
  EXPECT_EQ(refusal_of({.member = kKeyed}), std::nullopt);
  EXPECT_NE(objection_to(members[1], {}), "");
}

TEST_F(AdmissionTest, AStoreWithoutALoginAdmitsEverybodyUntilItGetsOne) {
  needs_login = false;
  EXPECT_EQ(refusal_of({.member = kAddedLater}), std::nullopt);
  EXPECT_EQ(objection_to(members[1], {}), "");
  EXPECT_EQ(refusal_of({.member = kKeyless, .key = "C", .is_at_address = true}), std::nullopt);
  needs_login = true;
  EXPECT_EQ(refusal_of({.member = kAddedLater}), RefusalCode::kUnknownMember);
  EXPECT_EQ(refusal_of({.member = kKeyless, .key = "C"}), std::nullopt);
}

TEST_F(AdmissionTest, ClientCertificatesCloseAStoreToo) {
  needs_login = false;
  rules.needs_certificate = true;
  EXPECT_EQ(refusal_of({.member = kKeyed}), RefusalCode::kUnknownKey);
}

TEST_F(AdmissionTest, ATrustedNetworkAdmitsEverybody) {
  rules.trusts_network = true;
  EXPECT_EQ(refusal_of({.member = kKeyed}), std::nullopt);
  EXPECT_EQ(objection_to(members[1], {}), "");
}

TEST_F(AdmissionTest, LoopbackIsTrustedOnlyIfAllMembersAreThere) {
  rules.listens_locally = true;
  members[0].peer_urls = members[1].peer_urls = {"http://127.0.0.1:1"};
  EXPECT_NE(objection_to(members[1], {}), "");
  members[2].peer_urls = {"http://localhost:1"};
  EXPECT_EQ(objection_to(members[1], {}), "");
}

TEST_F(AdmissionTest, KeysAreLearnedFromMembersOnly) {
  for (const char* key : {"", "other"}) EXPECT_FALSE(admission().learn({.key = key}, "http://b:1", {added}));
  needs_login = false;
  EXPECT_TRUE(admission().learn({.key = "other"}, "http://b:1", {added})) << "only the addresses are used";
  needs_login = true;
  EXPECT_EQ(refusal_of({.member = kAddedLater, .key = "D"}), RefusalCode::kUnknownMember);
  EXPECT_TRUE(admission().learn({.key = "B"}, "http://b:1", {added}));
  EXPECT_EQ(refusal_of({.member = kAddedLater, .key = "D"}), std::nullopt);
  EXPECT_EQ(refusal_of({.member = kAddedLater, .key = "other", .is_at_address = true}),
            RefusalCode::kUnknownKey);
  removed = {kAddedLater};
  EXPECT_EQ(refusal_of({.member = kAddedLater, .key = "D"}), RefusalCode::kUnknownMember);
  EXPECT_FALSE(admission().learn({.key = "D"}, "http://d:1", {added}));
}

TEST_F(AdmissionTest, AnOutdatedListDoesNotTakeAKeyAway) {
  ASSERT_TRUE(admission().learn({.key = "B"}, "http://b:1", {added}));
  ASSERT_TRUE(admission().learn({.key = "B"}, "http://b:1", {{.id = kKeyed}, {.id = kAddedLater}}));
  for (const NodeId id : {kKeyed, kAddedLater})
    EXPECT_EQ(refusal_of({.member = id, .key = "other", .is_at_address = true}), RefusalCode::kUnknownKey);
}

TEST_F(AdmissionTest, ARemovedMemberKeepsItsKeyWhileItsVoteIsNeeded) {
  admission().remember(members);
  members.erase(members.begin() + 1);
  configuration.voters = removed = {kKeyed};
  EXPECT_EQ(refusal_of({.member = kKeyed, .key = "other", .is_at_address = true}), RefusalCode::kUnknownKey);
  EXPECT_EQ(refusal_of({.member = kKeyed, .key = "B"}), std::nullopt);
}

TEST(SignedMemberList, ProvesItsKeyOnlyForItsOwnRequestAndContent) {
  const MemberKey key = MemberKey::from_secret(std::string(kMemberKeyBytes, 's')).value();
  const std::string response = sign_member_list(key, 7, true, "list");
  EXPECT_EQ(verify_member_list(7, response).key, key.public_key());
  EXPECT_EQ(verify_member_list(7, response).list, "list");
  EXPECT_TRUE(verify_member_list(7, response).is_closed);
  EXPECT_EQ(verify_member_list(8, response).key, "");
  EXPECT_EQ(verify_member_list(7, response + "s").key, "");
  EXPECT_EQ(verify_member_list(7, "\x01plain").list, "\x01plain");
}

}  // namespace
}  // namespace raft
