#include "libkv/snapshot/copy/copied_history.h"

#include <utility>

#include "libkv/mvcc/storage/generations.h"
#include "libraft/base/check.h"
#include "libraft/disk/table_blocks.h"

namespace kv {

CopiedHistory::CopiedHistory(const StateSinkOptions& options, const std::string& directory)
    : cluster_id_(options.cluster_id),
      staged_(*options.env, directory),
      core_(std::make_shared<StoreCore>(nullptr, options.value_cache_bytes)) {}

raft::Result<std::string> CopiedHistory::write(std::string_view chunk) {
  if (part_ != Part::kTable) {
    RETURN_IF_ERROR(add_to_frame(chunk));
    return std::string(chunk);
  }
  if (chunk.size() > missing_) return corrupt("a chunk continues after the end of a table");
  RETURN_IF_ERROR(staged_.append(chunk));
  RETURN_IF_ERROR(added_to_table(chunk.size()));
  std::string note;
  raft::ByteWriter(note).varint(chunk.size());
  return note;
}

raft::Result<void> CopiedHistory::replay(std::string_view note) {
  if (part_ != Part::kTable) return add_to_frame(note);
  const std::uint64_t size = raft::ByteReader(note).varint();
  RETURN_IF_ERROR(staged_.reread(size, table().bytes));
  return added_to_table(size);
}

raft::Result<void> CopiedHistory::add_to_frame(std::string_view chunk) {
  while (!chunk.empty()) {
    if (part_ == Part::kTable || part_ == Part::kEnd)
      return corrupt("a chunk continues after the end of a frame");
    const std::string_view taken = chunk.substr(0, missing_);
    chunk.remove_prefix(taken.size());
    buffer_ += taken;
    bytes_ += taken.size();
    missing_ -= taken.size();
    if (missing_ == 0) RETURN_IF_ERROR(take_part(std::exchange(buffer_, {})));
  }
  return {};
}

raft::Result<void> CopiedHistory::take_part(const std::string& part) {
  raft::ByteReader fields(part);
  if (part_ == Part::kPrelude) {
    if (part != kCopyPrelude) return corrupt("this is not a copy of a state");
    expect(Part::kFrameHead, kCopyFrameHeadBytes);
    return {};
  }
  if (part_ == Part::kFrameHead) {
    const std::size_t size = fields.u32();
    if (size == 0 || size > kCopyFrameBytesMax)
      return corrupt("invalid frame size: " + std::to_string(size) + " bytes");
    frame_checksum_ = fields.u64();
    expect(Part::kFrame, size);
    return {};
  }
  if (raft::checksum(part) != frame_checksum_) return corrupt("the frame's checksum is wrong");
  return recovery_ ? take_generation(fields) : take_header(fields);
}

raft::Result<void> CopiedHistory::take_header(raft::ByteReader& fields) {
  const std::uint64_t cluster_id = fields.u64();
  revision_ = fields.i64();
  compacted_ = fields.i64();
  generation_count_ = fields.varint();
  if (!fields.done() || generation_count_ == 0 || compacted_ > revision_) return corrupt("malformed header");
  RETURN_IF_ERROR(check_snapshot_cluster(cluster_id, cluster_id_));
  recovery_.emplace(revision_, compacted_, core_->index);
  expect(Part::kFrameHead, kCopyFrameHeadBytes);
  return {};
}

raft::Result<void> CopiedHistory::take_generation(raft::ByteReader& fields) {
  Generation generation{.number = sealed_.size() + 1, .first = key_after(last_key_)};
  RETURN_IF_ERROR(generation.usage->add_row(numbered_key(kCatalogPrefix, 0), fields.bytes()));
  ASSIGN_OR_RETURN(SealedFiles files, SealedFiles::of(std::string(fields.bytes()), "a received MANIFEST"));
  if (!fields.done()) return corrupt("malformed generation");
  generation.usage->clear_size();  // a wrong count must not spread
  sealed_.push_back({.generation = std::move(generation), .files = std::move(files)});
  table_ = 0;
  expect(Part::kTable, table().bytes);
  return {};
}

raft::Result<void> CopiedHistory::added_to_table(std::size_t bytes) {
  bytes_ += bytes;
  missing_ -= bytes;
  if (missing_ > 0) return {};
  RETURN_IF_ERROR(index_table());
  if (++table_ < sealed_.back().files.tables.size()) {
    expect(Part::kTable, table().bytes);
  } else {
    expect(sealed_.size() < generation_count_ ? Part::kFrameHead : Part::kEnd, kCopyFrameHeadBytes);
  }
  return staged_.end_table();
}

raft::Result<void> CopiedHistory::index_table() {
  const Generation& generation = sealed_.back().generation;
  const raft::TableFile& file = table();
  const auto add = [&](std::string_view key, std::string_view value) -> raft::Result<void> {
    if (!is_history(key) || key <= last_key_ || key < file.first_key)
      return corrupt("the rows are not in order");
    last_key_ = key;
    const bool is_dead = is_journal(key) || generation.usage->is_dead(key);
    const std::uint64_t bytes = key.size() + plain_row_bytes(value);
    generation.usage->add({.bytes = bytes, .dead = is_dead ? bytes : 0});
    if (is_dead) return {};
    return recovery_->add_row(key, value);
  };
  RETURN_IF_ERROR(raft::for_each_table_row(staged_.content(), staged_.path(), add));
  if (file.first_key < generation.first || file.last_key != last_key_)
    return corrupt("a table does not match its MANIFEST");
  return {};
}

raft::Result<void> CopiedHistory::move_into(Database& database) {
  RAFT_CHECK(is_complete());
  return database.generations().prepend(sealed_, key_after(last_key_),
                                        [this](const std::string& to) { return staged_.move_next(to); });
}

raft::Result<std::unique_ptr<Store>> CopiedHistory::open_store(const StoreOptions& options) {
  ASSIGN_OR_RETURN(auto database, Database::open(options.env, options.path, options.write_buffer_bytes));
  ASSIGN_OR_RETURN(StoreMetadata metadata, finish_recovery(*database, key_after(last_key_), *recovery_));
  if (metadata.mark.revision != revision_ || metadata.mark.compacted != compacted_)
    return corrupt("the end mark does not match the header");
  core_->database = std::move(database);
  return Store::open_recovered(std::move(core_), std::move(metadata));
}

void CopiedHistory::expect(Part part, std::size_t bytes) {
  part_ = part;
  missing_ = bytes;
}

std::unexpected<raft::Error> CopiedHistory::corrupt(std::string what) const {
  return raft::fail(raft::ErrorCode::kCorruption, "byte " + std::to_string(bytes_), std::move(what));
}

}  // namespace kv
