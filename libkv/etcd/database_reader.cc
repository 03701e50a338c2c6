#include "libkv/etcd/database_reader.h"

#include <algorithm>
#include <array>
#include <optional>
#include <tuple>
#include <unordered_set>

#include "libkv/api/proto/auth.pb.h"
#include "libkv/api/proto/kv.pb.h"
#include "libkv/api/proto/lease.pb.h"
#include "libkv/auth/auth_rows.h"
#include "libkv/etcd/format.h"
#include "libkv/lease/lease_row.h"
#include "libkv/machine/command_version.h"
#include "libkv/mvcc/rows/etcd_row.h"
#include "libkv/mvcc/rows/record.h"
#include "libkv/snapshot/digest.h"
#include "libkv/snapshot/format.h"
#include "libkv/snapshot/stream_writer.h"
#include "libraft/base/bytes.h"
#include "libraft/base/check.h"
#include "libraft/disk/crc32c.h"

namespace kv {
namespace {

using bbolt::corrupt;
using raft::ErrorCode;

constexpr std::size_t kChecksumReadBytes = 1U << 20U;

template <class Message>
raft::Result<Message> parse(std::string_view bytes, const std::string& where) {
  Message message;
  if (bytes.size() > INT32_MAX || !message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return corrupt(where, "a value is not a valid message");
  }
  return message;
}

/// kvd sorts permissions by key and range_end, and has one for each range. etcd sorts them by key only, and
/// can have several.
void sort_permissions(std::vector<Permission>& permissions) {
  const auto range = [](const Permission& one) { return std::tie(one.key, one.range_end); };
  std::ranges::sort(permissions, {}, range);
  std::vector<Permission> merged;
  for (Permission& permission : permissions) {
    if (merged.empty() || range(merged.back()) != range(permission)) {
      merged.push_back(std::move(permission));
    } else if (merged.back().type != permission.type) {
      merged.back().type = PermissionType::kReadWrite;
    }
  }
  permissions = std::move(merged);
}

/// What the small buckets say about the whole state.
struct EtcdState {
  SnapshotHeader header;
  AuthState auth;
};

std::uint64_t number_in(std::string_view value) {
  return value.size() == 8 ? raft::read_big_endian(value) : 0;
}

raft::Result<EtcdState> read_state(const bbolt::Database& database) {
  EtcdState state;
  SnapshotHeader& header = state.header;
  ASSIGN_OR_RETURN(const EtcdPosition position, read_etcd_position(database));
  header.last = {raft::Index(std::max<std::uint64_t>(position.index, 1)),
                 raft::Term(std::max<std::uint64_t>(position.term, 1))};
  header.compacted = position.compacted;
  const auto read_auth = [&](std::string_view key, std::string_view value) -> raft::Result<void> {
    if (key == etcd::kAuthEnabled) state.auth.enabled = value == "\1";
    if (key == etcd::kAuthRevision) state.auth.revision = std::max<std::uint64_t>(number_in(value), 1);
    return {};
  };
  RETURN_IF_ERROR(for_each(database, etcd::kAuthBucket, read_auth));
  ASSIGN_OR_RETURN(const auto keys, database.find(etcd::kKeyBucket));
  if (!keys) return corrupt(database.file().name(), "is a bbolt database, but not one of etcd");
  ASSIGN_OR_RETURN(const auto last, database.last_key(*keys));
  header.revision = std::max(header.compacted, kRevisionOfEmptyStore);
  if (last) {
    ASSIGN_OR_RETURN(const EtcdKey newest, decode_etcd_key(*last));
    header.revision = std::max(header.revision, newest.revision.main);
  }
  return state;
}

class EtcdStateSource final : public raft::SnapshotSource {
 public:
  EtcdStateSource(bbolt::Database database, const EtcdState& state)
      : database_(std::move(database)),
        header_(state.header),
        info_{.last = header_.last, .configuration = {}},
        writer_(header_) {
    add_row(auth_state_row(state.auth));
    // The members of the new cluster are as new as this program.
    add_row(command_version_row(kSupportedVersion));
  }

  [[nodiscard]] const raft::SnapshotInfo& info() const override { return info_; }

  [[nodiscard]] raft::Result<std::string> read(std::size_t bytes_max) override {
    RAFT_CHECK(bytes_max > 0);
    while (writer_.ready() == 0 && !finished_) RETURN_IF_ERROR(step());
    return writer_.take(bytes_max);
  }

 private:
  /// A bucket, and how its entries are converted. The order is that of the rows.
  struct Part {
    std::string_view bucket;
    raft::Result<void> (EtcdStateSource::*add)(std::string_view key, std::string_view value);
  };
  static constexpr std::array<Part, 4> parts() {
    return {{{etcd::kLeaseBucket, &EtcdStateSource::add_lease},
             {etcd::kRolesBucket, &EtcdStateSource::add_role},
             {etcd::kKeyBucket, &EtcdStateSource::add_record},
             {etcd::kUsersBucket, &EtcdStateSource::add_user}}};
  }

