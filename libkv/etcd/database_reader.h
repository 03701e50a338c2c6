// Reads an etcd database as a snapshot of kvd: an etcd snapshot, or the database of a stopped member of etcd.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "libkv/etcd/bbolt/database.h"
#include "libkv/export.h"
#include "libkv/mvcc/revision.h"
#include "libraft/base/result.h"
#include "libraft/core/snapshot.h"

namespace kv {

/// Returns a snapshot with the keys and their history, leases, users and roles (FORMAT.md). All revisions
/// stay the same. The snapshot has no members and the cluster id 0, because etcd's database does not name its
/// cluster. Returns kCorruption if this is not a database of etcd; damage that is found later is returned by
/// SnapshotSource::read(). Holds the names of all keys in memory.
KV_EXPORT raft::Result<std::unique_ptr<raft::SnapshotSource>> open_etcd_database(bbolt::Database database);

/// The last entry of etcd's log that a database contains. etcd 3.4 stores no term, which is then 0, and only
/// the index of entries that have changed keys, users or roles.
struct EtcdPosition {
  std::uint64_t index = 0;
  std::uint64_t term = 0;
  std::int64_t compacted = kNeverCompacted;  ///< the compacted revision
};
raft::Result<EtcdPosition> read_etcd_position(const bbolt::Database& database);

/// Verifies the checksum at the end of an etcd snapshot. A file of whole pages is accepted without one,
/// because the database of a member has none.
KV_EXPORT raft::Result<void> verify_etcd_checksum(const bbolt::RandomAccessBytes& file);

/// What `etcdutl snapshot status` prints about an etcd snapshot.
struct EtcdStatus {
  std::uint32_t hash = 0;  ///< of all buckets, as etcd's tools compute it
  std::int64_t revision = 0;
  std::uint64_t keys = 0;
  std::uint64_t bytes = 0;   ///< of the database, without the checksum
  std::string version = {};  ///< of the storage format; empty before etcd 3.6
};

/// Reads the whole file and verifies its pages, but not its checksum. Holds the names of all keys in memory.
KV_EXPORT raft::Result<EtcdStatus> read_etcd_status(const std::string& path);

}  // namespace kv
