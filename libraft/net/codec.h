// Encodes and decodes messages, and assigns them to connections. FORMAT.md in this folder describes both.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/core/message.h"
#include "libraft/net/handshake.h"

namespace raft {

/// Maximum size of an encoded message. There is room for the largest payload, and for the many small entries
/// of an AppendEntries of normal size.
inline constexpr std::size_t kMessageBytesMax = kPayloadBytesMax + (16U << 20U);

/// Returns the number of bytes that `encode` will append in the newest version. Reads only the sizes of the
/// payloads, not their content.
[[nodiscard]] std::size_t encoded_size(const Message& message);

/// Appends the encoded `message` to `out`. The entries of an AppendEntries must be contiguous from
/// previous.index + 1, because their indexes are not transmitted. Fields that `version` of the protocol lacks
/// are left out.
void encode(const Message& message, std::string& out, std::uint32_t version = kPeerProtocolNewest);

/// Decodes all messages in `body` and appends them to `out`, in order. If a message is invalid, returns
/// kCorruption with the reason, and `out` contains the messages before it. Allocates memory in proportion to
/// the size of `body`, whatever counts and lengths it contains.
Result<void> decode_messages(std::string_view body, std::vector<Message>& out);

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
