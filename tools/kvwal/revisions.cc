#include "tools/kvwal/revisions.h"

#include <leveldb/db.h>

#include <algorithm>
#include <utility>

#include "libkv/machine/states/complete_state.h"
#include "libkv/snapshot/state_source.h"
#include "libraft/disk/disk_env.h"

namespace tools::kvwal {

/// Decides whether a command can have made the changes of a revision.
struct RevisionFinder::Matcher {
  const std::vector<Change>& changes;

  bool operator()(const kv::PutOp& op) const { return changes.size() == 1 && makes(op, changes.front()); }
  bool operator()(const kv::DeleteRangeOp& op) const {
    return std::ranges::all_of(changes, [&](const Change& change) { return makes(op, change); });
  }
  bool operator()(const kv::TxnOp& op) const { return is_made_by(op.success) || is_made_by(op.failure); }
  bool operator()(const kv::LeaseRevokeOp& /*op*/) const { return all_deleted(); }
  bool operator()(const kv::LeaseExpireOp& /*op*/) const { return all_deleted(); }
  template <class Other>
  bool operator()(const Other& /*op*/) const {
    return false;
  }

  [[nodiscard]] bool is_made_by(const std::vector<kv::Op>& branch) const {
    return std::ranges::all_of(changes, [&](const Change& change) { return is_made_by(branch, change); });
  }

 private:
  static bool makes(const kv::PutOp& op, const Change& change) {
    return !change.deleted && change.key == op.key && (op.ignore_value || change.value == op.value);
  }
  static bool makes(const kv::DeleteRangeOp& op, const Change& change) {
    return change.deleted && kv::key_range(op.key, op.range_end).contains(change.key);
  }
  static bool makes(const kv::TxnOp& op, const Change& change) {
    return is_made_by(op.success, change) || is_made_by(op.failure, change);
  }
  static bool makes(const kv::RangeOp& /*op*/, const Change& /*change*/) { return false; }
  static bool is_made_by(const std::vector<kv::Op>& branch, const Change& change) {
    return std::ranges::any_of(branch, [&](const kv::Op& op) {
      return std::visit([&](const auto& each) { return makes(each, change); }, op.value);
    });
  }

  [[nodiscard]] bool all_deleted() const { return std::ranges::all_of(changes, &Change::deleted); }
};

namespace {

/// Whether the command is one of those that change keys.
bool writes_keys(const kv::Operation& operation) {
  return std::holds_alternative<kv::PutOp>(operation) ||
         std::holds_alternative<kv::DeleteRangeOp>(operation) ||
         std::holds_alternative<kv::TxnOp>(operation) ||
         std::holds_alternative<kv::LeaseRevokeOp>(operation) ||
         std::holds_alternative<kv::LeaseExpireOp>(operation);
}

}  // namespace

std::unique_ptr<RevisionFinder> RevisionFinder::open(const std::string& states, raft::Index log_base) {
  auto env = raft::make_posix_env({});
  const auto stored = kv::stored_states(*env, states);
  if (!stored) return nullptr;
  const auto usable =
      std::ranges::find_if(stored->rbegin(), stored->rend(), [&](const kv::StoredState& state) {
        return state.installed_at <= log_base && state.applied.index >= log_base;
      });
  if (usable == stored->rend()) return nullptr;
  auto database = kv::Database::open(env.get(), usable->path, kv::Database::Access::kRead);
  if (!database) return nullptr;
  const auto last = (*database)->snapshot()->last(kv::kRecordPrefix);
  if (!last || !*last) return nullptr;
  const auto mark = kv::decode_mark((*last)->second);
  if (!mark) return nullptr;
  return std::make_unique<RevisionFinder>(std::move(env), std::move(*database), *mark);
}

RevisionFinder::RevisionFinder(std::unique_ptr<leveldb::Env> env, std::unique_ptr<kv::Database> database,
                               const kv::EndMark& mark)
    : env_(std::move(env)), database_(std::move(database)), mark_(mark), rows_(database_->snapshot()) {}

/// Moves to the first revision that was not created before `time`.
void RevisionFinder::seek(std::uint64_t time) {
  std::int64_t first = std::max(mark_.compacted, kv::kRevisionOfEmptyStore) + 1;
  std::int64_t end = mark_.revision + 1;
  while (first < end) {
    const std::int64_t middle = first + (end - first) / 2;
    if (time_of(middle) < time) {
      first = middle + 1;
    } else {
      end = middle;
    }
  }
  rows_->seek(kv::record_key({.main = first, .sub = 0}));
  read_next();
}

std::uint64_t RevisionFinder::time_of(std::int64_t revision) {
  const kv::Revision first{.main = revision, .sub = 0};
  const auto bytes = rows_->get(kv::record_key(first));
  if (!bytes || !*bytes) return 0;
  const auto decoded = kv::decode_record(first, **bytes);
  return decoded ? decoded->record.time : 0;
}

void RevisionFinder::read_next() {
  next_.reset();
  for (; rows_->valid() && rows_->key().starts_with(kv::kRecordPrefix); rows_->next()) {
    const auto parsed = kv::parse_key(rows_->key());
    if (!parsed) return next_.reset();
    if (parsed->is_mark) continue;
    if (next_ && next_->revision != parsed->revision.main) return;
    const auto decoded = kv::decode_record(parsed->revision, rows_->value());
    if (!decoded) return next_.reset();
    const kv::Record& record = decoded->record;
    if (!next_) next_ = Group{.revision = parsed->revision.main, .time = record.time, .changes = {}};
    next_->changes.push_back(
        {.key = std::string(record.key), .value = std::string(record.value), .deleted = record.deleted});
  }
}

Effect RevisionFinder::find(const LogEntry& entry) {
  const std::uint64_t time = entry.entry.time;
  if (time == 0 || !entry.command || !writes_keys(entry.command->operation) ||
      entry.entry.index > mark_.applied.index) {
    return {};
  }
  if (!std::exchange(began_, true)) seek(time);
  while (next_ && next_->time < time) read_next();
  const kv::Operation& operation = entry.command->operation;
  if (!next_ || next_->time > time || !std::visit(Matcher{next_->changes}, operation)) {
    // Of a time before the oldest revision that was not compacted, nothing is known.
    const std::int64_t oldest = std::max(mark_.compacted, kv::kRevisionOfEmptyStore) + 1;
    const bool compacted = mark_.compacted != kv::kNeverCompacted &&
                           (next_ ? next_->revision == oldest : mark_.revision < oldest);
    return {.nothing = !compacted};
  }
  Effect effect{.revision = next_->revision};
  if (const auto* const txn = std::get_if<kv::TxnOp>(&operation))
    effect.succeeded = Matcher{next_->changes}.is_made_by(txn->success);
  for (Change& change : next_->changes) {
    if (change.deleted) effect.deleted.push_back(std::move(change.key));
  }
  read_next();
  return effect;
}

}  // namespace tools::kvwal
