#include "libraft/net/handshake.h"

#include <gtest/gtest.h>

#include "libraft/base/bytes.h"
#include "libraft/net/codec.h"
#include "libraft/net/frame.h"
#include "tests/unit/net/member.h"
#include "tests/unit/net/raw_socket.h"

namespace raft {
namespace {

constexpr Hello kHello{.cluster_id = 0xc1, .sender = NodeId(0xa), .receiver = NodeId(0xb)};

ExpectedHello expected() {
  return {.cluster_id = 0xc1, .self = NodeId(0xb), .peer = NodeId(0xa)};
}

std::string body_of(const std::string& frame) {
  return frame.substr(kFrameHeaderBytes);
}

TEST(Handshake, GoodHelloIsAccepted) {
  EXPECT_EQ(check_hello(kHello, expected()), std::nullopt);
  ExpectedHello anyone = expected();
  anyone.peer.reset();
  EXPECT_EQ(check_hello(kHello, anyone), std::nullopt);
}

TEST(Handshake, HelloIsDecodedAsItWasEncoded) {
  const auto hello = decode_hello(body_of(hello_frame(kHello)));
  ASSERT_TRUE(hello);
  EXPECT_EQ(*hello, kHello);
  Hello of_leader = kHello;
  of_leader.process = 7;
  of_leader.is_leader = true;
  EXPECT_EQ(*decode_hello(body_of(hello_frame(of_leader)) + "more"), of_leader);
}

TEST(Handshake, TruncatedHelloIsCorruption) {
  const std::string body = body_of(hello_frame(kHello));
  for (std::size_t length = 0; length < body.size(); ++length) {
    EXPECT_FALSE(decode_hello(std::string_view(body).substr(0, length)));
  }
}

TEST(Handshake, AdditionalFieldsOfAHelloAreIgnored) {
  EXPECT_EQ(*decode_hello(body_of(hello_frame(kHello)) + std::string("\0and more", 9)), kHello);
}

TEST(Handshake, AnotherClusterIsRefused) {
  Hello hello = kHello;
  hello.cluster_id = 0xc2;
  const auto refusal = check_hello(hello, expected());
  ASSERT_TRUE(refusal);
  EXPECT_EQ(refusal->code, RefusalCode::kCluster);
  EXPECT_EQ(
      refusal->reason,
      "member a belongs to cluster c2, member b to cluster c1; find out which cluster has the data that "
      "you want, and move the data of the other away");
}

TEST(Handshake, AnotherReceiverIsRefused) {
  Hello hello = kHello;
  hello.receiver = NodeId(0xd);
  const auto refusal = check_hello(hello, expected());
  ASSERT_TRUE(refusal);
  EXPECT_EQ(refusal->code, RefusalCode::kReceiver);
  EXPECT_EQ(refusal->reason, "member a tried to connect to member d, but this is member b");
}

TEST(Handshake, AnotherSenderThanExpectedIsRefused) {
  Hello hello = kHello;
  hello.sender = NodeId(0xd);
  const auto refusal = check_hello(hello, expected());
  ASSERT_TRUE(refusal);
  EXPECT_EQ(refusal->code, RefusalCode::kSender);
  EXPECT_EQ(refusal->reason, "member a was expected, but member d responded");
}

TEST(Handshake, OwnIdAndZeroIdAreRefused) {
  ExpectedHello anyone = expected();
  anyone.peer.reset();
  for (const NodeId id : {anyone.self, NodeId(0)}) {
    Hello hello = kHello;
    hello.sender = id;
    const auto refusal = check_hello(hello, anyone);
    ASSERT_TRUE(refusal);
    EXPECT_EQ(refusal->code, RefusalCode::kSender);
  }
}

TEST(Handshake, VersionsMustOverlap) {
  Hello hello = kHello;
  hello.newest = 8;
  EXPECT_EQ(check_hello(hello, expected()), std::nullopt) << "it speaks 5 to 8";
  hello.oldest = 7;
  const auto refusal = check_hello(hello, expected());
  ASSERT_TRUE(refusal);
  EXPECT_EQ(refusal->code, RefusalCode::kVersion);
  EXPECT_EQ(refusal->reason, "member a supports peer protocol versions 7 to 8, member b supports 5 to 6");
}

TEST(Handshake, APeerWithAnOlderProtocolIsRefusedWithBothWaysToUpgrade) {
  const Hello hello{
      .newest = 4, .oldest = 1, .cluster_id = kTestCluster, .sender = NodeId(2), .receiver = NodeId(1)};
  const std::string advice = "stop all members and upgrade them together, or upgrade one release at a time";
  Member a(1);
  RawListener listener;
  a.add_peer(2, listener.port());
  a.start();

  RawSocket dialled = listener.accept();
  ASSERT_TRUE(dialled.receive());
  dialled.send(hello_frame(hello));
  EXPECT_TRUE(a.wait_logged(advice));
  EXPECT_FALSE(a.transport->connected(NodeId(2)));

  RawSocket accepted = RawSocket::dial(a.port());
  accepted.send(hello_frame(hello));
  const Refusal refusal = decode_refusal(accepted.receive().value().body).value();
  EXPECT_EQ(refusal.code, RefusalCode::kVersion);
  EXPECT_TRUE(refusal.reason.ends_with(advice)) << refusal.reason;
}

TEST(Handshake, ThePreviousReleaseIsAccepted) {
  Hello hello = kHello;
  hello.newest = 5;
  hello.oldest = 4;
  EXPECT_EQ(check_hello(hello, expected()), std::nullopt);
}

TEST(Handshake, ThePreviousReleaseIsSentBoundProposalsAndTheTermsOfASnapshot) {
  Member a(1);
  RawListener listener;
  a.add_peer(2, listener.port());
  a.start();
  std::vector<RawSocket> sockets;
  const auto accept = [&] {
    RawSocket& socket = sockets.emplace_back(listener.accept());
    const ConnectionKind kind = decode_hello(socket.receive().value().body).value().kind;
    socket.send(hello_frame({.newest = 5,
                             .oldest = 4,
                             .cluster_id = kTestCluster,
                             .sender = NodeId(2),
                             .receiver = NodeId(1),
                             .kind = kind}));
    return kind;
  };
  while (accept() != ConnectionKind::kEntries) continue;
  ASSERT_TRUE(a.wait_connected(NodeId(2)));
  const auto next_message = [&] {
    auto frame = sockets.back().receive();
    while (frame.value().type != FrameType::kMessages) frame = sockets.back().receive();
    std::vector<Message> heard;
    EXPECT_TRUE(decode_messages(frame->body, heard));
    return heard.at(0);
  };
  a.send(NodeId(2), ForwardProposals{Term(2), {std::make_shared<const std::string>("bound")}, true});
  const auto forward = std::get<ForwardProposals>(next_message());
  EXPECT_TRUE(forward.is_bound);
  EXPECT_EQ(forward.payloads.size(), 1U);
  a.send(NodeId(2), SnapshotChunk{.term = Term(2), .term_starts = {{Index(2), Term(2), Term(1)}}});
  ASSERT_EQ(accept(), ConnectionKind::kSnapshots);
  EXPECT_EQ(std::get<SnapshotChunk>(next_message()).term_starts.size(), 1U);
}

TEST(Handshake, TheVersionIsCheckedFirst) {
  // If no version is supported by both sides, the other fields of the hello must not be checked.
  const Hello hello{.newest = 9, .oldest = 9, .cluster_id = 1, .sender = NodeId(0), .receiver = NodeId(1)};
  EXPECT_EQ(check_hello(hello, expected())->code, RefusalCode::kVersion);
}

TEST(Handshake, RefusalIsDecodedAsItWasEncoded) {
  const Refusal refusal{RefusalCode::kReceiver,
                        "member a tried to connect to member d, but this is member b"};
  const auto back = decode_refusal(body_of(refusal_frame(refusal)));
  ASSERT_TRUE(back);
  EXPECT_EQ(*back, refusal);
}

TEST(Handshake, TheReasonOfARefusalIsMadePrintableAndShort) {
  std::string body("\x02", 1);
  ByteWriter(body).bytes("line\nline\x1b[31m" + std::string(900, 'x'));
  const auto refusal = decode_refusal(body);
  ASSERT_TRUE(refusal);
  EXPECT_TRUE(refusal->reason.starts_with(R"(line\x0aline\x1b[31mxxx)"));
  EXPECT_EQ(refusal->reason.size(), 512U);
}

TEST(Handshake, LongReasonsFitIntoAFrame) {
  const std::string frame = refusal_frame({RefusalCode::kCluster, std::string(5000, 'r')});
  EXPECT_LE(frame.size(), kFrameHeaderBytes + kHandshakeBodyBytesMax);
}

}  // namespace
}  // namespace raft
