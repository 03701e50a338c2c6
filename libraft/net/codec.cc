#include "libraft/net/codec.h"

#include <algorithm>
#include <concepts>
#include <limits>
#include <memory>
#include <variant>

#include "libraft/base/bytes.h"
#include "libraft/base/check.h"
#include "libraft/core/membership.h"

namespace raft {
namespace {

/// Minimum encoded size of the elements of a list. It limits the number of elements that the remaining bytes
/// can contain, before any memory is allocated for them.
constexpr std::size_t kEntryBytesMin = 10;  // term, type, length of an empty payload
constexpr std::size_t kProposalBytesMin = 1;
constexpr std::size_t kTermStartBytes = 32;
constexpr std::size_t kStoredEntryBytes = 24;
/// Maximum number of elements for which memory is reserved in advance, so that a small frame cannot reserve
/// much. Longer lists grow as they are read.
constexpr std::size_t kReservedElementsMax = 65536;

/// Added to the type of an entry if its time follows.
constexpr std::uint8_t kEntryHasTime = 0x80;
/// The kind of ForwardProposals with is_bound.
constexpr std::size_t kBoundProposalsKind = 0x86;
/// Added to the kind of a message if the fields of progress_layout() follow its other ones.
constexpr std::size_t kKindHasProgress = 0x40;
/// The first version of the protocol that has those fields.
constexpr std::uint32_t kProgressVersion = 6;

// The first byte of a message is its kind: its position in this list, from 1. These numbers are sent to other
// members and must never change.
static_assert(
    std::same_as<Message, std::variant<RequestVote, VoteReply, AppendEntries, AppendReply, TimeoutNow,
                                       ForwardProposals, ReadIndexRequest, ReadIndexReply, SnapshotChunk,
                                       SnapshotAck, PeerMessage, ElectionPriority>>,
    "a new message goes at the end, and needs a layout and a line in FORMAT.md");

/// T for reading, and const T for writing.
template <class M, class T>
concept MaybeConst = std::same_as<const M, const T>;

// The fields that follow the kind and the term. `io` is a FieldWriter or a FieldReader.

void layout(auto& io, MaybeConst<RequestVote> auto& m) {
  io.flags(m.pre_vote, m.transfer);
  io.numbers(m.last.index, m.last.term);
}

void layout(auto& io, MaybeConst<VoteReply> auto& m) {
  io.flags(m.pre_vote, m.granted);
}

void layout(auto& io, MaybeConst<AppendEntries> auto& m) {
  io.numbers(m.previous.index, m.previous.term, m.commit, m.round);
  io.entries(m);
}

void layout(auto& io, MaybeConst<AppendReply> auto& m) {
  bool has_hint = m.success && m.hint.term != Term();
  io.flags(m.success, has_hint);
  io.require(m.success || !has_hint, "unknown flag");
  if (m.success) {
    io.numbers(m.match, m.promise_ms, m.delay_ms, m.round);
    if (has_hint) io.numbers(m.hint.index, m.hint.term);
  } else {
    io.numbers(m.match, m.hint.index, m.hint.term, m.round);
  }
}

void layout(auto& /*io*/, const TimeoutNow& /*m*/) {}

void layout(auto& io, MaybeConst<ForwardProposals> auto& m) {
  io.proposals(m.payloads);
}

void layout(auto& io, MaybeConst<ReadIndexRequest> auto& m) {
  io.numbers(m.id);
}

void layout(auto& io, MaybeConst<ReadIndexReply> auto& m) {
  io.numbers(m.id, m.index);
}

void layout(auto& io, MaybeConst<SnapshotChunk> auto& m) {
  bool is_end = m.bytes == nullptr;
  bool has_terms = !m.term_starts.empty();
  io.flags(is_end, has_terms);
  io.numbers(m.transfer, m.last.index, m.last.term, m.number);
  io.chunk(m.bytes, is_end);
  if (!has_terms) return;
  io.count(m.term_starts);
  io.require(!m.term_starts.empty(), "the list of terms is empty");
  for (auto& start : m.term_starts) io.numbers(start.index, start.term, start.previous_term, start.time);
}

void layout(auto& io, MaybeConst<SnapshotAck> auto& m) {
  io.byte(m.verdict);
  io.require(m.verdict <= SnapshotAck::Verdict::kRefused, "unknown verdict");
  io.numbers(m.transfer, m.next);
}

void layout(auto& io, MaybeConst<PeerMessage> auto& m) {
  io.payload(m.bytes, "the peer message is over the limit");
}

void layout(auto& io, MaybeConst<ElectionPriority> auto& m) {
  io.byte(m.priority);
}

// The fields by which members notice reverted disks.

template <class M>
concept WithProgress = requires(M m) { m.stored; };

template <class M>
bool has_progress(const M& m) {
  if constexpr (std::same_as<M, AppendEntries>) {
    return !m.stored.empty() || m.is_sole_voter;
  } else if constexpr (WithProgress<M>) {
    return !m.stored.empty();
  } else {
    return false;
  }
}

void progress_layout(auto& io, WithProgress auto& m) {
  if constexpr (requires { m.is_sole_voter; }) io.flags(m.is_sole_voter);
  io.count(m.stored);
  for (auto& stored : m.stored) io.numbers(stored.voter, stored.entry.index, stored.entry.term);
  io.require(has_progress(m), "the progress of the voters is empty");
}

/// Counts the bytes that a ByteWriter would append.
struct ByteCounter {
  void u8(std::uint8_t /*value*/) { size += 1; }
  void u64(std::uint64_t /*value*/) { size += 8; }
  void varint(std::uint64_t value) {
    for (++size; value >= 0x80; value >>= 7) ++size;
  }
  void bytes(std::string_view value) {
    varint(value.size());
    size += value.size();
  }

