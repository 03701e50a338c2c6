// Derives the members and the IDs of a restored cluster from the options of kvsnap restore.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "libkv/machine/member_info.h"
#include "libkv/snapshot/format.h"
#include "libraft/core/membership.h"
#include "tools/common/cli/options.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/cluster/url.h"

namespace tools::kvsnap {

struct NewCluster {
  std::uint64_t id = 0;
  InitialCluster initial;               ///< the names and the peer URLs of all members
  std::vector<kv::MemberInfo> members;  ///< in ascending order of IDs
  raft::Membership membership;          ///< all of them are voters
  std::vector<std::string> restored;    ///< the names of the members whose directories are to be created

  [[nodiscard]] std::uint64_t member_id(const std::string& name) const;
};

/// Returns by how much a restore increases `revision`. `now` is in milliseconds since 1970. Warns if a later
/// restore could hand out the same revisions.
std::int64_t revision_increase(const ParsedOptions& parsed, const NewCluster& cluster, std::int64_t revision,
                               std::uint64_t now);

using ReadHeader = std::function<Outcome<kv::SnapshotHeader>()>;

/// Reads the options about the members. The cluster has the ID in --cluster-id, or else a random one. If only
/// one of several members is restored, the others need the same ID: it then follows from the options and the
/// header of the backup, and a warning is printed. Exit code for invalid options: 64.
Outcome<NewCluster> new_cluster(const ParsedOptions& parsed, const ReadHeader& read_header);

/// Returns the command that starts a member with the restored directory.
std::string start_command(const NewCluster& cluster, const std::string& name, const std::string& directory);

}  // namespace tools::kvsnap
