#include "libraft/log/recover.h"

#include <leveldb/db.h>

#include <algorithm>
#include <optional>
#include <span>
#include <utility>

#include "libraft/disk/database.h"
#include "libraft/disk/log_format.h"
#include "libraft/disk/overlay_env.h"
#include "libraft/log/segment.h"

namespace raft {
namespace {

/// How much is read at once.
constexpr std::size_t kPieceBytes = 1U << 20U;
/// How often the log of a running member is read before an error is believed.
constexpr int kReadAttemptsMax = 10;

/// Collects the content of one database, except the entries themselves.
class RecordReader {
 public:
  /// `files` is null if the entries are not needed.
  explicit RecordReader(LogFiles* files) : files_(files) {}

  /// Reads a row or its deletion. `place` is that of the value.
  void read(std::string_view key, std::optional<std::string_view> value, RecordPart place) {
    if (key == kVersionKey) {
      version_ = value;
      return;
    }
    has_records_ = true;
    if (const auto index = parse_key_number(key, kEntryPrefix)) {
      if (files_ != nullptr) files_->add(Index(*index), {&place, value ? 1U : 0U});
    } else if (const auto sequence = parse_key_number(key, kStatePrefix)) {
      if (*sequence == kProgressSequence) {
        progress_ = value.value_or("");
      } else if (value && (!state_ || *sequence >= state_->first)) {
        state_ = {*sequence, std::string(*value)};
      }
    } else {
      unknown_key_ = true;
    }
  }

  [[nodiscard]] bool has_records() const { return has_records_; }
  [[nodiscard]] bool empty() const { return !has_records_ && !version_; }
  /// The sequence number and the bytes of the newest state record.
  [[nodiscard]] const std::optional<std::pair<std::uint64_t, std::string>>& state() const { return state_; }
  /// The bytes of the newest StoredProgress; empty if there is none.
  [[nodiscard]] const std::string& progress() const { return progress_; }

  /// Verifies the keys, and returns the format version. `where` is the path of the database or its file.
  [[nodiscard]] Result<std::uint8_t> version(const std::string& where) const {
    if (!version_) return fail(ErrorCode::kCorruption, where, "has no format version");
    const auto found = static_cast<std::uint8_t>(version_->size() == 1 ? version_->front() : 0);
    if (found != kLogFormat && found != kSegmentedFormat) {
      const std::string which =
          version_->size() == 1 ? "format version " + std::to_string(found) : "an unknown format version";
      return fail(ErrorCode::kMismatch, where,
                  "has " + which + "; this version reads formats up to " + std::to_string(kSegmentedFormat));
    }
    if (unknown_key_) return fail(ErrorCode::kCorruption, where, "contains an unknown key");
    return found;
  }