  /// Converts the next entry, or goes on to the next bucket.
  raft::Result<void> step() {
    if (part_ == parts().size()) {
      writer_.finish();
      finished_ = true;
      return {};
    }
    const Part part = parts()[part_];
    if (!cursor_) {
      ASSIGN_OR_RETURN(auto bucket, database_.find(part.bucket));
      if (bucket) cursor_.emplace(database_, std::move(*bucket));
    }
    ASSIGN_OR_RETURN(const bool found, cursor_ ? cursor_->next() : false);
    if (found) return (this->*part.add)(cursor_->entry().key, cursor_->entry().value);
    cursor_.reset();
    if (part.bucket == etcd::kKeyBucket) add_end_mark();
    ++part_;
    return {};
  }

  void add_row(const TableRow& row) { writer_.add(row.first, row.second); }

  raft::Result<void> add_lease(std::string_view key, std::string_view value) {
    ASSIGN_OR_RETURN(const auto stored, parse<leasepb::Lease>(value, "bucket lease"));
    const LeaseInfo lease{.id = stored.id(), .ttl = stored.ttl(), .remaining = stored.remainingttl()};
    if (lease_key(lease.id) != std::string(kLeasePrefix).append(key) || lease.ttl <= 0 ||
        lease.remaining < 0) {
      return corrupt("bucket lease", "lease " + std::to_string(lease.id) + " has invalid values");
    }
    add_row(lease_row(lease));
    return {};
  }

  raft::Result<void> add_role(std::string_view key, std::string_view value) {
    ASSIGN_OR_RETURN(const auto stored, parse<authpb::Role>(value, "bucket authRoles"));
    Role role{.name = std::string(key), .permissions = {}};
    for (const authpb::Permission& permission : stored.keypermission()) {
      if (!authpb::Permission::Type_IsValid(permission.permtype())) {
        return corrupt("bucket authRoles", "a permission has an unknown type");
      }
      // etcd sorts the empty key after all others, so such a permission permits nothing.
      if (permission.key().empty()) continue;
      role.permissions.push_back({.type = static_cast<PermissionType>(permission.permtype()),
                                  .key = permission.key(),
                                  .range_end = permission.range_end()});
    }
    sort_permissions(role.permissions);
    add_row(role_row(role));
    return {};
  }

  raft::Result<void> add_user(std::string_view key, std::string_view value) {
    ASSIGN_OR_RETURN(const auto stored, parse<authpb::User>(value, "bucket authUsers"));
    User user{.name = std::string(key),
              .password_hash = stored.password(),
              .no_password = stored.options().no_password(),
              .roles = {stored.roles().begin(), stored.roles().end()}};
    std::ranges::sort(user.roles);
    add_row(user_row(user));
    return {};
  }

  raft::Result<void> add_record(std::string_view key, std::string_view value) {
    ASSIGN_OR_RETURN(const EtcdKey at, decode_etcd_key(key));
    const std::string where = "bucket key, revision " + std::to_string(at.revision.main);
    if (at.revision <= last_revision_) return corrupt(where, "exists twice");
    last_revision_ = at.revision;
    // This is how etcd's restore marks that it has increased the revision.
    if (value.empty() && at.revision.main <= header_.compacted) return {};
    ASSIGN_OR_RETURN(const auto kv, parse<mvccpb::KeyValue>(value, where));
    const bool is_valid = !kv.key().empty() && (at.deleted || (kv.mod_revision() == at.revision.main &&
                                                               kv.create_revision() > 0 && kv.version() > 0));
    if (!is_valid) return corrupt(where, "is not a valid change of a key");
    if (value.size() > kRowValueBytesMax - kRecordOverheadBytes) {
      return raft::fail(ErrorCode::kLimit, where,
                        "has " + std::to_string(value.size()) + " bytes; kvd stores values of up to 64 MiB");
    }
    write_record(at, kv);
    return {};
  }

  /// Does not compress: each member converts the database by itself, and all must get the same hash chain.
  void write_record(const EtcdKey& at, const mvccpb::KeyValue& kv) {
    const Record record = at.deleted ? Record{.key = kv.key(), .value = {}, .deleted = true}
                                     : Record{.key = kv.key(),
                                              .value = kv.value(),
                                              .create = kv.create_revision(),
                                              .version = kv.version(),
                                              .lease = kv.lease()};
    scratch_.clear();
    mark_.chain = extend_chain(mark_.chain, encode_record(at.revision, record, scratch_));
    ++mark_.records;
    if (at.deleted) {
      live_keys_.erase(kv.key());
    } else {
      live_keys_.insert(kv.key());
    }
    writer_.add(RecordKey(at.revision), scratch_);
  }

