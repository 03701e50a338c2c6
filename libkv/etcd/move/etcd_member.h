// Reads the files of a member of etcd, as etcd would at its next start (libkv/etcd/FORMAT.md).
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "libkv/etcd/bbolt/database.h"
#include "libkv/etcd/log_reader.h"
#include "libraft/core/types.h"

namespace kv::move {

struct EtcdPeer {
  std::string name;  ///< empty if the member has never started
  std::vector<std::string> urls;
};

struct EtcdMember {
  std::string path;  ///< of the database
  std::uint64_t cluster = 0;
  std::uint64_t id = 0;
  /// By their IDs, after all changes in the log. The member itself is missing if it is a learner or was
  /// removed.
  std::map<std::uint64_t, EtcdPeer> voters;
  raft::EntryId last;                 ///< of the log
  std::vector<std::string> requests;  ///< in the log after those that the database contains
};

/// `states` is the directory member/snap. While etcd is running, the result may be inconsistent.
/// Errors: kNotFound (no database or no log), kCorruption (also if the log does not continue the database),
/// kIo.
raft::Result<EtcdMember> read_etcd_member(const std::string& states, const std::string& log);

}  // namespace kv::move