 private:
  LogFiles* const files_;
  bool has_records_ = false;
  bool unknown_key_ = false;
  std::optional<std::string> version_;
  std::string progress_;
  std::optional<std::pair<std::uint64_t, std::string>> state_;
};

/// A member can replace its state by one that ends in a later term than it has seen (libkv/member/resync.cc).
/// It then enters this term without a vote. This is safe: it cannot have voted in it, because a vote is
/// stored together with its term.
void enter_term_of_base(StateRecord& record) {
  if (record.hard_state.term < record.base.term) record.hard_state = {record.base.term, std::nullopt};
}

std::unexpected<Error> damaged_entry(Index index, std::string what) {
  return fail(ErrorCode::kCorruption, describe_entry(index), std::move(what));
}

/// Verifies that `record` continues `log`, whose last entry has this `hash`.
Result<void> verify_next(const LogState& log, std::uint64_t hash, const EntryRecord& record) {
  const Index index = record.entry.index;
  if (index != log.last.next())
    return damaged_entry(log.last.next(),
                         "is missing; the next entry found is " + std::to_string(index.value()));
  if (record.previous_hash != hash) return damaged_entry(index, "does not follow the previous entry");
  if (record.entry.term < (log.runs.empty() ? log.base.term : log.runs.back().term))
    return damaged_entry(index, "has a lower term than the previous entry");
  return {};
}

/// Verifies that `log`, whose last entry has this `hash`, ends as `record` says.
Result<void> verify_end(const LogState& log, std::uint64_t hash, const StateRecord& record) {
  if (log.last > record.last)
    return damaged_entry(record.last.next(),
                         "exists, but the log ends before it according to the state record");
  if (log.last < record.last) {
    return damaged_entry(log.last.next(), "is missing; according to the state record, the last entry is " +
                                              std::to_string(record.last.value()));
  }
  if (hash != record.last_hash) return damaged_entry(log.last, "does not match the state record");
  if (log.commit <= log.last) return {};
  return damaged_entry(log.last,
                       "is the last one, but the commit index is " + std::to_string(log.commit.value()));
}

/// Returns the entry with which `end` begins, as verify_log() describes it. Returns nothing if older segments
/// than those in `files` are needed.
Result<std::optional<Index>> beginning_of(const LogEnd& end, const LogFiles& files,
                                          const StateRecord& state) {
  const Index oldest = state.base.index.next();
  if (state.last < oldest) return oldest;
  const auto available = files.find(oldest);
  const Index counted = state.last.next() - std::min<std::uint64_t>(end.count, state.last.next() - oldest);
  Index first = std::min(std::max(end.from, counted), state.last);
  if (!available || *available > first) return std::nullopt;
  ASSIGN_OR_RETURN(const auto wanted, files.read(first, first, 0));
  for (const std::uint64_t time = wanted.front().entry.time; time != 0 && first > oldest;
       first = first.previous()) {
    if (first == *available) return std::nullopt;
    ASSIGN_OR_RETURN(const auto before, files.read(first.previous(), first.previous(), 0));
    if (before.front().entry.time != time) break;
  }
  return first;
}

/// Verifies the hash chain from the entry `first` to the last one.
Result<RecoveredLog> verify_entries(const LogFiles& files, const StateRecord& state, Index first,
                                    const EntryVisitor& visit) {
  RecoveredLog log = log_without_entries(state);
  std::uint64_t hash = state.base_hash;
  if (first > state.base.index.next()) {
    ASSIGN_OR_RETURN(const auto records, files.read(first, first, 0));
    hash = records.front().previous_hash;
    log.state.last = first.previous();
  }
  while (const auto next = files.find(log.state.last.next())) {
    ASSIGN_OR_RETURN(const auto records, files.read(*next, Index(kCountMax), kPieceBytes));
    for (const EntryRecord& record : records) {
      RETURN_IF_ERROR(verify_next(log.state, hash, record));
      RETURN_IF_ERROR(note_entry(log, record.entry));
      hash = record.hash;
      if (visit) visit(record.entry);
    }
  }
  RETURN_IF_ERROR(verify_end(log.state, hash, state));
  return log;
}

/// Reads the databases of a log, oldest first.
class LogLoader {
 public:
  LogLoader(leveldb::Env& env, std::string path) : env_(env), path_(std::move(path)) {
    log_.files = std::make_unique<LogFiles>();
  }

  /// Reads only the newest `segments`. Returns nothing if these are not all, and do not have the `end`.
  Result<std::optional<LoadedLog>> load(const EntryVisitor& visit, const LogEnd& end, std::size_t segments) {
    ASSIGN_OR_RETURN(const auto found, read_segment_list(env_, path_));
    log_.has_segments = found.has_value();
    const SegmentList list = found.value_or(SegmentList{.numbers = {kRootSegment}});
    const bool reads_all = segments >= list.numbers.size();
    const auto numbers = std::span(list.numbers).last(std::min(segments, list.numbers.size()));
    RETURN_IF_ERROR(read_root(numbers.front() == kRootSegment));
    if (log_.recovered.is_new) return std::move(log_);
    for (const std::uint64_t number : numbers) {
      if (number != kRootSegment) RETURN_IF_ERROR(read_segment(number));
    }
    if (!state_ && !reads_all) return std::nullopt;
    const std::uint64_t sequence = state_ ? state_->first : 0;
    if (sequence < list.sequence) {
      return fail(ErrorCode::kCorruption, segment_path(path_, list.numbers.back()),
                  "the log ends with change " + std::to_string(sequence) +
                      ", but according to SEGMENTS, change " + std::to_string(list.sequence) +
                      " was already written");
    }
    if (!state_) return fail(ErrorCode::kCorruption, path_, "has no state record");
    ASSIGN_OR_RETURN(StateRecord state, decode_state(state_->first, state_->second));
    enter_term_of_base(state);
    std::optional<Index> first;
    if (end != LogEnd()) {
      ASSIGN_OR_RETURN(first, beginning_of(end, *log_.files, state));
    }
    if (!first && !reads_all) return std::nullopt;
    ASSIGN_OR_RETURN(log_.recovered,
                     verify_entries(*log_.files, state, first.value_or(state.base.index.next()), visit));
    log_.recovered.truncated_files = std::move(truncated_);
    log_.recovered.state.stored = decode_stored_progress(progress_);
    return std::move(log_);
  }

