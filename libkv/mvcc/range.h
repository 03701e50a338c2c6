// Range requests, their results (ETCD_API.md#range), and the errors of the store and the state machine.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "libkv/mvcc/key_value.h"

namespace kv {

/// The values are etcd's. They are used in the API and in the log.
enum class SortOrder : std::uint8_t { kNone = 0, kAscend = 1, kDescend = 2 };
enum class SortTarget : std::uint8_t { kKey = 0, kVersion = 1, kCreate = 2, kMod = 3, kValue = 4 };

/// A range request. `key` and `range_end` are described at key_range().
struct RangeOp {
  std::string key;
  std::string range_end;
  std::int64_t limit = 0;     ///< 0 or less: no limit
  std::int64_t revision = 0;  ///< 0 or less: the newest revision
  SortOrder sort_order = SortOrder::kNone;
  SortTarget sort_target = SortTarget::kKey;
  bool keys_only = false;
  bool count_only = false;
  std::int64_t min_mod_revision = 0;  ///< bounds are inclusive; 0: no bound
  std::int64_t max_mod_revision = 0;
  std::int64_t min_create_revision = 0;
  std::int64_t max_create_revision = 0;

  bool operator==(const RangeOp&) const = default;
};

struct RangeResult {
  std::vector<KeyValue> kvs;
  bool more = false;
  std::int64_t count = 0;  ///< keys in the range at that revision, regardless of limit and filters

  bool operator==(const RangeResult&) const = default;
};

/// Why the store or the state machine has rejected a request. libkv/api/call/errors.cc maps each value to
/// etcd's error code and message. The numbers are stored in the results of sessions (FORMAT.md), so they must
/// not change.
enum class KvError : std::uint8_t {
  kKeyNotFound = 0,  ///< ignore_value or ignore_lease was set for a key that does not exist
  kLeaseNotFound = 1,
  kCompacted = 2,       ///< the requested revision has been compacted
  kFutureRevision = 3,  ///< the requested revision does not exist yet
  kNoSpace = 4,         ///< a NOSPACE alarm is active
  kCorrupt = 5,         ///< a CORRUPT alarm is active
  kUnknownCommand = 6,  ///< the command was written by a newer version and has been skipped
  kMemberExists = 7,
  kPeerUrlExists = 8,   ///< another member has one of the peer URLs
  kMemberNotFound = 9,  ///< unknown or removed; the id of a removed member cannot be used again
  kNotLearner = 10,     ///< only learners can be promoted
  kTooManyLearners = 11,
  kTooManyMembers = 12,    ///< kMembersMax has been reached
  kNotEnoughStarted = 13,  ///< the members that have started would not be enough for a quorum
  kBeingReplaced = 14,     ///< another member is already replacing this one
  kLeaseExists = 15,
  kOtherTerm = 16,        ///< the command was proposed for another term; its origin proposes it again
  kTxnTooLarge = 17,      ///< the puts with ignore_value in a Txn would write too many bytes again
  kSessionExpired = 40,   ///< the session has been removed, and it is not known whether the write was applied
  kResultDiscarded = 41,  ///< the session exists, but it is not known whether this write was applied
  kResultTooLarge = 42,   ///< the write was applied before, but its result was too large to keep
  kUserEmpty = 50,        ///< empty user name, or a request without a user while authentication is enabled
  kUserExists = 51,
  kUserNotFound = 52,
  kRoleEmpty = 53,
  kRoleExists = 54,
  kRoleNotFound = 55,
  kRoleNotGranted = 56,
  kPermissionNotGranted = 57,
  kPermissionNotGiven = 58,
  kPermissionDenied = 59,
  kRootUserMissing = 60,
  kRootRoleMissing = 61,  ///< the user root does not have the role root
  kAuthNotEnabled = 62,
  kInvalidAuthManagement = 63,  ///< root would lose a right that it needs, or the permission contains no keys
  kAuthOldRevision = 64,        ///< users or roles have changed since the caller was authenticated
  kAuthFailed = 65,
  kAuthLimit = 66,  ///< a limit of AuthLimits would be exceeded
};

}  // namespace kv
