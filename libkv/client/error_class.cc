#include "libkv/client/error_class.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <limits>
#include <optional>
#include <string>
#include <string_view>

namespace kv::client {
namespace {

using enum ErrorCode;
using rpc::Code;
using rpc::Status;

struct KnownError {
  std::string_view text;
  Reason reason = Reason::kOther;
  /// Set if the message says more than its status code. It then means that the request was not applied.
  std::optional<ErrorClass> error_class = std::nullopt;
};

constexpr auto kKnownErrors = std::to_array<KnownError>({
    {"etcdserver: no leader", Reason::kNoLeader, ErrorClass{kTemporary, Retry::kAnywhere}},
    {"etcdserver: leader changed", {}, ErrorClass{kTemporary, Retry::kAnywhere}},
    {"etcdserver: too many requests", Reason::kTooManyRequests, ErrorClass{kTemporary, Retry::kAnywhere}},
    {"raft proposal dropped", {}, ErrorClass{kTemporary, Retry::kAnywhere}},
    {"etcdserver: rpc not supported for learner", {}, ErrorClass{kTemporary, Retry::kElsewhere}},
    {"etcdserver: unhealthy cluster", Reason::kUnhealthyCluster, ErrorClass{kTemporary, Retry::kLater}},
    {"etcdserver: not leader", {}, ErrorClass{kTemporary}},
    {"etcdserver: request timed out, leader transfer took too long", {}, ErrorClass{kTemporary}},
    {"etcdserver: re-configuration failed due to not enough started members", {}, ErrorClass{kConflict}},
    {"etcdserver: member not found", Reason::kMemberNotFound},
    {"etcdserver: no inflight downgrade job", Reason::kNoDowngrade},
    {"etcdserver: invalid client api version", {}, ErrorClass{kProtocol}},
    {"etcdserver: key not found", Reason::kKeyNotFound, ErrorClass{kNotFound}},
    {"etcdserver: request is too large", Reason::kRequestTooLarge, ErrorClass{kLimit}},
    {"etcdserver: too many operations in txn request", Reason::kTooManyOperations, ErrorClass{kLimit}},
    {"etcdserver: mvcc: database space exceeded", Reason::kNoSpace, ErrorClass{kLimit}},
    {"etcdserver: mvcc: required revision has been compacted", {}, ErrorClass{kCompacted}},
    {"etcdserver: mvcc: required revision is a future revision", Reason::kFutureRevision},
    {"etcdserver: requested lease not found", Reason::kLeaseNotFound},
    {"etcdserver: lease already exists", Reason::kLeaseExists},
    {"etcdserver: authentication is not enabled", Reason::kAuthenticationDisabled},
    {"etcdserver: user name is empty", Reason::kLoginNeeded, ErrorClass{kNoPermission}},
    {"etcdserver: authentication failed, invalid user ID or password", Reason::kLoginFailed,
     ErrorClass{kNoPermission}},
    {"auth: authentication failed, password was given for no password user", Reason::kLoginFailed,
     ErrorClass{kNoPermission}},
    {"etcdserver: invalid auth token", Reason::kTokenRefused},
    {"etcdserver: revision of auth store is old", Reason::kTokenRefused, ErrorClass{kNoPermission}},
    {"bcrypt: password length exceeds 72 bytes", {}, ErrorClass{kLimit}},
    {"etcdserver: permission denied", Reason::kPermissionDenied},
    {"auth: permission denied", Reason::kPermissionDenied, ErrorClass{kNoPermission}},
    {"etcdserver: user name not found", Reason::kUserNotFound, ErrorClass{kNotFound}},
    {"etcdserver: user name already exists", Reason::kUserExists},
    {"etcdserver: role name not found", Reason::kRoleNotFound, ErrorClass{kNotFound}},
    {"etcdserver: role name already exists", Reason::kRoleExists},
    {"etcdserver: root user does not exist", Reason::kNoRootUser},
    {"etcdserver: root user does not have root role", Reason::kNoRootRole},
    {"etcdserver: role is not granted to the user", {}, ErrorClass{kNotFound}},
    {"etcdserver: permission is not granted to the role", {}, ErrorClass{kNotFound}},
});

/// gRPC has no code for a message that is too large, only texts with these words.
constexpr std::string_view kTooLarge = " message larger than max ";

std::optional<ErrorClass> find_known_error(const Status& status) {
  const std::string_view message = status.message;
  if (message.starts_with("etcdserver: not capable")) {
    // In a new cluster, the members are about to enable a feature that all of them support.
    return status.code == Code::kUnavailable ? ErrorClass{kTemporary, Retry::kAnywhere}
                                             : ErrorClass{kProtocol};
  }
  const auto* const found = std::ranges::find(kKnownErrors, message, &KnownError::text);
  return found == kKnownErrors.end() ? std::nullopt : found->error_class;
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
  const Reason reason = reason_of(message);
  return reason == Reason::kTokenRefused || (token.empty() && reason == Reason::kLoginNeeded);
}

Reason reason_of(std::string_view message) {
  if (message.starts_with("grpc: ") && message.contains(kTooLarge)) return Reason::kMessageTooLarge;
  // The reason for which a watch was cancelled has "rpc error: code = ... desc = " before the message.
  const auto* const found = std::ranges::find_if(
      kKnownErrors, [message](const KnownError& known) { return message.ends_with(known.text); });
  return found == kKnownErrors.end() ? Reason::kOther : found->reason;
}

// Without a number in brackets, it has exceeded gRPC's 2 GiB.
std::optional<std::int64_t> refused_bytes(const Error& error) {
  if (reason_of(error.text) != Reason::kMessageTooLarge) return std::nullopt;
  const std::string_view rest =
      std::string_view(error.text).substr(error.text.find(kTooLarge) + kTooLarge.size());
  std::int64_t bytes = std::numeric_limits<std::int32_t>::max();
  if (rest.starts_with('(')) std::from_chars(rest.data() + 1, rest.data() + rest.size(), bytes);
  return bytes;
}

// The reason is usually the message of a status, and etcd's API has nothing else.
ErrorCode code_of_cancel(std::string_view reason) {
  if (reason.contains("permission denied") || reason.contains("auth") ||
      reason.contains("user name is empty"))
    return kNoPermission;
  if (reason.contains("compacted")) return kCompacted;
  return reason.contains("range is empty") ? kInvalidArgument : kInternal;
}

FailedAttempt failure_of_call(std::size_t endpoint, const Status& status, bool sent,
                              Idempotency idempotency) {
  if (status.ok()) {
    return {.endpoint = endpoint,
            .error_class = {kTemporary, Retry::kAnywhere},
            .message = "the server ended the stream",
            .sent = true};
  }
  return {.endpoint = endpoint,
          .error_class = classify(status, sent, idempotency),
          .message = explain(status),
          .reason = reason_of(status.message),
          .sent = sent,
          .is_redirect = is_redirect(status)};
}

FailedAttempt failure_of_login(std::size_t endpoint, const Error& error) {
  return {.endpoint = endpoint,
          .error_class = {error.code, error.is_temporary() ? Retry::kAnywhere : Retry::kLater},
          .message = error.text,
          .cause = error.cause,
          .reason = error.reason,
          .sent = error.code != kUnreachable};
}

}  // namespace kv::client
