// The description of a cluster member.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "libraft/core/types.h"

namespace kv {

/// The fields of etcd's Member (ETCD_API.md#cluster), and how the member joins the cluster.
struct MemberInfo {
  raft::NodeId id;
  std::string name;  ///< empty until the member has started and published its name
  std::vector<std::string> peer_urls;
  std::vector<std::string> client_urls;
  bool learner = false;
  /// Whether this learner becomes a voting member automatically when it has caught up with the leader.
  bool promote_when_caught_up = false;
  /// The voting member that is removed when this one has become a voting member.
  std::optional<raft::NodeId> replaces = {};
  /// The peer URLs are from the member itself, or from a copy of it, and not from an administrator.
  bool has_announced_urls = false;

  bool operator==(const MemberInfo&) const = default;
};

}  // namespace kv
