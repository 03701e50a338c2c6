// Reads the changes of past revisions from disk, in order of revision (ETCD_API.md#start-revision).
#include "libkv/mvcc/index/history.h"
#include "libkv/mvcc/read/read_fault.h"
#include "libkv/mvcc/read/view_impl.h"
#include "libkv/mvcc/read_view.h"
#include "libkv/mvcc/rows/record.h"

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
  ChangeCollector(const ReadContext& context, const ChangesOp& op) : context_(context), op_(op) {
    result_.next = op.to + 1;
  }

  raft::Result<Database::Step> take(std::string_view key, std::string_view bytes) {
    const Database::Step stop{.stop = true, .seek = {}};
    if (!key.starts_with(kRecordPrefix)) return stop;
    ASSIGN_OR_RETURN(const ParsedKey parsed, parse_key(key));
    if (parsed.is_mark) return Database::Step{};
    if (parsed.revision.main > op_.to) return stop;
    const bool continues = parsed.revision.main == last_;
    if (continues ? bytes_ - bytes_before_last_ >= op_.part_bytes_max : full()) {
      end_before(parsed.revision, continues);
      return stop;
    }
    if (!continues) {
      ++revisions_;
      bytes_before_last_ = bytes_;
    }
    last_ = parsed.revision.main;
    ASSIGN_OR_RETURN(const DecodedRecord decoded, decode_record(parsed.revision, bytes));
    result_.changes.push_back(change_of(parsed.revision, decoded.record));
    bytes_ += result_.changes.back().bytes();
    if (op_.previous) find_previous(result_.changes.back());
    return Database::Step{};
  }

  /// Reads the previous values, and returns the result.
  raft::Result<ChangesResult> finish() && {
    RETURN_IF_ERROR(context_.records.read_previous(previous_, result_.changes));
    return std::move(result_);
  }

 private:
  [[nodiscard]] bool full() const { return revisions_ >= op_.revisions_max || bytes_ >= op_.bytes_max; }

  void end_before(const Revision& next, bool is_within_revision) {
    result_.next = next.main;
    if (is_within_revision && next.main == op_.from) {
      result_.next_sub = next.sub;
    } else {
      std::erase_if(result_.changes, [&](const Change& one) { return one.revision.main == next.main; });
      std::erase_if(previous_, [this](const auto& one) { return one.first >= result_.changes.size(); });
    }
  }

  /// Notes the previous version of the last change, unless it has been compacted.
  void find_previous(const Change& change) {
    if (change.is_create() || change.revision.main <= context_.compacted) return;
    const Entry* const entry = context_.index.find(change.kv.key);
    const auto before = entry == nullptr ? std::nullopt : version_at(*entry, change.revision.main - 1);
    if (!before || before->deleted != 0) return;
    previous_.emplace_back(result_.changes.size() - 1, before->revision());
    bytes_ += before->size;
  }

  const ReadContext& context_;
  const ChangesOp& op_;
  ChangesResult result_;
  std::vector<std::pair<std::size_t, Revision>> previous_;  // with the index of their change
  std::int64_t last_ = 0;
  std::size_t revisions_ = 0;
  std::size_t bytes_ = 0;
  std::size_t bytes_before_last_ = 0;
};

}  // namespace

std::expected<ChangesResult, ReadFault> ReadView::changes(const ChangesOp& op) const {
  const ReadContext context = impl_->context();
  if (op.from < context.compacted) return refuse(KvError::kCompacted);
  if (op.to > context.revision) return refuse(KvError::kFutureRevision);
  ChangeCollector collector(context, op);
  auto read = impl_->core()->database->scan(
      RecordKey({op.from, op.from_sub}),
      [&](std::string_view key, std::string_view value) { return collector.take(key, value); });
  if (!read) return storage_error(std::move(read.error()));
  auto result = std::move(collector).finish();
  if (!result) return storage_error(std::move(result.error()));
  return std::move(*result);
}

}  // namespace kv
