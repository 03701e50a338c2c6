#include "libraft/base/durable_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <utility>

#include "libraft/base/descriptor.h"
#include "libraft/base/file_place.h"
#include "libraft/base/system_error.h"

namespace raft {
namespace {

std::string directory_above(const std::string& path) {
  const std::string parent = std::filesystem::path(path).parent_path().string();
  return parent.empty() ? "." : parent;
}

}  // namespace

FilePlace::FilePlace(const std::string& whole_path) : FilePlace(whole_path, AT_FDCWD, whole_path) {}

FilePlace::FilePlace(std::string whole_path, int held, std::string relative)
    : path(std::move(whole_path)), directory(held), name(std::move(relative)) {}

FilePlace FilePlace::parent() const {
  FilePlace result = *this;
  result.path = directory_above(path);
  result.name = directory_above(name);
  return result;
}

Owner FilePlace::owner() const {
  return directory == AT_FDCWD ? Owner::kCaller : Owner::kOfDirectory;
}

Result<void> sync_path(const FilePlace& place) {
  const Descriptor file(::openat(place.directory, place.name.c_str(), O_RDONLY | O_CLOEXEC));
  if (!file || ::fsync(*file) != 0) return fail(system_error(place.path, errno));
  return {};
}

Result<void> create_synced(const FilePlace& place, Owner owner,
                           const std::function<Result<void>(int fd)>& fill) {
  const Descriptor file(
      create_file_at(place.directory, place.name, O_WRONLY | O_CLOEXEC, S_IRUSR | S_IWUSR, owner));
  if (!file) return fail(system_error(place.path, errno));
  RETURN_IF_ERROR(fill(*file));
  if (::fsync(*file) != 0) return fail(system_error(place.path, errno));
  return {};
}

Result<void> write_durably(const FilePlace& place, std::string_view text, Owner owner) {
  const FilePlace temporary(place.path + ".new", place.directory, place.name + ".new");
  ::unlinkat(temporary.directory, temporary.name.c_str(), 0);  // it may have another owner or mode
  RETURN_IF_ERROR(create_synced(temporary, owner, [&](int fd) {
    return write_all(fd, text) ? Result<void>() : fail(system_error(temporary.path, errno));
  }));
  return rename_durably(temporary, place);
}

Result<void> rename_durably(const FilePlace& from, const FilePlace& to) {
  if (::renameat(from.directory, from.name.c_str(), to.directory, to.name.c_str()) != 0)
    return fail(system_error(to.path, errno));
  return sync_path(to.parent());
}

Result<void> sync_path(const std::string& path) {
  return sync_path(FilePlace(path));
}

Result<void> sync_parent(const std::string& path) {
  return sync_path(FilePlace(path).parent());
}

Result<void> write_durably(const std::string& path, std::string_view text, Owner owner) {
  return write_durably(FilePlace(path), text, owner);
}

Result<void> rename_durably(const std::string& from, const std::string& to) {
  return rename_durably(FilePlace(from), FilePlace(to));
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
