// Converts the database and the log of a member of etcd to a state of kvd.
#include <leveldb/env.h>

#include <algorithm>
#include <set>
#include <unordered_map>

#include "libkv/api/kv/decode.h"
#include "libkv/auth/auth_table.h"
#include "libkv/etcd/bbolt/database.h"
#include "libkv/etcd/database_reader.h"
#include "libkv/etcd/format.h"
#include "libkv/machine/state_machine.h"
#include "libkv/machine/states/state_directory.h"
#include "libkv/machine/tables/member_table.h"
#include "libkv/move/move.h"
#include "libkv/mvcc/rows/etcd_row.h"
#include "libkv/server/authentication/passwords.h"
#include "libkv/snapshot/state_sink.h"
#include "libraft/base/base64.h"
#include "libraft/disk/crc32c.h"

namespace kv::move {
namespace {

using enum etcd::RequestField;
using Translated = raft::Result<std::optional<Operation>>;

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

constexpr raft::EntryId kFirstEntry{raft::Index(1), kConvertedTerm};
constexpr std::size_t kPieceBytes = 1U << 20U;
/// A state does not contain the ID of its cluster, which is not known yet.
constexpr std::uint64_t kAnyCluster = 1;

/// Computes HashKV (libkv/api/ETCD_API.md#hashkv) from etcd's own bytes. Of the compacted records, those
/// count that are the newest of their keys; if no key is left, those that were at the compaction.
raft::Result<std::uint32_t> hash_in_etcd(const bbolt::Database& database, std::int64_t compacted) {
  std::unordered_map<std::string, Revision> now;
  std::unordered_map<std::string, Revision> at_compaction;
  const auto note_newest = [&](std::string_view row, std::string_view value) -> raft::Result<void> {
    ASSIGN_OR_RETURN(const EtcdKey at, decode_etcd_key(row));
    const std::string key(etcd::field_of(value, 1).bytes);
    if (key.empty() || compacted <= 0) return {};
    for (auto* const keys : {&now, &at_compaction}) {
      if (at.deleted) {
        keys->erase(key);
      } else {
        (*keys)[key] = at.revision;
      }
      if (at.revision.main > compacted) break;
    }
    return {};
  };
  RETURN_IF_ERROR(for_each(database, etcd::kKeyBucket, note_newest));
  std::set<Revision> retained;
  for (const auto& [key, revision] : now.empty() ? at_compaction : now) retained.insert(revision);
  std::uint32_t crc = raft::crc32c(etcd::kKeyBucket);
  const auto hash = [&](std::string_view row, std::string_view value) -> raft::Result<void> {
    ASSIGN_OR_RETURN(const EtcdKey at, decode_etcd_key(row));
    if (at.revision.main > compacted || retained.contains(at.revision))
      crc = raft::crc32c_extend(raft::crc32c_extend(crc, row), value);
    return {};
  };
  RETURN_IF_ERROR(for_each(database, etcd::kKeyBucket, hash));
  return crc;
}

raft::Result<void> copy_database(const std::string& path, const std::vector<MemberInfo>& members,
                                 StateSinkOptions to) {
  to.rewriter = SnapshotRewriter{.first = kFirstEntry, .configuration = {.index = kFirstEntry.index}};
  for (const MemberInfo& member : members) {
    to.rewriter->configuration.members.voters.push_back(member.id);
    to.rewriter->members.push_back(member_row(member));
  }
  ASSIGN_OR_RETURN(bbolt::Database database, bbolt::open_database(path));
  ASSIGN_OR_RETURN(const auto source, open_etcd_database(std::move(database)));
  StateSink sink(std::move(to));
  for (;;) {
    ASSIGN_OR_RETURN(const std::string bytes, source->read(kPieceBytes));
    if (bytes.empty()) break;
    RETURN_IF_ERROR(sink.write(bytes));
  }
  RETURN_IF_ERROR(sink.finish());
  sink.take().reset();
  return {};
}

raft::Result<void> apply_next(KvStateMachine& machine, const Operation& operation,
                              const std::optional<Principal>& principal = {}) {
  const raft::Entry entry{
      .index = machine.applied().index.next(),
      .term = kConvertedTerm,
      .type = raft::EntryType::kCommand,
      .payload = std::make_shared<const std::string>(encode_command({}, 0, operation, {}, principal))};
  RETURN_IF_ERROR(machine.apply({&entry, 1}));
  return {};
}

/// Applies the requests under the alarms that etcd had, which made it reject some of them.
raft::Result<void> apply_log(const EtcdMember& from, const bbolt::Database& database,
                             KvStateMachine& machine) {
  RETURN_IF_ERROR(for_each(database, etcd::kAlarmBucket, [&](std::string_view alarm, std::string_view) {
    const bool is_corrupt = etcd::field_of(alarm, 2).value == static_cast<std::uint64_t>(AlarmType::kCorrupt);
    return apply_next(machine, AlarmOp{.alarm = {raft::NodeId(etcd::field_of(alarm, 1).value),
                                                 is_corrupt ? AlarmType::kCorrupt : AlarmType::kNoSpace}});
  }));
  for (const std::string& request : from.requests) {
    ASSIGN_OR_RETURN(std::optional<Command> command, command_of(request));
    if (!command) continue;
    // kvd grants leases only to users, whereas etcd has checked this before it logged the request.
    if (std::holds_alternative<LeaseGrantOp>(command->operation))
      command->principal = {"root", machine.auth()->revision()};
    RETURN_IF_ERROR(apply_next(machine, command->operation, command->principal));
  }
  for (const Alarm& alarm : machine.alarms()) {
    RETURN_IF_ERROR(apply_next(machine, AlarmOp{.deactivate = true, .alarm = alarm}));
  }
  return {};
}

raft::Result<void> check_requests_and_pages(const EtcdMember& from) {
  ASSIGN_OR_RETURN(const bbolt::Database database, open_database(from.path, bbolt::Access::kBusy));
  std::set<std::uint64_t> corrupt;  // members with this alarm
  RETURN_IF_ERROR(for_each(database, etcd::kAlarmBucket, [&](std::string_view alarm, std::string_view) {
    if (etcd::field_of(alarm, 2).value == static_cast<std::uint64_t>(AlarmType::kCorrupt))
      corrupt.insert(etcd::field_of(alarm, 1).value);
    return raft::Result<void>();
  }));
  for (const std::string& request : from.requests) {
    ASSIGN_OR_RETURN(const std::optional<Command> command, command_of(request));
    const auto* const change = command ? std::get_if<AlarmOp>(&command->operation) : nullptr;
    if (change == nullptr || change->alarm.type != AlarmType::kCorrupt) continue;
    corrupt.insert(change->alarm.member.value());
    if (change->deactivate) corrupt.erase(change->alarm.member.value());
  }
  if (corrupt.empty()) return bbolt::check_pages(database);
  return raft::fail(raft::ErrorCode::kCorruption, from.path,
                    "has the alarm CORRUPT; repair etcd first, and run etcdctl alarm disarm");
}

}  // namespace

raft::Result<std::optional<Command>> command_of(std::string_view request) {
  raft::ByteReader reader(request);
  while (const auto field = etcd::next_field(reader)) {
    // A request of API v2 has its method in field 2, and other fields with the numbers of v3.
    if (field->number == kV2Request) break;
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

raft::Result<void> check_convertible(const EtcdMember& from) {
  RETURN_IF_ERROR(check_requests_and_pages(from));
  ASSIGN_OR_RETURN(bbolt::Database database, open_database(from.path, bbolt::Access::kBusy));
  ASSIGN_OR_RETURN(const auto source, open_etcd_database(std::move(database)));
  for (;;) {
    ASSIGN_OR_RETURN(const std::string bytes, source->read(kPieceBytes));
    if (bytes.empty()) return {};
  }
}

raft::Result<Converted> convert(const EtcdMember& from, const std::vector<MemberInfo>& members,
                                leveldb::Env& env, const std::string& states) {
  RETURN_IF_ERROR(check_requests_and_pages(from));
  env.CreateDir(states);  // if it fails, creating the state in it fails as well
  RETURN_IF_ERROR(
      copy_database(from.path, members,
                    {.env = &env, .path = state_path(states, kFirstEntry.index), .cluster_id = kAnyCluster}));
  ASSIGN_OR_RETURN(const auto machine,
                   KvStateMachine::open({.env = &env, .path = states, .log_base = kFirstEntry.index}));
  const auto hashed = machine->view().hash(0, [] { return false; });
  if (!hashed || !*hashed) return raft::fail(raft::ErrorCode::kIo, states, "cannot be read");
  ASSIGN_OR_RETURN(const bbolt::Database database, bbolt::open_database(from.path));
  ASSIGN_OR_RETURN(const std::uint32_t expected, hash_in_etcd(database, (*hashed)->compacted));
  if (expected != (*hashed)->hash) {
    return raft::fail(
        raft::ErrorCode::kCorruption, from.path,
        "has the hash " + std::to_string(expected) + ", but its copy has " + std::to_string((*hashed)->hash));
  }
  RETURN_IF_ERROR(apply_log(from, database, *machine));
  RETURN_IF_ERROR(machine->sync());
  bool ends_with_bump = false;
  RETURN_IF_ERROR(for_each(database, etcd::kKeyBucket, [&](std::string_view, std::string_view value) {
    ends_with_bump = value.empty();
    return raft::Result<void>();
  }));
  return Converted{.stored_revision = (*hashed)->revision,
                   .hash = expected,
                   .revision = machine->view().revision(),
                   .applied = machine->applied(),
                   .users = describe_users(*machine->auth()),
                   .ends_with_bump = ends_with_bump};
}

}  // namespace kv::move
