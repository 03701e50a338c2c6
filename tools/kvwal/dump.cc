// kvwal dump and grep: print the entries of a log, with the revisions and deletions that they have caused.
#include <leveldb/env.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <deque>
#include <functional>
#include <iostream>
#include <map>
#include <memory>
#include <optional>
#include <ranges>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "libkv/directory/member_files.h"
#include "libkv/machine/states/complete_state.h"
#include "libkv/mvcc/database_snapshot.h"
#include "libkv/mvcc/rows/record.h"
#include "libkv/mvcc/rows/recover.h"
#include "libkv/mvcc/storage/database.h"
#include "libraft/disk/disk_env.h"
#include "libraft/log/follower.h"
#include "tools/backups/salvaged_member.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/output/layout.h"
#include "tools/kvwal/commands.h"
#include "tools/kvwal/entry_printer.h"
#include "tools/kvwal/selection.h"
#include "tools/kvwal/source.h"

namespace tools::kvwal {
namespace {

struct Change {
  std::string key;
  std::string value;
  bool deleted = false;
};

/// Whether an operation, or one in a transaction, can have made a change.
bool can_make(const auto& operation, const Change& change) {
  if (const auto* put = std::get_if<kv::PutOp>(&operation))
    return !change.deleted && change.key == put->key && (put->ignore_value || change.value == put->value);
  if (const auto* deletion = std::get_if<kv::DeleteRangeOp>(&operation))
    return change.deleted && kv::key_range(deletion->key, deletion->range_end).contains(change.key);
  const auto makes = [&](const kv::Op& op) { return can_make(op.value, change); };
  const auto* txn = std::get_if<kv::TxnOp>(&operation);
  return txn != nullptr &&
         (std::ranges::any_of(txn->success, makes) || std::ranges::any_of(txn->failure, makes));
}

bool can_make_all(const std::vector<kv::Op>& branch, const std::vector<Change>& changes) {
  return std::ranges::all_of(changes, [&](const Change& change) {
    return std::ranges::any_of(branch, [&](const kv::Op& op) { return can_make(op.value, change); });
  });
}

/// Whether a command can have made the changes of a revision.
bool can_make_all(const kv::Operation& operation, const std::vector<Change>& changes) {
  if (const auto* txn = std::get_if<kv::TxnOp>(&operation))
    return can_make_all(txn->success, changes) || can_make_all(txn->failure, changes);
  if (ended_lease(operation)) return std::ranges::all_of(changes, &Change::deleted);
  if (std::holds_alternative<kv::PutOp>(operation) && changes.size() != 1) return false;
  return std::ranges::all_of(changes, [&](const Change& change) { return can_make(operation, change); });
}

/// The database of a member contains the history of the keys, and the time of the entry that made each
/// change. So a command has created the next revision with its time, unless this one consists of other
/// changes. Nothing is known of entries that the member has not applied yet, and of compacted revisions.
class RevisionFinder {
 public:
  /// Opens the newest database of `directory` that belongs to a log that begins after `log_base`.
  RevisionFinder(kv::DataDirectory directory, raft::Index log_base) : directory_(std::move(directory)) {
    const auto stored =
        kv::stored_states(*env_, directory_.states()).value_or(std::vector<kv::StoredState>());
    const auto usable =
        std::ranges::find_if(stored.rbegin(), stored.rend(), [&](const kv::StoredState& state) {
          return state.installed_at <= log_base && state.applied.index >= log_base;
        });
    if (usable != stored.rend())
      database_ = kv::Database::open(env_.get(), usable->path, kv::Database::Access::kRead).value_or(nullptr);
    if (database_) use(database_->snapshot());
    if (!rows_) use_salvaged();
  }

  /// Has to be called for every entry of the log in order, beginning with the first one of a millisecond.
  Effect find(const LogEntry& entry) {
    Effect effect = find_in_rows(entry);
    if (rows_ && (is_damaged_ || !rows_->status())) {
      use_salvaged();
      effect = find_in_rows(entry);
    }
    if (effect.revision) found_ = *effect.revision;
    return effect;
  }

 private:
  void use(std::unique_ptr<kv::DatabaseSnapshot> rows) {
    const auto mark = kv::last_mark(*rows);
    if (!mark) return;
    mark_ = *mark;
    oldest_ = std::max(mark_.compacted, kv::kRevisionOfEmptyStore) + 1;
    rows_ = std::move(rows);
    began_ = is_damaged_ = false;
  }

