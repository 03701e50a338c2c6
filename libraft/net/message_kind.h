// The first byte of each message, which identifies its type.
#pragma once

#include <cstdint>
#include <variant>

#include "libraft/core/message.h"
#include "libraft/net/handshake.h"

namespace raft {

/// These numbers are sent to other members and must never change.
enum class MessageKind : std::uint8_t {
  kRequestVote = 1,
  kVoteReply = 2,
  kAppendEntries = 3,
  kAppendReply = 4,
  kTimeoutNow = 5,
  kForwardProposals = 6,
  kReadIndexRequest = 7,
  kReadIndexReply = 8,
  kSnapshotChunk = 9,
  kSnapshotAck = 10,
  kPeerMessage = 11,
  kElectionPriority = 12,
};

/// Added to the type of an entry if its time follows.
inline constexpr std::uint8_t kEntryHasTime = 0x80;

static_assert(std::variant_size_v<Message> == 12,
              "a new message needs a kind, a layout and a line in FORMAT.md");

/// Returns the version of the peer protocol that introduced this message. It is not sent to peers that only
/// support older versions.
inline std::uint32_t protocol_version_of(const Message& message) {
  return std::holds_alternative<ElectionPriority>(message) ? 2 : 1;
}

/// Maximum size of a PeerMessage that is sent together with heartbeats and votes.
inline constexpr std::size_t kSmallPeerMessageBytesMax = 4096;

/// Returns the connection that carries a message. Whatever can be large stays off ConnectionKind::kMessages.
/// So does the message by which a leader finds lost entries, which must arrive after them.
inline ConnectionKind connection_kind(const Message& message) {
  if (std::holds_alternative<SnapshotChunk>(message)) return ConnectionKind::kSnapshots;
  const auto* append = std::get_if<AppendEntries>(&message);
  const auto* other = std::get_if<PeerMessage>(&message);
  const bool is_data =
      (append != nullptr && !append->may_overtake) ||
      (other != nullptr && other->bytes && other->bytes->size() > kSmallPeerMessageBytesMax) ||
      std::holds_alternative<ForwardProposals>(message);
  return is_data ? ConnectionKind::kEntries : ConnectionKind::kMessages;
}

}  // namespace raft
