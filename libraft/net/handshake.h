// The handshake, in which two members verify each other's identity (FORMAT.md). Pure code, which does not use
// sockets.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "libraft/base/result.h"
#include "libraft/core/types.h"
#include "libraft/export.h"
#include "libraft/net/member_key.h"

namespace raft {

/// The versions of the peer protocol that this program supports. Every change of the format needs a new
/// version. That of the last release has to be supported, so that members can be upgraded one at a time.
inline constexpr std::uint32_t kPeerProtocolOldest = 5;
inline constexpr std::uint32_t kPeerProtocolNewest = 6;

/// What a connection is used for. A member has at most one connection of each kind to a peer. These numbers
/// are sent to other members and must never change.
enum class ConnectionKind : std::uint8_t {
  kMessages = 0,   ///< all messages for which there is no other connection
  kSnapshots = 1,  ///< snapshots (SnapshotChunk), so that they do not delay other messages
  kEntries = 2,    ///< entries and proposals, for the same reason
};

/// Identifies the sender, and the member to which it wants to connect.
struct Hello {
  std::uint32_t newest = kPeerProtocolNewest;  ///< highest supported version
  std::uint32_t oldest = kPeerProtocolOldest;  ///< lowest supported version
  std::uint64_t cluster_id = 0;
  NodeId sender;
  NodeId receiver;
  ConnectionKind kind = ConnectionKind::kMessages;
  std::uint64_t process = 0;  ///< a random number of the sender's process; 0: not known
  bool is_leader = false;     ///< see AsioTransportOptions::is_leader
  /// Only in a request: the sender's peer URLs, separated by commas. They are left out if they are too long.
  std::string urls = {};
  std::string key = {};        ///< the sender's public key; empty if it offers no proof
  std::string challenge = {};  ///< with `key`: random bytes, which the receiver signs
  std::string signature = {};  ///< only in a response, with `key`

  [[nodiscard]] bool offers_proof() const {
    return key.size() == kMemberKeyBytes && challenge.size() == kMemberKeyBytes;
  }
  bool operator==(const Hello&) const = default;
};

/// These numbers are sent to other members and must never change.
enum class RefusalCode : std::uint8_t {
  kVersion = 1,        ///< no common protocol version
  kCluster = 2,        ///< the sender belongs to another cluster
  kReceiver = 3,       ///< the sender expected another member at this address
  kSender = 4,         ///< the sender has an invalid or unexpected ID
  kRemoved = 5,        ///< the sender was removed from the cluster permanently
  kSecondProcess = 6,  ///< another process runs with the ID of the sender
  kUnknownKey = 7,     ///< the sender does not have the key of its member
  kUnknownMember = 8,  ///< the receiver only admits members that it knows
  kAddress = 9,        ///< the sender has no known key, and the receiver has yet to reach it at its address
};

/// Why a connection is refused. `reason` is written for the operator of the other member.
struct Refusal {
  RefusalCode code;
  std::string reason;

  bool operator==(const Refusal&) const = default;
};

/// Return a complete frame, including its header.
[[nodiscard]] std::string hello_frame(const Hello& hello);
[[nodiscard]] std::string refusal_frame(const Refusal& refusal);

/// Decode the body of a frame. Errors: kCorruption if it is too short; kMismatch if the kind of connection is
/// unknown. Additional fields of newer versions and unknown refusal codes are accepted.
Result<Hello> decode_hello(std::string_view body);
Result<Refusal> decode_refusal(std::string_view body);

/// What the hello of the other side has to match: the cluster, this member, and the peer to which this member
/// connected, if it did.
struct ExpectedHello {
  std::uint64_t cluster_id = 0;  ///< 0: this member does not belong to a cluster yet
  NodeId self;
  std::optional<NodeId> peer;
};

/// Checks `hello`. Returns nullopt if it is acceptable, otherwise the refusal to respond with.
[[nodiscard]] std::optional<Refusal> check_hello(const Hello& hello, const ExpectedHello& expected);

/// The ends of a connection. The caller has opened it.
enum class HandshakeSide : std::uint8_t { kCaller = 1, kResponder = 2 };

/// Returns `hello` with the public key and a new challenge, or unchanged if there is no key.
[[nodiscard]] Hello with_challenge(Hello hello, const std::optional<MemberKey>& key);

/// Returns the signature of one side. It covers both challenges, both member IDs and the side, so it is of no
/// use on another connection: a stranger that is called by a member cannot pass it on to a third one.
[[nodiscard]] std::string sign_handshake(const MemberKey& key, HandshakeSide side, const Hello& request,
                                         const Hello& response);
/// Whether `signature` was made with the key in the hello of that side.
[[nodiscard]] bool verify_handshake(std::string_view signature, HandshakeSide side, const Hello& request,
                                    const Hello& response);

/// What a handshake has shown about the other end.
struct PeerProof {
  NodeId member;                 ///< which it claims to be
  std::string key = {};          ///< a public key whose private key it has; empty if it has proved none
  bool has_certificate = false;  ///< TLS has verified it as a peer
  bool is_at_address = false;    ///< it has answered a call to a peer URL of `member`
};

}  // namespace raft
