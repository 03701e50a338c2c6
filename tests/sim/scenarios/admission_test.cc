// Strangers run at the addresses of members, in a store whose clients need certificates. They must get no
// data and no vote, while the members themselves need no administrator.
#include <functional>
#include <map>
#include <string>

#include "libraft/directory/names.h"
#include "libraft/membership/reconfiguration.h"
#include "tests/sim/cluster/server.h"
#include "tests/sim/scenarios/scenario.h"

namespace sim {
namespace {

using raft::NodeId;

void expect_soon(Scenario& s, const std::string& what, const std::function<bool()>& condition) {
  if (!s.cluster().run_until(60 * kSecond, condition)) s.cluster().fail("it does not happen that " + what);
}

bool knows_all_keys(const Node* member) {
  const std::vector<kv::MemberInfo> table = member->machine().members();
  return !table.empty() && std::ranges::none_of(table, &std::string::empty, &kv::MemberInfo::key);
}

void await_keys(Scenario& s) {
  expect_soon(s, "all members know all keys", [&] {
    return s.cluster().leader() != nullptr && std::ranges::all_of(s.cluster().running(), knows_all_keys);
  });
}

template <class Script>
void for_closed_clusters(Script script) {
  for_seeds_with(
      [](SimOptions& options) {
        options.founding = options.needs_certificates = true;
        options.trusts_network = false;
      },
      [&](Scenario& s) {
        expect_soon(s, "all members run", [&] { return s.cluster().running().size() == 3; });
        s.put_to_leader(3);
        await_keys(s);
        if (!s.cluster().failed()) script(s);
      });
}

/// Stops the member and deletes its private key, so that it becomes a stranger with the member's ID and data.
/// Returns a function that undoes this.
std::function<void()> take_key(Node& member) {
  if (member.running()) member.crash(false);
  auto files = member.host().disk().image();
  const auto file =
      std::ranges::find_if(files, [](const auto& one) { return one.first.ends_with(raft::kMemberKeyFile); });
  const auto key = *file;
  files.erase(file);
  member.host().disk().restore(files);
  return [&member, key] {
    if (member.running()) member.crash(false);
    auto present = member.host().disk().image();
    present[key.first] = key.second;
    member.host().disk().restore(present);
  };
}

bool is_reported_as_waiting(Scenario& s, NodeId member) {
  Server& host = s.leader().host();
  host.clock().activate();
  return raft::is_in(host.participant()->server().status().not_admitted, member);
}

TEST(Stranger, WithAnEmptyDiskWaitsForAnAdministrator) {
  for_closed_clusters([](Scenario& s) {
    const NodeId lost = s.follower().self();
    const kv::MemberInfo row = *raft::find_member(s.leader().machine().members(), lost);
    ASSERT_TRUE(s.cluster().servers().empty_disk(lost));
    s.cluster().run_for(30 * kSecond);
    ASSERT_EQ(s.cluster().running().size(), 2U);
    ASSERT_EQ(s.leader().machine().members().size(), 3U);
    EXPECT_TRUE(is_reported_as_waiting(s, lost));

    const kv::MemberInfo successor{
        .id = s.cluster().next_id(), .peer_urls = row.peer_urls, .learner = true, .replaces = lost};
    s.cluster().clients().write(s.leader(), kv::AddMemberOp{.member = successor}, 5 * kSecond);
    s.await_voter(successor.id);
    await_keys(s);
  });
}

TEST(Stranger, WithTheIdOfAMemberGetsNoEntriesAndNoVotes) {
  for_closed_clusters([](Scenario& s) {
    Node& stranger = s.follower();
    const auto give_key_back = take_key(stranger);
    s.cluster().restart(stranger);
    s.put_to_leader(3);
    s.cluster().run_for(10 * kSecond);
    EXPECT_LT(stranger.status().last.index, s.leader().status().commit);
    EXPECT_TRUE(is_reported_as_waiting(s, stranger.self()));
    s.crash(s.leader());
    s.wait_election_timeouts(10);
    EXPECT_EQ(s.cluster().leader(), nullptr) << "the stranger is part of a majority";
    give_key_back();
  });
}

TEST(Stranger, CannotBeANewMemberAtAnotherAddress) {
  for_closed_clusters([](Scenario& s) {
    const NodeId id = s.add_member(false);
    Node& added = *s.cluster().node(id);
    expect_soon(s, "the new member runs", [&] { return added.running(); });
    const auto give_key_back = take_key(added);
    const Node& stranger = s.cluster().servers().clone(added);
    s.cluster().run_for(30 * kSecond);
    EXPECT_TRUE(stranger.machine().members().empty()) << "it has received a snapshot";
    s.cluster().servers().stop_clones();
    give_key_back();
  });
}

TEST(KnownKey, ReplacesItsMemberAfterDamage) {
  for_closed_clusters([](Scenario& s) {
    const NodeId damaged = s.follower().self();
    Random random(1);
    ASSERT_TRUE(s.cluster().servers().damage(damaged, raft::DamagedPart::kLog, random));
    expect_soon(s, "the member is replaced", [&] {
      const Node* const leader = s.cluster().leader();
      return leader != nullptr && raft::find_member(leader->machine().members(), damaged) == nullptr;
    });
    await_keys(s);
  });
}

TEST(KnownKey, OfALeaderThatWasAddedMeanwhileComesFromAnotherMember) {
  for_closed_clusters([](Scenario& s) {
    Node& absent = s.follower();
    absent.crash(false);
    const NodeId added = s.add_member();
    s.await_voter(added);
    s.leader().transfer(added);
    expect_soon(s, "the new member leads", [&] { return s.cluster().leader() == s.cluster().node(added); });
    s.put_to_leader();
    s.cluster().restart(absent);
    expect_soon(s, "the member catches up",
                [&] { return absent.running() && absent.machine().members().size() == 4; });
  });
}

TEST(KnownKey, MayChangeItsAddress) {
  for_closed_clusters([](Scenario& s) {
    s.cluster().servers().rotate_addresses({&s.follower()}, false);
    expect_soon(s, "all members run", [&] { return s.cluster().running().size() == 3; });
    s.put_to_leader();
    s.await_same_state();
  });
}

}  // namespace
}  // namespace sim
