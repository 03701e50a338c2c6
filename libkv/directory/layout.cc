#include "libkv/directory/layout.h"

#include <cstdlib>

#include "libraft/directory/machine_files.h"

namespace kv::layout {

namespace fs = std::filesystem;

bool is_leftover(const fs::path& path) {
  const std::string name = path.filename();
  const auto files = raft::make_machine_files();
  return name == "identity" ? is_guard(*files, path)
                            : name.starts_with("member.of-etcd-") || is_migration_link(*files, path);
}

bool has_fixed_text(const raft::FileSystem& files, const std::string& path, std::string_view fixed) {
  if (files.size(path) != fixed.size()) return false;
  const auto text = files.read(path);
  return !text || *text == fixed;
}

bool is_guard(const raft::FileSystem& files, const std::string& path) {
  return has_fixed_text(files, path, kGuard);
}

bool is_migration_link(const raft::FileSystem& files, const std::string& path) {
  return files.link_target(path).starts_with("member/");
}

raft::Result<raft::Paths> etcd_log_files(const raft::FileSystem& files, const std::string& directory) {
  ASSIGN_OR_RETURN(raft::Paths paths, files.list_if_exists(directory));
  std::erase_if(paths, [&files](const fs::path& path) {
    if (path.extension() == ".wal") return files.size(path) == kPlaceholder.size();
    return path.extension() != ".broken" && path.filename() != "0.tmp" && path.filename() != "1.tmp";
  });
  return paths;
}

raft::Result<std::string> occupy_database(const DataDirectory& directory) {
  const std::string database = directory.member() + kDatabase;
  const std::string second = directory.member() + kSecondHome;
  raft::FileSystem& files = directory.files();
  RETURN_IF_ERROR(create_private(files, directory.member()));
  if (files.size(database) == kPlaceholder.size()) RETURN_IF_ERROR(files.remove_all(database));
  // k0s joins the cluster again unless it finds something other than a directory. A socket cannot be opened.
  const bool has_socket =
      files.kind(database).value_or(raft::FileSystem::Kind::kOther) == raft::FileSystem::Kind::kSocket;
  const bool needs_socket = has_socket || std::getenv("_K0S_MANAGED") != nullptr;
  const std::string& home = needs_socket ? second : database;
  const std::string& other = needs_socket ? database : second;
  if (!files.exists(home) &&
      files.kind(other).value_or(raft::FileSystem::Kind::kOther) == raft::FileSystem::Kind::kDirectory)
    RETURN_IF_ERROR(files.rename(other, home));
  RETURN_IF_ERROR(create_private(files, home));
  if (needs_socket && !has_socket) {
    RETURN_IF_ERROR(files.create_socket(database));
    RETURN_IF_ERROR(files.sync(directory.member() + "/snap"));
  }
  return home;
}

raft::Result<void> create_private(raft::FileSystem& files, const std::string& path, raft::Owner owner) {
  if (files.exists(path)) return {};
  if (!files.link_target(path).empty()) {
    return raft::fail(raft::ErrorCode::kIo, path,
                      "is a link to a directory that does not exist; check that its disk is mounted");
  }
  if (const auto created = files.create_directory(path, owner); !created)
    return raft::fail(created.error().code, path, "cannot be created: " + created.error().what,
                      created.error().cause);
  files.make_private(path);
  return {};
}

}  // namespace kv::layout
