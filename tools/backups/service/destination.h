// Keeps backups off the wrong disk, and out of the hands of the wrong owner.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "tools/backups/service/steps/host.h"
#include "tools/common/cli/outcome.h"

namespace tools {

/// Returns an absolute path without symbolic links. It need not exist.
std::string resolved_path(const std::string& path);

FileId file_id(const std::string& path);

/// Returns the mount point of the file system that has `path`, or on which it would be created.
std::string mount_point_of(const std::string& path);

/// Fails with kExitNoInput if the file system of a directory of backups is not mounted: the one in
/// /etc/fstab, or `last_mount`, on which it was in use (empty: it never was).
Outcome<void> check_mounted(const std::string& directory, const std::string& last_mount);
/// Also fails if the directory was in use and is gone.
Outcome<void> check_in_place(const std::string& directory, const std::string& last_mount);

/// Whether the two paths, or their nearest parents that exist, have the same owner.
bool have_same_owner(const std::string& one, const std::string& other);

/// If this process runs as root, the files that it creates from now on belong to the owner of `path`. It
/// keeps root's access to all files, and its children run as root. Call it before starting threads.
void create_files_as_owner_of(const std::string& path);
/// The same, but gives up root for good if that user can read and write the given paths.
void become_owner_of(const std::string& path, const std::vector<std::string>& read,
                     const std::vector<std::string>& written);

}  // namespace tools
