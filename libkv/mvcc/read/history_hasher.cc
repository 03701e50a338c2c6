#include "libkv/mvcc/read/history_hasher.h"

#include "libkv/mvcc/index/history.h"
#include "libkv/mvcc/rows/etcd_row.h"
#include "libraft/disk/crc32c.h"

namespace kv {
namespace {

bool has_keys(IndexView index, std::int64_t revision) {
  for (IndexCursor at = index.seek(""); at.valid(); at.next()) {
    const auto version = version_at(at.entry(), revision);
    if (version && version->deleted == 0) return true;
  }
  return false;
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

void HistoryHasher::add(const Revision& revision, const Record& record) {
  if (revision.main > revision_ || !is_retained(revision, record)) return;
  row_.clear();
  append_etcd_key(row_, revision, record.deleted);
  append_etcd_value(row_, revision, record);
  crc_ = raft::crc32c_extend(crc_, row_);
}

bool HistoryHasher::is_retained(const Revision& revision, const Record& record) const {
  if (revision.main > compacted_) return true;
  if (record.deleted) return false;
  const Entry* const entry = index_.find(record.key);
  if (entry == nullptr) return false;
  const auto last = version_at(*entry, retained_at_);
  return last && last->revision() == revision;
}

}  // namespace kv
