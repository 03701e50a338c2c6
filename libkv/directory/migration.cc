#include "libkv/directory/migration.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <span>
#include <string>
#include <system_error>

#include "libkv/directory/layout.h"
#include "libkv/directory/link_tree.h"
#include "libraft/base/durable_file.h"
#include "libraft/base/log_event.h"
#include "libraft/directory/small_files.h"
#include "libraft/disk/disk_env.h"
#include "libraft/membership/identity.h"

namespace kv {
namespace {

namespace fs = std::filesystem;

/// What belongs to a member besides its identity, state and log. A flat directory may have the user's files
/// too.
constexpr std::array kSmallFiles{"*.clock",        "archiver-*",      "confirm",        "confirmed",
                                 "diverged-*",     "first-start",     "former-cluster", "former-peers",
                                 "founding",       "last-recovery",   "last-start",     "lease-reads",
                                 "lost-history-*", "moved-from-etcd", "recovery",       "repairs",
                                 "resync",         "set-aside",       "wal-dir"};

/// The entries that come and go in a log or among the states, and the placeholder for etcd's log.
constexpr std::array kChangingNames{"000000*",      "[0-9][0-9][0-9][0-9][0-9][0-9].l[od][gb]",
                                    "MANIFEST-*",   "partial",
                                    "partial[.-]*", "segment-*"};

bool matches(const fs::path& path, std::span<const char* const> patterns) {
  return std::ranges::any_of(
      patterns, [&](const char* pattern) { return ::fnmatch(pattern, path.filename().c_str(), 0) == 0; });
}

raft::Paths small_files_in(const std::string& directory) {
  raft::Paths paths = raft::list_directory(directory).value_or(raft::Paths());
  std::erase_if(paths, [](const fs::path& path) {
    std::error_code ignored;
    return !fs::is_regular_file(path, ignored) || !matches(path, kSmallFiles);
  });
  return paths;
}

raft::Result<void> remove_small_files(const std::string& directory) {
  for (const fs::path& file : small_files_in(directory)) RETURN_IF_ERROR(layout::remove_tree(file));
  return {};
}

/// The identity is last, as it makes `to` valid.
raft::Result<void> copy_small_files(const DataDirectory& from, const std::string& to) {
  RETURN_IF_ERROR(remove_small_files(to));
  RETURN_IF_ERROR(raft::list_directory(from.home()));
  for (const fs::path& file : small_files_in(from.home())) {
    auto copied = link_tree(file, to / file.filename());
    if (!copied && ::access(file.c_str(), R_OK) == 0) return copied;  // the notes of tools come and go
  }
  RETURN_IF_ERROR(layout::remove_tree(to + "/identity.new"));
  RETURN_IF_ERROR(link_tree(from.identity_file(), to + "/identity.new"));
  RETURN_IF_ERROR(raft::sync_path(to));
  return raft::rename_durably(to + "/identity.new", to + "/identity");
}

bool is_same(const std::string& one, const std::string& other) {
  std::error_code ignored;
  return fs::equivalent(one, other, ignored);
}

/// Removes the placeholder and an earlier copy of `source`. Other files, a mount point and a user's link
/// stay.
raft::Result<void> clear_target(const std::string& path, const std::string& source) {
  if (layout::is_migration_link(path)) return layout::remove_tree(path);
  std::error_code error;
  if (!fs::exists(path, error)) return {};
  if (fs::equivalent(path, source, error) || error || !fs::exists(source, error))
    return raft::fail(raft::ErrorCode::kIo, path, "cannot be told apart from " + source);
  const raft::Paths of_etcd = layout::etcd_log_files(path);
  ASSIGN_OR_RETURN(const raft::Paths entries, raft::list_directory(path));
  for (const fs::path& entry : entries) {
    const bool is_copy = matches(entry, kChangingNames) || fs::exists(source / entry.filename(), error);
    if (is_copy && entry.filename() != "lost+found" && std::ranges::count(of_etcd, entry) == 0)
      RETURN_IF_ERROR(layout::remove_tree(entry));
  }
  ::rmdir(path.c_str());
  return {};
}

raft::Result<void> copy_part(const std::string& from, const std::string& to) {
  RETURN_IF_ERROR(link_tree(from, to));
  const auto before = raft::disk_space(from, {});
  const auto after = raft::disk_space(to, {});
  if (before && after && after->is_nearly_full() && !before->is_nearly_full())
    return raft::fail(raft::ErrorCode::kNoSpace, to, "would have too little free space to accept writes");
  return {};
}

/// A link within the data directory is relative, so that a copy does not lead to the original's files.
std::string link_text(const std::string& root, const std::string& target, const fs::path& link) {
  const std::string inside = layout::real_path(root) + "/";
  const std::string real = layout::real_path(target);
  const std::string parent = layout::real_path(link.parent_path());
  return real.starts_with(inside) && parent.starts_with(inside)
             ? fs::path(real).lexically_relative(parent).string()
             : real;
}

/// Makes the state or the log available at `to`. It is available at `from` at every moment.
raft::Result<void> bring_part(const std::string& root, const std::string& from, const std::string& to,
                              bool may_copy) {
  if (!is_same(from, to)) {
    RETURN_IF_ERROR(clear_target(to, from));
    // A part that the user has put on another disk stays there.
    const bool stays = layout::is_elsewhere(from);
    const std::string link = stays ? link_text(root, from, to) : to.substr(root.size() + 1);
    if (::symlink(link.c_str(), to.c_str()) != 0 ||
        (!stays && ::renameat2(AT_FDCWD, from.c_str(), AT_FDCWD, to.c_str(), RENAME_EXCHANGE) != 0)) {
      if (!may_copy) return raft::fail(raft::ErrorCode::kUnavailable, to, std::strerror(errno));
      RETURN_IF_ERROR(clear_target(to, from));
      RETURN_IF_ERROR(copy_part(from, to));
    }
  }
  RETURN_IF_ERROR(raft::sync_path(root));
  return raft::sync_path(fs::path(to).parent_path());
}

raft::Result<void> fill_member_folder(const DataDirectory& directory, bool may_copy) {
  const std::string& root = directory.root();
  const std::string log = directory.member() + "/wal";
  const bool moves_log = !directory.has_separate_log();
  ASSIGN_OR_RETURN(const Identity identity, directory.identity());
  RETURN_IF_ERROR(directory.check_log(identity));
  if (!directory.is_in_use() || directory.is_moving() || directory.has_etcd_database())
    return raft::fail(raft::ErrorCode::kMismatch, root, "has no database of kvd, or also one of etcd");
  RETURN_IF_ERROR(directory.record_log(identity));  // the new layout relies on it
  ASSIGN_OR_RETURN(const std::string home, layout::occupy_database(directory));
  auto filled = bring_part(root, directory.states(), home + "/snap", may_copy);
  if (filled && moves_log) filled = bring_part(root, directory.log(), log, may_copy);
  if (filled) filled = copy_small_files(directory, home);
  if (filled || !directory.is_flat()) return filled;
  // Copies would become outdated, and take space.
  if (!layout::is_elsewhere(directory.states())) RETURN_IF_ERROR(layout::remove_tree(home));
  static_cast<void>(directory.lock_out_etcd());  // so that one placeholder is there at every moment
  if (moves_log && !is_same(directory.log(), log)) RETURN_IF_ERROR(clear_target(log, directory.log()));
  RETURN_IF_ERROR(directory.lock_out_etcd());
  return filled;
}

raft::Result<void> remove_flat_data(const DataDirectory& directory) {
  const std::string& root = directory.root();
  RETURN_IF_ERROR(raft::sync_path(directory.home()));
  ASSIGN_OR_RETURN(const Identity identity, directory.identity());
  RETURN_IF_ERROR(directory.check_log(identity));
  // `member` may have been copied here from a directory whose migration was interrupted.
  if (directory.read(root + "/identity") == directory.read(directory.identity_file())) {
    if (!layout::is_elsewhere(root + "/snap")) RETURN_IF_ERROR(layout::remove_tree(root + "/snap"));
    if (!layout::is_elsewhere(root + "/wal") && !directory.has_separate_log())
      RETURN_IF_ERROR(layout::remove_tree(root + "/wal"));
    RETURN_IF_ERROR(remove_small_files(root));
    RETURN_IF_ERROR(directory.write(root + "/identity", layout::kGuard));
  }
  const std::string segment = directory.member() + layout::kFirstEtcdSegment;
  if (layout::etcd_log_files(directory.member() + "/wal").empty())
    RETURN_IF_ERROR(layout::remove_tree(segment));
  RETURN_IF_ERROR(directory.record_log(identity));
  return layout::remove_tree(directory.member() + layout::kMigrating);
}

raft::Result<void> migrate(const DataDirectory& directory, bool may_copy, const raft::LogSink& log) {
  if (directory.is_flat()) RETURN_IF_ERROR(fill_member_folder(directory, may_copy));
  RETURN_IF_ERROR(remove_flat_data(directory));
  log_event(log, raft::LogLevel::kInfo, "data-directory-migrated", {{"path", directory.member()}});
  return {};
}

raft::Result<void> migrate_and_tidy(const DataDirectory& directory, const raft::LogSink& log) {
  if (directory.read(directory.member() + layout::kMigrating)) RETURN_IF_ERROR(migrate(directory, true, log));
  if (directory.is_flat()) {
    const std::string member = directory.member();
    if (::access((member + "/snap").c_str(), F_OK) == 0 && !layout::is_elsewhere(member)) return {};
    log_event(log, raft::LogLevel::kWarning, "data-outside-member-folder",
              {{"msg",
                "until the upgrade is confirmed, the data is beside member/, so deleting or mounting that "
                "folder does not affect it; use the whole data directory"},
               {"data_dir", directory.root()}});
    return {};
  }
  for (const std::string& part : {directory.root() + "/snap", directory.root() + "/wal"}) {
    if (layout::is_migration_link(part) && part != directory.log())
      RETURN_IF_ERROR(layout::remove_tree(part));
  }
  // `member` was put into a flat directory. The flat data must not come back when it is removed again.
  const std::string flat = directory.root() + "/identity";
  if (layout::is_guard(flat)) return {};
  ASSIGN_OR_RETURN(const auto text, raft::SmallFiles(nullptr).read(flat));
  if (!text) return {};
  const bool is_damaged_guard =
      !raft::decode_identity(flat, *text) && ::access((directory.root() + "/snap").c_str(), F_OK) != 0;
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
  if (!directory.is_flat()) return;
  auto done = layout::create_private(directory.member());
  if (done) done = directory.write(directory.member() + layout::kMigrating, "");
  if (done) done = migrate(directory, false, log);
  if (!done) log_postponed(done.error(), log);
}

void complete_migration(const DataDirectory& directory, const raft::LogSink& log) {
  if (layout::is_guard(directory.root() + "/identity") && ::access(directory.home().c_str(), F_OK) != 0) {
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
  const std::string& root = directory.root();
  const std::string member = directory.member();
  const std::string home = directory.home();
  const std::array folders{member, member + "/snap", member + "/wal"};
  if (directory.is_flat() || !layout::is_writable(root) || std::ranges::any_of(folders, layout::is_elsewhere))
    return {};
  // Data that was set aside or ignored must be neither deleted nor used.
  ASSIGN_OR_RETURN(const raft::Paths files, raft::list_directory(home));
  if (files.size() != small_files_in(home).size() + 1 || ::access((root + "/snap").c_str(), F_OK) == 0 ||
      ::access((root + "/wal/CURRENT").c_str(), F_OK) == 0)
    return {};
  RETURN_IF_ERROR(copy_small_files(directory, root));
  RETURN_IF_ERROR(raft::rename_durably(home, member + "/unused"));
  return layout::remove_tree(member + "/unused");
}

}  // namespace kv
