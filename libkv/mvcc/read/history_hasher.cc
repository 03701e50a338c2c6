#include "libkv/mvcc/read/history_hasher.h"

#include <algorithm>
#include <vector>

#include "libkv/mvcc/index/history.h"
#include "libkv/mvcc/read/range_reader.h"
#include "libkv/mvcc/rows/etcd_row.h"
#include "libraft/disk/crc32c.h"

namespace kv {
namespace {

/// Number of rows that are hashed between two calls of `is_cancelled`.
constexpr std::uint64_t kRowsPerCancelCheck = 1024;
/// Rows are collected until they have this size.
constexpr std::size_t kHashedRowsBytes = 16U << 10U;
/// So many that threads finish at about the same time, even if the revisions differ in size.
constexpr std::int64_t kHashedPartsMax = 64;

bool has_keys(IndexView index, std::int64_t revision) {
  for (IndexCursor at = index.seek(""); at.valid(); at.next()) {
    const auto version = version_at(at.entry(), revision);
    if (version && version->deleted == 0) return true;
  }
  return false;
}

struct HashedPart {
  std::int64_t first = 0;  // revision
  HistoryHasher hasher;
  raft::Result<bool> is_complete = false;
};

/// Returns false if it was cancelled.
raft::Result<bool> hash_part(const Database& database, HashedPart& part,
                             const std::function<bool()>& is_cancelled) {
  RowCursor rows(database, kRecordPrefix, part.first == 0 ? std::string() : record_key({part.first, 0}));
  bool cancelled = false;
  for (std::uint64_t count = 0; rows.valid(); rows.next(), ++count) {
    cancelled = count % kRowsPerCancelCheck == 0 && is_cancelled();
    ASSIGN_OR_RETURN(const bool is_included, part.hasher.add_row(rows.key(), rows.value()));
    if (cancelled || !is_included) break;
  }
  part.hasher.finish();
  RETURN_IF_ERROR(rows.status());
  return !cancelled;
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
  append_etcd_key(rows_, parsed.revision, decoded.record.deleted);
  append_etcd_value(rows_, parsed.revision, decoded.record);
  if (rows_.size() >= kHashedRowsBytes) hash_rows();
  return true;
}

HistoryHasher HistoryHasher::part_up_to(std::int64_t revision) const {
  HistoryHasher part = *this;
  part.revision_ = revision;
  part.crc_ = 0;
  part.bytes_ = 0;
  part.rows_.clear();
  return part;
}

void HistoryHasher::add_part(const HistoryHasher& part) {
  hash_rows();
  const std::uint64_t bytes = part.bytes_ + part.rows_.size();
  crc_ = raft::crc32c_combine(crc_, part.hash(), bytes);
  bytes_ += bytes;
}

void HistoryHasher::finish() {
  hash_rows();
  rows_.shrink_to_fit();
}

std::uint32_t HistoryHasher::hash() const {
  return raft::crc32c_extend(crc_, rows_);
}

void HistoryHasher::hash_rows() {
  crc_ = hash();
  bytes_ += rows_.size();
  rows_.clear();
}

bool HistoryHasher::is_retained(const Revision& revision, const Record& record) const {
  if (revision.main > compacted_) return true;
  if (record.deleted) return false;
  const auto last = index_.find_at(record.key, retained_at_);
  return last && last->revision() == revision;
}

std::expected<std::optional<HistoryHash>, ReadFault> hash_in_parts(const ReadView& view,
                                                                   std::int64_t revision,
                                                                   const std::function<bool()>& is_cancelled,
                                                                   const RunParts& run) {
  const ReadContext context = view.context();
  if (revision == 0) revision = context.revision;
  if (revision > 0 && revision < context.compacted) return refuse(KvError::kCompacted);
  if (revision > context.revision) return refuse(KvError::kFutureRevision);
  HistoryHasher whole(context.index, context.compacted, revision);
  // All compacted revisions are in the first part. A cursor steps over dead rows until it finds a live one,
  // so several parts would read the same ones.
  std::int64_t last = std::min(revision, std::max<std::int64_t>(context.compacted, 0));
  const std::int64_t step = (revision - last) / kHashedPartsMax + 1;
  std::vector<HashedPart> parts;
  for (std::int64_t first = 0;; first = last + 1) {
    last += std::min(step, revision - last);
    parts.push_back({.first = first, .hasher = whole.part_up_to(last)});
    if (last == revision) break;
  }
  run(parts.size(), [&](std::size_t number) {
    HashedPart& part = parts[number];
    part.is_complete = hash_part(context.records.database(), part, is_cancelled);
    return part.is_complete.value_or(false);
  });
  for (HashedPart& part : parts) {
    if (!part.is_complete) return storage_error(std::move(part.is_complete.error()));
    if (!*part.is_complete) return std::optional<HistoryHash>();
    whole.add_part(part.hasher);
  }
  return HistoryHash{.hash = whole.hash(), .compacted = context.compacted, .revision = revision};
}

std::expected<std::optional<HistoryHash>, ReadFault> ReadView::hash(
    std::int64_t revision, const std::function<bool()>& is_cancelled) const {
  return hash_in_parts(*this, revision, is_cancelled, [](std::size_t count, const auto& work) {
    for (std::size_t number = 0; number < count && work(number);) ++number;
  });
}

}  // namespace kv
