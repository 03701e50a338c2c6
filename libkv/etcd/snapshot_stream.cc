#include "libkv/etcd/snapshot_stream.h"

#include "libkv/snapshot/state_source.h"
#include "libraft/base/check.h"

namespace kv {
namespace {

/// The number of bytes that are written to memory at once.
constexpr std::size_t kPieceBytes = 256U << 10U;

}  // namespace

raft::Result<std::unique_ptr<EtcdSnapshotStream>> EtcdSnapshotStream::open(
    std::unique_ptr<DatabaseSnapshot> rows) {
  ASSIGN_OR_RETURN(const SnapshotHeader header,
                   read_snapshot_header(*rows, 0));  // etcd does not store the id
  return std::make_unique<EtcdSnapshotStream>(std::move(rows), header);
}

EtcdSnapshotStream::EtcdSnapshotStream(std::unique_ptr<DatabaseSnapshot> rows, const SnapshotHeader& header)
    : rows_(std::move(rows)),
      header_(header),
      check_(header.revision, header.compacted),
      writer_(std::make_unique<EtcdDatabaseWriter>(header_)) {
  rows_->seek("");
}

raft::Result<std::string> EtcdSnapshotStream::read(std::size_t bytes_max) {
  RAFT_CHECK(bytes_max > 0);
  if (!left_) {
    RETURN_IF_ERROR(measure_some());
    return std::string();
  }
  if (returned_ == ready_.size()) {
    RETURN_IF_ERROR(write_rows(kPieceBytes));
    ready_ = writer_->pages().take();
    returned_ = 0;
  }
  std::string bytes = ready_.substr(returned_, bytes_max);
  returned_ += bytes.size();
  *left_ -= bytes.size();
  return bytes;
}

std::optional<std::uint64_t> EtcdSnapshotStream::bytes_left() const {
  return left_;
}

raft::Result<void> EtcdSnapshotStream::measure_some() {
  RETURN_IF_ERROR(write_rows(kPieceBytes));
  writer_->pages().take();
  if (!finished_) return {};
  RETURN_IF_ERROR(check_.finish());
  left_ = writer_->pages().bytes();
  ready_ = writer_->pages().meta_pages();
  writer_ = std::make_unique<EtcdDatabaseWriter>(header_);
  finished_ = false;
  rows_->seek("");
  return {};
}

raft::Result<void> EtcdSnapshotStream::write_rows(std::size_t bytes) {
  while (!finished_ && writer_->pages().ready() < bytes) {
    if (rows_->valid()) {
      if (!left_) RETURN_IF_ERROR(check_.add_row(rows_->key(), rows_->value()));
      RETURN_IF_ERROR(writer_->add(rows_->key(), rows_->value()));
      rows_->next();
      continue;
    }
    RETURN_IF_ERROR(rows_->status());
    writer_->finish();
    finished_ = true;
  }
  return {};
}

}  // namespace kv
