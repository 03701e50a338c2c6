// Collects the changes of a batch for watches.
#include <algorithm>
#include <span>

#include "libkv/mvcc/index/history.h"
#include "libkv/mvcc/store.h"
#include "libraft/base/check.h"

namespace kv {
namespace {

/// Enough to keep a disk busy. Their records are in memory twice for a moment.
constexpr std::size_t kPreviousAtOnce = 32;
/// Previous values count so many times towards kCollectBytesMax, as later writes wait while they are read.
constexpr std::size_t kPreviousWeight = 8;

}  // namespace

void Store::collect_change(const Record& record, const Revision& revision, const Entry* before) {
  const Change& change = collected_.changes.emplace_back(change_without_value(revision, record));
  // The previous value is the one at the previous revision. Values that this request has written in between
  // were never visible.
  const bool wants_previous =
      collected_.how == Collect::kWithPrevious && before != nullptr && !change.is_create();
  const auto earlier = wants_previous ? version_at(*before, revision.main - 1) : std::nullopt;
  if (earlier && earlier->deleted == 0) {
    unread_previous_.emplace_back(collected_.changes.size() - 1, earlier->revision());
    collected_bytes_ += kPreviousWeight * earlier->size;
  }
  collected_bytes_ += change.bytes() + record.value.size();
  if (collected_bytes_ <= kCollectBytesMax) return;
  collected_ = {};
  unread_previous_.clear();
}

raft::Result<void> Store::read_previous() {
  for (std::span rest(unread_previous_); !rest.empty();) {
    const auto part = rest.first(std::min(rest.size(), kPreviousAtOnce));
    rest = rest.subspan(part.size());
    RETURN_IF_ERROR(context().records.read_previous(part, collected_.changes));
  }
  unread_previous_.clear();
  return {};
}

/// The pending records are no longer needed, so their values need not be copied.
void Store::move_values_to_changes() {
  auto change = collected_.changes.begin();
  for (PendingRecord& pending : pending_) {
    while (change != collected_.changes.end() && change->revision < pending.revision) ++change;
    if (change == collected_.changes.end()) return;
    if (change->revision == pending.revision) change->kv.value = std::move(pending.record.value);
  }
}

CollectedChanges Store::take_changes() {
  RAFT_CHECK(unread_previous_.empty());
  collected_bytes_ = 0;
  return std::exchange(collected_, {});
}

}  // namespace kv
