// The commands of kvsnap.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <ostream>
#include <string>

#include "tools/backups/backups.h"
#include "tools/backups/input.h"
#include "tools/common/cli/options.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/output/format.h"

namespace tools::kvsnap {

inline constexpr auto kSourceOptions = std::to_array<OptionSpec>({
    kIdentityOption,
    kHistoryOption,
    {.name = "skip-hash-check", .help = "accept a file of etcd whose checksum is missing or wrong"},
    text_option("source-wal-dir", "DIR", "log of the data directory that is read, if it has moved"),
});
inline constexpr auto kNewClusterOptions = std::to_array<OptionSpec>({
    text_option("data-dir", "DIR", "data directory of the member; it must not exist, or be empty"),
    kContextOption,
    text_option("wal-dir", "DIR", "directory of the member's log, if it is not in the data directory"),
    text_option("output-dir", "DIR", "create the data directories of all members here: DIR/NAME"),
    text_option("name", "NAME", "name of this member", "default"),
    text_option("initial-cluster", "LIST",
                "members of the new cluster: NAME=URL,... (default: only this one)"),
    text_option("cluster-id", "HEX", "ID of the new cluster, the same for all members (default: drawn)"),
    text_option("initial-cluster-token", "TEXT", "optional; only members with the same one form a cluster"),
    text_option("initial-advertise-peer-urls", "URLS", "peer URLs of this member", "http://localhost:2380"),
    count_option("bump-revision", "N", "increase the revision by N (default: beyond all earlier restores)"),
    {.name = "mark-compacted", .help = "mark older revisions as compacted, even with --bump-revision 0"},
});
inline constexpr auto kRestoreOptions = concat(kTargetOptions, kSourceOptions, kNewClusterOptions);

using enum Format;

/// Reads --write-out.
inline Format format_of(const ParsedOptions& parsed) {
  return parse_format(parsed.text("write-out"));
}

/// Whether an argument of a command that reads keys is a directory of backups or a remote.
bool reads_backups(const std::string& argument);
/// Opens such backups, or else what open_input() does, as of --at. In a comparison with backups, a snapshot
/// is read as it is. The caller applies --rev to a snapshot.
Outcome<std::unique_ptr<Input>> open_state(const std::string& argument, const ParsedOptions& parsed,
                                           bool is_beside_backups = false);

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
/// Runs the backup service.
Outcome<void> serve(const ParsedOptions& parsed);

/// Makes --config the file of settings for this process and its children.
Outcome<void> use_settings(const ParsedOptions& parsed);
/// Gives rclone the variables of the service, unless the argument names another place than its remote.
void use_rclone_settings(const ParsedOptions& parsed);
/// Calls restore_with() with the configured backups and data directory, where none are given.
Outcome<void> restore_with_settings(const ParsedOptions& parsed, const OptionTables& tables);
/// Tests and writes the settings of the backup service, and enables it.
Outcome<void> setup(const ParsedOptions& parsed);

/// Creates the data directories of a new cluster. Unless it is a trial, `report` gets the result.
Outcome<void> restore_with(const ParsedOptions& parsed, const std::optional<Trial>& trial,
                           std::ostream& report);
/// Restores the newest state of a history to a temporary directory as a Trial, and verifies it.
Outcome<void> test_backups(const std::string& location, const std::string& history,
                           const std::string& identity, std::optional<kv::backup::KeyId> key = {});

/// The body of main() if the program is called etcdutl.
int run_etcdutl(int argc, char** argv);

struct SnapshotHash {
  std::uint32_t hash = 0;
  std::int64_t revision = 0;
  std::int64_t compacted = 0;
};

/// Returns what HashKV returns for `revision`, or for the latest one if it is 0. Reads `input` twice.
Outcome<SnapshotHash> hash_snapshot(Input& input, std::int64_t revision);

/// Writes everything that can be read from the snapshot or data directory `path` to the new snapshot
/// `new_path`, which is valid, and writes to `report` what is missing. Fails with kExitData if nothing can be
/// read, and with kExitCantCreate if `new_path` exists. `auth` is the value of --auth; empty means reset.
Outcome<void> salvage_to(const std::string& path, const std::string& new_path, std::ostream& report,
                         std::ostream& notes, const std::string& auth = "", const std::string& log = "");

}  // namespace tools::kvsnap
