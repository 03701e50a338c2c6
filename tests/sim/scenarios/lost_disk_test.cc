// Disks are emptied, and clusters are founded and restored. There must never be members of two clusters, and
// no member may take part again without its data.
#include <algorithm>

#include "libkv/directory/member_files.h"
#include "libkv/machine/command_version.h"
#include "libkv/server/membership/membership_requests.h"
#include "libraft/core/describe.h"
#include "libraft/membership/reconfiguration.h"
#include "tests/sim/run/seed.h"
#include "tests/sim/scenarios/scenario.h"

namespace sim {
namespace {

using raft::NodeId;

/// The member table of the leader.
std::vector<kv::MemberInfo> members_at_leader(Scenario& s) {
  const Node* const leader = s.cluster().leader();
  return leader == nullptr ? std::vector<kv::MemberInfo>() : leader->machine().members();
}

bool has_member(Scenario& s, NodeId id) {
  const auto all = members_at_leader(s);
  return std::ranges::find(all, id, &kv::MemberInfo::id) != all.end();
}

/// Waits until the leader has replaced the member, whose disk was emptied.
void await_replacement(Scenario& s, NodeId lost) {
  const bool replaced = s.cluster().run_until(
      120 * kSecond, [&] { return s.cluster().leader() != nullptr && !has_member(s, lost); });
  if (!replaced) s.cluster().fail("member " + raft::describe(lost) + " was not replaced");
}

TEST(LostDisk, OfEveryMemberInTurnHealsWithoutLosingAWrite) {
  for_seeds_with(
      [](SimOptions& options) {
        options.network = unreliable_network();
        compact_often(options);
      },
      [](Scenario& s) {
        s.cluster().clients().start();
        s.put_to_leader(5);
        for (std::uint64_t id = 1; id <= 3 && !s.cluster().failed(); ++id) {
          const bool emptied = s.cluster().run_until(
              60 * kSecond, [&] { return s.cluster().servers().empty_disk(NodeId(id)); });
          if (!emptied) s.cluster().fail("a majority without member " + std::to_string(id) + " has no data");
          await_replacement(s, NodeId(id));
        }
      });
}

TEST(LostDisk, ThatIsEmptiedAgainBeforeTheNewMemberCanVoteHeals) {
  for_seeds(3, [](Scenario& s) {
    s.put_to_leader(5);
    const NodeId lost = s.follower().self();
    ASSERT_TRUE(s.cluster().servers().empty_disk(lost));
    const bool added = s.cluster().run_until(60 * kSecond, [&] { return members_at_leader(s).size() == 4; });
    if (!added) s.cluster().fail("the leader does not add a new member");
    Random random(1);
    s.cluster().servers().interrupt(random, true);
    await_replacement(s, lost);
  });
}

/// The leader decides to replace a learner, but the learner becomes a voter before the command is applied.
TEST(LostDisk, ThatIsEmptiedAgainWhileTheNewMemberBecomesAVoterHeals) {
  for_seeds(3, [](Scenario& s) {
    s.put_to_leader(5);
    ASSERT_TRUE(s.cluster().servers().empty_disk(s.follower().self()));
    std::optional<kv::MemberInfo> learner;
    const bool added = s.cluster().run_until(60 * kSecond, [&] {
      for (const kv::MemberInfo& member : members_at_leader(s)) {
        if (member.learner) learner = member;
      }
      return learner.has_value();
    });
    if (!added) return s.cluster().fail("the leader does not add a new member");
    const auto command = raft::replacement_of(members_at_leader(s), learner->id, 1, true);
    s.await_voter(learner->id);
    if (s.cluster().failed()) return;
    s.cluster().clients().write(s.leader(), kv::operation_of(*command), 5 * kSecond);
    ASSERT_TRUE(s.cluster().servers().empty_disk(learner->id));
    const bool replaced = s.cluster().run_until(
        120 * kSecond, [&] { return s.cluster().servers().complete() && !has_member(s, learner->id); });
    if (!replaced) s.cluster().fail("the server does not get a place in the cluster again");
  });
}

/// Runs a random load, with the faults that `adapt` enables. Returns how often `event` has happened.
template <class Adapt>
std::uint64_t run_seeds_with(CoverageEvent event, Adapt adapt) {
  Coverage coverage;
  for (std::uint64_t seed = 1; seed <= kScenarioSeeds; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    SimOptions options = fault_free_options(seed);
    options.duration = 20 * kSecond;
    options.load.think_time = 200 * kMillisecond;
    adapt(options);
    Trace trace(Trace::Output::kNone);
    const SeedResult result = run_seed(options, trace, coverage);
    EXPECT_FALSE(result.failed) << result.failure;
  }
  return coverage.count_of(event);
}

TEST(Founding, MembersFoundOneClusterAlthoughMessagesProcessesAndDisksAreLost) {
  const auto interrupted = run_seeds_with(CoverageEvent::kFirstStartInterrupted, [](SimOptions& options) {
    options.members = 5;
    options.founding = true;
    options.network = unreliable_network();
    options.faults.first_start = 200 * kMillisecond;
    options.faults.emptied_disk = 10 * kSecond;
  });
  EXPECT_GT(interrupted, 10U);
}

/// Members 2 and 3 do not know each other, so they are not ready when member 1 knows both. If member 1
/// founded the cluster, then member 2 and a server with an empty disk could found another one.
TEST(Founding, NoMemberFoundsTheClusterBeforeAllAreReady) {
  for_seeds_with([](SimOptions& options) { options.founding = true; },
                 [](Scenario& s) {
                   Cluster& cluster = s.cluster();
                   const auto server = [&](std::size_t number) {
                     return cluster.servers().address(number - 1);
                   };
                   cluster.network().cut_both(server(2), server(3));
                   cluster.run_until(kSecond, [&] { return !cluster.running().empty(); });
                   cluster.network().cut_both(server(1), server(2));
                   cluster.network().cut_both(server(1), server(3));
                   cluster.network().heal(server(2), server(3));
                   Random random(1);
                   cluster.servers().interrupt(random, true);
                   cluster.run_for(10 * kSecond);
                   cluster.network().heal_all();
                   if (!cluster.run_until(60 * kSecond, [&] { return cluster.servers().complete(); }))
                     cluster.fail("the cluster is not founded");
                 });
}

/// A member that starts must have its whole log, which the checks of Raft compare with what it has written.
TEST(LostDisk, EveryCombinationOfMissingPartsHeals) {
  for (std::uint64_t parts = 1; parts < 1U << Servers::kDirectoryParts; ++parts) {
    SCOPED_TRACE("parts " + std::to_string(parts));
    for_seeds_with(
        [](SimOptions& options) {
          options.founding = true;
          if (options.seed % 2 == 0) compact_often(options);
        },
        [parts](Scenario& s) {
          Servers& servers = s.cluster().servers();
          ASSERT_TRUE(s.cluster().run_until(60 * kSecond, [&] { return servers.complete(); }));
          s.put_to_leader(15);
          ASSERT_TRUE(servers.remove_parts(s.follower().self(), parts));
          if (!s.cluster().run_until(120 * kSecond, [&] { return servers.complete(); }))
            s.cluster().fail("the server does not get a place in the cluster again");
        });
  }
}

/// Operators often change --initial-cluster-state to "existing" after the first start.
TEST(LostDisk, AFounderBuildsItsStateAgainWhateverItsSettingsSay) {
  for_seeds_with([](SimOptions& options) { options.founding = true; },
                 [](Scenario& s) {
                   constexpr std::uint64_t kOnlyTheState = 8;
                   s.put_to_leader(3);
                   Node& member = s.follower();
                   s.cluster().servers().rotate_addresses({&member});
                   s.cluster().run_for(10 * kSecond);
                   ASSERT_TRUE(s.cluster().servers().remove_parts(member.self(), kOnlyTheState));
                   s.cluster().run_for(kSecond);
                   EXPECT_TRUE(member.running());
                 });
}

/// Runs `script` with a cluster that has grown from one member to three, and the ID of that one.
template <class Script>
void for_grown_clusters(Script script, bool hellos_have_urls = false) {
  for_seeds_with(
      [=](SimOptions& options) {
        options.founding = options.grown = true;
        options.hellos_have_urls = hellos_have_urls;
      },
      [&](Scenario& s) {
        s.cluster().grow();
        s.put_to_leader(3);
        script(s, s.cluster().servers().address(0));
      });
}

void await(Scenario& s, const std::string& what, const std::function<bool()>& condition) {
  if (!s.cluster().run_until(120 * kSecond, condition)) s.cluster().fail(what);
}

std::uint64_t count_of(Scenario& s, CoverageEvent event) {
  return s.cluster().coverage().count_of(event);
}

void lose_disk(Scenario& s, NodeId member) {
  await(s, "the others do not have the data", [&] { return s.cluster().servers().empty_disk(member); });
}

TEST(GrownCluster, ItsFirstMemberFoundsNoOtherOneAfterItHasLostItsDisk) {
  for_grown_clusters([](Scenario& s, NodeId first) {
    lose_disk(s, first);
    await_replacement(s, first);
    EXPECT_EQ(count_of(s, CoverageEvent::kStoppedByFormerPeers), 1U);
    EXPECT_EQ(count_of(s, CoverageEvent::kSecondClusterFounded), 0U);
  });
}

TEST(GrownCluster, FormerPeersThatConnectLaterStopTheSecondClusterForGood) {
  for_grown_clusters([](Scenario& s, NodeId first) {
    s.cluster().isolate(first);
    lose_disk(s, first);
    await(s, "no cluster is founded", [&] { return count_of(s, CoverageEvent::kSecondClusterFounded) > 0; });
    s.cluster().reconnect(first);
    await_replacement(s, first);
    EXPECT_EQ(count_of(s, CoverageEvent::kStoppedByFormerPeers), 1U);
  });
}

TEST(GrownCluster, ItsFirstMemberWaitsForTheOthersUnlessItIsToldThatTheClusterIsNew) {
  for_grown_clusters([](Scenario& s, NodeId first) {
    s.cluster().servers().habits().gives_new = false;
    s.cluster().isolate(first);
    lose_disk(s, first);
    s.cluster().run_for(30 * kSecond);
    s.cluster().reconnect(first);
    await_replacement(s, first);
    EXPECT_EQ(count_of(s, CoverageEvent::kStoppedByFormerPeers), 1U);
  });
}

TEST(GrownCluster, ItsFirstMemberJoinsThroughThoseThatCallIt) {
  for (const bool is_called_late : {false, true}) {
    const auto script = [=](Scenario& s, NodeId first) {
      if (is_called_late) s.cluster().isolate(first);
      lose_disk(s, first);
      await(s, "no cluster is founded",
            [&] { return !is_called_late || count_of(s, CoverageEvent::kSecondClusterFounded) > 0; });
      s.cluster().reconnect(first);
      await_replacement(s, first);
      EXPECT_EQ(count_of(s, CoverageEvent::kStoppedByFormerPeers), 0U) << "the operator was needed";
    };
    for_grown_clusters(script, true);
  }
}

TEST(GrownCluster, AnAddedMemberKeepsItsIdWithTheSettingsOfAnInitialOne) {
  for_grown_clusters([](Scenario& s, NodeId /*first*/) {
    s.cluster().servers().habits().gives_existing = false;
    const NodeId id = s.cluster().next_id();
    const std::uint64_t write = s.cluster().clients().write(s.leader(), addition_of(id), kSecond);
    await(s, "the member is not added", [&] { return s.cluster().clients().done(write); });
    s.cluster().join(id);
    await(s, "the member does not start", [&] { return s.cluster().node(id)->running(); });
  });
}

/// Only the file beside the folder `member` is left. Servers fails the run if a second cluster starts.
TEST(Volume, ThatNoMemberHasMountedIsNotReplacedByANewCluster) {
  for_seeds_with([](SimOptions& options) { options.founding = true; },
                 [](Scenario& s) {
                   s.put_to_leader(3);
                   await(s, "a member does not run", [&] { return s.cluster().running().size() == 3; });
                   std::vector<std::pair<Server*, std::unique_ptr<Server::Disk>>> volumes;
                   for (Node* const member : s.cluster().running()) {
                     Server& server = member->host();
                     server.stop(false);
                     const std::string beside = server.settings().data_dir + "/identity";
                     const std::string text = server.disk().image().at(beside);
                     volumes.emplace_back(&server, server.replace_disk(std::make_unique<Server::Disk>()));
                     const kv::MemberFiles empty(server.settings().directory());
                     ASSERT_TRUE(empty.prepare() && empty.directory().write(beside, text));
                     server.start();
                   }
                   s.cluster().run_for(30 * kSecond);
                   EXPECT_TRUE(s.cluster().running().empty());
                   for (auto& [server, volume] : volumes) {
                     server->stop(false);
                     server->replace_disk(std::move(volume));
                     server->start();
                   }
                   s.put_to_leader(1);
                 });
}

TEST(GrownCluster, AMemberThatHasJoinedIsReplacedAfterEachLossOfItsDisk) {
  for_grown_clusters([](Scenario& s, NodeId /*first*/) {
    for (int i = 0; i < 2; ++i) {
      const NodeId joined = s.cluster().servers().address(1);
      lose_disk(s, joined);
      await_replacement(s, joined);
    }
    EXPECT_EQ(count_of(s, CoverageEvent::kJoinedMemberReplaced), 2U);
  });
}

TEST(GrownCluster, ASilentMemberDoesNotDelayOneThatJoins) {
  for_grown_clusters([](Scenario& s, NodeId first) {
    s.cluster().node(first)->pause(10 * kSecond);
    s.put(s.leader(first));
    const Micros began = s.cluster().now();
    const NodeId id = s.cluster().next_id();
    const std::uint64_t write = s.cluster().clients().write(s.leader(), addition_of(id), kSecond);
    await(s, "the member is not added", [&] { return s.cluster().clients().done(write); });
    s.cluster().join(id);
    await(s, "the member does not start", [&] { return s.cluster().node(id)->running(); });
    EXPECT_LT(s.cluster().now() - began, kSecond);
  });
}

TEST(Volume, ThatReturnsAfterItsMemberWasReplacedIsSetAside) {
  for_grown_clusters([](Scenario& s, NodeId /*first*/) {
    Servers& servers = s.cluster().servers();
    const NodeId old = servers.address(s.cluster().options().seed % 3);
    await(s, "the others do not have the data", [&] { return servers.unmount(old); });
    await(s, "the member is not replaced", [&] { return servers.mount_again(); });
    await(s, "the server does not join again", [&] { return servers.complete(); });
    s.cluster().run_for(10 * kSecond);  // with the old data, it would find out again and again
    EXPECT_EQ(count_of(s, CoverageEvent::kOldDataSetAside), 1U);
  });
}

TEST(Volume, ThatReturnsIsSetAsideAlthoughItsMemberCannotAskForASuccessorAtFirst) {
  for_grown_clusters([](Scenario& s, NodeId /*first*/) {
    Servers& servers = s.cluster().servers();
    const std::uint64_t seed = s.cluster().options().seed;
    const NodeId old = servers.address(seed % 3);
    Server& host = s.cluster().node(old)->host();
    await(s, "the others do not have the data", [&] { return servers.unmount(old); });
    await(s, "the member is not replaced", [&] { return servers.mount_again(); });
    await(s, "the server does not start", [&] { return host.participant() != nullptr; });
    const std::uint64_t process = host.process();
    // A lack of descriptors may last longer than any other failure.
    const Micros lasts = (seed % 2 == 0 ? 30 : 8) * kSecond;
    host.fail_requests_until(s.cluster().now() + lasts,
                             seed % 2 == 0 ? raft::Cause::kNoDescriptor : raft::Cause::kOther);
    s.cluster().run_for(lasts - kSecond);
    EXPECT_EQ(host.process(), process) << "a service manager would not restart it";
    await(s, "the server does not join again", [&] { return servers.complete(); });
    s.cluster().run_for(10 * kSecond);
    EXPECT_EQ(count_of(s, CoverageEvent::kOldDataSetAside), 1U);
  });
}

TEST(Restore, MembersOfTheEarlierClusterDoNotStopASingleRestoredMember) {
  SimOptions options = fault_free_options(1);
  EventQueue queue;
  Trace trace(Trace::Output::kNone);
  Coverage coverage;
  Cluster earlier(options, queue, trace, coverage);
  earlier.retire(NodeId(1));
  options.members = 1;
  ++options.seed;  // for another ID of the cluster
  Cluster restored(options, queue, trace, coverage, &earlier);
  restored.run_for(10 * kSecond);
  EXPECT_FALSE(restored.failed()) << restored.failure();
  EXPECT_NE(restored.leader(), nullptr);
}

TEST(Restore, AMemberOfTheEarlierClusterTakesNoPartInTheRestoredOne) {
  const auto rejected = run_seeds_with(CoverageEvent::kOtherClusterRejected,
                                       [](SimOptions& options) { options.restored = true; });
  EXPECT_GT(rejected, 10U);
}

}  // namespace
}  // namespace sim
