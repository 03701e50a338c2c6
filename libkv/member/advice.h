// Tells the operator what to do about a member that has stopped or cannot start.
#pragma once

#include "libkv/member/config.h"

namespace kv::member {

/// Adds the remedy to an error about a full disk or a damaged data directory. Returns others unchanged.
raft::Error with_advice(raft::Error error, const Config& config);

}  // namespace kv::member
