#include "libkv/client/error_class.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <string_view>

#include "libraft/base/descriptors.h"

namespace kv::client {
namespace {

using enum ErrorCode;
using rpc::Code;
using rpc::Status;

struct KnownError {
  std::string_view text;
  ErrorClass error_class;
};

/// Error messages that say more than their status code. All of them mean that the request was not applied.
constexpr std::array kKnownErrors = {
    KnownError{"etcdserver: no leader", {kTemporary, Retry::kAnywhere}},
    KnownError{"etcdserver: leader changed", {kTemporary, Retry::kAnywhere}},
    KnownError{"etcdserver: too many requests", {kTemporary, Retry::kAnywhere}},
    KnownError{"raft proposal dropped", {kTemporary, Retry::kAnywhere}},
    KnownError{"etcdserver: rpc not supported for learner", {kTemporary, Retry::kElsewhere}},
    KnownError{"etcdserver: unhealthy cluster", {kTemporary, Retry::kLater}},
    KnownError{"etcdserver: not leader", {kTemporary}},
    KnownError{"etcdserver: request timed out, leader transfer took too long", {kTemporary}},
    KnownError{"etcdserver: re-configuration failed due to not enough started members", {kConflict}},
    KnownError{"etcdserver: invalid client api version", {kProtocol}},
    KnownError{"etcdserver: key not found", {kNotFound}},
    KnownError{"etcdserver: request is too large", {kLimit}},
    KnownError{"etcdserver: too many operations in txn request", {kLimit}},
    KnownError{"etcdserver: mvcc: database space exceeded", {kLimit}},
    KnownError{"etcdserver: mvcc: required revision has been compacted", {kCompacted}},
    KnownError{"etcdserver: user name is empty", {kNoPermission}},
    KnownError{"etcdserver: authentication failed, invalid user ID or password", {kNoPermission}},
    KnownError{"etcdserver: revision of auth store is old", {kNoPermission}},
    KnownError{"auth: authentication failed, password was given for no password user", {kNoPermission}},
    KnownError{"bcrypt: password length exceeds 72 bytes", {kLimit}},
    KnownError{"auth: permission denied", {kNoPermission}},
    KnownError{"etcdserver: user name not found", {kNotFound}},
    KnownError{"etcdserver: role name not found", {kNotFound}},
    KnownError{"etcdserver: role is not granted to the user", {kNotFound}},
    KnownError{"etcdserver: permission is not granted to the role", {kNotFound}},
};

std::optional<ErrorClass> find_known_error(const Status& status) {
  const std::string_view message = status.message;
  if (message.starts_with("etcdserver: not capable")) {
    // In a new cluster, the members are about to enable a feature that all of them support.
    return status.code == Code::kUnavailable ? ErrorClass{kTemporary, Retry::kAnywhere}
                                             : ErrorClass{kProtocol};
  }
  const auto found = std::ranges::find(kKnownErrors, message, &KnownError::text);
  if (found == kKnownErrors.end()) return std::nullopt;
  return found->error_class;
}

/// For errors after which the request may have been applied. A write can be sent again only in a session; for
/// a read, the result is `for_read`.
ErrorClass classify_uncertain(Idempotency idempotency, ErrorClass for_read) {
  if (idempotency == Idempotency::kIdempotent) return for_read;
  return {kOutcomeUnknown, idempotency == Idempotency::kDeduplicated ? Retry::kAnywhere : Retry::kNever};
}

constexpr std::string_view kSessionExpired = "kvd: session expired";
constexpr std::string_view kSequenceForgotten = "kvd: session sequence forgotten";
/// Messages of a session that no longer knows the result of the write. The write may have succeeded or
/// failed.
constexpr std::array kOutcomeLost = {kSessionExpired, kSequenceForgotten,
                                     std::string_view("kvd: applied before")};

bool is_outcome_lost(std::string_view message) {
  return std::ranges::any_of(kOutcomeLost, [&](std::string_view text) { return message.starts_with(text); });
}

bool said_by_server(std::string_view message) {
  return message.starts_with("etcdserver: ") || message.starts_with("kvd: ") ||
         message.starts_with("grpc: received message larger than max");
}

/// etcd reports the code Unknown if the server itself has noticed that the deadline has passed.
Code code_of(const Status& status) {
  const bool late = status.code == Code::kUnknown && status.message == "context deadline exceeded";
  return late ? Code::kDeadlineExceeded : status.code;
}

ErrorClass classify_by_code(const Status& status, Idempotency idempotency) {
  switch (code_of(status)) {
    case Code::kOk:
      return {};
    case Code::kInvalidArgument:
      return {kInvalidArgument};
    case Code::kNotFound:
      return {kNotFound};
    case Code::kAlreadyExists:
    case Code::kFailedPrecondition:
      return {kConflict};
    case Code::kOutOfRange:
      return {kLimit};
    case Code::kPermissionDenied:
    case Code::kUnauthenticated:
      return {kNoPermission};
    case Code::kUnimplemented:
      return {kProtocol};
    case Code::kDataLoss:  // the data of this member is damaged; other members can respond
      return {kCorruption, Retry::kElsewhere};
    case Code::kResourceExhausted:
      if (said_by_server(status.message)) return {kLimit};
      return classify_uncertain(idempotency, {kTemporary});
    case Code::kDeadlineExceeded:
      return classify_uncertain(idempotency, {kTimeout, Retry::kAnywhere});
    case Code::kUnavailable:
    case Code::kCancelled:
    case Code::kAborted:
      return classify_uncertain(idempotency, {kTemporary, Retry::kAnywhere});
    case Code::kUnknown:
    case Code::kInternal:
      return classify_uncertain(idempotency, {kInternal});
  }
  return {kInternal};
}

}  // namespace

ErrorClass classify(const Status& status, bool sent, Idempotency idempotency) {
  // The codes are those of a member that does not redirect: it keeps a read until the time limit, and refuses
  // a write for lack of a leader.
  if (is_redirect(status))
    return {idempotency == Idempotency::kIdempotent ? kTimeout : kTemporary, Retry::kAnywhere};
  if (const auto known = find_known_error(status)) return *known;
  if (is_outcome_lost(status.message)) return {kOutcomeUnknown};
  if (status.message == "etcdserver: the store cannot be read")
    return classify_uncertain(idempotency,
                              {status.code == Code::kDataLoss ? kCorruption : kInternal, Retry::kElsewhere});
  if (sent || status.ok()) return classify_by_code(status, idempotency);
  if (status.code == Code::kDeadlineExceeded) return {kTimeout, Retry::kAnywhere};
  return {kUnreachable, Retry::kAnywhere};
}

void accept_redirects(const Settings& settings, rpc::Metadata& metadata) {
  if (settings.endpoints.size() > 1) metadata.emplace_back("kvd-retries", "true");
}

bool is_redirect(const Status& status) {
  return status.code == Code::kUnavailable && status.message == "there is no connection available";
}

std::string explain(const Status& status) {
  return is_redirect(status) ? "the member cannot serve now (it has no quorum, or has fallen behind)"
                             : status.message;
}

bool determines_outcome(const Status& status, const ErrorClass& error_class) {
  if (error_class.retry != Retry::kNever) return false;
  switch (error_class.code) {
    case kNotFound:
    case kConflict:
    case kCompacted:
    case kInvalidArgument:
      return true;
    case kLimit:
      return status.code !=
             Code::kInvalidArgument;  // InvalidArgument: the request is too large for this member
    default:
      return false;
  }
}

bool is_expired_session(const Status& status) {
  return status.message.starts_with(kSessionExpired) || status.message.starts_with(kSequenceForgotten);
}

bool is_refused_token(std::string_view message, std::string_view token) {
  return message.ends_with("etcdserver: invalid auth token") ||
         message.ends_with("etcdserver: revision of auth store is old") ||
         (token.empty() && message.ends_with("etcdserver: user name is empty"));
}

bool await_restart(const Settings& settings, SteadyTime began, raft::Cause cause, const Until& until) {
  const bool is_late = settings.timeout.count() != 0 && SteadyTime::clock::now() >= began + settings.timeout;
  if (is_late || !settings.waits_for_servers || cause == raft::Cause::kTlsMismatch ||
      raft::is_final_shortage(cause))
    return false;
  pause_for(std::chrono::milliseconds(200), until);
  return true;
}

}  // namespace kv::client
