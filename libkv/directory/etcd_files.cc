// The part of DataDirectory that keeps etcd from starting, sets its files aside and puts them back. Files are
// moved one by one, because each directory may be a mount point or a link. The database decides whose the
// directory is, so it leaves first and returns last.

#include <algorithm>
#include <charconv>
#include <filesystem>
#include <string>

#include "libkv/directory/data_directory.h"
#include "libkv/directory/layout.h"
#include "libkv/directory/link_tree.h"
#include "libraft/directory/file_system.h"

namespace kv {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view kKeptPrefix = "member.of-etcd-";
/// etcd takes this for the directory of a proxy, and does not start if it is a file.
constexpr const char* kEtcdProxy = "/proxy";

/// Returns the number and the path of the newest directory with a kept database; 0 if there is none.
raft::Result<std::pair<int, std::string>> newest_kept(const DataDirectory& directory) {
  const raft::FileSystem& files = directory.files();
  std::pair<int, std::string> newest;
  for (const std::string& parent : {directory.root(), directory.member()}) {
    ASSIGN_OR_RETURN(const raft::Paths paths, files.list_if_exists(parent));
    for (const fs::path& path : paths) {
      const std::string name = path.filename();
      if (!name.starts_with(kKeptPrefix)) continue;
      int number = 0;
      std::from_chars(name.data() + kKeptPrefix.size(), name.data() + name.size(), number);
      if (files.exists(path / "snap/db") || files.exists(path / "db"))
        newest = std::max(newest, {number, path});
    }
  }
  return newest;
}

/// Returns the directory in which the next database of etcd is kept.
raft::Result<std::string> next_kept(const DataDirectory& directory) {
  ASSIGN_OR_RETURN(const auto newest, newest_kept(directory));
  const raft::FileSystem& files = directory.files();
  const bool is_inside = files.is_elsewhere(directory.member()) || !files.is_writable(directory.root());
  return (is_inside ? directory.member() : directory.root()) + "/" + std::string(kKeptPrefix) +
         std::to_string(newest.first + 1);
}

raft::Result<void> move_into(raft::FileSystem& files, const fs::path& file, const fs::path& directory) {
  RETURN_IF_ERROR(files.create_directory(directory, raft::Owner::kOfDirectory));
  const fs::path to = directory / file.filename();
  if (auto moved = files.rename(file, to); moved || !files.exists(file)) return moved;
  const fs::path partial = directory / "partial";
  RETURN_IF_ERROR(files.remove_all(partial));
  RETURN_IF_ERROR(link_tree(files, file, partial));
  RETURN_IF_ERROR(files.rename(partial, to));
  return files.remove_all(file);
}

/// Moves all files of etcd but the database into the folders snap and wal of `to`.
raft::Result<void> move_other_files(raft::FileSystem& files, const std::string& snap, const std::string& wal,
                                    const std::string& to) {
  ASSIGN_OR_RETURN(const raft::Paths states, files.list_if_exists(snap));
  for (const fs::path& file : states) {
    if (file.filename() != "db" &&
        files.kind(file).value_or(raft::FileSystem::Kind::kOther) == raft::FileSystem::Kind::kFile)
      RETURN_IF_ERROR(move_into(files, file, to + "/snap"));
  }
  ASSIGN_OR_RETURN(const raft::Paths segments, layout::etcd_log_files(files, wal));
  for (const fs::path& file : segments) RETURN_IF_ERROR(move_into(files, file, to + "/wal"));
  return {};
}

/// For the moment in which there is no database. Without this file, etcd still finds its whole log then.
raft::Result<void> hold_off_etcd(raft::FileSystem& files, const std::string& root) {
  if (!files.is_writable(root) || files.exists(root + kEtcdProxy)) return {};
  return files.write(root + kEtcdProxy, layout::kPlaceholder);
}

}  // namespace

bool DataDirectory::has_placeholder() const {
  return is_placeholder(member() + layout::kDatabase);
}

bool DataDirectory::has_only_placeholders(const std::string& directory) const {
  return !exists(identity_file()) && !is_moving() &&
         (sees(directory + layout::kMigrating) || is_placeholder(directory + layout::kDatabase) ||
          is_placeholder(directory + layout::kFirstEtcdSegment));
}

bool DataDirectory::is_placeholder(const std::string& path) const {
  return layout::has_fixed_text(files(), path, layout::kPlaceholder);
}

bool DataDirectory::has_etcd_database() const {
  const std::string path = member() + layout::kDatabase;
  return files().size(path) && !has_placeholder();
}

/// --wal-dir may name the place of etcd's log.
bool DataDirectory::has_log_among_etcd_data() const {
  const std::string folder = files().real_path(member());
  return !folder.empty() && (files().real_path(log()) + "/").starts_with(folder + "/");
}

