#include "libkv/mvcc/rows/record_check.h"

#include <utility>

#include "libkv/mvcc/index/history.h"

namespace kv {
namespace {

/// Few enough not to delay a write noticeably.
constexpr int kRowsPerStep = 128;

}  // namespace

raft::Result<bool> RecordCheck::step(const Database& database, std::int64_t compacted, IndexView index,
                                     Returned& returned) {
  if (std::exchange(compacted_, compacted) != compacted) chain_known_ = false;
  int rows = 0;
  bool more = false;
  const auto scanned =
      database.scan(next_, [&](std::string_view key, std::string_view value) -> raft::Result<Database::Step> {
        const Database::Step stop{.stop = true, .seek = {}};
        if (!key.starts_with(kRecordPrefix)) return stop;
        ASSIGN_OR_RETURN(const ParsedKey parsed, parse_key(key));
        if (parsed.revision.main > last_revision_) return stop;
        if (rows++ == kRowsPerStep) {
          next_ = key;
          more = true;
          return stop;
        }
        RETURN_IF_ERROR(verify(parsed, value, index, returned));
        return Database::Step{};
      });
  if (!scanned) return raft::fail(scanned.error());
  return more;
}

raft::Result<void> RecordCheck::verify(const ParsedKey& key, std::string_view bytes, IndexView index,
                                       Returned& returned) {
  if (!key.is_mark) {
    ASSIGN_OR_RETURN(const DecodedRecord decoded, verify_record(key.revision, bytes));
    chain_ = extend_chain(chain_, decoded.checksum);
    if (key.revision.main >= compacted_) return {};
    const Entry* const entry = index.find(decoded.record.key);
    const auto known = entry == nullptr ? std::nullopt : version_at(*entry, key.revision.main);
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
