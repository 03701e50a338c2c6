// Calls to a cluster: selection of endpoints, retries, authentication and errors.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <ostream>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/api/proto/methods.pb.h"
#include "libkv/client/error_class.h"
#include "libkv/client/settings.h"
#include "libkv/client/token_cache.h"
#include "libkv/client/write_session.h"
#include "libkv/rpc/client.h"
#include "tools/common/outcome.h"
#include "tools/kvctl/settings.h"

namespace tools::kvctl {

/// A method of a gRPC service, and whether a call of it can be repeated.
struct Method {
  std::string_view path;
  Idempotency idempotency = Idempotency::kIdempotent;
};

inline constexpr Method kRange{etcdserverpb::KV::Range, Idempotency::kIdempotent};
inline constexpr Method kPut{etcdserverpb::KV::Put, Idempotency::kDeduplicated};
inline constexpr Method kDeleteRange{etcdserverpb::KV::DeleteRange, Idempotency::kDeduplicated};
inline constexpr Method kTxn{etcdserverpb::KV::Txn, Idempotency::kDeduplicated};
inline constexpr Method kReadOnlyTxn{etcdserverpb::KV::Txn, Idempotency::kIdempotent};
inline constexpr Method kCompact{etcdserverpb::KV::Compact, Idempotency::kDeduplicated};
inline constexpr Method kMemberList{etcdserverpb::Cluster::MemberList, Idempotency::kIdempotent};
inline constexpr Method kMemberAdd{etcdserverpb::Cluster::MemberAdd, Idempotency::kNotIdempotent};
inline constexpr Method kMemberRemove{etcdserverpb::Cluster::MemberRemove, Idempotency::kNotIdempotent};
inline constexpr Method kMemberUpdate{etcdserverpb::Cluster::MemberUpdate, Idempotency::kNotIdempotent};
inline constexpr Method kMemberPromote{etcdserverpb::Cluster::MemberPromote, Idempotency::kNotIdempotent};
inline constexpr Method kMoveLeader{etcdserverpb::Maintenance::MoveLeader, Idempotency::kIdempotent};
inline constexpr Method kAlarm{etcdserverpb::Maintenance::Alarm, Idempotency::kIdempotent};
inline constexpr Method kDefragment{etcdserverpb::Maintenance::Defragment, Idempotency::kIdempotent};
inline constexpr Method kStatus{etcdserverpb::Maintenance::Status, Idempotency::kIdempotent};
inline constexpr Method kHashKv{etcdserverpb::Maintenance::HashKV, Idempotency::kIdempotent};
inline constexpr Method kOpenSession{::kvd::Sessions::Open, Idempotency::kIdempotent};
inline constexpr Method kAuthenticate{etcdserverpb::Auth::Authenticate, Idempotency::kIdempotent};

/// The error message for a response that cannot be parsed.
inline constexpr const char* kInvalidResponse =
    "invalid response from the server: not a message of the etcd v3 API";

/// The clock of the client. Tests use a virtual one.
struct ClientClock {
  std::function<std::chrono::steady_clock::time_point()> now = std::chrono::steady_clock::now;
  std::function<void(std::chrono::milliseconds)> pause;  ///< default: sleeps
};

/// Makes calls to a cluster. A call goes first to the endpoint that responded last.
///
/// A call that certainly had no effect is retried, also at the other endpoints, until settings.timeout has
/// passed, or settings.dial_timeout if no endpoint can be reached. A write whose outcome is unknown is sent
/// again only in a session, where the server recognizes it by its sequence number. Without sessions, as with
/// etcd, it fails with kExitUnknown.
///
/// If settings.user is set, the client authenticates before the first call, and again when a server refuses
/// the token. call() is thread-safe.
class Client {
 public:
  /// `log` receives a line for each attempt (--debug), and may be null. `dialer` must outlive the client.
  Client(Settings settings, Dialer& dialer, std::ostream* log, ClientClock time = {});
  /// Creates a client with other settings for the same cluster and user. Both clients share the token.
  Client(const Client& other, Settings settings, Dialer& dialer);

  /// Sends a serialized request and returns the serialized response. The text of a failure says what happened
  /// at each endpoint. A write that was certainly not applied never fails with kExitUnknown or kExitTimeout.
  Outcome<std::string> call(const Method& method, const std::string& request);