std::pair<std::string, std::string> DataDirectory::etcd_data_renaming() const {
  return {member() + layout::kDatabase,
          next_kept(*this).value_or(root_ + "/" + std::string(kKeptPrefix) + "N")};
}

raft::Result<void> DataDirectory::create_placeholders(const std::string& member, bool with_log) const {
  for (const std::string_view file : {layout::kDatabase, layout::kFirstEtcdSegment}) {
    const fs::path path = member + std::string(file);
    if (exists(path) || (file == layout::kFirstEtcdSegment && !with_log)) continue;
    RETURN_IF_ERROR(files().create_directory(path.parent_path(), raft::Owner::kOfDirectory));
    RETURN_IF_ERROR(write(path, layout::kPlaceholder));
  }
  return {};
}

raft::Result<void> DataDirectory::remove_placeholders() const {
  if (!has_placeholder()) return {};
  if (is_placeholder(member() + layout::kFirstEtcdSegment))
    RETURN_IF_ERROR(remove(member() + layout::kFirstEtcdSegment));
  RETURN_IF_ERROR(remove(member() + layout::kDatabase));
  for (const char* part : {"/wal", "/snap"}) files().remove_if_empty(member() + part);
  return {};
}

raft::Result<std::string> DataDirectory::lock_out_etcd() const {
  ASSIGN_OR_RETURN(std::string kept, take_places_of_etcd());
  const std::string guard = layout::identity_in(root_);
  if (files().has_links() && !is_flat() && member() != root_ && !exists(guard) && files().is_writable(root_))
    RETURN_IF_ERROR(write(guard, layout::kGuard));
  return kept;
}

raft::Result<std::string> DataDirectory::take_places_of_etcd() const {
  if (!files().has_links()) return std::string();  // etcd does not run on the Env of a program
  const std::string folder = member();
  std::string kept;
  if (has_etcd_database()) {
    ASSIGN_OR_RETURN(kept, next_kept(*this));
    RETURN_IF_ERROR(hold_off_etcd(files(), root_));
    RETURN_IF_ERROR(layout::create_private(files(), kept));
    RETURN_IF_ERROR(move_into(files(), folder + layout::kDatabase, kept + "/snap"));
  }
  if (!is_flat()) RETURN_IF_ERROR(layout::occupy_database(*this));
  const bool is_interrupted = is_moving() || is_placeholder(root_ + kEtcdProxy);
  if (!kept.empty() || is_interrupted) {
    ASSIGN_OR_RETURN(const auto newest, newest_kept(*this));
    if (newest.first > 0)
      RETURN_IF_ERROR(move_other_files(files(), folder + "/snap", folder + "/wal", newest.second));
  }
  if (is_flat()) {
    RETURN_IF_ERROR(create_placeholders(folder, !has_log_among_etcd_data()));
  } else if (!has_separate_log()) {
    // k3s and RKE2 look for member/wal. As in etcd, it is not created if the log is elsewhere.
    RETURN_IF_ERROR(files().create_directory(folder + "/wal", raft::Owner::kOfDirectory));
  }
  if (is_placeholder(root_ + kEtcdProxy)) RETURN_IF_ERROR(remove(root_ + kEtcdProxy));
  return kept;
}

raft::Result<void> DataDirectory::let_etcd_in(const std::string& kept) const {
  if (!has_etcd_database()) {
    const std::string folder = member();
    const std::string snap = exists(kept + "/db") ? kept : kept + "/snap";
    const bool is_interrupted =
        is_placeholder(root_ + kEtcdProxy) || !files().is_writable(root_) || is_moving();
    ASSIGN_OR_RETURN(const raft::Paths kept_log, layout::etcd_log_files(files(), kept + "/wal"));
    ASSIGN_OR_RETURN(const raft::Paths other_log, layout::etcd_log_files(files(), folder + "/wal"));
    if (!is_interrupted && !kept_log.empty() && !other_log.empty()) {
      return raft::fail(raft::ErrorCode::kMismatch, folder + "/wal",
                        "has files of another etcd log; move them away first");
    }
    RETURN_IF_ERROR(hold_off_etcd(files(), root_));
    if (is_placeholder(folder + layout::kFirstEtcdSegment))
      RETURN_IF_ERROR(remove(folder + layout::kFirstEtcdSegment));
    RETURN_IF_ERROR(move_other_files(files(), snap, kept + "/wal", folder));
    if (exists(folder + layout::kDatabase + "/."))
      RETURN_IF_ERROR(rename(folder + layout::kDatabase, folder + layout::kSecondHome));
    RETURN_IF_ERROR(move_into(files(), snap + "/db", folder + "/snap"));
    for (const std::string& emptied : {kept + "/snap", kept + "/wal", kept}) files().remove_if_empty(emptied);
  }
  return is_placeholder(root_ + kEtcdProxy) ? remove(root_ + kEtcdProxy) : raft::Result<void>();
}

}  // namespace kv
