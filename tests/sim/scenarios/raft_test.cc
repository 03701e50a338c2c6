// The scenarios of the Raft labs 3A to 3D of MIT 6.5840, under their original names.
#include "tests/sim/scenarios/scenario.h"

namespace sim {
namespace {

using raft::NodeId;

TEST(Raft, TestInitialElection3A) {
  for_seeds(3, [](Scenario& s) {
    const raft::Term term = s.leader().status().term;
    s.wait_election_timeouts(4);
    EXPECT_EQ(s.leader().status().term, term);
    for (const Node* node : s.cluster().running()) EXPECT_EQ(node->status().term, term);
  });
}

TEST(Raft, TestReElection3A) {
  for_seeds(3, [](Scenario& s) {
    const NodeId first = s.leader().self();
    s.cluster().isolate(first);
    const NodeId second = s.leader(first).self();
    s.cluster().reconnect(first);
    s.wait_election_timeouts(3);
    EXPECT_EQ(s.leader().self(), second);
    s.cluster().isolate(second);
    s.cluster().isolate(first);
    s.wait_election_timeouts(5);
    for (const Node* node : s.cluster().running()) EXPECT_NE(node->status().role, raft::RoleName::kLeader);
    s.cluster().reconnect(first);
    s.leader();
  });
}

TEST(Raft, TestManyElections3A) {
  for_seeds(7, [](Scenario& s) {
    Random random(s.cluster().options().seed, 77);
    for (int round = 0; round < 10; ++round) {
      s.cluster().network().heal_all();
      for (int i = 0; i < 3; ++i) s.cluster().isolate(NodeId(random.between(1, 7)));
      s.wait_election_timeouts(2);
    }
  });
}

TEST(Raft, TestBasicAgree) {
  for_seeds(5, [](Scenario& s) {
    s.put_to_leader();
    s.wait_election_timeouts(5);  // the members publish their names
    for (int i = 0; i < 3; ++i) {
      const raft::Index before = s.leader().status().commit;
      s.wait_election_timeouts(1);
      EXPECT_EQ(s.leader().status().commit, before);  // nothing is committed without a proposal
      s.put_to_leader();
      EXPECT_EQ(s.leader().status().commit, before.next());
    }
  });
}

TEST(Raft, TestRPCBytes3B) {
  for_seeds(3, [](Scenario& s) {
    s.put_to_leader();
    const std::uint64_t before = s.cluster().network().messages_sent();
    s.put_to_leader(10);
    // Each entry is sent once to each follower. The rest are replies, commit indexes and heartbeats.
    EXPECT_LE(s.cluster().network().messages_sent() - before, 10U * 2U * 4U + 40U);
  });
}

TEST(Raft, TestFollowerFailure3B) {
  for_seeds(3, [](Scenario& s) {
    s.put_to_leader();
    s.cluster().isolate(s.follower().self());
    s.put_to_leader(2);
    for (const Node* node : s.cluster().running()) {
      if (node->self() != s.leader().self()) s.cluster().isolate(node->self());
    }
    s.expect_put_to_fail(*s.cluster().nodes().front());
  });
}

TEST(Raft, TestLeaderFailure3B) {
  for_seeds(3, [](Scenario& s) {
    s.put_to_leader();
    const NodeId first = s.leader().self();
    s.cluster().isolate(first);
    s.put(s.leader(first), 2);
    s.cluster().isolate(s.leader(first).self());
    for (Node* node : s.cluster().running()) s.expect_put_to_fail(*node);
  });
}

TEST(Raft, TestFailAgree3B) {
  for_seeds(3, [](Scenario& s) {
    s.put_to_leader();
    const NodeId away = s.follower().self();
    s.cluster().isolate(away);
    s.put_to_leader(4);
    s.cluster().reconnect(away);
    s.wait_election_timeouts(2);
    s.put_to_leader(2);
  });
}

TEST(Raft, TestFailNoAgree3B) {
  for_seeds(5, [](Scenario& s) {
    s.put_to_leader();
    Node& leader = s.leader();
    int cut = 0;
    for (const Node* node : s.cluster().running()) {
      if (node->self() != leader.self() && cut++ < 3) s.cluster().isolate(node->self());
    }
    s.expect_put_to_fail(leader);
    s.cluster().network().heal_all();
    s.put_to_leader();
  });
}

TEST(Raft, TestConcurrentStarts3B) {
  for_seeds(3, [](Scenario& s) {
    Node& leader = s.leader();
    std::vector<std::uint64_t> numbers;
    for (int i = 0; i < 5; ++i) numbers.push_back(s.cluster().clients().put(leader, 5 * kSecond));
    s.wait_election_timeouts(3);
    for (const std::uint64_t number : numbers) EXPECT_TRUE(s.cluster().clients().done(number));
  });
}

TEST(Raft, TestRejoin3B) {
  for_seeds(3, [](Scenario& s) {
    s.put_to_leader();
    Node& first = s.leader();
    s.cluster().isolate(first.self());
    s.put_without_waiting(first, 3);
    Node& second = s.leader(first.self());
    s.put(second);
    s.cluster().isolate(second.self());
    s.cluster().reconnect(first.self());
    s.wait_election_timeouts(4);
    s.put_to_leader();
    s.cluster().reconnect(second.self());
    s.put_to_leader();
  });
}

TEST(Raft, TestBackup3B) {
  for_seeds(5, [](Scenario& s) {
    s.put_to_leader();
    for (int round = 0; round < 3; ++round) {
      const NodeId first = s.leader().self();
      std::vector<NodeId> minority = {first, NodeId(first.value() % 5 + 1)};
      for (const NodeId a : minority) {
        for (const Node* other : s.cluster().nodes()) {
          if (std::ranges::find(minority, other->self()) == minority.end())
            s.cluster().network().cut_both(a, other->self());
        }
      }
      s.put_without_waiting(*s.cluster().node(first), 50);
      s.put(s.leader(first), 20);
      s.cluster().network().heal_all();
      s.wait_election_timeouts(2);
    }
  });
}

TEST(Raft, TestPersist3C) {
  for_seeds(5, [](Scenario& s) {
    s.put_to_leader();
    s.crash_all();
    s.start_all();
    s.put_to_leader();
    for (int round = 0; round < 5; ++round) {
      Node& leader = s.leader();
      Node& other = s.follower();
      s.crash(leader);
      s.crash(other);
      s.put_to_leader();
      s.cluster().restart(other);
      s.cluster().restart(leader);
      s.put_to_leader();
    }
  });
}

TEST(Raft, TestFigure83C) {
  for_seeds(5, [](Scenario& s) {
    Random random(s.cluster().options().seed, 88);
    for (int round = 0; round < 100; ++round) {
      if (Node* leader = s.cluster().leader()) {
        s.put_without_waiting(*leader, 1);
        s.cluster().run_for(random.below(random.percent(10) ? kSecond : 15 * kMillisecond));
        if (leader->running()) s.crash(*leader);
      } else {
        s.wait_election_timeouts(1);
      }
      std::vector<Node*> all = s.cluster().nodes();
      while (s.cluster().running().size() < 3) s.cluster().restart(*random.pick(all));
    }
  });
}

TEST(Raft, TestUnreliableAgree3C) {
  for_seeds(
      5,
      [](Scenario& s) {
        for (int i = 0; i < 20; ++i) {
          s.put_without_waiting(s.leader(), 4);
          s.put_to_leader();
        }
      },
      true);
}

TEST(Raft, TestSnapshotBasic3D) {
  for_seeds(
      3,
      [](Scenario& s) {
        s.put_to_leader(60);
        for (const Node* node : s.cluster().running()) {
          const raft::CoreStatus status = node->status();
          EXPECT_LE(status.last.index - status.base, 40U);
        }
      },
      false, true);
}

void catch_up_with_snapshots(Scenario& s, bool crashing) {
  for (int round = 0; round < 6; ++round) {
    Node& away = s.follower();
    if (crashing) {
      s.crash(away);
    } else {
      s.cluster().isolate(away.self());
    }
    s.put_to_leader(30);
    const raft::Index base = s.leader().status().base;
    if (crashing) {
      s.cluster().restart(away);
    } else {
      s.cluster().reconnect(away.self());
    }
    s.put_to_leader();
    s.cluster().run_until(60 * kSecond,
                          [&] { return away.running() && away.machine().applied().index >= base; });
    EXPECT_GE(away.machine().applied().index, base);
  }
}

TEST(Raft, TestSnapshotInstall) {
  for_seeds(3, [](Scenario& s) { catch_up_with_snapshots(s, false); }, false, true);
}

TEST(Raft, TestSnapshotInstallUnreliable3D) {
  for_seeds(3, [](Scenario& s) { catch_up_with_snapshots(s, false); }, true, true);
}

TEST(Raft, TestSnapshotInstallCrash3D) {
  for_seeds(3, [](Scenario& s) { catch_up_with_snapshots(s, true); }, false, true);
}

TEST(Raft, TestSnapshotInstallUnCrash3D) {
  for_seeds(3, [](Scenario& s) { catch_up_with_snapshots(s, true); }, true, true);
}

TEST(Raft, TestSnapshotAllCrash3D) {
  for_seeds(
      3,
      [](Scenario& s) {
        for (int round = 0; round < 4; ++round) {
          s.put_to_leader(15);
          const raft::Index commit = s.leader().status().commit;
          s.crash_all();
          s.start_all();
          s.put_to_leader();
          EXPECT_GT(s.leader().status().commit, commit);
        }
      },
      false, true);
}

}  // namespace
}  // namespace sim
