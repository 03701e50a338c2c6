// Saves the key index in a file beside the database, so that the next start does not have to read all records
// (libkv/mvcc/FORMAT.md#the-saved-index).
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "libkv/mvcc/compaction.h"
#include "libkv/mvcc/index/index_view.h"
#include "libkv/mvcc/index/key_index.h"
#include "libkv/mvcc/read/view_impl.h"
#include "libraft/base/result.h"

namespace leveldb {
class Env;
class WritableFile;
}  // namespace leveldb

namespace kv {

/// Writes an index, and the metadata of its last end mark, to the directory of the database, in small steps.
/// The last one replaces the previous file. It is not synced: a damaged file is ignored.
class IndexWriter {
 public:
  /// `view` is the one that was published with `metadata`.
  IndexWriter(leveldb::Env& env, const StoreMetadata& metadata, std::shared_ptr<const ReadView::Impl> view);
  ~IndexWriter();

  /// Returns false after the last step.
  [[nodiscard]] raft::Result<bool> step();
  /// The further steps leave the file in the page cache. Otherwise the last syncs of a stop or a restore
  /// would wait until the disk has all of it.
  void hurry() { is_hurried_ = true; }
  /// Removes what was written. No step may follow.
  void discard();

 private:
  [[nodiscard]] raft::Result<void> end_block();

  leveldb::Env& env_;
  const std::shared_ptr<const ReadView::Impl> view_;  // keeps the nodes of `next_`
  const std::string path_;
  const std::string temporary_;
  IndexCursor next_;
  std::unique_ptr<leveldb::WritableFile> file_;
  std::string content_;      // of the current block
  std::uint64_t chain_ = 0;  // the checksum of the previous one
  bool is_hurried_ = false;
};

/// Fills `index`, which must be empty, and returns the metadata. Returns nothing, and leaves the index empty,
/// if there is no valid file. The caller has to check that the index fits the database.
[[nodiscard]] std::optional<StoreMetadata> load_index(leveldb::Env& env, const std::string& directory,
                                                      NodePool& pool, KeyIndex& index);

[[nodiscard]] bool has_saved_index(leveldb::Env& env, const std::string& directory);
/// Removes the file. Errors are ignored.
void remove_saved_index(leveldb::Env& env, const std::string& directory);

}  // namespace kv