  std::size_t size = 0;
};

/// `Output` is ByteWriter or ByteCounter. Values are not checked: that is up to the receiver.
template <class Output>
struct FieldWriter {
  void message(const Message& any) {
    const auto* const forward = std::get_if<ForwardProposals>(&any);
    const std::size_t kind = forward != nullptr && forward->is_bound ? kBoundProposalsKind : any.index() + 1;
    std::visit([this, kind](const auto& m) { this->fields(kind, m); }, any);
  }
  template <class M>
  void fields(std::size_t kind, const M& m) {
    const bool adds_progress = version >= kProgressVersion && has_progress(m);
    byte(adds_progress ? kind | kKindHasProgress : kind);
    number(m.term);
    layout(*this, m);
    if constexpr (WithProgress<M>) {
      if (adds_progress) progress_layout(*this, m);
    }
  }
  void require(bool /*is_valid*/, const char* /*reason*/) {}
  void byte(auto value) { to.u8(static_cast<std::uint8_t>(value)); }
  void flags(bool first, bool second = false) { byte((first ? 1 : 0) | (second ? 2 : 0)); }
  void number(std::uint64_t value) { to.u64(value); }
  void number(auto strong) { to.u64(strong.value()); }
  void numbers(auto... values) { (number(values), ...); }
  void payload(const SharedBytes& bytes, const char* /*too_large*/ = nullptr) {
    to.bytes(bytes ? std::string_view(*bytes) : std::string_view());
  }
  void chunk(const SharedBytes& bytes, bool /*is_end*/) { payload(bytes); }
  void count(const auto& list) { to.varint(list.size()); }
  void proposals(const std::vector<SharedBytes>& payloads) {
    to.varint(payloads.size());
    for (const SharedBytes& bytes : payloads) payload(bytes);
  }
  void entries(const AppendEntries& m) {
    to.varint(m.entries.size());
    for (const Entry& entry : m.entries) {
      number(entry.term);
      byte(static_cast<unsigned>(entry.type) | (entry.time != 0 ? kEntryHasTime : 0U));
      if (entry.time != 0) number(entry.time);
      payload(entry.payload);
    }
  }

