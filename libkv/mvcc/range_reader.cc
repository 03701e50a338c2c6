#include "libkv/mvcc/range_reader.h"

#include <algorithm>
#include <limits>
#include <span>

#include "libkv/mvcc/history.h"
#include "libkv/mvcc/key_value_wire.h"
#include "libkv/mvcc/read_fault.h"
#include "libraft/base/check.h"

namespace kv {
namespace {

constexpr auto kAll = std::numeric_limits<std::size_t>::max();

/// A key that will be part of the result.
struct Row {
  Revision revision;
  KeyValueView kv;
  std::uint32_t bytes = 0;  ///< of its record
  bool known = false;       ///< create revision, version and lease are set
  bool loaded = false;      ///< the value is set as well
};

bool has_bounds(const RangeOp& op) {
  return op.min_mod_revision != 0 || op.max_mod_revision != 0 || op.min_create_revision != 0 ||
         op.max_create_revision != 0;
}

/// Returns how many keys are collected before they are filtered and sorted. An explicit sort order or a
/// filter needs all keys. A sort target without an order does not, so that only the first limit + 1 keys are
/// sorted (ETCD_API.md#range).
std::size_t rows_wanted(const RangeOp& op) {
  if (op.count_only) return 0;
  const bool all = op.limit <= 0 || op.sort_order != SortOrder::kNone || has_bounds(op);
  return all ? kAll : static_cast<std::size_t>(op.limit) + 1;
}

/// Returns how the keys have to be sorted. They are collected in ascending order of the key, so this order
/// needs no sorting. A sort target without an order means ascending.
SortOrder effective_order(const RangeOp& op) {
  if (op.sort_target == SortTarget::kKey) {
    return op.sort_order == SortOrder::kAscend ? SortOrder::kNone : op.sort_order;
  }
  return op.sort_order == SortOrder::kNone ? SortOrder::kAscend : op.sort_order;
}

/// Returns how many rows are read at once. Fewer than kRowsMin would pass through the cache of records.
std::size_t rows_of_part(std::span<const Row> rest) {
  constexpr std::size_t kRowsMin = 32;
  constexpr std::size_t kRowsMax = 256;
  constexpr std::size_t kBytes = 256U << 10U;
  std::size_t count = 0;
  for (std::size_t bytes = 0;
       count < std::min(kRowsMax, rest.size()) && (count < kRowsMin || bytes < kBytes);)
    bytes += rest[count++].bytes;
  return rest.size() - count < kRowsMin ? rest.size() : count;
}

class RangeRead {
 public:
  RangeRead(const ReadContext& context, const RangeOp& op, Counting counting)
      : context_(context),
        op_(op),
        counting_(counting),
        at_(op.revision > 0 ? op.revision : context.revision),
        historical_(at_ < context.revision) {}

  /// Returns the result without the keys and values. for_each_part() reads these.
  std::expected<RangeResult, ReadFault> run() {
    if (at_ > context_.revision) return refuse(KvError::kFutureRevision);
    if (at_ < context_.compacted) return refuse(KvError::kCompacted);
    RangeResult result;
    const std::int64_t count = historical_ ? collect_at() : collect_newest();
    if (counting_ == Counting::kAll) result.count = count;
    if (auto filled = filter_and_sort(); !filled) return storage_error(std::move(filled.error()));
    if (op_.limit > 0 && rows_.size() > static_cast<std::size_t>(op_.limit)) {
      rows_.resize(static_cast<std::size_t>(op_.limit));
      result.more = true;
    }
    return result;
  }

  [[nodiscard]] std::span<const Row> rows() const { return rows_; }

  /// Passes the rows of the result to `use` in parts, whose values fit into the processor's cache. They are
  /// valid during the call.
  template <class Use>
  std::expected<void, ReadFault> for_each_part(Use use) {
    for (std::span<Row> rest(rows_); !rest.empty();) {
      const auto part = rest.first(rows_of_part(rest));
      rest = rest.subspan(part.size());
      RecordMemory memory;
      if (auto loaded = load(part, op_.keys_only ? &Row::known : &Row::loaded, memory); !loaded)
        return storage_error(std::move(loaded.error()));
      if (op_.keys_only) {
        for (Row& row : part) row.kv.value = {};
      }
      use(std::span<const Row>(part));
    }
    return {};
  }

