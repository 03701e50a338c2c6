// The outcomes of applied commands. They are the same on every member. The member that received the request
// sends the outcome to the client.
#pragma once

#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "libkv/machine/alarm.h"
#include "libkv/machine/command.h"
#include "libkv/mvcc/range.h"
#include "libraft/core/membership.h"

namespace kv {

using raft::MemberInfo;

struct PutResult {
  static constexpr std::uint8_t kKind = 1;
  std::optional<KeyValue> previous;  ///< set if prev_kv was requested and the key existed
};

struct DeleteRangeResult {
  static constexpr std::uint8_t kKind = 2;
  std::int64_t deleted = 0;
  std::vector<KeyValue> previous;  ///< in key order, if prev_kv was requested
};

struct OpResult;

struct TxnResult {
  static constexpr std::uint8_t kKind = 3;
  bool succeeded = false;
  std::vector<OpResult> responses;  ///< one for each operation of the branch that was executed
};

/// The result of one operation in a Txn. `revision` is the revision in the header of its response
/// (ETCD_API.md#response-headers).
struct OpResult {
  std::int64_t revision = 0;
  std::variant<RangeResult, PutResult, DeleteRangeResult, TxnResult> value;
};

struct CompactResult {
  static constexpr std::uint8_t kKind = 4;
};
struct PublishMemberResult {};

/// The result of a membership change: all members after it, sorted by ID, and the member that was changed.
struct MembersResult {
  std::vector<MemberInfo> members;
  MemberInfo member;
};

struct LeaseGrantResult {
  static constexpr std::uint8_t kKind = 10;
  std::int64_t lease = 0;
  std::int64_t ttl = 0;  ///< seconds
};

/// The result of a revoked or expired lease.
struct LeaseRevokeResult {
  static constexpr std::uint8_t kKind = 11;
  std::int64_t lease = 0;
  bool expired = false;
};

/// The checkpoints that were applied: those of leases that exist.
struct LeaseCheckpointResult {
  std::vector<LeaseRemaining> leases;
};

/// The alarm that was raised or disarmed. Not set if the alarm to disarm was not active.
struct AlarmResult {
  std::optional<Alarm> alarm;
};

/// The command version of the cluster after the command.
struct RaiseVersionResult {
  std::uint32_t version = 0;
};

/// The result of a change of users or roles. Members use it to invalidate tokens.
struct AuthResult {
  bool enabled = false;
  std::uint64_t revision = 0;
  std::string invalidated_user;  ///< a user who was deleted or whose password was changed; otherwise empty
};

/// The user can use this token from now on.
struct AuthenticateResult {
  std::string user;
  TokenDigest token_digest{};
  std::uint64_t revision = 0;
};

using OperationResult =
    std::variant<PutResult, DeleteRangeResult, TxnResult, CompactResult, PublishMemberResult, MembersResult,
                 LeaseGrantResult, LeaseRevokeResult, LeaseCheckpointResult, AlarmResult, RaiseVersionResult,
                 AuthResult, AuthenticateResult>;

struct UnreadResults;

/// `revision` is the revision of the store after the command, for the response header. It is also set if the
/// command failed.
struct Outcome {
  std::int64_t revision = 0;
  std::expected<OperationResult, KvError> result;
  /// The keys and values that are missing in `result` because they are large (unread_results.h). Null, unless
  /// the caller has asked for this.
  std::shared_ptr<const UnreadResults> unread = nullptr;
};

}  // namespace kv