 private:
  /// Unless the root database `is_listed`, only its version matters.
  Result<void> read_root(bool is_listed) {
    auto root = ReadOnlyDatabase::open(env_, path_, LogRecoveryMode::kTolerateTornTail);
    if (!root && root.error().code == ErrorCode::kNotFound) {
      if (log_.has_segments) return fail(ErrorCode::kCorruption, path_, "CURRENT is missing");
      return fail(ErrorCode::kNotFound, path_, "contains no Raft log");
    }
    ASSIGN_OR_RETURN(log_.root, std::move(root));
    truncated_ = log_.root->truncated_files();
    log_.files->use_root(&log_.root->database());
    if (is_listed) log_.files->begin_file(kRootSegment, nullptr);
    RecordReader reader(is_listed ? log_.files.get() : nullptr);
    const std::unique_ptr<leveldb::Iterator> row(log_.root->database().NewIterator(read_options()));
    for (row->SeekToFirst(); row->Valid(); row->Next()) {
      reader.read(as_view(row->key()), as_view(row->value()), {});
    }
    // LevelDB's errors do not name the damaged table.
    if (row->status().IsCorruption()) RETURN_IF_ERROR(log_.root->verify());
    RETURN_IF_ERROR(to_result(row->status(), path_));
    log_.recovered.is_new = reader.empty() && !log_.has_segments;
    if (reader.empty()) return {};
    ASSIGN_OR_RETURN(const std::uint8_t version, reader.version(path_));
    log_.root_is_marked = version == kSegmentedFormat;
    log_.root_has_records = reader.has_records();
    if (log_.root_is_marked && !log_.has_segments)
      return fail(ErrorCode::kCorruption, path_, "SEGMENTS is missing");
    if (is_listed) state_ = reader.state();
    return {};
  }

  Result<void> read_segment(std::uint64_t number) {
    ASSIGN_OR_RETURN(const std::string file, segment_log_file(env_, path_, number));
    ASSIGN_OR_RETURN(LogFiles::Content content, open_for_reading(env_, file));
    log_.files->begin_file(number, std::move(content));
    if (std::uint64_t size = 0; env_.GetFileSize(file, &size).ok() && size > bytes_.capacity())
      bytes_.reserve(2 * std::min(size, Segment::kBytesMax));  // also for a larger one that may follow
    RETURN_IF_ERROR(to_result(read_log_file(env_, file, bytes_), file));
    if (bytes_.size() > LogFiles::kFileBytesMax)
      return fail(ErrorCode::kCorruption, file, "is larger than 4 GiB, the maximum size of a log file");
    RecordReader reader(log_.files.get());
    bool valid = true;
    const LogTail tail =
        read_log_tail(bytes_, RecordEnd::kNeverZero, [&](std::string_view record, std::uint64_t begin) {
          valid = valid && read_write_batch(record, [&](std::string_view key, auto value) {
                    const auto from = static_cast<std::uint64_t>(value.value_or(key).data() - record.data());
                    const std::size_t size = std::max<std::size_t>(value.value_or(key).size(), 1);
                    reader.read(key, value, record_part(begin, from, from + size));
                  });
        });
    if (!valid) return fail(ErrorCode::kCorruption, file, "contains a record that is not a batch of changes");
    if (is_truncated_segment(bytes_, tail)) {
      return fail(
          ErrorCode::kCorruption, file,
          "was truncated after it had been written, and may have lost acknowledged entries after byte " +
              std::to_string(tail.valid_bytes));
    }
    // Each write is synced before the next one begins, so only the very last one can be incomplete.
    if (torn_ && reader.has_records()) return fail(*torn_);
    if (tail.damaged_at) {
      if (!tail.torn) return fail(damaged_log_file(file, *tail.damaged_at));
      // A flipped bit in the zeros at the end is no write, so later segments may have entries.
      const auto rest = std::string_view(bytes_).substr(tail.valid_bytes);
      if (std::ranges::count(rest, '\0') + 1 < std::ssize(rest))
        torn_ = damaged_log_file(file, *tail.damaged_at);
      truncated_.push_back({file, tail.valid_bytes, tail.used_bytes - tail.valid_bytes});
    }
    // The version is durable before a segment is listed, so no crash leaves its file empty.
    if (tail.used_bytes == 0) {
      return fail(ErrorCode::kCorruption, file,
                  "was emptied after it had been written, and may have contained acknowledged entries");
    }
    RETURN_IF_ERROR(reader.version(file));
    if (!reader.state()) return {};
    state_ = reader.state();
    progress_ = reader.progress();
    log_.last_written = number;
    return {};
  }

