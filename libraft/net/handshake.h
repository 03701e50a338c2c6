// The handshake, in which two members verify each other's identity (FORMAT.md). Pure code, which does not use
// sockets.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "libraft/base/result.h"
#include "libraft/core/types.h"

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

}  // namespace raft
