// The chunks of a snapshot that this member is receiving, in a file, so that the transfer can continue after
// a restart (libkv/machine/FORMAT.md#an-incomplete-snapshot-snappartial).
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "libraft/base/result.h"
#include "libraft/core/snapshot.h"

namespace leveldb {
class Env;
class WritableFile;
}  // namespace leveldb

namespace kv {

/// The file is not synced, so a power failure may destroy its end. Such a chunk and those after it are
/// ignored, and the snapshot itself is verified as a whole. Thread: one at a time.
class PartialSnapshot {
 public:
  /// `directory` is that of the states.
  PartialSnapshot(leveldb::Env& env, const std::string& directory);
  ~PartialSnapshot();

  /// Begins with the chunks that the file already contains, if they belong to `snapshot`. Passes each of them
  /// to `visit`, whose error is returned. Must be called first.
  [[nodiscard]] raft::Result<void> open(const raft::IncomingSnapshot& snapshot,
                                        const std::function<raft::Result<void>(std::string_view)>& visit);
  /// When this returns, the chunk survives the end of the process.
  [[nodiscard]] raft::Result<void> append(std::string_view chunk);
  [[nodiscard]] std::uint64_t chunks() const { return chunks_; }

  /// Removes the file and the staged tables. An error is remembered by the Env, and the file is removed at
  /// the next start.
  void remove();
  /// Removes only the file.
  void remove_chunks();
  /// Releases the space that another transfer has left.
  [[nodiscard]] raft::Result<void> remove_unless_of(const raft::IncomingSnapshot& snapshot);
  /// Removes the file unless its snapshot is newer than the state, whose last entry is `applied`. Otherwise
  /// returns the last entry of the snapshot.
  [[nodiscard]] raft::Result<std::optional<raft::Index>> remove_if_outdated(raft::Index applied);

 private:
  leveldb::Env& env_;
  const std::string directory_;
  const std::string path_;
  const std::string old_path_;  // of the file from before a restart, while it is being copied
  std::unique_ptr<leveldb::WritableFile> file_;
  std::uint64_t chunks_ = 0;
};

/// The files of a transfer from before the start, until a further transfer takes care of them. The member may
/// get the entries from a log instead, and they must not keep deleted values. Thread-safe.
class AbandonedTransfer {
 public:
  /// Looks for them in the directory of the states. `applied` is the last entry of the state.
  [[nodiscard]] raft::Result<void> find(leveldb::Env& env, const std::string& directory, raft::Index applied);
  /// Returns true once, when remove_if_outdated() is due. Never waits for the disk.
  [[nodiscard]] bool claim_if_outdated(raft::Index applied);
  void remove_if_outdated(leveldb::Env& env, const std::string& directory, raft::Index applied);
  /// Must be called before a PartialSnapshot is opened.
  void hand_over();
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }

 private:
  static constexpr raft::Index kNever{UINT64_MAX};

  std::atomic<std::uint64_t> bytes_ = 0;
  std::atomic<raft::Index> outdated_at_ = kNever;
  std::mutex mutex_;                 // guards the following member, and the files while that is set
  std::optional<raft::Index> last_;  // of the snapshot
};

}  // namespace kv
