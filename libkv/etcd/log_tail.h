// Finds out whether the log of a stopped member of etcd contains requests that its database lacks.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "libkv/etcd/bbolt/database.h"
#include "libkv/export.h"
#include "libraft/base/result.h"

namespace kv {

/// Entries of etcd's log, by their indexes.
struct EtcdLogRange {
  std::uint64_t first = 0;
  std::uint64_t last = 0;
};

/// Reads the log in `directory` (member/wal). Returns the requests after the last entry that `database`
/// contains, as far as they may change keys, leases, users or roles; nothing if there are none. They may or
/// may not be committed. etcd writes its database when it is stopped with SIGTERM, so usually there are none.
/// Up to version 3.4, the database does not tell whether it contains requests that changed nothing, so these
/// are returned as well.
KV_EXPORT raft::Result<std::optional<EtcdLogRange>> missing_requests(const std::string& directory,
                                                                     const bbolt::Database& database);

}  // namespace kv
