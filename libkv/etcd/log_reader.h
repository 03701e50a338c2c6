// Reads the log of a stopped member of etcd (FORMAT.md).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "libkv/etcd/bbolt/database.h"
#include "libkv/export.h"
#include "libraft/base/result.h"

namespace kv {

struct EtcdEntry {
  std::uint64_t index = 0;
  std::uint64_t term = 0;
  bool changes_members = false;
  std::string data;  ///< a raftpb.ConfChange if `changes_members`, or else a request or nothing
};

struct EtcdLog {
  std::uint64_t cluster = 0;
  std::uint64_t member = 0;
  std::vector<EtcdEntry> entries;  ///< in order; the last ones may not be committed
};

/// Whether `directory` contains files of a log of etcd.
bool has_etcd_log(const std::string& directory);

/// Reads the log in `directory`, with the entries for which the index is above `requests_after`, or above
/// `changes_after` if they change the members. A record that was not written completely ends the log.
/// Errors: kNotFound (no log), kCorruption, kIo.
raft::Result<EtcdLog> read_etcd_log(const std::string& directory, std::uint64_t requests_after,
                                    std::uint64_t changes_after);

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
