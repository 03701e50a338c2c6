// Reads the log of a stopped member of etcd (FORMAT.md).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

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

}  // namespace kv
