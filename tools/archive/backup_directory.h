// A directory with backups and an archive (FORMAT.md#a-directory-of-backups).
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "tools/archive/archive.h"
#include "tools/archive/catalog.h"
#include "tools/common/outcome.h"

namespace tools {

/// In an archive: up to when the remote copy of a cluster is complete.
inline constexpr const char* kUploadedFile = "/uploaded";

/// Other processes may write to the directory. Thread: one.
class BackupDirectory {
 public:
  /// `path` is the directory, or the archive `log` in it.
  explicit BackupDirectory(const std::string& path);

  [[nodiscard]] const std::string& root() const { return root_; }
  /// The directory `log`, unless the segments are beside the backups.
  [[nodiscard]] std::string archive() const;

  /// Returns a catalog with only the backups, of which it reads the headers.
  [[nodiscard]] Catalog read_backups() const;
  /// Also verifies the checksums of all segments that have changed since the last call.
  [[nodiscard]] Outcome<Catalog> read();

 private:
  std::string root_;
  std::map<std::string, ScannedSegment> scanned_;  // by path
};

}  // namespace tools
