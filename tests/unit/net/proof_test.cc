// The part of the handshake in which members prove that they have their keys.
#include <gtest/gtest.h>

#include <atomic>
#include <string>

#include "libraft/net/handshake.h"
#include "tests/unit/net/member.h"
#include "tests/unit/net/raw_socket.h"

namespace raft {
namespace {

MemberKey key_of(std::uint64_t id) {
  return MemberKey::from_secret(std::string(kMemberKeyBytes, static_cast<char>(id))).value();
}

/// A member that admits each peer with the key_of() its ID.
AsioTransportOptions checking_options(std::uint64_t id) {
  AsioTransportOptions options = member_options(id);
  options.key = key_of(id);
  options.check_peer = [](const PeerProof& peer) -> std::optional<Refusal> {
    if (peer.key == key_of(peer.member.value()).public_key()) return std::nullopt;
    return Refusal{RefusalCode::kUnknownKey, "a stranger"};
  };
  return options;
}

Hello hello_from(std::uint64_t sender, std::uint64_t receiver) {
  return with_challenge({.cluster_id = kTestCluster, .sender = NodeId(sender), .receiver = NodeId(receiver)},
                        key_of(sender));
}

void connect_both_ways(Member& a, Member& b) {
  a.add_peer(b);
  b.add_peer(a);
  a.start();
  b.start();
}

/// The first test vector of RFC 8032, section 7.1.
TEST(MemberKey, IsEd25519) {
  const auto bytes = [](std::string_view hex) {
    std::string all;
    for (; !hex.empty(); hex.remove_prefix(2))
      all += static_cast<char>(std::stoi(std::string(hex.substr(0, 2)), nullptr, 16));
    return all;
  };
  const auto key =
      MemberKey::from_secret(bytes("9d61b19deffd5a60ba844af492ec2cc44449c5697b326919703bac031cae7f60"));
  EXPECT_EQ(key->public_key(), bytes("d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a"));
  EXPECT_TRUE(key->sign("").starts_with(bytes("e5564300c360ac729086e2cc806e828a")));
  EXPECT_FALSE(MemberKey::from_secret("short"));
}

TEST(Proof, IsValidForOneSideOfOneHandshakeOnly) {
  using enum HandshakeSide;
  const Hello request = hello_from(1, 2);
  const Hello response = hello_from(2, 1);
  const std::string signature = sign_handshake(key_of(1), kCaller, request, response);
  EXPECT_TRUE(verify_handshake(signature, kCaller, request, response));
  EXPECT_FALSE(verify_handshake(signature, kResponder, response, request));
  EXPECT_FALSE(verify_handshake(signature, kCaller, request, hello_from(2, 1))) << "another challenge";
  Hello third = response;
  third.sender = NodeId(3);
  EXPECT_FALSE(verify_handshake(signature, kCaller, request, third));
  EXPECT_FALSE(verify_handshake("", kCaller, request, response));
}

TEST(Proof, LetsMembersWithTheirKeysConnect) {
  Member a(checking_options(1));
  Member b(checking_options(2));
  connect_both_ways(a, b);
  ASSERT_TRUE(a.wait_connected(b.id()));
  a.send(b.id(), numbered_messages(1, 3));
  EXPECT_TRUE(b.wait_received(a.id(), 3));
}

TEST(Proof, IsNotNeededByAMemberThatChecksNothing) {
  AsioTransportOptions with_key = member_options(1);
  with_key.key = key_of(1);
  Member a(with_key);
  Member b(2);
  connect_both_ways(a, b);
  EXPECT_TRUE(a.wait_connected(b.id()));
  EXPECT_TRUE(b.wait_connected(a.id()));
}

TEST(Proof, AStrangerIsRefusedInBothDirections) {
  for (const auto& key : {std::optional(key_of(9)), std::optional<MemberKey>()}) {
    AsioTransportOptions options = member_options(2);
    options.key = key;
    Member a(checking_options(1));
    Member stranger(options);
    connect_both_ways(a, stranger);
    EXPECT_TRUE(a.wait_logged("rejected: a stranger"));
    EXPECT_TRUE(stranger.wait_logged("rejected by the peer: a stranger"));
    EXPECT_EQ(a.counters(stranger.id()).connects + stranger.counters(a.id()).connects, 0U);
  }
}

TEST(Proof, ThePublicKeyAloneOpensNoConnection) {
  Member a(checking_options(1));
  a.start();
  RawSocket socket = RawSocket::dial(a.port());
  const Hello request = hello_from(2, 1);
  socket.send(hello_frame(request));
  const Hello response = decode_hello(socket.receive().value().body).value();
  EXPECT_TRUE(verify_handshake(response.signature, HandshakeSide::kResponder, request, response));
  socket.send(
      make_frame(FrameType::kProof, sign_handshake(key_of(9), HandshakeSide::kCaller, request, response)));
  EXPECT_FALSE(socket.receive());
  EXPECT_TRUE(a.wait_logged("signature in its handshake is invalid"));
}

TEST(Proof, ThePublicKeyAloneReceivesNothing) {
  RawListener stranger;
  Member a(checking_options(1));
  a.add_peer(2, stranger.port());
  a.start();
  RawSocket socket = stranger.accept();
  const Hello request = decode_hello(socket.receive().value().body).value();
  Hello response = hello_from(2, 1);
  response.signature = sign_handshake(key_of(9), HandshakeSide::kResponder, request, response);
  socket.send(hello_frame(response) + make_frame(FrameType::kAdmitted));
  EXPECT_FALSE(socket.receive());
}

TEST(Proof, OnlyAMemberCanSayThatAnotherWasRemoved) {
  for (const std::uint64_t key : {2U, 9U}) {
    std::atomic<bool> is_told = false;
    AsioTransportOptions removed = checking_options(1);
    removed.on_removed = [&](const std::string& /*reason*/) { is_told = true; };
    AsioTransportOptions other = member_options(2);
    if (key == 2) other.key = key_of(key);
    other.is_removed = [](NodeId /*id*/) { return true; };
    Member a(removed);
    Member b(other);
    connect_both_ways(a, b);
    ASSERT_TRUE(a.wait_logged("was removed"));
    EXPECT_EQ(is_told, key == 2);
  }
}

TEST(Proof, ConnectionsEndWhenTheRulesChange) {
  std::atomic<bool> is_closed = false;
  AsioTransportOptions options = member_options(1);
  options.check_peer = [&](const PeerProof& /*peer*/) {
    return is_closed ? std::optional(Refusal{RefusalCode::kUnknownKey, "closed"}) : std::nullopt;
  };
  Member a(options);
  Member b(2);
  connect_both_ways(a, b);
  ASSERT_TRUE(a.wait_connected(b.id()) && b.wait_connected(a.id()));
  is_closed = true;
  EXPECT_TRUE(a.wait_logged("event=peer-disconnected"));
  EXPECT_TRUE(b.wait_logged("event=peer-disconnected"));
}

}  // namespace
}  // namespace raft
