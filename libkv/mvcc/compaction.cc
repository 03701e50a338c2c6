// Physical compaction (ETCD_API.md#compact): removes compacted versions from the index and from the disk, in
// small steps that do not block readers.
#include <algorithm>

#include "libkv/mvcc/storage/row_batch.h"
#include "libkv/mvcc/store.h"

namespace kv {
namespace {

/// Limits of one step: keys examined, records deleted, end marks deleted.
constexpr std::size_t kKeysPerSlice = 1024;
constexpr std::size_t kRecordsPerSlice = 1024;
constexpr std::size_t kMarksPerSlice = 1024;
/// One step is owed for so many new records, or so many of their bytes. A pass examines no more keys than
/// the history has records, so it ends before that has grown by half, however fast clients write.
constexpr std::uint64_t kRecordsPerOwedStep = kRecordsPerSlice / 2;
constexpr std::uint64_t kBytesPerOwedStep = 1U << 20U;

}  // namespace

raft::Result<bool> Store::compact_some() {
  if (!compaction_.has_work()) return verify_some();
  if (!compaction_.is_in_pass()) compaction_.begin_pass();
  core_->epochs.sweep();
  // Readers of an older epoch may still read the records that would be deleted.
  if (core_->epochs.oldest_compacted() < compaction_.target) return false;
  if (compaction_.to_delete.empty()) compact_index();
  RETURN_IF_ERROR(delete_records());
  if (!compaction_.is_in_pass()) compaction_.completed = compaction_.target;
  publish();
  return compaction_.has_work() || unverified_;
}

std::uint64_t Store::take_owed_steps() {
  const std::uint64_t steps =
      std::max(records_since_step_ / kRecordsPerOwedStep, bytes_since_step_ / kBytesPerOwedStep);
  records_since_step_ %= kRecordsPerOwedStep;
  bytes_since_step_ %= kBytesPerOwedStep;
  return steps;
}

raft::Result<bool> Store::verify_some() {
  // It reads from the disk, and would take a record whose deletion is held for one that has come back.
  if (!unverified_ || is_deferring()) return false;
  RecordCheck::Returned returned;
  ASSIGN_OR_RETURN(const bool more, unverified_->step(*core_->database, metadata_.mark.compacted,
                                                      core_->index.view(), returned));
  if (!more) unverified_.reset();
  if (returned.empty()) return more;
  for (const auto& [revision, bytes] : returned) batch_->remove(RecordKey(revision), bytes);
  counts_.returned += returned.size();
  RETURN_IF_ERROR(write_batch());
  publish();
  return more;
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
    batch_->remove(RecordKey(version.revision()), version.size);
    --metadata_.mark.records;
    ++counts_.compacted;
    metadata_.bytes_in_use -= version.size;
    bytes_deleted_ += version.size;
    is_saved_index_stale_ |= version.deleted != 0 && version.main > saved_revision_;
    compaction_.to_delete.pop_front();
  }
  // Below the compacted revision records are missing, so the end marks there cannot be used for verification
  // any more.
  for (std::size_t i = 0; i < kMarksPerSlice && metadata_.marks.size() > 1; ++i) {
    const EndMarkPosition& oldest = metadata_.marks.front();
    if (oldest.revision >= compaction_.target) break;
    batch_->remove(mark_key(oldest.revision, oldest.batch), kMarkBytes);
    metadata_.marks.pop_front();
  }
  return write_batch();
}

}  // namespace kv
