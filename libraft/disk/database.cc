#include "libraft/disk/database.h"

#include <leveldb/db.h>
#include <leveldb/env.h>
#include <leveldb/iterator.h>
#include <leveldb/table.h>

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "libraft/base/bytes.h"
#include "libraft/base/system_error.h"
#include "libraft/base/thread.h"
#include "libraft/disk/crc32c.h"
#include "libraft/disk/file_names.h"
#include "libraft/disk/log_format.h"
#include "libraft/disk/open_files.h"
#include "libraft/disk/state_database.h"
#include "libraft/disk/tables.h"

namespace raft {
namespace {

// A table ends with the metaindex block, the index block and the footer, which has the offset and the size of
// both blocks, zeros, and a constant. Each block is followed by its type and its CRC.
constexpr std::uint64_t kFooterBytes = 48;
constexpr std::uint64_t kFooterConstantBytes = 8;
constexpr std::uint64_t kBlockTrailerBytes = 5;

/// Verifies the bytes at the end of a table that LevelDB itself does not use. It verifies all others.
Result<void> check_end_of_table(const leveldb::RandomAccessFile& file, std::uint64_t bytes,
                                const std::string& path) {
  const auto damaged = [&] { return to_result(leveldb::Status::Corruption("damaged at the end"), path); };
  if (bytes < kFooterBytes) return damaged();
  ASSIGN_OR_RETURN(const std::string footer, read_at(file, bytes - kFooterBytes, kFooterBytes, path));
  if (footer.size() != kFooterBytes) return damaged();
  ByteReader reader({footer.data(), kFooterBytes - kFooterConstantBytes});
  const std::uint64_t metaindex = reader.varint();
  const std::uint64_t metaindex_end = metaindex + reader.varint() + kBlockTrailerBytes;
  const std::uint64_t index = reader.varint();
  const std::uint64_t index_end = index + reader.varint() + kBlockTrailerBytes;
  const bool zeros = reader.rest().find_first_not_of('\0') == std::string_view::npos;
  if (!reader.ok() || !zeros || metaindex >= metaindex_end || metaindex_end != index ||
      index_end != bytes - kFooterBytes) {
    return damaged();
  }
  ASSIGN_OR_RETURN(const std::string block, read_at(file, metaindex, metaindex_end - metaindex, path));
  if (block.size() != metaindex_end - metaindex) return damaged();
  const std::string_view covered(block.data(), block.size() - sizeof(std::uint32_t));
  const std::uint32_t crc = ByteReader({block.data() + covered.size(), sizeof(std::uint32_t)}).u32();
  return mask_crc(crc32c(covered)) == crc ? Result<void>() : damaged();
}

/// A Status has no place for an errno, so its text is the only way to get a cause through a database. The
/// cause follows the path, which may contain anything.
bool has_cause(const leveldb::Status& status, std::string_view cause) {
  if (!status.IsIOError()) return false;
  const std::string text = status.ToString();
  const std::size_t end_of_path = text.find(": ", text.rfind('/') + 1);
  return end_of_path != std::string::npos && text.find(cause, end_of_path) != std::string::npos;
}

/// Returns the numbers of the log files, once there is only one, or after a few seconds. A flush that is
/// requested during another one makes all writers wait for the end of that.
Result<std::vector<std::uint64_t>> await_running_flush(leveldb::Env& env, const std::string& path) {
  constexpr int kPauseMicrosMax = 500'000;
  for (int pause = 1000;; pause += pause / 8) {
    auto numbers = numbers_in(env, path, "", ".log");
    if (!numbers || numbers->size() < 2 || pause > kPauseMicrosMax) return numbers;
    env.SleepForMicroseconds(pause);
  }
}

}  // namespace

leveldb::Options database_options(leveldb::Env* env) {
  leveldb::Options options;
  options.env = env;
  options.create_if_missing = true;
  options.paranoid_checks = true;
  options.reuse_logs = false;
  options.compression = leveldb::kNoCompression;
  options.write_buffer_size = 32U << 20U;
  options.max_file_size = 32U << 20U;
  options.max_open_files = database_files_max();
  return options;
}

leveldb::ReadOptions read_options() {
  leveldb::ReadOptions options;
  options.verify_checksums = true;
  return options;
}

leveldb::ReadOptions scan_options() {
  leveldb::ReadOptions options = read_options();
  options.fill_cache = false;
  return options;
}

Cause cause_of(const leveldb::Status& status) {
  if (has_cause(status, kNoDescriptorText)) return Cause::kNoDescriptor;
  return has_cause(status, kNoThread) ? Cause::kNoThread : Cause::kOther;
}

Error database_error(const leveldb::Status& status, const std::string& where) {
  ErrorCode code = ErrorCode::kIo;
  if (status.IsCorruption()) code = ErrorCode::kCorruption;
  if (status.IsNotFound()) code = ErrorCode::kNotFound;
  if (has_cause(status, kNoSpaceText) || has_cause(status, kNoQuotaText)) code = ErrorCode::kNoSpace;
  return {code, where, status.ToString(), cause_of(status)};
}

Result<void> to_result(const leveldb::Status& status, const std::string& where) {
  if (status.ok()) return {};
  return fail(database_error(status, where));
}

Result<std::string> read_file(leveldb::Env& env, const std::string& path) {
  std::string bytes;
  RETURN_IF_ERROR(to_result(leveldb::ReadFileToString(&env, path, &bytes), path));
  return bytes;
}

Result<std::unique_ptr<leveldb::RandomAccessFile>> open_for_reading(leveldb::Env& env,
                                                                    const std::string& path) {
  leveldb::RandomAccessFile* opened = nullptr;
  RETURN_IF_ERROR(to_result(env.NewRandomAccessFile(path, &opened), path));
  return std::unique_ptr<leveldb::RandomAccessFile>(opened);
}

Result<std::string> read_at(const leveldb::RandomAccessFile& file, std::uint64_t offset, std::size_t bytes,
                            const std::string& path) {
  std::string buffer(bytes, '\0');
  leveldb::Slice read;
  RETURN_IF_ERROR(to_result(file.Read(offset, bytes, &read, buffer.data()), path));
  if (read.data() != buffer.data()) return std::string(read.data(), read.size());
  buffer.resize(read.size());
  return buffer;
}

leveldb::Status read_log_file(leveldb::Env& env, const std::string& path, std::string& bytes) {
  bytes.clear();
  leveldb::SequentialFile* opened = nullptr;
  leveldb::Status status = env.NewSequentialFile(path, &opened);
  const std::unique_ptr<leveldb::SequentialFile> file(opened);
  const std::string zero_block(kLogBlockBytes, '\0');
  std::string scratch = zero_block;
  std::uint64_t zeros = 0;  // that were read, but not appended
  for (leveldb::Slice block; status.ok();) {
    status = file->Read(scratch.size(), &block, scratch.data());
    if (!status.ok() || block.empty()) break;
    if (zero_block.starts_with(as_view(block))) {
      zeros += block.size();
    } else {
      bytes.append(std::exchange(zeros, 0), '\0').append(as_view(block));
    }
  }
  bytes.append(std::min(zeros, kLogBlockBytes), '\0');
  return status;
}

Result<std::vector<std::string>> names_in(leveldb::Env& env, const std::string& directory) {
  std::vector<std::string> names;
  RETURN_IF_ERROR(to_result(env.GetChildren(directory, &names), directory));
  return names;
}

Result<std::vector<std::uint64_t>> numbers_in(leveldb::Env& env, const std::string& directory,
                                              std::string_view prefix, std::string_view suffix) {
  ASSIGN_OR_RETURN(const auto names, names_in(env, directory));
  std::vector<std::uint64_t> numbers;
  for (const std::string& name : names) {
    if (const auto number = file_number(name, prefix, suffix)) numbers.push_back(*number);
  }
  std::ranges::sort(numbers);
  return numbers;
}

Result<void> write_synced_file(leveldb::Env& env, const std::string& path, std::string_view bytes) {
  leveldb::WritableFile* opened = nullptr;
  RETURN_IF_ERROR(to_result(env.NewWritableFile(path, &opened), path));
  const std::unique_ptr<leveldb::WritableFile> file(opened);
  RETURN_IF_ERROR(to_result(file->Append(leveldb::Slice(bytes.data(), bytes.size())), path));
  RETURN_IF_ERROR(to_result(file->Sync(), path));
  return to_result(file->Close(), path);
}

Result<void> replace_file(leveldb::Env& env, const std::string& path, const std::string& temporary,
                          std::string_view content) {
  RETURN_IF_ERROR(write_synced_file(env, temporary, content));
  return to_result(env.RenameFile(temporary, path), path);
}

Result<std::unique_ptr<leveldb::DB>> open_database(const leveldb::Options& options, const std::string& path,
                                                   LogRecoveryMode mode,
                                                   std::vector<TruncatedFile>* truncated_files) {
  ASSIGN_OR_RETURN(const auto repaired, repair_logs(*options.env, path, mode));
  if (truncated_files != nullptr)
    truncated_files->insert(truncated_files->end(), repaired.begin(), repaired.end());
  // LevelDB would ignore a failure, and then report a missing file.
  if (!options.env->FileExists(path)) RETURN_IF_ERROR(to_result(options.env->CreateDir(path), path));
  leveldb::DB* opened = nullptr;
  const leveldb::Status status = leveldb::DB::Open(options, path, &opened);
  std::unique_ptr<leveldb::DB> database(opened);
  if (status.IsCorruption()) RETURN_IF_ERROR(check_tables(*options.env, path));
  // LevelDB creates missing databases. So NotFound means that a part of an existing database is missing.
  if (status.IsNotFound()) return fail(ErrorCode::kCorruption, path, status.ToString());
  RETURN_IF_ERROR(to_result(status, path));
  return database;
}

/// CompactRange() reports no error, and writes no table if LevelDB groups its request with another thread's
/// write. The proof is that the log files are gone.
Result<void> flush_database(leveldb::Env& env, const std::string& path, leveldb::DB& database) {
  constexpr int kAttemptsMax = 100;
  std::optional<std::uint64_t> needed;  // the newest log file that has earlier writes
  for (int attempt = 0; attempt < kAttemptsMax; ++attempt) {
    ASSIGN_OR_RETURN(const auto numbers, await_running_flush(env, path));
    if (!numbers.empty() && !needed) needed = numbers.back();
    if (!numbers.empty() && numbers.front() > *needed) return {};
    leveldb::WriteBatch nothing;  // if LevelDB has stopped, a write tells why
    if (attempt > 0) RETURN_IF_ERROR(to_result(database.Write({}, &nothing), path));
    const leveldb::Slice nowhere;
    database.CompactRange(&nowhere, &nowhere);
  }
  return fail(ErrorCode::kIo, path, "LevelDB does not write its buffer to a table");
}

Result<void> read_table(leveldb::Env& env, const std::string& path, bool with_rows) {
  std::uint64_t bytes = 0;
  RETURN_IF_ERROR(to_result(env.GetFileSize(path, &bytes), path));
  ASSIGN_OR_RETURN(const auto file, open_for_reading(env, path));
  RETURN_IF_ERROR(check_end_of_table(*file, bytes, path));
  leveldb::Table* opened = nullptr;
  RETURN_IF_ERROR(to_result(leveldb::Table::Open(database_options(&env), file.get(), bytes, &opened), path));
  const std::unique_ptr<leveldb::Table> table(opened);
  if (!with_rows) return {};
  const std::unique_ptr<leveldb::Iterator> rows(table->NewIterator(read_options()));
  for (rows->SeekToFirst(); rows->Valid();) rows->Next();
  return to_result(rows->status(), path);
}

Result<void> check_tables(leveldb::Env& env, const std::string& directory, leveldb::DB* open) {
  const auto used = open == nullptr ? std::nullopt : std::optional(tables_in_use(*open));
  ASSIGN_OR_RETURN(auto names, names_in(env, directory));
  for (const std::string& name : names) {
    const auto number = table_number(name);
    if (!number || (used && !used->contains(*number))) continue;
    Result<void> read = read_table(env, directory + "/" + name);
    // A compaction may have removed it in the meantime.
    if (!read && !(used && read.error().code == ErrorCode::kNotFound)) return read;
  }
  return {};
}

Result<std::unique_ptr<leveldb::DB>> open_state_database(leveldb::Env& env, const std::string& path) {
  return open_database(database_options(&env), path, LogRecoveryMode::kPointInTime);
}

}  // namespace raft