 private:
  std::int64_t collect_newest() {
    const KeyRange range = key_range(op_.key, op_.range_end);
    const std::size_t wanted = rows_wanted(op_);
    if (range.kind == KeyRange::Kind::kOne) return collect_one(range.begin, wanted);
    const std::uint64_t count = context_.index.count_live(range);
    const std::size_t rows_max = std::min<std::size_t>(wanted, count);
    rows_.reserve(rows_max);
    for (IndexCursor at = context_.index.seek(range.begin); rows_.size() < rows_max; at.next()) {
      RAFT_CHECK(at.valid());
      if (at.entry().deleted == 0) add_newest(at.key(), at.entry());
    }
    return static_cast<std::int64_t>(count);
  }

  std::int64_t collect_one(std::string_view key, std::size_t wanted) {
    const Entry* const entry = context_.index.find(key);
    if (entry == nullptr || entry->deleted != 0) return 0;
    if (wanted != 0) add_newest(op_.key, *entry);
    return 1;
  }

  void add_newest(std::string_view key, const Entry& entry) {
    Row& row = rows_.emplace_back();
    row.revision = entry.revision();
    row.bytes = entry.size;
    row.kv.key = key;
    row.kv.mod_revision = entry.main;
    row.kv.create_revision = entry.create;
    row.kv.version = entry.version;
    row.kv.lease = entry.lease;
    row.known = true;
  }

  /// Collects the keys at an older revision.
  std::int64_t collect_at() {
    const KeyRange range = key_range(op_.key, op_.range_end);
    const std::size_t wanted = rows_wanted(op_);
    for (IndexCursor at = context_.index.seek(range.begin);
         rows_.size() < wanted && at.valid() && range.is_before_end(at.key()); at.next()) {
      const auto version = version_at(at.entry(), at_);
      if (!version || version->deleted != 0) continue;
      if (version->revision() == at.entry().revision()) {
        add_newest(at.key(), at.entry());
        continue;
      }
      Row& row = rows_.emplace_back();
      row.revision = version->revision();
      row.bytes = version->size;
      row.kv.key = at.key();
      row.kv.mod_revision = version->main;
    }
    if (rows_.size() < wanted) return static_cast<std::int64_t>(rows_.size());  // these are all keys
    if (counting_ == Counting::kNone) return 0;
    std::size_t keys_left = kAll;
    return static_cast<std::int64_t>(*context_.index.count_live_at(range, at_, keys_left));
  }

  raft::Result<void> filter_and_sort() {
    if (has_bounds(op_)) {
      drop([this](const Row& row) {
        return (op_.max_mod_revision != 0 && row.kv.mod_revision > op_.max_mod_revision) ||
               (op_.min_mod_revision != 0 && row.kv.mod_revision < op_.min_mod_revision);
      });
      RETURN_IF_ERROR(load(rows_, &Row::known, memory_));
      drop([this](const Row& row) {
        return (op_.max_create_revision != 0 && row.kv.create_revision > op_.max_create_revision) ||
               (op_.min_create_revision != 0 && row.kv.create_revision < op_.min_create_revision);
      });
    }
    const SortOrder order = effective_order(op_);
    if (order == SortOrder::kNone) return {};
    RETURN_IF_ERROR(load(rows_, op_.sort_target == SortTarget::kValue ? &Row::loaded : &Row::known, memory_));
    sort(order);
    return {};
  }

  template <class Predicate>
  void drop(Predicate predicate) {
    std::erase_if(rows_, predicate);
  }

