// The commands in the replicated log, and their encoding (FORMAT.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "libkv/auth/principal.h"
#include "libkv/export.h"
#include "libkv/machine/alarm.h"
#include "libkv/machine/auth_command.h"
#include "libkv/mvcc/range.h"
#include "libkv/session/session.h"
#include "libraft/base/result.h"
#include "libraft/core/membership.h"
#include "libraft/core/types.h"

namespace kv {

/// The fields of etcd's Member (ETCD_API.md#cluster), and how the member joins the cluster.
using raft::MemberInfo;

/// The maximum nesting depth of Txns, and the maximum number of comparisons, operations, URLs and other list
/// elements in a command. The API has much lower limits. These bound the memory that decoding a damaged
/// command can use.
inline constexpr std::size_t kTxnDepthMax = 256;
inline constexpr std::size_t kCommandElementsMax = 1U << 20U;

/// `kKind` is the second byte of the encoded command. The numbers never change. If the meaning of a command
/// changes, it gets a new number.
struct PutOp {
  static constexpr std::uint8_t kKind = 1;
  std::string key;
  std::string value;
  std::int64_t lease = 0;
  bool prev_kv = false;
  bool ignore_value = false;
  bool ignore_lease = false;
  /// The same value as it is replicated and stored, if not empty. Set by the member (FORMAT.md#compression).
  std::string compressed = {};

  bool operator==(const PutOp&) const = default;
};

/// `range_end` has the same meaning as in RangeOp.
struct DeleteRangeOp {
  static constexpr std::uint8_t kKind = 2;
  std::string key;
  std::string range_end;
  bool prev_kv = false;

  bool operator==(const DeleteRangeOp&) const = default;
};

/// A comparison in a Txn (ETCD_API.md#txn). The values are those of etcd's API. Unknown values are kept.
struct Compare {
  enum class Result : std::uint8_t { kEqual = 0, kGreater = 1, kLess = 2, kNotEqual = 3 };
  enum class Target : std::uint8_t { kVersion = 0, kCreate = 1, kMod = 2, kValue = 3, kLease = 4 };

  Result result = Result::kEqual;
  Target target = Target::kVersion;
  std::string key;
  std::string range_end;
  std::int64_t number = 0;  ///< compared with every target except kValue
  std::string value;        ///< compared with kValue

  bool operator==(const Compare&) const = default;
};

struct Op;

struct KV_EXPORT TxnOp {
  static constexpr std::uint8_t kKind = 3;
  std::vector<Compare> compares;
  std::vector<Op> success;
  std::vector<Op> failure;

  bool operator==(const TxnOp&) const;
};

/// An operation in a branch of a Txn.
struct KV_EXPORT Op {
  std::variant<RangeOp, PutOp, DeleteRangeOp, TxnOp> value;

  bool operator==(const Op&) const;
};

struct CompactOp {
  static constexpr std::uint8_t kKind = 4;
  std::int64_t revision = 0;

  bool operator==(const CompactOp&) const = default;
};

/// A member publishes its name and its client URLs (ETCD_API.md#cluster).
struct PublishMemberOp {
  static constexpr std::uint8_t kKind = 5;
  raft::NodeId member;
  std::string name;
  std::vector<std::string> client_urls;

  bool operator==(const PublishMemberOp&) const = default;
};

/// A member publishes its public key (libraft/cluster/admission.h).
struct PublishKeyOp {
  static constexpr std::uint8_t kKind = 31;
  raft::NodeId member;
  std::string key;

  bool operator==(const PublishKeyOp&) const = default;
};

/// Adds a member. The member that proposes the command computes the new ID, which depends on the time
/// (ETCD_API.md#ids).
struct AddMemberOp {
  static constexpr std::uint8_t kKind = 6;
  MemberInfo member;
  /// The maximum number of learners, without those that are promoted automatically. It is part of the command
  /// so that all members apply the same limit.
  std::uint32_t learners_max = 1;

  bool operator==(const AddMemberOp&) const = default;
};

/// Removes a member. Its ID can never be used again.
struct RemoveMemberOp {
  static constexpr std::uint8_t kKind = 7;
  raft::NodeId member;

  bool operator==(const RemoveMemberOp&) const = default;
};

/// Changes the peer URLs of a member.
struct UpdateMemberOp {
  static constexpr std::uint8_t kKind = 8;
  raft::NodeId member;
  std::vector<std::string> peer_urls;

  bool operator==(const UpdateMemberOp&) const = default;
};

/// Promotes a learner to a voting member.
struct PromoteMemberOp {
  static constexpr std::uint8_t kKind = 9;
  raft::NodeId member;

  bool operator==(const PromoteMemberOp&) const = default;
};

/// Grants a lease. The member that proposes the command chooses the ID, if the client did not, and raises the
/// TTL to the permitted minimum (ETCD_API.md#lease).
struct LeaseGrantOp {
  static constexpr std::uint8_t kKind = 10;
  std::int64_t lease = 0;
  std::int64_t ttl = 0;  ///< seconds

