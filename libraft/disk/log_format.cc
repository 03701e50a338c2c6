#include "libraft/disk/log_format.h"

#include <algorithm>
#include <cstring>
#include <string>

#include "libraft/base/bytes.h"
#include "libraft/disk/crc32c.h"

namespace raft {
namespace {

constexpr int kLengthBits = 16;

/// Returns the CRC-32C of the type and the payload of a fragment that ends at `end`.
std::uint32_t crc_at(std::string_view file, std::uint64_t offset, std::uint64_t end) {
  const std::uint64_t type_at = offset + kLogHeaderBytes - 1;
  return crc32c(file.substr(type_at, end - type_at));
}

/// Returns true if flipping a single bit of the `bytes` covered bytes changes their CRC by `difference`. CRCs
/// are linear: the change depends only on the distance of the bit from the end, not on the data.
bool single_bit_causes(std::uint32_t difference, std::uint64_t bytes) {
  std::uint32_t syndrome = 1;
  for (std::uint64_t bit = 0; bit < bytes * 8; ++bit) {
    syndrome = crc32c_shift(syndrome);
    if (syndrome == difference) return true;
  }
  return false;
}

/// Returns the offset in the file of byte `at` of a record that begins at `begin`.
std::uint64_t offset_in_file(std::uint64_t begin, std::uint64_t at) {
  constexpr std::uint64_t kPayloadBytes = kLogBlockBytes - kLogHeaderBytes;
  const std::uint64_t in_first_block = log_block_end(begin) - begin - kLogHeaderBytes;
  if (at < in_first_block) return begin + kLogHeaderBytes + at;
  const std::uint64_t after = at - in_first_block;
  return log_block_end(begin) + after / kPayloadBytes * kLogBlockBytes + kLogHeaderBytes +
         after % kPayloadBytes;
}

/// Size of a disk sector, which is written completely or not at all.
constexpr std::uint64_t kSectorBytes = 512;

/// Compares the bytes with themselves, shifted by one: memcmp is many times faster than a loop, and log files
/// end with megabytes of zeros.
bool all_zero(std::string_view bytes) {
  return bytes.empty() ||
         (bytes.front() == 0 && std::memcmp(bytes.data(), bytes.data() + 1, bytes.size() - 1) == 0);
}

/// Returns the size of the file without the zeros at its end.
std::uint64_t find_used_bytes(std::string_view file) {
  while (file.size() >= kSectorBytes && all_zero(file.substr(file.size() - kSectorBytes)))
    file.remove_suffix(kSectorBytes);
  return file.find_last_not_of('\0') + 1;
}

std::string_view range(std::string_view file, std::uint64_t from, std::uint64_t to) {
  return file.substr(from, std::min<std::uint64_t>(to, file.size()) - from);
}

/// Returns true if a record begins in the block at `offset`. Follows the valid fragments from the beginning
/// of the block.
bool block_begins_record(std::string_view file, std::uint64_t offset) {
  const std::uint64_t end = std::min<std::uint64_t>(offset + kLogBlockBytes, file.size());
  while (offset < end) {
    const auto fragment = fragment_at(file, offset);
    if (!fragment) return false;
    if (begins_record(fragment->type)) return true;
    offset = fragment->end;
  }
  return false;
}

/// Returns true if a record begins anywhere after the damage, which then is not an incomplete last write. In
/// the damaged block, the record may begin at any byte; later blocks begin with a fragment.
bool record_begins_after(std::string_view file, std::uint64_t damaged) {
  const FragmentHeader header = header_at(file, damaged);
  const std::uint64_t block_end = log_block_end(damaged);
  for (std::uint64_t at = header.plausible ? header.end : damaged + 1; at < block_end; ++at) {
    if (at + kLogHeaderBytes > file.size()) return false;
    if (!begins_record(static_cast<std::uint8_t>(file[at + kLogHeaderBytes - 1]))) continue;
    if (fragment_at(file, at)) return true;
  }
  for (std::uint64_t block = block_end; block < file.size(); block += kLogBlockBytes) {
    if (block_begins_record(file, block)) return true;
  }
  return false;
}

bool has_zero_sector(std::string_view file, std::uint64_t from, std::uint64_t to) {
  for (std::uint64_t sector = from / kSectorBytes * kSectorBytes; sector < to; sector += kSectorBytes) {
    if (all_zero(range(file, std::max(sector, from), std::min(sector + kSectorBytes, to)))) return true;
  }
  return false;
}

/// Returns true if part of the fragment at `damaged` never reached the disk.
bool partly_unwritten(std::string_view file, std::uint64_t damaged, RecordEnd record_end) {
  const FragmentHeader header = header_at(file, damaged);
  // The missing bytes of an incomplete header are zeros. So its type is never unknown, and its length never
  // too large.
  if (header.type > kLast || header.end > log_block_end(damaged)) return false;
  if (header.end > file.size() || has_zero_sector(file, damaged, header.end)) return true;
  // Data usually reaches the disk in order. Then the last byte of the fragment is missing, or the next
  // fragment.
  const bool last_is_zero = file[header.end - 1] == 0;
  if (header.type == kUnwritten) return last_is_zero;
  if (ends_record(header.type)) return last_is_zero && record_end == RecordEnd::kNeverZero;
  return !fragment_at(file, next_fragment(header.end));
}

/// Returns true if a single bit was flipped in the zeros after the last record.
bool single_bit_in_zeros(std::string_view rest) {
  int bits = 0;
  for (const char c : rest) {
    bits += __builtin_popcount(static_cast<std::uint8_t>(c));
    if (bits > 1) return false;
  }
  return bits == 1;
}

/// Returns true if the fragment at `damaged` needs another one, and the data ends before its last byte. That
/// byte may have had a single bit. If records can end with zeros, a flipped bit in the type looks the same.
bool ends_before_next_fragment(std::string_view file, std::uint64_t damaged, RecordEnd end) {
  if (end != RecordEnd::kNeverZero) return false;
  const FragmentHeader header = header_at(file, damaged);
  return header.plausible && !ends_record(header.type) && header.end == log_block_end(damaged) &&
         all_zero(file.substr(header.end - 1));
}

void explain_damage(std::string_view file, RecordEnd end, LogTail& tail) {
  const std::uint64_t damaged = *tail.damaged_at;
  const std::string_view rest = file.substr(damaged);
  tail.unwritten = all_zero(rest) || single_bit_in_zeros(rest) ||
                   ends_before_next_fragment(file, damaged, end) ||
                   (!has_single_bit_error(file, damaged) && partly_unwritten(file, damaged, end));
  tail.torn = tail.unwritten && !record_begins_after(file, damaged);
}

/// The tags in LevelDB's dbformat.h.
enum ChangeTag : std::uint8_t { kDeletion = 0, kValue = 1 };

}  // namespace

RecordPart record_part(std::uint64_t begin, std::uint64_t from, std::uint64_t to) {
  const std::uint64_t offset = offset_in_file(begin, from);
  return {.offset = offset, .bytes = offset_in_file(begin, to - 1) + 1 - offset};
}

std::string_view without_headers(std::uint64_t offset, std::string_view bytes, std::string& scratch) {
  std::uint64_t in_block = log_block_end(offset) - offset;
  if (bytes.size() <= in_block) return bytes;
  scratch.clear();
  while (bytes.size() > in_block) {
    scratch.append(bytes.substr(0, in_block));
    bytes.remove_prefix(std::min<std::uint64_t>(in_block + kLogHeaderBytes, bytes.size()));
    in_block = kLogBlockBytes - kLogHeaderBytes;
  }
  return scratch.append(bytes);
}

FragmentHeader header_at(std::string_view file, std::uint64_t offset) {
  FragmentHeader header{.end = offset + kLogHeaderBytes};
  if (header.end > file.size() || header.end > log_block_end(offset)) return header;
  ByteReader reader(file.substr(offset, kLogHeaderBytes));
  header.masked_crc = reader.u32();
  header.end += reader.u8();
  header.end += static_cast<std::uint64_t>(reader.u8()) << 8U;
  header.type = reader.u8();
  header.plausible = header.type >= kFull && header.type <= kLast && header.end <= log_block_end(offset) &&
                     header.end <= file.size();
  return header;
}

std::optional<Fragment> fragment_at(std::string_view file, std::uint64_t offset) {
  const FragmentHeader header = header_at(file, offset);
  if (!header.plausible) return std::nullopt;
  if (mask_crc(crc_at(file, offset, header.end)) != header.masked_crc) return std::nullopt;
  const std::uint64_t payload_at = offset + kLogHeaderBytes;
  return Fragment{header.end, static_cast<FragmentType>(header.type),
                  file.substr(payload_at, header.end - payload_at)};
}

bool has_single_bit_error(std::string_view file, std::uint64_t offset) {
  const FragmentHeader header = header_at(file, offset);
  const std::uint64_t limit = std::min<std::uint64_t>(log_block_end(offset), file.size());
  if (offset + kLogHeaderBytes > limit) return false;
  const std::uint64_t length = header.end - offset - kLogHeaderBytes;
  for (int bit = 0; bit < kLengthBits; ++bit) {
    const std::uint64_t end = offset + kLogHeaderBytes + (length ^ (1ULL << static_cast<unsigned>(bit)));
    if (end <= limit && mask_crc(crc_at(file, offset, end)) == header.masked_crc) return true;
  }
  if (header.end > limit) return false;
  const std::uint32_t actual = crc_at(file, offset, header.end);
  const std::uint32_t difference = actual ^ unmask_crc(header.masked_crc);
  if (__builtin_popcount(mask_crc(actual) ^ header.masked_crc) == 1) return true;
  return single_bit_causes(difference, header.end - offset - kLogHeaderBytes + 1);
}

LogTail read_log_tail(std::string_view file, RecordEnd end, const RecordVisitor& visit) {
  LogTail tail{.used_bytes = find_used_bytes(file)};
  std::string record;
  std::uint64_t begin = 0;  // of the record
  bool inside = false;      // between the first and the last fragment of a record
  for (std::uint64_t offset = 0; offset < file.size();) {
    offset = next_fragment(offset);
    if (offset >= file.size()) break;
    const auto fragment = fragment_at(file, offset);
    if (!fragment || begins_record(fragment->type) == inside) {
      if (!inside && offset >= tail.used_bytes) return tail;
      tail.damaged_at = offset;
      explain_damage(file, end, tail);
      return tail;
    }
    if (!inside) begin = offset;
    offset = fragment->end;
    if (visit) record.append(fragment->payload);
    inside = !ends_record(fragment->type);
    if (inside) continue;
    tail.valid_bytes = offset;
    ++tail.records;
    if (visit) visit(record, begin);
    record.clear();
  }
  if (inside) {
    tail.damaged_at = file.size();
    tail.unwritten = true;
    tail.torn = true;
  }
  return tail;
}

bool lacks_end_zeros(std::string_view file, const LogTail& tail) {
  const std::uint64_t data_end = tail.torn ? std::min(*tail.damaged_at, tail.used_bytes) : tail.used_bytes;
  return file.size() < data_end + kLogBlockBytes;
}

bool read_write_batch(std::string_view record, const ChangeVisitor& visit) {
  ByteReader reader(record);
  (void)reader.u64();  // the sequence number of the first change
  const std::uint32_t count = reader.u32();
  for (std::uint32_t i = 0; i < count; ++i) {
    const std::uint8_t tag = reader.u8();
    const std::string_view key = reader.bytes();
    std::optional<std::string_view> value;
    if (tag == kValue) value = reader.bytes();
    if (!reader.ok() || tag > kValue) return false;
    visit(key, value);
  }
  return reader.done();
}

std::uint64_t next_sequence_of(std::string_view record) {
  ByteReader reader(record);
  const std::uint64_t first = reader.u64();
  return first + reader.u32();
}

}  // namespace raft
