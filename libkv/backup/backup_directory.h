// A directory with backups and an archive (FORMAT.md#a-directory-of-backups).
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "libkv/backup/archive.h"
#include "libkv/backup/remote_plan.h"
#include "libraft/base/result.h"

namespace kv::backup {

/// Other processes may write to the directory. Thread: one.
class KV_EXPORT BackupDirectory {
 public:
  /// `path` is the directory, or the archive `log` in it.
  explicit BackupDirectory(const std::string& path);

  [[nodiscard]] const std::string& root() const { return root_; }
  /// The directory `log`, unless the segments are beside the backups.
  [[nodiscard]] std::string archive() const;

  /// Returns the history of a cluster to which new files belong. Its earlier ones are in subdirectories.
  [[nodiscard]] History current(std::uint64_t cluster) const;
  /// Returns the directories with the segments of a history, for Archive::open().
  [[nodiscard]] std::string archive_of(const History& history) const;
  /// Moves the files of the current history to subdirectories, which begins the next one. Does nothing if
  /// another process has done so.
  [[nodiscard]] raft::Result<void> set_aside(const History& history, void (*warn)(const std::string&)) const;
  /// Whether that was interrupted.
  [[nodiscard]] bool is_half_set_aside(const History& history) const;

  /// Returns a catalog with only the backups, of which it reads the headers.
  [[nodiscard]] Catalog read_backups() const;
  /// Also verifies the checksums of all segments that have changed since the last call.
  [[nodiscard]] raft::Result<Catalog> read();
  /// Reads only the end of the current archive of a cluster.
  [[nodiscard]] raft::Result<StoredLog> read_log(std::uint64_t cluster) const;

 private:
  struct Subdirectory {
    History history;
    bool is_complete = false;
    std::string path;
  };
  [[nodiscard]] std::vector<Subdirectory> subdirectories() const;

  std::string root_;
  std::map<std::string, ScannedSegment> scanned_;  // by path
};

/// Returns the last committed entry up to `index` in the log of a member. Its index is 0 if there is none.
KV_EXPORT raft::Result<Mark> committed_mark(const std::string& data_dir, raft::Index index);

}  // namespace kv::backup
