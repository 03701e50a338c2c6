#include "libraft/disk/file_lock.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <cerrno>
#include <mutex>
#include <set>
#include <utility>

#include "libraft/base/descriptor.h"
#include "libraft/disk/files.h"

namespace raft {
namespace {

using FileId = std::pair<dev_t, ino_t>;

/// The kernel lets a process lock a file twice, and unlocks it when any of its descriptors is closed. So a
/// file that is in this table must not even be opened again.
struct LockedFiles {
  std::mutex mutex;
  std::set<FileId> ids;
};

/// Never destroyed, as the destructor of another static object may close a database.
LockedFiles& locked_files() {
  static auto* const files = std::make_unique<LockedFiles>().release();
  return *files;
}

class HeldLock final : public leveldb::FileLock {
 public:
  HeldLock(Descriptor file, FileId id) : file_(std::move(file)), id_(std::move(id)) {}
  ~HeldLock() override {
    const std::lock_guard guard(locked_files().mutex);
    file_.reset();  // before another thread can open the file
    locked_files().ids.erase(id_);
  }
  HeldLock(const HeldLock&) = delete;
  HeldLock& operator=(const HeldLock&) = delete;
  HeldLock(HeldLock&&) = delete;
  HeldLock& operator=(HeldLock&&) = delete;

 private:
  Descriptor file_;
  const FileId id_;
};

}  // namespace

leveldb::Status lock_file(const FilePlace& place, std::unique_ptr<leveldb::FileLock>& lock) {
  const auto in_use = [&](const std::string& how) {
    return leveldb::Status::IOError(place.path, "in use by another " + how);
  };
  auto& [mutex, ids] = locked_files();
  const std::lock_guard guard(mutex);
  struct stat found{};
  if (::fstatat(place.directory, place.name.c_str(), &found, 0) == 0 &&
      ids.contains({found.st_dev, found.st_ino}))
    return in_use("process, or by this one");
  Descriptor file(open_or_create(place, O_RDWR, S_IRUSR | S_IWUSR | S_IRGRP | S_IROTH));
  if (!file) return errno_status(place.path, errno);
  struct flock whole{};
  whole.l_type = F_WRLCK;
  if (::fstat(*file, &found) != 0 || ::fcntl(*file, F_SETLK, &whole) != 0)
    return errno == EAGAIN || errno == EACCES ? in_use("process") : errno_status(place.path, errno);
  lock = std::make_unique<HeldLock>(std::move(file), *ids.emplace(found.st_dev, found.st_ino).first);
  return leveldb::Status::OK();
}

}  // namespace raft