  leveldb::Env& env_;
  const std::string path_;
  LoadedLog log_;
  std::optional<std::pair<std::uint64_t, std::string>> state_;  // as in RecordReader
  std::string progress_;                                        // of the segment that has state_
  std::vector<TruncatedFile> truncated_;
  std::optional<Error> torn_;  // the error if a write follows
  std::string bytes_;
};

/// Doubles the number of segments until they are enough, so it reads at most four times as many as it needs.
Result<LoadedLog> load_end(leveldb::Env& env, const std::string& path, const EntryVisitor& visit,
                           const LogEnd& end) {
  for (std::size_t segments = end == LogEnd() ? SIZE_MAX : 1;; segments *= 2) {
    auto log = LogLoader(env, path).load(visit, end, segments);
    if (log && *log) return std::move(**log);
    if (log) continue;
    // Add the path of the log to an error that only names an entry or a record.
    if (!log.error().where.starts_with(path)) log.error().where.insert(0, path + ": ");
    return fail(std::move(log.error()));
  }
}

}  // namespace

RecoveredLog log_without_entries(const StateRecord& record) {
  return {.state = {.hard_state = record.hard_state,
                    .base = record.base,
                    .last = record.base.index,
                    .commit = std::max(record.base.index, record.commit.value_or(Index()))},
          .record = record};
}

Result<void> note_entry(RecoveredLog& log, const Entry& entry) {
  LogState& state = log.state;
  ++log.entries;
  state.last = entry.index;
  state.payload_bytes += entry.bytes().size();
  state.newest_time = entry.time;
  if (const Term previous = state.runs.empty() ? state.base.term : state.runs.back().term;
      entry.term != previous)
    state.term_starts.push_back({entry.index, entry.term, previous, entry.time});
  if (state.runs.empty() || state.runs.back().term != entry.term)
    state.runs.push_back({entry.index, entry.term});
  if (entry.type != EntryType::kConfiguration) return {};
  auto members = decode_membership(entry.bytes());
  if (!members) return fail(members.error().code, describe_entry(entry.index), members.error().text());
  state.configurations.push_back({entry.index, std::move(*members)});
  return {};
}

Result<LoadedLog> load_log(leveldb::Env& env, const std::string& path, const EntryVisitor& visit) {
  return load_end(env, path, visit, {});
}

Result<RecoveredLog> verify_log(leveldb::Env& env, const std::string& path, const EntryVisitor& visit,
                                const LogEnd& end) {
  Index next;  // entries before this one have been visited
  std::string last_error;
  for (int attempt = 1;; ++attempt) {
    OverlayEnv overlay(&env);
    RETURN_IF_ERROR(pin_log(overlay, path));
    const auto visit_once = [&](const Entry& entry) {
      if (entry.index < next || !visit) return;
      next = entry.index.next();
      visit(entry);
    };
    // The log may have grown since the last attempt, and no entry may be skipped.
    auto log =
        load_end(overlay, path, visit_once, next == Index() || end == LogEnd() ? end : LogEnd{.from = next});
    if (log) return std::move(log->recovered);
    // A running member may have changed its segments while they were pinned. Damage stays where it is.
    const bool is_same = std::exchange(last_error, log.error().text()) == log.error().text();
    if (log.error().code != ErrorCode::kCorruption || is_same || attempt == kReadAttemptsMax)
      return fail(std::move(log.error()));
  }
}

Result<void> verify_log_reaches(leveldb::Env& env, const std::string& path, Index applied) {
  ASSIGN_OR_RETURN(const RecoveredLog log, verify_log(env, path));
  if (log.state.last >= applied || log.is_new) return {};
  return fail(ErrorCode::kCorruption, path,
              "ends with entry " + std::to_string(log.state.last.value()) + ", before the last applied one");
}

}  // namespace raft
