// Reproduces the situations that caused bugs in other systems. The B numbers refer to
// tests/sim/BUGS_OF_OTHERS.md.
#include <algorithm>

#include "tests/sim/scenarios/scenario.h"

namespace sim {
namespace {

using raft::NodeId;

TEST(Bugs, B5AMemberWithAnOldTermCatchesUpAndVotes) {
  for_seeds(3, [](Scenario& s) {
    const NodeId low = s.follower().self();
    s.cluster().isolate(low);
    // The other members go through several terms.
    for (int i = 0; i < 3; ++i) {
      Node& leader = s.leader();
      s.crash(leader);
      s.wait_election_timeouts(1);
      s.start_all();
      s.put_to_leader();
    }
    s.cluster().reconnect(low);
    s.crash(s.leader());
    s.put_to_leader(2);
  });
}

/// Whether a member denies a request must depend only on the entries up to that request. It must not matter
/// whether the member applied them, received them in a snapshot, or was restarted. KvChecks compares the
/// results of all members.
TEST(Bugs, B74MembersThatInstalledASnapshotDenyTheSameRequests) {
  for_seeds(
      3,
      [](Scenario& s) {
        AuthClients& auth = s.cluster().auth_clients();
        const auto as_root = [&](const kv::Operation& operation) {
          Node& leader = s.leader();
          auth.propose(leader, operation, leader.principal_of("root"));
          s.put_to_leader();
        };
        s.put_to_leader();
        auth.enable_auth(s.leader());
        s.put_to_leader();
        as_root(kv::UserAddOp{.name = "u", .password_hash = "h"});
        as_root(kv::RoleAddOp{"r"});
        as_root(kv::UserGrantRoleOp{.user = "u", .role = "r"});
        const kv::Permission both{
            .type = kv::PermissionType::kReadWrite, .key = "auth/", .range_end = "auth0"};
        as_root(kv::RoleGrantPermissionOp{.role = "r", .permission = both});
        const kv::PutOp put{.key = "auth/1", .value = "v"};
        const auto before = s.leader().principal_of("u");
        const auto write_everywhere = [&] {
          for (Node* node : s.cluster().running()) {
            auth.propose(*node, put, before);
            auth.propose(*node, put, node->principal_of("u"));
          }
          s.put_to_leader();
        };
        write_everywhere();
        Node& behind = s.follower();
        s.cluster().isolate(behind.self());
        as_root(kv::RoleRevokePermissionOp{.role = "r", .key = both.key, .range_end = both.range_end});
        s.put_to_leader(20);
        const std::uint64_t installed = s.cluster().coverage().count_of(CoverageEvent::kSnapshotInstalled);
        s.cluster().reconnect(behind.self());
        s.cluster().run_until(60 * kSecond, [&] {
          return s.cluster().coverage().count_of(CoverageEvent::kSnapshotInstalled) > installed;
        });
        EXPECT_GT(s.cluster().coverage().count_of(CoverageEvent::kSnapshotInstalled), installed);
        write_everywhere();
        s.crash(behind);
        s.start_all();
        write_everywhere();
        s.crash_all();
        s.start_all();
        write_everywhere();
        EXPECT_GT(s.cluster().coverage().count_of(CoverageEvent::kUserDenied), 0U);
        EXPECT_GT(s.cluster().coverage().count_of(CoverageEvent::kAuthRevisionOutdated), 0U);
      },
      false, true);
}

TEST(Bugs, B8AMemberWithAFlappingConnectionCausesNoElections) {
  for_seeds(3, [](Scenario& s) {
    s.put_to_leader();
    const NodeId leader = s.leader().self();
    const raft::Term term = s.leader().status().term;
    const NodeId flapping = s.follower().self();
    for (int i = 0; i < 100; ++i) {
      s.cluster().isolate(flapping);
      s.cluster().run_for(s.cluster().options().election_timeout() * 2);
      s.cluster().reconnect(flapping);
      s.cluster().run_for(s.cluster().options().election_timeout() / 2);
    }
    EXPECT_EQ(s.leader().self(), leader);
    EXPECT_EQ(s.leader().status().term, term);
  });
}

TEST(Bugs, B9TwoMembersWithOneConnectionEachDoNotReplaceTheLeader) {
  for_seeds(5, [](Scenario& s) {
    const auto reaches_only = [&s](std::uint64_t lonely, std::uint64_t other) {
      for (std::uint64_t id = 1; id <= 5; ++id) {
        if (id != lonely && id != other) s.cluster().network().cut_both(NodeId(lonely), NodeId(id));
      }
    };
    reaches_only(4, 2);
    reaches_only(5, 3);
    s.wait_election_timeouts(10);
    s.put_to_leader(3);
    const NodeId leader = s.leader().self();
    const raft::Term term = s.leader().status().term;
    s.wait_election_timeouts(50);
    s.put_to_leader(3);
    EXPECT_EQ(s.leader().self(), leader);
    EXPECT_EQ(s.leader().status().term, term);
  });
}

TEST(Bugs, B13AFollowerWithASlowDiskStartsNoElection) {
  for_seeds(3, [](Scenario& s) {
    s.put_to_leader();
    const raft::Term term = s.leader().status().term;
    Node& slow = s.follower();
    for (int i = 0; i < 5; ++i) {
      slow.stall_disk(s.cluster().now() + 3 * s.cluster().options().election_timeout());
      s.put_to_leader(2);
      s.wait_election_timeouts(4);
    }
    EXPECT_EQ(s.leader().status().term, term);
  });
}

TEST(Bugs, B38ANewVoterVotesBeforeItKnowsThatItIsOne) {
  for_seeds(3, [](Scenario& s) {
    s.put_to_leader(3);
    const NodeId added = s.add_member();
    s.await_voter(added);
    // Three of the four members are left. All of them are needed for a majority, including the new one.
    s.crash(s.leader());
    s.put_to_leader(2);
  });
}

TEST(Bugs, B46TheNextLeaderLeavesTheJointConfiguration) {
  for_seeds(3, [](Scenario& s) {
    s.put_to_leader(3);
    s.add_member();
    Scenario* const scenario = &s;
    const bool joint = s.cluster().run_until(60 * s.cluster().options().election_timeout(), [scenario] {
      const Node* leader = scenario->cluster().leader();
      return leader != nullptr && leader->membership().joint();
    });
    if (!joint) return s.cluster().fail("no joint configuration is entered");
    const NodeId first = s.leader().self();
    s.crash(*s.cluster().node(first));
    s.put(s.leader(first), 2);
    s.start_all();  // check_recovery checks that the joint configuration is left
  });
}

TEST(Bugs, B49TwoLeadersThatAddTheSameMemberAddItOnce) {
  for_seeds(3, [](Scenario& s) {
    s.put_to_leader();
    const NodeId id = s.cluster().next_id();
    const kv::AddMemberOp add = addition_of(id);
    Node& first = s.leader();
    const NodeId old = first.self();
    s.cluster().isolate(old);
    // This proposal stays in the log of the old leader, and is replaced there.
    s.cluster().clients().write(first, add, 5 * kSecond);
    Node& second = s.leader(old);
    s.cluster().clients().write(second, add, 5 * kSecond);
    s.put(second);
    s.cluster().reconnect(old);
    s.cluster().clients().write(s.leader(), add, 5 * kSecond);  // refused, because it is a member now
    s.cluster().join(id);
    s.put_to_leader(2);
    const auto members = s.leader().machine().members();
    EXPECT_EQ(std::ranges::count(members, id, &kv::MemberInfo::id), 1);
    EXPECT_EQ(members.size(), 4U);
  });
}

TEST(Bugs, B103AdministrativeCommandsSurviveAPowerFailure) {
  for_seeds(3, [](Scenario& s) {
    s.put_to_leader();
    const kv::Alarm alarm{.member = NodeId(1), .type = kv::AlarmType::kNoSpace};
    // This member never starts, so it does not publish another name.
    kv::AddMemberOp add = addition_of(NodeId(4));
    add.member.promote_when_caught_up = false;
    const std::vector<kv::Operation> commands = {
        add,
        kv::PublishMemberOp{.member = NodeId(4), .name = "a", .client_urls = {"http://c1"}},
        kv::UpdateMemberOp{.member = NodeId(4), .peer_urls = {"http://moved:2380"}},
        kv::AlarmOp{.deactivate = true, .alarm = alarm},
        kv::AlarmOp{.deactivate = false, .alarm = alarm},
        kv::AlarmOp{.deactivate = true, .alarm = alarm},
        kv::LeaseGrantOp{.lease = 7, .ttl = 1000},
        kv::CompactOp{.revision = 2},
        kv::LeaseRevokeOp{.lease = 7},
    };
    for (const kv::Operation& command : commands) {
      s.cluster().clients().write(s.leader(), command, 5 * kSecond);
      s.wait_election_timeouts(1);
      s.crash_all();
      s.start_all();
      static_cast<void>(s.leader());
    }
    s.put_to_leader();
    const kv::KvStateMachine& machine = s.leader().machine();
    EXPECT_EQ(machine.members().back().name, "a");
    EXPECT_EQ(machine.members().back().peer_urls, std::vector<std::string>{"http://moved:2380"});
    EXPECT_TRUE(machine.alarms().empty());
    EXPECT_EQ(machine.view().compacted_revision(), 2);
  });
}

TEST(Bugs, B67ASnapshotReceiverMayCrashAtAnyChunk) {
  for_seeds(
      3,
      [](Scenario& s) {
        s.put_to_leader(3);
        const NodeId late = s.follower().self();
        s.cluster().isolate(late);
        s.put_to_leader(40);  // the log is compacted beyond its last entry
        s.cluster().reconnect(late);
        Scenario* const scenario = &s;
        int killed = 0;
        for (Micros pause = 0; killed < 25; pause += 2 * kMillisecond, ++killed) {
          const auto receives = [scenario, late] {
            const Node& node = *scenario->cluster().node(late);
            return node.running() && node.is_receiving_snapshot();
          };
          if (!s.cluster().run_until(20 * s.cluster().options().election_timeout(), receives)) break;
          s.cluster().run_for(pause);
          if (!s.cluster().node(late)->running()) break;
          s.crash(*s.cluster().node(late));
          s.cluster().run_for(s.cluster().options().election_timeout());
          s.cluster().restart(*s.cluster().node(late));
        }
        EXPECT_GT(killed, 0);
      },
      false, true);
}

}  // namespace
}  // namespace sim
