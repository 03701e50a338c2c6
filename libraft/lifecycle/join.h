// The first start of a member that was added to a running cluster. It has to find out which member it is,
// and that this member has never run, because it could otherwise vote twice in one term.
#pragma once

#include <functional>
#include <stop_token>
#include <string>

#include "libraft/base/result.h"
#include "libraft/cluster/config.h"
#include "libraft/cluster/member_list.h"

namespace raft {

/// For a server that joins with an empty directory. Asks the other members which member this is, which takes
/// up to a few seconds. While they have no leader, calls `waiting` and waits, until `stop` is requested.
Result<MemberList> member_list_for_joining(const ClusterConfig& config,
                                           const std::function<void(const std::string&)>& waiting,
                                           const std::stop_token& stop);

}  // namespace raft
