#include "libraft/directory/small_files.h"

#include <fcntl.h>
#include <leveldb/env.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <system_error>
#include <utility>
#include <vector>

#include "libraft/base/descriptors.h"
#include "libraft/base/durable_file.h"
#include "libraft/base/system_error.h"
#include "libraft/disk/database.h"

namespace raft {
namespace {

Result<std::optional<std::string>> read_from_file_system(const std::string& path) {
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return fail(system_error(path, errno));
  struct stat found{};
  auto text = ::fstat(fd, &found) == 0 ? read_at(fd, 0, static_cast<std::size_t>(found.st_size), path)
                                       : fail(system_error(path, errno));
  ::close(fd);
  if (!text) return fail(std::move(text.error()));
  return std::move(*text);
}

/// Returns the paths of the entries of a directory; none for a file.
std::vector<std::string> names_below(leveldb::Env& env, const std::string& directory) {
  std::vector<std::string> names;
  static_cast<void>(env.GetChildren(directory, &names));
  std::erase_if(names, [](const std::string& name) { return name == "." || name == ".."; });
  for (std::string& name : names) name.insert(0, directory + "/");
  return names;
}

}  // namespace

leveldb::Env& SmallFiles::env() const {
  return is_file_system() ? *leveldb::Env::Default() : *disk_;
}

std::string SmallFiles::anchored(const std::string& path) const {
  std::error_code error;
  const std::filesystem::path here = std::filesystem::current_path(error);
  // The user may lack the right to pass through the directories above.
  return is_file_system() && !path.empty() && !error && exists(here) ? (here / path).string() : path;
}

bool SmallFiles::exists(const std::string& path, bool if_unknown) const {
  if (is_file_system()) {
    std::error_code error;
    return std::filesystem::exists(path, error) || (error && if_unknown);
  }
  // A disk in memory may know a directory only by the files in it.
  if (disk_->FileExists(path)) return true;
  std::vector<std::string> names;
  const leveldb::Status listed = disk_->GetChildren(path, &names);
  if (!listed.IsIOError()) return !names.empty();
  note_if_lack_of_descriptors(listed.ToString());
  return if_unknown;
}

bool SmallFiles::has_file(const std::string& path) const {
  return is_file_system() ? exists(path, true) : disk_->FileExists(path);
}

SmallFiles::Inode SmallFiles::inode(const std::string& path) const {
  struct stat found{};
  if (!is_file_system() || ::stat(path.c_str(), &found) != 0) return std::nullopt;
  return std::pair(found.st_dev, found.st_ino);
}

Result<std::optional<std::string>> SmallFiles::read(const std::string& path) const {
  if (!has_file(path)) return std::nullopt;
  if (is_file_system()) {
    auto text = read_from_file_system(path);
    return text || has_file(path) ? std::move(text) : std::nullopt;  // it may just have been removed
  }
  auto text = read_file(*disk_, path);
  if (text) return std::move(*text);
  note_if_lack_of_descriptors(text.error().what);
  return fail(text.error());
}

Result<void> SmallFiles::write(const std::string& path, std::string_view text) const {
  return is_file_system() ? write_durably(path, text, Owner::kOfDirectory)
                          : replace_file(*disk_, path, path + ".new", text);
}

Result<void> SmallFiles::remove(const std::string& path) const {
  if (!exists(path)) return {};
  RETURN_IF_ERROR(NoDescriptorWait::check());
  RETURN_IF_ERROR(to_result(env().RemoveFile(path), path));
  return is_file_system() ? sync_path(std::filesystem::path(path).parent_path()) : Result<void>();
}

Result<void> SmallFiles::rename(const std::string& from, const std::string& to) const {
  if (!exists(from, true)) return {};
  return is_file_system() ? rename_durably(from, to) : to_result(disk_->RenameFile(from, to), from);
}

Result<void> SmallFiles::create_directory(const std::string& path) const {
  if (is_file_system()) return create_directories_durably(path, Owner::kOfDirectory);
  return exists(path) ? Result<void>() : to_result(disk_->CreateDir(path), path);
}

std::uint64_t SmallFiles::bytes_in(const std::string& path) const {
  std::uint64_t bytes = 0;
  const auto names = names_below(env(), path);
  for (const std::string& name : names) bytes += bytes_in(name);
  std::error_code ignored;
  const bool is_file = is_file_system() ? std::filesystem::is_regular_file(path, ignored) : names.empty();
  if (is_file) static_cast<void>(env().GetFileSize(path, &bytes));
  return bytes;
}

Result<void> SmallFiles::remove_all(const std::string& path) const {
  if (is_file_system()) {
    std::error_code error;
    std::filesystem::remove_all(path, error);
    return error ? fail(system_error(path, error.value())) : Result<void>();
  }
  for (const std::string& name : names_below(*disk_, path)) RETURN_IF_ERROR(remove_all(name));
  if (!disk_->FileExists(path) || (disk_->RemoveDir(path).ok() && !disk_->FileExists(path))) return {};
  return to_result(disk_->RemoveFile(path), path);
}

}  // namespace raft
