#include "libraft/log/recover.h"

#include <leveldb/db.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "libraft/disk/database.h"
#include "libraft/disk/file_names.h"
#include "libraft/disk/log_file_writer.h"
#include "libraft/disk/log_tail.h"
#include "libraft/disk/overlay_env.h"
#include "libraft/disk/read_only.h"
#include "libraft/disk/write_batch.h"
#include "libraft/log/old_log.h"

namespace raft {
namespace {

/// How much is read or written at once.
constexpr std::size_t kPieceBytes = 1U << 20U;

/// Collects the content of log files, except the entries themselves.
class RecordReader {
 public:
  explicit RecordReader(LogFiles& files) : files_(files) {}

  /// Reads a record that begins at `begin` of the newest file. Returns false if it is not a batch of changes.
  bool read(std::string_view record, std::uint64_t begin) {
    next_sequence_ = std::max(next_sequence_, next_sequence_of(record));
    return read_write_batch(record, [&](std::string_view key, std::optional<std::string_view> value) {
      empty_ = false;
      if (const auto index = parse_key_number(key, kEntryPrefix)) {
        if (!value) return files_.remove_from(Index(*index));
        const auto from = static_cast<std::uint64_t>(value->data() - record.data());
        const RecordPart place = record_part(begin, from, from + std::max<std::size_t>(value->size(), 1));
        files_.add(Index(*index), {&place, 1});
      } else if (const auto sequence = parse_key_number(key, kStatePrefix)) {
        // Each batch deletes the previous state record, but LevelDB 1.23 can make it reappear
        // (libraft/disk/README.md#f5).
        if (value && *sequence >= state_.first) state_ = {*sequence, std::string(*value)};
      } else if (key == kVersionKey) {
        version_ = value;
      } else {
        unknown_key_ = true;
      }
    });
  }

  [[nodiscard]] bool empty() const { return empty_; }
  [[nodiscard]] std::uint64_t next_sequence() const { return next_sequence_; }

  /// Returns the newest state record.
  [[nodiscard]] Result<StateRecord> state() const {
    RETURN_IF_ERROR(check_version());
    if (unknown_key_) return fail(ErrorCode::kCorruption, "log", "contains an unknown key");
    if (state_.second.empty()) return fail(ErrorCode::kCorruption, "state records", "all are missing");
    return decode_state(state_.first, state_.second);
  }

 private:
  [[nodiscard]] Result<void> check_version() const {
    if (!version_) return fail(ErrorCode::kCorruption, "format version", "is missing");
    if (version_->size() == 1 && static_cast<std::uint8_t>(version_->front()) == kLogFormat) return {};
    const std::string found =
        version_->size() == 1 ? std::to_string(static_cast<std::uint8_t>(version_->front())) : "unreadable";
    return fail(ErrorCode::kMismatch, "format version",
                found + " is not supported; this version reads format " + std::to_string(kLogFormat));
  }

  LogFiles& files_;
  bool empty_ = true;
  bool unknown_key_ = false;
  std::optional<std::string> version_;
  std::pair<std::uint64_t, std::string> state_;  // sequence number and record
  std::uint64_t next_sequence_ = 1;
};

/// A member can replace its state by one that ends in a later term than it has seen (libkv/member/resync.cc).
/// It then enters this term without a vote. This is safe: it cannot have voted in it, because a vote is
/// stored together with its term.
void enter_term_of_base(StateRecord& record) {
  if (record.hard_state.term < record.base.term) record.hard_state = {record.base.term, std::nullopt};
}

/// Verifies the hash chain from the base to the last entry.
class ChainVerifier {
 public:
  explicit ChainVerifier(const StateRecord& record) : hash_(record.base_hash) {
    found_.record = record;
    found_.state.hard_state = record.hard_state;
    found_.state.base = record.base;
    found_.state.last = record.base.index;
  }

  Result<void> verify_next(const EntryRecord& record) {
    const Index expected = found_.state.last.next();
    if (record.entry.index != expected) {
      return fail(ErrorCode::kCorruption, describe_entry(expected),
                  "is missing; the next entry found is " + std::to_string(record.entry.index.value()));
    }
    if (record.previous_hash != hash_) {
      return fail(ErrorCode::kCorruption, describe_entry(expected), "does not follow the previous entry");
    }
    RETURN_IF_ERROR(check_term(record.entry));
    RETURN_IF_ERROR(add_configuration(record.entry));
    found_.state.last = expected;
    hash_ = record.hash;
    ++found_.entries;
    found_.state.payload_bytes += record.entry.bytes().size();
    found_.state.newest_time = record.entry.time;
    return {};
  }

  [[nodiscard]] Index next() const { return found_.state.last.next(); }

  Result<RecoveredLog> finish() {
    const Index last = found_.state.last;
    const Index expected = found_.record.last;
    if (last > expected) {
      return fail(ErrorCode::kCorruption, describe_entry(expected.next()),
                  "exists, but the log ends before it according to the state record");
    }
    if (last < expected) {
      return fail(
          ErrorCode::kCorruption, describe_entry(last.next()),
          "is missing; according to the state record, the last entry is " + std::to_string(expected.value()));
    }
    if (hash_ != found_.record.last_hash) {
      return fail(ErrorCode::kCorruption, describe_entry(last), "does not match the state record");
    }
    found_.state.commit = std::max(found_.state.base.index, found_.record.commit.value_or(Index()));
    if (found_.state.commit > last) {
      return fail(ErrorCode::kCorruption, describe_entry(last),
                  "is the last one, but the commit index is " + std::to_string(found_.state.commit.value()));
    }
    return std::move(found_);
  }

