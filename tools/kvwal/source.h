// Finds and reads the logs that the commands of kvwal are about: the log of a member, or an archive.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/directory/data_directory.h"
#include "libraft/log/inspect.h"
#include "tools/common/cli/options.h"
#include "tools/common/cli/outcome.h"

namespace tools::kvwal {

/// What the user has named.
struct Source {
  std::string path;  ///< a data directory, the directory of a log, or an archive
  std::string log;   ///< --wal-dir; may be empty

  /// Returns the end of a message about damage, with the next command.
  [[nodiscard]] std::string advice() const;
};

/// The directory of the backups stands for the archive in it.
Source source_of(const std::string& argument, const ParsedOptions& parsed);

/// Returns the directory of the log: the path itself, or the log that belongs to it if it is a data
/// directory. Fails with 66 if it does not exist, and with 77 without permission to read it.
Outcome<std::string> wal_directory(const Source& source);

/// Returns the data directory that has, or would have, the log in `wal`.
kv::DataDirectory data_directory(const Source& source, const std::string& wal);

/// Calls inspect_log, and converts its errors to exit codes: 66 if there is no log.
Outcome<raft::InspectedLog> inspect(const std::string& path, const raft::EntryVisitor& visit = {},
                                    const raft::LogEnd& end = {});

/// Returns what is wrong with a damaged log, with exit code 65, and the next command.
Failure damage_failure(const Source& source, const raft::InspectedLog& log);

/// Passes all entries from `from` on to `visit`, in order. If something is damaged or missing, passes on the
/// rest, and then fails with 65. With `tail`, entries before the last so many may be left out. Of a member's
/// log, the earlier entries of the same millisecond are passed on too, and damage before them may go
/// unnoticed.
Outcome<void> read_entries(const Source& source, raft::Index from, const raft::EntryVisitor& visit,
                           std::optional<std::uint64_t> tail = std::nullopt);

/// The same for one of the histories in an archive, also with the entries after gaps.
Outcome<void> read_history(const std::string& directory, std::uint64_t cluster, raft::Index from,
                           const raft::EntryVisitor& visit, std::optional<std::uint64_t> tail = std::nullopt);

/// "entry 5", "entries 5 to 9 and entry 12".
std::string describe(const std::vector<raft::EntryRange>& ranges);

/// "noop", "command" or "configuration".
std::string_view name_of(raft::EntryType type);

}  // namespace tools::kvwal
