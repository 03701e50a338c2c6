// The interface for all file operations on a data directory, except those that its databases make through
// their Env. It is implemented for the real file system, for a program's own Env, and by the simulator.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libraft/base/durable_file.h"
#include "libraft/base/ownership.h"
#include "libraft/base/result.h"
#include "libraft/directory/copies.h"
#include "libraft/export.h"

namespace leveldb {
class Env;
}

namespace raft {

class DescriptorWait;
class FailStopEnv;

/// Stands for the content of a file that the disk cannot read. No format accepts it, so such a file is
/// handled like one with a wrong byte.
inline constexpr std::string_view kUnreadableContent = "(unreadable)";

/// Changes are durable on return, unless a function says otherwise. Files that root creates belong to the
/// owner of their directory. Lookups follow links. Thread-safe.
class RAFT_EXPORT FileSystem {
 public:
  enum class Kind : std::uint8_t { kMissing, kFile, kDirectory, kSocket, kOther };
  /// The device and the inode, which tell a directory from its copy. Nothing if they are not known.
  using Inode = std::optional<std::pair<std::uint64_t, std::uint64_t>>;

  /// Returns the file system of `disk`, which must outlive the result. Null selects the real file system.
  static std::shared_ptr<FileSystem> of(leveldb::Env* disk);

  FileSystem() = default;
  virtual ~FileSystem() = default;
  FileSystem(const FileSystem&) = delete;
  FileSystem& operator=(const FileSystem&) = delete;
  FileSystem(FileSystem&&) = delete;
  FileSystem& operator=(FileSystem&&) = delete;

  /// False for the Env of a program, which has only what LevelDB needs.
  [[nodiscard]] virtual bool has_links() const = 0;
  /// Returns an Env for inspecting databases.
  [[nodiscard]] virtual leveldb::Env& env() const = 0;
  /// Returns the Env with which a member runs its databases, which are in `directories`. `wait` may be null.
  [[nodiscard]] virtual std::unique_ptr<FailStopEnv> member_env(
      std::vector<std::string> directories, std::shared_ptr<const DescriptorWait> wait) const = 0;
  /// Locks `file` as LevelDB does. The lock is held for as long as the result exists.
  virtual Result<std::shared_ptr<void>> lock(const std::string& file) = 0;
  /// Keeps `directory` open. While the newest result exists, write(), rename() and remove() use the open
  /// directory, even if it is renamed or something is mounted over it.
  [[nodiscard]] virtual std::shared_ptr<void> hold(const std::string& directory) = 0;

  // Lookups.

  /// Fails if it is not known whether the path exists.
  virtual Result<Kind> kind(const std::string& path) const = 0;
  [[nodiscard]] bool exists(const std::string& path, bool if_unknown = false) const;
  /// Use this only for files. If the lookup fails, the file counts as present, so that it is not overwritten.
  [[nodiscard]] virtual bool has_file(const std::string& path) const { return exists(path, true); }
  /// Returns nothing if the path is not a regular file, or if its size cannot be read.
  [[nodiscard]] std::optional<std::uint64_t> size(const std::string& path) const;
  /// The sum of size() for a tree.
  [[nodiscard]] std::uint64_t bytes_in(const std::string& path) const;
  [[nodiscard]] virtual Inode inode(const std::string& path) const = 0;
  /// Unlike inode(), it can be compared across a reboot. Nothing if it is not known.
  [[nodiscard]] virtual std::optional<FileOrigin> origin(const std::string& /*path*/) const {
    return std::nullopt;
  }
  /// Empty unless the path is a symbolic link.
  [[nodiscard]] virtual std::string link_target(const std::string& path) const = 0;
  /// Absolute, and without links. Empty if the path does not exist.
  [[nodiscard]] virtual std::string real_path(const std::string& path) const;
  [[nodiscard]] virtual bool is_mount_point(const std::string& path) const = 0;
  /// Whether the path is a link or a mount point, so that a rename would not move its data.
  [[nodiscard]] bool is_elsewhere(const std::string& path) const;
  [[nodiscard]] virtual bool is_writable(const std::string& path) const = 0;
  virtual Result<Paths> list(const std::string& directory) const = 0;
  /// Empty if there is no such directory, and an error if it cannot be read.
  Result<Paths> list_if_exists(const std::string& directory) const;
  /// Returns nothing if the file does not exist, kUnreadableContent after EIO, and otherwise an error if it
  /// cannot be read.
  Result<std::optional<std::string>> read(const std::string& path) const;

  // Changes.

  /// Replaces the file atomically.
  virtual Result<void> write(const std::string& path, std::string_view text) = 0;
  /// Also creates missing parents. It is no error if the directory exists.
  virtual Result<void> create_directory(const std::string& path, Owner owner) = 0;
  /// Gives a directory the mode 0700, where there are modes.
  virtual void make_private(const std::string& directory) = 0;
  virtual Result<void> rename(const std::string& from, const std::string& to) = 0;
  Result<void> rename_if_exists(const std::string& from, const std::string& to);
  /// Removes a file if it exists.
  virtual Result<void> remove(const std::string& path) = 0;
  /// Removes a file, a link or a tree if it exists. After a crash, a part of the tree may be left.
  virtual Result<void> remove_all(const std::string& path) = 0;

  // These changes are durable after sync() of the directory.

  virtual Result<void> sync(const std::string& directory) = 0;
  virtual void remove_if_empty(const std::string& directory) = 0;
  /// Creates a hard link, or a copy where that is not possible.
  virtual Result<void> link_or_copy(const std::string& from, const std::string& to) = 0;
  virtual Result<void> create_symlink(const std::string& target, const std::string& path) = 0;
  virtual Result<void> create_socket(const std::string& path) = 0;

 protected:
  /// Makes of(disk) return this object for as long as the result exists. A cast could not tell, because
  /// programs may compile their Env without type information.
  [[nodiscard]] std::shared_ptr<void> stand_for(const leveldb::Env* disk);

 private:
  /// Returns kCorruption for a read that fails with EIO.
  virtual Result<std::string> read_whole(const std::string& path) const = 0;
};

}  // namespace raft
