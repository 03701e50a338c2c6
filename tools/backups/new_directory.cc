#include "tools/backups/new_directory.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <utility>
#include <vector>

#include "libkv/directory/backup_notes.h"
#include "libkv/directory/layout.h"
#include "libraft/base/durable_file.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/process/descriptors.h"

namespace tools {
namespace {

namespace fs = std::filesystem;

/// A file that marks the directory of an unfinished restore.
constexpr const char* kUnfinished = "/unfinished-restore";
/// The directory for the files in a directory that exists.
constexpr std::string_view kInside = "restore.partial";

/// Whether this entry of a data directory or of its folder `member` contains the identity.
bool has_identity(const std::string& name) {
  return name == "member" || name == "snap";
}

Outcome<void> create_private_directory(const std::string& path) {
  if (auto created = raft::create_directories_durably(fs::path(path).parent_path().string()); !created)
    return refuse(kExitCantCreate, created.error().text());
  if (::mkdir(path.c_str(), S_IRWXU) != 0) return refuse_errno(kExitCantCreate, path);
  const std::string marker = path + kUnfinished;
  const int fd = ::open(marker.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, S_IRUSR | S_IWUSR);
  if (fd < 0) return refuse_errno(kExitIo, marker);
  ::close(fd);
  return {};
}

Outcome<std::vector<std::string>> names_in(const std::string& directory) {
  const auto paths = raft::list_directory(directory);
  if (!paths) return refuse(kExitCantCreate, paths.error().text());
  std::vector<std::string> names;
  for (const fs::path& path : *paths) names.push_back(path.filename().string());
  return names;
}

/// Removes what an interrupted restore has moved up, and fails if there are other files. The identity moves
/// last, so no member can have used them as long as it has not.
Outcome<void> check_empty(const std::string& path, const std::string& partial) {
  std::error_code error;
  TRY_ASSIGN(std::vector<std::string> names, names_in(path));
  std::erase_if(names, [&](const std::string& name) {
    // An archiver that still runs can have written its notes again.
    return name == "lost+found" || name == kInside || name.starts_with(kv::kArchiverPrefix) ||
           "/" + name == kv::kConfirmRequestFile || kv::layout::is_leftover(fs::path(path) / name);
  });
  const bool was_interrupted =
      fs::exists(partial + kUnfinished, error) &&
      std::ranges::any_of(names_in(partial).value_or(std::vector<std::string>()), has_identity);
  const auto was_moved = [&](const std::string& name) {
    return was_interrupted && name == "wal" && !fs::exists(fs::path(partial) / name, error);
  };
  if (!std::ranges::all_of(names, was_moved))
    return refuse(kExitCantCreate, path + ": already exists and is not empty; choose a new directory");
  for (const std::string& name : names) fs::remove_all(fs::path(path) / name, error);
  return {};
}

/// If root restores into the directory of a service, the service must be able to open the files.
Outcome<void> give_to_owner_of(const std::string& path, const std::string& partial) {
  struct stat owner{};
  if (::geteuid() != 0 || ::stat(path.c_str(), &owner) != 0 || owner.st_uid == 0) return {};
  std::error_code error;
  for (fs::recursive_directory_iterator file(partial, error), end; !error && file != end;
       file.increment(error)) {
    if (::lchown(file->path().c_str(), owner.st_uid, owner.st_gid) != 0)
      return refuse_errno(kExitIo, file->path().string());
  }
  if (error) return refuse(kExitIo, partial + ": " + error.message());
  return {};
}

}  // namespace

NewDirectory::~NewDirectory() {
  std::error_code ignored;
  if (!partial_.empty()) fs::remove_all(partial_, ignored);
}

Outcome<void> NewDirectory::create(const std::string& path) {
  std::error_code error;
  std::string plain = path;
  while (plain.size() > 1 && plain.ends_with('/')) plain.pop_back();
  const bool exists = fs::exists(plain, error);
  if (!exists && fs::is_symlink(plain, error))
    return refuse(kExitCantCreate,
                  plain + ": is a link to a directory that does not exist; check that its disk is mounted");
  std::string partial = exists ? plain + "/" + std::string(kInside) : plain + ".partial";
  if (exists) TRY(check_empty(plain, partial));
  if (fs::exists(partial, error)) {
    if (!fs::exists(partial + kUnfinished, error)) {
      return refuse(kExitCantCreate,
                    partial + ": already exists, and was not created by kvsnap restore; move it away");
    }
    fs::remove_all(partial, error);
    if (error) return refuse(kExitIo, partial + ": " + error.message());
  }
  TRY(create_private_directory(partial));
  path_ = std::move(plain);
  partial_ = std::move(partial);
  return {};
}

Outcome<void> NewDirectory::move_up() {
  TRY(give_to_owner_of(path_, partial_));
  ::chmod(path_.c_str(), S_IRWXU);  // not allowed on a volume that belongs to another user
  TRY_ASSIGN(std::vector<std::string> names, names_in(partial_));
  std::ranges::partition(names, [](const std::string& name) { return !has_identity(name); });
  // From here on, a failure leaves the marker, by which the next restore recognizes the files.
  const std::string partial = std::exchange(partial_, {});
  for (const std::string& name : names) {
    if ("/" + name == kUnfinished) continue;
    TRY(raft::rename_durably((fs::path(partial) / name).string(), (fs::path(path_) / name).string()));
  }
  std::error_code ignored;
  fs::remove_all(partial, ignored);
  return outcome_of(raft::sync_path(path_));
}

Outcome<void> NewDirectory::finish() {
  // A source that could not be opened may have been left out.
  if (raft::has_lacked_descriptors()) return refuse(lack_of_descriptors());
  if (partial_ != path_ + ".partial") return move_up();
  const std::string marker = partial_ + kUnfinished;
  if (::unlink(marker.c_str()) != 0) return refuse_errno(kExitIo, marker);
  TRY(raft::sync_path(partial_));
  if (std::rename(partial_.c_str(), path_.c_str()) != 0) {
    return refuse_errno(kExitCantCreate, path_);
  }
  partial_.clear();
  const std::string parent = fs::path(path_).parent_path().string();
  return outcome_of(raft::sync_path(parent.empty() ? "." : parent));
}

}  // namespace tools
