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
  fs::directory_iterator entry(from, error);
  for (; !error && entry != fs::directory_iterator(); entry.increment(error)) {
    const std::string name = entry->path().filename().string();
    if (!is_left_out(name)) RETURN_IF_ERROR(link_tree(entry->path().string(), to + "/" + name));
  }
  if (error) return link_error(from, error);
  return raft::sync_path(to);
}

raft::Result<void> move_log_files(const std::string& from, const std::string& to) {
  RETURN_IF_ERROR(raft::create_directories_durably(to));
  std::error_code error;
  for (fs::directory_iterator file(from, error), end; !error && file != end; file.increment(error)) {
    const std::string name = file->path().filename().string();
    if (name != "lost+found" && !name.starts_with("wal.") && !name.ends_with(".wal"))
      RETURN_IF_ERROR(raft::rename_durably(file->path().string(), (fs::path(to) / name).string()));
  }
  if (error) return link_error(from, error);
  return raft::sync_path(from);
}

}  // namespace kv
