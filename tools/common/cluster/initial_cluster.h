// The option --initial-cluster: the first members of a cluster.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "libraft/base/result.h"

namespace tools {

/// Maps the name of each member to its peer URLs in normalised form.
using InitialCluster = std::map<std::string, std::vector<std::string>>;

/// Parses a list such as "a=http://10.0.0.1:2380,b=http://10.0.0.2:2380". A member with several URLs is
/// listed once for each of them. Returns kInvalidArgument if the list has another form.
raft::Result<InitialCluster> parse_initial_cluster(std::string_view text);

}  // namespace tools
