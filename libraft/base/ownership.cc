#include "libraft/base/ownership.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>

#include "libraft/base/descriptor.h"

namespace raft {
namespace {

/// The parent stays open, so that its owner cannot make the path lead elsewhere in between.
template <class Create, class Give>
int create_and_give(int directory, const std::filesystem::path& path, Owner owner, Create create, Give give) {
  if (owner == Owner::kCaller || ::geteuid() != 0) return create(directory, path.c_str());
  const std::filesystem::path above = path.has_parent_path() ? path.parent_path() : ".";
  const Descriptor parent(::openat(directory, above.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  if (!parent) return -1;
  const std::filesystem::path name = path.filename();
  const int created = create(*parent, name.c_str());
  if (struct stat found{}; created >= 0 && ::fstat(*parent, &found) == 0 && found.st_uid != 0)
    static_cast<void>(give(*parent, name.c_str(), created, found));
  return created;
}

}  // namespace

int create_file_at(int directory, const std::string& path, int flags, mode_t mode, Owner owner) {
  return create_and_give(
      directory, path, owner,
      [&](int parent, const char* name) { return ::openat(parent, name, flags | O_CREAT | O_EXCL, mode); },
      [](int, const char*, int file, const struct stat& to) { return ::fchown(file, to.st_uid, to.st_gid); });
}

int create_directory_at(int directory, const std::string& path, mode_t mode, Owner owner) {
  return create_and_give(
      directory, path, owner, [&](int parent, const char* name) { return ::mkdirat(parent, name, mode); },
      [](int parent, const char* name, int, const struct stat& to) {
        return ::fchownat(parent, name, to.st_uid, to.st_gid, AT_SYMLINK_NOFOLLOW);
      });
}

}  // namespace raft
