#include "libkv/mvcc/rows/record.h"

#include <boost/endian/conversion.hpp>
#include <cstring>

#include "libkv/mvcc/rows/compressed_value.h"
#include "libkv/mvcc/table_row.h"
#include "libraft/base/bytes.h"
#include "libraft/base/checksum.h"

namespace kv {
namespace {

using raft::ErrorCode;

constexpr std::uint8_t kRecordVersion = 1;
constexpr std::uint8_t kRecordVersionWithTime = 2;
constexpr std::uint8_t kRecordVersionCompressed = 3;
/// Has the layout of version 3. Older programs then report an unknown version, and not damage.
constexpr std::uint8_t kRecordVersionWithDictionary = 4;
constexpr std::uint8_t kMarkVersion = 1;
constexpr std::uint8_t kDeleted = 1U << 0U;
constexpr std::uint64_t kMarkSub = ~0ULL;
constexpr std::size_t kRecordKeyBytes = 2 + 8 + 8;
constexpr std::size_t kChecksumBytes = 8;

/// The revision is the seed of the checksum, so a record that is stored under another revision is detected.
std::uint64_t seed_of(const Revision& revision) {
  char raw[16];
  const std::uint64_t sub = revision.sub;
  std::memcpy(raw, &revision.main, 8);
  std::memcpy(raw + 8, &sub, 8);
  return raft::checksum({raw, sizeof raw});
}

std::uint8_t record_version_of(const Record& record) {
  if (record.compressed.empty()) return record.time == 0 ? kRecordVersion : kRecordVersionWithTime;
  return encoding_of(record.compressed) == ValueEncoding::kDictionary ? kRecordVersionWithDictionary
                                                                      : kRecordVersionCompressed;
}

bool has_compressed_value(std::uint8_t version) {
  return version == kRecordVersionCompressed || version == kRecordVersionWithDictionary;
}

/// Reads what follows the version. Every scan does this for each row, so the reader stays in registers.
[[gnu::flatten]] Record read_record(std::uint8_t version, raft::ByteReader& input) {
  raft::ByteReader reader = input;
  Record record;
  record.deleted = (reader.u8() & kDeleted) != 0;
  record.create = static_cast<std::int64_t>(reader.varint());
  record.version = static_cast<std::int64_t>(reader.varint());
  record.lease = static_cast<std::int64_t>(reader.varint());
  if (version >= kRecordVersionWithTime) record.time = reader.varint();
  record.key = reader.bytes();
  (has_compressed_value(version) ? record.compressed : record.value) = reader.bytes();
  input = reader;
  return record;
}

}  // namespace

std::optional<std::string_view> without_checksum(std::string_view bytes, std::uint64_t seed) {
  if (bytes.size() < kChecksumBytes) return std::nullopt;
  const std::string_view body = bytes.substr(0, bytes.size() - kChecksumBytes);
  if (raft::ByteReader(bytes.substr(body.size())).u64() != raft::checksum(body, seed)) return std::nullopt;
  return body;
}

std::string location_of(const Revision& revision) {
  return "r/" + std::to_string(revision.main) + "/" + std::to_string(revision.sub);
}

RecordKey::RecordKey(const Revision& revision) {
  static_assert(sizeof(bytes_) == kRecordKeyBytes);
  std::memcpy(bytes_.data(), kRecordPrefix.data(), kRecordPrefix.size());
  auto* const numbers = reinterpret_cast<unsigned char*>(bytes_.data()) + kRecordPrefix.size();
  boost::endian::store_big_s64(numbers, revision.main);
  boost::endian::store_big_u64(numbers + 8, revision.sub);
}

std::string mark_key(std::int64_t revision, std::uint64_t batch) {
  std::string key(kRecordPrefix);
  key.reserve(kMarkKeyBytes);
  raft::append_big_endian(key, static_cast<std::uint64_t>(revision));
  raft::append_big_endian(key, kMarkSub);
  raft::append_big_endian(key, batch);
  return key;
}

raft::Result<ParsedKey> parse_key(std::string_view key) {
  const bool sized = key.size() == kRecordKeyBytes || key.size() == kMarkKeyBytes;
  if (!sized || !key.starts_with(kRecordPrefix)) {
    return raft::fail(ErrorCode::kCorruption, "r/", "a key that belongs to neither a record nor an end mark");
  }
  const auto* const numbers = reinterpret_cast<const unsigned char*>(key.data()) + kRecordPrefix.size();
  const std::uint64_t main = boost::endian::load_big_u64(numbers);
  const std::uint64_t sub = boost::endian::load_big_u64(numbers + 8);
  ParsedKey parsed;
  parsed.is_mark = key.size() == kMarkKeyBytes;
  parsed.revision.main = static_cast<std::int64_t>(main);
  if (parsed.is_mark) parsed.batch = boost::endian::load_big_u64(numbers + 16);
  const bool main_in_range = main >= 1 && main <= static_cast<std::uint64_t>(INT64_MAX);
  const bool sub_in_range = parsed.is_mark ? sub == kMarkSub : sub <= UINT32_MAX;
  if (!main_in_range || !sub_in_range) {
    return raft::fail(ErrorCode::kCorruption, "r/", "a key whose revision is out of range");
  }
  if (!parsed.is_mark) parsed.revision.sub = static_cast<std::uint32_t>(sub);
  return parsed;
}

std::uint64_t encode_record(const Revision& revision, const Record& record, std::string& out) {
  const std::size_t start = out.size();
  raft::ByteWriter writer(out);
  const std::uint8_t version = record_version_of(record);
  writer.u8(version);
  writer.u8(record.deleted ? kDeleted : 0);
  writer.varint(static_cast<std::uint64_t>(record.create));
  writer.varint(static_cast<std::uint64_t>(record.version));
  writer.varint(static_cast<std::uint64_t>(record.lease));
  if (version >= kRecordVersionWithTime) writer.varint(record.time);
  writer.bytes(record.key);
  writer.bytes(record.compressed.empty() ? record.value : record.compressed);
  const std::uint64_t sum = raft::checksum(std::string_view(out).substr(start), seed_of(revision));
  writer.u64(sum);
  return sum;
}

raft::Result<DecodedRecord> verify_record(const Revision& revision, std::string_view bytes) {
  const auto body = without_checksum(bytes, seed_of(revision));
  if (!body) return raft::fail(ErrorCode::kCorruption, location_of(revision), "checksum mismatch");
  raft::ByteReader reader(*body);
  const std::uint8_t version = reader.u8();
  if (reader.ok() && (version < kRecordVersion || version > kRecordVersionWithDictionary)) {
    return raft::fail(ErrorCode::kMismatch, location_of(revision),
                      "record version " + std::to_string(version) + " is not known");
  }
  const Record record = read_record(version, reader);
  const bool has_valid_value = !has_compressed_value(version) || (version == record_version_of(record) &&
                                                                  decompressed_size(record.compressed) != 0);
  if (!reader.done() || !has_valid_value)
    return raft::fail(ErrorCode::kCorruption, location_of(revision), "malformed record");
  return DecodedRecord{record, raft::ByteReader(bytes.substr(body->size())).u64(), nullptr};
}

raft::Result<void> decompress_record(const Revision& revision, const Record& record, std::span<char> value) {
  if (decompress_value(record.compressed, value)) return {};
  return raft::fail(ErrorCode::kCorruption, location_of(revision), "its value cannot be decompressed");
}

raft::Result<DecodedRecord> decode_record(const Revision& revision, std::string_view bytes) {
  auto decoded = verify_record(revision, bytes);
  if (!decoded || decoded->record.compressed.empty()) return decoded;
  const std::size_t size = decompressed_size(decoded->record.compressed);
  decoded->decompressed = std::make_unique_for_overwrite<char[]>(size);
  RETURN_IF_ERROR(decompress_record(revision, decoded->record, {decoded->decompressed.get(), size}));
  decoded->record.value = {decoded->decompressed.get(), size};
  return decoded;
}

/// End marks and journal rows begin with the version 1.
std::size_t plain_row_bytes(std::string_view bytes) {
  raft::ByteReader reader(bytes);
  const std::uint8_t version = reader.u8();
  if (!has_compressed_value(version)) return bytes.size();
  const std::string_view compressed = read_record(version, reader).compressed;
  return bytes.size() - compressed.size() + decompressed_size(compressed);
}

std::uint64_t extend_chain(std::uint64_t chain, std::uint64_t record_checksum) {
  char raw[8];
  std::memcpy(raw, &record_checksum, sizeof raw);
  return raft::checksum({raw, sizeof raw}, chain);
}

std::uint64_t hash_of_state(const EndMark& mark, std::uint64_t rows) {
  const std::uint64_t hash =
      extend_chain(extend_chain(mark.chain, rows), static_cast<std::uint64_t>(mark.revision));
  return extend_chain(hash, static_cast<std::uint64_t>(mark.compacted));
}

std::string encode_mark(const EndMark& mark) {
  std::string out;
  raft::ByteWriter writer(out);
  writer.u8(kMarkVersion);
  writer.u64(mark.applied.index.value());
  writer.u64(mark.applied.term.value());
  writer.i64(mark.revision);
  writer.i64(mark.compacted);
  writer.u64(mark.records);
  writer.u64(mark.live_keys);
  writer.u64(mark.chain);
  writer.u64(raft::checksum(out));
  return out;
}

raft::Result<EndMark> decode_mark(std::string_view bytes) {
  ASSIGN_OR_RETURN(raft::ByteReader reader, open_row(bytes, 0, kMarkVersion, "mark"));
  EndMark mark;
  mark.applied.index = raft::Index(reader.u64());
  mark.applied.term = raft::Term(reader.u64());
  mark.revision = reader.i64();
  mark.compacted = reader.i64();
  mark.records = reader.u64();
  mark.live_keys = reader.u64();
  mark.chain = reader.u64();
  if (!reader.done()) return raft::fail(ErrorCode::kCorruption, "mark", "malformed");
  return mark;
}

}  // namespace kv
