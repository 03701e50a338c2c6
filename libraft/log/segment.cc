#include "libraft/log/segment.h"

#include <leveldb/env.h>
#include <leveldb/write_batch.h>

#include <algorithm>
#include <functional>
#include <ranges>
#include <utility>

#include "libraft/base/bytes.h"
#include "libraft/base/checksum.h"
#include "libraft/disk/database.h"
#include "libraft/disk/file_names.h"
#include "libraft/disk/log_format.h"
#include "libraft/disk/overlay_env.h"
#include "libraft/disk/repair.h"
#include "libraft/log/record.h"

namespace raft {
namespace {

/// The most that LevelDB allows. It is only a limit: memory is allocated as the segment grows.
constexpr std::size_t kSegmentWriteBufferBytes = 1U << 30U;

constexpr std::uint8_t kSegmentListFormat = 1;

/// If a log file always ends with zeros, its first record has the version this often. That means nothing to
/// older releases, which would refuse another key, and take another record for a write.
constexpr int kVersionsWithEndZeros = 2;

/// Whether anything follows the first record of a segment, which is its format version.
bool has_entries(leveldb::Env& env, const std::string& log, std::uint64_t number) {
  const auto path = segment_log_file(env, log, number);
  if (!path) return false;
  const auto file = open_for_reading(env, *path);
  if (!file) return false;
  const LogTail tail = read_log_tail(read_at(**file, 0, 512, *path).value_or(""), RecordEnd::kNeverZero);
  return tail.records > 1 || (tail.records == 1 && tail.used_bytes > tail.valid_bytes);
}

std::string list_path(const std::string& log) {
  return log + "/" + std::string(kSegmentListName);
}

}  // namespace

Result<std::unique_ptr<Segment>> Segment::create(leveldb::Env& env, const std::string& log,
                                                 std::uint64_t number) {
  const std::string path = segment_path(log, number);
  leveldb::Options options = database_options(&env);
  options.write_buffer_size = kSegmentWriteBufferBytes;
  options.error_if_exists = true;
  ASSIGN_OR_RETURN(auto database, open_database(options, path, LogRecoveryMode::kTolerateTornTail));
  auto segment = std::make_unique<Segment>(number, path, std::move(database));
  ASSIGN_OR_RETURN(const std::string file, segment_log_file(env, log, number));
  // The Env of a program may not keep zeros at the end of the file. One that does creates it with them.
  ASSIGN_OR_RETURN(const std::string created, read_file(env, file));
  const int versions = created.size() == kEndZerosBytes ? kVersionsWithEndZeros : 1;
  leveldb::WriteBatch batch;
  for (int i = 0; i < versions; ++i)
    batch.Put(std::string(kVersionKey), std::string(1, static_cast<char>(kSegmentedFormat)));
  // The first write also preallocates the file.
  RETURN_IF_ERROR(segment->write(batch));
  ASSIGN_OR_RETURN(segment->content_, open_for_reading(env, file));
  return segment;
}

Segment::Segment(std::uint64_t number, std::string path, std::unique_ptr<leveldb::DB> database)
    : number_(number), path_(std::move(path)), database_(std::move(database)) {}

Result<std::uint64_t> Segment::write(leveldb::WriteBatch& batch) {
  RETURN_IF_ERROR(write_synced(*database_, batch, path_));
  // The batch is the next record of the log file, and despite its name, ApproximateSize() is its exact size.
  const std::uint64_t begin = next_fragment(bytes_);
  bytes_ = record_part(begin, 0, batch.ApproximateSize()).end();
  return begin;
}

Result<void> write_synced(leveldb::DB& database, leveldb::WriteBatch& batch, const std::string& path) {
  leveldb::WriteOptions options;
  options.sync = true;
  return to_result(database.Write(options, &batch), path);
}

Result<std::string> segment_log_file(leveldb::Env& env, const std::string& log, std::uint64_t number) {
  const std::string path = segment_path(log, number);
  if (!database_exists(env, path))
    return fail(ErrorCode::kCorruption, path, "the segment is missing, or its file CURRENT");
  ASSIGN_OR_RETURN(const auto files, list_log_files(env, path));
  if (files.empty()) return fail(ErrorCode::kCorruption, path, "its log file is missing");
  // All writes go to the first file, which the MANIFEST names. So a later one that is empty has lost nothing.
  for (const NumberedFile& later : files | std::views::drop(1)) {
    std::string bytes;
    RETURN_IF_ERROR(to_result(read_log_file(env, later.path, bytes), later.path));
    if (bytes.find_first_not_of('\0') != std::string::npos)
      return fail(ErrorCode::kCorruption, later.path, "is a second log file of its segment, and not empty");
  }
  return files.front().path;
}

bool is_truncated_segment(std::string_view file, const LogTail& tail) {
  const auto first = fragment_at(file, 0);
  if (!first || !lacks_end_zeros(file, tail)) return false;
  int versions = 0;
  read_write_batch(first->payload, [&versions](std::string_view key, auto /*value*/) {
    if (key == kVersionKey) ++versions;
  });
  return versions == kVersionsWithEndZeros;
}

Result<void> destroy_segment(leveldb::Env& env, const std::string& log, std::uint64_t number) {
  const std::string path = segment_path(log, number);
  return to_result(leveldb::DestroyDB(path, database_options(&env)), path);
}

std::string encode_segment_list(const SegmentList& list) {
  std::string bytes;
  ByteWriter writer(bytes);
  writer.u8(kSegmentListFormat);
  writer.u64(list.sequence);
  for (const std::uint64_t number : list.numbers) writer.u64(number);
  writer.u64(checksum(bytes));
  return bytes;
}

Result<SegmentList> decode_segment_list(std::string_view bytes, const std::string& where) {
  const std::string_view body = bytes.substr(0, bytes.size() - std::min(bytes.size(), sizeof(std::uint64_t)));
  if (body.empty() || ByteReader(bytes.substr(body.size())).u64() != checksum(body))
    return fail(ErrorCode::kCorruption, where, "checksum mismatch");
  ByteReader reader(body);
  if (const std::uint8_t format = reader.u8(); format != kSegmentListFormat)
    return fail(ErrorCode::kMismatch, where, "format " + std::to_string(format) + " is not supported");
  SegmentList list;
  list.sequence = reader.u64();
  while (reader.ok() && !reader.done()) list.numbers.push_back(reader.u64());
  const bool ascends = std::ranges::adjacent_find(list.numbers, std::greater_equal()) == list.numbers.end();
  if (!reader.ok() || list.numbers.empty() || !ascends)
    return fail(ErrorCode::kCorruption, where, "is not a list of segments");
  return list;
}

Result<std::optional<SegmentList>> read_segment_list(leveldb::Env& env, const std::string& log) {
  const std::string path = list_path(log);
  if (!env.FileExists(path)) return std::optional<SegmentList>();
  ASSIGN_OR_RETURN(const std::string bytes, read_file(env, path));
  ASSIGN_OR_RETURN(SegmentList list, decode_segment_list(bytes, path));
  return std::optional(std::move(list));
}

Result<void> write_segment_list(leveldb::Env& env, const std::string& log, const SegmentList& list) {
  return replace_file(env, list_path(log), list_path(log) + ".new", encode_segment_list(list));
}

std::string segment_path(const std::string& log, std::uint64_t number) {
  return number == kRootSegment ? log : log + "/" + numbered_name(kSegmentPrefix, number, "");
}

Result<std::vector<std::uint64_t>> segment_directories(leveldb::Env& env, const std::string& log) {
  ASSIGN_OR_RETURN(auto numbers, numbers_in(env, log, kSegmentPrefix, ""));
  std::erase(numbers, kRootSegment);
  return numbers;
}

Result<void> pin_log(OverlayEnv& env, const std::string& log) {
  const leveldb::Status root = env.pin(log);
  if (root.IsNotFound()) return {};
  RETURN_IF_ERROR(to_result(root, log));
  ASSIGN_OR_RETURN(std::vector<std::uint64_t> numbers, segment_directories(*env.target(), log));
  // The member writes to the newest segment, or still to the one before. The newest is read first: if it has
  // entries, the one before is complete. The older ones are opened at once, before they are removed.
  const std::size_t closed = numbers.size() - std::min<std::size_t>(numbers.size(), 2);
  std::reverse(numbers.begin() + static_cast<std::ptrdiff_t>(closed), numbers.end());
  for (std::size_t i = 0; i < numbers.size(); ++i) {
    const std::string path = segment_path(log, numbers[i]);
    const bool is_complete = i < closed || (i > closed && has_entries(env, log, numbers[closed]));
    const leveldb::Status status = env.pin(path, is_complete ? Writer::kGone : Writer::kMayRun);
    if (!status.IsNotFound()) RETURN_IF_ERROR(to_result(status, path));
  }
  return {};
}

}  // namespace raft
