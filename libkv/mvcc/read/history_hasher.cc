#include "libkv/mvcc/read/history_hasher.h"

#include "libkv/mvcc/index/history.h"
#include "libkv/mvcc/read/view_impl.h"
#include "libkv/mvcc/rows/etcd_row.h"
#include "libraft/disk/crc32c.h"

namespace kv {
namespace {

/// Number of rows that are hashed between two calls of `is_cancelled`.
constexpr std::uint64_t kRowsPerCancelCheck = 1024;

bool has_keys(IndexView index, std::int64_t revision) {
  for (IndexCursor at = index.seek(""); at.valid(); at.next()) {
    const auto version = version_at(at.entry(), revision);
    if (version && version->deleted == 0) return true;
  }
  return false;
}

/// Returns nothing if it was cancelled.
raft::Result<std::optional<HistoryHash>> hash_history(const Database& database, const ReadContext& context,
                                                      std::int64_t revision,
                                                      const std::function<bool()>& is_cancelled) {
  HistoryHasher hasher(context.index, context.compacted, revision);
  RowCursor rows(database, kRecordPrefix);
  bool cancelled = false;
  for (std::uint64_t count = 1; rows.valid(); rows.next(), ++count) {
    cancelled = count % kRowsPerCancelCheck == 0 && is_cancelled();
    ASSIGN_OR_RETURN(const bool is_included, hasher.add_row(rows.key(), rows.value()));
    if (cancelled || !is_included) break;
  }
  RETURN_IF_ERROR(rows.status());
  if (cancelled) return std::optional<HistoryHash>();
  return HistoryHash{.hash = hasher.hash(), .compacted = context.compacted, .revision = revision};
}

}  // namespace

/// Like etcd, use the keys that exist at the hashed revision or, if there are none, those at the compacted
/// revision.
HistoryHasher::HistoryHasher(IndexView index, std::int64_t compacted, std::int64_t revision)
    : index_(index),
      compacted_(compacted),
      revision_(revision),
      retained_at_(has_keys(index, revision) ? revision : compacted),
      crc_(raft::crc32c("key")) {}

raft::Result<bool> HistoryHasher::add_row(std::string_view key, std::string_view value) {
  ASSIGN_OR_RETURN(const ParsedKey parsed, parse_key(key));
  if (parsed.revision.main > revision_) return false;
  if (parsed.is_mark) return true;
  ASSIGN_OR_RETURN(const DecodedRecord decoded, decode_record(parsed.revision, value));
  if (!is_retained(parsed.revision, decoded.record)) return true;
  row_.clear();
  append_etcd_key(row_, parsed.revision, decoded.record.deleted);
  append_etcd_value(row_, parsed.revision, decoded.record);
  crc_ = raft::crc32c_extend(crc_, row_);
  return true;
}

bool HistoryHasher::is_retained(const Revision& revision, const Record& record) const {
  if (revision.main > compacted_) return true;
  if (record.deleted) return false;
  const auto last = index_.find_at(record.key, retained_at_);
  return last && last->revision() == revision;
}

std::expected<std::optional<HistoryHash>, ReadFault> ReadView::hash(
    std::int64_t revision, const std::function<bool()>& is_cancelled) const {
  const ReadContext context = impl_->context();
  if (revision == 0) revision = context.revision;
  if (revision > 0 && revision < context.compacted) return refuse(KvError::kCompacted);
  if (revision > context.revision) return refuse(KvError::kFutureRevision);
  auto hashed = hash_history(*impl_->core()->database, context, revision, is_cancelled);
  if (!hashed) return storage_error(std::move(hashed.error()));
  return *hashed;
}

}  // namespace kv
