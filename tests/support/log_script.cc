#include "tests/support/log_script.h"

#include <leveldb/write_batch.h>

#include <algorithm>
#include <utility>

#include "libraft/base/random.h"
#include "libraft/disk/database.h"
#include "libraft/log/recover.h"
#include "libraft/log/segment.h"

namespace raft::testing {
namespace {

/// Creates random steps. Keeps a model of the resulting log, so that every step is valid.
class ScriptWriter {
 public:
  ScriptWriter(std::uint64_t seed, std::size_t payload_bytes_max)
      : random_(seed), payload_bytes_max_(payload_bytes_max) {}

  Step next() {
    Step step = choose();
    model_.apply(step);
    return step;
  }

 private:
  Step choose() {
    switch (random_.below(10)) {
      case 0:
        return truncation();
      case 1:
        return replacement();
      case 2:
        ++term_;
        return LogBatch{.hard_state = HardState{Term(term_), NodeId(1 + random_.below(3))}};
      case 3:
        return random_.below(3) > 0 ? Step(LogBatch{.entries = entries_from(model_.last().next())})
                                    : install();
      case 4:
        return LogBatch{.entries = entries_from(model_.last().next()),
                        .commit = model_.commit + random_.below(model_.last() - model_.commit + 1)};
      default:
        return LogBatch{.entries = entries_from(model_.last().next())};
    }
  }

  Step truncation() {
    if (model_.entries.size() < 4) return LogBatch{.hard_state = HardState{Term(term_), std::nullopt}};
    auto found = model_.entries.begin();
    std::advance(found, random_.below(model_.entries.size() - 1));
    return EntryId{found->first, found->second.term};
  }

  /// A snapshot from another member replaces the log.
  Step install() { return EntryId{model_.last() + 1 + random_.below(5), Term(term_)}; }

  Step replacement() {
    const std::uint64_t uncommitted = model_.last() - model_.commit;
    if (uncommitted == 0) return LogBatch{.entries = entries_from(model_.last().next())};
    ++term_;
    return LogBatch{.hard_state = HardState{Term(term_), std::nullopt},
                    .entries = entries_from(model_.last() - random_.below(uncommitted))};
  }

  std::vector<Entry> entries_from(Index first) {
    std::vector<Entry> entries;
    const std::uint64_t count = 1 + random_.below(4);
    for (std::uint64_t i = 0; i < count; ++i) {
      std::string payload(random_.below(payload_bytes_max_), '\0');
      for (std::size_t at = 0; at < payload.size(); at += 1 + random_.below(700)) payload[at] = 'x';
      entries.push_back(entry((first + i).value(), term_, std::move(payload)));
      if (term_ > 1) entries.back().time = term_ * 1000;
    }
    return entries;
  }

  Random random_;
  const std::size_t payload_bytes_max_;
  std::uint64_t term_ = 1;
  Model model_;
};

std::string mismatch(const std::string& what, std::uint64_t found, std::uint64_t expected) {
  return what + " is " + std::to_string(found) + ", not " + std::to_string(expected);
}

std::string entry_difference(const Entry& found, const Entry& expected) {
  const std::string place = "entry " + std::to_string(expected.index.value());
  if (found.index != expected.index) return mismatch(place, found.index.value(), expected.index.value());
  if (found.term != expected.term)
    return mismatch(place + " term", found.term.value(), expected.term.value());
  if (found.type != expected.type) return place + " has another type";
  if (found.time != expected.time) return mismatch(place + " time", found.time, expected.time);
  if (found.bytes() != expected.bytes()) return place + " has another payload";
  return {};
}

std::string runs_difference(const LogState& state, const Model& model) {
  std::vector<TermRun> runs;
  for (const auto& [index, entry] : model.entries) {
    const Term before = runs.empty() ? model.base.term : runs.back().term;
    if (runs.empty() || entry.term != before) runs.push_back({index, entry.term});
  }
  return runs == state.runs ? "" : "the runs of terms differ";
}

}  // namespace

Entry entry(std::uint64_t index, std::uint64_t term, std::string payload, EntryType type) {
  SharedBytes bytes;
  if (!payload.empty()) bytes = std::make_shared<const std::string>(std::move(payload));
  return {Index(index), Term(term), type, std::move(bytes)};
}

void Model::apply(const Step& step) {
  if (const auto* new_base = std::get_if<EntryId>(&step)) {
    const auto found = entries.find(new_base->index);
    const bool kept = found != entries.end() && found->second.term == new_base->term;
    entries.erase(entries.begin(), kept ? std::next(found) : entries.end());
    base = *new_base;
    commit = std::max(commit, base.index);
    if (hard_state.term < base.term) hard_state = {base.term, std::nullopt};
    return;
  }
  const auto& batch = std::get<LogBatch>(step);
  if (batch.hard_state) hard_state = *batch.hard_state;
  if (batch.commit) commit = *batch.commit;
  if (batch.entries.empty()) return;
  entries.erase(entries.lower_bound(batch.entries.front().index), entries.end());
  for (const Entry& added : batch.entries) entries[added.index] = added;
}

std::string difference(const LogStore& store, const Model& model) {
  const LogState& state = store.initial_state();
  if (state.hard_state != model.hard_state) return "the hard state differs";
  if (state.base != model.base) return mismatch("base", state.base.index.value(), model.base.index.value());
  if (state.last != model.last()) return mismatch("last", state.last.value(), model.last().value());
  if (state.commit != model.commit) return mismatch("commit", state.commit.value(), model.commit.value());
  if (auto runs = runs_difference(state, model); !runs.empty()) return runs;
  if (model.entries.empty()) return {};
  const auto read = store.read(model.entries.begin()->first, model.last(), SIZE_MAX);
  if (!read) return read.error().text();
  if (read->size() != model.entries.size()) return mismatch("count", read->size(), model.entries.size());
  auto expected = model.entries.begin();
  for (const Entry& found : *read) {
    if (auto differs = entry_difference(found, (expected++)->second); !differs.empty()) return differs;
  }
  return {};
}

leveldb::Status LogOnDisk::DirectoryRemovals::RemoveDir(const std::string& path) {
  leveldb::Status status = target()->RemoveDir(path);
  failed = failed || !status.ok();
  return status;
}

/// Writes the rows of the section "A log without segments" in libraft/log/FORMAT.md.
class SingleDatabaseLog {
 public:
  Result<void> open(leveldb::Env& env) {
    const auto found =
        verify_log(env, kLogPath, [this](const Entry& one) { model_.entries[one.index] = one; });
    if (!found && found.error().code != ErrorCode::kNotFound) return fail(found.error());
    RETURN_IF_ERROR(to_result(env.CreateDir(kLogPath), kLogPath));
    RETURN_IF_ERROR(reopen(env));
    if (!found || found->is_new) {
      RETURN_IF_ERROR(run(LogBatch()));
      return reopen(env);  // moves the first rows to a table
    }
    state_ = found->record;
    model_.hard_state = found->state.hard_state;
    model_.base = found->state.base;
    model_.commit = found->state.commit;
    records_ = encode_entries();
    return {};
  }

