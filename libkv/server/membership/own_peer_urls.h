// The URLs at which other members can reach this one.
#pragma once

#include <string>
#include <vector>

#include "libraft/core/membership.h"

namespace kv {

using raft::OwnPeerUrls;

}  // namespace kv
