// The directories of the states, `snap/<N>`. N is the log index at which the state was installed.
#pragma once

#include <string>
#include <vector>

#include "libkv/export.h"
#include "libraft/base/result.h"
#include "libraft/core/types.h"

namespace leveldb {
class Env;
}

namespace kv {

/// The first entry of a cluster, which consists of its initial members. It is not in any log. Members that
/// join later receive a snapshot instead.
inline constexpr raft::EntryId kBootstrapEntry{raft::Index(1), raft::Term(1)};

/// Returns `<path>/<N>`, with N as 20 decimal digits.
KV_EXPORT std::string state_path(const std::string& path, raft::Index installed_at);

/// The numbers of the directories in `path`, in ascending order. Empty if `path` does not exist. Fails with
/// kMismatch if `path` itself is a database, which was the layout before version 0.1.
KV_EXPORT raft::Result<std::vector<raft::Index>> state_directories(leveldb::Env& env,
                                                                   const std::string& path);

}  // namespace kv
