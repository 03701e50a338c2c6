#include "libraft/base/durable_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <utility>

#include "libraft/base/system_error.h"

namespace raft {
Result<void> sync_parent(const std::string& path) {
  const std::string directory = std::filesystem::path(path).parent_path().string();
  return sync_path(directory.empty() ? "." : directory);
}

Result<void> sync_path(const std::string& path) {
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return fail(system_error(path, errno));
  const int failed = ::fsync(fd) != 0 ? errno : 0;
  ::close(fd);
  if (failed != 0) return fail(system_error(path, failed));
  return {};
}

Result<void> write_durably(const std::string& path, std::string_view text, Owner owner) {
  const std::string temporary = path + ".new";
  ::unlink(temporary.c_str());  // an earlier one may have another owner or mode
  const int fd = create_file_at(AT_FDCWD, temporary, O_WRONLY | O_CLOEXEC, S_IRUSR | S_IWUSR, owner);
  if (fd < 0) return fail(system_error(temporary, errno));
  const int failed = write_all(fd, text) && ::fsync(fd) == 0 ? 0 : errno;
  ::close(fd);
  if (failed != 0) return fail(system_error(temporary, failed));
  return rename_durably(temporary, path);
}

Result<void> rename_durably(const std::string& from, const std::string& to) {
  if (::rename(from.c_str(), to.c_str()) != 0) return fail(system_error(to, errno));
  return sync_parent(to);
}

Result<void> create_directories_durably(const std::string& path, Owner owner) {
  std::error_code error;
  if (path.empty() || std::filesystem::exists(path, error)) return {};
  RETURN_IF_ERROR(create_directories_durably(std::filesystem::path(path).parent_path().string(), owner));
  if (path.ends_with('/')) return {};
  if (create_directory_at(AT_FDCWD, path, S_IRWXU | S_IRWXG | S_IROTH | S_IXOTH, owner) != 0) {
    const int failed = errno;
    if (!std::filesystem::is_directory(path, error)) return fail(system_error(path, failed));
  }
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
    if (count < 0 && errno != EINTR) return fail(system_error(path, errno));
    if (count == 0) data.resize(done);
    if (count > 0) done += static_cast<std::size_t>(count);
  }
  return data;
}

std::string read_up_to(std::istream& in, std::size_t bytes) {
  std::string data(bytes, '\0');
  in.read(data.data(), std::ssize(data));
  data.resize(static_cast<std::size_t>(in.gcount()));
  return data;
}

Result<Paths> list_directory(const std::string& path, ErrorCode if_missing) {
  Paths paths;
  std::error_code error;
  for (std::filesystem::directory_iterator at(path, error), end; !error && at != end; at.increment(error))
    paths.push_back(at->path());
  if (!error) return paths;
  Error failure = system_error(path, error.value());
  if (error == std::errc::no_such_file_or_directory) failure.code = if_missing;
  return fail(std::move(failure));
}

}  // namespace raft
