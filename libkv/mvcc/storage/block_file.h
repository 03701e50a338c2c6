// Files of blocks, each of which follows its size (u32) and its checksum (u64): the saved index, and an
// incomplete snapshot.
#pragma once

#include <leveldb/env.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "libraft/base/bytes.h"
#include "libraft/base/checksum.h"
#include "libraft/disk/database.h"

namespace kv {

/// Returns the checksum of the block.
inline raft::Result<std::uint64_t> append_block(leveldb::WritableFile& file, const std::string& path,
                                                std::string_view block, std::uint64_t seed = 0) {
  const std::uint64_t sum = raft::checksum(block, seed);
  std::string head;
  raft::ByteWriter writer(head);
  writer.u32(static_cast<std::uint32_t>(block.size()));
  writer.u64(sum);
  RETURN_IF_ERROR(raft::to_result(file.Append(head), path));
  RETURN_IF_ERROR(raft::to_result(file.Append({block.data(), block.size()}), path));
  return sum;
}

class BlockReader {
 public:
  /// Valid until the next call. Nothing if the bytes are incomplete or damaged.
  using Bytes = std::optional<std::string_view>;

  /// With `is_chained`, the seed of each checksum is the previous one.
  BlockReader(std::string path, bool is_chained) : path_(std::move(path)), is_chained_(is_chained) {}

  /// A file that does not exist counts as empty.
  raft::Result<void> open(leveldb::Env& env) {
    if (!env.FileExists(path_)) return {};
    RETURN_IF_ERROR(raft::to_result(env.GetFileSize(path_, &left_), path_));
    leveldb::SequentialFile* opened = nullptr;
    RETURN_IF_ERROR(raft::to_result(env.NewSequentialFile(path_, &opened), path_));
    file_.reset(opened);
    return {};
  }

  raft::Result<Bytes> next(std::size_t bytes_max = SIZE_MAX) {
    ASSIGN_OR_RETURN(const Bytes head, read(4 + 8));
    raft::ByteReader reader(head.value_or(""));
    const std::size_t size = reader.u32();
    const std::uint64_t sum = reader.u64();
    if (!reader.ok() || size > bytes_max) return Bytes();
    ASSIGN_OR_RETURN(const Bytes block, read(size));
    if (!block || raft::checksum(*block, seed_) != sum) return Bytes();
    if (is_chained_) seed_ = sum;
    return block;
  }

  /// For bytes outside of the blocks.
  raft::Result<Bytes> read(std::size_t size) {
    if (size > left_) return Bytes();
    left_ -= size;
    buffer_.resize(size);
    for (std::size_t done = 0; done < size;) {
      leveldb::Slice piece;
      RETURN_IF_ERROR(raft::to_result(file_->Read(size - done, &piece, buffer_.data() + done), path_));
      if (piece.empty()) return Bytes();
      // An Env may return a view of its own memory instead of using the buffer.
      if (piece.data() != buffer_.data() + done)
        buffer_.replace(done, piece.size(), piece.data(), piece.size());
      done += piece.size();
    }
    return Bytes(buffer_);
  }

 private:
  const std::string path_;
  const bool is_chained_;
  std::unique_ptr<leveldb::SequentialFile> file_;
  std::uint64_t left_ = 0;
  std::uint64_t seed_ = 0;
  std::string buffer_;
};

}  // namespace kv
