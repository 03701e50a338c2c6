#include "tools/kvsnap/new_directory.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <utility>

#include "libraft/base/durable_file.h"
#include "tools/common/error_exit.h"

namespace tools::kvsnap {
namespace {

namespace fs = std::filesystem;

/// A file that marks the directory of an unfinished restore.
constexpr const char* kUnfinished = "/unfinished-restore";

Outcome<void> sync_directory(const std::string& path) {
  if (auto synced = raft::sync_path(path); !synced) return refuse(failure_of(synced.error()));
  return {};
}

Outcome<void> create_private_directory(const std::string& path) {
  if (auto created = raft::create_directories_durably(fs::path(path).parent_path().string()); !created)
    return refuse(kExitCantCreate, created.error().text());
  if (::mkdir(path.c_str(), S_IRWXU) != 0) return refuse(kExitCantCreate, path + ": " + std::strerror(errno));
  const std::string marker = path + kUnfinished;
  const int fd = ::open(marker.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, S_IRUSR | S_IWUSR);
  if (fd < 0) return refuse(kExitIo, marker + ": " + std::strerror(errno));
  ::close(fd);
  return {};
}

}  // namespace

NewDirectory::NewDirectory(std::string path) : path_(std::move(path)), partial_(path_ + ".partial") {}

NewDirectory::NewDirectory(NewDirectory&& other) noexcept
    : path_(std::move(other.path_)), partial_(std::exchange(other.partial_, {})) {}

NewDirectory::~NewDirectory() {
  std::error_code ignored;
  if (!partial_.empty()) fs::remove_all(partial_, ignored);
}

Outcome<NewDirectory> NewDirectory::make(const std::string& path) {
  std::error_code error;
  std::string plain = path;
  while (plain.size() > 1 && plain.ends_with('/')) plain.pop_back();
  if (fs::exists(plain, error) && (!fs::is_directory(plain, error) || !fs::is_empty(plain, error))) {
    return refuse(kExitCantCreate, plain + ": already exists and is not empty; choose a new directory");
  }
  const std::string partial = plain + ".partial";
  if (fs::exists(partial, error)) {
    if (!fs::exists(partial + kUnfinished, error)) {
      return refuse(kExitCantCreate,
                    partial + ": already exists, and was not created by kvsnap restore; move it away");
    }
    fs::remove_all(partial, error);
    if (error) return refuse(kExitIo, partial + ": " + error.message());
  }
  TRY(create_private_directory(partial));
  return NewDirectory(std::move(plain));
}

Outcome<void> NewDirectory::finish() {
  const std::string marker = partial_ + kUnfinished;
  if (::unlink(marker.c_str()) != 0) return refuse(kExitIo, marker + ": " + std::strerror(errno));
  TRY(sync_directory(partial_));
  if (std::rename(partial_.c_str(), path_.c_str()) != 0) {
    return refuse(kExitCantCreate, path_ + ": " + std::strerror(errno));
  }
  partial_.clear();
  const std::string parent = fs::path(path_).parent_path().string();
  return sync_directory(parent.empty() ? "." : parent);
}

}  // namespace tools::kvsnap
