// Writes a snapshot: takes rows, and returns the bytes.
#pragma once

#include <deque>
#include <future>
#include <memory>
#include <string>
#include <string_view>

#include "libkv/export.h"
#include "libkv/snapshot/digest.h"
#include "libkv/snapshot/format.h"
#include "libraft/base/worker.h"

namespace kv {

/// The same rows always give the same bytes. Holds a few blocks, and the bytes that have not been taken
/// yet. Thread: one.
class KV_EXPORT StreamWriter {
 public:
  /// With `helper`, blocks are compressed there while the next ones are filled. It must have one thread,
  /// which was started, and must outlive this object.
  explicit StreamWriter(const SnapshotHeader& header, raft::Worker* helper = nullptr);
  ~StreamWriter();
  StreamWriter(const StreamWriter&) = delete;
  StreamWriter& operator=(const StreamWriter&) = delete;

  /// Adds a row. Rows must be added in ascending order of their keys.
  void add(std::string_view key, std::string_view value);
  /// Writes the trailer. No more rows may be added.
  void finish();

  /// Number of bytes that can be taken.
  [[nodiscard]] std::size_t ready() const { return out_.size() - taken_; }
  /// Returns the next bytes, at most `bytes_max`.
  std::string take(std::size_t bytes_max);
  /// Has all bytes so far, also those that were not taken. After finish(), the caller may add more.
  [[nodiscard]] Digest& digest() { return digest_; }

 private:
  class Compressor;
  struct Block {
    std::size_t row_bytes = 0;
    std::string compressed;
  };

  void write_block(std::string_view rows);
  void await_blocks(std::size_t left);
  void emit_block(std::size_t row_bytes, std::string_view compressed);
  void emit(std::string_view bytes);

  const std::unique_ptr<Compressor> compressor_;
  raft::Worker* const helper_;
  std::deque<std::future<Block>> helped_;  // oldest first; only the helper uses compressor_
  Digest digest_;
  SnapshotTotals totals_;
  std::string block_;  // rows that do not fill a block yet
  std::string out_;
  std::size_t taken_ = 0;
};

}  // namespace kv
