// Reads the changes of past revisions from disk, in order of revision (ETCD_API.md#start-revision).
#include "libkv/mvcc/history.h"
#include "libkv/mvcc/read_fault.h"
#include "libkv/mvcc/read_view.h"
#include "libkv/mvcc/record.h"
#include "libkv/mvcc/view_impl.h"

namespace kv {
namespace {

Change change_of(const Revision& revision, const Record& record) {
  Change change{.revision = revision, .kv = {}, .deleted = record.deleted, .previous = {}};
  change.kv.key = record.key;
  change.kv.mod_revision = revision.main;
  if (record.deleted) return change;
  change.kv.value = record.value;
  change.kv.create_revision = record.create;
  change.kv.version = record.version;
  change.kv.lease = record.lease;
  return change;
}

/// Collects changes until a limit of the request is reached.
class ChangeCollector {
 public:
  explicit ChangeCollector(const ChangesOp& op) : op_(op) { result_.next = op.to + 1; }

  raft::Result<Database::Step> take(std::string_view key, std::string_view bytes) {
    const Database::Step stop{.stop = true, .seek = {}};
    if (!key.starts_with(kRecordPrefix)) return stop;
    ASSIGN_OR_RETURN(const ParsedKey parsed, parse_key(key));
    if (parsed.is_mark) return Database::Step{};
    if (parsed.revision.main > op_.to) return stop;
    if (parsed.revision.main != last_ && full()) {
      result_.next = parsed.revision.main;
      return stop;
    }
    if (parsed.revision.main != last_) ++revisions_;
    last_ = parsed.revision.main;
    ASSIGN_OR_RETURN(const DecodedRecord decoded, decode_record(parsed.revision, bytes));
    result_.changes.push_back(change_of(parsed.revision, decoded.record));
    bytes_ += result_.changes.back().bytes();
    return Database::Step{};
  }

  ChangesResult result() && { return std::move(result_); }

 private:
  [[nodiscard]] bool full() const { return revisions_ >= op_.revisions_max || bytes_ >= op_.bytes_max; }

  const ChangesOp& op_;
  ChangesResult result_;
  std::int64_t last_ = 0;
  std::size_t revisions_ = 0;
  std::size_t bytes_ = 0;
};

/// Adds the previous value of each key, unless it has been compacted.
raft::Result<void> add_previous(const ReadContext& context, std::vector<Change>& changes) {
  struct Previous {
    Change* change;
    Revision revision;
    KeyValueView kv;
  };
  std::vector<Previous> found;
  for (Change& change : changes) {
    if (change.is_create() || change.revision.main <= context.compacted) continue;
    const Entry* const entry = context.index.find(change.kv.key);
    if (entry == nullptr) continue;
    const auto before = version_at(*entry, change.revision.main - 1);
    if (!before || before->deleted != 0) continue;
    found.push_back({.change = &change, .revision = before->revision(), .kv = {.key = change.kv.key}});
  }
  std::vector<WantedRecord> wanted;
  wanted.reserve(found.size());
  for (Previous& one : found) wanted.push_back({.revision = one.revision, .key = one.kv.key, .out = &one.kv});
  RecordMemory memory;
  RETURN_IF_ERROR(context.records.read_once(wanted, memory));
  for (const Previous& one : found) one.change->previous = one.kv.copy();
  return {};
}

}  // namespace

std::expected<ChangesResult, ReadFault> ReadView::changes(const ChangesOp& op) const {
  const ReadContext context = impl_->context();
  if (op.from < context.compacted) return refuse(KvError::kCompacted);
  if (op.to > context.revision) return refuse(KvError::kFutureRevision);
  ChangeCollector collector(op);
  auto read = impl_->core()->database->scan(
      RecordKey({op.from, 0}),
      [&](std::string_view key, std::string_view value) { return collector.take(key, value); });
  if (!read) return storage_error(std::move(read.error()));
  ChangesResult result = std::move(collector).result();
  if (op.previous) {
    if (auto added = add_previous(context, result.changes); !added)
      return storage_error(std::move(added.error()));
  }
  return result;
}

}  // namespace kv
