// Reads an etcd database as a snapshot of kvd: an etcd snapshot, or the database of a stopped member of etcd.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "libkv/etcd/bbolt/database.h"
#include "libkv/export.h"
#include "libkv/mvcc/revision.h"
#include "libraft/base/result.h"
#include "libraft/node/snapshot.h"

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

/// Calls `visit(key, value)` for all entries of a bucket, if it exists.
template <class Visit>
raft::Result<void> for_each(const bbolt::Database& database, std::string_view bucket, const Visit& visit) {
  ASSIGN_OR_RETURN(const auto found, database.find(bucket));
  if (!found) return {};
  bbolt::Cursor cursor(database, *found);
  for (;;) {
    ASSIGN_OR_RETURN(const bool more, cursor.next());
    if (!more) return {};
    RETURN_IF_ERROR(visit(cursor.entry().key, cursor.entry().value));
  }
}

/// Verifies the checksum at the end of an etcd snapshot. A file without one is accepted, because the database
/// of a member has none.
KV_EXPORT raft::Result<void> verify_etcd_checksum(const bbolt::RandomAccessBytes& file);

}  // namespace kv
