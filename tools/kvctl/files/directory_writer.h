// Replaces all files of a directory in one step.
#pragma once

#include <deque>
#include <filesystem>
#include <set>
#include <string>
#include <string_view>

#include "libraft/base/descriptor.h"
#include "tools/common/cli/outcome.h"

namespace tools::kvctl {

/// Writes a new version of the directory (layout.h). Readers see none of it until finish() renames the link
/// ..data. The links of new names are made before that, and those of old ones are removed after it, so a
/// crash can leave only links that dangle and a version that nothing leads to. The next writer removes both.
///
/// Each version lists its own names, by which the next writer recognizes files that somebody else has added.
/// Not thread-safe.
class DirectoryWriter {
 public:
  explicit DirectoryWriter(std::filesystem::path directory) : root_(std::move(directory)) {}
  /// Removes whatever does not belong to the current version.
  ~DirectoryWriter();
  DirectoryWriter(const DirectoryWriter&) = delete;
  DirectoryWriter& operator=(const DirectoryWriter&) = delete;

  /// Creates the directory if necessary, and locks it. Fails with kExitCantCreate, also if it has other
  /// files.
  Outcome<void> open();
  /// Returns why there can be no file with this relative path, or an empty string if there can.
  [[nodiscard]] std::string_view why_no_file(const std::string& name) const;
  /// Names must come in ascending order, and be accepted by why_no_file(). This and finish() fail with
  /// kExitIo, or with kExitCantCreate if what is replaced has an owner or mode that cannot be kept.
  Outcome<void> add(const std::string& name, std::string_view content);
  Outcome<void> finish();

 private:
  struct OpenEntry {
    std::string name;
    raft::Descriptor file;
  };

  [[nodiscard]] Outcome<void> check_has_no_other_files() const;
  void remove_unused() const;
  Outcome<void> write_file(const std::string& name, std::string_view content);
  /// Opens a file or directory of the new version, until close_entries(). Returns -1 if that fails.
  int open_entry(const std::string& name, int flags);
  /// Gives a complete file or directory its owner and mode. It may be closed afterwards.
  Outcome<void> seal(int file, const std::string& name);
  /// Syncs and closes the open entries, which must be sealed.
  Outcome<void> close_entries();
  [[nodiscard]] std::unexpected<Failure> failed(const std::string& name) const;

  const std::filesystem::path root_;
  bool is_new_ = false;   // open() has created root_
  bool is_ours_ = false;  // root_ is locked, and has no other files
  raft::Descriptor root_fd_;
  std::string version_;  // the name of the new one
  raft::Descriptor version_fd_;
  std::set<std::string, std::less<>> files_;
  std::set<std::string> directories_;
  std::deque<OpenEntry> open_;
  std::size_t sealed_ = 0;
};

}  // namespace tools::kvctl
