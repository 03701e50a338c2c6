// The options of kvsnap restore.
#pragma once

#include <array>

#include "tools/backups/backups.h"
#include "tools/common/cli/options.h"

namespace tools::kvsnap {

inline constexpr auto kSourceOptions = std::to_array<OptionSpec>({
    kIdentityOption,
    kHistoryOption,
    {.name = "skip-hash-check", .help = "accept a copy of etcd's database, which may lack its last writes"},
});
inline constexpr auto kNewClusterOptions = std::to_array<OptionSpec>({
    text_option("data-dir", "DIR", "data directory of the member; it must not exist, or be empty"),
    text_option("wal-dir", "DIR", "directory of the member's log, if it is not in the data directory"),
    text_option("output-dir", "DIR", "create the data directories of all members here: DIR/NAME"),
    text_option("name", "NAME", "name of this member", "default"),
    text_option("initial-cluster", "LIST",
                "members of the new cluster: NAME=URL,... (default: only this one)"),
    text_option("cluster-id", "HEX", "ID of the new cluster, the same for all members (default: a new one)"),
    text_option("initial-cluster-token", "TEXT",
                "tells apart restores of one backup that are run on each machine"),
    text_option("initial-advertise-peer-urls", "URLS", "peer URLs of this member", "http://localhost:2380"),
    count_option("bump-revision", "N", "increase the revision by N (default: beyond all earlier restores)"),
    {.name = "mark-compacted", .help = "mark older revisions as compacted, even with --bump-revision 0"},
});
inline constexpr auto kRestoreOptions = concat(kTargetOptions, kSourceOptions, kNewClusterOptions);

}  // namespace tools::kvsnap
