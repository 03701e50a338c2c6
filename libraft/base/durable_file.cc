#include "libraft/base/durable_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>

#include "libraft/base/descriptors.h"

namespace raft {
namespace {

Result<void> system_error(const std::string& path, int error) {
  note_if_lack_of_descriptors(std::strerror(error));
  const auto code = error == ENOSPC || error == EDQUOT ? ErrorCode::kNoSpace : ErrorCode::kIo;
  return fail(code, path, std::strerror(error));
}

/// Makes the entry of `path` in its directory durable.
Result<void> sync_parent(const std::string& path) {
  const std::string directory = std::filesystem::path(path).parent_path().string();
  return sync_path(directory.empty() ? "." : directory);
}

/// Returns 0 or the number of the error.
int write_and_sync(int fd, std::string_view text) {
  if (::fchmod(fd, S_IRUSR | S_IWUSR) != 0) return errno;  // the file may have existed
  return write_all(fd, text) && ::fsync(fd) == 0 ? 0 : errno;
}

}  // namespace

Result<void> sync_path(const std::string& path) {
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return system_error(path, errno);
  const int failed = ::fsync(fd) != 0 ? errno : 0;
  ::close(fd);
  if (failed != 0) return system_error(path, failed);
  return {};
}

Result<void> write_durably(const std::string& path, std::string_view text) {
  RETURN_IF_ERROR(NoDescriptorWait::check());
  const std::string temporary = path + ".new";
  const int fd =
      ::open(temporary.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, S_IRUSR | S_IWUSR);
  if (fd < 0) return system_error(temporary, errno);
  const int failed = write_and_sync(fd, text);
  ::close(fd);
  if (failed != 0) return system_error(temporary, failed);
  return rename_durably(temporary, path);
}

Result<void> rename_durably(const std::string& from, const std::string& to) {
  RETURN_IF_ERROR(NoDescriptorWait::check());
  if (::rename(from.c_str(), to.c_str()) != 0) return system_error(to, errno);
  return sync_parent(to);
}

Result<void> create_directories_durably(const std::string& path) {
  std::error_code error;
  if (path.empty() || std::filesystem::exists(path, error)) return {};
  RETURN_IF_ERROR(create_directories_durably(std::filesystem::path(path).parent_path().string()));
  std::filesystem::create_directory(path, error);
  if (error) return system_error(path, error.value());
  return sync_parent(path);
}

bool write_all(int fd, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t count = ::write(fd, bytes.data(), bytes.size());
    if (count < 0 && errno != EINTR) return false;
    if (count > 0) bytes.remove_prefix(static_cast<std::size_t>(count));
  }
  return true;
}

Result<std::string> read_at(int fd, std::uint64_t offset, std::size_t bytes, const std::string& path) {
  std::string data(bytes, '\0');
  for (std::size_t done = 0; done < data.size();) {
    const ssize_t count = ::pread(fd, data.data() + done, bytes - done, static_cast<off_t>(offset + done));
    if (count < 0 && errno != EINTR) return fail(ErrorCode::kIo, path, std::strerror(errno));
    if (count == 0) data.resize(done);
    if (count > 0) done += static_cast<std::size_t>(count);
  }
  return data;
}

Result<Paths> list_directory(const std::string& path, ErrorCode if_missing) {
  Paths paths;
  std::error_code error;
  for (std::filesystem::directory_iterator at(path, error), end; !error && at != end; at.increment(error))
    paths.push_back(at->path());
  if (!error) return paths;
  note_if_lack_of_descriptors(error.message());
  return fail(error == std::errc::no_such_file_or_directory ? if_missing : ErrorCode::kIo, path,
              error.message());
}

}  // namespace raft
