#include "libraft/log/segment.h"

#include <leveldb/env.h>
#include <leveldb/write_batch.h>

#include <utility>

#include "libraft/disk/database.h"
#include "libraft/disk/log_format.h"
#include "libraft/disk/repair.h"
#include "libraft/log/record.h"
#include "libraft/log/segment_list.h"

namespace raft {
namespace {

/// The most that LevelDB allows. It is only a limit: memory is allocated as the segment grows.
constexpr std::size_t kSegmentWriteBufferBytes = 1U << 30U;

}  // namespace

Result<std::unique_ptr<Segment>> Segment::create(leveldb::Env& env, const std::string& log,
                                                 std::uint64_t number) {
  const std::string path = segment_path(log, number);
  leveldb::Options options = database_options(&env);
  options.write_buffer_size = kSegmentWriteBufferBytes;
  options.error_if_exists = true;
  ASSIGN_OR_RETURN(auto database, open_database(options, path, LogRecoveryMode::kTolerateTornTail));
  auto segment = std::make_unique<Segment>(number, path, std::move(database));
  // The first write also preallocates the file.
  leveldb::WriteBatch batch;
  batch.Put(std::string(kVersionKey), std::string(1, static_cast<char>(kSegmentedFormat)));
  RETURN_IF_ERROR(segment->write(batch));
  ASSIGN_OR_RETURN(const std::string file, segment_log_file(env, log, number));
  ASSIGN_OR_RETURN(segment->content_, open_log_file(env, file));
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
  if (files.size() != 1)
    return fail(ErrorCode::kCorruption, path, "has " + std::to_string(files.size()) + " log files, not one");
  return files.front().path;
}

Result<LogFiles::Content> open_log_file(leveldb::Env& env, const std::string& path) {
  leveldb::RandomAccessFile* opened = nullptr;
  RETURN_IF_ERROR(to_result(env.NewRandomAccessFile(path, &opened), path));
  return LogFiles::Content(opened);
}

Result<void> destroy_segment(leveldb::Env& env, const std::string& log, std::uint64_t number) {
  const std::string path = segment_path(log, number);
  return to_result(leveldb::DestroyDB(path, database_options(&env)), path);
}

}  // namespace raft
