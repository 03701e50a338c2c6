// Finds and reads the logs that the commands of kvwal are about: the log of a member, or an archive.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "libkv/directory/data_directory.h"
#include "libraft/log/inspect.h"
#include "tools/common/cli/outcome.h"

namespace tools::kvwal {

/// Returns `argument`, or the data directory if it names the place that the log had there up to 0.2.
std::string source_of(const std::string& argument);

/// Returns the directory of the log: `given` itself, or the one in it if `given` is a data directory. Fails
/// with 66 if it does not exist, and with 77 without permission to read it.
Outcome<std::string> wal_directory(const std::string& given);

/// Calls inspect_log, and converts its errors to exit codes: 66 if there is no log.
Outcome<raft::InspectedLog> inspect(const std::string& path, const raft::EntryVisitor& visit = {});

/// Returns what is wrong with a damaged log, with exit code 65, and the next command.
Failure damage_failure(const std::string& given, const raft::InspectedLog& log);

/// Passes all entries from `from` on to `visit`, in order. `given` is a data directory, the directory of a
/// log, or an archive. If something is damaged or missing, passes on the rest, and then fails with 65.
Outcome<void> read_entries(const std::string& given, raft::Index from, const raft::EntryVisitor& visit);

/// The same for one of the histories in an archive, also with the entries after gaps.
Outcome<void> read_history(const std::string& directory, std::uint64_t cluster, raft::Index from,
                           const raft::EntryVisitor& visit);

/// "entry 5", "entries 5 to 9 and entry 12".
std::string describe(const std::vector<raft::EntryRange>& ranges);

/// "noop", "command" or "configuration".
std::string_view name_of(raft::EntryType type);

}  // namespace tools::kvwal
