// Implements FileSystem on a program's own Env, which has no links, mount points, owners or modes.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "libraft/directory/file_system.h"
#include "libraft/export.h"

namespace raft {

class RAFT_EXPORT EnvFiles : public FileSystem {
 public:
  explicit EnvFiles(leveldb::Env& disk) : disk_(disk) {}

  [[nodiscard]] bool has_links() const override { return false; }
  [[nodiscard]] leveldb::Env& env() const override { return disk_; }
  [[nodiscard]] std::unique_ptr<FailStopEnv> member_env(
      std::vector<std::string> directories, std::shared_ptr<const DescriptorWait> wait) const override;
  Result<std::shared_ptr<void>> lock(const std::string& file) override;
  [[nodiscard]] std::shared_ptr<void> hold(const std::string& /*directory*/) override { return nullptr; }

  Result<Kind> kind(const std::string& path) const override;
  [[nodiscard]] bool has_file(const std::string& path) const override;
  [[nodiscard]] Inode inode(const std::string& /*path*/) const override { return std::nullopt; }
  [[nodiscard]] std::string link_target(const std::string& /*path*/) const override { return ""; }
  [[nodiscard]] bool is_mount_point(const std::string& /*path*/) const override { return false; }
  [[nodiscard]] bool is_writable(const std::string& /*path*/) const override { return true; }
  Result<Paths> list(const std::string& directory) const override;

  Result<void> write(const std::string& path, std::string_view text) override;
  Result<void> create_directory(const std::string& path, Owner owner) override;
  void make_private(const std::string& /*directory*/) override {}
  Result<void> rename(const std::string& from, const std::string& to) override;
  Result<void> remove(const std::string& path) override;
  Result<void> remove_all(const std::string& path) override;

  Result<void> sync(const std::string& directory) override;
  void remove_if_empty(const std::string& directory) override;
  Result<void> link_or_copy(const std::string& from, const std::string& to) override;
  Result<void> create_symlink(const std::string& target, const std::string& path) override;
  Result<void> create_socket(const std::string& path) override;

 private:
  Result<std::string> read_whole(const std::string& path) const override;
  Result<void> sync_above(const std::string& path);

  leveldb::Env& disk_;
};

}  // namespace raft
