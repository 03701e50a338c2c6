// What the commands have learnt about a destination that its listing does not show. They keep it as notes in
// the directory of backups (libkv/backup/FORMAT.md#a-directory-of-backups), so that it counts for all of
// them.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "libkv/backup/backup_directory.h"
#include "tools/common/cli/outcome.h"

namespace tools {

inline constexpr const char* kUploadPrefix = ".upload-";
/// Returns the work directory of the uploader for one remote, which has the notes about that remote.
std::string upload_directory(const kv::backup::BackupDirectory& directory, const std::string& remote);
/// Returns the directory with the notes about `location`; empty unless that is BACKUP_DIR or REMOTE.
std::string notes_about(const std::string& location);

/// The notes of damage in a directory, as they were when the object was made. The subject of a note is the
/// name of a file on a remote, or the path or description of what is damaged in a directory of backups.
class DamageNotes {
 public:
  DamageNotes() = default;
  explicit DamageNotes(std::string directory);

  /// Does nothing if the note cannot be written, because a reader may lack the permission. Thread: any.
  static void add(const std::string& directory, const std::string& subject);
  static void remove(const std::string& directory, const std::string& subject);
  /// Deletes the notes of all other subjects.
  void keep_only(const std::vector<std::string>& subjects) const;

  [[nodiscard]] bool has(const std::string& subject) const;
  [[nodiscard]] bool has_more_than(const DamageNotes& earlier) const;
  /// When the newest one was written; 0 if there is none.
  [[nodiscard]] std::uint64_t newest_time() const;

 private:
  std::string directory_;
  std::set<std::string> files_;
};

/// The newest confirmation whose entries a remote has, with the branch that the history has there.
Outcome<void> note_confirmed(const std::string& work, const kv::backup::Confirmed& confirmed);
std::optional<kv::backup::Confirmed> noted_confirmation(const std::string& work);

}  // namespace tools
