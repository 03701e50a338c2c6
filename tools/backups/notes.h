// Notes are small files in the directory of backups (libkv/backup/FORMAT.md#a-directory-of-backups). Through
// them, the commands share facts about a destination that its listing does not show.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/backup/backup_directory.h"
#include "tools/common/cli/outcome.h"

namespace tools {

/// The small files in which notes are kept. Thread: any.
class NoteFiles {
 public:
  using Numbers = std::vector<std::uint64_t>;

  virtual ~NoteFiles() = default;

  /// See libkv/directory/backup_notes.h.
  virtual std::optional<Numbers> read(const std::string& path, std::size_t count) = 0;
  virtual Outcome<void> write(const std::string& path, const Numbers& numbers) = 0;
  /// Creates an empty file, unless it exists. This function and the following ones ignore errors.
  virtual void touch(const std::string& path) = 0;
  virtual void remove(const std::string& path) = 0;
  /// These two functions also work for files that are not notes.
  virtual std::vector<std::string> names_in(const std::string& directory, std::string_view prefix) = 0;
  virtual kv::backup::FileState state(const std::string& path) = 0;
};
NoteFiles& system_notes();

inline constexpr const char* kUploadPrefix = ".upload-";
/// Returns the work directory of the uploader for one remote, which has the notes about that remote.
std::string upload_directory(const std::string& root, const std::string& remote);
/// Returns the directory with the notes about `location`; empty unless that is BACKUP_DIR or REMOTE.
std::string notes_about(const std::string& location);

/// The notes of damage in a directory, as they were when the object was made. The subject of a note is the
/// name of a file on a remote, or the path or description of what is damaged in a directory of backups.
class DamageNotes {
 public:
  DamageNotes() = default;
  explicit DamageNotes(std::string directory, NoteFiles& files = system_notes());

  /// Does nothing if the note cannot be written, because a reader may lack the permission. Thread: any.
  static void add(const std::string& directory, const std::string& subject,
                  NoteFiles& files = system_notes());
  static void remove(const std::string& directory, const std::string& subject, NoteFiles& files);
  /// Deletes the notes of all other subjects.
  void keep_only(const std::vector<std::string>& subjects) const;

  [[nodiscard]] bool has(const std::string& subject) const;
  [[nodiscard]] bool has_more_than(const DamageNotes& earlier) const;
  /// Returns when the newest note was written; 0 if there is none.
  [[nodiscard]] std::uint64_t newest_time() const;

 private:
  std::string directory_;
  NoteFiles* files_ = nullptr;
  std::set<std::string> names_;
};

/// Records the newest confirmation whose entries a remote has, with the branch that the history has there.
Outcome<void> note_confirmed(const std::string& work, const kv::backup::Confirmed& confirmed,
                             NoteFiles& files);
/// Adds to the listing of a remote what the notes in `work` say, unless that is empty.
void apply_notes(kv::backup::Catalog& catalog, const std::string& work, NoteFiles& files = system_notes());

}  // namespace tools
