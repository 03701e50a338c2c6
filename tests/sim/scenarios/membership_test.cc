// An operator who trusts what the cluster reports, and does not wait for more.
#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "libkv/member/cluster_config.h"
#include "libraft/cluster/member_list.h"
#include "libraft/cluster/peer_requests.h"
#include "libraft/membership/reconfiguration.h"
#include "tests/sim/run/aftermath.h"
#include "tests/sim/scenarios/scenario.h"

namespace sim {
namespace {

using raft::NodeId;

void reach(Scenario& s, const std::string& what, const std::function<bool()>& condition,
           Micros limit = 120 * kSecond) {
  if (!s.cluster().run_until(limit, condition)) s.cluster().fail("not reached: " + what);
}

std::size_t table_size(Scenario& s) {
  const Node* const leader = s.cluster().leader();
  return leader == nullptr ? 0 : leader->machine().members().size();
}

TEST(Membership, ARemovedMemberMayBeSwitchedOffAtOnce) {
  for_seeds_with(
      [](SimOptions& options) {
        options.members = 2;
        options.network.delay_min = 25 * kMillisecond;
      },
      [](Scenario& s) {
        s.put_to_leader();
        s.cluster().run_for(6 * kSecond);  // connections count after some seconds
        const std::uint64_t seed = s.cluster().options().seed;
        Node& leaves = seed % 2 == 0 ? s.leader() : s.follower();
        Node& stays = seed % 2 == 0 ? s.follower() : s.leader();
        bool is_removed = false;
        (seed % 4 < 2 ? stays : leaves)
            .change_members(kv::RemoveMemberOp{leaves.self()},
                            [&](const WriteResult& result) { is_removed = result && result->result; });
        reach(s, "the removal succeeds", [&] { return is_removed; });
        s.cluster().retire(leaves.self());
        s.put(stays);
      });
}

TEST(Membership, ARemovalFailsWhileTheOthersStillNeedTheMember) {
  for_seeds(2, [](Scenario& s) {
    s.put_to_leader();
    s.cluster().run_for(6 * kSecond);
    Node& stays = s.leader();
    const NodeId leaves = s.follower().self();
    std::optional<WriteResult> answer;
    stays.change_members(kv::RemoveMemberOp{leaves}, [&](const WriteResult& result) { answer = result; });
    reach(s, "the command is applied", [&] { return stays.machine().members().size() == 1; });
    s.cluster().isolate(leaves);
    reach(s, "the request is answered", [&] { return answer.has_value(); });
    ASSERT_TRUE(answer && !*answer);
    EXPECT_EQ(answer->error().stage, kv::Stage::kProposed);
  });
}

/// An operator whose removal has timed out looks at the list instead.
TEST(Membership, AMemberThatTheListLacksMayBeSwitchedOffAtOnce) {
  for_seeds_with(
      [](SimOptions& options) {
        options.members = 2;
        options.write_typical = 50 * kMillisecond;
      },
      [](Scenario& s) {
        s.put_to_leader();
        Node& stays = s.leader();
        const NodeId leaves = s.follower().self();
        s.cluster().clients().write(stays, kv::RemoveMemberOp{leaves}, kSecond);
        reach(s, "the command is applied", [&] { return stays.machine().members().size() == 1; });
        bool is_listed = true;
        stays.host().participant()->server().read_members([&](const ReadResult& view) { is_listed = !view; });
        reach(s, "the members are listed", [&] { return !is_listed; });
        s.cluster().retire(leaves);
        s.put(stays);
      });
}

TEST(Membership, ANewMemberHasNoStateBeforeItsFirstSnapshot) {
  for_seeds(3, [](Scenario& s) {
    s.put_to_leader();
    const NodeId id = s.add_member();
    const kv::KvServer& server = s.cluster().node(id)->host().participant()->server();
    s.cluster().isolate(id);
    s.cluster().run_for(20 * kSecond);
    EXPECT_FALSE(server.has_state());
    s.cluster().reconnect(id);
    reach(s, "it has a state", [&] { return server.has_state(); });
    EXPECT_EQ(server.members().size(), 4U);
  });
}

TEST(Membership, ALearnerDoesNotReportALeaderThatIsGone) {
  // Without lease reads, the leader's silence is a hint, on which the learner acts before its timeout.
  for (const bool lease_reads : {false, true}) {
    const auto adapt = [=](SimOptions& options) { options.replica.core.lease_reads = lease_reads; };
    for_seeds_with(adapt, [](Scenario& s) {
      s.put_to_leader();
      Node& learner = *s.cluster().node(s.add_member(false));
      s.put(learner);
      s.cluster().isolate(learner.self());
      s.wait_election_timeouts(3);
      EXPECT_FALSE(learner.status().leader);
    });
  }
}

/// Servers checks that the ID is not used again.
TEST(Membership, AMemberThatIsBehindIsNotBelievedAboutAnId) {
  for_seeds(4, [](Scenario& s) {
    Cluster& cluster = s.cluster();
    s.put_to_leader();
    const NodeId id = cluster.next_id();
    Node& behind = s.follower();
    cluster.clients().write(s.leader(), addition_of(id), 5 * kSecond);
    reach(s, "the addition is applied", [&] { return behind.machine().members().size() == 5; });
    behind.crash(false);
    cluster.join(id);
    s.await_voter(id);
    reach(s, "the disk is emptied", [&] { return cluster.servers().empty_disk(id); });
    s.crash_all();
    cluster.restart(behind);
    cluster.run_for(20 * kSecond);
    EXPECT_FALSE(cluster.servers().complete());
    s.start_all();
    reach(s, "it joins as another member",
          [&] { return cluster.servers().complete() && table_size(s) == 5; });
  });
}

/// Without a name, nothing else would keep an empty disk from taking its ID.
TEST(Membership, AServerThatJoinsIsToldThatAnOutgoingVoterHasRun) {
  for_seeds_with(
      [](SimOptions& options) {
        options.members = 3;
        options.network.delay_min = 25 * kMillisecond;
      },
      [](Scenario& s) {
        s.put_to_leader();
        Node& leader = s.leader();
        const NodeId leaves = s.follower().self();
        s.cluster().clients().write(leader, kv::RemoveMemberOp{leaves}, kSecond);
        reach(s, "a joint configuration is applied",
              [&] { return leader.machine().configuration().members.joint(); });
        const std::string response =
            leader.host().port()->respond(raft::encode_request(raft::PeerRequest::kJoin, 1));
        const auto list = raft::decode_member_list(kv::member::member_codec(), response);
        ASSERT_TRUE(list);
        EXPECT_TRUE(raft::is_in(list->voters, leaves));
        reach(s, "it has left", [&] { return !leader.machine().configuration().members.joint(); });
        s.cluster().retire(leaves);
      });
}

/// What the leader tells a server that joins about this member.
kv::MemberInfo as_told(Scenario& s, NodeId id) {
  const std::string response =
      s.leader().host().port()->respond(raft::encode_request(raft::PeerRequest::kJoin, 1));
  const auto list = raft::decode_member_list(kv::member::member_codec(), response);
  const kv::MemberInfo* const member = list ? raft::find_member(list->members, id) : nullptr;
  EXPECT_NE(member, nullptr);
  return member == nullptr ? kv::MemberInfo() : *member;
}

/// The model's without-name-before-vote. Servers checks that an ID that has had a vote is not used again.
TEST(Membership, AMemberGetsNoVoteBeforeItsNameIsCommitted) {
  for_seeds(3, [](Scenario& s) {
    Cluster& cluster = s.cluster();
    s.put_to_leader();
    const NodeId id = s.add_member();
    cluster.network().drop_proposals(true);
    s.await_same_state();
    s.wait_election_timeouts(3);
    ASSERT_FALSE(raft::is_named(as_told(s, id)));
    ASSERT_TRUE(s.leader().membership().is_learner(id));
    ASSERT_TRUE(cluster.servers().empty_disk(id));
    cluster.network().drop_proposals(false);
    s.await_voter(id);
  });
}

/// The model's without-name-before-replacement: the member stays in the table, but no longer has a vote.
TEST(Membership, AVoterWithoutANameIsKnownToHaveRunAfterItsReplacementWasCancelledTooLate) {
  const auto founding = [](SimOptions& options) { options.founding = true; };
  for_seeds_with(founding, [](Scenario& s) {
    Cluster& cluster = s.cluster();
    cluster.network().drop_proposals(true);
    s.put_to_leader();
    reach(s, "all run", [&] { return cluster.running().size() == 3; });
    const NodeId unnamed = s.follower().self();
    s.await_same_state();
    ASSERT_FALSE(raft::is_named(as_told(s, unnamed)));
    const std::string name = cluster.node(unnamed)->host().settings().name;
    s.crash(*cluster.node(unnamed));
    cluster.network().drop_proposals(false);

    Node& leader = s.leader();
    kv::AddMemberOp replacement = addition_of(cluster.next_id());
    const NodeId successor = replacement.member.id;
    replacement.member.replaces = unnamed;
    cluster.clients().write(leader, replacement, 5 * kSecond);
    cluster.join(successor);
    reach(s, "the promotion begins", [&] { return leader.membership().joint(); });
    cluster.clients().write(leader, kv::RemoveMemberOp{successor}, 5 * kSecond);
    reach(s, "the member is a learner",
          [&] { return leader.machine().configuration().members.is_learner(unnamed); });
    ASSERT_TRUE(raft::is_named(as_told(s, unnamed)));

    cluster.restart(*cluster.node(unnamed));
    s.await_voter(unnamed);
    reach(s, "it has its own name", [&] { return as_told(s, unnamed).name == name; });
  });
}

TEST(Membership, AReplacementIsWithdrawnWhenTheVolumeIsBack) {
  for_seeds(3, [](Scenario& s) {
    s.put_to_leader();
    const NodeId id = s.follower().self();
    ASSERT_TRUE(s.cluster().servers().unmount(id));
    reach(s, "a successor is added", [&] { return table_size(s) == 4; });
    ASSERT_TRUE(s.cluster().servers().mount_in_time());
    reach(s, "the successor is removed", [&] { return table_size(s) == 3; }, 20 * kSecond);
    EXPECT_TRUE(s.leader().membership().is_voter(id));
  });
}

TEST(Membership, FoundingEndsOnSlowLinks) {
  for_seeds_with(
      [](SimOptions& options) {
        options.founding = true;
        options.members = options.seed % 2 == 0 ? 3 : 5;
        options.network.delay_min = options.seed * 30 * kMillisecond;
      },
      [](Scenario& s) {
        const Micros round_trip = 2 * s.cluster().options().network.delay_min;
        reach(
            s, "the cluster is founded", [&] { return s.cluster().servers().complete(); },
            kSecond + 6 * round_trip);
      });
}

/// The worst of each kind that seeds draw, and it does not get better.
TEST(Membership, FoundingJoiningAndReplacingEndOnEveryLink) {
  constexpr Micros kBound = 40 * kSecond;
  const std::vector<NetworkOptions> links = {
      {.delay_min = 300 * kMillisecond},
      {.delay_typical = 80 * kMillisecond, .in_order = false},
      {.loss_permille = 150, .duplicate_permille = 100, .replay_permille = 30, .in_order = false},
      {.bytes_per_second = 20'000, .queue_bytes_max = 4000},
      {.snapshot_bytes_per_second = 1000}};
  for (std::size_t link = 0; link < links.size(); ++link) {
    SCOPED_TRACE("link " + std::to_string(link));
    for_seeds_with(
        [&](SimOptions& options) {
          options.founding = true;
          options.network = links[link];
        },
        [](Scenario& s) {
          Cluster& cluster = s.cluster();
          const auto all_vote = [&cluster](std::size_t voters) {
            return [&cluster, voters] {
              const Node* const leader = cluster.leader();
              return leader != nullptr && cluster.running().size() == voters &&
                     !leader->membership().joint() && leader->membership().voters.size() == voters &&
                     std::ranges::all_of(cluster.running(), [&](const Node* member) {
                       return leader->membership().is_voter(member->self()) && member->serves();
                     });
            };
          };
          reach(s, "the cluster is founded", all_vote(3), kBound);
          const NodeId id = cluster.next_id();
          cluster.clients().write(s.leader(), addition_of(id), kBound);
          cluster.join(id);
          reach(s, "a member joins", all_vote(4), kBound);
          ASSERT_TRUE(cluster.servers().empty_disk(s.follower().self()));
          reach(s, "a member is replaced", all_vote(4), kBound);
        });
  }
}

bool is_at_its_address(Scenario& s, const Node* member) {
  const Node* const leader = s.cluster().leader();
  return leader != nullptr &&
         std::ranges::any_of(leader->machine().members(), [&](const kv::MemberInfo& one) {
           return one.id == member->self() &&
                  one.peer_urls == raft::texts(member->host().settings().listen_peer_urls);
         });
}

void start_serving(Scenario& s) {
  s.put_to_leader();
  s.cluster().run_for(3 * kSecond);
}

TEST(Addresses, MembersThatHaveSwappedThemFindEachOther) {
  for_seeds(3, [](Scenario& s) {
    start_serving(s);
    std::vector<Node*> members = s.cluster().running();
    members.resize(1 + (s.cluster().options().seed % 3));
    s.cluster().servers().rotate_addresses(members, false);
    reach(
        s, "the cluster has the new addresses",
        [&] { return std::ranges::all_of(members, std::bind_front(is_at_its_address, std::ref(s))); },
        30 * kSecond);
  });
}

TEST(Clone, BesideItsMemberChangesNothing) {
  for_seeds(3, [](Scenario& s) {
    start_serving(s);
    const raft::Term term = s.leader().status().term;
    const Node& original = s.cluster().options().seed % 2 == 0 ? s.leader() : s.follower();
    s.cluster().servers().clone(original);
    s.cluster().clients().start();
    s.cluster().run_for(15 * kSecond);
    EXPECT_GT(s.cluster().coverage().count_of(CoverageEvent::kCloneRefused), 0U);
    EXPECT_FALSE(s.cluster().is_forked());
    EXPECT_EQ(s.leader().status().term, term);
    EXPECT_TRUE(is_at_its_address(s, &original));
    s.cluster().servers().stop_clones();
  });
}

/// Meanwhile a member that the original has never heard of becomes the leader.
TEST(Clone, DoesNotKeepTheAddressOfItsMember) {
  for_seeds(3, [](Scenario& s) {
    Cluster& cluster = s.cluster();
    start_serving(s);
    Node& original = s.follower();
    original.crash(false);
    cluster.servers().clone(original);
    reach(s, "the clone takes the address", [&] { return !is_at_its_address(s, &original); });
    const NodeId added = s.add_member();
    s.await_voter(added);
    cluster.servers().stop_clones();
    s.leader().transfer(added);
    reach(s, "the new member leads", [&] { return cluster.leader() == cluster.node(added); });
    cluster.restart(original);
    reach(
        s, "the member has its address again", [&] { return is_at_its_address(s, &original); }, 30 * kSecond);
  });
}

/// The original knows only the former addresses of the others, and their table has that of the clone.
TEST(Clone, DoesNotHideItsMemberFromOthersThatHaveMoved) {
  for_seeds(3, [](Scenario& s) {
    Cluster& cluster = s.cluster();
    start_serving(s);
    Node& original = s.follower();
    original.crash(false);
    cluster.servers().clone(original);
    reach(s, "the clone takes the address", [&] { return !is_at_its_address(s, &original); });
    for (Node* other : cluster.running()) {
      cluster.servers().rotate_addresses({other});
      cluster.run_for(10 * kSecond);
    }
    cluster.servers().stop_clones();
    for (Node* other : cluster.running()) other->crash(false);  // or they would try every URL anyway
    s.start_all();
    reach(
        s, "the member has its address again", [&] { return is_at_its_address(s, &original); }, 30 * kSecond);
  });
}

TEST(Membership, ASlowLeaderStaysIfTheOthersAreNoMajority) {
  const auto hands_over = [](SimOptions& options) {
    options.replica.core.disk_stall_ticks = 2 * options.replica.core.election_ticks;
  };
  for_seeds_with(hands_over, [](Scenario& s) {
    s.put_to_leader();
    Node& leader = s.leader();
    const raft::Term term = leader.status().term;
    s.crash(s.follower());
    leader.slow_down_log(2 * s.cluster().options().election_timeout());
    for (int i = 0; i < 20; ++i) {
      s.put_without_waiting(leader, 1);
      s.wait_election_timeouts(1);
    }
    EXPECT_EQ(leader.status().term, term);
    EXPECT_EQ(s.cluster().leader(), &leader);
    leader.slow_down_log(0);
  });
}

TEST(Membership, AStalePeerDoesNotStopAClusterThatHasData) {
  SimOptions options = fault_free_options(1);
  EventQueue queue;
  Trace trace(Trace::Output::kNone);
  Coverage coverage;
  Cluster former(options, queue, trace, coverage);
  former.set_auto_restart(false);
  former.retire(NodeId(1));
  former.retire(NodeId(2));
  former.node(NodeId(3))->crash(false);
  options.members = 1;
  options.founding = true;
  ++options.seed;
  Cluster alone(options, queue, trace, coverage, &former);
  ASSERT_TRUE(alone.run_until(20 * kSecond, [&] { return alone.leader() != nullptr; }));
  const std::uint64_t write = alone.clients().put(*alone.leader(), kSecond);
  ASSERT_TRUE(alone.run_until(kSecond, [&] { return alone.clients().done(write); }));
  former.restart(*former.node(NodeId(3)));
  alone.run_for(10 * kSecond);
  EXPECT_FALSE(alone.failed()) << alone.failure();
  EXPECT_NE(alone.leader(), nullptr);
}

/// Raft cannot prevent this loss. The new history is shorter or longer than the
/// lost one.
TEST(Membership, AMemberStopsIfTheLeaderLacksWhatItHasCommitted) {
  for (std::uint64_t seed = 1; seed <= kScenarioSeeds; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Scenario s(fault_free_options(seed));
    Cluster& cluster = s.cluster();
    s.put_to_leader(2);
    s.await_same_state();
    Node& complete = s.leader();
    Node& copied = s.follower();
    Node& behind = *cluster.node(NodeId(6 - complete.self().value() - copied.self().value()));
    const Node::DiskCopy copy = copied.copy_disk();
    behind.crash(false);
    s.put(complete, 5);
    const raft::Index committed = complete.status().commit;
    copied.crash_and_restore(copy, false);
    complete.crash(false);
    s.wait_election_timeouts(1);  // or a last heartbeat could tell it that it was reverted
    ASSERT_FALSE(cluster.failed()) << cluster.failure();
    cluster.restart(copied);
    cluster.restart(behind);
    s.put_to_leader(seed % 2 == 0 ? 1 : 10);
    cluster.restart(complete);
    bool has_served = false;
    complete.read([&has_served](const auto& view) { has_served = view.has_value(); });
    cluster.run_for(5 * kSecond);
    EXPECT_FALSE(has_served);
    EXPECT_FALSE(complete.running());
    const std::string& report = cluster.servers().reported_loss();
    EXPECT_TRUE(report.contains(" to " + std::to_string(committed.value()) + " of this member")) << report;
    EXPECT_TRUE(await_one_history(cluster));
    EXPECT_FALSE(cluster.failed()) << cluster.failure();
  }
}

}  // namespace
}  // namespace sim
