#include <algorithm>
#include <limits>
#include <memory>
#include <optional>
#include <utility>
#include <variant>

#include "libraft/base/bytes.h"
#include "libraft/net/codec.h"
#include "libraft/net/message_kind.h"

namespace raft {
namespace {

/// Minimum encoded size of the elements of a list. It limits the number of elements that the remaining bytes
/// can contain, before any memory is allocated for them.
constexpr std::size_t kEntryBytesMin = 10;  // term, type, length of an empty payload
constexpr std::size_t kProposalBytesMin = 1;
/// Maximum number of elements for which memory is reserved in advance, so that a small frame cannot reserve
/// much. Longer lists grow as they are read.
constexpr std::size_t kReservedElementsMax = 65536;

// After its end, a ByteReader returns zeros. read_as checks ok() once for the whole message.

constexpr const char* kTruncated = "the message is truncated";

/// The reason why a message is invalid; null if it is valid.
using Fault = const char*;

/// Unknown flags are errors: a peer may only send what the agreed protocol version contains.
Fault read_flags(ByteReader& from, std::uint8_t known, std::uint8_t& bits) {
  bits = from.u8();
  return (bits & ~known) != 0 ? "unknown flag" : nullptr;
}

EntryId read_entry_id(ByteReader& from) {
  const Index index(from.u64());
  return {index, Term(from.u64())};
}

/// Reads the number of elements of a list. Returns nullopt if the remaining bytes cannot contain so many.
std::optional<std::size_t> read_count(ByteReader& from, std::size_t element_bytes_min) {
  const std::uint64_t count = from.varint();
  if (count > from.rest().size() / element_bytes_min) return std::nullopt;
  return static_cast<std::size_t>(count);
}

Fault read(ByteReader& from, RequestVote& m) {
  std::uint8_t bits = 0;
  if (Fault fault = read_flags(from, 3, bits)) return fault;
  m.pre_vote = (bits & 1) != 0;
  m.transfer = (bits & 2) != 0;
  m.last = read_entry_id(from);
  return nullptr;
}

Fault read(ByteReader& from, VoteReply& m) {
  std::uint8_t bits = 0;
  if (Fault fault = read_flags(from, 3, bits)) return fault;
  m.pre_vote = (bits & 1) != 0;
  m.granted = (bits & 2) != 0;
  return nullptr;
}

Fault read(ByteReader& from, Entry& entry) {
  entry.term = Term(from.u64());
  const std::uint8_t first = from.u8();
  const auto type = static_cast<std::uint8_t>(first & ~kEntryHasTime);
  if (type > static_cast<std::uint8_t>(EntryType::kConfiguration)) return "unknown entry type";
  entry.type = static_cast<EntryType>(type);
  if (first != type) {
    entry.time = from.u64();
    if (entry.time == 0 || entry.time > kEntryTimeMax) return "the time of the entry is invalid";
  }
  const std::string_view payload = from.bytes();
  if (payload.size() > kPayloadBytesMax) return "the payload is over the limit";
  if (!payload.empty()) entry.payload = std::make_shared<const std::string>(payload);
  return nullptr;
}

Fault read(ByteReader& from, AppendEntries& m) {
  m.previous = read_entry_id(from);
  m.commit = Index(from.u64());
  m.round = from.u64();
  const auto count = read_count(from, kEntryBytesMin);
  if (!count) return "more entries than bytes";
  if (*count > std::numeric_limits<std::uint64_t>::max() - m.previous.index.value()) {
    return "entries beyond the last index";
  }
  m.entries.reserve(std::min(*count, kReservedElementsMax));
  Index index = m.previous.index;
  for (std::size_t i = 0; i < *count; ++i) {
    Entry& entry = m.entries.emplace_back();
    entry.index = index = index.next();
    if (Fault fault = read(from, entry)) return fault;
    if (!from.ok()) return kTruncated;
  }
  return nullptr;
}

Fault read(ByteReader& from, AppendReply& m) {
  std::uint8_t bits = 0;
  if (Fault fault = read_flags(from, 1, bits)) return fault;
  m.success = bits != 0;
  m.match = Index(from.u64());
  if (m.success) {
    m.promise_ms = from.u64();
    m.delay_ms = from.u64();
  } else {
    m.hint = read_entry_id(from);
  }
  m.round = from.u64();
  return nullptr;
}

Fault read(ByteReader&, TimeoutNow&) {
  return nullptr;
}

Fault read(ByteReader& from, ForwardProposals& m) {
  const auto count = read_count(from, kProposalBytesMin);
  if (!count) return "more proposals than bytes";
  m.payloads.reserve(std::min(*count, kReservedElementsMax));
  for (std::size_t i = 0; i < *count; ++i) {
    const std::string_view payload = from.bytes();
    if (!from.ok()) return kTruncated;
    if (payload.size() > kPayloadBytesMax) return "the proposal is over the limit";
    m.payloads.push_back(std::make_shared<const std::string>(payload));
  }
  return nullptr;
}

Fault read(ByteReader& from, ReadIndexRequest& m) {
  m.id = from.u64();
  return nullptr;
}

Fault read(ByteReader& from, ReadIndexReply& m) {
  m.id = from.u64();
  m.index = Index(from.u64());
  return nullptr;
}

Fault read(ByteReader& from, SnapshotChunk& m) {
  std::uint8_t bits = 0;
  if (Fault fault = read_flags(from, 1, bits)) return fault;
  m.transfer = from.u64();
  m.last = read_entry_id(from);
  m.number = from.u64();
  const std::string_view bytes = from.bytes();
  const bool end = bits != 0;
  if (end != bytes.empty()) return "a chunk is empty, or an end is not";
  if (bytes.size() > kPayloadBytesMax) return "the chunk is over the limit";
  if (!end) m.bytes = std::make_shared<const std::string>(bytes);
  return nullptr;
}

Fault read(ByteReader& from, SnapshotAck& m) {
  const std::uint8_t verdict = from.u8();
  if (verdict > static_cast<std::uint8_t>(SnapshotAck::Verdict::kRefused)) return "unknown verdict";
  m.verdict = static_cast<SnapshotAck::Verdict>(verdict);
  m.transfer = from.u64();
  m.next = from.u64();
  return nullptr;
}

Fault read(ByteReader& from, PeerMessage& m) {
  const std::string_view bytes = from.bytes();
  if (bytes.size() > kPayloadBytesMax) return "the peer message is over the limit";
  m.bytes = std::make_shared<const std::string>(bytes);
  return nullptr;
}

Fault read(ByteReader& from, ElectionPriority& m) {
  m.priority = from.u8();
  return nullptr;
}

/// Decodes a message of type M, except its first byte, and appends it to `out`.
template <class M>
Fault read_as(ByteReader& from, std::vector<Message>& out) {
  M& m = std::get<M>(out.emplace_back(std::in_place_type<M>));
  m.term = Term(from.u64());
  if (Fault fault = read(from, m)) return from.ok() ? fault : kTruncated;
  if (!from.ok()) return kTruncated;
  return m.term < Term(kCountMax) ? nullptr : "the term is higher than any that elections can reach";
}

Fault read_one(ByteReader& from, std::vector<Message>& out) {
  switch (static_cast<MessageKind>(from.u8())) {
    case MessageKind::kRequestVote:
      return read_as<RequestVote>(from, out);
    case MessageKind::kVoteReply:
      return read_as<VoteReply>(from, out);
    case MessageKind::kAppendEntries:
      return read_as<AppendEntries>(from, out);
    case MessageKind::kAppendReply:
      return read_as<AppendReply>(from, out);
    case MessageKind::kTimeoutNow:
      return read_as<TimeoutNow>(from, out);
    case MessageKind::kForwardProposals:
      return read_as<ForwardProposals>(from, out);
    case MessageKind::kReadIndexRequest:
      return read_as<ReadIndexRequest>(from, out);
    case MessageKind::kReadIndexReply:
      return read_as<ReadIndexReply>(from, out);
    case MessageKind::kSnapshotChunk:
      return read_as<SnapshotChunk>(from, out);
    case MessageKind::kSnapshotAck:
      return read_as<SnapshotAck>(from, out);
    case MessageKind::kPeerMessage:
      return read_as<PeerMessage>(from, out);
    case MessageKind::kElectionPriority:
      return read_as<ElectionPriority>(from, out);
  }
  return "unknown kind of message";
}

}  // namespace

Result<void> decode_messages(std::string_view body, std::vector<Message>& out) {
  ByteReader from(body);
  while (!from.rest().empty()) {
    const std::size_t offset = body.size() - from.rest().size();
    const std::size_t good = out.size();
    if (Fault fault = read_one(from, out)) {
      out.resize(good);
      return fail(ErrorCode::kCorruption, "message at byte " + std::to_string(offset), fault);
    }
  }
  return {};
}

}  // namespace raft
