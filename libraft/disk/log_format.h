// The format of LevelDB's log files: blocks of 32 KiB with fragments, which make up records. A fragment
// consists of a masked CRC-32C of its type and payload (4 bytes), the length (2 bytes), the type (1 byte) and
// the payload. It never crosses the end of a block, and none begins in the last 6 bytes of a block. Each
// record is a batch of changes, as it is passed to DB::Write. Pure functions.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

namespace raft {

inline constexpr std::uint64_t kLogBlockBytes = 32768;
inline constexpr std::uint64_t kLogHeaderBytes = 7;
/// At least this many zeros follow the data of a segment (libraft/disk/README.md#truncated-files). Its new
/// log file has exactly this size, which is odd, so that the preallocation of another Env is not mistaken for
/// it.
inline constexpr std::uint64_t kEndZerosBytes = kLogBlockBytes + kLogHeaderBytes;

enum FragmentType : std::uint8_t { kUnwritten = 0, kFull = 1, kFirst = 2, kMiddle = 3, kLast = 4 };

constexpr bool begins_record(std::uint8_t type) {
  return type == kFull || type == kFirst;
}
constexpr bool ends_record(std::uint8_t type) {
  return type == kFull || type == kLast;
}

/// A fragment whose checksum is correct.
struct Fragment {
  std::uint64_t end = 0;
  FragmentType type = kUnwritten;
  std::string_view payload;
};

/// The header of a fragment, which may be damaged.
struct FragmentHeader {
  std::uint32_t masked_crc = 0;
  std::uint8_t type = kUnwritten;
  /// Offset of the end of the fragment according to its length; end of the header if the header itself does
  /// not fit.
  std::uint64_t end = 0;
  bool plausible = false;  ///< the type is known, and the fragment ends within its block and the file
};

constexpr std::uint64_t log_block_end(std::uint64_t offset) {
  return (offset / kLogBlockBytes + 1) * kLogBlockBytes;
}
/// Returns the offset of the fragment after one that ended at `offset`.
constexpr std::uint64_t next_fragment(std::uint64_t offset) {
  return log_block_end(offset) - offset < kLogHeaderBytes ? log_block_end(offset) : offset;
}

/// A part of a record, as bytes of the file. If it crosses the end of a block, it contains the header of the
/// next fragment.
struct RecordPart {
  std::uint64_t offset = 0;
  std::uint64_t bytes = 0;

  [[nodiscard]] std::uint64_t end() const { return offset + bytes; }
};

/// Returns where the bytes from `from` to `to` of a record are in the file, if the record begins at `begin`.
/// Requires from < to.
RecordPart record_part(std::uint64_t begin, std::uint64_t from, std::uint64_t to);
/// Returns the content of a part, without headers. `bytes` are the bytes of the file at `offset`. The result
/// is a view into them, or into `scratch`.
std::string_view without_headers(std::uint64_t offset, std::string_view bytes, std::string& scratch);

FragmentHeader header_at(std::string_view file, std::uint64_t offset);

/// Returns the fragment at `offset` if its checksum is correct.
std::optional<Fragment> fragment_at(std::string_view file, std::uint64_t offset);

/// Returns true if the fragment at `offset` is valid except for a single bit. Such a fragment was written
/// completely and damaged later: an incomplete write differs in more than one bit.
bool has_single_bit_error(std::string_view file, std::uint64_t offset);

/// What is known about the last byte of every record in a log file.
enum class RecordEnd {
  kAnyByte,
  kNeverZero,  ///< a zero means that the record was not written completely
};

/// The result of reading a log file.
struct LogTail {
  std::uint64_t valid_bytes = 0;  ///< size of the valid, complete records at the beginning of the file
  std::uint64_t records = 0;      ///< number of these records
  std::uint64_t used_bytes = 0;   ///< size of the file without the zeros at its end
  /// Offset of the first invalid record or fragment, if there is one. Zeros at the end of the file are valid.
  std::optional<std::uint64_t> damaged_at;
  /// True if the damage is an incomplete last write: no valid record begins after it, it is not a single
  /// flipped bit, and part of it was never written (the file ends inside it, or contains zeros where there
  /// must have been data). Also true if only a single bit was flipped in the zeros after the last record,
  /// which is harmless.
  bool torn = false;
  /// True if the damage is a write that never reached the disk completely. In a file that is not synced after
  /// each record, valid records may follow it, because the parts of a file reach the disk in any order.
  bool unwritten = false;
};

/// `begin` is the offset in the file at which the record begins.
using RecordVisitor = std::function<void(std::string_view record, std::uint64_t begin)>;

/// Reads a log file, whose content is `file`. Determines where its valid part ends, and whether the rest is
/// an incomplete last write or damage. Calls `visit`, if given, for every complete record in order.
LogTail read_log_tail(std::string_view file, RecordEnd end, const RecordVisitor& visit = {});

/// Returns true unless a whole block of zeros follows the data of `file`. Each block of data begins with a
/// header, so this is true wherever a file was cut inside its data. A flipped bit in the zeros is no data.
bool lacks_end_zeros(std::string_view file, const LogTail& tail);

/// `value` is not set if the batch deletes the key.
using ChangeVisitor = std::function<void(std::string_view key, std::optional<std::string_view> value)>;

/// Passes the changes of a batch to `visit`, in order. Returns false if the record is not a valid batch; the
/// changes before the invalid place have then been visited.
bool read_write_batch(std::string_view record, const ChangeVisitor& visit);

/// Returns the sequence number that follows the changes of a batch. LevelDB numbers all changes of a
/// database.
std::uint64_t next_sequence_of(std::string_view record);

}  // namespace raft
