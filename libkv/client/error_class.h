// Classifies failed calls: whether and when they can be retried, and which error the caller gets.
#pragma once

#include <condition_variable>
#include <mutex>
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

inline constexpr const char* kOtherCluster =
    "the endpoints belong to different clusters, so the watch cannot continue";

/// Whether a watch has ended because the cluster was replaced, for example by one that was restored from a
/// backup.
inline bool is_other_cluster(const Error& error) {
  return error.text == kOtherCluster;
}

/// Sleeps for `time`, or as long as `until` permits.
inline void pause_for(SteadyTime::duration time, const Until& until) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  const SteadyTime end = std::min(until.deadline, std::chrono::steady_clock::now() + time);
  std::condition_variable_any().wait_until(lock, until.stop, end, [] { return false; });
}

/// For connections that Client does not make. Call it when no endpoint could be reached since `began`.
/// Returns whether to try again (see Settings::waits_for_servers), and then pauses first.
KV_EXPORT bool await_restart(const Settings& settings, SteadyTime began, raft::Cause cause,
                             const Until& until = {});

}  // namespace kv::client
