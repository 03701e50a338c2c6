#include "libkv/directory/migration.h"

#include <fnmatch.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <span>
#include <string>

#include "libkv/directory/layout.h"
#include "libkv/directory/link_tree.h"
#include "libraft/base/log_event.h"
#include "libraft/directory/file_system.h"
#include "libraft/disk/disk_env.h"
#include "libraft/membership/identity.h"

namespace kv {
namespace {

namespace fs = std::filesystem;

/// What belongs to a member besides its identity, state and log. A flat directory may have the user's files
/// too.
constexpr std::array kSmallFiles{"diverged-*",     "first-start",     "former-cluster", "former-peers",
                                 "founding",       "last-recovery",   "last-start",     "lease-reads",
                                 "lost-history-*", "moved-from-etcd", "recovery",       "repairs",
                                 "resync",         "set-aside",       "wal-dir"};
/// So do the notes for backups. They come and go, and a tool may have written them as another user.
constexpr std::array kNotes{"*.clock", "archiver-*", "confirm", "confirmed"};

/// The entries that come and go in a log or among the states, and the placeholder for etcd's log.
constexpr std::array kChangingNames{"000000*",      "[0-9][0-9][0-9][0-9][0-9][0-9].l[od][gb]",
                                    "MANIFEST-*",   "partial",
                                    "partial[.-]*", "segment-*"};

bool matches(const fs::path& path, std::span<const char* const> patterns) {
  return std::ranges::any_of(
      patterns, [&](const char* pattern) { return ::fnmatch(pattern, path.filename().c_str(), 0) == 0; });
}

raft::Result<raft::Paths> small_files_in(raft::FileSystem& files, const std::string& directory) {
  ASSIGN_OR_RETURN(const raft::Paths entries, files.list_if_exists(directory));
  raft::Paths paths;
  for (const fs::path& path : entries) {
    if (!matches(path, kSmallFiles) && !matches(path, kNotes)) continue;
    ASSIGN_OR_RETURN(const auto kind, files.kind(path));
    if (kind == raft::FileSystem::Kind::kFile) paths.push_back(path);
  }
  return paths;
}

raft::Result<void> remove_small_files(raft::FileSystem& files, const std::string& directory) {
  ASSIGN_OR_RETURN(const raft::Paths small, small_files_in(files, directory));
  for (const fs::path& file : small) RETURN_IF_ERROR(files.remove_all(file));
  return {};
}

/// The identity is last, as it makes `to` valid.
raft::Result<void> copy_small_files(const DataDirectory& from, const std::string& to) {
  raft::FileSystem& files = from.files();
  RETURN_IF_ERROR(remove_small_files(files, to));
  ASSIGN_OR_RETURN(const raft::Paths small, small_files_in(files, from.home()));
  for (const fs::path& file : small) {
    auto copied = link_tree(files, file, to / file.filename());
    if (copied) continue;
    // A note of the backup tools may belong to another user, or have gone meanwhile.
    const auto text = files.read(file);
    if (!matches(file, kNotes) || copied.error().cause != raft::Cause::kOther || (text && *text))
      return copied;
  }
  RETURN_IF_ERROR(files.remove_all(to + "/identity.new"));
  RETURN_IF_ERROR(link_tree(files, from.identity_file(), to + "/identity.new"));
  RETURN_IF_ERROR(files.sync(to));
  return files.rename(to + "/identity.new", to + "/identity");
}

bool is_same(raft::FileSystem& files, const std::string& one, const std::string& other) {
  return files.inode(one) && files.inode(one) == files.inode(other);
}

/// Removes the placeholder and an earlier copy of `source`. Other files, a mount point and a user's link
/// stay.
raft::Result<void> clear_target(raft::FileSystem& files, const std::string& path, const std::string& source) {
  if (layout::is_migration_link(files, path)) return files.remove_all(path);
  if (!files.exists(path)) return {};
  if (!files.inode(path) || !files.inode(source) || is_same(files, path, source))
    return raft::fail(raft::ErrorCode::kIo, path, "cannot be told apart from " + source);
  ASSIGN_OR_RETURN(const raft::Paths of_etcd, layout::etcd_log_files(files, path));
  ASSIGN_OR_RETURN(const raft::Paths entries, files.list(path));
  for (const fs::path& entry : entries) {
    const bool is_copy = matches(entry, kChangingNames) || files.exists(source / entry.filename());
    if (is_copy && entry.filename() != "lost+found" && std::ranges::count(of_etcd, entry) == 0)
      RETURN_IF_ERROR(files.remove_all(entry));
  }
  files.remove_if_empty(path);
  return {};
}

raft::Result<void> copy_part(raft::FileSystem& files, const std::string& from, const std::string& to) {
  RETURN_IF_ERROR(link_tree(files, from, to));
  const auto before = raft::disk_space(from, {});
  const auto after = raft::disk_space(to, {});
  if (before && after && after->is_nearly_full() && !before->is_nearly_full())
    return raft::fail(raft::ErrorCode::kNoSpace, to, "would have too little free space to accept writes");
  return {};
}

/// A link within the data directory is relative, so that a copy does not lead to the original's files.
std::string link_text(raft::FileSystem& files, const std::string& root, const std::string& target,
                      const fs::path& link) {
  const std::string inside = files.real_path(root) + "/";
  const std::string real = files.real_path(target);
  const std::string parent = files.real_path(link.parent_path());
  return real.starts_with(inside) && parent.starts_with(inside)
             ? fs::path(real).lexically_relative(parent).string()
             : real;
}

/// Makes the state or the log available at `to`. It is available at `from` at every moment.
raft::Result<void> bring_part(raft::FileSystem& files, const std::string& root, const std::string& from,
                              const std::string& to, bool may_copy) {
  if (!is_same(files, from, to)) {
    RETURN_IF_ERROR(clear_target(files, to, from));
    // A part that the user has put on another disk stays there.
    const bool stays = files.is_elsewhere(from);
    const std::string link = stays ? link_text(files, root, from, to) : to.substr(root.size() + 1);
    auto linked = files.create_symlink(link, to);
    if (linked && !stays) linked = files.exchange(from, to);
    if (!linked) {
      if (!may_copy) return linked;
      RETURN_IF_ERROR(clear_target(files, to, from));
      RETURN_IF_ERROR(copy_part(files, from, to));
    }
  }
  RETURN_IF_ERROR(files.sync(root));
  return files.sync(fs::path(to).parent_path());
}

raft::Result<void> fill_member_folder(const DataDirectory& directory, bool may_copy) {
  raft::FileSystem& files = directory.files();
  const std::string& root = directory.root();
  const std::string log = directory.member() + "/wal";
  const bool moves_log = !directory.has_separate_log();
  ASSIGN_OR_RETURN(const Identity identity, directory.identity());
  RETURN_IF_ERROR(directory.check_log(identity));
  if (!directory.is_in_use() || directory.is_moving() || directory.has_etcd_database())
    return raft::fail(raft::ErrorCode::kMismatch, root, "has no database of kvd, or also one of etcd");
  RETURN_IF_ERROR(directory.record_log(identity));  // the new layout relies on it
  ASSIGN_OR_RETURN(const std::string home, layout::occupy_database(directory));
  auto filled = bring_part(files, root, directory.states(), home + "/snap", may_copy);
  if (filled && moves_log) filled = bring_part(files, root, directory.log(), log, may_copy);
  if (filled) filled = copy_small_files(directory, home);
  if (filled || !directory.is_flat()) return filled;
  // Copies would become outdated, and take space.
  if (!files.is_elsewhere(directory.states())) RETURN_IF_ERROR(files.remove_all(home));
  static_cast<void>(directory.lock_out_etcd());  // so that one placeholder is there at every moment
  if (moves_log && !is_same(files, directory.log(), log))
    RETURN_IF_ERROR(clear_target(files, log, directory.log()));
  RETURN_IF_ERROR(directory.lock_out_etcd());
  return filled;
}

raft::Result<void> remove_flat_data(const DataDirectory& directory) {
  raft::FileSystem& files = directory.files();
  const std::string& root = directory.root();
  RETURN_IF_ERROR(files.sync(directory.home()));
  ASSIGN_OR_RETURN(const Identity identity, directory.identity());
  RETURN_IF_ERROR(directory.check_log(identity));
  // `member` may have been copied here from a directory whose migration was interrupted.
  ASSIGN_OR_RETURN(const auto flat, files.read(root + "/identity"));
  ASSIGN_OR_RETURN(const auto own, files.read(directory.identity_file()));
  if (flat == own) RETURN_IF_ERROR(directory.write(root + "/identity", layout::kGuard));
  // After the guard, so that a part of the flat data is never taken for the whole.
  if (layout::is_guard(files, root + "/identity") && !files.exists(root + "/identity.ignored")) {
    if (!files.is_elsewhere(root + "/snap")) RETURN_IF_ERROR(files.remove_all(root + "/snap"));
    if (!files.is_elsewhere(root + "/wal") && !directory.has_separate_log())
      RETURN_IF_ERROR(files.remove_all(root + "/wal"));
    RETURN_IF_ERROR(remove_small_files(files, root));
  }
  const std::string segment = directory.member() + layout::kFirstEtcdSegment;
  ASSIGN_OR_RETURN(const raft::Paths of_etcd, layout::etcd_log_files(files, directory.member() + "/wal"));
  if (of_etcd.empty()) RETURN_IF_ERROR(files.remove_all(segment));
  RETURN_IF_ERROR(directory.record_log(identity));
  return files.remove_all(directory.member() + layout::kMigrating);
}

raft::Result<void> migrate(const DataDirectory& directory, bool may_copy, const raft::LogSink& log) {
  if (directory.is_flat()) RETURN_IF_ERROR(fill_member_folder(directory, may_copy));
  RETURN_IF_ERROR(remove_flat_data(directory));
  log_event(log, raft::LogLevel::kInfo, "data-directory-migrated", {{"path", directory.member()}});
  return {};
}

raft::Result<void> migrate_and_tidy(const DataDirectory& directory, const raft::LogSink& log) {
  raft::FileSystem& files = directory.files();
  if (directory.files().has_file(directory.member() + layout::kMigrating))
    RETURN_IF_ERROR(migrate(directory, true, log));
  if (directory.is_flat()) {
    const std::string member = directory.member();
    if (files.exists(member + "/snap") && !files.is_elsewhere(member)) return {};
    log_event(log, raft::LogLevel::kWarning, "data-outside-member-folder",
              {{"msg",
                "until the upgrade is confirmed, the data is beside member/, so deleting or mounting that "
                "folder does not affect it; use the whole data directory"},
               {"data_dir", directory.root()}});
    return {};
  }
  for (const std::string& part : {directory.root() + "/snap", directory.root() + "/wal"}) {
    if (layout::is_migration_link(files, part) && part != directory.log())
      RETURN_IF_ERROR(files.remove_all(part));
  }
  // `member` was put into a flat directory. The flat data must not come back when it is removed again.
  const std::string flat = directory.root() + "/identity";
  if (layout::is_guard(files, flat)) return {};
  ASSIGN_OR_RETURN(const auto text, files.read(flat));
  if (!text) return {};
  const bool is_damaged_guard =
      !raft::decode_identity(flat, *text) && !files.exists(directory.root() + "/snap");
  if (is_damaged_guard) return directory.write(flat, layout::kGuard);
  log_event(log, raft::LogLevel::kWarning, "old-data-ignored",
            {{"msg",
              "the data in member/ is used; the former data is not in the folder that it has replaced, but "
              "in snap, wal and identity.ignored beside it"},
             {"data_dir", directory.root()}});
  RETURN_IF_ERROR(directory.write(flat + ".ignored", *text));
  return directory.write(flat, layout::kGuard);
}

void log_postponed(const raft::Error& error, const raft::LogSink& log) {
  log_event(log, raft::LogLevel::kWarning, "migration-postponed",
            {{"msg",
              "data is still outside of member/; the next stop or start of this member copies it there; if "
              "that data does not outlive the container, save a snapshot first"},
             {"error", error.text()}});
}

}  // namespace

void migrate_while_running(const DataDirectory& directory, const raft::LogSink& log) {
  raft::FileSystem& files = directory.files();
  if (!directory.is_flat()) return;
  auto done = layout::create_private(files, directory.member());
  if (done) done = directory.write(directory.member() + layout::kMigrating, "");
  if (done) done = migrate(directory, false, log);
  if (!done) log_postponed(done.error(), log);
}

void complete_migration(const DataDirectory& directory, const raft::LogSink& log) {
  raft::FileSystem& files = directory.files();
  if (!files.has_links()) return;
  if (layout::is_guard(files, directory.root() + "/identity") && !files.exists(directory.home())) {
    log_event(
        log, raft::LogLevel::kWarning, "member-folder-empty",
        {{"msg",
          "a member has run here, but its data is gone; unless it was reset, check that its disk is mounted"},
         {"path", directory.member()}});
  }
  if (!directory.identity() || !directory.has_log()) return;
  const auto lock = directory.lock_log();
  if (!lock) return;
  if (const auto done = migrate_and_tidy(directory, log); !done) log_postponed(done.error(), log);
}

raft::Result<void> use_flat_layout(const DataDirectory& directory) {
  raft::FileSystem& files = directory.files();
  const std::string& root = directory.root();
  const std::string member = directory.member();
  const std::string home = directory.home();
  const std::array folders{member, member + "/snap", member + "/wal"};
  if (directory.is_flat() || !files.is_writable(root) ||
      std::ranges::any_of(folders, [&](const std::string& one) { return files.is_elsewhere(one); }))
    return {};
  // Data that was set aside or ignored must be neither deleted nor used.
  ASSIGN_OR_RETURN(const raft::Paths entries, files.list(home));
  ASSIGN_OR_RETURN(const raft::Paths small, small_files_in(files, home));
  if (entries.size() != small.size() + 1 || files.exists(root + "/snap") ||
      files.exists(root + "/wal/CURRENT"))
    return {};
  RETURN_IF_ERROR(copy_small_files(directory, root));
  RETURN_IF_ERROR(files.rename(home, member + "/unused"));
  return files.remove_all(member + "/unused");
}

}  // namespace kv
