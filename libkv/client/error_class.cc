#include "libkv/client/error_class.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string_view>
#include <utility>

namespace tools::kvctl {
namespace {

using kv::rpc::Code;
using kv::rpc::Status;

struct KnownError {
  std::string_view text;
  ErrorClass error_class;
};

/// Error messages that say more than their status code. All of them mean that the request was not applied.
constexpr std::array kKnownErrors = {
    KnownError{"etcdserver: no leader", {kExitTemporary, Retry::kAnywhere}},
    KnownError{"etcdserver: leader changed", {kExitTemporary, Retry::kAnywhere}},
    KnownError{"etcdserver: too many requests", {kExitTemporary, Retry::kAnywhere}},
    KnownError{"raft proposal dropped", {kExitTemporary, Retry::kAnywhere}},
    KnownError{"etcdserver: rpc not supported for learner", {kExitTemporary, Retry::kElsewhere}},
    KnownError{"etcdserver: unhealthy cluster", {kExitTemporary, Retry::kLater}},
    KnownError{"etcdserver: re-configuration failed due to not enough started members", {kExitConflict}},
    KnownError{"etcdserver: not capable", {kExitProtocol}},
    KnownError{"etcdserver: invalid client api version", {kExitProtocol}},
    KnownError{"etcdserver: key not found", {kExitNo}},
    KnownError{"etcdserver: request is too large", {kExitLimit}},
    KnownError{"etcdserver: too many operations in txn request", {kExitLimit}},
    KnownError{"etcdserver: mvcc: database space exceeded", {kExitLimit}},
    KnownError{"etcdserver: user name is empty", {kExitNoPermission}},
    KnownError{"etcdserver: authentication failed, invalid user ID or password", {kExitNoPermission}},
    KnownError{"etcdserver: revision of auth store is old", {kExitNoPermission}},
    KnownError{"auth: authentication failed, password was given for no password user", {kExitNoPermission}},
    KnownError{"bcrypt: password length exceeds 72 bytes", {kExitLimit}},
    KnownError{"auth: permission denied", {kExitNoPermission}},
    KnownError{"etcdserver: user name not found", {kExitNo}},
    KnownError{"etcdserver: role name not found", {kExitNo}},
    KnownError{"etcdserver: role is not granted to the user", {kExitNo}},
    KnownError{"etcdserver: permission is not granted to the role", {kExitNo}},
};

/// In a new cluster, the members are about to enable a feature that all of them support.
bool is_feature_pending(std::string_view message) {
  return message.starts_with("etcdserver: not capable") && message.ends_with("are about to agree on it");
}

std::optional<ErrorClass> find_known_error(std::string_view message) {
  if (is_feature_pending(message)) return ErrorClass{kExitTemporary, Retry::kAnywhere};
  const auto found = std::ranges::find(kKnownErrors, message, &KnownError::text);
  if (found == kKnownErrors.end()) return std::nullopt;
  return found->error_class;
}

/// For errors after which the request may have been applied. A write can be sent again only in a session; for
/// a read, the result is `for_read`.
ErrorClass classify_uncertain(Idempotency idempotency, ErrorClass for_read) {
  if (idempotency == Idempotency::kIdempotent) return for_read;
  return {kExitUnknown, idempotency == Idempotency::kDeduplicated ? Retry::kAnywhere : Retry::kNever};
}

constexpr std::string_view kSessionExpired = "kvd: session expired";
/// Messages of a session that no longer knows the result of the write. The write may have succeeded or
/// failed.
constexpr std::array kOutcomeLost = {kSessionExpired, std::string_view("kvd: session sequence forgotten"),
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
      return {kExitOk};
    case Code::kInvalidArgument:
      return {kExitUsage};
    case Code::kNotFound:
      return {kExitNo};
    case Code::kAlreadyExists:
    case Code::kFailedPrecondition:
      return {kExitConflict};
    case Code::kOutOfRange:
      return {kExitLimit};
    case Code::kPermissionDenied:
    case Code::kUnauthenticated:
      return {kExitNoPermission};
    case Code::kUnimplemented:
      return {kExitProtocol};
    case Code::kDataLoss:  // the data of this member is damaged; other members can respond
      return {kExitData, Retry::kElsewhere};
    case Code::kResourceExhausted:
      if (said_by_server(status.message)) return {kExitLimit};
      return classify_uncertain(idempotency, {kExitTemporary});
    case Code::kUnavailable:
      return classify_uncertain(idempotency, {kExitTemporary, Retry::kAnywhere});
    case Code::kDeadlineExceeded:
      return classify_uncertain(idempotency, {kExitTimeout, Retry::kAnywhere});
    case Code::kCancelled:
    case Code::kAborted:
      return classify_uncertain(idempotency, {kExitTemporary, Retry::kAnywhere});
    case Code::kUnknown:
    case Code::kInternal:
      return classify_uncertain(idempotency, {kExitSoftware});
  }
  return {kExitSoftware};
}

}  // namespace

ErrorClass classify(const Status& status, bool sent, Idempotency idempotency) {
  if (const auto known = find_known_error(status.message)) return *known;
  if (is_outcome_lost(status.message)) return {kExitUnknown};
  if (sent || status.ok()) return classify_by_code(status, idempotency);
  if (status.code == Code::kDeadlineExceeded) return {kExitTimeout, Retry::kAnywhere};
  return {kExitUnavailable, Retry::kAnywhere};
}

bool determines_outcome(const Status& status, const ErrorClass& error_class) {
  if (error_class.retry != Retry::kNever) return false;
  switch (error_class.exit) {
    case kExitNo:
    case kExitConflict:
    case kExitUsage:
      return true;
    case kExitLimit:
      return status.code !=
             Code::kInvalidArgument;  // InvalidArgument: the request is too large for this member
    default:
      return false;
  }
}

bool is_expired_session(const Status& status) {
  return status.message.starts_with(kSessionExpired);
}

bool is_temporary(const Failure& failure) {
  return failure.exit == kExitUnavailable || failure.exit == kExitTemporary || failure.exit == kExitTimeout;
}

Failure mark_not_applied(Failure failure) {
  if (failure.exit != kExitTimeout) return failure;
  return {kExitTemporary, "the request was not applied: " + failure.text};
}

bool is_refused_token(std::string_view message, std::string_view token) {
  return message.ends_with("etcdserver: invalid auth token") ||
         message.ends_with("etcdserver: revision of auth store is old") ||
         (token.empty() && message.ends_with("etcdserver: user name is empty"));
}

}  // namespace tools::kvctl
