#include "libkv/mvcc/read_view.h"

#include <algorithm>

#include "libkv/mvcc/read/view_impl.h"

namespace kv {
namespace {

/// Up to this many rows, stepping forward is faster than a seek.
constexpr int kRowsToNextRevisionMax = 16;

/// Returns the time of a revision that can be read; 0 if it is not known. `rows` is at its first record, or
/// where that would be. At the compacted revision, the first change may be missing, but not all of them.
raft::Result<std::uint64_t> time_at(const RowCursor& rows, std::int64_t revision) {
  RETURN_IF_ERROR(rows.status());
  if (!rows.valid()) return std::uint64_t{0};
  ASSIGN_OR_RETURN(const ParsedKey parsed, parse_key(rows.key()));
  if (parsed.is_mark || parsed.revision.main != revision) return std::uint64_t{0};
  ASSIGN_OR_RETURN(const DecodedRecord decoded, verify_record(parsed.revision, rows.value()));
  return decoded.record.time;
}

/// The times of revisions never decrease, so this is a binary search.
raft::Result<RevisionsAround> search_history(const Database& database, std::int64_t first, std::int64_t last,
                                             std::uint64_t time) {
  RevisionsAround found;
  // The revisions before `first` are not later than `time`, and those after `last` are.
  while (first <= last) {
    const std::int64_t middle = first + (last - first) / 2;
    const RowCursor rows(database, kRecordPrefix, RecordKey({middle, 0}));
    ASSIGN_OR_RETURN(const std::uint64_t created, time_at(rows, middle));
    const TimedRevision revision{.revision = middle, .time = created};
    if (created > time) {
      found.after = revision;
      last = middle - 1;
    } else {
      found.before = created == 0 ? std::nullopt : std::optional(revision);
      first = middle + 1;
    }
  }
  return found;
}

}  // namespace

std::int64_t ReadView::revision() const {
  return impl_->stats().revision;
}

std::int64_t ReadView::compacted_revision() const {
  return impl_->stats().compacted;
}

std::uint64_t ReadView::keys() const {
  return impl_->context().index.totals().live;
}

const WriteCounts& ReadView::write_counts() const {
  return impl_->stats().writes;
}

std::expected<RangeResult, ReadFault> ReadView::range(const RangeOp& op) const {
  return read_range(impl_->context(), op);
}

std::expected<RangeResult, ReadFault> ReadView::page(const RangeOp& op) const {
  return read_range(impl_->context(), op, Counting::kNone);
}

ReadContext ReadView::context() const {
  return impl_->context();
}

bool ReadView::fits(const RangeOp& op, ReadBudget& budget) const {
  return is_within(impl_->context(), op, budget);
}

std::expected<RevisionsAround, ReadFault> ReadView::revisions_around(std::uint64_t time) const {
  const auto& stats = impl_->stats();
  const std::int64_t oldest = std::max(stats.compacted, kRevisionOfEmptyStore + 1);
  auto found = search_history(*impl_->core()->database, oldest, stats.revision, time);
  if (!found) return storage_error(std::move(found.error()));
  return *found;
}

std::expected<std::vector<std::uint64_t>, ReadFault> ReadView::times_of(
    std::span<const std::int64_t> revisions, ReadBudget budget) const {
  const auto& stats = impl_->stats();
  const std::int64_t oldest = std::max(stats.compacted, kRevisionOfEmptyStore + 1);
  std::vector<std::uint64_t> times;
  RowCursor rows(*impl_->core()->database, kRecordPrefix, RecordKey({oldest, 0}));
  std::int64_t position = oldest;  // no record from this revision on is before `rows`
  for (const std::int64_t revision : revisions) {
    if (times.size() == budget.keys || budget.bytes == 0) break;
    if (revision < oldest || revision > stats.revision) {
      times.push_back(0);
      continue;
    }
    const RecordKey key({revision, 0});
    if (revision < position || revision - position > kRowsToNextRevisionMax) rows.seek(key);
    for (int steps = 0; rows.valid() && rows.key() < key.view(); ++steps)
      steps < kRowsToNextRevisionMax ? rows.next() : rows.seek(key);
    position = revision;
    auto time = time_at(rows, revision);
    if (!time) return storage_error(std::move(time.error()));
    times.push_back(*time);
    if (rows.valid()) budget.bytes -= std::min(budget.bytes, rows.value().size());
  }
  return times;
}

}  // namespace kv
