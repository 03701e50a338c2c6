// The commands of kvsnap.
#pragma once

#include "tools/common/cli/options.h"
#include "tools/common/cli/outcome.h"

namespace tools::kvsnap {

/// Prints a summary of a snapshot.
Outcome<void> info(const ParsedOptions& parsed);
/// Checks a snapshot for damage, row by row.
Outcome<void> verify(const ParsedOptions& parsed);
Outcome<void> list(const ParsedOptions& parsed);
/// Prints one key. The exit code is 1 if there is no such key.
Outcome<void> get(const ParsedOptions& parsed);
Outcome<void> dump(const ParsedOptions& parsed);
/// Prints the size of the keys by directory. The exit code is 1 if there are none.
Outcome<void> disk_usage(const ParsedOptions& parsed);
/// Prints the differences between two snapshots. The exit code is 1 if there are any.
Outcome<void> diff(const ParsedOptions& parsed);
/// Prints the hash of the history, which is the same as that of HashKV.
Outcome<void> hash(const ParsedOptions& parsed);
/// Writes what is readable of a damaged snapshot or data directory to a new snapshot.
Outcome<void> salvage(const ParsedOptions& parsed);
/// Writes a snapshot in the format of kvd or of etcd.
Outcome<void> convert(const ParsedOptions& parsed);
/// Creates the data directories of one or all members of a new cluster.
Outcome<void> restore(const ParsedOptions& parsed);
/// Saves the state of a member that has confirmed that it is current.
Outcome<void> backup(const ParsedOptions& parsed);
/// Deletes expired backups and segments.
Outcome<void> prune(const ParsedOptions& parsed);
/// Prints what can be restored and what is at risk. The exit code is 1 if that is too much.
Outcome<void> status(const ParsedOptions& parsed);
/// Also restores the newest state to a temporary directory, and verifies it.
Outcome<void> test_restore(const ParsedOptions& parsed);
/// Copies backups and the archive to a remote.
Outcome<void> upload(const ParsedOptions& parsed);

}  // namespace tools::kvsnap
