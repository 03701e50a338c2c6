#include "libkv/mvcc/rows/recover.h"

#include <algorithm>
#include <optional>

#include "libkv/mvcc/database_snapshot.h"

namespace kv {
namespace {

using raft::ErrorCode;

std::unexpected<raft::Error> corrupt(std::string where, std::string what) {
  return raft::fail(ErrorCode::kCorruption, std::move(where), std::move(what));
}

std::string differs(std::string_view what, std::uint64_t found, std::uint64_t expected) {
  return std::string(what) + ": found " + std::to_string(found) + ", but the last end mark says " +
         std::to_string(expected);
}

}  // namespace

bool add_to_index(KeyIndex& index, const Revision& revision, const Record& record, std::uint32_t size) {
  bool follows = false;
  index.add_version(record.key, [&](const Entry* before) {
    const bool is_create = before == nullptr || before->deleted != 0;
    follows = record.deleted || (record.create == (is_create ? revision.main : before->create) &&
                                 record.version == (is_create ? 1 : before->version + 1));
    return new_version(revision, record, size);
  });
  return follows;
}

raft::Error wrong_version(const Revision& revision) {
  return corrupt(location_of(revision), "its version does not follow the previous version of the key")
      .error();
}

raft::Error wrong_live_keys(std::uint64_t found, const EndMark& last) {
  return corrupt("r/", differs("live keys", found, last.live_keys)).error();
}

Recovery::Recovery(std::int64_t revision, std::int64_t compacted, KeyIndex& index)
    : revision_(revision),
      compacted_(compacted),
      index_(&index),
      chain_known_(compacted == kNeverCompacted) {}

Recovery::Recovery(std::int64_t revision, std::int64_t compacted, RecordObserver observer)
    : revision_(revision),
      compacted_(compacted),
      observer_(std::move(observer)),
      chain_known_(compacted == kNeverCompacted) {}

Recovery::Recovery(const EndMark& last, StoreMetadata earlier, KeyIndex& index)
    : revision_(last.revision),
      compacted_(last.compacted),
      index_(&index),
      metadata_(std::move(earlier)),
      before_{.main = metadata_.mark.revision, .sub = 0},
      records_(metadata_.mark.records),
      chain_(metadata_.mark.chain),
      chain_known_(metadata_.mark.revision >= compacted_),
      resumed_(true) {
  metadata_.marks.pop_back();  // it will be added again, or has been replaced by one of the same revision
}

raft::Result<void> Recovery::add_row(std::string_view key, std::string_view value) {
  if (key == kFormatKey) return {};
  if (!key.starts_with(kRecordPrefix)) {
    rows_hash_ += RowHashes::of(key, value);
    return {};
  }
  ASSIGN_OR_RETURN(const ParsedKey parsed, parse_key(key));
  closed_ = parsed.is_mark;
  return parsed.is_mark ? add_end_mark(parsed, value) : add_record(parsed.revision, value);
}

raft::Result<StoreMetadata> Recovery::finish() {
  if (!closed_) return corrupt(location_of(before_), "the end mark of the last batch is missing");
  const EndMark& last = metadata_.mark;
  if (resumed_ && records_ > last.records) drop_compacted();
  const std::uint64_t live = index_ != nullptr ? index_->view().totals().live : last.live_keys;
  if (records_ > last.records) {
    return corrupt("r/", differs("records", records_, last.records) +
                             "; deleted records have come back, see DAMAGED DATA in kvd-recovery(7)");
  }
  if (records_ != last.records) return corrupt("r/", differs("records", records_, last.records));
  if (reached() != last.revision) return corrupt("r/" + std::to_string(last.revision), "missing");
  if (live != last.live_keys) return raft::fail(wrong_live_keys(live, last));
  return std::move(metadata_);
}

/// The earlier state has versions that were deleted since. The totals match again if their compaction was
/// completed.
void Recovery::drop_compacted() {
  std::vector<OldVersion> removed;
  for (IndexCursor at = index_->view().seek_compactable({}); at.valid();) {
    const std::string key(at.key());
    index_->compact_key(key, compacted_, removed);
    at = index_->view().seek_compactable(key + '\0');
  }
  records_ -= removed.size();
  for (const OldVersion& version : removed) metadata_.bytes_in_use -= version.size;
}

raft::Result<void> Recovery::add_record(const Revision& revision, std::string_view bytes) {
  ASSIGN_OR_RETURN(const DecodedRecord decoded, verify_record(revision, bytes));
  RETURN_IF_ERROR(check_sequence(revision));
  const Record& record = decoded.record;
  const auto size = static_cast<std::uint32_t>(plain_row_bytes(bytes));
  // The previous version of a key above the compacted revision must still exist.
  if (index_ != nullptr && !add_to_index(*index_, revision, record, size) && revision.main > compacted_)
    return raft::fail(wrong_version(revision));
  if (observer_) observer_(revision, record);
  ++records_;
  metadata_.bytes_in_use += size;
  metadata_.newest_time = record.time;
  chain_ = extend_chain(chain_, decoded.checksum);
  before_ = revision;
  return {};
}

/// Nothing above the compacted revision is ever deleted, so the revisions there have no gaps.
raft::Result<void> Recovery::check_sequence(const Revision& revision) const {
  if (revision.main > revision_)
    return corrupt(location_of(revision), "its revision is higher than that of the last end mark");
  if (revision.main <= std::max(compacted_, kRevisionOfEmptyStore)) return {};
  const bool next_change = revision.main == before_.main && revision.sub == before_.sub + 1;
  const bool next_request = revision.main == reached() + 1 && revision.sub == 0;
  if (!next_change && !next_request) return corrupt(location_of(revision), "the previous record is missing");
  return {};
}

std::int64_t Recovery::reached() const {
  return std::max({before_.main, compacted_, kRevisionOfEmptyStore});
}

raft::Result<void> Recovery::add_end_mark(const ParsedKey& key, std::string_view bytes) {
  const std::string where = "r/" + std::to_string(key.revision.main) + "/mark " + std::to_string(key.batch);
  auto decoded = decode_mark(bytes);
  if (!decoded) return raft::fail(decoded.error().code, where, decoded.error().what);
  if (decoded->revision != key.revision.main)
    return corrupt(where, "is stored under the key of another revision");
  // Between two end marks at or above the compacted revision all records exist, so the hash chain must match.
  if (chain_known_ && decoded->chain != chain_) {
    return corrupt(where, "does not match the hash of the records before it");
  }
  chain_ = decoded->chain;
  chain_known_ = decoded->revision >= compacted_;
  metadata_.marks.push_back({.revision = key.revision.main, .batch = key.batch});
  metadata_.mark = *decoded;
  return {};
}

raft::Result<bool> is_new_state(const Database& database) {
  ASSIGN_OR_RETURN(const auto format, database.get(kFormatKey));
  if (format) {
    if (is_known_format(*format)) return false;
    const std::string found =
        format->empty() ? "none" : std::to_string(static_cast<std::uint8_t>((*format)[0]));
    return raft::fail(
        ErrorCode::kMismatch, database.path(),
        "state format " + found + ", this version reads up to " + std::to_string(kGenerationsFormat));
  }
  const RowCursor rows(database, "");
  RETURN_IF_ERROR(rows.status());
  if (rows.valid()) return corrupt(database.path(), "contains rows, but no format version");
  return true;
}

raft::Result<EndMark> last_mark(const DatabaseSnapshot& rows) {
  ASSIGN_OR_RETURN(const auto last_row, rows.last(kRecordPrefix));
  if (!last_row) return corrupt(rows.path(), "contains no end mark");
  ASSIGN_OR_RETURN(const ParsedKey last_key, parse_key(last_row->first));
  if (!last_key.is_mark)
    return corrupt(location_of(last_key.revision), "the end mark of the last batch is missing");
  return decode_mark(last_row->second);
}

raft::Result<StoreMetadata> finish_recovery(const Database& database, std::string_view from,
                                            Recovery& recovery) {
  RowCursor rows(database, kRecordPrefix, from);
  for (; rows.valid(); rows.next()) RETURN_IF_ERROR(recovery.add_row(rows.key(), rows.value()));
  RETURN_IF_ERROR(rows.status());
  return recovery.finish();
}

raft::Result<StoreMetadata> recover(const Database& database, KeyIndex& index) {
  ASSIGN_OR_RETURN(const EndMark last, last_mark(*database.snapshot()));
  Recovery recovery(last.revision, last.compacted, index);
  return finish_recovery(database, kRecordPrefix, recovery);
}

raft::Result<StoreMetadata> recover_from(const Database& database, StoreMetadata saved, KeyIndex& index) {
  ASSIGN_OR_RETURN(const EndMark last, last_mark(*database.snapshot()));
  const std::string from = mark_key(saved.mark.revision, 0);
  // The oldest end marks may have been deleted since, and must not be deleted twice. One that cannot be read
  // is left alone too.
  const auto is_gone = [&](const EndMarkPosition& mark) {
    return !database.get(mark_key(mark.revision, mark.batch)).value_or(std::nullopt);
  };
  saved.marks.erase(saved.marks.begin(),
                    std::partition_point(saved.marks.begin(), saved.marks.end() - 1, is_gone));
  Recovery recovery(last, std::move(saved), index);
  return finish_recovery(database, from, recovery);
}

}  // namespace kv
