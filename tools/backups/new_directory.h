// Creates a data directory atomically.
#pragma once

#include <optional>
#include <string>

#include "tools/common/cli/outcome.h"
#include "tools/common/files/leftovers.h"

namespace tools {

/// The files are created in `<path>.partial`, which finish() renames to `path`. If `path` exists, it may be a
/// mount point or a symbolic link, so they are created in a directory in it, and finish() moves them up and
/// gives them to the owner of `path`. If the object is destroyed before that, they are deleted. After an
/// interruption, a marker keeps kvd from starting until a restore has succeeded
/// (libkv/directory/FORMAT.md#an-unfinished-restore).
class NewDirectory {
 public:
  NewDirectory() = default;
  NewDirectory(const NewDirectory&) = delete;
  NewDirectory& operator=(const NewDirectory&) = delete;
  ~NewDirectory();

  /// Exit codes of failures: 73 if `path` contains more than lost+found, if another restore is writing to it,
  /// or if `<path>.partial` exists and is not from a restore; 74 for I/O errors. With `takes_back_all`, the
  /// files of an interrupted restore are removed even if all of them were in place.
  Outcome<void> create(const std::string& path, bool takes_back_all = false);
  /// The same for a separate log, which only counts once its data directory is complete. `is_repeated` tells
  /// that the restore of that directory was interrupted.
  Outcome<void> create_for_log(const std::string& path, bool is_repeated);
  /// Returns the directory in which to create the files; empty before create().
  [[nodiscard]] const std::string& partial() const { return partial_; }
  /// Moves the files of `log`, if it was created, and then these to their final paths. They are durable when
  /// the function returns.
  Outcome<void> finish(NewDirectory& log);

 private:
  Outcome<void> move_up();
  void discard();

  std::string path_;
  std::string partial_;  // empty: nothing to remove
  bool keeps_marker_ = false;
  bool has_created_path_ = false;
  UseLock lock_;
  std::optional<RemovedOnSignal> removal_;
};

}  // namespace tools
