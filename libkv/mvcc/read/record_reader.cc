#include "libkv/mvcc/read/record_reader.h"

#include <algorithm>
#include <cstring>

#include "libkv/mvcc/rows/compressed_value.h"
#include "libraft/disk/read_ahead.h"

namespace kv {
namespace {

using raft::ErrorCode;

/// If at least this many records are wanted, the cache is neither searched nor filled: that would take longer
/// than to read the records again, and would evict others.
constexpr std::size_t kOrderedScanMin = 32;
/// One ordered scan is faster than a lookup for each record if it needs at least one of so many revisions.
constexpr std::int64_t kRevisionsPerRecordMax = 2;
/// Number of rows that a scan steps over before it seeks.
constexpr int kStepsMax = 16;

std::unexpected<raft::Error> missing(const Revision& revision) {
  return raft::fail(ErrorCode::kCorruption, location_of(revision), "the record is missing");
}

/// Sets all fields except the key and the value.
template <class AnyRecord>
void copy_numbers(const AnyRecord& record, const WantedRecord& wanted) {
  wanted.out->create_revision = record.create;
  wanted.out->mod_revision = wanted.revision.main;
  wanted.out->version = record.version;
  wanted.out->lease = record.lease;
}

/// Decodes a record except for a compressed value, and checks that it is the wanted one.
raft::Result<Record> decode(const WantedRecord& wanted, std::string_view bytes) {
  ASSIGN_OR_RETURN(const DecodedRecord decoded, verify_record(wanted.revision, bytes));
  if (decoded.record.key != wanted.key || decoded.record.deleted) {
    return raft::fail(ErrorCode::kCorruption, location_of(wanted.revision),
                      "contains the record of another change");
  }
  return decoded.record;
}

}  // namespace

std::string_view RecordMemory::keep(ValueCache::Handle handle) {
  return cached_.emplace_back(std::move(handle))->value;
}

std::string_view RecordMemory::keep(std::string row) {
  return rows_.emplace_front(std::move(row));
}

raft::Result<std::string_view> RecordMemory::copy(const Revision& revision, const Record& record) {
  const bool is_plain = record.compressed.empty();
  const std::size_t size = is_plain ? record.value.size() : decompressed_size(record.compressed);
  if (size == 0) return {};
  auto* const bytes = static_cast<char*>(copies_.allocate(size, 1));
  if (is_plain) {
    std::memcpy(bytes, record.value.data(), size);
  } else {
    RETURN_IF_ERROR(decompress_record(revision, record, {bytes, size}));
  }
  return std::string_view(bytes, size);
}

raft::Result<void> RecordReader::read(std::span<const WantedRecord> wanted, RecordMemory& memory) const {
  std::vector<WantedRecord> misses;
  const bool use_cache = wanted.size() < kOrderedScanMin;
  if (!use_cache) misses.reserve(wanted.size());
  for (const WantedRecord& item : wanted) {
    if (find_pending(item)) continue;
    if (!use_cache || !find_cached(item, memory)) misses.push_back(item);
  }
  if (misses.size() >= kOrderedScanMin) return read_in_order(misses, memory);
  for (const WantedRecord& item : misses) RETURN_IF_ERROR(read_one(item, memory));
  return {};
}

raft::Result<void> RecordReader::read_once(std::span<const WantedRecord> wanted, RecordMemory& memory) const {
  std::vector<WantedRecord> misses;
  for (const WantedRecord& item : wanted) {
    if (!find_pending(item) && !find_cached(item, memory)) misses.push_back(item);
  }
  return misses.size() >= kOrderedScanMin ? read_in_order(misses, memory) : read_scattered(misses, memory);
}

raft::Result<void> RecordReader::read_previous(std::span<const std::pair<std::size_t, Revision>> previous,
                                               std::span<Change> changes) const {
  std::vector<KeyValueView> found(previous.size());
  std::vector<WantedRecord> wanted;
  for (std::size_t i = 0; i < previous.size(); ++i) {
    found[i].key = changes[previous[i].first].kv.key;
    wanted.push_back({.revision = previous[i].second, .key = found[i].key, .out = &found[i]});
  }
  RecordMemory memory;
  RETURN_IF_ERROR(read_once(wanted, memory));
  for (std::size_t i = 0; i < previous.size(); ++i) changes[previous[i].first].previous = found[i].copy();
  return {};
}

bool RecordReader::find_pending(const WantedRecord& wanted) const {
  if (pending_ == nullptr || pending_->empty() || wanted.revision < pending_->front().revision) return false;
  const auto at = std::ranges::lower_bound(*pending_, wanted.revision, {}, &PendingRecord::revision);
  if (at == pending_->end() || at->revision != wanted.revision) return false;
  copy_numbers(at->record, wanted);
  wanted.out->value = at->record.value;
  return true;
}

bool RecordReader::find_cached(const WantedRecord& wanted, RecordMemory& memory) const {
  auto cached = cache_.find(wanted.revision);
  if (!cached) return false;
  copy_numbers(*cached, wanted);
  wanted.out->value = memory.keep(std::move(cached));
  return true;
}

raft::Result<void> RecordReader::read_one(const WantedRecord& wanted, RecordMemory& memory) const {
  ASSIGN_OR_RETURN(const auto bytes, database_.get(RecordKey(wanted.revision)));
  if (!bytes) return missing(wanted.revision);
  ASSIGN_OR_RETURN(const Record record, decode(wanted, *bytes));
  copy_numbers(record, wanted);
  std::string value(record.value);
  if (!record.compressed.empty()) {
    value.resize(decompressed_size(record.compressed));
    RETURN_IF_ERROR(decompress_record(wanted.revision, record, value));
  }
  wanted.out->value = memory.keep(cache_.insert(wanted.revision, {.create = record.create,
                                                                  .version = record.version,
                                                                  .lease = record.lease,
                                                                  .value = std::move(value)}));
  return {};
}

/// If it fails, read_one() tells why.
bool RecordReader::find_stored(const WantedRecord& wanted, RecordMemory& memory) const {
  auto row = database_.get_unverified(RecordKey(wanted.revision));
  if (!row) return false;
  // A row with a plain value is kept, which saves a copy.
  const bool is_plain = plain_row_bytes(*row) == row->size();
  const auto record = decode(wanted, is_plain ? memory.keep(std::move(*row)) : *row);
  if (!record) return false;
  const auto value = is_plain ? record->value : memory.copy(wanted.revision, *record);
  if (!value) return false;
  copy_numbers(*record, wanted);
  wanted.out->value = *value;
  return true;
}

/// First reads the records that are in memory, so that the disk fetches all others at the same time.
raft::Result<void> RecordReader::read_scattered(std::vector<WantedRecord>& wanted,
                                                RecordMemory& memory) const {
  {
    const raft::ReadAhead without_waiting;
    std::erase_if(wanted, [&](const WantedRecord& item) { return find_stored(item, memory); });
  }
  for (const WantedRecord& item : wanted) {
    if (!find_stored(item, memory)) RETURN_IF_ERROR(read_one(item, memory));
  }
  return {};
}

raft::Result<void> RecordReader::read_in_order(std::vector<WantedRecord>& wanted,
                                               RecordMemory& memory) const {
  if (!std::ranges::is_sorted(wanted, {}, &WantedRecord::revision))
    std::ranges::sort(wanted, {}, &WantedRecord::revision);
  if (wanted.back().revision.main - wanted.front().revision.main >
      kRevisionsPerRecordMax * std::ssize(wanted)) {
    return read_scattered(wanted, memory);
  }
  RowCursor rows(database_, kRecordPrefix, RecordKey(wanted.front().revision));
  for (const WantedRecord& item : wanted) {  // the same record may be wanted more than once
    const RecordKey key(item.revision);
    for (int steps = 0;; ++steps) {
      if (!rows.valid()) RETURN_IF_ERROR(rows.status());
      const int order = rows.valid() ? rows.key().compare(key.view()) : 1;
      if (order == 0) break;
      if (order > 0) return missing(item.revision);
      steps <= kStepsMax ? rows.next() : rows.seek(key);
    }
    ASSIGN_OR_RETURN(const Record record, decode(item, rows.value()));
    ASSIGN_OR_RETURN(item.out->value, memory.copy(item.revision, record));
    copy_numbers(record, item);
  }
  return rows.status();
}

}  // namespace kv