  /// The same for protobuf messages. Also fails with kExitProtocol if the response cannot be parsed.
  template <class Response, class Request>
  Outcome<Response> call(const Method& method, const Request& request) {
    TRY_ASSIGN(const std::string bytes, call(method, request.SerializeAsString()));
    Response response;
    if (!response.ParseFromString(bytes)) return refuse(kExitProtocol, kInvalidResponse);
    return response;
  }

  /// Returns the token for calls that are made without this class. They must send it as "token" in their
  /// metadata, unless it is empty. If there is no token, one is requested, which takes at most
  /// settings.timeout, or `timeout`.
  Outcome<std::string> token();
  Outcome<std::string> token(std::chrono::milliseconds timeout);
  /// Discards a token that a server has refused (see is_refused_token). The next call of token() requests a
  /// new one.
  void forget_token(std::string_view refused);

  [[nodiscard]] const Settings& settings() const { return settings_; }
  [[nodiscard]] Dialer& dialer() const { return dialer_; }

 private:
  using TimePoint = std::chrono::steady_clock::time_point;

  struct Attempt {
    kv::rpc::Status status;
    std::string response;
    bool sent = false;
    bool uncertain = false;  // the request may have been applied
    ErrorClass error_class{};
    std::string description;  // what happened, as text for the user
  };
  /// The state of one call and its attempts.
  struct CallState {
    const Method& method;
    const std::string& request;
    Idempotency idempotency;
    TimePoint began;
    TimePoint deadline;
    std::optional<WriteSession::WriteId> write_id;    // for writes in a session
    std::map<std::size_t, std::string> descriptions;  // the last result of each endpoint
    bool reached = false;                             // an endpoint has received the request
    bool uncertain = false;                           // an attempt may have been applied
    bool expired = false;    // the session expired and no attempt was applied: a new session can be used
    int refreshes = 0;       // number of new tokens requested
    std::string token = {};  // empty: none
    ErrorClass last{};
  };

  Outcome<std::string> call_with_token(const Method& method, const std::string& request);
  Outcome<std::string> token_until(TimePoint began, TimePoint deadline);
  Outcome<std::string> authenticate(TimePoint began, TimePoint deadline);
  [[nodiscard]] TimePoint deadline_of(TimePoint began) const;
  Outcome<std::string> retry_until_deadline(CallState& state);
  Outcome<std::string> write_once(CallState& state);
  /// Opens a session for writes, unless there is one or the cluster does not support sessions.
  Outcome<void> open_session(CallState& state);
  Attempt send_to(kv::rpc::Channel& channel, const CallState& state, std::size_t endpoints_left);
  /// Makes one attempt at each endpoint, but stops when the other endpoints would respond in the same way.
  /// Returns nothing if the call can be retried.
  std::optional<Outcome<std::string>> try_endpoints(CallState& state, std::size_t round);
  Attempt attempt(CallState& state, std::size_t index, std::size_t endpoints_left);
  /// Makes one attempt. If the token is refused, requests a new one and repeats the attempt, at most
  /// kRefreshesMax times.
  Outcome<Attempt> attempt_with_token(CallState& state, std::size_t index, std::size_t endpoints_left);
  std::chrono::milliseconds attempt_timeout(const CallState& state, std::size_t endpoints_left) const;
  raft::Result<std::shared_ptr<kv::rpc::Channel>> channel_to(std::size_t index, const CallState& state);
  Failure describe(const CallState& state) const;
  Failure describe_refusal(const CallState& state, const Attempt& attempt) const;
  void log_attempt(const Method& method, const std::string& description);

  const Settings settings_;
  Dialer& dialer_;
  std::ostream* const log_;
  const ClientClock time_;
  const std::shared_ptr<TokenCache> token_;  // shared with clients of the same cluster and user
  WriteSession session_;

  std::mutex session_mutex_;  // guards session_checked_; held while a session is opened
  bool session_checked_ = false;

  std::mutex mutex_;                                         // guards the members below
  std::vector<std::shared_ptr<kv::rpc::Channel>> channels_;  // shared with calls on other threads
  std::size_t preferred_ = 0;
};

}  // namespace tools::kvctl
