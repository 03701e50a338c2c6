// Where the parts of a data directory are (FORMAT.md), and the file operations that this module's sources
// share.
#pragma once

#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/directory/data_directory.h"
#include "libkv/directory/names.h"
#include "libkv/export.h"
#include "libraft/base/ownership.h"
#include "libraft/base/result.h"
#include "libraft/directory/file_system.h"

namespace kv {

struct Survey;

/// The resolved paths of a data directory. DataDirectory describes them under the same names.
struct DirectoryLayout {
  std::string member;
  std::string home;
  bool is_flat = false;
  bool is_final = false;  ///< the home contains an identity, and no start will move it
};

}  // namespace kv

namespace kv::layout {

// Relative to DataDirectory::member().
inline constexpr const char* kDatabase = "/snap/db";
/// The home while something else has the name kDatabase.
inline constexpr const char* kSecondHome = "/snap/kvd";
inline constexpr const char* kFirstEtcdSegment = "/wal/0000000000000000-0000000000000000.wal";
/// Exists until the flat data has been removed. It shows that this data is a duplicate.
inline constexpr const char* kMigrating = "/migrating";

// These texts are recognised in existing directories, so they must never change.
inline constexpr std::string_view kPlaceholder =
    "This is a data directory of kvd. This file keeps etcd from starting here with an empty store.\n";
inline constexpr std::string_view kGuard =
    "kvd data directory, format 2\nThe data is in member/. This file only keeps kvd 0.2 and older from "
    "starting here.\n";

inline std::string identity_in(const std::string& home) {
  return home + "/" + raft::kIdentityFile;
}
/// Returns the file that keeps the identity of flat data after a folder `member` with other data replaced it.
inline std::string ignored_identity_in(const std::string& root) {
  return identity_in(root) + ".ignored";
}

std::string member_folder(const raft::FileSystem& files, const std::string& root);
DirectoryLayout resolve(const raft::FileSystem& files, const std::string& root);

/// Adds the facts about files of etcd, and about files in the wrong place.
raft::Result<void> survey_misplaced_files(const DataDirectory& directory, Survey& survey);
/// Whether a log is accepted in any place. Releases before fead8ac recorded neither the owner of a log nor
/// its place, so their flat directories cannot be checked.
raft::Result<bool> accepts_log_anywhere(const DataDirectory& directory, const Survey& survey);
/// Whether a release up to 0.2 may have recovered the member. Those left the former cluster in `owner`.
bool has_older_recovery(const DataDirectory& directory);

/// Whether an entry of a data directory is no data: the guard, a link of the migration, or etcd's kept files.
KV_EXPORT bool is_leftover(const std::filesystem::path& path);
/// Whether the file has the text `fixed`, which is kGuard or kPlaceholder. If the file cannot be read, its
/// size decides: an identity is shorter, and the files of etcd are longer.
bool has_fixed_text(const raft::FileSystem& files, const std::string& path, std::string_view fixed);
bool is_guard(const raft::FileSystem& files, const std::string& path);
bool is_migration_link(const raft::FileSystem& files, const std::string& path);
/// Returns the segments of an etcd log and their temporary files, but no placeholder.
raft::Result<raft::Paths> etcd_log_files(const raft::FileSystem& files, const std::string& directory);

/// Puts the home in the place of etcd's database, which must not be there, and returns its path.
raft::Result<std::string> occupy_database(const DataDirectory& directory);

/// Creates a directory with mode 0700, if it does not exist.
raft::Result<void> create_private(raft::FileSystem& files, const std::string& path,
                                  raft::Owner owner = raft::Owner::kOfDirectory);

}  // namespace kv::layout
