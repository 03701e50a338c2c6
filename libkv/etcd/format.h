// What etcd stores (FORMAT.md): the names of the buckets and keys in its database, and the protobuf messages
// that are not part of its API, which are read field by field.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>

#include "libraft/base/bytes.h"

namespace kv::etcd {

inline constexpr std::string_view kAlarmBucket = "alarm";
inline constexpr std::string_view kAuthBucket = "auth";
inline constexpr std::string_view kRolesBucket = "authRoles";
inline constexpr std::string_view kUsersBucket = "authUsers";
inline constexpr std::string_view kClusterBucket = "cluster";
inline constexpr std::string_view kKeyBucket = "key";
inline constexpr std::string_view kLeaseBucket = "lease";
inline constexpr std::string_view kMembersBucket = "members";
inline constexpr std::string_view kRemovedMembersBucket = "members_removed";
inline constexpr std::string_view kMetaBucket = "meta";

inline constexpr std::array kBuckets = {kAlarmBucket,   kAuthBucket,          kRolesBucket, kUsersBucket,
                                        kClusterBucket, kKeyBucket,           kLeaseBucket, kMembersBucket,
                                        kMetaBucket,    kRemovedMembersBucket};

/// In the bucket auth.
inline constexpr std::string_view kAuthEnabled = "authEnabled";
inline constexpr std::string_view kAuthRevision = "authRevision";
/// In the bucket meta.
inline constexpr std::string_view kConsistentIndex = "consistent_index";
inline constexpr std::string_view kFinishedCompaction = "finishedCompactRev";
inline constexpr std::string_view kScheduledCompaction = "scheduledCompactRev";
inline constexpr std::string_view kStorageVersion = "storageVersion";
inline constexpr std::string_view kTerm = "term";

/// etcd logs a grant of a lease for more seconds, but refuses it.
inline constexpr std::int64_t kLeaseSecondsMax = 9'000'000'000;

/// The fields of an etcdserverpb.InternalRaftRequest.
enum RequestField : std::uint16_t {
  kId = 1,
  kV2Request = 2,
  kPut = 4,
  kDeleteRange = 5,
  kTxn = 6,
  kCompaction = 7,
  kLeaseGrant = 8,
  kLeaseRevoke = 9,
  kAlarm = 10,
  kLeaseCheckpoint = 11,
  kHeader = 100,
  kAuthEnable = 1000,
  kAuthDisable = 1011,
  kUserAdd = 1100,
  kUserDelete = 1101,
  kUserChangePassword = 1103,
  kUserGrantRole = 1104,
  kUserRevokeRole = 1105,
  kRoleAdd = 1200,
  kRoleDelete = 1201,
  kRoleGrantPermission = 1203,
  kRoleRevokePermission = 1204,
};

/// A field of a protobuf message of etcd that is not part of its API.
struct Field {
  std::uint64_t number = 0;
  std::uint64_t value = 0;  ///< of a number
  std::string_view bytes;   ///< of a string or message
};

/// Reads the next field. Returns nothing at the end, and after invalid data, which `reader` then reports.
inline std::optional<Field> next_field(raft::ByteReader& reader) {
  if (reader.rest().empty()) return std::nullopt;
  const std::uint64_t tag = reader.varint();
  Field field{.number = tag >> 3U};
  if ((tag & 7U) == 0) {
    field.value = reader.varint();
  } else if ((tag & 7U) == 2) {
    field.bytes = reader.bytes();
  } else {
    reader.reject();
  }
  return reader.ok() ? std::optional(field) : std::nullopt;
}

/// Returns the first field with this number; an empty one if there is none.
inline Field field_of(std::string_view message, std::uint64_t number) {
  raft::ByteReader reader(message);
  while (const auto field = next_field(reader)) {
    if (field->number == number) return *field;
  }
  return {};
}

}  // namespace kv::etcd
