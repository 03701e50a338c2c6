#include "libkv/mvcc/store.h"

#include <algorithm>

#include "libkv/mvcc/storage/row_batch.h"
#include "libraft/base/check.h"
#include "libraft/disk/write_behind.h"

namespace kv {
namespace {

/// The size of the files is measured again after this many bytes were written, or this share of the size if
/// that is more, as it takes a system call for each file. In between, the written bytes are added to the last
/// measurement.
constexpr std::uint64_t kMeasureEveryBytes = 4U << 20U;
constexpr std::uint64_t kMeasureEveryShare = 64;

}  // namespace

Store::Store(std::shared_ptr<StoreCore> core, StoreMetadata metadata, RowHashes row_hashes,
             std::optional<RecordCheck> unverified)
    : core_(std::move(core)),
      metadata_(std::move(metadata)),
      row_hashes_(std::move(row_hashes)),
      batch_(std::make_unique<RowBatch>()),
      unverified_(std::move(unverified)) {
  if (metadata_.mark.compacted > kNeverCompacted) compaction_.start(metadata_.mark.compacted);
  if (!unverified_) bytes_unsaved_ = metadata_.bytes_in_use;
  bytes_on_disk_ = core_->database->bytes_on_disk();
  publish();
}

Store::~Store() = default;

ReadContext Store::context() const {
  return {.index = core_->index.view(),
          .revision = revision(),
          .compacted = metadata_.mark.compacted,
          .records = RecordReader(*core_->database, core_->cache, &pending_)};
}

std::int64_t Store::revision() const {
  return metadata_.mark.revision + (changes_ > 0 ? 1 : 0);
}

std::expected<RangeResult, ReadFault> Store::range(const RangeOp& op) const {
  return read_range(context(), op);
}

bool Store::exists(std::string_view key) const {
  const Entry* const entry = core_->index.view().find(key);
  return entry != nullptr && entry->deleted == 0;
}

bool Store::is_compacted(std::string_view key, std::int64_t mod_revision) const {
  if (mod_revision >= compacted_revision()) return false;
  const auto kept = core_->index.view().find_at(key, compacted_revision());
  return !kept || kept->main != mod_revision;
}

void Store::begin_request() {
  RAFT_CHECK(!in_request_);
  in_request_ = true;
  changes_ = 0;
  writes_ = 0;
}

void Store::end_request() {
  RAFT_CHECK(in_request_);
  if (changes_ > 0) ++metadata_.mark.revision;
  if (writes_ > 1) ++counts_.txns;
  in_request_ = false;
  changes_ = 0;
}

void Store::put(std::string_view key, std::string value, std::int64_t lease, std::string_view compressed) {
  RAFT_CHECK(in_request_);
  ++writes_;
  ++counts_.puts;
  counts_.put_bytes += key.size() + value.size();
  Record record{.key = key, .value = value, .lease = lease, .compressed = compressed};
  const Revision revision = write_change(record);
  pending_.push_back(
      {.revision = revision,
       .record = {
           .create = record.create, .version = record.version, .lease = lease, .value = std::move(value)}});
}

std::int64_t Store::delete_range(std::string_view key, std::string_view range_end) {
  RAFT_CHECK(in_request_);
  ++writes_;
  ++counts_.deletes;
  const KeyRange range = key_range(key, range_end);
  std::vector<std::string> keys;  // copied, because deletions change the index
  if (range.kind == KeyRange::Kind::kOne) {
    if (exists(key)) keys.emplace_back(key);
  } else if (const std::uint64_t count = core_->index.view().count_live(range); count != 0) {
    keys.reserve(count);
    for (IndexCursor at = core_->index.view().seek(range.begin); keys.size() < count; at.next(revision())) {
      if (at.entry().deleted == 0) keys.emplace_back(at.key());
    }
  }
  for (const std::string& deleted_key : keys) {
    Record tombstone{.key = deleted_key, .deleted = true};
    write_change(tombstone);
  }
  return static_cast<std::int64_t>(keys.size());
}

Revision Store::write_change(Record& record) {
  const Revision revision{metadata_.mark.revision + 1, changes_++};
  metadata_.newest_time = std::max(metadata_.newest_time, time_);
  record.time = metadata_.newest_time;
  core_->index.add_version(record.key, [&](const Entry* before) {
    const bool is_create = before == nullptr || before->deleted != 0;
    if (const std::int64_t from = is_create ? 0 : before->lease; from != record.lease) {
      lease_changes_.push_back({.key = std::string(record.key), .from = from, .to = record.lease});
    }
    if (!record.deleted) {
      record.create = is_create ? revision.main : before->create;
      record.version = is_create ? 1 : before->version + 1;
    }
    if (collected_.how != Collect::kNothing) collect_change(record, revision, before);
    return new_version(revision, record, append_record(revision, record));
  });
  return revision;
}

std::uint32_t Store::append_record(const Revision& revision, const Record& record) {
  scratch_.clear();
  const std::uint64_t sum = encode_record(revision, record, scratch_);
  const auto size = static_cast<std::uint32_t>(plain_row_bytes(scratch_));
  batch_->put(RecordKey(revision), scratch_);
  metadata_.mark.chain = extend_chain(metadata_.mark.chain, sum);
  ++metadata_.mark.records;
  metadata_.bytes_in_use += size;
  ++records_since_step_;
  bytes_since_step_ += size;
  return size;
}

void Store::for_each_leased_key(
    const std::function<void(std::string_view key, std::int64_t lease)>& visit) const {
  for (IndexCursor at = core_->index.view().seek({}); at.valid(); at.next()) {
    if (at.entry().deleted == 0 && at.entry().lease != 0) visit(at.key(), at.entry().lease);
  }
}

std::expected<void, KvError> Store::compact(std::int64_t revision) {
  if (revision <= metadata_.mark.compacted) return std::unexpected(KvError::kCompacted);
  if (revision > metadata_.mark.revision) return std::unexpected(KvError::kFutureRevision);
  metadata_.mark.compacted = revision;
  compaction_.start(revision);
  return {};
}

void Store::put_row(std::string_view key, std::string_view value) {
  batch_->put(key, value);
  row_hashes_.put(key, value);
}

void Store::remove_row(std::string_view key) {
  batch_->remove(key);
  row_hashes_.remove(key);
}

std::uint64_t Store::state_hash() const {
  return hash_of_state(metadata_.mark, row_hashes_.sum());
}

void Store::publish_to(PublishedView target) {
  target->store(published_->load());
  published_ = std::move(target);
}

raft::Result<void> Store::commit(raft::EntryId applied) {
  RAFT_CHECK(!in_request_);
  RETURN_IF_ERROR(read_previous());
  metadata_.mark.applied = applied;
  RETURN_IF_ERROR(write_batch());
  publish();
  return {};
}

raft::Result<void> Store::write_batch() {
  EndMark& mark = metadata_.mark;
  mark.live_keys = core_->index.view().totals().live;
  const EndMarkPosition last = metadata_.marks.back();
  const EndMarkPosition next{.revision = mark.revision, .batch = last.batch + 1};
  batch_->put(mark_key(next.revision, next.batch), encode_mark(mark));
  // Keep only one end mark for each revision, so that batches without changes do not accumulate.
  if (last.revision == next.revision) {
    batch_->remove(mark_key(last.revision, last.batch), kMarkBytes);
    metadata_.marks.pop_back();
  }
  metadata_.marks.push_back(next);
  const std::uint64_t bytes = batch_->bytes();
  RETURN_IF_ERROR(write_or_hold());
  move_values_to_changes();
  pending_.clear();
  measure(bytes);
  return {};
}

/// Every batch passes here. The tables, the root database and the copies only get what this has written. A
/// state without generations holds nothing, because beginning them writes to the root directly; no entry is
/// applied to it early.
raft::Result<void> Store::write_or_hold() {
  const raft::Index index = metadata_.mark.applied.index;
  const bool must_wait = writes_behind_ != nullptr && writes_behind_->must_wait(index);
  if (!must_wait || core_->database->format() != kGenerationsFormat) {
    RETURN_IF_ERROR(core_->database->write(*batch_));
    if (writes_behind_ != nullptr) writes_behind_->note_stored(index);
    return {};
  }
  const std::uint64_t memory = batch_->history.ApproximateSize() + batch_->changes.size();
  core_->database->hold(*batch_);
  // LevelDB keeps the readers of a database waiting while it creates a log file. That only concerns the
  // newest generation, which usually fits into the cache.
  for (const PendingRecord& one : pending_) core_->cache.insert(one.revision, one.record);
  writes_behind_->add(index, memory, [core = core_] { return core->database->write_held(); });
  return {};
}

bool Store::is_deferring() const {
  return writes_behind_ != nullptr && writes_behind_->is_deferring();
}

void Store::publish() {
  const Epoch number = core_->index.epoch();
  const IndexView index = core_->index.view();
  EpochPin pin = core_->epochs.open(number, metadata_.mark.compacted, core_->index.finish_epoch());
  const ReadView::Impl::Stats stats{
      .revision = metadata_.mark.revision,
      .compacted = metadata_.mark.compacted,
      .compacting = compaction_.has_work(),
      .deleted = compaction_.completed,
      .bytes_written = bytes_written_,
      .bytes_deleted = bytes_deleted_,
      .bytes_on_disk = std::max<std::uint64_t>(1, bytes_on_disk_ + bytes_unmeasured_),
      .bytes_in_use = std::min(metadata_.bytes_in_use, bytes_on_disk_ + bytes_unmeasured_),
      .writes = counts_,
      .state = {.index = metadata_.mark.applied.index, .hash = state_hash()}};
  published_->store(std::make_shared<const ReadView::Impl>(core_, index, std::move(pin), stats));
  core_->epochs.sweep();
}

void Store::measure(std::uint64_t bytes_written) {
  bytes_unmeasured_ += bytes_written;
  bytes_written_ += bytes_written;
  bytes_unsaved_ += bytes_written;
  if (bytes_unmeasured_ < std::max(kMeasureEveryBytes, bytes_on_disk_ / kMeasureEveryShare)) return;
  bytes_on_disk_ = is_deferring() ? core_->database->last_bytes_on_disk() : core_->database->bytes_on_disk();
  bytes_unmeasured_ = 0;
}

raft::Result<std::vector<std::pair<std::string, std::string>>> Store::rows(std::string_view prefix) const {
  std::vector<std::pair<std::string, std::string>> found;
  RowCursor stored(*core_->database, prefix);
  for (; stored.valid(); stored.next()) found.emplace_back(stored.key(), stored.value());
  RETURN_IF_ERROR(stored.status());
  return found;
}

}  // namespace kv
