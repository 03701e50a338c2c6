// The part of DataDirectory that keeps etcd from starting, sets its files aside and puts them back. Files are
// moved one by one, because each directory may be a mount point or a link. The database decides whose the
// directory is, so it leaves first and returns last.
#include <leveldb/env.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <cstdio>
#include <filesystem>
#include <string>
#include <system_error>

#include "libkv/directory/data_directory.h"
#include "libkv/directory/layout.h"
#include "libkv/directory/link_tree.h"
#include "libraft/base/durable_file.h"

namespace kv {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view kKeptPrefix = "member.of-etcd-";
/// etcd takes this for the directory of a proxy, and does not start if it is a file.
constexpr const char* kEtcdProxy = "/proxy";

/// Returns the number and the path of the newest directory with a kept database; 0 if there is none.
std::pair<int, std::string> newest_kept(const DataDirectory& directory) {
  std::pair<int, std::string> newest;
  for (const std::string& parent : {directory.root(), directory.member()}) {
    for (const fs::path& path : raft::list_directory(parent).value_or(raft::Paths())) {
      const std::string name = path.filename();
      if (!name.starts_with(kKeptPrefix)) continue;
      int number = 0;
      std::from_chars(name.data() + kKeptPrefix.size(), name.data() + name.size(), number);
      std::error_code ignored;
      if (fs::exists(path / "snap/db", ignored) || fs::exists(path / "db", ignored))
        newest = std::max(newest, {number, path});
    }
  }
  return newest;
}

raft::Result<void> move_into(const fs::path& file, const fs::path& directory) {
  RETURN_IF_ERROR(raft::create_directories_durably(directory, raft::Owner::kOfDirectory));
  const fs::path to = directory / file.filename();
  if (std::rename(file.c_str(), to.c_str()) == 0) return raft::sync_path(directory);
  const fs::path partial = directory / "partial";
  RETURN_IF_ERROR(layout::remove_tree(partial));
  RETURN_IF_ERROR(link_tree(file, partial));
  RETURN_IF_ERROR(raft::rename_durably(partial, to));
  return layout::remove_tree(file);
}

/// Moves all files of etcd but the database into the folders snap and wal of `to`.
raft::Result<void> move_other_files(const std::string& snap, const std::string& wal, const std::string& to) {
  for (const fs::path& file : raft::list_directory(snap).value_or(raft::Paths())) {
    std::error_code ignored;
    if (file.filename() != "db" && fs::is_regular_file(file, ignored))
      RETURN_IF_ERROR(move_into(file, to + "/snap"));
  }
  for (const fs::path& file : layout::etcd_log_files(wal)) RETURN_IF_ERROR(move_into(file, to + "/wal"));
  return {};
}

/// For the moment in which there is no database. Without this file, etcd still finds its whole log then.
raft::Result<void> hold_off_etcd(const std::string& root) {
  std::error_code ignored;
  if (!layout::is_writable(root) || fs::exists(root + kEtcdProxy, ignored)) return {};
  return raft::write_durably(root + kEtcdProxy, layout::kPlaceholder);
}

}  // namespace

bool DataDirectory::has_placeholder() const {
  return is_placeholder(member() + layout::kDatabase);
}

bool DataDirectory::has_only_placeholders(const std::string& directory) const {
  return !exists(identity_file()) && !is_moving() &&
         (files().FileExists(directory + layout::kMigrating) ||
          is_placeholder(directory + layout::kDatabase) ||
          is_placeholder(directory + layout::kFirstEtcdSegment));
}

bool DataDirectory::is_placeholder(const std::string& path) const {
  std::uint64_t size = 0;  // a database is too large to be read
  return files().FileExists(path) && files().GetFileSize(path, &size).ok() &&
         size == layout::kPlaceholder.size() && read(path) == layout::kPlaceholder;
}

bool DataDirectory::has_etcd_database() const {
  const std::string path = member() + layout::kDatabase;
  std::error_code ignored;
  return files().FileExists(path) && fs::is_regular_file(path, ignored) && !has_placeholder();
}

/// --wal-dir may name the place of etcd's log.
bool DataDirectory::has_log_among_etcd_data() const {
  const std::string folder = layout::real_path(member());
  return !folder.empty() && (layout::real_path(log()) + "/").starts_with(folder + "/");
}