  /// Replaces a damaged database by the state that a salvage would save. Only the first call does.
  void use_salvaged() {
    rows_.reset();
    if (std::exchange(has_salvaged_, true) || !directory_.is_in_use()) return;
    auto member = salvage_member(directory_.root(), directory_.log());
    if (!member) return;
    salvaged_ = std::move(member->input);
    use(member->machine->open_rows());
  }

  Effect find_in_rows(const LogEntry& entry) {
    const std::uint64_t time = entry.entry.time;
    if (!rows_ || time == 0 || !entry.command || !writes_keys(entry.command->operation) ||
        entry.entry.index > mark_.applied.index) {
      return {};
    }
    if (!std::exchange(began_, true)) seek(time);
    while (next_ && next_->time < time) read_next();
    const kv::Operation& operation = entry.command->operation;
    if (!next_ || next_->time > time || !can_make_all(operation, next_->changes)) {
      // Of a time before the oldest revision that was not compacted, nothing is known.
      const bool compacted = mark_.compacted != kv::kNeverCompacted &&
                             (next_ ? next_->revision == oldest_ : mark_.revision < oldest_);
      return {.nothing = !compacted};
    }
    Effect effect{.revision = next_->revision};
    if (const auto* const txn = std::get_if<kv::TxnOp>(&operation))
      effect.succeeded = can_make_all(txn->success, next_->changes);
    for (Change& change : next_->changes) {
      if (change.deleted) {
        effect.deleted.push_back(std::move(change.key));
      } else {
        effect.written.emplace(std::move(change.key), std::move(change.value));
      }
    }
    read_next();
    return effect;
  }

  /// All changes of one revision.
  struct Group {
    std::int64_t revision = 0;
    std::uint64_t time = 0;
    std::vector<Change> changes;
  };

  /// Moves to the first revision that was not created before `time`.
  void seek(std::uint64_t time) {
    const std::int64_t end = std::max(oldest_, mark_.revision + 1);
    const auto revisions = std::views::iota(oldest_, end);
    const auto is_earlier = [&](std::int64_t revision) { return time_of(revision) < time; };
    const auto first = std::ranges::partition_point(revisions, is_earlier);
    rows_->seek(
        kv::record_key({.main = std::max(found_ + 1, first == revisions.end() ? end : *first), .sub = 0}));
    read_next();
  }

  std::uint64_t time_of(std::int64_t revision) {
    const kv::Revision first{.main = revision, .sub = 0};
    const auto bytes = rows_->get(kv::record_key(first));
    is_damaged_ = is_damaged_ || !bytes;
    if (!bytes || !*bytes) return 0;
    const auto decoded = kv::decode_record(first, **bytes);
    return decoded ? decoded->record.time : 0;
  }

  void read_next() {
    next_.reset();
    for (; rows_->valid() && rows_->key().starts_with(kv::kRecordPrefix); rows_->next()) {
      const auto parsed = kv::parse_key(rows_->key());
      if (!parsed) return next_.reset();
      if (parsed->is_mark) continue;
      if (next_ && next_->revision != parsed->revision.main) return;
      const auto decoded = kv::decode_record(parsed->revision, rows_->value());
      is_damaged_ = is_damaged_ || !decoded;
      if (!decoded) return next_.reset();
      const kv::Record& record = decoded->record;
      if (!next_) next_ = Group{.revision = parsed->revision.main, .time = record.time, .changes = {}};
      next_->changes.push_back(
          {.key = std::string(record.key), .value = std::string(record.value), .deleted = record.deleted});
    }
  }

  const kv::DataDirectory directory_;
  const std::unique_ptr<leveldb::Env> env_ = raft::make_posix_env({});
  std::unique_ptr<kv::Database> database_;
  std::unique_ptr<Input> salvaged_;
  std::unique_ptr<kv::DatabaseSnapshot> rows_;  // of one of those two; null if neither can be read
  kv::EndMark mark_;
  std::int64_t oldest_ = 0;  // not compacted
  std::int64_t found_ = 0;   // the last revision that belongs to an entry
  bool is_damaged_ = false;
  bool has_salvaged_ = false;
  std::optional<Group> next_;  // the oldest revision that belongs to no entry yet; empty at the end
  bool began_ = false;
};

/// Further keys are not remembered.
constexpr std::size_t kRememberedKeysMax = 200'000;

/// Finds the entries that delete keys without naming them: transactions, ranges, and leases that end.
/// What the database does not know, such as the effect of an archived entry, is concluded from the earlier
/// entries. Both branches of a transaction count then.
class DeletionFinder {
 public:
  explicit DeletionFinder(const Selection& selection) : selection_(selection) {}

