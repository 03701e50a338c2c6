#include "libkv/etcd/database_writer.h"

#include <algorithm>

#include "libkv/api/proto/auth.pb.h"
#include "libkv/api/proto/lease.pb.h"
#include "libkv/etcd/buckets.h"
#include "libkv/lease/lease_row.h"
#include "libkv/mvcc/rows/etcd_row.h"
#include "libkv/mvcc/rows/record.h"
#include "libraft/base/bytes.h"

namespace kv {
namespace {

std::string big_endian(std::uint64_t value) {
  std::string out;
  raft::append_big_endian(out, value);
  return out;
}

}  // namespace

EtcdDatabaseWriter::EtcdDatabaseWriter(const SnapshotHeader& header)
    : header_(header), missing_buckets_(etcd::kBuckets.begin(), etcd::kBuckets.end()) {}

raft::Result<void> EtcdDatabaseWriter::add(std::string_view key, std::string_view value) {
  if (key.starts_with(kRecordPrefix)) return add_record(key, value);
  if (key.starts_with(kLeasePrefix)) return add_lease(key, value);
  if (key.starts_with(kUserPrefix)) return add_user(key, value);
  if (key.starts_with(kRolePrefix)) return add_role(key, value);
  if (key == kAuthStateKey) {
    ASSIGN_OR_RETURN(auth_, decode_auth_state(value));
  }
  return {};  // the others describe this cluster (FORMAT.md)
}

void EtcdDatabaseWriter::finish() {
  close_bucket();
  write_auth();
  write_meta();
  for (const std::string_view name : std::exchange(missing_buckets_, {})) {
    pages_.begin_bucket(name);
    pages_.end_bucket();
  }
  pages_.finish();
}

/// Each kind of row has its own bucket, and the rows of a kind follow each other.
void EtcdDatabaseWriter::open_bucket(std::string_view name) {
  if (bucket_ == name) return;
  close_bucket();
  pages_.begin_bucket(name);
  missing_buckets_.erase(name);
  bucket_ = name;
}

void EtcdDatabaseWriter::close_bucket() {
  if (!bucket_.empty()) pages_.end_bucket();
  bucket_ = {};
}

raft::Result<void> EtcdDatabaseWriter::add_record(std::string_view key, std::string_view value) {
  ASSIGN_OR_RETURN(const ParsedKey parsed, parse_key(key));
  if (parsed.is_mark) {
    if (parsed.revision.main == header_.revision) mark_increased_revision();
    return {};
  }
  newest_revision_ = parsed.revision.main;
  ASSIGN_OR_RETURN(const DecodedRecord decoded, decode_record(parsed.revision, value));
  scratch_key_.clear();
  scratch_value_.clear();
  append_etcd_key(scratch_key_, parsed.revision, decoded.record.deleted);
  append_etcd_value(scratch_value_, parsed.revision, decoded.record);
  open_bucket(etcd::kKeyBucket);
  pages_.add(scratch_key_, scratch_value_);
  return {};
}

/// etcd's tools take the revision from the last row, so their own restore adds an empty one as well.
void EtcdDatabaseWriter::mark_increased_revision() {
  if (header_.revision != header_.compacted ||
      header_.revision <= std::max(newest_revision_, kRevisionOfEmptyStore))
    return;
  newest_revision_ = header_.revision;
  scratch_key_.clear();
  append_etcd_key(scratch_key_, {.main = header_.revision}, false);
  open_bucket(etcd::kKeyBucket);
  pages_.add(scratch_key_, "");
}

raft::Result<void> EtcdDatabaseWriter::add_lease(std::string_view key, std::string_view value) {
  ASSIGN_OR_RETURN(const LeaseInfo lease, decode_lease(key, value));
  leasepb::Lease stored;
  stored.set_id(lease.id);
  stored.set_ttl(lease.ttl);
  stored.set_remainingttl(lease.remaining);
  open_bucket(etcd::kLeaseBucket);
  pages_.add(big_endian(static_cast<std::uint64_t>(lease.id)), stored.SerializeAsString());
  return {};
}

raft::Result<void> EtcdDatabaseWriter::add_user(std::string_view key, std::string_view value) {
  ASSIGN_OR_RETURN(const User user, decode_user(key, value));
  authpb::User stored;
  stored.set_name(user.name);
  stored.set_password(user.password_hash);
  for (const std::string& role : user.roles) stored.add_roles(role);
  // etcd 3.4 requires that the options exist, even if they are empty.
  stored.mutable_options()->set_no_password(user.no_password);
  open_bucket(etcd::kUsersBucket);
  pages_.add(user.name, stored.SerializeAsString());
  return {};
}

raft::Result<void> EtcdDatabaseWriter::add_role(std::string_view key, std::string_view value) {
  ASSIGN_OR_RETURN(const Role role, decode_role(key, value));
  authpb::Role stored;
  stored.set_name(role.name);
  for (const Permission& permission : role.permissions) {
    authpb::Permission& added = *stored.add_keypermission();
    added.set_permtype(static_cast<authpb::Permission::Type>(permission.type));
    added.set_key(permission.key);
    added.set_range_end(permission.range_end);
  }
  open_bucket(etcd::kRolesBucket);
  pages_.add(role.name, stored.SerializeAsString());
  return {};
}

void EtcdDatabaseWriter::write_auth() {
  open_bucket(etcd::kAuthBucket);
  pages_.add(etcd::kAuthEnabled, std::string(1, auth_.enabled ? '\1' : '\0'));
  pages_.add(etcd::kAuthRevision, big_endian(auth_.revision));
  close_bucket();
}

void EtcdDatabaseWriter::write_meta() {
  open_bucket(etcd::kMetaBucket);
  pages_.add(etcd::kConsistentIndex, big_endian(header_.last.index.value()));
  if (header_.compacted > 0) {
    std::string revision;
    append_etcd_key(revision, {.main = header_.compacted}, false);
    pages_.add(etcd::kFinishedCompaction, revision);
    pages_.add(etcd::kScheduledCompaction, revision);
  }
  pages_.add(etcd::kTerm, big_endian(header_.last.term.value()));
  close_bucket();
}

}  // namespace kv
