#include "libkv/machine/states/partial_snapshot.h"

#include <leveldb/env.h>

#include <optional>
#include <utility>
#include <vector>

#include "libkv/mvcc/rows/record.h"
#include "libkv/mvcc/storage/block_file.h"
#include "libkv/snapshot/copy/staged_tables.h"
#include "libraft/base/bytes.h"
#include "libraft/base/checksum.h"
#include "libraft/disk/database.h"

namespace kv {
namespace {

constexpr std::uint32_t kFormat = 1;
constexpr std::size_t kHeaderBytes = 4 + 4 * 8 + 8;

std::string encode_header(const raft::IncomingSnapshot& snapshot) {
  std::string header;
  raft::ByteWriter writer(header);
  writer.u32(kFormat);
  writer.u64(snapshot.from.value());
  writer.u64(snapshot.transfer);
  writer.u64(snapshot.last.index.value());
  writer.u64(snapshot.last.term.value());
  writer.u64(raft::checksum(header));
  return header;
}

/// Returns the snapshot to which the chunks of a file belong, or nothing if there is no valid file.
raft::Result<std::optional<raft::IncomingSnapshot>> read_header(leveldb::Env& env, BlockReader& file) {
  RETURN_IF_ERROR(file.open(env));
  ASSIGN_OR_RETURN(const auto header, file.read(kHeaderBytes));
  raft::ByteReader reader(without_checksum(header.value_or(""), 0).value_or(""));
  if (reader.u32() != kFormat) return std::optional<raft::IncomingSnapshot>();
  raft::IncomingSnapshot snapshot;
  snapshot.from = raft::NodeId(reader.u64());
  snapshot.transfer = reader.u64();
  snapshot.last.index = raft::Index(reader.u64());
  snapshot.last.term = raft::Term(reader.u64());
  return std::optional(snapshot);
}

}  // namespace

PartialSnapshot::PartialSnapshot(leveldb::Env& env, const std::string& directory)
    : env_(env), directory_(directory), path_(directory + "/partial"), old_path_(path_ + ".old") {}

PartialSnapshot::~PartialSnapshot() = default;

/// Copies the chunks to a new file, because files are never opened again for appending
/// (libraft/disk/README.md#f3). Until that is done, the old file remains, under another name.
raft::Result<void> PartialSnapshot::open(const raft::IncomingSnapshot& snapshot,
                                         const std::function<raft::Result<void>(std::string_view)>& visit) {
  if (env_.FileExists(path_) && !env_.FileExists(old_path_)) {
    RETURN_IF_ERROR(raft::to_result(env_.RenameFile(path_, old_path_), path_));
  }
  leveldb::WritableFile* opened = nullptr;
  RETURN_IF_ERROR(raft::to_result(env_.NewWritableFile(path_, &opened), path_));
  file_.reset(opened);
  RETURN_IF_ERROR(raft::to_result(file_->Append(encode_header(snapshot)), path_));
  BlockReader before(old_path_, /*is_chained=*/false);
  ASSIGN_OR_RETURN(const auto found, read_header(env_, before));
  while (found == snapshot) {
    ASSIGN_OR_RETURN(const auto chunk, before.next(raft::kPayloadBytesMax));
    if (!chunk || chunk->empty()) break;
    RETURN_IF_ERROR(visit(*chunk));
    RETURN_IF_ERROR(append(*chunk));
  }
  if (chunks_ > 0) RETURN_IF_ERROR(raft::to_result(file_->Sync(), path_));
  if (env_.FileExists(old_path_)) return raft::to_result(env_.RemoveFile(old_path_), old_path_);
  return {};
}

raft::Result<void> PartialSnapshot::append(std::string_view chunk) {
  RETURN_IF_ERROR(append_block(*file_, path_, chunk));
  RETURN_IF_ERROR(raft::to_result(file_->Flush(), path_));
  ++chunks_;
  return {};
}

void PartialSnapshot::remove() {
  remove_chunks();
  static_cast<void>(remove_staged_tables(env_, directory_));
}

void PartialSnapshot::remove_chunks() {
  file_.reset();
  for (const std::string& path : {path_, old_path_}) {
    if (env_.FileExists(path)) env_.RemoveFile(path);
  }
}

raft::Result<std::optional<raft::Index>> PartialSnapshot::remove_if_outdated(raft::Index applied) {
  BlockReader file(env_.FileExists(old_path_) ? old_path_ : path_, /*is_chained=*/false);
  ASSIGN_OR_RETURN(const auto found, read_header(env_, file));
  if (found && found->last.index > applied) return found->last.index;
  remove();
  return std::nullopt;
}

raft::Result<void> PartialSnapshot::remove_unless_of(const raft::IncomingSnapshot& snapshot) {
  BlockReader file(env_.FileExists(old_path_) ? old_path_ : path_, /*is_chained=*/false);
  ASSIGN_OR_RETURN(const auto found, read_header(env_, file));
  if (found != snapshot) remove();
  return {};
}

raft::Result<void> AbandonedTransfer::find(leveldb::Env& env, const std::string& directory,
                                           raft::Index applied) {
  const std::lock_guard lock(mutex_);
  ASSIGN_OR_RETURN(last_, PartialSnapshot(env, directory).remove_if_outdated(applied));
  if (!last_) return {};
  outdated_at_ = *last_;
  std::vector<std::string> names;
  RETURN_IF_ERROR(raft::to_result(env.GetChildren(directory, &names), directory));
  for (const std::string& name : names) {
    std::uint64_t size = 0;
    if (name.starts_with("partial") && env.GetFileSize(directory + "/" + name, &size).ok()) bytes_ += size;
  }
  return {};
}

bool AbandonedTransfer::claim_if_outdated(raft::Index applied) {
  return applied >= outdated_at_.load() && outdated_at_.exchange(kNever) != kNever;
}

void AbandonedTransfer::remove_if_outdated(leveldb::Env& env, const std::string& directory,
                                           raft::Index applied) {
  const std::lock_guard lock(mutex_);
  if (!last_ || applied < *last_) return;
  PartialSnapshot(env, directory).remove();
  last_.reset();
  bytes_ = 0;
}

void AbandonedTransfer::hand_over() {
  const std::lock_guard lock(mutex_);
  last_.reset();
  bytes_ = 0;
}

}  // namespace kv