 private:
  static std::string describe_entry(Index index) { return "entry " + std::to_string(index.value()); }

  Result<void> check_term(const Entry& entry) {
    auto& runs = found_.state.runs;
    const Term before = runs.empty() ? found_.state.base.term : runs.back().term;
    if (entry.term < before) {
      return fail(ErrorCode::kCorruption, describe_entry(entry.index),
                  "has a lower term than the previous entry");
    }
    if (runs.empty() || entry.term != before) runs.push_back({entry.index, entry.term});
    return {};
  }

  Result<void> add_configuration(const Entry& entry) {
    if (entry.type != EntryType::kConfiguration) return {};
    auto members = decode_membership(entry.bytes());
    if (!members) return fail(members.error().code, describe_entry(entry.index), members.error().text());
    found_.state.configurations.push_back({entry.index, std::move(*members)});
    return {};
  }

  RecoveredLog found_;
  std::uint64_t hash_;
};

/// Verifies all entries after the base.
Result<RecoveredLog> verify_entries(const LogFiles& files, const StateRecord& state,
                                    const EntryVisitor& visit) {
  ChainVerifier verifier(state);
  while (const auto next = files.find(verifier.next())) {
    ASSIGN_OR_RETURN(const std::vector<EntryRecord> records,
                     files.read(*next, Index(kCountMax), kPieceBytes));
    for (const EntryRecord& record : records) {
      RETURN_IF_ERROR(verifier.verify_next(record));
      if (visit) visit(record.entry);
    }
  }
  return verifier.finish();
}

/// Reads the log files, and verifies their content.
Result<LoadedLog> load_files(leveldb::Env& env, const LogFileList& list, const EntryVisitor& visit) {
  LoadedLog log;
  log.files = std::make_unique<LogFiles>();
  RecordReader reader(*log.files);
  for (const auto& [number, path] : list.files) {
    leveldb::RandomAccessFile* opened = nullptr;
    RETURN_IF_ERROR(to_result(env.NewRandomAccessFile(path, &opened), path));
    log.files->begin_file(number, LogFiles::Content(opened));
    RETURN_IF_ERROR(to_result(leveldb::ReadFileToString(&env, path, &log.newest_records), path));
    if (log.newest_records.size() > LogFiles::kFileBytesMax)
      return fail(ErrorCode::kCorruption, path, "is larger than 4 GiB, the maximum size of a log file");
    bool valid = true;
    const LogTail tail = read_log_tail(
        log.newest_records, RecordEnd::kNeverZero,
        [&](std::string_view record, std::uint64_t begin) { valid = valid && reader.read(record, begin); });
    if (!valid) return fail(ErrorCode::kCorruption, path, "contains a record that is not a batch of changes");
    log.newest_records.resize(tail.valid_bytes);
  }
  log.next_sequence = reader.next_sequence();
  if (log.next_sequence <= list.manifest.last_sequence) {
    return fail(ErrorCode::kCorruption, list.files.back().path,
                "ends with change " + std::to_string(log.next_sequence - 1) +
                    ", but according to the MANIFEST, change " + std::to_string(list.manifest.last_sequence) +
                    " was already written");
  }
  if (reader.empty()) {
    log.recovered.is_new = true;
    return log;
  }
  ASSIGN_OR_RETURN(StateRecord state, reader.state());
  enter_term_of_base(state);
  ASSIGN_OR_RETURN(log.recovered, verify_entries(*log.files, state, visit));
  return log;
}

/// Adds the path of the log to an error that only names an entry or a record.
std::unexpected<Error> fail_with_path(const std::string& path, Error error) {
  const bool has_path = error.where.starts_with(path);
  return fail(error.code, has_path ? error.where : path + ": " + error.where, std::move(error.what));
}

}  // namespace

Result<void> verify_files(leveldb::Env& env, const std::string& path, const LogFileList& files) {
  auto log = load_files(env, files, {});
  return log ? Result<void>() : fail_with_path(path, std::move(log.error()));
}

Result<LoadedLog> load_log(leveldb::Env& env, const std::string& path, const EntryVisitor& visit) {
  OverlayEnv overlay(&env);
  const leveldb::Status pinned = overlay.pin(path);
  if (!pinned.IsNotFound()) RETURN_IF_ERROR(to_result(pinned, path));
  ASSIGN_OR_RETURN(auto truncated, repair_logs(overlay, path, LogRecoveryMode::kTolerateTornTail));
  if (!database_exists(overlay, path)) return fail(ErrorCode::kNotFound, path, "contains no Raft log");
  RETURN_IF_ERROR(convert_old_log(overlay, path, [](const LogFileList&) { return Result<void>(); }));
  ASSIGN_OR_RETURN(const LogFileList list, list_log_files(overlay, path));
  auto log = load_files(overlay, list, visit);
  if (!log) return fail_with_path(path, std::move(log.error()));
  log->recovered.truncated_files = std::move(truncated);
  ASSIGN_OR_RETURN(log->next_file, next_file_number(overlay, path, list.manifest));
  return log;
}

Result<RecoveredLog> verify_log(leveldb::Env& env, const std::string& path, const EntryVisitor& visit) {
  ASSIGN_OR_RETURN(LoadedLog log, load_log(env, path, visit));
  return std::move(log.recovered);
}

}  // namespace raft
