#include "tools/backups/new_directory.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <utility>
#include <vector>

#include "libkv/directory/backup_notes.h"
#include "libkv/directory/layout.h"
#include "libkv/directory/unfinished_restore.h"
#include "libraft/base/durable_file.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/process/descriptors.h"

namespace tools {
namespace {

namespace fs = std::filesystem;

/// Beside the marker: the names that are being moved up, one in each line.
constexpr const char* kMovedNames = "/.moving";

/// Whether this entry of a data directory or of its folder `member` contains the identity.
bool has_identity(const std::string& name) {
  return name == "member" || name == "snap";
}

bool is_there(const fs::path& path) {
  std::error_code ignored;
  return fs::exists(fs::symlink_status(path, ignored));
}

bool is_unstarted_member(const std::string& path) {
  return is_there(kv::DataDirectory(path).home() + "/" + kv::kRestoredFile);
}

/// Locks the working directory of a restore.
Outcome<void> claim_partial(const std::string& partial, UseLock& lock) {
  const std::string marker = partial + kv::kRestoreMarker;
  std::error_code error;
  const bool is_ours = fs::is_directory(fs::symlink_status(partial, error)) &&
                       (is_there(marker) || fs::is_empty(partial, error));
  if (error) return refuse(kExitCantCreate, partial + ": " + error.message());
  if (!is_ours)
    return refuse(kExitCantCreate,
                  partial + ": already exists, and was not created by kvsnap restore; move it away");
  if (lock.take(marker)) return {};
  if (errno != EWOULDBLOCK) return refuse_errno(kExitCantCreate, marker);
  return refuse(kExitCantCreate, partial + ": another restore is writing it");
}

/// Takes back what an interrupted restore has moved up, unless that was everything. The identity moves last,
/// so no member can have used a part.
Outcome<void> take_back(const std::string& path, const std::string& partial, bool even_all) {
  if (!is_there(partial + kMovedNames)) return {};
  std::vector<std::string> moved;
  bool is_complete = true;
  std::ifstream list(partial + kMovedNames);
  for (std::string name; std::getline(list, name);) {
    if (name.contains('/') || is_there(fs::path(partial) / name)) {
      is_complete = false;
    } else if (is_there(fs::path(path) / name)) {
      moved.push_back(name);
    }
  }
  // Each part of --output-dir is a whole member.
  const bool is_used = std::ranges::any_of(moved, [&](const std::string& name) {
    const std::string part = fs::path(path) / name;
    return kv::DataDirectory(part).identity() && !is_unstarted_member(part);
  });
  if (is_used || (is_complete && !even_all)) moved.clear();
  for (const std::string& name : moved)
    TRY(raft::rename_durably(fs::path(path) / name, fs::path(partial) / name));
  if (::unlink((partial + kMovedNames).c_str()) != 0) return refuse_errno(kExitIo, partial + kMovedNames);
  return outcome_of(raft::sync_path(partial));
}

Outcome<std::vector<std::string>> names_in(const std::string& directory) {
  const auto paths = raft::list_directory(directory);
  if (!paths) return refuse(kExitCantCreate, paths.error().text());
  std::vector<std::string> names;
  for (const fs::path& path : *paths) names.push_back(path.filename().string());
  return names;
}

Outcome<void> check_empty(const std::string& path) {
  TRY_ASSIGN(std::vector<std::string> names, names_in(path));
  std::erase_if(names, [&](const std::string& name) {
    // An archiver that still runs can have written its notes again.
    return name == "lost+found" || "/" + name == kv::kPartialInside ||
           name.starts_with(kv::kArchiverPrefix) || "/" + name == kv::kConfirmRequestFile ||
           kv::layout::is_leftover(fs::path(path) / name);
  });
  if (names.empty()) return {};
  return refuse(kExitCantCreate,
                path + ": already exists and is not empty" +
                    (is_unstarted_member(path) ? ": it has a complete restore; start kvd, or " : "; ") +
                    "choose a new directory");
}

/// If root restores into the directory of a service, the service must be able to open the files.
Outcome<void> give_to_owner_of(const std::string& path, const std::string& partial) {
  struct stat owner{};
  if (::geteuid() != 0 || ::stat(path.c_str(), &owner) != 0 || owner.st_uid == 0) return {};
  if (!give_contents_to(partial, owner.st_uid, owner.st_gid))
    return refuse(kExitIo, partial + ": its files cannot be given to the owner of " + path);
  return {};
}

}  // namespace

NewDirectory::~NewDirectory() {
  discard();
  if (has_created_path_) ::rmdir(path_.c_str());  // only if it is empty
}

void NewDirectory::discard() {
  if (partial_.empty()) return;
  const std::string partial = std::exchange(partial_, {});
  const std::string marker = partial + kv::kRestoreMarker;
  const bool is_empty = remove_siblings(marker);
  removal_.reset();
  if (!is_empty || keeps_marker_) return;
  ::unlink(marker.c_str());
  lock_.release();
  if (::rmdir(partial.c_str()) == 0) static_cast<void>(raft::sync_parent(partial));
}

Outcome<void> NewDirectory::create_for_log(const std::string& path, bool is_repeated) {
  // The list of the moved files needs a place that remains when they have moved.
  has_created_path_ = !is_there(path);
  if (const auto created = has_created_path_ ? raft::create_directories_durably(path) : raft::Result<void>();
      !created)
    return refuse(kExitCantCreate, created.error().text());
  return create(path, is_repeated);
}

Outcome<void> NewDirectory::create(const std::string& path, bool takes_back_all) {
  std::error_code error;
  path_ = path;
  while (path_.size() > 1 && path_.ends_with('/')) path_.pop_back();
  const bool exists = fs::exists(path_, error);
  if (!exists && fs::is_symlink(path_, error))
    return refuse(kExitCantCreate,
                  path_ + ": is a link to a directory that does not exist; check that its disk is mounted");
  ::unlink((path_ + kv::kRestoreMarker).c_str());  // after an interruption of the last step
  const std::string partial = path_ + (exists ? kv::kPartialInside : kv::kPartialBeside);
  const std::string marker = partial + kv::kRestoreMarker;
  // The directory may have been created since the last attempt, as systemd does before it starts kvd.
  const std::string earlier = path_ + kv::kPartialBeside;
  const bool has_earlier =
      exists && !fs::is_symlink(earlier, error) && is_there(earlier + kv::kRestoreMarker);
  if (UseLock other; has_earlier) TRY(claim_partial(earlier, other));
  const bool is_repeated = is_there(partial);
  // With an empty marker, there is no list of what has been moved, so the files stay as they are.
  if (exists && (!is_repeated || fs::file_size(marker, error) == 0)) TRY(check_empty(path_));
  if (!is_repeated) {
    if (auto created = raft::create_directories_durably(fs::path(partial).parent_path().string()); !created)
      return refuse(kExitCantCreate, created.error().text());
    if (::mkdir(partial.c_str(), S_IRWXU) != 0) return refuse_errno(kExitCantCreate, partial);
  }
  TRY(claim_partial(partial, lock_));
  TRY(take_back(path_, partial, takes_back_all));
  partial_ = partial;
  removal_.emplace(Leftover::kSiblings, marker);
  if (exists) TRY(check_empty(path_));
  keeps_marker_ = is_repeated || has_earlier;
  if (!remove_siblings(marker)) return refuse(kExitIo, partial + ": cannot be emptied");
  if ((exists && !raft::write_all(lock_.fd(), "..\n")) || ::fsync(lock_.fd()) != 0)
    return refuse_errno(kExitIo, marker);
  TRY(raft::sync_path(partial));
  TRY(raft::sync_parent(partial));
  if (has_earlier) remove_abandoned(Leftover::kDirectory, earlier + kv::kRestoreMarker);
  if (exists) ::rmdir(earlier.c_str());  // if it was interrupted before it had its marker
  return {};
}

Outcome<void> NewDirectory::move_up() {
  TRY(give_to_owner_of(path_, partial_));
  ::chmod(path_.c_str(), S_IRWXU);  // not allowed on a volume that belongs to another user
  TRY_ASSIGN(std::vector<std::string> names, names_in(partial_));
  std::erase_if(names, [](const std::string& name) { return "/" + name == kv::kRestoreMarker; });
  std::ranges::partition(names, [](const std::string& name) { return !has_identity(name); });
  std::string list;
  for (const std::string& name : names) list += name + "\n";
  TRY(raft::write_durably(partial_ + kMovedNames, list));
  for (const std::string& name : names)
    TRY(raft::rename_durably(fs::path(partial_) / name, fs::path(path_) / name));
  return {};
}

Outcome<void> NewDirectory::finish(NewDirectory& log) {
  // A source that could not be opened may have been left out.
  if (raft::has_lacked_descriptors()) return refuse(lack_of_descriptors());
  const PostponedSignals postponed;
  Outcome<void> moved = [&]() -> Outcome<void> {
    if (!log.partial_.empty()) TRY(log.move_up());
    if (partial_ != path_ + kv::kPartialBeside) return move_up();
    TRY(raft::sync_path(partial_));
    if (std::rename(partial_.c_str(), path_.c_str()) != 0) return refuse_errno(kExitCantCreate, path_);
    partial_.clear();
    TRY(raft::sync_parent(path_));
    ::unlink((path_ + kv::kRestoreMarker).c_str());
    return {};
  }();
  for (NewDirectory* one : {this, &log}) {
    one->removal_.reset();
    one->keeps_marker_ = false;
    if (!moved) one->partial_.clear();  // the next restore needs the files to tell what has moved
    one->discard();
  }
  return moved;
}

}  // namespace tools
