#include "libkv/etcd/log_tail.h"

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <vector>

#include "libkv/etcd/buckets.h"
#include "libkv/etcd/database_reader.h"
#include "libkv/etcd/fields.h"
#include "libkv/etcd/log_reader.h"
#include "libraft/base/bytes.h"

namespace kv {
namespace {

using etcd::Field;
using etcd::next_field;

/// The fields of an etcdserverpb.InternalRaftRequest.
constexpr std::uint64_t kV2Request = 2;
constexpr std::uint64_t kCompaction = 7;
/// Put, delete range and txn; changes of users and roles.
constexpr std::array<std::uint64_t, 14> kChanges = {4,    5,    6,    1000, 1011, 1100, 1101,
                                                    1103, 1104, 1105, 1200, 1201, 1203, 1204};
/// Grant and revoke. Databases of etcd 3.4 contain them, but do not say so.
constexpr std::uint64_t kLeaseGrantRequest = 8;
constexpr std::uint64_t kLeaseRevokeRequest = 9;

/// The entries after a position that may change something.
class Tail {
 public:
  explicit Tail(const EtcdPosition& position) : position_(position) {}

  void add(const EtcdEntry& entry) {
    if (!entry.changes_members && may_change(entry.index, entry.data)) changes_.push_back(entry.index);
  }
  /// `stored` are the leases in the database.
  [[nodiscard]] std::optional<EtcdLogRange> range(const std::set<std::uint64_t>& stored) const {
    std::set<std::uint64_t> missing(changes_.begin(), changes_.end());
    std::map<std::uint64_t, LeaseRequest> newest;
    for (const LeaseRequest& lease : leases_) newest[lease.id] = lease;
    for (const auto& [id, lease] : newest) {
      if (lease.is_grant != stored.contains(id)) missing.insert(lease.index);
    }
    if (missing.empty()) return std::nullopt;
    return EtcdLogRange{.first = *missing.begin(), .last = *missing.rbegin()};
  }

 private:
  struct LeaseRequest {
    std::uint64_t index = 0;
    bool is_grant = false;
    std::uint64_t id = 0;
  };

  /// `request` is an etcdserverpb.InternalRaftRequest, whose fields are the header and one request.
  [[nodiscard]] bool may_change(std::uint64_t index, std::string_view request) {
    raft::ByteReader reader(request);
    while (const auto field = next_field(reader)) {
      if (field->number == kV2Request) return false;  // does not change the keys of v3
      if (field->number == kCompaction) return revision_of(field->bytes) > position_.compacted;
      if (std::ranges::count(kChanges, field->number) > 0) return true;
      if (field->number != kLeaseGrantRequest && field->number != kLeaseRevokeRequest) continue;
      if (position_.term != 0) return true;
      add_lease_request(index, *field);
    }
    return false;
  }
  /// A grant has the fields TTL and ID, and a revocation only the ID.
  void add_lease_request(std::uint64_t index, const Field& request) {
    LeaseRequest lease{.index = index, .is_grant = request.number == kLeaseGrantRequest};
    raft::ByteReader reader(request.bytes);
    while (const auto field = next_field(reader)) {
      if (field->number == (lease.is_grant ? 2U : 1U)) {
        lease.id = field->value;
      } else if (lease.is_grant && static_cast<std::int64_t>(field->value) > etcd::kLeaseSecondsMax) {
        return;
      }
    }
    if (lease.id != 0) leases_.push_back(lease);
  }
  static std::int64_t revision_of(std::string_view compaction) {
    raft::ByteReader reader(compaction);
    const auto revision = next_field(reader);
    return revision ? static_cast<std::int64_t>(revision->value) : 0;
  }

  const EtcdPosition position_;
  std::vector<std::uint64_t> changes_;
  std::vector<LeaseRequest> leases_;  // only of etcd 3.4
};

raft::Result<std::set<std::uint64_t>> stored_leases(const bbolt::Database& database) {
  std::set<std::uint64_t> leases;
  ASSIGN_OR_RETURN(const auto bucket, database.find(etcd::kLeaseBucket));
  if (!bucket) return leases;
  bbolt::Cursor cursor(database, *bucket);
  for (;;) {
    ASSIGN_OR_RETURN(const bool more, cursor.next());
    if (!more) return leases;
    if (cursor.entry().key.size() == 8) leases.insert(raft::read_big_endian(cursor.entry().key));
  }
}

}  // namespace

raft::Result<std::optional<EtcdLogRange>> missing_requests(const std::string& directory,
                                                           const bbolt::Database& database) {
  ASSIGN_OR_RETURN(const EtcdPosition position, read_etcd_position(database));
  ASSIGN_OR_RETURN(const std::set<std::uint64_t> leases, stored_leases(database));
  ASSIGN_OR_RETURN(const EtcdLog log, read_etcd_log(directory, position.index, position.index));
  Tail tail(position);
  for (const EtcdEntry& entry : log.entries) tail.add(entry);
  return tail.range(leases);
}

}  // namespace kv
