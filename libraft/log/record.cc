#include "libraft/log/record.h"

#include "libraft/base/bytes.h"
#include "libraft/base/checksum.h"

namespace raft {
namespace {

constexpr std::size_t kHashBytes = 8;

std::string make_key(std::string_view prefix, std::uint64_t number) {
  std::string key(prefix);
  append_big_endian(key, number);
  return key;
}

/// Verifies the checksum of a record, and that its format is not newer than `newest_format`. Returns the
/// bytes before the checksum, which begin with the format.
Result<std::string_view> verify_record(std::string_view bytes, std::uint8_t newest_format,
                                       const std::string& where) {
  if (bytes.size() < 1 + kHashBytes) return fail(ErrorCode::kCorruption, where, "the record is truncated");
  const std::string_view body = bytes.substr(0, bytes.size() - kHashBytes);
  ByteReader hash(bytes.substr(body.size()));
  if (hash.u64() != checksum(body)) return fail(ErrorCode::kCorruption, where, "checksum mismatch");
  const auto format = static_cast<std::uint8_t>(body.front());
  if (format < kLogFormat || format > newest_format) {
    return fail(ErrorCode::kMismatch, where,
                "record format " + std::to_string(format) +
                    " is not supported; the newest that this version reads is " +
                    std::to_string(newest_format));
  }
  return body;
}

}  // namespace

std::string entry_key(Index index) {
  return make_key(kEntryPrefix, index.value());
}
std::string state_key(std::uint64_t sequence) {
  return make_key(kStatePrefix, sequence);
}

std::optional<std::uint64_t> parse_key_number(std::string_view key, std::string_view prefix) {
  if (!key.starts_with(prefix) || key.size() != prefix.size() + 8) return std::nullopt;
  return read_big_endian(key.substr(prefix.size()));
}

std::string describe_entry(Index index) {
  return "entry " + std::to_string(index.value());
}

std::uint64_t encode_entry(const Entry& entry, std::uint64_t previous_hash, std::string& out) {
  const std::size_t start = out.size();
  ByteWriter writer(out);
  writer.u8(entry.time == 0 ? kLogFormat : kEntryFormatWithTime);
  writer.u8(static_cast<std::uint8_t>(entry.type));
  writer.u64(entry.index.value());
  writer.u64(entry.term.value());
  writer.u64(previous_hash);
  if (entry.time != 0) writer.u64(entry.time);
  out.append(entry.bytes());
  const std::uint64_t hash = checksum(std::string_view(out).substr(start));
  writer.u64(hash);
  return hash;
}

Result<EntryRecord> decode_entry(Index index, std::string_view bytes) {
  const std::string where = describe_entry(index);
  ASSIGN_OR_RETURN(const std::string_view body, verify_record(bytes, kEntryFormatWithTime, where));
  ByteReader reader(body);
  EntryRecord record;
  const std::uint8_t format = reader.u8();
  const std::uint8_t type = reader.u8();
  record.entry.index = Index(reader.u64());
  record.entry.term = Term(reader.u64());
  record.previous_hash = reader.u64();
  if (format == kEntryFormatWithTime) record.entry.time = reader.u64();
  if (!reader.ok()) return fail(ErrorCode::kCorruption, where, "the record is truncated");
  ByteReader hash(bytes.substr(bytes.size() - kHashBytes));
  record.hash = hash.u64();
  if (record.entry.index != index) {
    return fail(ErrorCode::kCorruption, where, "contains " + describe_entry(record.entry.index));
  }
  if (type > static_cast<std::uint8_t>(EntryType::kConfiguration)) {
    return fail(ErrorCode::kMismatch, where, "has the unknown type " + std::to_string(type));
  }
  record.entry.type = static_cast<EntryType>(type);
  if (!reader.rest().empty()) record.entry.payload = std::make_shared<const std::string>(reader.rest());
  return record;
}

void encode_state(const StateRecord& state, std::string& out) {
  const std::size_t start = out.size();
  ByteWriter writer(out);
  writer.u8(state.commit ? kStateFormatWithCommit : kLogFormat);
  writer.u64(state.sequence);
  writer.u64(state.hard_state.term.value());
  writer.u8(state.hard_state.voted_for ? 1 : 0);
  writer.u64(state.hard_state.voted_for.value_or(NodeId()).value());
  writer.u64(state.base.index.value());
  writer.u64(state.base.term.value());
  writer.u64(state.base_hash);
  writer.u64(state.last.value());
  writer.u64(state.last_hash);
  if (state.commit) writer.u64(state.commit->value());
  writer.u64(checksum(std::string_view(out).substr(start)));
  writer.u8(kEndMark);
}

Result<StateRecord> decode_state(std::uint64_t sequence, std::string_view bytes) {
  const std::string where = "state " + std::to_string(sequence);
  if (bytes.empty() || static_cast<std::uint8_t>(bytes.back()) != kEndMark) {
    return fail(ErrorCode::kCorruption, where, "has no end mark");
  }
  ASSIGN_OR_RETURN(const std::string_view body,
                   verify_record(bytes.substr(0, bytes.size() - 1), kStateFormatWithCommit, where));
  ByteReader reader(body);
  const std::uint8_t format = reader.u8();
  StateRecord state;
  state.sequence = reader.u64();
  state.hard_state.term = Term(reader.u64());
  const bool voted = reader.u8() != 0;
  const NodeId voted_for(reader.u64());
  if (voted) state.hard_state.voted_for = voted_for;
  state.base.index = Index(reader.u64());
  state.base.term = Term(reader.u64());
  state.base_hash = reader.u64();
  state.last = Index(reader.u64());
  state.last_hash = reader.u64();
  if (format == kStateFormatWithCommit) state.commit = Index(reader.u64());
  if (!reader.done()) return fail(ErrorCode::kCorruption, where, "has the wrong length");
  if (state.sequence != sequence) {
    return fail(ErrorCode::kCorruption, where, "contains state " + std::to_string(state.sequence));
  }
  return state;
}

std::string encode_stored_progress(const StoredProgress& stored) {
  std::string bytes;
  ByteWriter writer(bytes);
  writer.u8(kLogFormat);
  writer.u8(stored.forgotten ? 1 : 0);
  writer.u64(stored.forgotten.value_or(Index()).value());
  for (const auto& [voter, entry] : stored.voters) {
    for (const std::uint64_t field : {voter.value(), entry.index.value(), entry.term.value()})
      writer.u64(field);
  }
  writer.u64(checksum(bytes));
  return bytes;
}

StoredProgress decode_stored_progress(std::string_view bytes) {
  ByteReader reader(bytes);
  reader.u8();
  StoredProgress stored;
  const bool is_reverted = reader.u8() != 0;
  if (const Index forgotten(reader.u64()); is_reverted) stored.forgotten = forgotten;
  while (reader.ok() && reader.rest().size() > kHashBytes)
    stored.voters.push_back({NodeId(reader.u64()), {Index(reader.u64()), Term(reader.u64())}});
  return bytes == encode_stored_progress(stored) ? stored : StoredProgress();
}

std::string encode_term_starts(const std::vector<TermStart>& starts) {
  std::string bytes;
  ByteWriter writer(bytes);
  writer.u8(kLogFormat);
  for (const auto& [index, term, previous_term, time] : starts) {
    for (const std::uint64_t field : {index.value(), term.value(), previous_term.value(), time})
      writer.u64(field);
  }
  writer.u64(checksum(bytes));
  return bytes;
}

std::vector<TermStart> decode_term_starts(std::string_view bytes) {
  ByteReader reader(bytes);
  reader.u8();
  std::vector<TermStart> starts;
  while (reader.ok() && reader.rest().size() > sizeof(std::uint64_t))
    starts.push_back({Index(reader.u64()), Term(reader.u64()), Term(reader.u64()), reader.u64()});
  if (bytes != encode_term_starts(starts)) starts.clear();
  return starts;
}

}  // namespace raft
