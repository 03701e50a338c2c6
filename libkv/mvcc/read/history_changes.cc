// Reads the changes of past revisions from disk, in order of revision (ETCD_API.md#start-revision).
#include "libkv/mvcc/read/range_reader.h"
#include "libkv/mvcc/read/view_impl.h"
#include "libkv/mvcc/read_view.h"
#include "libkv/mvcc/rows/record.h"

namespace kv {
namespace {

/// The version that a change has replaced, unless it has been compacted.
std::optional<OldVersion> previous_version(const ReadContext& context, const Change& change) {
  if (change.is_create() || change.revision.main <= context.compacted) return std::nullopt;
  const auto before = context.index.find_at(change.kv.key, change.revision.main - 1);
  return before && before->deleted == 0 ? before : std::nullopt;
}

/// Collects changes until a limit of the request is reached.
raft::Result<ChangesResult> read_changes(const Database& database, const ReadContext& context,
                                         const ChangesOp& op) {
  ChangesResult result{.changes = {}, .next = op.to + 1};
  std::vector<Change>& changes = result.changes;
  std::vector<std::pair<std::size_t, Revision>> previous;  // with the index of their change
  std::size_t revisions = 0;
  std::size_t bytes = 0;
  std::size_t bytes_before_last = 0;
  RowCursor rows(database, kRecordPrefix, RecordKey({op.from, op.from_sub}));
  for (; rows.valid(); rows.next()) {
    ASSIGN_OR_RETURN(const ParsedKey parsed, parse_key(rows.key()));
    if (parsed.is_mark) continue;
    const Revision revision = parsed.revision;
    if (revision.main > op.to) break;
    const bool continues = !changes.empty() && changes.back().revision.main == revision.main;
    if (continues ? bytes - bytes_before_last >= op.part_bytes_max
                  : revisions >= op.revisions_max || bytes >= op.bytes_max) {
      result.next = revision.main;
      if (continues && revision.main == op.from) result.next_sub = revision.sub;
      break;
    }
    if (!continues) {
      ++revisions;
      bytes_before_last = bytes;
    }
    ASSIGN_OR_RETURN(const DecodedRecord decoded, decode_record(revision, rows.value()));
    changes.push_back(change_without_value(revision, decoded.record));
    changes.back().kv.value = decoded.record.value;
    bytes += changes.back().bytes();
    if (const auto before = op.previous ? previous_version(context, changes.back()) : std::nullopt) {
      previous.emplace_back(changes.size() - 1, before->revision());
      bytes += before->size;
    }
  }
  RETURN_IF_ERROR(rows.status());
  if (result.next_sub == 0) {  // only the first revision is returned in parts
    std::erase_if(changes, [&](const Change& one) { return one.revision.main == result.next; });
    std::erase_if(previous, [&](const auto& one) { return one.first >= changes.size(); });
  }
  RETURN_IF_ERROR(context.records.read_previous(previous, changes));
  return result;
}

}  // namespace

std::expected<ChangesResult, ReadFault> ReadView::changes(const ChangesOp& op) const {
  return changes_kept_by(*this, op);
}

std::expected<ChangesResult, ReadFault> ReadView::changes_kept_by(const ReadView& older,
                                                                  const ChangesOp& op) const {
  ReadContext context = impl_->context();
  if (older.impl_->core() == impl_->core()) context.compacted = older.compacted_revision();
  if (op.from < context.compacted) return refuse(KvError::kCompacted);
  if (op.to > context.revision) return refuse(KvError::kFutureRevision);
  auto result = read_changes(*impl_->core()->database, context, op);
  if (!result) return storage_error(std::move(result.error()));
  return std::move(*result);
}

}  // namespace kv
