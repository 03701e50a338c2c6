#include "libraft/lifecycle/bootstrap_protocol.h"

#include <gtest/gtest.h>

#include <vector>

namespace raft {
namespace {

const std::vector<NodeId> kMembers{NodeId(1), NodeId(2), NodeId(3)};

Bootstrapper bootstrapper(std::uint64_t member, std::uint64_t nonce) {
  return {.member = NodeId(member), .nonce = nonce};
}
BootstrapProtocol member(std::uint64_t id, std::uint64_t nonce) {
  return {kMembers, {.self = bootstrapper(id, nonce), .bootstrappers = {}}};
}
BootstrapReport report_of(const BootstrapProtocol& founding) {
  return {.cluster = founding.cluster(),
          .sender = founding.state().self,
          .bootstrappers = founding.state().bootstrappers};
}
/// `one` asks `other`, which answers.
void ask(BootstrapProtocol& one, const BootstrapProtocol& other) {
  one.on_report(other.state().self.member, report_of(other));
}

TEST(BootstrapProtocol, AClusterOfOneIsFoundedAtOnce) {
  const BootstrapProtocol alone({NodeId(1)}, {.self = bootstrapper(1, 11), .bootstrappers = {}});
  EXPECT_EQ(alone.cluster(), cluster_id_of({bootstrapper(1, 11)}));
  EXPECT_NE(alone.cluster(), cluster_id_of({bootstrapper(1, 12)}));
  EXPECT_TRUE(alone.awaited().empty());
}

TEST(BootstrapProtocol, AllMembersFoundTheSameClusterWhenAllAreReady) {
  BootstrapProtocol a = member(1, 11);
  BootstrapProtocol b = member(2, 22);
  BootstrapProtocol c = member(3, 33);
  ask(a, b);
  EXPECT_EQ(a.awaited(), std::vector{NodeId(3)});
  EXPECT_TRUE(a.state().bootstrappers.empty());
  ask(a, c);
  EXPECT_EQ(a.state().bootstrappers,
            (Bootstrappers{bootstrapper(1, 11), bootstrapper(2, 22), bootstrapper(3, 33)}));
  EXPECT_FALSE(a.cluster()) << "the others are not ready";
  ask(b, a);
  ask(b, c);
  ask(c, b);
  ask(c, a);
  EXPECT_EQ(c.cluster(), cluster_id_of(a.state().bootstrappers));
  ask(a, c);
  ask(b, a);
  EXPECT_EQ(a.cluster(), c.cluster());
  EXPECT_EQ(b.cluster(), c.cluster());
}

TEST(BootstrapProtocol, AMemberThatMissedTheFoundingStillTakesItsPlace) {
  BootstrapProtocol a = member(1, 11);
  BootstrapProtocol b = member(2, 22);
  BootstrapProtocol c = member(3, 33);
  ask(b, a);
  ask(b, c);
  ask(c, a);
  ask(c, b);
  ask(a, b);
  ask(a, c);
  ASSERT_TRUE(a.cluster());
  ASSERT_FALSE(b.cluster());
  ask(b, member(3, 34));
  EXPECT_EQ(b.state().bootstrappers.back(), bootstrapper(3, 34)) << "it is ready for another list";
  BootstrapProtocol restarted(kMembers, b.state());
  ask(restarted, a);
  EXPECT_EQ(restarted.cluster(), a.cluster());
}

TEST(BootstrapProtocol, AMemberWhoseDirectoryWasLostIsExcluded) {
  const Bootstrappers bootstrappers{bootstrapper(1, 11), bootstrapper(2, 22), bootstrapper(3, 33)};
  BootstrapProtocol again = member(3, 34);
  again.on_report(NodeId(1), {.cluster = cluster_id_of(bootstrappers), .bootstrappers = bootstrappers});
  ask(again, member(2, 22));
  EXPECT_TRUE(again.excluded());
  EXPECT_EQ(again.awaited(), std::vector{NodeId(1)});
  again.on_silence(NodeId(1));
  EXPECT_TRUE(again.excluded()) << "the cluster still exists";
  EXPECT_TRUE(again.state().bootstrappers.empty());
  ask(again, member(1, 12));
  EXPECT_FALSE(again.excluded()) << "that directory was lost as well";
}

TEST(BootstrapProtocol, AReportWithAWrongListIsNotBelieved) {
  BootstrapProtocol a = member(1, 11);
  a.on_report(NodeId(2), {.cluster = 7, .bootstrappers = {bootstrapper(1, 11), bootstrapper(2, 22)}});
  EXPECT_TRUE(a.excluded());
  a.on_report(NodeId(9),
              {.cluster = cluster_id_of({bootstrapper(1, 11)}), .bootstrappers = {bootstrapper(1, 11)}});
  EXPECT_TRUE(a.excluded()) << "that is no initial member";
}

TEST(BootstrapProtocol, FewerMembersFoundAClusterOnlyIfThatIsAccepted) {
  BootstrapProtocol a = member(1, 11);
  BootstrapProtocol b = member(2, 22);
  ask(a, b);
  a.on_silence(NodeId(3));
  EXPECT_TRUE(a.state().bootstrappers.empty());
  a.accept(2);
  b.accept(2);
  ask(b, a);
  ask(a, b);
  EXPECT_EQ(a.cluster(), cluster_id_of({bootstrapper(1, 11), bootstrapper(2, 22)}));
  BootstrapProtocol late = member(3, 33);
  late.accept(2);
  ask(late, b);
  ask(late, a);
  EXPECT_TRUE(late.excluded());
}

TEST(BootstrapProtocol, AMemberThatIsOnTheListIsWaitedForEvenIfFewerWouldDo) {
  BootstrapProtocol a = member(1, 11);
  a.accept(2);
  ask(a, member(2, 22));
  ask(a, member(3, 33));
  a.on_silence(NodeId(3));
  EXPECT_EQ(a.state().bootstrappers.size(), 3U);
  EXPECT_EQ(a.awaited(), (std::vector{NodeId(2), NodeId(3)}));
}

}  // namespace
}  // namespace raft