  bool operator==(const LeaseGrantOp&) const = default;
};

/// Revokes a lease and deletes all keys that are attached to it, in one revision.
struct LeaseRevokeOp {
  static constexpr std::uint8_t kKind = 11;
  std::int64_t lease = 0;

  bool operator==(const LeaseRevokeOp&) const = default;
};

/// Revokes a lease because the leader of `term` found that it had expired. Has no effect if the log entry has
/// another term, because a later leader may have renewed the lease.
struct LeaseExpireOp {
  static constexpr std::uint8_t kKind = 12;
  std::int64_t lease = 0;
  raft::Term term;

  bool operator==(const LeaseExpireOp&) const = default;
};

/// The remaining time to live of a lease. 0 means the full TTL, because the lease was renewed.
struct LeaseRemaining {
  std::int64_t lease = 0;
  std::int64_t seconds = 0;

  bool operator==(const LeaseRemaining&) const = default;
};

/// The remaining TTL of some leases, as measured by the leader of `term`. The next leader continues from
/// these values instead of starting each lease again with its full TTL. Has no effect if the log entry has
/// another term.
struct LeaseCheckpointOp {
  static constexpr std::uint8_t kKind = 13;
  raft::Term term;
  std::vector<LeaseRemaining> leases;

  bool operator==(const LeaseCheckpointOp&) const = default;
};

/// Raises or disarms an alarm. Alarms of unknown types are never proposed.
struct AlarmOp {
  static constexpr std::uint8_t kKind = 20;
  bool deactivate = false;
  Alarm alarm;  ///< with `deactivate` and `automatic`: disarmed only if it was raised automatically

  bool operator==(const AlarmOp&) const = default;
};

/// Allows all commands up to `version` (libkv/machine/command_version.h). `members` are the members that
/// support them. Has no effect if the cluster has a member that is not in this list.
struct RaiseVersionOp {
  static constexpr std::uint8_t kKind = 30;
  std::uint32_t version = 0;
  std::vector<raft::NodeId> members;

  bool operator==(const RaiseVersionOp&) const = default;
};

using Operation =
    std::variant<PutOp, DeleteRangeOp, TxnOp, CompactOp, PublishMemberOp, AddMemberOp, RemoveMemberOp,
                 UpdateMemberOp, PromoteMemberOp, LeaseGrantOp, LeaseRevokeOp, LeaseExpireOp,
                 LeaseCheckpointOp, AlarmOp, RaiseVersionOp, PublishKeyOp, AuthEnableOp, AuthDisableOp,
                 UserAddOp, UserDeleteOp, UserChangePasswordOp, UserGrantRoleOp, UserRevokeRoleOp, RoleAddOp,
                 RoleDeleteOp, RoleGrantPermissionOp, RoleRevokePermissionOp, AuthenticateOp>;

/// An operation, the member that waits for its outcome, and the number by which that member identifies it.
struct Command {
  raft::NodeId origin;
  std::uint64_t sequence = 0;
  Operation operation;
  /// If set, the command is applied at most once, and its outcome is stored for retries.
  std::optional<SessionTag> session;
  /// The user who sent the request. Not set for commands that members propose themselves, and while
  /// authentication is off.
  std::optional<Principal> principal;
  /// If set, the command has no effect in a log entry of another term. So its origin can tell when it is
  /// lost, and propose it again (libraft/replica/proposed_writes.h).
  std::optional<raft::Term> term;

  bool operator==(const Command&) const = default;
};

/// Encodes the payload of an EntryType::kCommand entry. Takes the operation by reference to avoid a copy.
KV_EXPORT std::string encode_command(raft::NodeId origin, std::uint64_t sequence, const Operation& operation,
                                     const std::optional<SessionTag>& session = std::nullopt,
                                     const std::optional<Principal>& principal = std::nullopt,
                                     const std::optional<raft::Term>& term = std::nullopt);
/// Sets PutOp::compressed where it pays, if the cluster has a `command_version` that allows it. Returns how
/// many bytes that saves.
KV_EXPORT std::size_t compress_values(Operation& operation, std::uint32_t command_version);
/// Replaces the term of an encoded command, which must have one.
KV_EXPORT void set_term(std::string& command, raft::Term term);

/// Whether an operation can be part of a session: writes of keys, leases and compactions, but not changes of
/// members, users or roles.
KV_EXPORT bool is_allowed_in_session(const Operation& operation);

/// Fails with ErrorCode::kMismatch for an unknown version or kind, with kCorruption for truncated or trailing
/// bytes, and with kLimit if kTxnDepthMax or kCommandElementsMax is exceeded.
KV_EXPORT raft::Result<Command> decode_command(std::string_view payload);

/// The member that waits for the outcome of a command.
struct CommandHeader {
  raft::NodeId origin;
  std::uint64_t sequence = 0;
};

/// Decodes the header only. This also works for commands of a newer version, which decode_command rejects.
KV_EXPORT std::optional<CommandHeader> peek_header(std::string_view payload);

/// A description in one line, for logs and kvwal: the name of the command and its keys, with unprintable
/// bytes escaped. Never contains values, password hashes or token digests.
KV_EXPORT std::string describe(const Operation& operation);

}  // namespace kv
