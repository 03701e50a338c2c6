// Physical compaction (ETCD_API.md#compact): removes compacted versions from the index and from the disk, in
// small steps that do not block readers.
#include <algorithm>

#include "libkv/mvcc/history.h"
#include "libkv/mvcc/store.h"
#include "libkv/mvcc/store_batch.h"

namespace kv {
namespace {

/// Limits of one step: keys examined, records deleted, end marks deleted.
constexpr std::size_t kKeysPerSlice = 1024;
constexpr std::size_t kRecordsPerSlice = 1024;
constexpr std::size_t kMarksPerSlice = 1024;

/// Compacted records are deleted if they have this share of all stored bytes. So at most two bytes are
/// rewritten for each one that is released.
constexpr std::uint64_t kCompactedShare = 3;
/// They are also deleted if there are so many for each key, because they remain in the index until then.
constexpr std::uint64_t kCompactedRecordsPerKey = 4;

}  // namespace

raft::Result<bool> Store::compact_some(std::uint64_t postpone_from_bytes) {
  if ((compaction_.is_postponed() || compaction_.counting) && metadata_.bytes_in_use < postpone_from_bytes)
    compaction_.begin_deleting();
  if (!compaction_.has_work()) return verify_some();
  if (compaction_.counting) {
    count_compacted();
    return true;
  }
  core_->epochs.sweep();
  // Readers of an older epoch may still read the records that would be deleted.
  if (core_->epochs.oldest_compacted() < compaction_.target) return false;
  // Tables contain whole batches, in their order, so they need no sync.
  if (!compaction_.synced && !core_->database->log().skips()) {
    RETURN_IF_ERROR(core_->database->sync());
    compaction_.synced = true;
    return true;
  }
  if (compaction_.to_delete.empty()) compact_index();
  RETURN_IF_ERROR(delete_records());
  if (!compaction_.has_work()) compaction_.completed = compaction_.target;
  publish();
  return compaction_.has_work() || unverified_;
}

raft::Result<bool> Store::verify_some() {
  if (!unverified_) return false;
  std::vector<Revision> returned;
  ASSIGN_OR_RETURN(const bool more, unverified_->step(*core_->database, metadata_.mark.compacted,
                                                      core_->index.view(), returned));
  if (!more) unverified_.reset();
  if (returned.empty()) return more;
  for (const Revision& revision : returned) batch_->remove(RecordKey(revision));
  counts_.returned += returned.size();
  RETURN_IF_ERROR(write_batch());
  publish();
  return more;
}

void Store::count_compacted() {
  for (std::size_t looked_at = 0; looked_at < kKeysPerSlice; ++looked_at) {
    const IndexCursor at = core_->index.view().seek_compactable(compaction_.cursor);
    if (!at.valid()) {
      compaction_.counting = compaction_.scanning = false;
      compaction_.postponed_bytes = compaction_.counted_bytes;
      return publish();
    }
    const std::vector<OldVersion> versions = all_versions(at.entry());
    const std::size_t removable = count_removable(versions, compaction_.target);
    compaction_.counted_records += removable;
    for (std::size_t i = 0; i < removable; ++i) compaction_.counted_bytes += versions[i].size;
    if (compaction_.counted_bytes >= metadata_.bytes_in_use / kCompactedShare ||
        compaction_.counted_records >= metadata_.mark.live_keys * kCompactedRecordsPerKey) {
      return compaction_.begin_deleting();
    }
    compaction_.cursor = std::string(at.key()) + '\0';
  }
}

void Store::compact_index() {
  std::vector<OldVersion> removed;
  for (std::size_t looked_at = 0; looked_at < kKeysPerSlice && removed.size() < kRecordsPerSlice;
       ++looked_at) {
    const IndexCursor at = core_->index.view().seek_compactable(compaction_.cursor);
    if (!at.valid()) {
      compaction_.scanning = false;
      break;
    }
    const std::string key(at.key());
    core_->index.compact_key(key, compaction_.target, removed);
    compaction_.cursor = key + '\0';
  }
  compaction_.to_delete.insert(compaction_.to_delete.end(), removed.begin(), removed.end());
}

raft::Result<void> Store::delete_records() {
  for (std::size_t i = 0; i < kRecordsPerSlice && !compaction_.to_delete.empty(); ++i) {
    const OldVersion& version = compaction_.to_delete.front();
    batch_->remove(RecordKey(version.revision()));
    --metadata_.mark.records;
    ++counts_.compacted;
    metadata_.bytes_in_use -= version.size;
    compaction_.postponed_bytes -= std::min<std::uint64_t>(compaction_.postponed_bytes, version.size);
    has_deleted_since_saving_ = true;
    compaction_.to_delete.pop_front();
  }
  // Below the compacted revision records are missing, so the end marks there cannot be used for verification
  // any more.
  for (std::size_t i = 0; i < kMarksPerSlice && metadata_.marks.size() > 1; ++i) {
    const EndMarkPosition& oldest = metadata_.marks.front();
    if (oldest.revision >= compaction_.target) break;
    batch_->remove(mark_key(oldest.revision, oldest.batch));
    metadata_.marks.pop_front();
  }
  return write_batch();
}

}  // namespace kv
