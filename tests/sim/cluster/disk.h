// A simulated disk with all that a data directory uses: directories, links and mount points.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "libraft/directory/env_files.h"
#include "tests/support/fault_env.h"

namespace sim {

/// A directory or a symbolic link `p` is stored as the file `p/.`, so image() and restore() include it. Paths
/// are absolute. Not thread-safe.
class Disk final : public raft::testing::FaultEnv, public raft::EnvFiles {
 public:
  Disk() : EnvFiles(static_cast<leveldb::Env&>(*this)) {}

  /// Makes origin() answer, so that a member can tell its files from a copy.
  void show_origins() { shows_origins_ = true; }
  /// Makes the directory a file system of its own, with the files that it has.
  void mount(const std::string& directory);

  /// Gives all files other inodes, as `cp` does. restore() alone is like the snapshot of a virtual machine.
  void replace_by_copy();

  /// Makes one of the next calls that open a file for reading or list a directory find no free descriptor.
  void refuse_open(std::uint64_t opens_from_now) { refused_open_ = opens_ + opens_from_now; }
  /// Returns whether that call has happened. If not, it is no longer refused.
  bool end_refusal() { return std::exchange(refused_open_, UINT64_MAX) < opens_; }

  // leveldb::Env
  leveldb::Status NewSequentialFile(const std::string& path, leveldb::SequentialFile** file) override;
  leveldb::Status NewRandomAccessFile(const std::string& path, leveldb::RandomAccessFile** file) override;
  leveldb::Status NewWritableFile(const std::string& path, leveldb::WritableFile** file) override;
  bool FileExists(const std::string& path) override { return exists(path); }
  leveldb::Status GetChildren(const std::string& directory, std::vector<std::string>* names) override;
  leveldb::Status GetFileSize(const std::string& path, std::uint64_t* bytes) override;
  leveldb::Status RemoveFile(const std::string& path) override;
  leveldb::Status CreateDir(const std::string& path) override;
  leveldb::Status RemoveDir(const std::string& path) override;
  leveldb::Status DeleteDir(const std::string& path) override { return RemoveDir(path); }
  leveldb::Status RenameFile(const std::string& from, const std::string& to) override;

  // raft::FileSystem
  [[nodiscard]] bool has_links() const override { return true; }
  raft::Result<Kind> kind(const std::string& path) const override;
  [[nodiscard]] Inode inode(const std::string& path) const override;
  [[nodiscard]] std::optional<raft::FileOrigin> origin(const std::string& path) const override;
  [[nodiscard]] std::string link_target(const std::string& path) const override;
  [[nodiscard]] std::string real_path(const std::string& path) const override;
  [[nodiscard]] bool is_mount_point(const std::string& path) const override;
  raft::Result<void> remove_all(const std::string& path) override;
  raft::Result<void> sync(const std::string& /*directory*/) override { return {}; }
  raft::Result<void> link_or_copy(const std::string& from, const std::string& to) override;
  raft::Result<void> create_symlink(const std::string& target, const std::string& path) override;

 private:
  /// Follows all links in the path, or all but one at its end.
  [[nodiscard]] std::string followed(const std::string& path) const;
  [[nodiscard]] std::string place_of(const std::string& path) const;

  // These take the results of those.
  [[nodiscard]] bool is_directory(const std::string& place) const;
  [[nodiscard]] bool has_entries(const std::string& place) const;
  /// The mount point in which the name is.
  [[nodiscard]] std::string volume_of(const std::string& place) const;
  [[nodiscard]] leveldb::Status check_movable(const std::string& from, const std::string& to) const;
  leveldb::Status create(const std::string& place, std::string marker);
  leveldb::Status take_descriptor(const std::string& path);

  bool shows_origins_ = false;
  std::uint64_t opens_ = 0;
  std::uint64_t refused_open_ = UINT64_MAX;
  const std::shared_ptr<void> registration_ = stand_for(this);
};

}  // namespace sim
