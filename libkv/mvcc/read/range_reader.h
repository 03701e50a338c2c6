// Executes a range request (ETCD_API.md#range) on one version of the index.
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "libkv/mvcc/index/index_view.h"
#include "libkv/mvcc/range.h"
#include "libkv/mvcc/read/record_reader.h"
#include "libkv/mvcc/read_view.h"

namespace kv {

// The two kinds of ReadFault.
inline std::unexpected<ReadFault> refuse(KvError error) {
  return std::unexpected(ReadFault{.refused = error, .storage_error = std::nullopt});
}
inline std::unexpected<ReadFault> storage_error(raft::Error error) {
  return std::unexpected(ReadFault{.refused = std::nullopt, .storage_error = std::move(error)});
}

/// What a read can see: a published version of the store, or the writer's state including the current
/// request.
struct ReadContext {
  IndexView index;
  std::int64_t revision;   ///< the newest visible revision
  std::int64_t compacted;  ///< reads below this revision are rejected
  RecordReader records;
};

/// With kNone, `count` stays 0, and a request with a limit examines no more keys than it needs, at any
/// revision.
enum class Counting : std::uint8_t { kAll, kNone };

/// A key of the result of a range.
struct RangeRow {
  Revision revision;
  KeyValueView kv;
  std::uint32_t bytes = 0;  ///< of its record
  bool known = false;       ///< create revision, version and lease are set
};

/// Reads the result of a range in parts of about 256 KiB. It needs memory for one part, and if the request
/// has a sort order, about 250 bytes for each key up to its limit.
class RangeReader {
 public:
  /// Which fields of the rows are read from their records. The index has all but the value for the newest
  /// version of a key.
  enum class Fields : std::uint8_t { kOfIndex, kWithoutValue, kAll };
  /// A position between two parts. It is valid for all readers with the same arguments.
  struct Position {
    IndexCursor cursor{};
    std::size_t scanned = 0;  ///< keys that exist, before the filters
    std::size_t returned = 0;
    bool more = false;
  };

  /// `op`, and what `context` refers to, must outlive the reader. With `before`, the newest revision is the
  /// state just before that change, which may be in the middle of a request.
  RangeReader(const ReadContext& context, const RangeOp& op, std::optional<Revision> before = std::nullopt);

  /// Must be called first. Checks the revision, and counts the keys.
  [[nodiscard]] std::expected<void, ReadFault> open(Counting counting = Counting::kAll);
  /// Returns the next part, which is valid until the next call; an empty one at the end.
  [[nodiscard]] std::expected<std::span<const RangeRow>, ReadFault> next(Fields fields);
  /// The same with the fields that the request asks for.
  [[nodiscard]] std::expected<std::span<const RangeRow>, ReadFault> next() {
    return next(op_.keys_only ? Fields::kWithoutValue : Fields::kAll);
  }
  /// Like next(), but never takes long: the part is also empty while keys are sorted or skipped. It ends with
  /// the row that reaches `bytes_max`.
  [[nodiscard]] std::expected<std::span<const RangeRow>, ReadFault> step(Fields fields,
                                                                         std::size_t bytes_max = SIZE_MAX);
  [[nodiscard]] bool at_end() const;
  /// Frees the values of the last part.
  void release_part() { memory_.reset(); }
  /// The result without its keys and values. Complete when next() has reached the end.
  [[nodiscard]] RangeResult summary() const { return {.kvs = {}, .more = position_.more, .count = count_}; }

  [[nodiscard]] const Position& position() const { return position_; }
  void seek(const Position& position);
  /// The memory that the sorted keys take.
  [[nodiscard]] std::size_t sorted_bytes() const;

 private:
  struct SortedRow {
    RangeRow row;
    std::string value;  // if it is the sort target; possibly only its beginning
    bool is_whole = true;
  };
  struct Order {
    RangeReader* reader;
    bool operator()(const SortedRow& a, const SortedRow& b) const;
  };

  [[nodiscard]] std::optional<RangeRow> visible_row(std::string_view key, const Entry& entry) const;
  [[nodiscard]] std::int64_t count_keys() const;
  [[nodiscard]] bool is_part_full(std::size_t bytes, std::size_t bytes_max) const;
  [[nodiscard]] bool has_unscanned() const;
  [[nodiscard]] raft::Result<void> scan_part(std::size_t bytes_max);
  [[nodiscard]] raft::Result<void> load_part(Fields fields);
  [[nodiscard]] raft::Result<void> sort_part();
  void collect_sorted();
  [[nodiscard]] raft::Result<bool> has_lesser_value(const SortedRow& a, const SortedRow& b) const;

  const ReadContext context_;
  const RangeOp& op_;
  const KeyRange range_;
  const SortOrder order_;
  const Revision end_;       // the first change that is not visible
  std::size_t scanned_max_;  // the scan ends after so many keys
  std::int64_t count_ = 0;
  Position position_;
  std::vector<RangeRow> part_;
  std::optional<RecordMemory> memory_;                    // of the values of part_
  std::multiset<SortedRow, Order> sorting_{Order{this}};  // the first rows of those that were scanned
  std::size_t sorting_value_bytes_ = 0;
  raft::Result<void> comparisons_;  // the first error of one
  std::vector<RangeRow> sorted_;    // takes them over when all are scanned
};

/// Reads the whole result into memory.
std::expected<RangeResult, ReadFault> read_range(const ReadContext& context, const RangeOp& op,
                                                 Counting counting = Counting::kAll,
                                                 std::optional<Revision> before = std::nullopt);

/// See ReadView::fits().
bool is_within(const ReadContext& context, const RangeOp& op, ReadBudget& budget);

}  // namespace kv
