#include "libkv/directory/link_tree.h"

#include <filesystem>
#include <system_error>

#include "libraft/base/durable_file.h"

namespace kv {
namespace {

namespace fs = std::filesystem;

raft::Result<void> link_error(const std::string& path, const std::error_code& error) {
  const bool full = error == std::errc::no_space_on_device;
  return raft::fail(full ? raft::ErrorCode::kNoSpace : raft::ErrorCode::kIo, path, error.message());
}

raft::Result<void> link_file(const std::string& from, const std::string& to) {
  std::error_code error;
  fs::create_hard_link(from, to, error);
  if (!error) return {};
  fs::copy_file(from, to, error);
  if (error) return link_error(to, error);
  return raft::sync_path(to);
}

bool is_left_out(const std::string& name) {
  return name == "LOCK" || name == "lost+found" || name.ends_with(".dbtmp");
}

}  // namespace

raft::Result<void> link_tree(const std::string& from, const std::string& to) {
  std::error_code error;
  if (!fs::is_directory(from, error)) return link_file(from, to);
  fs::create_directory(to, error);
  if (error) return link_error(to, error);
  ASSIGN_OR_RETURN(const raft::Paths paths, raft::list_directory(from));
  for (const fs::path& path : paths) {
    if (!is_left_out(path.filename())) RETURN_IF_ERROR(link_tree(path, to / path.filename()));
  }
  return raft::sync_path(to);
}

raft::Result<void> move_log_files(const std::string& from, const std::string& to) {
  RETURN_IF_ERROR(raft::create_directories_durably(to));
  ASSIGN_OR_RETURN(const raft::Paths paths, raft::list_directory(from));
  for (const fs::path& path : paths) {
    const std::string name = path.filename().string();
    if (name != "lost+found" && !name.starts_with("wal.") && !name.ends_with(".wal"))
      RETURN_IF_ERROR(raft::rename_durably(path.string(), (fs::path(to) / name).string()));
  }
  return raft::sync_path(from);
}

}  // namespace kv
