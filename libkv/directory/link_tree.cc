#include "libkv/directory/link_tree.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <system_error>

#include "libraft/base/durable_file.h"
#include "libraft/base/ownership.h"
#include "libraft/base/system_error.h"

namespace kv {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kCopiedBytes = 1U << 20U;

raft::Result<void> copy_bytes(int source, const std::string& from, int target, const std::string& to) {
  for (std::uint64_t offset = 0;; offset += kCopiedBytes) {
    ASSIGN_OR_RETURN(const std::string bytes, raft::read_at(source, offset, kCopiedBytes, from));
    if (!raft::write_all(target, bytes) || (bytes.size() < kCopiedBytes && ::fsync(target) != 0))
      return raft::fail(raft::system_error(to, errno));
    if (bytes.size() < kCopiedBytes) return {};
  }
}

/// std::filesystem::copy_file() fails where modes cannot be changed.
raft::Result<void> link_file(const std::string& from, const std::string& to) {
  if (::link(from.c_str(), to.c_str()) == 0) return {};
  const int source = ::open(from.c_str(), O_RDONLY | O_CLOEXEC);
  if (source < 0) return raft::fail(raft::system_error(from, errno));
  const int target =
      raft::create_file_at(AT_FDCWD, to, O_WRONLY | O_CLOEXEC, S_IRUSR | S_IWUSR, raft::Owner::kOfDirectory);
  auto copied = target < 0 ? raft::fail(raft::system_error(to, errno)) : copy_bytes(source, from, target, to);
  if (target >= 0) ::close(target);
  ::close(source);
  return copied;
}

bool is_left_out(const std::string& name) {
  return name == "LOCK" || name == "lost+found" || name.ends_with(".dbtmp");
}

}  // namespace

raft::Result<void> link_tree(const std::string& from, const std::string& to) {
  std::error_code error;
  if (!fs::is_directory(from, error)) return link_file(from, to);
  if (!fs::is_directory(to, error) &&
      raft::create_directory_at(AT_FDCWD, to, S_IRWXU | S_IRWXG | S_IRWXO, raft::Owner::kOfDirectory) != 0)
    return raft::fail(raft::system_error(to, errno));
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
