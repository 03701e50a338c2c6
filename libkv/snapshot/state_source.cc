#include "libkv/snapshot/state_source.h"

#include <algorithm>
#include <string>
#include <utility>

#include "libkv/mvcc/rows/compressed_value.h"
#include "libkv/mvcc/rows/configuration_row.h"
#include "libkv/mvcc/rows/record.h"
#include "libkv/mvcc/rows/recover.h"
#include "libkv/snapshot/stream_writer.h"
#include "libraft/base/check.h"

namespace kv {
namespace {

using raft::ErrorCode;

/// The end mark in a snapshot always has the batch number 1, because the state does not depend on how a
/// member has divided the log into batches.
constexpr std::uint64_t kOnlyBatch = 1;
/// Smaller remainders of a block wait for the next one, as each chunk takes a place in the window.
constexpr std::size_t kChunkBytesMin = 4U << 10U;

class StateSource final : public StateStream {
 public:
  StateSource(std::unique_ptr<DatabaseSnapshot> rows, const SnapshotHeader& header, const EndMark& mark,
              bool is_whole, raft::Worker* helper = nullptr)
      : rows_(std::move(rows)),
        is_whole_(is_whole),
        info_{.last = header.last, .configuration = header.configuration},
        mark_(mark),
        check_(mark.revision, mark.compacted),
        writer_(header, helper) {
    rows_->seek("");
  }

  [[nodiscard]] const raft::SnapshotInfo& info() const override { return info_; }
  [[nodiscard]] Digest& digest() override { return writer_.digest(); }

  [[nodiscard]] raft::Result<std::string> read(std::size_t bytes_max) override {
    RAFT_CHECK(bytes_max > 0);
    while (writer_.ready() < std::min(bytes_max, kChunkBytesMin) && !finished_) RETURN_IF_ERROR(step());
    return writer_.take(bytes_max);
  }

 private:
  raft::Result<void> step() {
    if (!rows_->valid()) {
      RETURN_IF_ERROR(rows_->status());
      if (is_whole_) RETURN_IF_ERROR(check_.finish());
      writer_.finish();
      finished_ = true;
      return {};
    }
    if (auto taken = take_row(); !taken) {
      RETURN_IF_ERROR(rows_->status());  // a skipped block is the cause, and the member must learn of it
      return taken;
    }
    rows_->next();
    return {};
  }

  raft::Result<void> take_row() {
    const std::string_view key = rows_->key();
    const std::string_view value = rows_->value();
    if (is_whole_) RETURN_IF_ERROR(check_.add_row(key, value));
    // These rows are in the header.
    if (key == kFormatKey || key.starts_with(kConfigurationPrefix)) return {};
    if (!key.starts_with(kRecordPrefix)) {
      writer_.add(key, value);
      return {};
    }
    ASSIGN_OR_RETURN(const ParsedKey parsed, parse_key(key));
    if (!parsed.is_mark) {
      writer_.add(key, value);
      return {};
    }
    ASSIGN_OR_RETURN(const EndMark mark, decode_mark(value));
    // An end mark that has come back can be equal to the last one.
    if (mark != mark_ || std::exchange(marked_, true)) return {};
    writer_.add(mark_key(mark.revision, is_whole_ ? kOnlyBatch : parsed.batch), encode_mark(mark));
    return {};
  }

  const std::unique_ptr<DatabaseSnapshot> rows_;
  const bool is_whole_;  // false: the older history was sent as files, with its end marks
  const raft::SnapshotInfo info_;
  const EndMark mark_;
  Recovery check_;  // a damaged state does not become a complete snapshot
  StreamWriter writer_;
  bool marked_ = false;
  bool finished_ = false;
};

raft::Result<EndMark> mark_of_state(const DatabaseSnapshot& rows) {
  ASSIGN_OR_RETURN(const auto format, rows.get(kFormatKey));
  if (!format) return raft::fail(ErrorCode::kCorruption, rows.path(), "contains no state");
  if (!is_known_format(*format)) {
    return raft::fail(ErrorCode::kMismatch, rows.path(),
                      "has a state format that this version does not support");
  }
  return last_mark(rows);
}

}  // namespace

raft::Result<SnapshotHeader> read_snapshot_header(const DatabaseSnapshot& rows, std::uint64_t cluster_id) {
  ASSIGN_OR_RETURN(const EndMark mark, mark_of_state(rows));
  SnapshotHeader header{.cluster_id = cluster_id,
                        .last = mark.applied,
                        .revision = mark.revision,
                        .compacted = mark.compacted,
                        .configuration = {}};
  ASSIGN_OR_RETURN(const auto row, rows.last(kConfigurationPrefix));
  if (row) {
    ASSIGN_OR_RETURN(header.configuration, decode_configuration(row->first, row->second));
  }
  return header;
}

raft::Result<std::unique_ptr<StateStream>> open_state_source(std::unique_ptr<DatabaseSnapshot> rows,
                                                             std::uint64_t cluster_id, raft::Worker* helper) {
  ASSIGN_OR_RETURN(const SnapshotHeader header, read_snapshot_header(*rows, cluster_id));
  ASSIGN_OR_RETURN(const EndMark mark, mark_of_state(*rows));
  return std::make_unique<StateSource>(std::move(rows), header, mark, /*is_whole=*/true, helper);
}

raft::Result<std::unique_ptr<raft::SnapshotSource>> open_rest_of_copy(std::unique_ptr<DatabaseSnapshot> rows,
                                                                      const SnapshotHeader& header) {
  ASSIGN_OR_RETURN(const EndMark mark, mark_of_state(*rows));
  return std::make_unique<StateSource>(std::move(rows), header, mark, /*is_whole=*/false);
}

}  // namespace kv
