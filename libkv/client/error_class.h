// Classifies failed calls: whether and when they can be retried, and which error the caller gets. Only this
// module and connect_error.h read the text of an error.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "libkv/api/proto/methods.pb.h"
#include "libkv/client/error.h"
#include "libkv/client/settings.h"
#include "libkv/rpc/status.h"
#include "libraft/base/descriptors.h"

namespace kv::client {

/// Whether and where a failed call can be sent again.
enum class Retry {
  kNever,
  kAnywhere,   ///< at once to another member, or later to the same one
  kLater,      ///< not at once, because all members would respond in the same way now
  kElsewhere,  ///< only to other members, because this one will not respond differently any time soon
};

struct ErrorClass {
  /// The error code if the call is not retried, or if the retries fail as well.
  ErrorCode code = ErrorCode::kInternal;
  Retry retry = Retry::kNever;

  bool operator==(const ErrorClass&) const = default;
};

/// An attempt at one endpoint that has not succeeded.
struct FailedAttempt {
  std::size_t endpoint = 0;
  ErrorClass error_class;
  std::string message;                      ///< what happened, as text for the user
  raft::Cause cause = raft::Cause::kOther;  ///< of a failure to connect
  Reason reason = Reason::kOther;
  bool sent = false;  ///< the server may have received the request
  bool is_redirect = false;
};

/// For a call that has failed, or a stream that has ended.
FailedAttempt failure_of_call(std::size_t endpoint, const rpc::Status& status, bool sent = true,
                              Idempotency idempotency = Idempotency::kIdempotent);
/// For a stream that was not opened, because the client has got no token.
FailedAttempt failure_of_login(std::size_t endpoint, const Error& error);

/// Recognizes the message of a status, or the reason why a watch was cancelled.
KV_EXPORT Reason reason_of(std::string_view message);

/// Returns the size of the message if a call has failed with Reason::kMessageTooLarge after it was sent.
std::optional<std::int64_t> refused_bytes(const Error& error);

/// Returns the error code for the reason with which a server has cancelled a watch.
ErrorCode code_of_cancel(std::string_view reason);

/// Maximum number of refused tokens in a row that are replaced. Users and roles may change again meanwhile.
inline constexpr int kTokensRefusedMax = 3;

/// Classifies the status of a call. `sent` says whether the server may have received the call (see
/// rpc::UnaryResult). If a write was sent and the server did not report its outcome, the error code is
/// kOutcomeUnknown; in a session, the write can be sent again. Source: ETCD_API.md#errors and #retries.
ErrorClass classify(const rpc::Status& status, bool sent, Idempotency idempotency);

/// Adds the metadata with which a member that cannot serve refuses the call instead of keeping it, if there
/// is another endpoint to try.
void accept_redirects(const Settings& settings, rpc::Metadata& metadata);

/// Whether this is such a refusal, which promises that the attempt had no effect.
bool is_redirect(const rpc::Status& status);

/// Returns the message of a status for the user. That of a redirect is made for etcd's Go client.
std::string explain(const rpc::Status& status);

/// Whether an error also tells the outcome of earlier attempts of the same write. This is the case if the
/// error is the result of applying the write, but not if a single member has refused the attempt.
bool determines_outcome(const rpc::Status& status, const ErrorClass& error_class);

/// Whether a member refused an attempt because it does not know the session, or no longer this part of it.
/// That also happens to a first attempt that 128 later writes overtake, as when its thread waits for a CPU.
bool is_expired_session(const rpc::Status& status);

/// Whether a call failed because of its `token`, so that it may succeed with a new one. `message` is the
/// message of the status, or the reason why a watch was cancelled. An empty token means that the call was
/// sent without one, before authentication was enabled.
KV_EXPORT bool is_refused_token(std::string_view message, std::string_view token);

/// Whether waiting for the cluster can help.
inline bool is_outage(const Error& error) {
  return error.is_temporary() && !raft::is_final_shortage(error.cause);
}

/// Sleeps for `time`, or as long as `until` permits.
inline void pause_for(SteadyTime::duration time, const Until& until) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  const SteadyTime end = std::min(until.deadline, std::chrono::steady_clock::now() + time);
  std::condition_variable_any().wait_until(lock, until.stop, end, [] { return false; });
}

}  // namespace kv::client
