// The description of a cluster member.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "libraft/core/membership.h"
#include "libraft/core/types.h"

namespace kv {

/// The fields of etcd's Member (ETCD_API.md#cluster), and how the member joins the cluster.
using raft::MemberInfo;

}  // namespace kv
