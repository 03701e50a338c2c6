#include "libkv/mvcc/read/range_reader.h"

#include <algorithm>
#include <array>
#include <boost/container/small_vector.hpp>
#include <compare>
#include <limits>
#include <ranges>
#include <utility>

#include "libkv/mvcc/index/history.h"
#include "libkv/mvcc/read/range_wire.h"

namespace kv {
namespace {

constexpr auto kAll = std::numeric_limits<std::size_t>::max();

/// The values of a part fit into the processor's cache. It has more only to reach kPartRowsMin, from which on
/// the records are read in one scan.
constexpr std::size_t kPartBytes = 256U << 10U;
constexpr std::size_t kPartBytesMax = 2U << 20U;
constexpr std::size_t kPartRowsMin = 32;
constexpr std::size_t kPartRowsMax = 256;
/// The keys that one step looks at, if most of them are skipped.
constexpr std::size_t kStepKeysMax = 4096;

/// When the values that are sorted take more memory than this, only the beginning of further ones is kept.
constexpr std::size_t kSortedValueBytesMax = 16U << 20U;
constexpr std::size_t kSortedPrefixBytes = 256;

bool is_outside(std::int64_t revision, std::int64_t min, std::int64_t max) {
  return (max != 0 && revision > max) || (min != 0 && revision < min);
}

bool has_bounds(const RangeOp& op) {
  return op.min_mod_revision != 0 || op.max_mod_revision != 0 || op.min_create_revision != 0 ||
         op.max_create_revision != 0;
}

/// Returns how the keys have to be sorted. They are collected in ascending order of the key, so this order
/// needs no sorting. A sort target without an order means ascending.
SortOrder effective_order(const RangeOp& op) {
  if (op.sort_target == SortTarget::kKey) {
    return op.sort_order == SortOrder::kAscend ? SortOrder::kNone : op.sort_order;
  }
  return op.sort_order == SortOrder::kNone ? SortOrder::kAscend : op.sort_order;
}

/// Returns how many keys are collected before they are filtered and sorted. An explicit sort order other than
/// that of the index, or a filter, needs all keys. A sort target without an order does not, so that only the
/// first limit + 1 keys are sorted (ETCD_API.md#range).
std::size_t rows_wanted(const RangeOp& op) {
  if (op.count_only) return 0;
  const bool sorts_all = op.sort_order != SortOrder::kNone && effective_order(op) != SortOrder::kNone;
  return op.limit <= 0 || sorts_all || has_bounds(op) ? kAll : static_cast<std::size_t>(op.limit) + 1;
}

/// For all targets but the value.
std::strong_ordering compare_field(SortTarget target, const KeyValueView& a, const KeyValueView& b) {
  if (target == SortTarget::kKey) return a.key <=> b.key;
  if (target == SortTarget::kVersion) return a.version <=> b.version;
  if (target == SortTarget::kCreate) return a.create_revision <=> b.create_revision;
  if (target == SortTarget::kMod) return a.mod_revision <=> b.mod_revision;
  return std::strong_ordering::equal;  // a sort target of a newer version does not change the order
}

Revision first_invisible(const ReadContext& context, const RangeOp& op, std::optional<Revision> before) {
  if (op.revision > 0) return {.main = std::min(op.revision, context.revision) + 1, .sub = 0};
  return before.value_or(Revision{.main = context.revision + 1, .sub = 0});
}

std::optional<OldVersion> version_before(const Entry& entry, Revision end) {
  const auto version = version_at(entry, end.sub == 0 ? end.main - 1 : end.main);
  if (!version || version->revision() < end) return version;
  // The request has changed the key after `end`, and possibly also before it.
  const std::vector<OldVersion> versions = all_versions(entry);
  for (const OldVersion& one : std::views::reverse(versions)) {
    if (one.revision() < end) return one;
  }
  return std::nullopt;
}

}  // namespace

RangeReader::RangeReader(const ReadContext& context, const RangeOp& op, std::optional<Revision> before)
    : context_(context),
      op_(op),
      range_(key_range(op.key, op.range_end)),
      order_(effective_order(op)),
      end_(first_invisible(context, op, before)),
      scanned_max_(rows_wanted(op)) {}

std::expected<void, ReadFault> RangeReader::open(Counting counting) {
  if (op_.revision > context_.revision) return refuse(KvError::kFutureRevision);
  if (op_.revision > 0 && op_.revision < context_.compacted) return refuse(KvError::kCompacted);
  position_.cursor = context_.index.seek(range_.begin);
  if (counting == Counting::kAll || end_.main > context_.revision) {
    const std::int64_t count = count_keys();
    scanned_max_ = std::min(scanned_max_, static_cast<std::size_t>(count));  // deleted keys may follow
    if (counting == Counting::kAll) count_ = count;
  }
  return {};
}

std::int64_t RangeReader::count_keys() const {
  if (range_.kind == KeyRange::Kind::kOne) {
    const IndexCursor& at = position_.cursor;
    return at.valid() && range_.is_before_end(at.key()) && visible_row(at.key(), at.entry()) ? 1 : 0;
  }
  if (end_.sub == 0) {
    std::size_t keys_left = kAll;
    return static_cast<std::int64_t>(*context_.index.count_live_at(range_, end_.main - 1, keys_left));
  }
  std::int64_t count = 0;
  for (IndexCursor at = position_.cursor; at.valid() && range_.is_before_end(at.key()); at.next())
    count += visible_row(at.key(), at.entry()) ? 1 : 0;
  return count;
}

std::optional<RangeRow> RangeReader::visible_row(std::string_view key, const Entry& entry) const {
  if (entry.revision() < end_) {
    if (entry.deleted != 0) return std::nullopt;
    const KeyValueView kv{.key = key,
                          .value = {},
                          .create_revision = entry.create,
                          .mod_revision = entry.main,
                          .version = entry.version,
                          .lease = entry.lease};
    return RangeRow{.revision = entry.revision(), .kv = kv, .bytes = entry.size, .known = true};
  }
  const auto version = version_before(entry, end_);
  if (!version || version->deleted != 0) return std::nullopt;
  return RangeRow{.revision = version->revision(),
                  .kv = {.key = key, .value = {}, .mod_revision = version->main},
                  .bytes = version->size};
}

bool RangeReader::is_part_full(std::size_t bytes, std::size_t bytes_max) const {
  return part_.size() >= kPartRowsMax ||
         bytes >= std::min(bytes_max, part_.size() < kPartRowsMin ? kPartBytesMax : kPartBytes);
}

bool RangeReader::has_unscanned() const {
  const IndexCursor& at = position_.cursor;
  return position_.scanned < scanned_max_ && at.valid() && range_.is_before_end(at.key());
}

/// Fills part_ with those of the next keys that pass the filters, in the order of the index.
raft::Result<void> RangeReader::scan_part(std::size_t bytes_max) {
  IndexCursor& at = position_.cursor;
  for (std::size_t bytes = 0, keys = 0;
       keys++ < kStepKeysMax && !is_part_full(bytes, bytes_max) && has_unscanned();
       end_.sub == 0 ? at.next(end_.main - 1) : at.next()) {
    const auto row = visible_row(at.key(), at.entry());
    if (!row) continue;
    ++position_.scanned;
    if (is_outside(row->kv.mod_revision, op_.min_mod_revision, op_.max_mod_revision)) continue;
    bytes += part_.emplace_back(*row).bytes;
  }
  if (op_.min_create_revision == 0 && op_.max_create_revision == 0) return {};
  RETURN_IF_ERROR(load_part(Fields::kWithoutValue));
  std::erase_if(part_, [this](const RangeRow& row) {
    return is_outside(row.kv.create_revision, op_.min_create_revision, op_.max_create_revision);
  });
  return {};
}

raft::Result<void> RangeReader::load_part(Fields fields) {
  if (fields == Fields::kOfIndex) return {};
  boost::container::small_vector<WantedRecord, 1> wanted;
  if (fields == Fields::kAll) wanted.reserve(part_.size());
  for (RangeRow& row : part_) {
    if (row.known && fields == Fields::kWithoutValue) continue;
    wanted.push_back({.revision = row.revision, .key = row.kv.key, .out = &row.kv});
    row.known = true;
  }
  if (wanted.empty()) return {};
  RecordMemory& memory = memory_.emplace();
  // Few records pass through the cache, which those of a large range must not fill.
  const bool skips_cache = wanted.size() < kPartRowsMin && scanned_max_ >= kPartRowsMin;
  const std::span records(wanted.data(), wanted.size());
  RETURN_IF_ERROR(skips_cache ? context_.records.read_once(records, memory)
                              : context_.records.read(records, memory));
  if (fields == Fields::kWithoutValue) {
    for (RangeRow& row : part_) row.kv.value = {};
  }
  return {};
}

raft::Result<void> RangeReader::sort_part() {
  // Comparisons of values that are not kept whole may have to read them again.
  RETURN_IF_ERROR(scan_part(sorting_value_bytes_ < kSortedValueBytesMax ? kAll : kPartBytes / 4));
  RETURN_IF_ERROR(load_part(op_.sort_target == SortTarget::kValue ? Fields::kAll : Fields::kWithoutValue));
  // Adjacent keys were often written together, so the place of the previous row is tried first. Equal values
  // are not ordered by key, as that would need a second comparison. They stay in key order without it,
  // because each is inserted after its equals.
  auto hint = sorting_.end();
  for (RangeRow& row : part_) {
    const std::string_view value = std::exchange(row.kv.value, {});
    const auto kept =
        value.substr(0, sorting_value_bytes_ < kSortedValueBytesMax ? kAll : kSortedPrefixBytes);
    SortedRow added{.row = row, .value = std::string(kept), .is_whole = kept.size() == value.size()};
    if (op_.limit > 0 && std::ssize(sorting_) == op_.limit) {
      position_.more = true;
      const auto last = std::prev(sorting_.end());
      if (!sorting_.key_comp()(added, *last)) continue;
      sorting_value_bytes_ -= last->value.size();
      if (hint == last) hint = sorting_.end();
      sorting_.erase(last);
    }
    sorting_value_bytes_ += kept.size();
    const auto inserted = sorting_.insert(hint, std::move(added));
    if (op_.sort_target != SortTarget::kValue) hint = inserted;
  }
  part_.clear();
  return comparisons_;
}

void RangeReader::collect_sorted() {
  sorted_.reserve(sorted_.size() + sorting_.size());
  for (std::size_t keys = 0; keys < kStepKeysMax && !sorting_.empty(); ++keys) {
    sorted_.push_back(sorting_.begin()->row);
    sorting_value_bytes_ -= sorting_.begin()->value.size();
    sorting_.erase(sorting_.begin());
  }
}

std::size_t RangeReader::sorted_bytes() const {
  constexpr std::size_t kNodeBytes = sizeof(SortedRow) + 4 * sizeof(void*);
  return sorting_.size() * kNodeBytes + sorting_value_bytes_ + sorted_.capacity() * sizeof(RangeRow);
}

bool RangeReader::Order::operator()(const SortedRow& a, const SortedRow& b) const {
  const bool descends = reader->order_ == SortOrder::kDescend;
  if (reader->op_.sort_target != SortTarget::kValue) {
    const std::strong_ordering order = compare_field(reader->op_.sort_target, a.row.kv, b.row.kv);
    return order == 0 ? a.row.kv.key < b.row.kv.key : descends == (order > 0);
  }
  if (!reader->comparisons_) return false;
  const auto less = descends ? reader->has_lesser_value(b, a) : reader->has_lesser_value(a, b);
  if (!less) reader->comparisons_ = raft::fail(less.error());
  return less.value_or(false);
}

raft::Result<bool> RangeReader::has_lesser_value(const SortedRow& a, const SortedRow& b) const {
  const std::size_t common = std::min(a.value.size(), b.value.size());
  if ((a.is_whole && b.is_whole) || a.value.compare(0, common, b.value, 0, common) != 0)
    return a.value < b.value;
  KeyValueView first;
  KeyValueView second;
  const std::array wanted{WantedRecord{.revision = a.row.revision, .key = a.row.kv.key, .out = &first},
                          WantedRecord{.revision = b.row.revision, .key = b.row.kv.key, .out = &second}};
  RecordMemory memory;
  RETURN_IF_ERROR(context_.records.read_once(wanted, memory));
  return first.value < second.value;
}

/// A sorted range is scanned only once, whatever is returned of it.
void RangeReader::seek(const Position& position) {
  if (order_ == SortOrder::kNone) position_ = position;
  position_.returned = position.returned;
}

bool RangeReader::at_end() const {
  if (order_ == SortOrder::kNone) return position_.more || !has_unscanned();
  return !has_unscanned() && sorting_.empty() && position_.returned >= sorted_.size();
}

std::expected<std::span<const RangeRow>, ReadFault> RangeReader::next(Fields fields) {
  part_.clear();
  while (part_.empty() && !at_end()) RETURN_IF_ERROR(step(fields));
  return part_;
}

std::expected<std::span<const RangeRow>, ReadFault> RangeReader::step(Fields fields, std::size_t bytes_max) {
  part_.clear();
  if (order_ != SortOrder::kNone && has_unscanned()) {
    if (auto sorted = sort_part(); !sorted) return storage_error(std::move(sorted.error()));
  } else if (!sorting_.empty()) {
    collect_sorted();
  } else if (order_ != SortOrder::kNone) {
    for (std::size_t bytes = 0; position_.returned < sorted_.size() && !is_part_full(bytes, bytes_max);)
      bytes += part_.emplace_back(sorted_[position_.returned++]).bytes;
  } else if (!position_.more) {
    if (auto scanned = scan_part(bytes_max); !scanned) return storage_error(std::move(scanned.error()));
    const std::size_t left = op_.limit > 0 ? static_cast<std::size_t>(op_.limit) - position_.returned : kAll;
    position_.more = part_.size() > left;
    if (position_.more) part_.resize(left);
    position_.returned += part_.size();
  }
  if (auto loaded = load_part(fields); !loaded) return storage_error(std::move(loaded.error()));
  return part_;
}

namespace {

/// Passes all parts to `use`, and returns the rest of the result.
template <class Use>
std::expected<RangeResult, ReadFault> for_each_part(RangeReader&& reader, Counting counting, const Use& use) {
  if (auto opened = reader.open(counting); !opened) return std::unexpected(std::move(opened.error()));
  for (;;) {
    auto rows = reader.next();
    if (!rows) return std::unexpected(std::move(rows.error()));
    if (rows->empty()) return reader.summary();
    use(*rows);
  }
}

}  // namespace

std::expected<RangeResult, ReadFault> read_range(const ReadContext& context, const RangeOp& op,
                                                 Counting counting, std::optional<Revision> before) {
  std::vector<KeyValue> kvs;
  auto result =
      for_each_part(RangeReader(context, op, before), counting, [&kvs](std::span<const RangeRow> rows) {
        for (const RangeRow& row : rows) kvs.push_back(row.kv.copy());
      });
  if (result) result->kvs = std::move(kvs);
  return result;
}

std::expected<RangeResult, ReadFault> ReadView::append_range(const RangeOp& op, std::string& out) const {
  return for_each_part(RangeReader(context(), op), Counting::kAll,
                       [&out](std::span<const RangeRow> rows) { append_rows(rows, kRangeKvsField, out); });
}

bool is_within(const ReadContext& context, const RangeOp& op, ReadBudget& budget) {
  const bool historical = op.revision > 0 && op.revision < context.revision;
  if ((op.count_only && !historical) || op.revision > context.revision) return true;
  const bool reads_records = historical || !op.keys_only || op.sort_target == SortTarget::kValue;
  const KeyRange range = key_range(op.key, op.range_end);
  const std::int64_t revision = historical ? op.revision : context.revision;
  std::size_t rows = rows_wanted(op);
  for (IndexCursor at = context.index.seek(range.begin);
       rows != 0 && at.valid() && range.is_before_end(at.key()); at.next(revision)) {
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
