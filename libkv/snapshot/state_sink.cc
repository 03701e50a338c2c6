#include "libkv/snapshot/state_sink.h"

#include <leveldb/env.h>

#include "libkv/mvcc/rows/configuration_row.h"
#include "libkv/mvcc/rows/record.h"
#include "libkv/mvcc/storage/row_batch.h"
#include "libkv/snapshot/built_history.h"
#include "libkv/snapshot/copy/copied_history.h"
#include "libraft/base/check.h"
#include "libraft/base/units.h"
#include "libraft/disk/budget.h"
#include "libraft/disk/database.h"
#include "libraft/disk/env_wrappers.h"
#include "libraft/disk/space.h"

namespace kv {
namespace {

using raft::ErrorCode;

/// Rows are written in batches of about this size, which limits memory use and the number of writes.
constexpr std::size_t kBatchBytes = 1U << 20U;

bool allows_generations(std::string_view command_version_row) {
  auto fields = open_row(command_version_row, 0, 1, "");
  return fields && fields->u32() >= kGenerationsVersion;
}

}  // namespace

raft::Result<void> check_snapshot_cluster(std::uint64_t found, std::uint64_t own) {
  if (found == own) return {};
  return raft::fail(
      ErrorCode::kMismatch, "the snapshot",
      "belongs to cluster " + raft::format_hex(found) + ", not to cluster " + raft::format_hex(own));
}

StateSink::StateSink(StateSinkOptions options)
    : options_(std::move(options)),
      reader_({.header = [this](const SnapshotHeader& header) { return begin(header); },
               .row = [this](std::string_view key, std::string_view value) { return add_row(key, value); }},
              options_.file_checksum),
      env_(raft::make_logless_env(options_.env)),
      rows_(std::make_unique<RowBatch>()) {}

StateSink::~StateSink() {
  store_.reset();
  built_.reset();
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
    for (const auto& [key, value] : options_.rewriter->members) rows_->put(key, value);
    if (const std::string& version = options_.rewriter->command_version; !version.empty()) {
      rows_->put(kCommandVersionKey, version);
      wants_generations_ = allows_generations(version);
    }
  } else {
    RETURN_IF_ERROR(check_snapshot_cluster(header.cluster_id, options_.cluster_id));
  }
  began_ = true;
  RETURN_IF_ERROR(remove_database(*options_.env, options_.path));
  ASSIGN_OR_RETURN(database_, Database::open(env_.get(), options_.path, options_.write_buffer_bytes));
  return {};
}

raft::Result<void> StateSink::add_row(std::string_view key, std::string_view value) {
  if (key == kFormatKey || key.starts_with(kCatalogPrefix) || key.starts_with(kConfigurationPrefix)) {
    return raft::fail(ErrorCode::kCorruption, "byte " + std::to_string(reader_.bytes()),
                      "unexpected row, which must be in the header");
  }
  if (options_.rewriter && !options_.rewriter->keeps(key)) return {};
  if (key == kCommandVersionKey) wants_generations_ = allows_generations(value);
  if (key.starts_with(kRecordPrefix)) {
    if (std::exchange(wants_generations_, false)) {
      RETURN_IF_ERROR(write_rows());
      RETURN_IF_ERROR(database_->use_generations());
      builds_tables_ = options_.builds_tables;
    }
    ASSIGN_OR_RETURN(const ParsedKey parsed, parse_key(key));
    marked_ = parsed.is_mark;
    if (marked_) {
      ASSIGN_OR_RETURN(mark_, decode_mark(value));
    }
    if (marked_ && options_.rewriter) {
      ASSIGN_OR_RETURN(mark_, options_.rewriter->rewrite(mark_));
      return add_to_history(mark_key(mark_.revision, 1), encode_mark(mark_));
    }
    return add_to_history(key, value);
  }
  return put(key, value);
}

/// The reader has checked the order, but a rewritten end mark has a new key.
raft::Result<void> StateSink::add_to_history(std::string_view key, std::string_view value) {
  if (key <= last_history_key_)
    return raft::fail(ErrorCode::kCorruption, "byte " + std::to_string(reader_.bytes()),
                      "an end mark is out of order");
  last_history_key_ = key;
  if (!builds_tables_) return put(key, value);
  // A full batch is only passed on when another row follows, so the end mark is left for the database.
  if (rows_->bytes() >= kBatchBytes) {
    if (!built_) built_ = std::make_unique<BuiltHistory>(store_options(), header_);
    RETURN_IF_ERROR(check_room_for_rows());
    RETURN_IF_ERROR(built_->add(*rows_));
    rows_->clear();
  }
  rows_->put(key, value);
  return {};
}

raft::Result<void> StateSink::put(std::string_view key, std::string_view value) {
  rows_->put(key, value);
  return rows_->bytes() < kBatchBytes ? raft::Result<void>() : write_rows();
}

/// Up to two write buffers have yet to reach the disk, and the member needs a margin to run with the new
/// state.
raft::Result<void> StateSink::check_room_for_rows() {
  written_bytes_ += rows_->bytes();
  return raft::check_room(
      options_.path,
      raft::budget::kMarginBytes + std::min<std::uint64_t>(written_bytes_, 2 * options_.write_buffer_bytes));
}

raft::Result<void> StateSink::write_rows() {
  RETURN_IF_ERROR(check_room_for_rows());
  return database_->write(*rows_);
}

StoreOptions StateSink::store_options() const {
  return {.env = options_.env,
          .path = options_.path,
          .value_cache_bytes = options_.value_cache_bytes,
          .write_buffer_bytes = options_.write_buffer_bytes,
          .initial_rows = {},
          .first = {}};
}

raft::Result<SnapshotHeader> StateSink::finish(CopiedHistory* earlier) {
  auto whole = reader_.finish();
  if (!whole) return raft::fail(std::move(whole.error()));
  if (!marked_ || mark_.applied != header_.last || mark_.revision != header_.revision ||
      mark_.compacted != header_.compacted) {
    return raft::fail(ErrorCode::kCorruption, "byte " + std::to_string(reader_.bytes()),
                      "the end mark does not match the header");
  }
  RETURN_IF_ERROR(close_state(earlier));
  return header_;
}

raft::Result<void> StateSink::close_state(CopiedHistory* earlier) {
  if (header_.configuration.index.value() > 0) {
    const auto [key, value] = configuration_row(header_.configuration);
    rows_->put(key, value);
  }
  RETURN_IF_ERROR(write_rows());
  RAFT_CHECK(earlier == nullptr || !options_.builds_tables);
  if (earlier != nullptr) RETURN_IF_ERROR(earlier->move_into(*database_));
  if (built_) RETURN_IF_ERROR(built_->move_into(*database_));
  // The format version comes last, because a directory without it does not count as a state.
  rows_->put(std::string(kFormatKey), std::string(1, static_cast<char>(database_->format())));
  RETURN_IF_ERROR(write_rows());
  // With generations, that write has flushed everything.
  if (database_->format() == kStateFormat)
    RETURN_IF_ERROR(raft::flush_database(*env_, options_.path, database_->root()));
  database_.reset();
  if (built_) {
    ASSIGN_OR_RETURN(store_, std::exchange(built_, nullptr)->open_store());
    return store_->save_index(*options_.env);
  }
  const StoreOptions store = store_options();
  ASSIGN_OR_RETURN(store_, earlier != nullptr ? earlier->open_store(store) : Store::open(store));
  return {};
}

std::unique_ptr<Store> StateSink::take() {
  RAFT_CHECK(store_ != nullptr);
  taken_ = true;
  return std::move(store_);
}

}  // namespace kv
