#include "libkv/backup/backup_directory.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <memory>
#include <utility>

#include "libkv/directory/data_directory.h"
#include "libkv/snapshot/stream_reader.h"
#include "libraft/base/descriptor.h"
#include "libraft/base/durable_file.h"
#include "libraft/base/units.h"
#include "libraft/base/wall_clock.h"
#include "libraft/disk/member_env.h"
#include "libraft/log/follower.h"

namespace kv::backup {
namespace {

constexpr std::string_view kPartSuffix = ".part";
constexpr std::string_view kHistoryPrefix = "history-";

raft::Paths paths_in(const std::string& directory) {
  return raft::list_directory(directory).value_or(raft::Paths());
}

bool is_broken_link(const std::string& path) {
  std::error_code ignored;
  return std::filesystem::is_symlink(path, ignored) && !std::filesystem::exists(path, ignored);
}

std::string subdirectory_name(const History& history) {
  return std::string(kHistoryPrefix) + raft::format_hex(history.cluster) + "-" +
         std::to_string(history.branch);
}

std::optional<History> parse_subdirectory_name(std::string_view name) {
  if (!name.starts_with(kHistoryPrefix)) return std::nullopt;
  name.remove_prefix(kHistoryPrefix.size());
  const std::size_t dash = name.find('-');
  const auto cluster = raft::parse_number<std::uint64_t>(name.substr(0, dash), 16);
  const auto branch = raft::parse_number<std::uint32_t>(name.substr(dash + 1), 10);
  return dash != std::string_view::npos && cluster && branch ? std::optional(History{*cluster, *branch})
                                                             : std::nullopt;
}

std::optional<SnapshotHeader> read_backup_header(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  StreamReader reader({}, FileChecksum::kAllowed);
  // Byte by byte, so that damage after the header is not seen.
  for (char byte = 0; !reader.header() && file.get(byte);) {
    if (!reader.push({&byte, 1})) break;
  }
  return reader.header();
}

void add_backup_file(Catalog& catalog, const std::filesystem::path& file) {
  const std::string path = file.string();
  if (file.extension() == kPartSuffix && parse_backup_name(file.stem().string()))
    catalog.unfinished.push_back({.written = file_state(path).written, .path = path});
  const auto time = parse_backup_name(file.filename().string());
  if (!time) {
    const std::string name = file.filename();
    auto unknown = parse_segment_name(name) ? std::nullopt : guess_content(name);
    // A copy or a checksum is beside its original.
    if (!unknown || ::access((file.parent_path() / file.stem()).c_str(), F_OK) == 0) return;
    if (const FileState state = file_state(path); !unknown->time && state != FileState())
      unknown->time = state.written;
    catalog.unreadable.push_back({.time = unknown->time, .path = path});
    const bool is_uploaded = parse_listing("0 log/" + name).damage.empty();
    catalog.damage.push_back(path + (is_uploaded
                                         ? ": was uploaded, and is only of use with an uploaded backup"
                                         : ": has a name that this version does not understand"));
    return;
  }
  const auto header = read_backup_header(path);
  if (!header) {
    if (file_state(path) == FileState() && !is_broken_link(path)) return;  // it was pruned in the meantime
    catalog.unreadable.push_back({.time = time, .path = path});
    catalog.damage.push_back(path + ": cannot be read as a snapshot of kvd");
    return;
  }
  catalog.backups.push_back({.cluster = header->cluster_id,
                             .index = header->last.index,
                             .revision = header->revision,
                             .time = *time,
                             .path = path});
}

/// Whether this is a backup, a segment or a note of the cluster.
bool is_file_of(const std::filesystem::path& file, std::uint64_t cluster) {
  const std::string name = file.filename().string();
  if (const auto segment = parse_segment_name(name)) return segment->cluster == cluster;
  const auto header = parse_backup_name(name) ? read_backup_header(file.string()) : std::nullopt;
  if (header) return header->cluster_id == cluster;
  const auto note = read_note(file.string(), 3);
  return note && (*note)[0] == cluster && name.starts_with(raft::format_hex(cluster));
}

}  // namespace

BackupDirectory::BackupDirectory(const std::string& path) : root_(path) {
  while (root_.size() > 1 && root_.ends_with('/')) root_.pop_back();
  const std::filesystem::path given(root_);
  std::error_code ignored;
  if (given.filename() == "log" && !std::filesystem::is_directory(given / "log", ignored))
    root_ = given.has_parent_path() ? given.parent_path().string() : ".";
}

std::string BackupDirectory::archive() const {
  std::error_code ignored;
  const std::string log = root_ + "/log";
  // The target of a link may be on a disk that is not mounted.
  return std::filesystem::is_directory(log, ignored) || is_broken_link(log) ? log : root_;
}

std::vector<BackupDirectory::Subdirectory> BackupDirectory::subdirectories() const {
  std::vector<Subdirectory> found;
  for (const std::string& directory : {root_, root_ + "/log"}) {
    for (const std::filesystem::path& path : paths_in(directory)) {
      if (const auto history = parse_subdirectory_name(path.stem().string()))
        found.push_back({.history = *history, .is_complete = !path.has_extension(), .path = path.string()});
    }
  }
  return found;
}

History BackupDirectory::current(std::uint64_t cluster) const {
  History history{.cluster = cluster};
  for (const Subdirectory& one : subdirectories()) {
    if (one.history.cluster == cluster && one.is_complete)
      history.branch = std::max(history.branch, one.history.branch + 1);
  }
  return history;
}

std::string BackupDirectory::archive_of(const History& history) const {
  std::string list = current(history.cluster) == history ? archive() : "";
  for (const Subdirectory& one : subdirectories()) {
    if (one.history == history) list += (list.empty() ? "" : ",") + one.path;
  }
  return list;
}

bool BackupDirectory::is_half_set_aside(const History& history) const {
  return std::ranges::any_of(subdirectories(),
                             [&](const Subdirectory& one) { return one.history == history; });
}

raft::Result<void> BackupDirectory::set_aside(const History& history,
                                              void (*warn)(const std::string&)) const {
  const raft::Descriptor lock(::open(root_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  ::flock(*lock, LOCK_EX);  // some network file systems cannot lock directories
  if (current(history.cluster) != history) return {};
  // The archive can be another file system, so it has a subdirectory of its own.
  const std::string name = "/" + subdirectory_name(history);
  const std::string partial = name + std::string(kPartSuffix);
  for (const std::string& directory : {root_, root_ + "/log"}) {
    for (const std::filesystem::path& file : paths_in(directory)) {
      if (!is_file_of(file, history.cluster)) continue;
      RETURN_IF_ERROR(raft::create_directories_durably(directory + partial));
      RETURN_IF_ERROR(
          raft::rename_durably(file.string(), directory + partial + "/" + file.filename().string()));
    }
  }
  for (const std::string& directory : {root_, root_ + "/log"}) {
    if (::access((directory + partial).c_str(), F_OK) == 0)
      RETURN_IF_ERROR(raft::rename_durably(directory + partial, directory + name));
  }
  warn(root_ + ": cluster " + raft::format_hex(history.cluster) +
       " was put back to an older copy of its data, so a new history begins; the files of the previous one "
       "are now in " +
       name.substr(1));
  return {};
}

Catalog BackupDirectory::read_backups() const {
  Catalog catalog;
  for (const std::string& directory : {root_, root_ + "/log"}) {
    for (const std::filesystem::path& path : paths_in(directory)) add_backup_file(catalog, path);
  }
  std::map<std::uint64_t, std::uint64_t> branches;
  for (Backup& backup : catalog.backups) {
    if (!branches.contains(backup.cluster)) branches[backup.cluster] = current(backup.cluster).branch;
    backup.branch = branches[backup.cluster];
  }
  for (const Subdirectory& one : subdirectories()) {
    std::size_t next = catalog.backups.size();
    for (const std::filesystem::path& path : paths_in(one.path)) add_backup_file(catalog, path);
    for (; next < catalog.backups.size(); ++next) catalog.backups[next].branch = one.history.branch;
  }
  catalog.now = Time(raft::wall_clock_now());
  return catalog;
}

raft::Result<Catalog> BackupDirectory::read() {
  Catalog catalog = read_backups();
  std::map<std::string, ScannedSegment> before = std::exchange(scanned_, {});
  std::vector<Subdirectory> places = subdirectories();
  places.push_back({.path = archive()});
  for (const Subdirectory& place : places) {
    std::map<std::uint64_t, std::uint64_t> branches;
    const auto branch_of = [&](std::uint64_t cluster) {
      if (!branches.contains(cluster))
        branches[cluster] = (place.history.cluster == 0 ? current(cluster) : place.history).branch;
      return branches[cluster];
    };
    ASSIGN_OR_RETURN(const ArchiveFiles files, list_archive(place.path));
    for (const Confirmation& one : files.confirmations)
      catalog.confirmations.push_back(
          {one.cluster, branch_of(one.cluster), raft::Index(one.index), Time(one.time)});
    for (const ClockFault& one : files.clock_faults)
      catalog.clock_faults.push_back({one.cluster, branch_of(one.cluster), one.seen, one.until});
    for (const StoredSegment& segment : files.segments) {
      ScannedSegment& scanned = before[segment.path];
      if (scanned.state != file_state(segment.path)) {
        ASSIGN_OR_RETURN(scanned, scan_segment(segment));
      }
      for (Piece& piece : scanned.pieces) piece.branch = branch_of(piece.cluster);
      catalog.pieces.insert(catalog.pieces.end(), scanned.pieces.begin(), scanned.pieces.end());
      catalog.damage.insert(catalog.damage.end(), scanned.damage.begin(), scanned.damage.end());
      scanned_.insert(before.extract(segment.path));
    }
  }
  catalog.now = Time(raft::wall_clock_now());
  return catalog;
}

raft::Result<StoredLog> BackupDirectory::read_log(std::uint64_t cluster) const {
  const auto log = Archive::open(archive(), cluster);
  if (!log) return StoredLog();
  ASSIGN_OR_RETURN(const auto pieces, log->pieces(log->segments().back().id.first));
  return StoredLog{.last = last_mark(pieces),
                   .mark_at = [log](raft::Index index) { return log->mark_at(index); }};
}

raft::Result<Mark> committed_mark(const std::string& data_dir, raft::Index index) {
  if (index == raft::Index()) return Mark();
  const auto env = raft::make_checking_env();
  std::optional<raft::Entry> found;
  raft::LogFollower log(*env, DataDirectory::find(data_dir).log(), raft::Index());
  RETURN_IF_ERROR(log.poll([&](const raft::Entry& entry) {
    if (entry.index <= index) found = entry;
  }));
  return found ? mark_of(*found) : Mark();
}

}  // namespace kv::backup