std::pair<std::string, std::string> DataDirectory::etcd_data_renaming() const {
  const std::string parent = layout::is_elsewhere(member()) || !layout::is_writable(root_) ? member() : root_;
  return {member() + layout::kDatabase,
          parent + "/" + std::string(kKeptPrefix) + std::to_string(newest_kept(*this).first + 1)};
}

raft::Result<void> DataDirectory::create_placeholders(const std::string& member, bool with_log) const {
  for (const std::string_view file : {layout::kDatabase, layout::kFirstEtcdSegment}) {
    const fs::path path = member + std::string(file);
    if (exists(path) || (file == layout::kFirstEtcdSegment && !with_log)) continue;
    RETURN_IF_ERROR(raft::create_directories_durably(path.parent_path(), raft::Owner::kOfDirectory));
    RETURN_IF_ERROR(write(path, layout::kPlaceholder));
  }
  return {};
}

raft::Result<std::string> DataDirectory::lock_out_etcd() const {
  if (disk_ != nullptr) return std::string();  // etcd only sees the machine's files
  const std::string folder = member();
  std::string kept;
  if (has_etcd_database()) {
    kept = etcd_data_renaming().second;
    RETURN_IF_ERROR(hold_off_etcd(root_));
    RETURN_IF_ERROR(layout::create_private(kept));
    RETURN_IF_ERROR(move_into(folder + layout::kDatabase, kept + "/snap"));
  }
  if (!is_flat()) RETURN_IF_ERROR(layout::occupy_database(*this));
  const bool is_interrupted = is_moving() || is_placeholder(root_ + kEtcdProxy);
  if (const auto [number, path] = newest_kept(*this); number > 0 && (!kept.empty() || is_interrupted))
    RETURN_IF_ERROR(move_other_files(folder + "/snap", folder + "/wal", path));
  if (is_flat()) {
    RETURN_IF_ERROR(create_placeholders(folder, !has_log_among_etcd_data()));
  } else {
    // k3s and RKE2 look for it. As with etcd, its name stays free for a log that is elsewhere.
    if (!has_separate_log())
      RETURN_IF_ERROR(raft::create_directories_durably(folder + "/wal", raft::Owner::kOfDirectory));
    if (folder != root_ && !exists(root_ + "/identity") && layout::is_writable(root_))
      RETURN_IF_ERROR(write(root_ + "/identity", layout::kGuard));
  }
  if (is_placeholder(root_ + kEtcdProxy)) RETURN_IF_ERROR(remove(root_ + kEtcdProxy));
  return kept;
}

raft::Result<void> DataDirectory::let_etcd_in(const std::string& kept) const {
  if (!has_etcd_database()) {
    const std::string folder = member();
    const std::string snap = exists(kept + "/db") ? kept : kept + "/snap";
    const bool is_interrupted =
        is_placeholder(root_ + kEtcdProxy) || !layout::is_writable(root_) || is_moving();
    if (!is_interrupted && !layout::etcd_log_files(kept + "/wal").empty() &&
        !layout::etcd_log_files(folder + "/wal").empty()) {
      return raft::fail(raft::ErrorCode::kMismatch, folder + "/wal",
                        "has files of another etcd log; move them away first");
    }
    RETURN_IF_ERROR(hold_off_etcd(root_));
    if (is_placeholder(folder + layout::kFirstEtcdSegment))
      RETURN_IF_ERROR(remove(folder + layout::kFirstEtcdSegment));
    RETURN_IF_ERROR(move_other_files(snap, kept + "/wal", folder));
    if (exists(folder + layout::kDatabase + "/."))
      RETURN_IF_ERROR(rename(folder + layout::kDatabase, folder + layout::kSecondHome));
    RETURN_IF_ERROR(move_into(snap + "/db", folder + "/snap"));
    for (const std::string& emptied : {kept + "/snap", kept + "/wal", kept}) ::rmdir(emptied.c_str());
  }
  return is_placeholder(root_ + kEtcdProxy) ? remove(root_ + kEtcdProxy) : raft::Result<void>();
}

}  // namespace kv
