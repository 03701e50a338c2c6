#include "libkv/etcd/database_writer.h"

#include <algorithm>

#include "libkv/api/proto/auth.pb.h"
#include "libkv/api/proto/lease.pb.h"
#include "libkv/etcd/format.h"
#include "libkv/lease/lease_row.h"
#include "libkv/mvcc/rows/etcd_row.h"
#include "libkv/mvcc/rows/record.h"
#include "libkv/snapshot/state_source.h"
#include "libraft/base/bytes.h"
#include "libraft/base/check.h"

namespace kv {
namespace {

std::string big_endian(std::uint64_t value) {
  std::string out;
  raft::append_big_endian(out, value);
  return out;
}

/// The number of bytes that are written to memory at once.
constexpr std::size_t kPieceBytes = 256U << 10U;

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
  put(etcd::kAuthBucket, etcd::kAuthEnabled, std::string(1, auth_.enabled ? '\1' : '\0'));
  put(etcd::kAuthBucket, etcd::kAuthRevision, big_endian(auth_.revision));
  put(etcd::kMetaBucket, etcd::kConsistentIndex, big_endian(header_.last.index.value()));
  if (header_.compacted > 0) {
    std::string revision;
    append_etcd_key(revision, {.main = header_.compacted}, false);
    put(etcd::kMetaBucket, etcd::kFinishedCompaction, revision);
    put(etcd::kMetaBucket, etcd::kScheduledCompaction, revision);
  }
  put(etcd::kMetaBucket, etcd::kTerm, big_endian(header_.last.term.value()));
  pages_.end_bucket();
  for (const std::string_view name : std::exchange(missing_buckets_, {})) {
    pages_.begin_bucket(name);
    pages_.end_bucket();
  }
  pages_.finish();
}

/// Each kind of row has its own bucket, and the rows of a kind follow each other.
void EtcdDatabaseWriter::put(std::string_view bucket, std::string_view key, std::string_view value) {
  if (bucket_ != bucket) {
    if (!bucket_.empty()) pages_.end_bucket();
    pages_.begin_bucket(bucket);
    missing_buckets_.erase(bucket);
    bucket_ = bucket;
  }
  pages_.add(key, value);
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
  put(etcd::kKeyBucket, scratch_key_, scratch_value_);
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
  put(etcd::kKeyBucket, scratch_key_, "");
}

raft::Result<void> EtcdDatabaseWriter::add_lease(std::string_view key, std::string_view value) {
  ASSIGN_OR_RETURN(const LeaseInfo lease, decode_lease(key, value));
  leasepb::Lease stored;
  stored.set_id(lease.id);
  stored.set_ttl(lease.ttl);
  stored.set_remainingttl(lease.remaining);
  put(etcd::kLeaseBucket, big_endian(static_cast<std::uint64_t>(lease.id)), stored.SerializeAsString());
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
  put(etcd::kUsersBucket, user.name, stored.SerializeAsString());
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
  put(etcd::kRolesBucket, role.name, stored.SerializeAsString());
  return {};
}

raft::Result<std::unique_ptr<EtcdSnapshotStream>> EtcdSnapshotStream::open(
    std::unique_ptr<DatabaseSnapshot> rows) {
  ASSIGN_OR_RETURN(const SnapshotHeader header,
                   read_snapshot_header(*rows, 0));  // etcd does not store the id
  return std::make_unique<EtcdSnapshotStream>(std::move(rows), header);
}

EtcdSnapshotStream::EtcdSnapshotStream(std::unique_ptr<DatabaseSnapshot> rows, const SnapshotHeader& header)
    : rows_(std::move(rows)),
      header_(header),
      check_(header.revision, header.compacted),
      writer_(std::make_unique<EtcdDatabaseWriter>(header_)) {
  rows_->seek("");
}

raft::Result<std::string> EtcdSnapshotStream::read(std::size_t bytes_max) {
  RAFT_CHECK(bytes_max > 0);
  if (!left_) {
    RETURN_IF_ERROR(measure_some());
    return std::string();
  }
  if (returned_ == ready_.size()) {
    RETURN_IF_ERROR(write_rows());
    ready_ = writer_->pages().take();
    returned_ = 0;
  }
  std::string bytes = ready_.substr(returned_, bytes_max);
  returned_ += bytes.size();
  *left_ -= bytes.size();
  return bytes;
}

raft::Result<void> EtcdSnapshotStream::measure_some() {
  RETURN_IF_ERROR(write_rows());
  writer_->pages().take();
  if (!finished_) return {};
  RETURN_IF_ERROR(check_.finish());
  left_ = writer_->pages().bytes();
  ready_ = writer_->pages().meta_pages();
  writer_ = std::make_unique<EtcdDatabaseWriter>(header_);
  finished_ = false;
  rows_->seek("");
  return {};
}

raft::Result<void> EtcdSnapshotStream::write_rows() {
  while (!finished_ && writer_->pages().ready() < kPieceBytes) {
    if (rows_->valid()) {
      if (!left_) RETURN_IF_ERROR(check_.add_row(rows_->key(), rows_->value()));
      RETURN_IF_ERROR(writer_->add(rows_->key(), rows_->value()));
      rows_->next();
      continue;
    }
    RETURN_IF_ERROR(rows_->status());
    writer_->finish();
    finished_ = true;
  }
  return {};
}

}  // namespace kv
