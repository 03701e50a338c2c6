// Checks whether a member can start on this machine, without changing anything.
#pragma once

#include <optional>
#include <string>

#include "libkv/member/config.h"

namespace kv::member {

struct StartObstacle {
  /// More exact than the code of the error, for exit codes.
  enum class Kind { kFewDescriptors, kMissingFile, kNoPermission, kNotADirectory, kWrongContent };

  Kind kind;
  raft::Error error;
};

/// Says so if the process may open too few files. That is an obstacle only with Config::uses_etcd_defaults.
std::optional<std::string> lack_of_open_files();

/// Returns the first problem found: the process may open too few files; a file that an option names is
/// missing, cannot be read or used; a port lacks its protection (access.h); the data directory is not a
/// directory, cannot be written, or belongs to etcd, unless this member `moves` from etcd. `config` must have
/// passed apply_rules().
KV_EXPORT std::optional<StartObstacle> find_obstacle(const Config& config, bool moves = false);

/// Returns whether authentication is enabled in the data of kvd, or in that of etcd if this member `moves`.
/// Either may be running. Returns nothing if the member has no state of its cluster yet.
KV_EXPORT raft::Result<std::optional<bool>> read_stored_login(const DataDirectory& directory,
                                                              bool moves = false);

/// Looks for a file that this user may not access, to explain a start that has failed with kIo. It also
/// checks files that a member would not open.
KV_EXPORT std::optional<StartObstacle> find_inaccessible_file(const DataDirectory& directory);

}  // namespace kv::member