  void add_end_mark() {
    mark_.applied = header_.last;
    mark_.revision = header_.revision;
    mark_.compacted = header_.compacted;
    mark_.live_keys = live_keys_.size();
    std::unordered_set<std::string>().swap(live_keys_);  // clearing it would keep its buckets
    writer_.add(mark_key(mark_.revision, 1), encode_mark(mark_));
  }

  /// At most as many bytes does a row have in addition to etcd's.
  static constexpr std::size_t kRecordOverheadBytes = 64;

  const bbolt::Database database_;
  const SnapshotHeader header_;
  const raft::SnapshotInfo info_;
  StreamWriter writer_;
  std::size_t part_ = 0;
  std::optional<bbolt::Cursor> cursor_;  // in the bucket of the current part
  bool finished_ = false;
  EndMark mark_;
  Revision last_revision_;
  std::unordered_set<std::string> live_keys_;
  std::string scratch_;
};

}  // namespace

raft::Result<std::unique_ptr<raft::SnapshotSource>> open_etcd_database(bbolt::Database database) {
  ASSIGN_OR_RETURN(const EtcdState state, read_state(database));
  return std::make_unique<EtcdStateSource>(std::move(database), state);
}

raft::Result<EtcdPosition> read_etcd_position(const bbolt::Database& database) {
  EtcdPosition position;
  const auto read_meta = [&](std::string_view key, std::string_view value) -> raft::Result<void> {
    if (key == etcd::kConsistentIndex) position.index = number_in(value);
    if (key == etcd::kTerm) position.term = number_in(value);
    if (key != etcd::kFinishedCompaction && key != etcd::kScheduledCompaction) return {};
    // If the two differ, etcd is still deleting the old revisions, but does not return them any more.
    ASSIGN_OR_RETURN(const EtcdKey compacted, decode_etcd_key(value));
    if (compacted.revision.main > 0)
      position.compacted = std::max(position.compacted, compacted.revision.main);
    return {};
  };
  RETURN_IF_ERROR(for_each(database, etcd::kMetaBucket, read_meta));
  return position;
}

raft::Result<void> verify_etcd_checksum(const bbolt::RandomAccessBytes& file) {
  if (file.size() % kFileChecksumAlignment == 0) return {};
  if (file.size() % kFileChecksumAlignment != kDigestBytes)
    return corrupt(file.name(), "is truncated or has bytes appended, so its checksum cannot be verified");
  const std::uint64_t end = file.size() - kDigestBytes;
  Digest digest;
  for (std::uint64_t at = 0; at < end;) {
    ASSIGN_OR_RETURN(const std::string bytes,
                     file.read(at, std::min<std::uint64_t>(end - at, kChecksumReadBytes)));
    digest.update(bytes);
    at += bytes.size();
  }
  ASSIGN_OR_RETURN(const std::string expected, file.read(end, kDigestBytes));
  if (digest.value() != expected) return corrupt(file.name(), "is damaged: its checksum is wrong");
  return {};
}

raft::Result<EtcdStatus> read_etcd_status(const std::string& path) {
  ASSIGN_OR_RETURN(const auto database, bbolt::open_database(path));
  RETURN_IF_ERROR(bbolt::check_pages(database));
  EtcdStatus status{.bytes = database.meta().pages * database.meta().page_bytes};
  std::unordered_set<std::string> live_keys;
  const auto count = [&](std::string_view key, std::string_view value) -> raft::Result<void> {
    ASSIGN_OR_RETURN(const EtcdKey at, decode_etcd_key(key));
    status.revision = at.revision.main;
    const auto kv = parse<mvccpb::KeyValue>(value, path);
    if (!kv) return corrupt(path, "contains an invalid value");
    if (at.deleted) {
      live_keys.erase(kv->key());
    } else {
      live_keys.insert(kv->key());
    }
    return {};
  };
  const auto read_bucket = [&](std::string_view name, std::string_view place) -> raft::Result<void> {
    status.hash = raft::crc32c_extend(status.hash, name);
    ASSIGN_OR_RETURN(auto bucket, bbolt::decode_bucket(place, path));
    return for_each(database, std::move(bucket), [&](std::string_view key, std::string_view value) {
      status.hash = raft::crc32c_extend(raft::crc32c_extend(status.hash, key), value);
      if (name == etcd::kMetaBucket && key == etcd::kStorageVersion) status.version = value;
      return name == etcd::kKeyBucket ? count(key, value) : raft::Result<void>();
    });
  };
  RETURN_IF_ERROR(for_each(database, database.root(), read_bucket));
  status.keys = live_keys.size();
  return status;
}

}  // namespace kv