  void sort(SortOrder order) {
    const auto less = [target = op_.sort_target](const Row& a, const Row& b) {
      switch (target) {
        case SortTarget::kKey:
          return a.kv.key < b.kv.key;
        case SortTarget::kVersion:
          return a.kv.version < b.kv.version;
        case SortTarget::kCreate:
          return a.kv.create_revision < b.kv.create_revision;
        case SortTarget::kMod:
          return a.kv.mod_revision < b.kv.mod_revision;
        case SortTarget::kValue:
          return a.kv.value < b.kv.value;
      }
      return false;  // a sort target of a newer version does not change the order
    };
    if (order == SortOrder::kDescend) {
      std::stable_sort(rows_.begin(), rows_.end(), [&](const Row& a, const Row& b) { return less(b, a); });
    } else {
      std::stable_sort(rows_.begin(), rows_.end(), less);
    }
  }

  /// Reads the records of the rows for which the flag `what` is not set.
  raft::Result<void> load(std::span<Row> rows, bool Row::* what, RecordMemory& memory) const {
    std::vector<WantedRecord> wanted;
    for (Row& row : rows) {
      if (row.*what) continue;
      wanted.push_back({.revision = row.revision, .key = row.kv.key, .out = &row.kv});
      row.known = row.loaded = true;
    }
    return wanted.empty() ? raft::Result<void>() : context_.records.read(wanted, memory);
  }

  const ReadContext& context_;
  const RangeOp& op_;
  const Counting counting_;
  const std::int64_t at_;
  const bool historical_;
  std::vector<Row> rows_;
  RecordMemory memory_;  // of the values that were needed to filter or to sort
};

}  // namespace

std::expected<RangeResult, ReadFault> read_range(const ReadContext& context, const RangeOp& op,
                                                 Counting counting) {
  RangeRead read(context, op, counting);
  auto result = read.run();
  if (!result) return result;
  result->kvs.reserve(read.rows().size());
  auto done = read.for_each_part([&](std::span<const Row> rows) {
    for (const Row& row : rows) result->kvs.push_back(row.kv.copy());
  });
  if (!done) return std::unexpected(std::move(done.error()));
  return result;
}

std::expected<RangeResult, ReadFault> append_range(const ReadContext& context, const RangeOp& op,
                                                   std::string& out) {
  RangeRead read(context, op, Counting::kAll);
  auto result = read.run();
  if (!result) return result;
  std::size_t expected = out.size() + kKeyValueOverheadMax;  // and the fields that follow
  for (const Row& row : read.rows())
    expected += kKeyValueOverheadMax + (op.keys_only ? row.kv.key.size() : row.bytes);
  out.reserve(expected);
  auto done = read.for_each_part([&](std::span<const Row> rows) {
    const std::size_t before = out.size();
    std::size_t bytes_max = 0;
    for (const Row& row : rows) bytes_max += kKeyValueOverheadMax + row.kv.key.size() + row.kv.value.size();
    out.resize_and_overwrite(before + bytes_max, [&](char* to, std::size_t) {
      WriteSink sink(to + before);
      for (const Row& row : rows) sink.message<2>([&row](auto& inner) { describe(row.kv, inner); });
      return static_cast<std::size_t>(sink.end() - to);
    });
  });
  if (!done) return std::unexpected(std::move(done.error()));
  return result;
}

bool is_within(const ReadContext& context, const RangeOp& op, ReadBudget& budget) {
  const bool historical = op.revision > 0 && op.revision < context.revision;
  if ((op.count_only && !historical) || op.revision > context.revision) return true;
  const bool reads_records = historical || !op.keys_only || op.sort_target == SortTarget::kValue;
  const KeyRange range = key_range(op.key, op.range_end);
  const std::int64_t revision = historical ? op.revision : context.revision;
  std::size_t rows = rows_wanted(op);
  for (IndexCursor at = context.index.seek(range.begin);
       rows != 0 && at.valid() && range.is_before_end(at.key()); at.next()) {
    if (budget.keys == 0) return false;
    --budget.keys;
    const auto version = version_at(at.entry(), revision);
    if (!version || version->deleted != 0) continue;
    if (reads_records) {
      if (version->size > budget.bytes) return false;
      budget.bytes -= version->size;
    }
    --rows;
  }
  return rows != 0 || !historical || context.index.count_live_at(range, revision, budget.keys).has_value();
}

}  // namespace kv
