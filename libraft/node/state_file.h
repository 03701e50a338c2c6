// Reads and writes the file `state` of a Node, and its snapshots (FORMAT.md in this folder). No function
// keeps more than one record of the program's state in memory.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "libraft/core/snapshot.h"
#include "libraft/node/member_commands.h"
#include "libraft/node/node.h"

namespace leveldb {
class Env;
class RandomAccessFile;
}  // namespace leveldb

namespace raft {

/// The part of a file that the node itself needs.
struct StateHead {
  /// What follows the head.
  enum class Kind : std::uint8_t {
    kMemoryState,  ///< one record: the result of MemoryState::save
    kDiskState,    ///< the records of DiskState::save
    kCheckpoint,   ///< nothing: the program has stored its DiskState itself
  };

  Kind kind = Kind::kMemoryState;
  SnapshotInfo info;
  NodeTable members;
  Index stored;  ///< only in a checkpoint: DiskState::last_stored(), which was durable then
};

/// Returns the bytes of a file as a stream. `records` is null for a checkpoint.
[[nodiscard]] std::unique_ptr<SnapshotSource> encode_state(const StateHead& head, DiskState::Records records);
/// Replaces the file at `path`, atomically and durably.
Result<void> write_state(leveldb::Env& env, const std::string& path, const StateHead& head,
                         DiskState::Records records);
/// Checks the checksum, and returns the number of bytes before it. If the file is replaced meanwhile, the old
/// one is read to its end.
Result<std::uint64_t> verify_state(const leveldb::RandomAccessFile& file, const std::string& path);

/// A file that has been verified. Thread: one.
class StateFile {
 public:
  /// Fails with kCorruption if the file is damaged, and with kMismatch if it has an unknown format, or is
  /// that of another kind of state than `is_in_memory` says.
  static Result<StateFile> open(leveldb::Env& env, const std::string& path, bool has_tls, bool is_in_memory);

  [[nodiscard]] const StateHead& head() const { return head_; }
  /// Returns nothing after the last one.
  Result<std::optional<std::string>> next_record();

 private:
  /// Returns the next bytes without consuming them: `bytes_max`, or fewer at the end.
  Result<std::string_view> peek(std::size_t bytes_max);
  Result<void> read_head(bool has_tls);

  std::string path_;
  std::shared_ptr<leveldb::RandomAccessFile> file_;  // unlike unique_ptr, it needs no header of LevelDB
  StateHead head_;
  std::uint64_t offset_ = 0;  // of the next byte
  std::uint64_t end_ = 0;     // the offset of the checksum
  std::string buffer_;
  std::uint64_t buffer_offset_ = 0;
};

/// Writes a received snapshot to a file.
class ReceivedStateFile : public SnapshotSink {
 public:
  /// The other parameters are those of StateFile::open().
  static Result<std::unique_ptr<SnapshotSink>> create(leveldb::Env& env, const std::string& path,
                                                      bool has_tls, bool is_in_memory);
  /// Requires that finish() has succeeded.
  [[nodiscard]] virtual StateFile& file() = 0;
};

}  // namespace raft
