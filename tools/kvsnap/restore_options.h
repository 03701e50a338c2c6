// The options of kvsnap restore.
#pragma once

#include <array>

#include "tools/common/options.h"
#include "tools/kvsnap/target_state.h"

namespace tools::kvsnap {

inline constexpr OptionSpec kIdentityOption{.name = "identity",
                                            .kind = ValueKind::kText,
                                            .placeholder = "FILE",
                                            .help = "private key of age, for encrypted backups on a remote"};
inline constexpr auto kSourceOptions = std::to_array<OptionSpec>({
    kIdentityOption,
    {.name = "history",
     .kind = ValueKind::kText,
     .placeholder = "HEX",
     .help = "restore the backups of the cluster with this ID; kvsnap status lists them"},
    {.name = "skip-hash-check", .help = "accept a copy of etcd's database, which may lack its last writes"},
});
inline constexpr auto kNewClusterOptions = std::to_array<OptionSpec>({
    {.name = "data-dir",
     .kind = ValueKind::kText,
     .placeholder = "DIR",
     .help = "data directory of the member; it must not exist, or be empty"},
    {.name = "wal-dir",
     .kind = ValueKind::kText,
     .placeholder = "DIR",
     .help = "directory of the member's log, if it is not in the data directory"},
    {.name = "output-dir",
     .kind = ValueKind::kText,
     .placeholder = "DIR",
     .help = "create the data directories of all members here: DIR/NAME"},
    {.name = "name",
     .kind = ValueKind::kText,
     .placeholder = "NAME",
     .help = "name of this member",
     .default_value = "default"},
    {.name = "initial-cluster",
     .kind = ValueKind::kText,
     .placeholder = "LIST",
     .help = "members of the new cluster: NAME=URL,... (default: only this one)"},
    {.name = "cluster-id",
     .kind = ValueKind::kText,
     .placeholder = "HEX",
     .help = "ID of the new cluster, the same for all members (default: a new one)"},
    {.name = "initial-cluster-token",
     .kind = ValueKind::kText,
     .placeholder = "TEXT",
     .help = "tells apart restores of one backup that are run on each machine"},
    {.name = "initial-advertise-peer-urls",
     .kind = ValueKind::kText,
     .placeholder = "URLS",
     .help = "peer URLs of this member",
     .default_value = "http://localhost:2380"},
    {.name = "bump-revision",
     .kind = ValueKind::kCount,
     .placeholder = "N",
     .help = "increase the revision by N (default: beyond all earlier restores)"},
    {.name = "mark-compacted", .help = "mark older revisions as compacted, even with --bump-revision 0"},
});
inline constexpr auto kRestoreOptions = concat(kTargetOptions, kSourceOptions, kNewClusterOptions);

}  // namespace tools::kvsnap
