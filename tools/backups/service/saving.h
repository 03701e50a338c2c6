// Adds backups to a directory, and deletes its expired files.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <ostream>
#include <string>

#include "tools/backups/service/steps/pruning.h"
#include "tools/common/cli/outcome.h"

namespace tools {

struct SaveJob {
  std::string data_dir;
  std::string to;
  /// The files of the cluster are pruned afterwards, and before if there is no room.
  std::optional<Retention> retention;
  std::chrono::milliseconds timeout = std::chrono::seconds(10);  ///< for the member's confirmation
};

/// Saves and verifies the state of a member that confirms that it is current. Names the files on `out`.
Outcome<void> save_backup(const SaveJob& job, std::ostream& out);

/// See prune_folder().
Outcome<std::size_t> prune_directory(const std::string& directory, const Retention& retention,
                                     std::optional<std::uint64_t> cluster, std::ostream& out);

}  // namespace tools