  /// Returns the selected keys that an entry deletes. Has to be called for every entry, in order.
  std::vector<std::string> find(const LogEntry& entry, const Effect& effect) {
    if (!entry.command || effect.nothing) return {};
    const kv::Operation& operation = entry.command->operation;
    std::vector<std::string> deleted;
    replay(operation, effect.succeeded, deleted);
    if (const auto lease = ended_lease(operation)) {
      for (auto one = leased_.lower_bound({*lease, ""}); one != leased_.end() && one->first == *lease; ++one)
        deleted.push_back(one->second);
    }
    if (effect.revision) deleted = effect.deleted;
    // A transaction may not have taken the branch with the deletion.
    if (effect.revision || !std::holds_alternative<kv::TxnOp>(operation)) {
      for (const std::string& key : deleted) forget(key);
    }
    if (effect.revision) std::erase_if(deleted, [this](const std::string& key) { return !is_selected(key); });
    return deleted;
  }

 private:
  [[nodiscard]] bool is_selected(std::string_view key) const {
    return selection_.matches(kv::key_range(key, ""));
  }

  /// Remembers the keys that an operation writes, and adds those that it deletes to `deleted`.
  void replay(const auto& operation, std::optional<bool> succeeded, std::vector<std::string>& deleted) {
    if (const auto* put = std::get_if<kv::PutOp>(&operation)) {
      remember(*put);
    } else if (const auto* deletion = std::get_if<kv::DeleteRangeOp>(&operation)) {
      const kv::KeyRange range = kv::key_range(deletion->key, deletion->range_end);
      const std::size_t before = deleted.size();
      for (auto key = keys_.lower_bound(range.begin); key != keys_.end() && range.contains(key->first); ++key)
        deleted.push_back(key->first);
      if (deleted.size() == before && selection_.matches(range)) deleted.emplace_back(deletion->key);
    } else if (const auto* txn = std::get_if<kv::TxnOp>(&operation)) {
      for (const auto* branch : {&txn->failure, &txn->success}) {
        if (succeeded && *succeeded != (branch == &txn->success)) continue;
        for (const kv::Op& op : *branch) replay(op.value, std::nullopt, deleted);
      }
    }
  }

  void remember(const kv::PutOp& op) {
    if (!is_selected(op.key) || (op.ignore_lease && keys_.contains(op.key))) return;
    forget(op.key);
    if (keys_.size() == kRememberedKeysMax) return;
    keys_.emplace(op.key, op.lease);
    if (op.lease != 0) leased_.emplace(op.lease, op.key);
  }

  void forget(const std::string& key) {
    const auto known = keys_.find(key);
    if (known == keys_.end()) return;
    leased_.erase({known->second, key});
    keys_.erase(known);
  }

