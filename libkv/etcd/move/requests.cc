#include "libkv/etcd/move/requests.h"

#include <algorithm>

#include "libkv/api/kv/convert.h"
#include "libkv/etcd/fields.h"
#include "libkv/server/authentication/passwords.h"
#include "libraft/base/base64.h"

namespace kv::move {
namespace {

using Translated = raft::Result<std::optional<Operation>>;

/// The fields of an InternalRaftRequest.
enum RequestField : std::uint16_t {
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

/// etcd raises shorter times to live to this when it applies the grant, with its default election timeout.
constexpr std::int64_t kTtlMin = 2;

std::unexpected<raft::Error> invalid_request(std::string what) {
  return raft::fail(raft::ErrorCode::kCorruption, "log of etcd", std::move(what));
}

template <class Request>
Translated key_operation(std::string_view bytes) {
  Request request;
  if (!request.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())))
    return invalid_request("a request is not a valid message");
  return Operation(api::to_op(request));
}

/// etcd 3.4 logs the password itself, later versions its hash in base64.
raft::Result<std::string> password_hash(std::string_view password, std::string_view hashed) {
  password = password.substr(0, kPasswordBytesMax);
  std::optional<std::string> hash;
  if (!hashed.empty()) {
    hash = raft::base64_decode(hashed);
  } else if (is_hashable(password)) {
    hash = hash_password(password, kBcryptCostDefault);
  }
  if (!hash) return invalid_request("a password cannot be converted; start etcd again, and write a key");
  return std::move(*hash);
}

LeaseCheckpointOp checkpoint_of(std::string_view request) {
  LeaseCheckpointOp op{.term = kConvertedTerm};
  raft::ByteReader reader(request);
  while (const auto lease = etcd::next_field(reader)) {
    op.leases.push_back({static_cast<std::int64_t>(etcd::field_of(lease->bytes, 1).value),
                         static_cast<std::int64_t>(etcd::field_of(lease->bytes, 2).value)});
  }
  return op;
}

/// The numbers of the fields are those in libkv/api/proto/rpc.proto.
Translated operation_of(const etcd::Field& request) {
  const auto text = [&](std::uint64_t field) {
    return std::string(etcd::field_of(request.bytes, field).bytes);
  };
  const auto number = [&](std::uint64_t field) {
    return static_cast<std::int64_t>(etcd::field_of(request.bytes, field).value);
  };
  switch (request.number) {
    case kPut:
      return key_operation<etcdserverpb::PutRequest>(request.bytes);
    case kDeleteRange:
      return key_operation<etcdserverpb::DeleteRangeRequest>(request.bytes);
    case kTxn:
      return key_operation<etcdserverpb::TxnRequest>(request.bytes);
    case kCompaction:
      return CompactOp{number(1)};
    case kLeaseGrant:
      if (number(1) > etcd::kLeaseSecondsMax) break;
      return LeaseGrantOp{.lease = number(2), .ttl = std::max(number(1), kTtlMin)};
    case kLeaseRevoke:
      return LeaseRevokeOp{number(1)};
    case kLeaseCheckpoint:
      return checkpoint_of(request.bytes);
    case kAlarm:
      if (number(1) == etcdserverpb::AlarmRequest::GET ||
          (number(3) != etcdserverpb::NOSPACE && number(3) != etcdserverpb::CORRUPT))
        break;
      return AlarmOp{
          .deactivate = number(1) == etcdserverpb::AlarmRequest::DEACTIVATE,
          .alarm = {raft::NodeId(static_cast<std::uint64_t>(number(2))), static_cast<AlarmType>(number(3))}};
    case kAuthEnable:
      return AuthEnableOp();
    case kAuthDisable:
      return AuthDisableOp();
    case kUserAdd: {
      if (etcd::field_of(text(3), 1).value != 0) return UserAddOp{.name = text(1), .no_password = true};
      ASSIGN_OR_RETURN(std::string hash, password_hash(text(2), text(4)));
      return UserAddOp{.name = text(1), .password_hash = std::move(hash)};
    }
    case kUserDelete:
      return UserDeleteOp{text(1)};
    case kUserChangePassword: {
      ASSIGN_OR_RETURN(std::string hash, password_hash(text(2), text(3)));
      return UserChangePasswordOp{text(1), std::move(hash)};
    }
    case kUserGrantRole:
      return UserGrantRoleOp{text(1), text(2)};
    case kUserRevokeRole:
      return UserRevokeRoleOp{text(1), text(2)};
    case kRoleAdd:
      return RoleAddOp{text(1)};
    case kRoleDelete:
      return RoleDeleteOp{text(1)};
    case kRoleGrantPermission: {
      authpb::Permission given;
      if (!given.ParseFromString(text(2)) || !authpb::Permission::Type_IsValid(given.permtype())) break;
      return RoleGrantPermissionOp{
          text(1), {static_cast<PermissionType>(given.permtype()), given.key(), given.range_end()}};
    }
    case kRoleRevokePermission:
      return RoleRevokePermissionOp{text(1), text(2), text(3)};
    default:
      break;
  }
  return std::nullopt;
}

}  // namespace

raft::Result<std::optional<Command>> command_of(std::string_view request) {
  raft::ByteReader reader(request);
  while (const auto field = etcd::next_field(reader)) {
    // A request of API v2 has its method in field 2, and other fields with the numbers above.
    if (field->number == 2) break;
    ASSIGN_OR_RETURN(std::optional<Operation> operation, operation_of(*field));
    if (!operation) continue;
    Command command{.operation = std::move(*operation)};
    if (field->number == kCompaction || field->number == kAlarm || field->number == kLeaseCheckpoint ||
        field->number == kLeaseGrant)
      return command;
    const std::string_view header = etcd::field_of(request, kHeader).bytes;
    command.principal = {std::string(etcd::field_of(header, 2).bytes), etcd::field_of(header, 3).value};
    return command;
  }
  return std::nullopt;
}

}  // namespace kv::move
