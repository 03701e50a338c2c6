// The first start of a member that was added to a running cluster. It has to find out which member it is,
// and that this member has never run, because it could otherwise vote twice in one term.
#pragma once

#include <optional>
#include <stop_token>

#include "libraft/base/result.h"
#include "libraft/cluster/config.h"
#include "libraft/cluster/member_list.h"
#include "libraft/cluster/peer_poll.h"

namespace raft {

/// Asks the other members, which takes up to a few seconds. While they have no leader, it waits until `stop`
/// is requested. Returns nothing if this member has run before, and so has lost its data.
Result<std::optional<MemberList>> join_cluster(const ClusterConfig& config, const WaitingSink& waiting,
                                               const LogSink& log, const std::stop_token& stop);

}  // namespace raft