  Output to;
  std::uint32_t version = kPeerProtocolNewest;
};

/// After the first fault, `from` is not ok() and returns only zeros and empty strings.
struct FieldReader {
  /// Reads a message of the given kind, except its first byte.
  template <std::size_t position = 0>
  void message(std::size_t kind, Message& any) {
    if constexpr (position == std::variant_size_v<Message>) {
      require(kind == kBoundProposalsKind, "unknown kind of message");
      fields(any.emplace<ForwardProposals>(ForwardProposals{.term = {}, .payloads = {}, .is_bound = true}));
    } else if ((kind & ~kKindHasProgress) != position + 1) {
      message<position + 1>(kind, any);
    } else {
      constexpr bool kMayHaveProgress = WithProgress<std::variant_alternative_t<position, Message>>;
      require(kind == position + 1 || kMayHaveProgress, "unknown kind of message");
      auto& m = any.emplace<position>();
      fields(m);
      if constexpr (kMayHaveProgress) {
        if (kind != position + 1) progress_layout(*this, m);
      }
    }
  }
  void fields(auto& m) {
    numbers(m.term);
    layout(*this, m);
    require(m.term < Term(kCountMax), "the term is higher than any that elections can reach");
  }
  void require(bool is_valid, const char* reason) {
    if (is_valid || !from.ok()) return;
    fault = reason;
    from.reject();
  }
  template <class T>
  void byte(T& value) {
    value = static_cast<T>(from.u8());
  }
  /// Unknown flags are errors: a peer may only send what the agreed protocol version contains.
  void flags(auto&... known) {
    unsigned bits = from.u8();
    for (bool* const flag : {&known...}) {
      *flag = (bits & 1U) != 0;
      bits >>= 1U;
    }
    require(bits == 0, "unknown flag");
  }
  template <class... T>
  void numbers(T&... values) {
    ((values = T(from.u64())), ...);
  }
  SharedBytes copy(std::string_view bytes, const char* too_large) {
    require(bytes.size() <= kPayloadBytesMax, too_large);
    return from.ok() ? std::make_shared<const std::string>(bytes) : nullptr;
  }
  void payload(SharedBytes& bytes, const char* too_large) { bytes = copy(from.bytes(), too_large); }
  void chunk(SharedBytes& bytes, bool is_end) {
    const std::string_view found = from.bytes();
    require(is_end == found.empty(), "a chunk is empty, or an end is not");
    if (!is_end) bytes = copy(found, "the chunk is over the limit");
  }
  /// Reads the number of elements of `list`, and reserves memory for them.
  std::size_t begin_list(auto& list, std::size_t element_bytes_min, const char* too_many) {
    const std::uint64_t count = from.varint();
    require(count <= from.rest().size() / element_bytes_min, too_many);
    if (from.ok()) list.reserve(std::min<std::size_t>(count, kReservedElementsMax));
    return count;
  }
  void count(std::vector<TermStart>& starts) {
    const std::size_t found = begin_list(starts, kTermStartBytes, "more terms than bytes");
    require(found <= kTermStartsMax, "too many terms");
    if (from.ok()) starts.resize(found);
  }
  void count(std::vector<StoredEntry>& stored) {
    const std::size_t found = begin_list(stored, kStoredEntryBytes, "more voters than bytes");
    require(found <= kStoredEntriesMax, "too many voters");
    if (from.ok()) stored.resize(found);
  }
  void proposals(std::vector<SharedBytes>& payloads) {
    const std::size_t count = begin_list(payloads, kProposalBytesMin, "more proposals than bytes");
    while (payloads.size() < count && from.ok())
      payload(payloads.emplace_back(), "the proposal is over the limit");
  }
  void entries(AppendEntries& m) {
    const std::size_t count = begin_list(m.entries, kEntryBytesMin, "more entries than bytes");
    require(count <= std::numeric_limits<std::uint64_t>::max() - m.previous.index.value(),
            "entries beyond the last index");
    while (m.entries.size() < count && from.ok()) {
      Entry& entry = m.entries.emplace_back();
      entry.index = m.previous.index + m.entries.size();
      numbers(entry.term);
      const std::uint8_t type = from.u8();
      entry.type = static_cast<EntryType>(type & ~kEntryHasTime);
      require(entry.type <= EntryType::kConfiguration, "unknown entry type");
      if ((type & kEntryHasTime) != 0) {
        numbers(entry.time);
        require(entry.time != 0 && entry.time <= kEntryTimeMax, "the time of the entry is invalid");
      }
      const std::string_view bytes = from.bytes();
      if (!bytes.empty()) entry.payload = copy(bytes, "the payload is over the limit");
    }
  }

  ByteReader from;
  const char* fault = "the message is truncated";  ///< why `from` is not ok()
};

}  // namespace

std::size_t encoded_size(const Message& message) {
  FieldWriter<ByteCounter> counter;
  counter.message(message);
  return counter.to.size;
}

void encode(const Message& message, std::string& out, std::uint32_t version) {
  if (const auto* append = std::get_if<AppendEntries>(&message)) {
    for (std::size_t i = 0; i < append->entries.size(); ++i)
      RAFT_CHECK(append->entries[i].index == append->previous.index.next() + i);
  }
  FieldWriter<ByteWriter>{ByteWriter(out), version}.message(message);
}

Result<void> decode_messages(std::string_view body, std::vector<Message>& out) {
  FieldReader reader{ByteReader(body)};
  while (!reader.from.done()) {
    const std::size_t offset = body.size() - reader.from.rest().size();
    reader.message(reader.from.u8(), out.emplace_back());
    if (!reader.from.ok()) {
      out.pop_back();
      return fail(ErrorCode::kCorruption, "message at byte " + std::to_string(offset), reader.fault);
    }
  }
  return {};
}

}  // namespace raft
