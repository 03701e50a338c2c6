#include "libkv/directory/layout.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <system_error>

#include "libkv/directory/mount_point.h"
#include "libraft/base/descriptors.h"
#include "libraft/base/durable_file.h"

namespace kv::layout {

namespace fs = std::filesystem;

bool is_leftover(const fs::path& path) {
  const std::string name = path.filename();
  return name == "identity" ? is_guard(path) : name.starts_with("member.of-etcd-") || is_migration_link(path);
}

/// If another user has written the file, its size has to suffice. An identity is shorter.
bool is_guard(const std::string& path) {
  std::error_code ignored;
  if (fs::file_size(path, ignored) != kGuard.size()) return false;
  std::string text;
  return !std::getline(std::ifstream(path), text, '\0') || text == kGuard;
}

bool is_migration_link(const std::string& path) {
  std::error_code ignored;
  return fs::read_symlink(path, ignored).string().starts_with("member/");
}

std::vector<fs::path> etcd_log_files(const std::string& directory) {
  raft::Paths paths = raft::list_directory(directory).value_or(raft::Paths());
  std::erase_if(paths, [](const fs::path& path) {
    std::error_code ignored;
    if (path.extension() == ".wal") return fs::file_size(path, ignored) == kPlaceholder.size();
    return path.extension() != ".broken" && path.filename() != "0.tmp" && path.filename() != "1.tmp";
  });
  return paths;
}

raft::Result<std::string> occupy_database(const DataDirectory& directory) {
  const std::string database = directory.member() + kDatabase;
  const std::string second = directory.member() + kSecondHome;
  std::error_code ignored;
  RETURN_IF_ERROR(create_private(directory.member()));
  if (fs::file_size(database, ignored) == kPlaceholder.size()) RETURN_IF_ERROR(remove_tree(database));
  // k0s joins the cluster again unless it finds something other than a directory. A socket cannot be opened.
  const bool has_socket = fs::is_socket(database, ignored);
  const bool needs_socket = has_socket || std::getenv("_K0S_MANAGED") != nullptr;
  const std::string& home = needs_socket ? second : database;
  const std::string& other = needs_socket ? database : second;
  if (!fs::exists(home, ignored) && fs::is_directory(other, ignored))
    RETURN_IF_ERROR(raft::rename_durably(other, home));
  RETURN_IF_ERROR(create_private(home));
  if (needs_socket && !has_socket) {
    if (::mknod(database.c_str(), S_IFSOCK | S_IRUSR | S_IWUSR, 0) != 0)
      return raft::fail(raft::ErrorCode::kIo, database, std::strerror(errno));
    RETURN_IF_ERROR(raft::sync_path(directory.member() + "/snap"));
  }
  return home;
}

bool is_writable(const std::string& path) {
  return ::faccessat(AT_FDCWD, path.c_str(), W_OK, AT_EACCESS) == 0;
}

bool is_elsewhere(const std::string& path) {
  std::error_code ignored;
  return fs::is_symlink(path, ignored) || is_mount_point(path);
}

std::string real_path(const std::string& path) {
  std::error_code ignored;
  return fs::canonical(path, ignored).string();
}

raft::Result<void> create_private(const std::string& path, raft::Owner owner) {
  std::error_code ignored;
  if (fs::exists(path, ignored)) return {};
  if (fs::is_symlink(path, ignored)) {
    return raft::fail(raft::ErrorCode::kIo, path,
                      "is a link to a directory that does not exist; check that its disk is mounted");
  }
  if (const auto created = raft::create_directories_durably(path, owner); !created)
    return raft::fail(created.error().code, path, "cannot be created: " + created.error().what);
  ::chmod(path.c_str(), S_IRWXU);  // some file systems have no modes
  return {};
}

raft::Result<void> remove_tree(const std::string& path) {
  std::error_code error;
  if (!fs::exists(fs::symlink_status(path, error))) return {};
  RETURN_IF_ERROR(raft::NoDescriptorWait::check());
  fs::remove_all(path, error);
  if (error) return raft::fail(raft::ErrorCode::kIo, path, error.message());
  return raft::sync_path(fs::path(path).parent_path());
}

}  // namespace kv::layout
