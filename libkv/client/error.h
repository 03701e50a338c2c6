// The results of the client: a value, or an error. The client reports no error as an exception.
#pragma once

#include <cstdint>
#include <expected>
#include <string>
#include <utility>

#include "libraft/base/error.h"

namespace kv::client {

/// A write that fails with any code except kOutcomeUnknown and kProtocol was not applied. This does not hold
/// for requests that can simply be repeated, such as a defragmentation, or the grant and the revocation of a
/// Lease.
enum class ErrorCode {
  kOutcomeUnknown,   ///< a write was sent, and may or may not have been applied
  kUnreachable,      ///< no endpoint could be reached
  kTemporary,        ///< the cluster cannot serve the request now, for example without a leader
  kTimeout,          ///< a request that can safely be repeated got no response in time
  kCancelled,        ///< the caller has requested a stop
  kNotFound,         ///< there is no such key, lease, member, user or role
  kConflict,         ///< the state of the cluster does not permit it, or another client holds the lock
  kCompacted,        ///< the revision is no longer in the history
  kLimit,            ///< too large, out of space, or a future revision
  kLost,             ///< a lease or a lock was lost
  kNoPermission,     ///< also a wrong password, and a certificate that cannot be read
  kInvalidArgument,  ///< the same request fails again
  kCorruption,       ///< the data of the members is damaged
  kProtocol,         ///< the server does not support the request, or its response is invalid
  kInternal,         ///< any other error of the server
};

/// What exactly has happened, for the errors that programs tell apart from others with the same code. Most
/// are errors of etcd's API. Later releases may add values.
enum class Reason : std::uint8_t {
  kOther,
  kNoServer,      ///< nothing accepts connections at the endpoint
  kOtherCluster,  ///< a watch cannot continue, because the cluster was replaced, for example by a restore
  kNoLeader,
  kUnhealthyCluster,  ///< a change of members must wait until they are connected
  kTooManyRequests,
  kNoSpace,
  kRequestTooLarge,  ///< for --max-request-bytes
  kMessageTooLarge,  ///< a request or a response, for gRPC
  kTooManyOperations,
  kFutureRevision,
  kKeyNotFound,
  kLeaseNotFound,
  kLeaseExists,
  kMemberNotFound,
  kNoDowngrade,
  kLoginNeeded,
  kLoginFailed,
  kTokenRefused,
  kPermissionDenied,
  kAuthenticationDisabled,
  kUserNotFound,
  kUserExists,
  kRoleNotFound,
  kRoleExists,
  kNoRootUser,
  kNoRootRole,  ///< the user root does not have it
};

struct Error {
  ErrorCode code = ErrorCode::kInternal;
  std::string text;  ///< one line: the message of the server, or what happened at each endpoint
  raft::Cause cause = raft::Cause::kOther;  ///< for example, what this process has lacked
  Reason reason = Reason::kOther;

  /// Whether the same call may succeed later, and can safely be repeated.
  [[nodiscard]] bool is_temporary() const {
    return code == ErrorCode::kUnreachable || code == ErrorCode::kTemporary || code == ErrorCode::kTimeout;
  }
};

template <class T>
class [[nodiscard]] Result : public std::expected<T, Error> {
 public:
  using std::expected<T, Error>::expected;
};

inline std::unexpected<Error> fail(ErrorCode code, std::string text,
                                   raft::Cause cause = raft::Cause::kOther) {
  return std::unexpected(Error{code, std::move(text), cause});
}

}  // namespace kv::client
