// How the history is stored: a record for each change, and an end mark after each batch
// (libkv/mvcc/FORMAT.md).
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "libkv/export.h"
#include "libkv/mvcc/revision.h"
#include "libraft/base/result.h"
#include "libraft/core/types.h"

namespace kv {

/// The format versions of a state, which are stored under kFormatKey: in one database or a snapshot, and with
/// generations. A state with another version is rejected.
inline constexpr std::uint8_t kStateFormat = 1;
inline constexpr std::uint8_t kGenerationsFormat = 2;
constexpr bool is_known_format(std::string_view value) {
  return value.size() == 1 && (value[0] == kStateFormat || value[0] == kGenerationsFormat);
}
inline constexpr std::string_view kFormatKey = "f/format";
/// Keys of the tables that are written in the same batches. They belong to libkv/machine (alarms, members,
/// configuration, command version), libkv/lease, libkv/session and libkv/auth (users, roles).
inline constexpr std::string_view kAlarmPrefix = "a/";
inline constexpr std::string_view kCommandVersionKey = "k/commands";
inline constexpr std::string_view kAuthStateKey = "k/auth";
inline constexpr std::string_view kLeasePrefix = "l/";
inline constexpr std::string_view kMemberPrefix = "m/";
inline constexpr std::string_view kConfigurationPrefix = "c/";
inline constexpr std::string_view kRolePrefix = "o/";
inline constexpr std::string_view kSessionPrefix = "s/";
inline constexpr std::string_view kUserPrefix = "u/";
/// Records and end marks, in order of revision.
inline constexpr std::string_view kRecordPrefix = "r/";
/// The catalog of the generations. Only the storage itself sees these rows.
inline constexpr std::string_view kCatalogPrefix = "g/";
inline constexpr std::size_t kMarkKeyBytes = 26;
inline constexpr std::size_t kMarkBytes = 65;

/// A change of a key. The strings belong to the caller or to the bytes from which the record was decoded.
struct Record {
  std::string_view key;
  std::string_view value;
  std::int64_t create = 0;
  std::int64_t version = 0;
  std::int64_t lease = 0;
  bool deleted = false;
  std::uint64_t time = 0;            ///< when the change was made, as in raft::Entry; 0: unknown
  std::string_view compressed = {};  ///< if not empty, it is stored instead of the value (compressed_value.h)

  bool operator==(const Record&) const = default;
};

/// The end mark of a batch. It is the last row of the batch and describes the state after it.
struct EndMark {
  raft::EntryId applied;
  std::int64_t revision = kRevisionOfEmptyStore;
  std::int64_t compacted = kNeverCompacted;
  std::uint64_t records = 0;    ///< number of stored records
  std::uint64_t live_keys = 0;  ///< number of keys that are not deleted
  std::uint64_t chain = 0;      ///< hash chain over all records ever written, including compacted ones

  bool operator==(const EndMark&) const = default;
};

/// The key of a record: "r/", main, sub. The keys sort in order of revision. Does not allocate memory,
/// because one is needed for every change.
class KV_EXPORT RecordKey {
 public:
  explicit RecordKey(const Revision& revision);
  [[nodiscard]] std::string_view view() const { return {bytes_.data(), bytes_.size()}; }
  operator std::string_view() const { return view(); }

 private:
  std::array<char, 18> bytes_;
};
inline std::string record_key(const Revision& revision) {
  return std::string(RecordKey(revision).view());
}
/// Returns the key of an end mark. It sorts after all records of `revision`. `batch` is the number of the
/// batch, so no key is ever written twice.
std::string mark_key(std::int64_t revision, std::uint64_t batch);

/// A decoded key of a record or an end mark.
struct ParsedKey {
  bool is_mark = false;
  Revision revision;        ///< an end mark has only `main`
  std::uint64_t batch = 0;  ///< only for end marks
};
KV_EXPORT raft::Result<ParsedKey> parse_key(std::string_view key);

/// Appends the encoded record to `out`. Returns its checksum, which also covers the revision.
std::uint64_t encode_record(const Revision& revision, const Record& record, std::string& out);

struct DecodedRecord {
  Record record;
  std::uint64_t checksum = 0;
  std::unique_ptr<char[]> decompressed;  ///< the value, if it was compressed
};
/// Returns kCorruption if the bytes are not a valid record of that revision, and kMismatch if their version
/// is unknown.
KV_EXPORT raft::Result<DecodedRecord> decode_record(const Revision& revision, std::string_view bytes);
/// The same, but faster: a value that is compressed stays empty.
raft::Result<DecodedRecord> verify_record(const Revision& revision, std::string_view bytes);
/// Writes the compressed value of such a record to `value`, which must have decompressed_size().
raft::Result<void> decompress_record(const Revision& revision, const Record& record, std::span<char> value);

/// The size of a row of the history, with a compressed value counted in full. All sizes of a state count
/// this.
std::size_t plain_row_bytes(std::string_view bytes);

/// Returns the hash chain after one more record.
std::uint64_t extend_chain(std::uint64_t chain, std::uint64_t record_checksum);

/// Returns the hash of a state (libkv/mvcc/FORMAT.md#the-hash-of-a-state). `rows` is the sum of RowHashes.
std::uint64_t hash_of_state(const EndMark& mark, std::uint64_t rows);

std::string encode_mark(const EndMark& mark);
KV_EXPORT raft::Result<EndMark> decode_mark(std::string_view bytes);

/// Returns the bytes before the checksum at their end, or nothing if it does not match.
std::optional<std::string_view> without_checksum(std::string_view bytes, std::uint64_t seed);

/// Returns "r/<main>/<sub>", for error messages.
std::string location_of(const Revision& revision);

}  // namespace kv
