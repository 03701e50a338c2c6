#include "libraft/disk/repair.h"

#include <leveldb/env.h>

#include <algorithm>

#include "libraft/base/bytes.h"
#include "libraft/disk/database.h"
#include "libraft/disk/file_names.h"
#include "libraft/disk/log_format.h"
#include "libraft/disk/table_writer.h"

namespace raft {
namespace {

/// Leaves out the sequence number and the type that follow a key in a table.
std::string read_key(ByteReader& reader) {
  constexpr std::size_t kSuffixBytes = 8;
  const std::string_view key = reader.bytes();
  return std::string(key.substr(0, key.size() - std::min(key.size(), kSuffixBytes)));
}

void read_deleted_file(ByteReader& reader, Manifest& manifest) {
  (void)reader.varint();
  const std::uint64_t number = reader.varint();
  manifest.tables.erase(number);
  manifest.replaced.insert(number);
}

/// A table that moves to another level is deleted and added again in the same record.
void read_new_file(ByteReader& reader, Manifest& manifest) {
  const std::uint64_t level = reader.varint();
  const std::uint64_t number = reader.varint();
  manifest.tables[number] = {
      .level = level, .bytes = reader.varint(), .first_key = read_key(reader), .last_key = read_key(reader)};
  manifest.replaced.erase(number);
}

/// Returns a name of the form NUMBER.dbtmp, which LevelDB treats as a temporary file and removes if it is
/// left behind.
std::string temporary_name(const std::string& path) {
  const std::size_t name = path.find_last_of('/') + 1;
  std::string digits = path.substr(name);
  std::erase_if(digits, [](char c) { return c < '0' || c > '9'; });
  return path.substr(0, name) + digits + ".dbtmp";
}

/// Truncates a file atomically.
Result<void> truncate_file(leveldb::Env& env, const TruncatedFile& truncated) {
  ASSIGN_OR_RETURN(const std::string content, read_file(env, truncated.file));
  if (content.size() < truncated.offset)
    return fail(ErrorCode::kIo, truncated.file, "was truncated while it was read");
  return replace_file(env, truncated.file, temporary_name(truncated.file),
                      std::string_view(content).substr(0, truncated.offset));
}

/// Returns the log files that LevelDB will replay, oldest first.
Result<std::vector<NumberedFile>> needed_logs(leveldb::Env& env, const std::string& directory,
                                              const Manifest& manifest) {
  ASSIGN_OR_RETURN(const auto names, names_in(env, directory));
  std::vector<NumberedFile> logs;
  for (const std::string& name : names) {
    const auto number = file_number(name, "", ".log");
    if (number && *number >= manifest.oldest_log) logs.push_back({*number, directory + "/" + name});
  }
  std::ranges::sort(logs);
  for (const std::uint64_t named : {manifest.oldest_log, manifest.newest_log}) {
    if (named > 0 && std::ranges::find(logs, named, &NumberedFile::number) == logs.end()) {
      return fail(ErrorCode::kCorruption, directory,
                  "log file number " + std::to_string(named) + " is missing");
    }
  }
  return logs;
}

struct LogFile {
  std::string path;
  LogTail tail;
  std::uint64_t first_sequence = 0;  ///< of its changes, if it has records
  std::uint64_t next_sequence = 0;
};

Result<std::vector<LogFile>> read_logs(leveldb::Env& env, const std::vector<NumberedFile>& files) {
  std::vector<LogFile> logs;
  for (const NumberedFile& file : files) {
    ASSIGN_OR_RETURN(const std::string bytes, read_file(env, file.path));
    LogFile& log = logs.emplace_back(LogFile{.path = file.path, .tail = {}});
    log.tail =
        read_log_tail(bytes, RecordEnd::kNeverZero, [&log](std::string_view record, std::uint64_t begin) {
          if (begin == 0) log.first_sequence = ByteReader(record).u64();
          log.next_sequence = next_sequence_of(record);
        });
  }
  return logs;
}

/// Treats a log file as damaged from its beginning if the changes before it are missing. LevelDB would apply
/// it nevertheless. This happens if an older copy of the database was put back over its newer files, and if a
/// power failure took the end of a cached log file. The MANIFEST may count changes of its first log file, so
/// if that is cached and empty, nothing shows whether the next one continues it.
void mark_gap(std::vector<LogFile>& logs, const Manifest& manifest) {
  std::uint64_t next = manifest.last_sequence + 1;
  for (LogFile& log : logs) {
    if (log.first_sequence > next) {
      log.tail = {.used_bytes = log.tail.used_bytes, .damaged_at = 0, .unwritten = is_cached_log(log.path)};
      return;
    }
    if (log.tail.records > 0 || is_cached_log(log.path)) next = log.next_sequence;
  }
}

/// Returns an error for any damage except an incomplete last record. Every log file may contain acknowledged
/// records, so only the very last record of all files may be incomplete.
Result<void> reject_damage(const std::vector<LogFile>& logs) {
  for (auto log = logs.begin(); log != logs.end(); ++log) {
    if (!log->tail.damaged_at) continue;
    const bool last = std::all_of(log + 1, logs.end(), [](const LogFile& later) {
      return later.tail.records == 0 && !later.tail.damaged_at;
    });
    if (!log->tail.torn || !last) return fail(damaged_log_file(log->path, *log->tail.damaged_at));
  }
  return {};
}

/// Without tables, all changes that the MANIFEST knows must be in the log files. LevelDB does not check this.
Result<void> reject_lost_end(const std::vector<LogFile>& logs, const Manifest& manifest) {
  std::uint64_t next = 1;
  for (const LogFile& log : logs) {
    if (log.next_sequence > 1) next = log.next_sequence;
  }
  if (next > manifest.last_sequence) return {};
  return fail(ErrorCode::kCorruption, logs.back().path,
              "ends with change " + std::to_string(next - 1) + ", but according to the MANIFEST, change " +
                  std::to_string(manifest.last_sequence) + " was already written");
}

/// Ends the log at the first damage: returns the truncations that remove everything after it, in this file
/// and in later ones.
std::vector<TruncatedFile> files_to_truncate(const std::vector<LogFile>& logs) {
  std::vector<TruncatedFile> truncated_files;
  for (const LogFile& log : logs) {
    if (truncated_files.empty() && !log.tail.damaged_at) continue;
    const bool first = truncated_files.empty();
    const std::uint64_t keep = first ? log.tail.valid_bytes : 0;
    if (log.tail.used_bytes > keep) {
      truncated_files.push_back({log.path, keep, log.tail.used_bytes - keep, first && !log.tail.unwritten});
    }
  }
  return truncated_files;
}

Result<void> truncate_files(leveldb::Env& env, const std::vector<TruncatedFile>& truncated_files) {
  // Newest file first: if a crash interrupts the repair, the next one still finds the first damage at the
  // same place.
  for (auto truncated = truncated_files.rbegin(); truncated != truncated_files.rend(); ++truncated)
    RETURN_IF_ERROR(truncate_file(env, *truncated));
  return {};
}

/// If CURRENT is missing, LevelDB creates a new database and removes the files of the old one. This function
/// returns an error instead.
Result<void> reject_missing_current(leveldb::Env& env, const std::string& directory) {
  std::vector<std::string> names;
  const leveldb::Status listed = env.GetChildren(directory, &names);
  if (cause_of(listed) == Cause::kNoDescriptor) return to_result(listed, directory);
  if (!listed.ok()) return {};  // the directory does not exist, so there is nothing to lose
  for (const std::string& name : names) {
    if (file_number(name, "", ".log") || file_number(name, "", ".ldb") || file_number(name, "", ".sst") ||
        file_number(name, "MANIFEST-", "").value_or(1) > 1) {
      return fail(ErrorCode::kCorruption, directory, "CURRENT is missing, but " + name + " is there");
    }
  }
  return {};
}

}  // namespace

bool apply_manifest_record(std::string_view record, Manifest& manifest) {
  ByteReader reader(record);
  while (reader.ok() && !reader.rest().empty()) {
    switch (reader.varint()) {
      case kComparator:
        (void)reader.bytes();
        break;
      case kLogNumber:
        manifest.oldest_log = reader.varint();
        break;
      case kNextFileNumber:
        (void)reader.varint();
        break;
      case kLastSequence:
        manifest.last_sequence = reader.varint();
        break;
      case kPrevLogNumber:
        manifest.newest_log = reader.varint();
        break;
      case kCompactPointer:
        (void)reader.varint();
        (void)reader.bytes();
        break;
      case kDeletedFile:
        read_deleted_file(reader, manifest);
        break;
      case kNewFile:
        read_new_file(reader, manifest);
        break;
      default:
        return false;
    }
  }
  return reader.ok();
}

Error damaged_log_file(const std::string& path, std::uint64_t offset) {
  return {ErrorCode::kCorruption, path,
          "damaged at byte " + std::to_string(offset) + ", and not because of an incomplete last write"};
}

bool database_exists(leveldb::Env& env, const std::string& directory) {
  return env.FileExists(directory + "/CURRENT");
}

Result<std::vector<TruncatedFile>> repair_logs(leveldb::Env& env, const std::string& directory,
                                               LogRecoveryMode mode) {
  if (!database_exists(env, directory)) {
    RETURN_IF_ERROR(reject_missing_current(env, directory));
    return std::vector<TruncatedFile>();
  }
  ASSIGN_OR_RETURN(const Manifest manifest, load_manifest(env, directory));
  ASSIGN_OR_RETURN(const auto files, needed_logs(env, directory, manifest));
  ASSIGN_OR_RETURN(auto logs, read_logs(env, files));
  if (mode == LogRecoveryMode::kPointInTime) mark_gap(logs, manifest);
  if (mode == LogRecoveryMode::kTolerateTornTail) RETURN_IF_ERROR(reject_damage(logs));
  if (manifest.newest_log != 0) RETURN_IF_ERROR(reject_lost_end(logs, manifest));
  std::vector<TruncatedFile> truncated_files = files_to_truncate(logs);
  if (manifest.torn_end) truncated_files.push_back(*manifest.torn_end);
  RETURN_IF_ERROR(truncate_files(env, truncated_files));
  return truncated_files;
}

Result<std::vector<NumberedFile>> list_log_files(leveldb::Env& env, const std::string& directory) {
  ASSIGN_OR_RETURN(const Manifest manifest, load_manifest(env, directory));
  return needed_logs(env, directory, manifest);
}

Result<Manifest> load_manifest(leveldb::Env& env, const std::string& directory) {
  ASSIGN_OR_RETURN(const std::string path, manifest_path(env, directory));
  ASSIGN_OR_RETURN(const std::string bytes, read_file(env, path));
  return decode_manifest(bytes, path);
}

Result<std::string> manifest_path(leveldb::Env& env, const std::string& directory) {
  const std::string current_path = directory + "/CURRENT";
  ASSIGN_OR_RETURN(std::string name, read_file(env, current_path));
  if (name.empty() || name.back() != '\n' || !file_number(name.substr(0, name.size() - 1), "MANIFEST-", "")) {
    return fail(ErrorCode::kCorruption, current_path, "does not name a MANIFEST");
  }
  name.pop_back();
  std::string path = directory + "/" + name;
  if (!env.FileExists(path))
    return fail(ErrorCode::kCorruption, current_path, "names " + name + ", which is missing");
  return path;
}

Result<Manifest> decode_manifest(std::string_view bytes, const std::string& path) {
  Manifest manifest;
  bool parsed = true;
  const LogTail tail =
      read_log_tail(bytes, RecordEnd::kAnyByte, [&](std::string_view record, std::uint64_t /*begin*/) {
        parsed = parsed && apply_manifest_record(record, manifest);
      });
  if (!parsed) return fail(ErrorCode::kCorruption, path, "contains a record that cannot be decoded");
  if (tail.damaged_at && !tail.torn) return fail(damaged_log_file(path, *tail.damaged_at));
  if (tail.records == 0) return fail(ErrorCode::kCorruption, path, "is empty");
  if (tail.damaged_at)
    manifest.torn_end = TruncatedFile{path, tail.valid_bytes, tail.used_bytes - tail.valid_bytes};
  return manifest;
}

Result<void> truncate_damaged_logs(leveldb::Env& env, const std::string& directory) {
  ASSIGN_OR_RETURN(const auto files, needed_logs(env, directory, Manifest()));
  ASSIGN_OR_RETURN(const auto logs, read_logs(env, files));
  return truncate_files(env, files_to_truncate(logs));
}

}  // namespace raft
