#include "libraft/net/asio_transport.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <set>
#include <thread>

#include "libraft/net/codec.h"
#include "libraft/net/member_list.h"
#include "tests/support/reserved_port.h"
#include "tests/support/wait_limit.h"
#include "tests/unit/net/member.h"
#include "tests/unit/net/raw_socket.h"
#include "tests/unit/net/sample_messages.h"

namespace raft {
namespace {

TEST(AsioTransport, CarriesMessagesBothWaysInOrder) {
  ConnectedPair pair;
  for (std::uint64_t batch = 0; batch < 100; ++batch) {
    pair.a.send(pair.b.id(), numbered_messages(batch * 10, 10));
    pair.b.send(pair.a.id(), numbered_messages(5000 + batch * 10, 10));
  }
  ASSERT_TRUE(pair.a.wait_received(pair.b.id(), 1000));
  ASSERT_TRUE(pair.b.wait_received(pair.a.id(), 1000));
  EXPECT_TRUE(in_order_from(0, pair.b.received(pair.a.id())));
  EXPECT_TRUE(in_order_from(5000, pair.a.received(pair.b.id())));
}

bool is_chunk(const Message& message) {
  return std::holds_alternative<SnapshotChunk>(message);
}

TEST(AsioTransport, AThreadThatWaitsDoesTheIo) {
  Member other(2);
  other.start();
  const auto transport = std::move(*AsioTransport::create(member_options(1)));
  std::size_t received = 0;
  ASSERT_TRUE(transport->start_without_thread(
      [&](NodeId, const std::vector<Message>& messages) { received += messages.size(); }));
  ASSERT_TRUE(transport->set_peer({other.id(), {{"127.0.0.1", other.port()}}}));
  other.add_peer(1, transport->bound_ports().front());
  const auto wait_until = [&](std::chrono::milliseconds limit, const std::function<bool()>& condition) {
    const auto deadline = std::chrono::steady_clock::now() + raft::testing::kWaitLimit;
    while (!condition() && std::chrono::steady_clock::now() < deadline) transport->wait(limit);
    return condition();
  };
  ASSERT_TRUE(wait_until(std::chrono::milliseconds(1), [&] {
    return transport->connected(other.id()) && other.transport->connected(NodeId(1));
  }));
  transport->send(other.id(), numbered_messages(1, 3));
  EXPECT_TRUE(other.wait_received(NodeId(1), 3)) << "the I/O thread sends at once, without waiting";
  other.send(NodeId(1), numbered_messages(1, 2));
  EXPECT_TRUE(wait_until(std::chrono::milliseconds(0), [&] { return received == 2; }));
  std::thread waker([&] { transport->wake(); });
  transport->wait(std::chrono::hours(1));
  waker.join();
  transport->stop();
}

TEST(AsioTransport, AnotherThreadSendsWhileNoneDoesTheIo) {
  Member other(2);
  other.start();
  const auto transport = std::move(*AsioTransport::create(member_options(1)));
  ASSERT_TRUE(transport->start_without_thread([](NodeId, const std::vector<Message>&) {}));
  ASSERT_TRUE(transport->set_peer({other.id(), {{"127.0.0.1", other.port()}}}));
  const auto deadline = std::chrono::steady_clock::now() + raft::testing::kWaitLimit;
  while (!transport->connected(other.id()) && std::chrono::steady_clock::now() < deadline)
    transport->wait(std::chrono::milliseconds(1));
  std::jthread([&] { transport->send(other.id(), numbered_messages(1, 3)); }).join();
  EXPECT_TRUE(other.wait_received(NodeId(1), 3));
}

TEST(AsioTransport, AWaitEndsAtTheLastTimeThatWasSet) {
  const auto transport = std::move(*AsioTransport::create(member_options(1)));
  for (int round = 0; round < 2; ++round) {
    const auto when = std::chrono::steady_clock::now() + std::chrono::milliseconds(20);
    ASSERT_TRUE(transport->wake_at(when + std::chrono::hours(1)));
    const std::jthread setter([&] { transport->wake_at(when); });
    transport->wait(raft::testing::kWaitLimit);
    EXPECT_GE(std::chrono::steady_clock::now(), when);
    EXPECT_LT(std::chrono::steady_clock::now(), when + (raft::testing::kWaitLimit / 2));
  }
}

TEST(AsioTransport, CarriesEveryKindOfMessage) {
  ConnectedPair pair;
  std::vector<Message> sent = messages_without_snapshots();
  pair.a.send(pair.b.id(), sent);
  ASSERT_TRUE(pair.b.wait_received(pair.a.id(), sent.size()));
  auto received = pair.b.received(pair.a.id());
  // Each connection keeps its order.
  for (auto* messages : {&sent, &received}) std::ranges::stable_sort(*messages, {}, connection_kind);
  for (std::size_t i = 0; i < received.size(); ++i) EXPECT_EQ(dump(received[i]), dump(sent[i]));
}

TEST(AsioTransport, SendsSnapshotsOnASeparateConnection) {
  ConnectedPair pair;
  const SnapshotChunk chunk{Term(7), 3, {Index(9), Term(6)}, 0, shared(std::string(100000, 's'))};
  const auto arrived = [&] {
    const auto received = pair.b.received(pair.a.id());
    return std::find_if(received.begin(), received.end(), is_chunk) != received.end();
  };
  // The first chunk opens the connection, and waits for it.
  pair.a.send(pair.b.id(), chunk);
  ASSERT_TRUE(pair.b.wait_until(arrived));
  pair.a.send(pair.b.id(), TimeoutNow{Term(1)});
  pair.a.send(pair.b.id(), chunk);
  pair.a.send(pair.b.id(), TimeoutNow{Term(2)});
  ASSERT_TRUE(pair.b.wait_until([&] {
    const auto received = pair.b.received(pair.a.id());
    return std::count_if(received.begin(), received.end(), [](const Message& message) {
             return std::holds_alternative<TimeoutNow>(message);
           }) == 2;
  }));
  // Messages are counted after they were passed to the socket, so the other side may receive them earlier.
  EXPECT_TRUE(pair.a.wait_until([&] { return pair.a.counters(pair.b.id()).messages_sent >= 2; }));
  EXPECT_EQ(pair.a.counters(pair.b.id()).messages_sent, 2U) << "states count for themselves";
}

TEST(AsioTransport, SendsTheMemberListToANodeThatIsNotAMember) {
  AsioTransportOptions options = member_options(1);
  options.member_list = [](std::string_view request) { return "these and those" + std::string(request); };
  Member member(std::move(options));
  member.start();
  const auto member_list =
      request_member_list({"127.0.0.1", member.port()}, std::nullopt, std::chrono::seconds(20));
  ASSERT_TRUE(member_list) << member_list.error().text();
  EXPECT_EQ(*member_list, "these and those");
}

TEST(AsioTransport, RespondsToSeveralRequestsAtTheSameTime) {
  AsioTransportOptions options = member_options(1);
  options.member_list = [](std::string_view request) { return "to " + std::string(request); };
  Member member(std::move(options));
  member.start();
  const auto client = MemberListClient::create(std::nullopt);
  ASSERT_TRUE(client);
  std::set<std::string> responses;
  for (const std::string& body : {std::string("a"), std::string(kMemberListRequestBytesMax, 'b')}) {
    (*client)->request({"localhost", member.port()}, body, std::chrono::seconds(20),
                       [&](const Result<std::string>& got) { responses.insert(got.value_or("an error")); });
  }
  const auto deadline = std::chrono::steady_clock::now() + raft::testing::kWaitLimit;
  (*client)->wake();
  (*client)->run_until(deadline);
  EXPECT_TRUE(responses.empty()) << "it was woken first";
  (*client)->run_until(deadline);
  EXPECT_EQ(responses.size(), 1U) << "it returns after each response";
  (*client)->run_until(deadline);
  EXPECT_EQ(responses, (std::set<std::string>{"to a", "to " + std::string(kMemberListRequestBytesMax, 'b')}));
}

TEST(AsioTransport, ReportsWhyThereIsNoMemberList) {
  const testing::ReservedPort port;
  Member silent(member_options(2, port.number()));
  silent.start();
  const auto closed =
      request_member_list({"127.0.0.1", silent.port()}, std::nullopt, std::chrono::seconds(20));
  ASSERT_FALSE(closed);
  EXPECT_EQ(closed.error().what, "connection closed by the peer");
  const std::uint16_t gone = silent.port();
  silent.transport->stop();
  const auto nobody = request_member_list({"127.0.0.1", gone}, std::nullopt, std::chrono::seconds(20));
  ASSERT_FALSE(nobody);
  EXPECT_EQ(nobody.error().code, ErrorCode::kUnavailable);
}

TEST(AsioTransport, InformsAMemberThatItWasRemoved) {
  AsioTransportOptions options = member_options(1);
  std::atomic<bool> informed = false;
  options.on_removed = [&](const std::string&) { informed = true; };
  Member removed(std::move(options));
  options = member_options(2);
  options.is_removed = [](NodeId id) { return id == NodeId(1); };
  Member other(std::move(options));
  other.start();
  removed.add_peer(other);
  removed.start();
  EXPECT_TRUE(removed.wait_until([&] { return informed.load(); }));
  EXPECT_FALSE(removed.transport->connected(other.id()));
}

TEST(AsioTransport, InformsAConnectedMemberThatItWasRemoved) {
  AsioTransportOptions options = member_options(1);
  std::atomic<bool> informed = false;
  options.on_removed = [&](const std::string&) { informed = true; };
  Member leaving(std::move(options));
  options = member_options(2);
  std::atomic<bool> removed = false;
  options.is_removed = [&](NodeId) { return removed.load(); };
  Member other(std::move(options));
  other.add_peer(leaving);
  leaving.add_peer(other);
  other.start();
  leaving.start();
  ASSERT_TRUE(leaving.wait_connected(other.id()));
  ASSERT_TRUE(other.wait_connected(leaving.id()));
  removed = true;
  other.transport->remove_peer(leaving.id());
  EXPECT_TRUE(leaving.wait_until([&] { return informed.load(); }));
}

TEST(AsioTransport, CarriesTheLargestEntry) {
  ConnectedPair pair;
  AppendEntries append{.term = Term(1), .previous = {Index(1), Term(1)}};
  append.entries = entries_from(2, 1, {std::string(kPayloadBytesMax, 'L')});
  pair.a.send(pair.b.id(), append);
  pair.a.send(pair.b.id(), ForwardProposals{Term(2), {}});
  ASSERT_TRUE(pair.b.wait_received(pair.a.id(), 1));
  const auto received = pair.b.received(pair.a.id());
  EXPECT_EQ(std::get<AppendEntries>(received.front()).entries.front().bytes(),
            append.entries.front().bytes());
}

TEST(AsioTransport, CarriesAHundredThousandMessages) {
  constexpr std::size_t kMessages = 100000;
  ConnectedPair pair;
  const auto begin = std::chrono::steady_clock::now();
  const std::string payload(256, 'p');
  for (std::size_t sent = 0; sent < kMessages; sent += 50) {
    std::vector<Message> batch;
    for (std::size_t i = 0; i < 50; ++i) {
      AppendEntries append{.term = Term(sent + i), .previous = {Index(1), Term(1)}};
      append.entries = entries_from(2, 1, {payload});
      batch.emplace_back(std::move(append));
    }
    // Send no more than the queue accepts, as Raft does.
    ASSERT_TRUE(
        pair.b.wait_until([&] { return pair.b.counters(pair.a.id()).messages_received + 8000 >= sent; }));
    pair.a.send(pair.b.id(), std::move(batch));
  }
  ASSERT_TRUE(pair.b.wait_received(pair.a.id(), kMessages));
  const auto took = std::chrono::steady_clock::now() - begin;
  RecordProperty("microseconds",
                 static_cast<int>(std::chrono::duration_cast<std::chrono::microseconds>(took).count()));
  EXPECT_TRUE(in_order_from(0, pair.b.received(pair.a.id())));
  EXPECT_EQ(pair.a.counters(pair.b.id()).messages_dropped, 0U);
}

TEST(AsioTransport, CountsSentAndReceivedMessages) {
  ConnectedPair pair;
  pair.a.send(pair.b.id(), numbered_messages(1, 10));
  ASSERT_TRUE(pair.b.wait_received(pair.a.id(), 10));
  ASSERT_TRUE(pair.a.wait_until([&] { return pair.a.counters(pair.b.id()).messages_sent == 10; }));
  const PeerCounters sent = pair.a.counters(pair.b.id());
  const PeerCounters received = pair.b.counters(pair.a.id());
  EXPECT_TRUE(sent.connected);
  EXPECT_EQ(sent.connects, 1U);
  EXPECT_EQ(sent.messages_dropped, 0U);
  EXPECT_GT(sent.bytes_sent, 90U);
  EXPECT_EQ(received.messages_received, 10U);
  EXPECT_GT(received.bytes_received, 90U);
  EXPECT_EQ(pair.b.transport->counters().accepted, 2U) << "one of them for entries";
}

TEST(AsioTransport, DropsAndCountsMessagesWithoutAConnection) {
  Member a(1);
  RawListener silent;
  a.add_peer(2, silent.port());
  a.start();
  EXPECT_FALSE(a.transport->connected(NodeId(2)));
  for (int i = 0; i < 1000; ++i) a.send(NodeId(2), numbered_messages(1, 10));
  EXPECT_EQ(a.counters(NodeId(2)).messages_dropped, 10000U);
  a.send(NodeId(77), numbered_messages(1, 3));
  EXPECT_EQ(a.counters(NodeId(77)).messages_dropped, 3U);
}

TEST(AsioTransport, ConnectsToAPeerThatStartsLater) {
  Member a(1);
  const testing::ReservedPort port;
  a.add_peer(2, port.number());
  a.start();
  ASSERT_TRUE(a.wait_logged("event=peer-unreachable peer=2"));
  Member b(member_options(2, port.number()));
  b.start();
  EXPECT_TRUE(a.wait_connected(b.id()));
}

TEST(AsioTransport, ReconnectsAfterThePeerRestarts) {
  Member a(1);
  a.start();
  const testing::ReservedPort port;
  for (int restart = 1; restart <= 3; ++restart) {
    Member b(member_options(2, port.number()));
    b.add_peer(a);
    b.start();
    a.add_peer(b);
    ASSERT_TRUE(a.wait_connected(b.id()));
    ASSERT_TRUE(b.wait_connected(a.id()));
    a.send(b.id(), numbered_messages(1, 1));
    ASSERT_TRUE(b.wait_received(a.id(), 1));
    b.send(a.id(), numbered_messages(static_cast<std::uint64_t>(restart), 1));
    ASSERT_TRUE(a.wait_received(b.id(), static_cast<std::size_t>(restart)));
    b.transport->stop();
    ASSERT_TRUE(a.wait_until([&] { return !a.transport->connected(b.id()); }));
  }
  EXPECT_TRUE(in_order_from(1, a.received(NodeId(2))));
  EXPECT_EQ(a.counters(NodeId(2)).connects, 3U);
}

TEST(AsioTransport, LogsAnUnreachablePeerOnce) {
  Member a(1);
  const testing::ReservedPort nobody;
  a.add_peer(2, nobody.number());
  a.start();
  ASSERT_TRUE(a.wait_until([&] { return a.counters(NodeId(2)).connect_failures >= 5; }));
  EXPECT_EQ(a.logged("event=peer-unreachable peer=2"), 1U);
}

TEST(AsioTransport, KeepsCallingAClosedPortOfThisMachineWithoutGrowingPauses) {
  AsioTransportOptions options = member_options(1);
  options.limits.reconnect_delay_max = std::chrono::hours(1);
  Member a(std::move(options));
  const testing::ReservedPort nobody;
  a.add_peer(2, nobody.number());
  a.start();
  EXPECT_TRUE(a.wait_until([&] { return a.counters(NodeId(2)).connect_failures >= 30; }));
}

TEST(AsioTransport, ResolvesHostNames) {
  Member a(1);
  Member b(2);
  b.start();
  ASSERT_TRUE(a.transport->set_peer({b.id(), {{"localhost", b.port()}}}));
  a.start();
  EXPECT_TRUE(a.wait_connected(b.id()));
}

TEST(AsioTransport, LogsThatAHostNameCannotBeResolved) {
  Member a(1);
  // Host names cannot be this long, so resolving it fails without a DNS request.
  ASSERT_TRUE(a.transport->set_peer({NodeId(2), {{std::string(300, 'x'), 1}}}));
  a.start();
  EXPECT_TRUE(a.wait_logged("cannot resolve the host name"));
}

TEST(AsioTransport, TriesTheEndpointsOfAPeerInTurn) {
  Member a(1);
  Member b(2);
  b.start();
  const testing::ReservedPort nobody;
  ASSERT_TRUE(a.transport->set_peer({b.id(), {{"127.0.0.1", nobody.number()}, {"127.0.0.1", b.port()}}}));
  a.start();
  EXPECT_TRUE(a.wait_connected(b.id()));
}

TEST(AsioTransport, KeepsItsConnectionWhenAPeerGetsAnotherEndpoint) {
  Member a(1);
  Member b(2);
  a.start();
  b.start();
  a.add_peer(b);
  ASSERT_TRUE(a.wait_connected(b.id()));
  const testing::ReservedPort nobody;
  ASSERT_TRUE(a.transport->set_peer({b.id(), {{"127.0.0.1", nobody.number()}, {"127.0.0.1", b.port()}}}));
  a.send(b.id(), numbered_messages(0, 1));
  ASSERT_TRUE(b.wait_received(a.id(), 1));
  EXPECT_EQ(a.counters(b.id()).connects, 1U);
}

TEST(AsioTransport, ReconnectsWhenAPeerChangesItsAddress) {
  Member a(1);
  Member old_b(2);
  Member new_b(2);
  a.start();
  old_b.start();
  new_b.start();
  a.add_peer(old_b);
  ASSERT_TRUE(a.wait_connected(NodeId(2)));
  a.add_peer(new_b);
  ASSERT_TRUE(a.wait_until([&] { return a.counters(NodeId(2)).connects == 2; }));
  a.send(NodeId(2), numbered_messages(1, 1));
  EXPECT_TRUE(new_b.wait_received(a.id(), 1));
  EXPECT_TRUE(old_b.received(a.id()).empty());
}

TEST(AsioTransport, DisconnectsARemovedPeerUntilItIsAddedAgain) {
  ConnectedPair pair;
  pair.a.transport->remove_peer(pair.b.id());
  EXPECT_FALSE(pair.a.transport->connected(pair.b.id()));
  ASSERT_TRUE(pair.b.wait_until([&] { return pair.b.counters(pair.a.id()).connects == 2; }));
  pair.b.send(pair.a.id(), numbered_messages(1, 1));
  EXPECT_TRUE(pair.a.wait_received(pair.b.id(), 1)) << "who counts is for the core to say";
  pair.a.add_peer(pair.b);
  EXPECT_TRUE(pair.a.wait_connected(pair.b.id()));
}

TEST(AsioTransport, ReconnectsAtOnceWhenThePeerConnects) {
  AsioTransportOptions options = member_options(1);
  options.limits.reconnect_delay_min = options.limits.reconnect_delay_max = std::chrono::hours(1);
  Member a(std::move(options));
  const testing::ReservedPort port;
  a.add_peer(2, port.number());
  a.start();
  ASSERT_TRUE(a.wait_logged("event=peer-unreachable peer=2"));
  Member b(member_options(2, port.number()));
  b.add_peer(a);
  b.start();
  EXPECT_TRUE(a.wait_connected(b.id()));
}

TEST(AsioTransport, ReportsAPortThatIsInUse) {
  Member a(1);
  const auto second = AsioTransport::create(member_options(2, a.port()));
  ASSERT_FALSE(second);
  EXPECT_EQ(second.error().code, ErrorCode::kUnavailable);
  EXPECT_EQ(second.error().text(),
            "127.0.0.1:" + std::to_string(a.port()) + ": cannot listen: Address already in use");
}

TEST(AsioTransport, ListensOnSeveralEndpoints) {
  AsioTransportOptions options = member_options(1);
  options.listen.push_back({"localhost", 0});
  Member a(std::move(options));
  const auto ports = a.transport->bound_ports();
  ASSERT_EQ(ports.size(), 2U);
  EXPECT_NE(ports[0], 0);
  EXPECT_NE(ports[1], 0);
  EXPECT_NE(ports[0], ports[1]);
}

TEST(AsioTransport, RejectsInvalidOptions) {
  const auto code_of = [](const AsioTransportOptions& options) {
    const auto made = AsioTransport::create(options);
    return made ? std::optional<ErrorCode>() : made.error().code;
  };
  AsioTransportOptions options = member_options(0);
  EXPECT_EQ(code_of(options), ErrorCode::kInvalidArgument);
  options = member_options(1);
  options.peers = {{NodeId(1), {{"127.0.0.1", 1}}}};
  EXPECT_EQ(code_of(options), ErrorCode::kInvalidArgument) << "itself as a peer";
  options.peers = {{NodeId(2), {}}};
  EXPECT_EQ(code_of(options), ErrorCode::kInvalidArgument) << "no endpoint";
  options = member_options(1);
  options.listen = {{"192.0.2.1", 0}};
  EXPECT_EQ(code_of(options), ErrorCode::kUnavailable) << "no address of this machine, yet";
  options = member_options(1);
  options.limits.connections_max = 0;
  EXPECT_EQ(code_of(options), ErrorCode::kInvalidArgument);
}

TEST(AsioTransport, CanBeStoppedRepeatedlyAndBeforeItsStart) {
  Member never_started(1);
  never_started.transport->stop();
  never_started.transport->stop();
  EXPECT_FALSE(never_started.transport->start([](NodeId, std::vector<Message>) {}));
  ConnectedPair pair;
  pair.a.transport->stop();
  pair.a.transport->stop();
  pair.a.send(pair.b.id(), numbered_messages(1, 1));
  EXPECT_FALSE(pair.a.transport->connected(pair.b.id()));
}

TEST(AsioTransport, SendsAndChangesPeersFromSeveralThreadsAtOnce) {
  ConnectedPair pair;
  std::thread changer([&] {
    for (int i = 0; i < 50; ++i) {
      pair.a.transport->remove_peer(pair.b.id());
      pair.a.add_peer(pair.b);
      static_cast<void>(pair.a.transport->counters());
    }
  });
  for (std::uint64_t i = 0; i < 2000; ++i) pair.a.send(pair.b.id(), numbered_messages(i, 2));
  changer.join();
  // The other side may have replaced the connection already, and messages sent on the old one are lost. But
  // in the end, there is one connection on which messages arrive.
  const std::size_t before = pair.b.received(pair.a.id()).size();
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  while (pair.b.received(pair.a.id()).size() == before && std::chrono::steady_clock::now() < deadline) {
    ASSERT_TRUE(pair.a.wait_connected(pair.b.id()));
    pair.a.send(pair.b.id(), numbered_messages(1, 1));
    std::this_thread::yield();
  }
  EXPECT_GT(pair.b.received(pair.a.id()).size(), before);
}

}  // namespace
}  // namespace raft
