#include "libkv/legacy/conversion.h"

#include <fnmatch.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <span>
#include <string>

#include "libkv/directory/layout.h"
#include "libkv/directory/link_tree.h"
#include "libkv/directory/member_files.h"
#include "libkv/machine/states/complete_state.h"
#include "libraft/base/log_event.h"
#include "libraft/directory/file_system.h"
#include "libraft/disk/disk_env.h"
#include "libraft/disk/fail_stop_env.h"
#include "libraft/log/log_store.h"
#include "libraft/membership/identity.h"
#include "libraft/repair/record.h"

namespace kv::legacy {
namespace {

namespace fs = std::filesystem;

/// The notes for backups. They may vanish at any time, and a tool may have written them as another user.
constexpr std::array kNotes{"*.clock", "archiver-*", "confirm", "confirmed"};

/// Files that the log and the database create and delete as they run, and the placeholder for etcd's log.
constexpr std::array kChangingNames{"000000*",      "[0-9][0-9][0-9][0-9][0-9][0-9].l[od][gb]",
                                    "MANIFEST-*",   "partial",
                                    "partial[.-]*", "segment-*"};

bool matches(const fs::path& path, std::span<const char* const> patterns) {
  return std::ranges::any_of(
      patterns, [&](const char* pattern) { return ::fnmatch(pattern, path.filename().c_str(), 0) == 0; });
}

/// Lists the small files of a member, except its identity. A flat directory may also contain a user's files.
raft::Result<raft::Paths> small_files_in(raft::FileSystem& files, const std::string& directory) {
  ASSIGN_OR_RETURN(const raft::Paths entries, files.list_if_exists(directory));
  raft::Paths paths;
  for (const fs::path& path : entries) {
    const std::string name = path.filename();
    const auto is_prefix = [&](const char* prefix) { return name.starts_with(prefix); };
    if (std::ranges::count(kMemberFileNames, name) == 0 &&
        std::ranges::none_of(kMemberFilePrefixes, is_prefix) && !matches(path, kNotes))
      continue;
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

/// The identity is copied last, because it makes `to` the valid home.
raft::Result<void> copy_small_files(const DataDirectory& from, const std::string& to) {
  raft::FileSystem& files = from.files();
  RETURN_IF_ERROR(remove_small_files(files, to));
  ASSIGN_OR_RETURN(const raft::Paths small, small_files_in(files, from.home()));
  for (const fs::path& file : small) {
    auto copied = link_tree(files, file, to / file.filename());
    if (copied) continue;
    // A note of the backup tools may belong to another user, or have gone meanwhile.
    const auto text = files.read(file);
    const bool is_readable = text && *text && **text != raft::kUnreadableContent;
    if (!matches(file, kNotes) || copied.error().cause != raft::Cause::kOther || is_readable) return copied;
  }
  const std::string identity = layout::identity_in(to);
  RETURN_IF_ERROR(files.remove_all(identity + ".new"));
  RETURN_IF_ERROR(link_tree(files, from.identity_file(), identity + ".new"));
  RETURN_IF_ERROR(files.sync(to));
  return files.rename(identity + ".new", identity);
}

bool is_same(raft::FileSystem& files, const std::string& one, const std::string& other) {
  return files.inode(one) && files.inode(one) == files.inode(other);
}

/// Removes the placeholder and an earlier copy of `source` from `path`. Other files, a mount point and a
/// user's link stay.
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
                              const std::string& to) {
  if (!is_same(files, from, to)) {
    RETURN_IF_ERROR(clear_target(files, to, from));
    // A part that the user has put on another disk stays there.
    if (!files.is_elsewhere(from) || !files.create_symlink(link_text(files, root, from, to), to))
      RETURN_IF_ERROR(copy_part(files, from, to));
  }
  RETURN_IF_ERROR(files.sync(root));
  return files.sync(fs::path(to).parent_path());
}

/// The conversion records whose the log is, so it first makes the checks of a start. The first releases never
/// look into `member`, but they refuse the log once it was opened here.
raft::Result<void> check_flat_parts(const MemberFiles& flat) {
  const DataDirectory& directory = flat.directory();
  if (!directory.is_in_use() || directory.is_moving() || directory.has_etcd_database())
    return raft::fail(raft::ErrorCode::kMismatch, directory.root(),
                      "has no database of kvd, or also one of etcd");
  ASSIGN_OR_RETURN(const Identity identity, flat.identity());
  RETURN_IF_ERROR(flat.check_log(identity, std::nullopt));
  const auto env = flat.files().member_env({flat.log(), flat.state()}, nullptr);
  ASSIGN_OR_RETURN(const auto log, raft::open_log_store({.env = env.get(), .path = flat.log()}));
  ASSIGN_OR_RETURN(const auto states, stored_states(flat.files().env(), flat.state()));
  std::optional<raft::OpenedParts> opened;
  for (const StoredState& state : states) {
    if (state.installed_at <= log->initial_state().base.index &&
        (!opened || state.applied.index >= opened->base.index))
      opened = raft::OpenedParts::of(state.applied, log->initial_state());
  }
  if (!opened)
    return raft::fail(raft::ErrorCode::kNotFound, flat.state(), "has no readable database for the log");
  return flat.check_log(identity, opened);
}

raft::Result<void> fill_member_folder(const DataDirectory& directory) {
  raft::FileSystem& files = directory.files();
  const std::string& root = directory.root();
  const std::string log = directory.member() + "/wal";
  const bool moves_log = !directory.has_separate_log();
  ASSIGN_OR_RETURN(const Identity identity, directory.identity());
  const MemberFiles flat(directory);
  ASSIGN_OR_RETURN(const auto repairs, flat.read(raft::kRepairsFile));
  if (raft::decode_repair_record(repairs.value_or("")).value_or(raft::RepairRecord()).is_under_way)
    return raft::fail(raft::ErrorCode::kUnavailable, root,
                      "is being repaired");              // damaged files would be left
  RETURN_IF_ERROR(flat.record_log_and_place(identity));  // the new layout needs both records
  RETURN_IF_ERROR(layout::create_private(files, directory.member()));
  RETURN_IF_ERROR(files.write(directory.member() + layout::kMigrating, ""));
  ASSIGN_OR_RETURN(const std::string home, layout::occupy_database(directory));
  auto filled = bring_part(files, root, directory.states(), home + "/snap");
  if (filled && moves_log) filled = bring_part(files, root, directory.log(), log);
  if (filled) filled = copy_small_files(directory, home);
  if (filled || !directory.is_flat()) return filled;
  // The conversion has failed. Remove its copies, which would become outdated and take space.
  if (!files.is_elsewhere(directory.states())) RETURN_IF_ERROR(files.remove_all(home));
  static_cast<void>(directory.lock_out_etcd());  // restores a placeholder before the other is removed
  if (moves_log && !is_same(files, directory.log(), log))
    RETURN_IF_ERROR(clear_target(files, log, directory.log()));
  RETURN_IF_ERROR(directory.lock_out_etcd());
  return filled;
}

/// An identity that the disk cannot read can be neither compared nor copied.
raft::Result<void> check_was_read(const std::string& path, const std::optional<std::string>& text) {
  if (text != raft::kUnreadableContent) return {};
  return raft::fail(raft::ErrorCode::kIo, path, "cannot be read: Input/output error");
}

raft::Result<void> remove_flat_data(const DataDirectory& directory) {
  raft::FileSystem& files = directory.files();
  const std::string& root = directory.root();
  RETURN_IF_ERROR(files.sync(directory.home()));
  ASSIGN_OR_RETURN(const Identity identity, directory.identity());
  const MemberFiles converted(directory);
  RETURN_IF_ERROR(converted.check_log(identity, std::nullopt));
  // `member` may have been copied here from a directory whose conversion was interrupted.
  const std::string guard = layout::identity_in(root);
  ASSIGN_OR_RETURN(const auto flat, files.read(guard));
  ASSIGN_OR_RETURN(const auto own, files.read(directory.identity_file()));
  if (!layout::is_guard(files, guard)) RETURN_IF_ERROR(check_was_read(guard, flat));
  RETURN_IF_ERROR(check_was_read(directory.identity_file(), own));
  if (flat == own) RETURN_IF_ERROR(directory.write(guard, layout::kGuard));
  // The guard is written first, so that partly removed flat data is never taken for a whole directory.
  if (layout::is_guard(files, guard) && !files.exists(layout::ignored_identity_in(root))) {
    if (!files.is_elsewhere(root + "/snap")) RETURN_IF_ERROR(files.remove_all(root + "/snap"));
    if (!files.is_elsewhere(root + "/wal") && !directory.has_separate_log())
      RETURN_IF_ERROR(files.remove_all(root + "/wal"));
    RETURN_IF_ERROR(remove_small_files(files, root));
  }
  const std::string segment = directory.member() + layout::kFirstEtcdSegment;
  ASSIGN_OR_RETURN(const raft::Paths of_etcd, layout::etcd_log_files(files, directory.member() + "/wal"));
  if (of_etcd.empty()) RETURN_IF_ERROR(files.remove_all(segment));
  RETURN_IF_ERROR(converted.record_log_and_place(identity));
  return files.remove_all(directory.member() + layout::kMigrating);
}

raft::Result<void> convert_and_tidy(const DataDirectory& directory, const raft::LogSink& log) {
  raft::FileSystem& files = directory.files();
  if (directory.is_flat()) {
    log_event(
        log, raft::LogLevel::kWarning, "converting-data-directory",
        {{"msg", "this start converts the data directory; releases before 0.3.0 cannot use it afterwards"},
         {"data_dir", directory.root()}});
    RETURN_IF_ERROR(check_flat_parts(MemberFiles(directory)));
  }
  ASSIGN_OR_RETURN(const auto lock, directory.lock_log());
  if (directory.is_flat()) RETURN_IF_ERROR(fill_member_folder(directory));
  if (files.has_file(directory.member() + layout::kMigrating)) {
    RETURN_IF_ERROR(remove_flat_data(directory));
    log_event(log, raft::LogLevel::kInfo, "data-directory-migrated", {{"path", directory.member()}});
  }
  // Releases 0.3 and 0.4 have left these links for the databases that were open.
  for (const std::string& part : {directory.root() + "/snap", directory.root() + "/wal"}) {
    if (layout::is_migration_link(files, part) && part != directory.log())
      RETURN_IF_ERROR(files.remove_all(part));
  }
  // `member` was put into a flat directory. The flat data must not come back when it is removed again.
  const std::string flat = layout::identity_in(directory.root());
  if (layout::is_guard(files, flat)) return {};
  ASSIGN_OR_RETURN(const auto text, files.read(flat));
  if (!text) return {};
  const bool is_damaged_guard =
      !raft::decode_identity(flat, *text) && !files.exists(directory.root() + "/snap");
  if (is_damaged_guard) return directory.write(flat, layout::kGuard);
  RETURN_IF_ERROR(check_was_read(flat, text));
  log_event(log, raft::LogLevel::kWarning, "old-data-ignored",
            {{"msg",
              "the data in member/ is used; the former data is not in the folder that it has replaced, but "
              "in snap, wal and identity.ignored beside it"},
             {"data_dir", directory.root()}});
  RETURN_IF_ERROR(directory.write(layout::ignored_identity_in(directory.root()), *text));
  return directory.write(flat, layout::kGuard);
}

}  // namespace

void convert_directory(const DataDirectory& directory, const raft::LogSink& log) {
  if (!directory.files().has_links()) return;
  if (!directory.identity() || !directory.has_log() || !directory.lock_log()) return;
  if (const auto done = convert_and_tidy(directory, log); !done) {
    log_event(log, raft::LogLevel::kWarning, "migration-postponed",
              {{"msg",
                "data is still outside of member/, and the next start tries again to move it there; if "
                "that data does not outlive the container, save a snapshot first"},
               {"error", done.error().text()}});
  }
}

bool awaits_conversion(const DataDirectory& directory) {
  return directory.files().has_links() && directory.is_flat();
}

}  // namespace kv::legacy