  const Selection& selection_;
  std::map<std::string, std::int64_t, std::less<>>
      keys_;  // the selected ones that were written, with their leases
  std::set<std::pair<std::int64_t, std::string>> leased_;  // those that have a lease
};

bool has_deletion(const auto& operation) {
  const auto* txn = std::get_if<kv::TxnOp>(&operation);
  if (txn == nullptr) return std::holds_alternative<kv::DeleteRangeOp>(operation);
  const auto deletes = [](const kv::Op& op) -> bool { return has_deletion(op.value); };
  return std::ranges::any_of(txn->success, deletes) || std::ranges::any_of(txn->failure, deletes);
}

/// Whether a DeletionFinder needs the earlier entries for this one.
bool may_delete_unknown_keys(const LogEntry& entry, const Effect& effect) {
  if (!entry.command || effect.revision || effect.nothing) return false;
  return ended_lease(entry.command->operation) || has_deletion(entry.command->operation);
}

constexpr std::chrono::milliseconds kPollInterval{200};

/// Returns only when the log cannot be read any more, or nobody reads the output. Calls `at_end` whenever
/// all entries have been visited.
Outcome<void> follow(const Source& given, raft::Index from, const raft::EntryVisitor& visit,
                     const std::function<void()>& at_end) {
  TRY_ASSIGN(const std::string directory, wal_directory(given));
  const auto env = raft::make_posix_env({});
  raft::LogFollower log(*env, directory, raft::Index(std::max<std::uint64_t>(from.value(), 1) - 1));
  while (std::ferror(stdout) == 0) {
    TRY(log.poll(visit));
    at_end();
    std::fflush(stdout);
    std::this_thread::sleep_for(kPollInterval);
  }
  return {};
}

/// Returns null if there is no database that belongs to the log.
std::unique_ptr<RevisionFinder> open_revisions(const Source& given) {
  const auto wal = wal_directory(given);
  if (!wal) return nullptr;
  const auto log = inspect(*wal, {}, {.from = {}, .count = 1});
  if (!log || log->log.record.sequence == 0) return nullptr;
  const kv::DataDirectory directory = data_directory(given, *wal);
  if (const auto survey = kv::MemberFiles(directory).survey();
      survey && raft::find_foreign_log(survey->parts))
    return nullptr;
  return std::make_unique<RevisionFinder>(directory, log->log.state.base.index);
}

/// Prints the selected entries, and returns how many there are.
Outcome<std::uint64_t> print_selected(const ParsedOptions& parsed, const Source& given,
                                      const Selection& selection) {
  const std::int64_t revision = parsed.number("rev");
  if (revision != 0 && parsed.is_on("follow"))
    return refuse_usage("--rev selects one entry, so it excludes --follow");
  auto revisions = parsed.is_on("follow") ? nullptr : open_revisions(given);
  std::optional<DeletionFinder> deletions(selection);
  const Format format = format_of(parsed);
  // An array would never end, so as in kvctl watch, each entry is a document of its own.
  JsonList objects(std::cout, format == Format::kJson && parsed.is_on("follow") ? Format::kJsonl : format);
  std::uint64_t count = 0;
  const auto print = [&](const LogEntry& entry, const Effect& effect) {
    if (format == Format::kSimple) {
      if (count == 0 && is_for_people(std::cout)) std::cout << kEntryHeading << '\n';
      std::cout << entry_line(parsed, selection, entry, effect) << '\n';
    } else {
      objects.add(entry_line(parsed, selection, entry, effect));
    }
    ++count;
  };
  std::optional<std::uint64_t> tail;  // until the end of the log has been reached
  if (parsed.is_set("tail")) tail = static_cast<std::uint64_t>(parsed.number("tail"));
  std::deque<std::pair<raft::Entry, Effect>> last;
  const auto print_last = [&] {
    for (const auto& [raw, effect] : last) print(LogEntry(raw), effect);
    last.clear();
    tail.reset();
  };
  bool has_revision = false;
  // Usually the database knows what the wanted entries have deleted, and the earlier ones are not read. If
  // it does not, the log is read again from its beginning, and the output continues with that entry.
  const auto wanted_tail = selection.is_everything() && revision == 0 ? tail : std::nullopt;
  bool skips_earlier =
      (wanted_tail ? !parsed.is_on("follow") : revisions && selection.from() > raft::Index()) &&
      revision == 0;
  std::optional<raft::Index> unexplained;
  const auto visit = [&](const raft::Entry& raw) {
    if ((skips_earlier && unexplained) || (revision == 0 && raw.index > selection.to())) return;
    const LogEntry entry(raw);
    Effect effect = revisions ? revisions->find(entry) : Effect();
    if (skips_earlier && raw.index >= selection.from() && may_delete_unknown_keys(entry, effect)) {
      unexplained = raw.index;
      return;
    }
    effect.deleted = deletions->find(entry, effect);
    if (revision != 0 && effect.revision != revision) return;
    has_revision = true;
    if (raw.index < unexplained.value_or(raft::Index()) || !selection.contains(entry, effect)) return;
    if (!tail) return print(entry, effect);
    last.emplace_back(raw, std::move(effect));
    if (last.size() > *tail) last.pop_front();
  };
  const auto read_all = [&] { return read_entries(given, raft::Index(), visit); };
  Outcome<void> read = parsed.is_on("follow") ? follow(given, selection.from(), visit, print_last)
                       : revisions && !skips_earlier
                           ? read_all()
                           : read_entries(given, selection.from(), visit, wanted_tail);
  if (unexplained) {
    skips_earlier = false;
    revisions = open_revisions(given);
    deletions.emplace(selection);
    read = read_all();
  }
  print_last();
  if (read || count > 0) objects.finish();
  if (!read) return refuse(read.error());
  if (revision != 0 && !has_revision) {
    return refuse(kExitNo,
                  "no entry is known to have created revision " + std::to_string(revision) +
                      "; in an archive and in compacted history, select entries with --since and --until");
  }
  return count;
}

}  // namespace

Outcome<void> dump(const ParsedOptions& parsed) {
  TRY_ASSIGN(const Selection selection, Selection::make(parsed));
  TRY(print_selected(parsed, source_of(parsed.arguments().front(), parsed), selection));
  return {};
}

Outcome<void> grep(const ParsedOptions& parsed) {
  TRY_ASSIGN(const Selection selection, Selection::make(parsed, parsed.arguments()[0]));
  TRY_ASSIGN(const std::uint64_t count,
             print_selected(parsed, source_of(parsed.arguments()[1], parsed), selection));
  if (count == 0) return refuse(kExitNo, "");
  return {};
}

}  // namespace tools::kvwal
