#include "libkv/snapshot/stream_writer.h"

#include <zstd.h>

#include <algorithm>
#include <utility>

#include "libraft/base/bytes.h"
#include "libraft/base/check.h"

namespace kv {
namespace {

/// The fastest level. It already compresses rows well, and uses little CPU time of the leader.
constexpr int kLevel = 1;
/// What repeats in a row is mostly in the rows just before it. A table of matches that stays in the first
/// cache of the CPU finds as much of that as the level's own, in less time.
constexpr int kHashLog = 11;
/// Compressed and encrypted values do not shrink again. After each block that shrinks by less than an eighth,
/// twice as many are hardly searched, up to this number.
constexpr int kSkippedBlocksMax = 15;
/// With fewer, the two threads often wait for each other.
constexpr std::size_t kHelpedBlocksMax = 4;

}  // namespace

class StreamWriter::Compressor {
 public:
  std::string_view compress(std::string_view rows) {
    ZSTD_CCtx_setParameter(context_.get(), ZSTD_c_compressionLevel, to_skip_ > 0 ? ZSTD_minCLevel() : kLevel);
    ZSTD_CCtx_setParameter(context_.get(), ZSTD_c_hashLog, kHashLog);
    const std::size_t size =
        ZSTD_compress2(context_.get(), compressed_.data(), compressed_.size(), rows.data(), rows.size());
    RAFT_CHECK(ZSTD_isError(size) == 0);
    if (to_skip_ > 0) {
      --to_skip_;
    } else if (size <= rows.size() - rows.size() / 8) {
      next_skip_ = 0;
    } else {
      to_skip_ = std::exchange(next_skip_, std::min(2 * next_skip_ + 1, kSkippedBlocksMax));
    }
    return std::string_view(compressed_).substr(0, size);
  }

 private:
  struct Free {
    void operator()(ZSTD_CCtx* context) const { ZSTD_freeCCtx(context); }
  };
  const std::unique_ptr<ZSTD_CCtx, Free> context_{ZSTD_createCCtx()};
  std::string compressed_ = std::string(ZSTD_compressBound(kBlockBytesMax), '\0');
  int to_skip_ = 0;
  int next_skip_ = 0;
};

StreamWriter::StreamWriter(const SnapshotHeader& header, raft::Worker* helper)
    : compressor_(std::make_unique<Compressor>()), helper_(helper) {
  emit(encode_header(header));
}

StreamWriter::~StreamWriter() {
  for (const auto& block : helped_) block.wait();
}

void StreamWriter::add(std::string_view key, std::string_view value) {
  RAFT_CHECK(!key.empty() && key.size() <= kRowKeyBytesMax && value.size() <= kRowValueBytesMax);
  const std::size_t before = block_.size();
  raft::ByteWriter writer(block_);
  writer.bytes(key);
  writer.bytes(value);
  ++totals_.rows;
  totals_.row_bytes += block_.size() - before;
  std::size_t written = 0;
  for (; block_.size() - written >= kBlockBytesMax; written += kBlockBytesMax) {
    write_block(std::string_view(block_).substr(written, kBlockBytesMax));
  }
  if (written > 0) block_.erase(0, written);
}

void StreamWriter::finish() {
  if (!block_.empty()) write_block(block_);
  block_.clear();
  await_blocks(0);
  std::string trailer;
  raft::ByteWriter writer(trailer);
  writer.u8(static_cast<std::uint8_t>(Tag::kTrailer));
  writer.u64(totals_.blocks);
  writer.u64(totals_.rows);
  writer.u64(totals_.row_bytes);
  emit(trailer);
  emit(digest_.value());
}

void StreamWriter::write_block(std::string_view rows) {
  if (helper_ == nullptr) return emit_block(rows.size(), compressor_->compress(rows));
  await_blocks(kHelpedBlocksMax - 1);
  const auto task = std::make_shared<std::packaged_task<Block()>>([this, kept = std::string(rows)] {
    return Block{.row_bytes = kept.size(), .compressed = std::string(compressor_->compress(kept))};
  });
  helped_.push_back(task->get_future());
  helper_->add({.run = [task](const std::stop_token& /*stop*/) { (*task)(); }, .is_abandoned = {}});
}

/// Emits the oldest blocks of the helper, until it has only `left`.
void StreamWriter::await_blocks(std::size_t left) {
  for (; helped_.size() > left; helped_.pop_front()) {
    const Block block = helped_.front().get();
    emit_block(block.row_bytes, block.compressed);
  }
}

void StreamWriter::emit_block(std::size_t row_bytes, std::string_view compressed) {
  std::string head;
  raft::ByteWriter writer(head);
  writer.u8(static_cast<std::uint8_t>(Tag::kBlock));
  writer.u32(static_cast<std::uint32_t>(row_bytes));
  writer.u32(static_cast<std::uint32_t>(compressed.size()));
  writer.u64(block_checksum(totals_.blocks, compressed));
  ++totals_.blocks;
  emit(head);
  emit(compressed);
}

void StreamWriter::emit(std::string_view bytes) {
  digest_.update(bytes);
  out_.erase(0, std::exchange(taken_, 0));
  out_ += bytes;
}

std::string StreamWriter::take(std::size_t bytes_max) {
  const std::size_t count = std::min(bytes_max, ready());
  std::string bytes = out_.substr(taken_, count);
  taken_ += count;
  return bytes;
}

}  // namespace kv
