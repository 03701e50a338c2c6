// A directory with backups and an archive (FORMAT.md#a-directory-of-backups).
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "libkv/backup/archive.h"
#include "libkv/backup/catalog.h"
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

/// Whether a committed entry of a member cannot be in the same log as those of the archive, whose last one is
/// `last`. Later entries show nothing.
KV_EXPORT bool contradicts(const raft::Entry& entry, const Archive& archive, const Mark& last);
/// Whether the member in `data_dir` was put back to an older copy of its data, and has continued differently
/// than the archive of its cluster.
KV_EXPORT raft::Result<bool> has_left_archive(const std::string& data_dir, const BackupDirectory& directory,
                                              std::uint64_t cluster);
/// The same for the pieces of a history on a remote.
KV_EXPORT raft::Result<bool> has_left_pieces(const std::string& data_dir, const std::vector<Piece>& pieces);

}  // namespace kv::backup
