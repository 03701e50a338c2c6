// Encodes and decodes the keys and values of the log database, including their checksums. FORMAT.md describes
// them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/core/types.h"

namespace raft {

inline constexpr std::string_view kVersionKey = "version";
inline constexpr std::string_view kEntryPrefix = "e/";
inline constexpr std::string_view kStatePrefix = "s/";

/// Returns "e/" followed by the index as eight big-endian bytes.
std::string entry_key(Index index);
/// Returns "s/" followed by the sequence number as eight big-endian bytes.
std::string state_key(std::uint64_t sequence);
/// Returns the number that follows `prefix` in `key`, or nullopt if `key` does not have this form.
std::optional<std::uint64_t> parse_key_number(std::string_view key, std::string_view prefix);

/// The version of a log that is a single database, which is also the first byte of each record.
inline constexpr std::uint8_t kLogFormat = 1;
/// The version of a log with segments. Other versions are refused.
inline constexpr std::uint8_t kSegmentedFormat = 2;
/// The first byte of an entry with a time.
inline constexpr std::uint8_t kEntryFormatWithTime = 2;
/// The first byte of a state record with a commit index.
inline constexpr std::uint8_t kStateFormatWithCommit = 2;
/// The last byte of every state record, and so of every batch that is written to the log. If it is missing,
/// the batch is incomplete (libraft/disk/log_format.h, RecordEnd::kNeverZero).
inline constexpr std::uint8_t kEndMark = 0xa5;

/// An entry and its position in the hash chain. The hash of each record covers the hash of the previous one,
/// so that missing, swapped and reappeared records are detected.
struct EntryRecord {
  Entry entry;
  std::uint64_t previous_hash = 0;
  std::uint64_t hash = 0;
};

/// Returns "entry 7", the location in errors about an entry.
std::string describe_entry(Index index);
/// Appends the encoded record of `entry` to `out` and returns its hash.
std::uint64_t encode_entry(const Entry& entry, std::uint64_t previous_hash, std::string& out);
/// kCorruption if `bytes` is not a valid record of entry `index`; kMismatch if a newer version wrote it.
Result<EntryRecord> decode_entry(Index index, std::string_view bytes);

/// All information about the log except its entries. Every batch writes a new state record under a new key.
struct StateRecord {
  std::uint64_t sequence = 0;  ///< also part of the key
  HardState hard_state;
  EntryId base;                 ///< the entry before the first one in the log
  std::uint64_t base_hash = 0;  ///< hash of its record; 0 if it was never an entry of this log
  Index last;                   ///< index of the last entry; shows whether entries at the end were lost
  std::uint64_t last_hash = 0;
  std::optional<Index> commit;  ///< empty until one was stored

  bool operator==(const StateRecord&) const = default;
};

/// Appends the encoded record of `state` to `out`.
void encode_state(const StateRecord& state, std::string& out);
/// kCorruption if `bytes` is not a valid record of the state with this sequence number; kMismatch if a newer
/// version wrote it.
Result<StateRecord> decode_state(std::uint64_t sequence, std::string_view bytes);

/// The StoredProgress has the key of the state record with this sequence number, which no state has. Releases
/// up to 0.7 refuse unknown keys, but take this one for an outdated state record, and ignore it.
inline constexpr std::uint64_t kProgressSequence = 0;

std::string encode_stored_progress(const StoredProgress& stored);
/// Returns an empty one if `bytes` is damaged or has another format, because a log can do without it.
StoredProgress decode_stored_progress(std::string_view bytes);

std::string encode_term_starts(const std::vector<TermStart>& starts);
/// Returns none if `bytes` is damaged or has another format, because a log can do without them.
std::vector<TermStart> decode_term_starts(std::string_view bytes);

}  // namespace raft
