// Connections that are slow or silent: small messages pass large ones, and only silence ends a connection.
#include <gtest/gtest.h>

#include <chrono>
#include <string>
#include <vector>

#include "libraft/base/bytes.h"
#include "libraft/net/codec.h"
#include "libraft/net/handshake.h"
#include "libraft/net/outgoing_connection.h"
#include "tests/unit/net/member.h"
#include "tests/unit/net/raw_socket.h"
#include "tests/unit/net/sample_messages.h"

namespace raft {
namespace {

using namespace std::chrono_literals;

constexpr NodeId kSelf{1};
constexpr NodeId kOther{2};

/// Accepts the next connection as member 2.
RawSocket accept_connection(RawListener& listener, ConnectionKind kind) {
  RawSocket socket = listener.accept();
  const auto frame = socket.receive();
  EXPECT_TRUE(frame && decode_hello(frame->body).value().kind == kind);
  socket.send(hello_frame({.cluster_id = kTestCluster, .sender = kOther, .receiver = kSelf}));
  return socket;
}

RawSocket open_connection(const Member& member, ConnectionKind kind) {
  RawSocket socket = RawSocket::dial(member.port());
  socket.send(hello_frame({.cluster_id = kTestCluster, .sender = kOther, .receiver = kSelf, .kind = kind}));
  EXPECT_TRUE(socket.receive());
  return socket;
}

/// Returns the next `count` messages, or fewer if the connection ends.
std::vector<Message> read_messages(RawSocket& socket, std::size_t count) {
  std::vector<Message> messages;
  while (messages.size() < count) {
    const auto frame = socket.receive();
    if (!frame || (frame->type == FrameType::kMessages && !decode_messages(frame->body, messages))) break;
  }
  return messages;
}

AppendEntries append_of(std::size_t bytes) {
  AppendEntries append{.term = Term(1), .previous = {Index(1), Term(1)}};
  append.entries = entries_from(2, 1, {std::string(bytes, 'e')});
  return append;
}

TEST(SlowLink, SmallMessagesPassEntriesAndProposalsThatAreNotRead) {
  Member member(1);
  RawListener listener;
  member.add_peer(2, listener.port());
  member.start();
  RawSocket main = accept_connection(listener, ConnectionKind::kMessages);
  RawSocket entries = accept_connection(listener, ConnectionKind::kEntries);
  ASSERT_TRUE(member.wait_connected(kOther));
  const std::vector<Message> large{
      append_of(8U << 20U), ForwardProposals{Term(1), {shared("proposal")}},
      AppendEntries{.term = Term(1), .previous = {Index(2), Term(1)}},
      PeerMessage{Term(1), shared(std::string(kSmallPeerMessageBytesMax + 1, 'p'))}};
  const std::vector<Message> small{AppendEntries{.term = Term(1), .may_overtake = true},
                                   AppendReply{.term = Term(1)},
                                   RequestVote{.term = Term(2)},
                                   ReadIndexReply{.term = Term(1)},
                                   SnapshotAck{.term = Term(1)},
                                   PeerMessage{Term(1), shared("renewal")}};
  member.send(kOther, large);
  member.send(kOther, small);
  const std::vector<Message> first = read_messages(main, small.size());
  ASSERT_EQ(first.size(), small.size());
  for (std::size_t i = 0; i < small.size(); ++i) EXPECT_EQ(dump(first[i]), dump(small[i]));
  const std::vector<Message> later = read_messages(entries, large.size());
  ASSERT_EQ(later.size(), large.size());
  for (std::size_t i = 0; i < large.size(); ++i) EXPECT_EQ(encoded_size(later[i]), encoded_size(large[i]));
}

TEST(SlowLink, ProposalsWaitWhileTheirConnectionIsOpened) {
  Member member(1);
  RawListener listener;
  member.add_peer(2, listener.port());
  member.start();
  RawSocket main = accept_connection(listener, ConnectionKind::kMessages);
  RawSocket entries = listener.accept();
  member.send(kOther, ForwardProposals{Term(1), {shared("early")}});
  EXPECT_FALSE(member.transport->connected(kOther));
  ASSERT_TRUE(entries.receive());
  entries.send(hello_frame({.cluster_id = kTestCluster, .sender = kOther, .receiver = kSelf}));
  EXPECT_EQ(read_messages(entries, 1).size(), 1U);
}

TEST(SlowLink, AConnectionThatAcceptsWritesButIsSilentIsReplaced) {
  for (const bool main_is_silent : {true, false}) {
    AsioTransportOptions options = member_options(1);
    options.limits.silence_timeout = 200ms;
    Member member(std::move(options));
    RawListener listener;
    member.add_peer(2, listener.port());
    member.start();
    RawSocket main = accept_connection(listener, ConnectionKind::kMessages);
    RawSocket entries = accept_connection(listener, ConnectionKind::kEntries);
    RawSocket& working = main_is_silent ? entries : main;
    const auto deadline = std::chrono::steady_clock::now() + 60s;
    while (working.receive() && std::chrono::steady_clock::now() < deadline)
      working.send(make_frame(FrameType::kPong));
    ASSERT_TRUE(member.wait_logged("the connection is open, but the peer does not respond on it"));
    EXPECT_TRUE((main_is_silent ? main : entries).closed_by_peer());
    accept_connection(listener, ConnectionKind::kMessages);
  }
}

TEST(SlowLink, AnUnusedConnectionThatFallsSilentLaterIsReplaced) {
  AsioTransportOptions options = member_options(1);
  options.limits.silence_timeout = 200ms;
  Member member(std::move(options));
  RawListener listener;
  member.add_peer(2, listener.port());
  member.start();
  RawSocket main = accept_connection(listener, ConnectionKind::kMessages);
  RawSocket entries = accept_connection(listener, ConnectionKind::kEntries);
  if (entries.receive()) entries.send(make_frame(FrameType::kPong));
  const auto deadline = std::chrono::steady_clock::now() + 60s;
  while (main.receive() && std::chrono::steady_clock::now() < deadline)
    main.send(make_frame(FrameType::kPong));
  EXPECT_LT(std::chrono::steady_clock::now(), deadline);
  EXPECT_TRUE(member.wait_logged("the connection is open, but the peer does not respond on it"));
}

TEST(SlowLink, TheReceiverAnswersPingsAndConfirmsPartsOfAFrame) {
  Member member(1);
  member.start();
  RawSocket socket = open_connection(member, ConnectionKind::kEntries);
  socket.send(ping_frame(0ms));
  EXPECT_EQ(socket.receive().value().type, FrameType::kPong);
  std::string frame;
  begin_frame(frame);
  encode(append_of(100), frame);
  finish_frame(frame, FrameType::kMessages);
  for (std::size_t sent = 0; sent < frame.size(); sent += 50) {
    EXPECT_TRUE(member.received(kOther).empty());
    socket.send(frame.substr(sent, 50));
    EXPECT_EQ(socket.receive().value().type, FrameType::kProgress);
  }
  EXPECT_TRUE(member.wait_received(kOther, 1));
  socket.send(make_frame(FrameType::kPing));
  EXPECT_TRUE(member.wait_logged("ping: it is truncated"));
}

TEST(SlowLink, AStalledConnectionForEntriesIsReportedToThePeer) {
  AsioTransportOptions options = member_options(1);
  options.limits.silence_timeout = 4s;
  Member member(std::move(options));
  RawListener listener;
  member.add_peer(2, listener.port());
  member.start();
  RawSocket main = accept_connection(listener, ConnectionKind::kMessages);
  const RawSocket entries = accept_connection(listener, ConnectionKind::kEntries);
  while (decode_ping(main.receive().value().body).value().stalled == 0ms)
    main.send(make_frame(FrameType::kPong));
  EXPECT_GT(member.transport->stalled_for(kOther), 0ms);
}

TEST(SlowLink, AStallThatThePeerReportsLastsUntilItsNextPing) {
  Member member(1);
  const RawListener silent;
  member.add_peer(2, silent.port());
  member.start();
  RawSocket socket = open_connection(member, ConnectionKind::kMessages);
  std::string of_older_release;
  ByteWriter(of_older_release).u32(250);
  for (const auto& [ping, stalled] : {std::pair(ping_frame(250ms, 3s), 3s),
                                      std::pair(make_frame(FrameType::kPing, of_older_release), 0s)}) {
    socket.send(ping);
    EXPECT_EQ(socket.receive().value().type, FrameType::kPong);
    EXPECT_EQ(member.transport->stalled_for(kOther), stalled);
  }
}

TEST(SlowLink, NoEntriesArriveAfterThePeerHasDisconnected) {
  Member member(1);
  member.start();
  std::optional<RawSocket> main = open_connection(member, ConnectionKind::kMessages);
  RawSocket entries = open_connection(member, ConnectionKind::kEntries);
  main.reset();
  EXPECT_TRUE(entries.closed_by_peer());
}

TEST(SlowLink, TimeoutsGrowWithTheElectionTimeout) {
  TransportLimits limits;
  limits.scale_to(100ms);
  EXPECT_EQ(limits.silence_timeout, 2s);
  limits.scale_to(5s);
  EXPECT_EQ(limits.silence_timeout, 10s);
  EXPECT_EQ(limits.connect_timeout, 25s);
}

constexpr Liveness::Clock::time_point kStart;

/// Returns the time without a response after which the connection is dead.
Liveness::Clock::duration time_to_death(Liveness liveness, bool may_recover) {
  EXPECT_TRUE(liveness.begin_ping(kStart));
  Liveness::Clock::duration time{};
  for (; !liveness.is_dead(may_recover) && time < 1min; time += 100ms) liveness.on_interval(100ms);
  return time;
}

TEST(Liveness, TheLimitFollowsTheRoundTrip) {
  Liveness liveness(2s, 10s, 0ms);
  EXPECT_EQ(time_to_death(liveness, false), 2s);
  EXPECT_EQ(time_to_death(liveness, true), 10s);
  ASSERT_TRUE(liveness.begin_ping(kStart));
  liveness.on_pong(kStart + 600ms);
  EXPECT_EQ(time_to_death(liveness, false), 3200ms);
  EXPECT_EQ(time_to_death(Liveness(2s, 10s, 1h), false), 10s);
}

TEST(Liveness, AConnectionOnWhichDataArrivesLivesHoweverLongThePingWaits) {
  Liveness liveness(2s, 10s, 0ms);
  ASSERT_TRUE(liveness.begin_ping(kStart));
  for (int second = 1; second <= 100; ++second) {
    liveness.on_interval(1s);
    ASSERT_FALSE(liveness.is_dead(false));
    EXPECT_FALSE(liveness.begin_ping(kStart + second * 1s));
    liveness.on_progress();
    EXPECT_EQ(liveness.stalled_for(), 0s);
  }
  EXPECT_EQ(liveness.delay(kStart + 100s), 100s);
}

}  // namespace
}  // namespace raft
