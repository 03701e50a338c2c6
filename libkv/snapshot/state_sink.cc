#include "libkv/snapshot/state_sink.h"

#include <leveldb/write_batch.h>

#include "libkv/mvcc/configuration_row.h"
#include "libkv/mvcc/record.h"
#include "libraft/base/check.h"
#include "libraft/base/units.h"
#include "libraft/disk/disk_env.h"

namespace kv {
namespace {

using raft::ErrorCode;

/// Rows are written in batches of about this size, which limits memory use and the number of writes.
constexpr std::size_t kBatchBytes = 1U << 20U;
/// Far more than is written between two checks of the free space.
constexpr std::uint64_t kSpareBytes = 1U << 30U;

}  // namespace

/// In the source file, so that only this file includes LevelDB's header.
class StateSink::Rows {
 public:
  leveldb::WriteBatch batch;
};

StateSink::StateSink(StateSinkOptions options)
    : options_(std::move(options)),
      reader_({.header = [this](const SnapshotHeader& header) { return begin(header); },
               .row = [this](std::string_view key, std::string_view value) { return add_row(key, value); }},
              options_.file_checksum),
      rows_(std::make_unique<Rows>()) {}

StateSink::~StateSink() {
  store_.reset();
  database_.reset();
  // If this fails, the remaining files have no format version. They do not count as a state, and are removed
  // at the next start.
  if (began_ && !taken_) static_cast<void>(remove_database(*options_.env, options_.path));
}

raft::Result<void> StateSink::write(std::string_view bytes) {
  return reader_.push(bytes);
}

raft::Result<void> StateSink::begin(const SnapshotHeader& header) {
  header_ = header;
  if (options_.rewriter) {
    ASSIGN_OR_RETURN(header_, options_.rewriter->rewrite(header, options_.cluster_id));
    for (const auto& [key, value] : options_.rewriter->members) rows_->batch.Put(key, value);
  } else if (header.cluster_id != options_.cluster_id) {
    return raft::fail(ErrorCode::kMismatch, "the snapshot",
                      "belongs to cluster " + raft::format_hex(header.cluster_id) + ", not to cluster " +
                          raft::format_hex(options_.cluster_id));
  }
  began_ = true;
  RETURN_IF_ERROR(remove_database(*options_.env, options_.path));
  ASSIGN_OR_RETURN(database_, Database::open(options_.env, options_.path, options_.write_buffer_bytes));
  return {};
}

raft::Result<void> StateSink::add_row(std::string_view key, std::string_view value) {
  if (key == kFormatKey || key.starts_with(kConfigurationPrefix)) {
    return raft::fail(ErrorCode::kCorruption, "byte " + std::to_string(reader_.bytes()),
                      "unexpected row, which must be in the header");
  }
  if (options_.rewriter && !SnapshotRewriter::keeps(key)) return {};
  if (key.starts_with(kRecordPrefix)) {
    ASSIGN_OR_RETURN(const ParsedKey parsed, parse_key(key));
    marked_ = parsed.is_mark;
    if (marked_) {
      ASSIGN_OR_RETURN(mark_, decode_mark(value));
    }
    if (marked_ && options_.rewriter) {
      ASSIGN_OR_RETURN(mark_, options_.rewriter->rewrite(mark_));
      rows_->batch.Put(mark_key(mark_.revision, 1), encode_mark(mark_));
      return {};
    }
  }
  rows_->batch.Put({key.data(), key.size()}, {value.data(), value.size()});
  if (rows_->batch.ApproximateSize() < kBatchBytes) return {};
  RETURN_IF_ERROR(skip_log_if_there_is_room());
  return write_rows();
}

/// An incomplete state is useless, so it needs no log files. But only they stop before the disk is full
/// (libraft/disk/README.md#rules).
raft::Result<void> StateSink::skip_log_if_there_is_room() {
  const std::uint64_t write_buffer = database_->log().write_buffer();
  if (std::exchange(checked_write_buffer_, write_buffer) == write_buffer) return {};
  const auto disk = raft::disk_space(options_.path, {});
  if (disk && disk->free < disk->low + kSpareBytes) return database_->resume_log();
  database_->log().skip();
  return {};
}

raft::Result<void> StateSink::write_rows() {
  RETURN_IF_ERROR(database_->write(rows_->batch));
  rows_->batch.Clear();
  return {};
}

raft::Result<SnapshotHeader> StateSink::finish() {
  auto whole = reader_.finish();
  if (!whole) return raft::fail(std::move(whole.error()));
  if (!marked_ || mark_.applied != header_.last || mark_.revision != header_.revision ||
      mark_.compacted != header_.compacted) {
    return raft::fail(ErrorCode::kCorruption, "byte " + std::to_string(reader_.bytes()),
                      "the end mark does not match the header");
  }
  RETURN_IF_ERROR(close_state());
  return header_;
}

raft::Result<void> StateSink::close_state() {
  RETURN_IF_ERROR(database_->resume_log());
  if (header_.configuration.index.value() > 0) {
    const auto [key, value] = configuration_row(header_.configuration);
    rows_->batch.Put(key, value);
  }
  RETURN_IF_ERROR(write_rows());
  // The format version comes last, because a directory without it does not count as a state.
  rows_->batch.Put(std::string(kFormatKey), std::string(1, static_cast<char>(kStateFormat)));
  RETURN_IF_ERROR(write_rows());
  RETURN_IF_ERROR(database_->sync());
  ASSIGN_OR_RETURN(store_,
                   Store::open_in(std::move(database_), {.env = options_.env,
                                                         .path = options_.path,
                                                         .value_cache_bytes = options_.value_cache_bytes,
                                                         .initial_rows = {},
                                                         .first = {}}));
  return {};
}

std::unique_ptr<Store> StateSink::take() {
  RAFT_CHECK(store_ != nullptr);
  taken_ = true;
  return std::move(store_);
}

}  // namespace kv
