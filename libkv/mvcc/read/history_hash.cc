// HashKV (ETCD_API.md#hashkv): a hash of the history, which is the same on every member and the same as
// etcd's.
#include "libkv/mvcc/read/history_hasher.h"
#include "libkv/mvcc/read/read_fault.h"
#include "libkv/mvcc/read/view_impl.h"
#include "libkv/mvcc/read_view.h"
#include "libkv/mvcc/rows/record.h"

namespace kv {
namespace {

/// Number of rows that are hashed between two calls of `is_cancelled`.
constexpr std::uint64_t kRowsPerCancelCheck = 1024;

}  // namespace

std::expected<std::optional<HistoryHash>, ReadFault> ReadView::hash(
    std::int64_t revision, const std::function<bool()>& is_cancelled) const {
  const ReadContext context = impl_->context();
  if (revision == 0) revision = context.revision;
  if (revision > 0 && revision < context.compacted) return refuse(KvError::kCompacted);
  if (revision > context.revision) return refuse(KvError::kFutureRevision);
  HistoryHasher hasher(context.index, context.compacted, revision);
  std::uint64_t rows = 0;
  bool cancelled = false;
  const auto hash_row = [&](std::string_view key, std::string_view bytes) -> raft::Result<Database::Step> {
    const Database::Step stop{.stop = true, .seek = {}};
    if (!key.starts_with(kRecordPrefix)) return stop;
    if (++rows % kRowsPerCancelCheck == 0 && is_cancelled()) {
      cancelled = true;
      return stop;
    }
    ASSIGN_OR_RETURN(const ParsedKey parsed, parse_key(key));
    if (parsed.revision.main > revision) return stop;
    if (parsed.is_mark) return Database::Step{};
    ASSIGN_OR_RETURN(const DecodedRecord decoded, decode_record(parsed.revision, bytes));
    hasher.add(parsed.revision, decoded.record);
    return Database::Step{};
  };
  if (auto scanned = impl_->core()->database->scan(kRecordPrefix, hash_row); !scanned) {
    return std::unexpected(ReadFault{.refused = {}, .storage_error = scanned.error()});
  }
  if (cancelled) return std::optional<HistoryHash>();
  return HistoryHash{.hash = hasher.hash(), .compacted = context.compacted, .revision = revision};
}

}  // namespace kv
