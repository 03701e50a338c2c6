#include "libkv/mvcc/rows/record_check.h"

#include <utility>

namespace kv {
namespace {

/// Few enough not to delay a write noticeably.
constexpr int kRowsPerStep = 128;

}  // namespace

raft::Result<bool> RecordCheck::step(const Database& database, std::int64_t compacted, IndexView index,
                                     Returned& returned) {
  if (std::exchange(compacted_, compacted) != compacted) chain_known_ = false;
  RowCursor rows(database, kRecordPrefix, next_);
  bool more = false;
  for (int verified = 0; rows.valid(); rows.next()) {
    ASSIGN_OR_RETURN(const ParsedKey parsed, parse_key(rows.key()));
    if (parsed.revision.main > last_revision_) break;
    more = verified++ == kRowsPerStep;
    if (more) break;
    if (auto checked = verify(parsed, rows.value(), index, returned); !checked) {
      RETURN_IF_ERROR(rows.status());  // a skipped block is the cause, and its error names the table
      return raft::fail(std::move(checked.error()));
    }
  }
  RETURN_IF_ERROR(rows.status());
  if (more) next_ = rows.key();
  return more;
}

raft::Result<void> RecordCheck::verify(const ParsedKey& key, std::string_view bytes, IndexView index,
                                       Returned& returned) {
  if (!key.is_mark) {
    ASSIGN_OR_RETURN(const DecodedRecord decoded, verify_record(key.revision, bytes));
    chain_ = extend_chain(chain_, decoded.checksum);
    if (key.revision.main >= compacted_) return {};
    const auto known = index.find_at(decoded.record.key, key.revision.main);
    if (!known || known->main != key.revision.main)
      returned.emplace_back(key.revision, plain_row_bytes(bytes));
    return {};
  }
  ASSIGN_OR_RETURN(const EndMark mark, decode_mark(bytes));
  if (chain_known_ && mark.chain != chain_) {
    return raft::fail(raft::ErrorCode::kCorruption, location_of(key.revision),
                      "the end mark does not match the hash of the records before it");
  }
  chain_ = mark.chain;
  chain_known_ = mark.revision >= compacted_;
  return {};
}

}  // namespace kv
