// A member whose state has diverged from that of the majority sets its data aside. It is then replaced like
// one that has lost its disk (libraft/lifecycle/bootstrap.h).
#pragma once

#include <string>
#include <vector>

#include "libkv/member/config.h"
#include "libraft/base/result.h"
#include "libraft/core/membership.h"

namespace kv::member {

/// Stores the peer URLs of the other members in a file that remains when the data is set aside.
raft::Result<void> record_former_peers(const DataDirectory& directory, raft::NodeId self,
                                       const std::vector<MemberInfo>& members);

/// Keeps that file current if the settings lack a member, as those of the first one of a cluster that has
/// grown do, or if they name others although this one is alone. A repair then needs nothing from the damaged
/// database.
raft::Result<void> update_former_peers(const Config& config, const DataDirectory& directory,
                                       raft::NodeId self, const std::vector<MemberInfo>& members);

/// Whether that file shows that the cluster had no other member.
bool was_sole_member(const DataDirectory& directory);

/// Orders that the next start sets the data of the member `self` aside. `applied` is the last entry in its
/// state. Fails, and changes nothing, if the member could not join again, or if an earlier diverged state is
/// still there, whose cause must be found first.
raft::Result<void> order_resync(const Config& config, const DataDirectory& directory, raft::NodeId self,
                                const std::vector<MemberInfo>& members, raft::Index applied);

/// Moves the state to the folder `aside`, and orders that the rest is set aside.
raft::Result<void> keep_diverged_state(const DataDirectory& directory, const std::string& aside);

/// From then on, the member joins its former peers instead of bootstrapping a cluster. Adds them to `config`,
/// because the settings may name none.
raft::Result<void> add_former_peers(Config& config);

}  // namespace kv::member
