// Access to the files beside the log and the state, which are read and replaced as a whole.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "libraft/base/result.h"
#include "libraft/export.h"

namespace leveldb {
class Env;
}

namespace raft {

/// All changes are durable on return. What root writes belongs to the owner of the directory. Thread-safe.
class RAFT_EXPORT SmallFiles {
 public:
  /// `disk` must outlive this object; null means the machine's files.
  explicit SmallFiles(leveldb::Env* disk) : disk_(disk) {}

  [[nodiscard]] leveldb::Env& env() const;
  [[nodiscard]] bool is_file_system() const { return disk_ == nullptr; }
  /// Returns a form of `path` that stays right if the program changes its working directory, if there is one.
  [[nodiscard]] std::string anchored(const std::string& path) const;
  /// Also for directories.
  [[nodiscard]] bool exists(const std::string& path, bool if_unknown = false) const;
  /// Only for files. One that cannot be looked up counts as there, so that nobody takes its place.
  [[nodiscard]] bool has_file(const std::string& path) const;
  /// The device and the inode, which tell a directory from its copy. Nothing if they are not known.
  using Inode = std::optional<std::pair<std::uint64_t, std::uint64_t>>;
  [[nodiscard]] Inode inode(const std::string& path) const;
  /// Returns nothing if the file does not exist, and an error if it cannot be read.
  Result<std::optional<std::string>> read(const std::string& path) const;
  /// Replaces the file atomically.
  Result<void> write(const std::string& path, std::string_view text) const;
  /// These two do nothing if the file does not exist.
  Result<void> remove(const std::string& path) const;
  Result<void> rename(const std::string& from, const std::string& to) const;

  // These three are for a directory with all that is in it.
  Result<void> create_directory(const std::string& path) const;
  /// Files that cannot be measured count as empty.
  [[nodiscard]] std::uint64_t bytes_in(const std::string& path) const;
  /// Not durable: after a crash, some of it may be left.
  Result<void> remove_all(const std::string& path) const;

 private:
  leveldb::Env* disk_;
};

}  // namespace raft