  Result<void> run(const Step& step) {
    if (const auto* const base = std::get_if<EntryId>(&step)) {
      const auto kept = model_.entries.find(base->index);
      const bool is_kept = kept != model_.entries.end() && kept->second.term == base->term;
      state_.base_hash = is_kept ? decode_entry(base->index, records_.at(base->index))->hash : 0;
    }
    model_.apply(step);
    leveldb::WriteBatch rows;
    if (state_.sequence == 0)
      rows.Put(std::string(kVersionKey), std::string(1, static_cast<char>(kLogFormat)));
    if (state_.sequence > 0) rows.Delete(state_key(state_.sequence));
    const auto before = std::exchange(records_, encode_entries());
    for (const auto& [index, record] : before) {
      if (!records_.contains(index)) rows.Delete(entry_key(index));
    }
    for (const auto& [index, record] : records_) {
      if (!before.contains(index) || before.at(index) != record) rows.Put(entry_key(index), record);
    }
    ++state_.sequence;
    state_.hard_state = model_.hard_state;
    state_.base = model_.base;
    state_.last = model_.last();
    state_.commit = std::min(model_.commit, state_.last);
    std::string record;
    encode_state(state_, record);
    rows.Put(state_key(state_.sequence), record);
    return write_synced(*database_, rows, kLogPath);
  }

 private:
  Result<void> reopen(leveldb::Env& env) {
    database_.reset();
    leveldb::Options options = database_options(&env);
    options.write_buffer_size = 256U << 10U;  // so that there are several tables and log files
    ASSIGN_OR_RETURN(database_, open_database(options, kLogPath, LogRecoveryMode::kTolerateTornTail));
    return {};
  }

  std::map<Index, std::string> encode_entries() {
    std::map<Index, std::string> records;
    state_.last_hash = state_.base_hash;
    for (const auto& [index, one] : model_.entries)
      state_.last_hash = encode_entry(one, state_.last_hash, records[index]);
    return records;
  }

  std::unique_ptr<leveldb::DB> database_;
  Model model_;
  StateRecord state_;
  std::map<Index, std::string> records_;
};

LogOnDisk::LogOnDisk(FaultEnv& disk, std::size_t file_bytes) : disk_(disk), file_bytes_(file_bytes) {}

LogOnDisk::~LogOnDisk() {
  close();
}

Result<void> LogOnDisk::open_as_older_release() {
  close();
  env_ = std::make_unique<FailStopEnv>(&directories_);
  older_ = std::make_unique<SingleDatabaseLog>();
  auto opened = older_->open(*env_);
  disk_.run_background();
  if (!opened) older_.reset();
  return opened;
}

Result<void> LogOnDisk::open() {
  close();
  env_ = std::make_unique<FailStopEnv>(&directories_);
  auto opened = open_log_store({.env = env_.get(), .path = kLogPath, .file_bytes = file_bytes_});
  if (!opened) return fail(std::move(opened.error()));
  store_ = std::move(*opened);
  return {};
}

void LogOnDisk::close() {
  disk_.run_background();
  store_.reset();
  older_.reset();
  failed_before_ = failed();
  env_.reset();
}

Result<void> LogOnDisk::run(const Step& step) {
  const auto* const base = std::get_if<EntryId>(&step);
  auto done = older_ != nullptr ? older_->run(step)
              : base != nullptr ? store_->truncate_prefix(*base)
                                : store_->append(std::get<LogBatch>(step));
  disk_.run_background();
  return done;
}

std::vector<Step> make_script(std::uint64_t seed, int steps, std::size_t payload_bytes_max) {
  ScriptWriter writer(seed, payload_bytes_max);
  std::vector<Step> script;
  for (int i = 0; i < steps; ++i) script.push_back(writer.next());
  return script;
}

}  // namespace raft::testing
