// Clusters of raft::Node with their default options. Each Host checks all commands, reads and elections.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <functional>
#include <string>

#include "tests/sim/nodes/host.h"

namespace sim::nodes {
namespace {

constexpr Micros kPatience = 120 * kSecond;

/// Runs `script` for each seed, with hosts for the initial members, none of which is started.
void for_seeds(int initial, const std::function<void(World&)>& script) {
  const char* const chosen = std::getenv("KVD_SIM_SEEDS");
  const std::uint64_t seeds = chosen != nullptr ? std::stoul(chosen) : 10;
  for (std::uint64_t seed = 1; seed <= seeds && !::testing::Test::HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    World world(seed);
    for (int id = 1; id <= initial; ++id) world.add(id, initial);
    script(world);
  }
}

bool writes(Host& host, Micros limit = kPatience) {
  const std::uint64_t before = host.successes;
  for (Micros waited = 0; waited < limit; waited += kSecond) {
    host.write();
    if (host.world().run_until(kSecond, [&] { return host.successes > before; })) return true;
  }
  return false;
}

bool gets_vote(Host& host) {
  return host.world().run_until(kPatience, [&] { return host.votes(); });
}

/// Returns the error with which the process ends.
std::string ending_of(Host& host) {
  host.world().run_until(kPatience, [&] { return host.error.has_value(); });
  return host.error ? host.error->text() : "";
}

/// Starts the nodes from 1 to `count`.
bool bootstrap(World& world, int count) {
  for (int id = 1; id <= count; ++id) world.host(id).start();
  for (int id = 1; id <= count; ++id) {
    if (!writes(world.host(id))) return false;
  }
  return true;
}

/// Lets a majority of the initial members create the cluster, also at later starts.
void expect_majority(World& world) {
  for (auto& [name, host] : world.hosts) host.options.bootstrap_expect = (world.hosts.size() / 2) + 1;
}

void propose_change(Host& host, const raft::MemberCommand& command) {
  if (host.node() != nullptr) host.node()->propose_change(command, [](const auto&) {});
}

bool add_voter(World& world, int id) {
  Host& added = world.add(id, id);
  added.options.joins = true;
  added.start();
  for (int attempt = 0; attempt < 20 && !added.votes(); ++attempt) {
    propose_change(world.host(1), {.member = address(id)});
    world.run_for(kSecond);
  }
  return gets_vote(added) && writes(added);
}

/// At most one node at a time lacks its data, but it may lose its disk again at any moment.
void cause_fault(World& world) {
  const auto any = [&]() -> Host& {
    return world.host(static_cast<int>(world.random.between(1, world.hosts.size())));
  };
  Host& host = any();
  const auto is_safe = [&](const auto& one) { return &one.second == &host || one.second.votes(); };
  const std::uint64_t kind = world.random.below(30);
  if (kind == 0) host.stop();
  if (kind == 1) host.disk.cut_power(world.random.below(40));
  if (kind == 2) world.cuts.emplace(host.options.self, any().options.self);
  if (kind == 3) world.cuts.clear();
  if (kind >= 4 && kind < 8 && std::ranges::all_of(world.hosts, is_safe)) host.wipe();
  if (kind >= 6) host.start();
  any().write();
  any().read();
}

void survive_faults(World& world) {
  for (int round = 0; round < 200; ++round) {
    cause_fault(world);
    world.run_for(world.random.long_tailed(100 * kMillisecond));
    for (auto& [name, host] : world.hosts) ASSERT_FALSE(host.error) << name << ": " << host.error->text();
  }
  world.cuts.clear();
  for (auto& [name, host] : world.hosts) {
    host.stop();
    host.start();
  }
  for (auto& [name, host] : world.hosts) ASSERT_TRUE(gets_vote(host) && writes(host)) << name;
  EXPECT_EQ(world.clusters.size(), 1U);
}

/// Null if there is none.
Host* leader_of(World& world) {
  for (auto& [name, host] : world.hosts) {
    if (host.node() != nullptr && host.node()->driver().status().role == raft::RoleName::kLeader)
      return &host;
  }
  return nullptr;
}

void write_everywhere_for(World& world, Micros time) {
  for (const Micros end = world.queue.now() + time;
       world.queue.now() < end && !::testing::Test::HasFailure();) {
    for (auto& [name, host] : world.hosts) host.write();
    world.run_for(20 * kMillisecond);
  }
}

/// Leaders hand over, crash and are cut off, while all nodes have commands in flight.
void change_leaders_under_load(World& world) {
  for (int round = 0; round < 40 && !::testing::Test::HasFailure(); ++round) {
    Host* const leader = leader_of(world);
    Host& any = world.host(static_cast<int>(world.random.between(1, world.hosts.size())));
    const std::uint64_t kind = world.random.below(6);
    if (kind < 3 && leader != nullptr) leader->node()->driver().transfer_leadership(std::nullopt);
    if (kind == 3) (leader != nullptr ? *leader : any).stop();
    if (kind == 4 && leader != nullptr) world.cuts.emplace(leader->options.self, any.options.self);
    if (kind == 5) {
      for (auto& [name, host] : world.hosts) world.cuts.emplace(host.options.self, any.options.self);
    }
    write_everywhere_for(world, world.random.long_tailed(150 * kMillisecond));
    if (world.random.percent(60)) world.cuts.clear();
    for (auto& [name, host] : world.hosts) host.start();
  }
  world.cuts.clear();
  for (auto& [name, host] : world.hosts) ASSERT_TRUE(writes(host)) << name;
}

TEST(SimulatedNodes, OneThatMissesTheEndOfTheBootstrapTakesItsPlaceAlsoAsAJoiningOne) {
  int interrupted = 0;
  for_seeds(3, [&](World& world) {
    const auto has_identity = [&](int id) { return world.host(id).disk.FileExists("/node/identity"); };
    for (int id = 1; id <= 3; ++id) world.host(id).start();
    ASSERT_TRUE(world.run_until(kPatience, [&] { return has_identity(1) || has_identity(2); }));
    Host& last = world.host(3);
    if (has_identity(3)) return;
    ++interrupted;
    last.stop();
    last.options.joins = true;
    last.start();
    EXPECT_TRUE(gets_vote(last) && writes(last));
  });
  EXPECT_GT(interrupted, 0);
}

TEST(SimulatedNodes, NoCommandFailsWhenLeadersCrashOrHandOver) {
  for_seeds(3, [](World& world) {
    world.is_network_ordered = true;
    for (auto& [name, host] : world.hosts) host.options.replica.compaction = {};
    ASSERT_TRUE(bootstrap(world, 3));
    for (int round = 0; round < 4; ++round) {
      write_everywhere_for(world, 200 * kMillisecond);
      Host* const leader = leader_of(world);
      ASSERT_NE(leader, nullptr);
      ASSERT_EQ(leader->failures, 0U);
      round % 2 == 0 ? leader->stop() : leader->node()->driver().transfer_leadership(std::nullopt);
      write_everywhere_for(world, kSecond);
      leader->start();
      ASSERT_TRUE(writes(*leader));
    }
    world.run_for(2 * micros_of(world.host(1).options.request_timeout));
    for (auto& [name, host] : world.hosts) EXPECT_EQ(host.failures, 0U) << name;
  });
}

TEST(SimulatedNodes, CommandsAreAppliedOnceAmidFaults) {
  for_seeds(3, [](World& world) {
    ASSERT_TRUE(bootstrap(world, 3));
    change_leaders_under_load(world);
  });
}

TEST(SimulatedNodes, RepeatedCommandsKeepTheirOrder) {
  for_seeds(3, [](World& world) {
    world.is_network_ordered = true;
    ASSERT_TRUE(bootstrap(world, 3));
    change_leaders_under_load(world);
  });
}

TEST(SimulatedNodes, LateOnesJoinAmidCrashesCutsAndLostDisks) {
  for (const int size : {3, 5}) {
    for_seeds(size, [size](World& world) {
      expect_majority(world);
      ASSERT_TRUE(bootstrap(world, (size / 2) + 1));
      survive_faults(world);
    });
  }
}

TEST(SimulatedNodes, OneThatWasAddedSurvivesFaultsAndLearnsOfItsRemoval) {
  for_seeds(3, [](World& world) {
    ASSERT_TRUE(bootstrap(world, 3) && add_voter(world, 4));
    survive_faults(world);
    for (int id = 1; id <= 3; ++id)
      propose_change(world.host(id),
                     {.kind = raft::MemberCommand::Kind::kRemove, .member = {.id = raft::NodeId(4)}});
    EXPECT_TRUE(ending_of(world.host(4)).contains("was removed"));
    EXPECT_TRUE(writes(world.host(1)));
  });
}

TEST(SimulatedNodes, ALateOneKeepsItsIdAndCountsAsSoonAsItServes) {
  for_seeds(3, [](World& world) {
    expect_majority(world);
    ASSERT_TRUE(bootstrap(world, 2));
    Host& late = world.host(3);
    late.start();
    ASSERT_TRUE(writes(late));
    world.host(1).stop();
    EXPECT_TRUE(writes(late));
    EXPECT_TRUE(late.node()->driver().membership().is_voter(raft::NodeId(3)));
  });
}

TEST(SimulatedNodes, ALateOneThatHasVotedDoesNotVoteWithAnEmptyDisk) {
  for_seeds(3, [](World& world) {
    expect_majority(world);
    ASSERT_TRUE(bootstrap(world, 2) && bootstrap(world, 3));
    world.host(2).stop();
    ASSERT_TRUE(writes(world.host(3)));
    world.host(1).stop();
    world.host(3).wipe();
    for (const int id : {2, 3}) world.host(id).start();
    EXPECT_FALSE(writes(world.host(2), 10 * kSecond));
    EXPECT_TRUE(bootstrap(world, 3));
  });
}

TEST(SimulatedNodes, AMajorityWithEmptyDisksWaitsForTheNodeThatHasTheData) {
  for_seeds(3, [](World& world) {
    ASSERT_TRUE(bootstrap(world, 3));
    world.host(1).stop();
    for (const int id : {2, 3}) world.host(id).wipe();
    for (const int id : {2, 3}) world.host(id).start();
    EXPECT_FALSE(writes(world.host(2), 30 * kSecond));
    EXPECT_EQ(world.clusters.size(), 1U);
  });
}

TEST(SimulatedNodes, TheFirstNodeCreatesAClusterOnlyIfItsOptionsSaySo) {
  for_seeds(1, [](World& world) {
    Host& first = world.host(1);
    expect_majority(world);
    ASSERT_TRUE(bootstrap(world, 1));
    first.stop();
    first.options.bootstrap_expect = 0;
    ASSERT_TRUE(bootstrap(world, 1) && add_voter(world, 2) && add_voter(world, 3));
    for (const int id : {2, 3}) world.host(id).stop();
    first.wipe();
    first.start();
    EXPECT_FALSE(writes(first, 30 * kSecond));
    for (const int id : {2, 3}) world.host(id).start();
    EXPECT_TRUE(ending_of(first).contains("expect one of theirs"));
    EXPECT_EQ(world.clusters.size(), 1U);
  });
}

TEST(SimulatedNodes, FormerPeersStopTheFirstNodeEvenAfterItHasWrittenAlone) {
  for (const int size : {2, 3}) {
    for_seeds(1, [size](World& world) {
      expect_majority(world);
      ASSERT_TRUE(bootstrap(world, 1));
      for (int id = 2; id <= size; ++id) ASSERT_TRUE(add_voter(world, id));
      Host& first = world.host(1);
      first.wipe();
      first.start();
      ASSERT_TRUE(ending_of(first).contains("expect one of theirs"));
      EXPECT_EQ(world.clusters.size(), 1U);
      for (int id = 2; id <= size; ++id) world.host(id).stop();
      ASSERT_TRUE(bootstrap(world, 1));
      for (int id = 2; id <= size; ++id) world.host(id).start();
      EXPECT_TRUE(ending_of(first).contains("expect one of theirs"));
    });
  }
}

TEST(SimulatedNodes, TheFirstNodeNeverBootstrapsAgainOnceItsOptionsSayThatItJoins) {
  for_seeds(1, [](World& world) {
    expect_majority(world);
    ASSERT_TRUE(bootstrap(world, 1) && add_voter(world, 2) && add_voter(world, 3));
    Host& first = world.host(1);
    first.stop();
    first.options.joins = true;
    first.options.members = world.host(3).options.members;
    ASSERT_TRUE(bootstrap(world, 3));
    for (const int id : {2, 3}) world.host(id).stop();
    first.wipe();
    first.start();
    EXPECT_FALSE(writes(first, 10 * kSecond));
    EXPECT_TRUE(bootstrap(world, 3));
    EXPECT_EQ(world.clusters.size(), 1U);
  });
}

TEST(SimulatedNodes, OneStopsWhenFilesVanishFromTheDirectoryOfItsLog) {
  for_seeds(1, [](World& world) {
    expect_majority(world);
    ASSERT_TRUE(bootstrap(world, 1));
    ASSERT_TRUE(world.host(1).disk.RemoveFile("/node/log/owner").ok());
    EXPECT_TRUE(ending_of(world.host(1)).contains("was removed while"));
  });
}

TEST(SimulatedNodes, OneThatHasLostItsIdentityRepairsItself) {
  for_seeds(3, [](World& world) {
    ASSERT_TRUE(bootstrap(world, 3));
    Host& host = world.host(3);
    host.stop();
    auto files = host.disk.image();
    ASSERT_EQ(files.erase("/node/identity"), 1U);
    host.disk.restore(files);
    host.start();
    EXPECT_TRUE(gets_vote(host) && writes(host));
  });
}

TEST(SimulatedNodes, ARevertedDiskDoesNotHelpToElectALeaderThatLacksCommands) {
  for_seeds(3, [](World& world) {
    ASSERT_TRUE(bootstrap(world, 3));
    Host& complete = world.host(1);
    Host& reverted = world.host(2);
    Host& witness = world.host(3);
    const auto snapshot = reverted.disk.image();
    ASSERT_TRUE(writes(complete));
    world.run_for(2 * kSecond);
    witness.stop();
    ASSERT_TRUE(writes(complete));
    complete.stop();
    reverted.stop();
    reverted.disk.restore(snapshot);
    reverted.start();
    witness.start();
    EXPECT_FALSE(writes(witness, 15 * kSecond));
    EXPECT_TRUE(bootstrap(world, 3));
  });
}

TEST(SimulatedNodes, ANodeFromBeforeTheClusterGrewCatchesUp) {
  for_seeds(1, [](World& world) {
    expect_majority(world);
    ASSERT_TRUE(bootstrap(world, 1));
    Host& first = world.host(1);
    const auto snapshot = first.disk.image();
    ASSERT_TRUE(add_voter(world, 2) && add_voter(world, 3));
    first.stop();
    ASSERT_TRUE(writes(world.host(2)));
    first.disk.restore(snapshot);
    first.options.members = world.host(3).options.members;
    first.options.bootstrap_expect = 0;
    first.start();
    EXPECT_TRUE(writes(first) && gets_vote(first));
    EXPECT_EQ(first.node()->driver().membership().voters.size(), 3U);
  });
}

TEST(SimulatedNodes, IncompleteDirectoriesAreRefusedAndOldCopiesAreSetAside) {
  for_seeds(3, [](World& world) {
    ASSERT_TRUE(bootstrap(world, 3));
    Host& host = world.host(3);
    host.stop();
    const auto whole = host.disk.image();
    const auto ending_without = [&](const std::string& part) {
      auto files = whole;
      std::erase_if(files, [&](const auto& file) { return file.first.starts_with("/node/" + part); });
      host.stop();
      host.disk.restore(files);
      host.start();
      return ending_of(host);
    };
    EXPECT_TRUE(ending_without("log").contains("the Raft log is missing"));
    for (const int other : {1, 2}) world.host(other).stop();  // otherwise the node repairs itself
    EXPECT_TRUE(ending_without("identity").contains("no identity file"));
    host.wipe();
    ASSERT_TRUE(bootstrap(world, 3));
    EXPECT_TRUE(ending_without("nothing").contains("was replaced"));
    EXPECT_TRUE(bootstrap(world, 3));
    EXPECT_TRUE(host.disk.FileExists("/node/identity.replaced-1"));
  });
}

}  // namespace
}  // namespace sim::nodes
