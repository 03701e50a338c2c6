// The client for clusters of kvd and etcd: requests, with failover, retries and authentication.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <ostream>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/api/proto/methods.pb.h"
#include "libkv/api/proto/rpc.pb.h"
#include "libkv/client/settings.h"

namespace kv::client {

class Dialer;
class Pages;
class TokenCache;
class WriteSession;
struct Background;

struct KeyRange {
  std::string key;
  std::string range_end = {};  ///< the first key after the range; empty: only `key`; a zero byte: no end
};

/// Returns the range of all keys that start with `prefix`, which may be empty.
KV_EXPORT KeyRange prefix_range(const std::string& prefix);

/// The response that belongs to a request of the API.
template <class Request>
using ResponseTo = typename decltype(method_of(std::declval<Request>()))::ResponseType;

/// The error message for a response that cannot be parsed.
inline constexpr const char* kInvalidResponse =
    "invalid response from the server: not a message of the etcd v3 API";

/// Replaces the clock and the network of Client::call() in tests.
struct ClientHooks {
  std::function<SteadyTime()> now = std::chrono::steady_clock::now;
  std::function<void(std::chrono::milliseconds)> pause;
  std::function<raft::Result<std::shared_ptr<rpc::Channel>>(const Endpoint&)> dial;
};

/// Makes calls to a cluster. A call goes first to the endpoint that responded last. If an attempt to connect
/// is silent for 100 ms, the next endpoint is tried as well, and the call goes to the first that connects.
///
/// A call that certainly had no effect is retried, also at the other endpoints, until settings.timeout has
/// passed, or settings.dial_timeout if no endpoint can be reached (but see waits_for_servers). A write whose
/// outcome is unknown is sent again only in a session, where the server recognizes it by its sequence number.
/// Without sessions, as with etcd, it fails with kOutcomeUnknown.
///
/// Every attempt has the whole remaining time. If an endpoint is silent for its share of that time, or for
/// 3.5 seconds and also to a health check, a call that can be repeated is also sent to the next one, and the
/// first response counts.
///
/// If settings.user is set, the client authenticates before the first call, and again when a server refuses
/// the token.
///
/// Thread-safe. A call blocks its thread; concurrent calls share one connection to each endpoint, and one
/// internal thread, which starts with the first call. The client must outlive all objects that it is passed
/// to.
class KV_EXPORT Client {
 public:
  /// Does not connect yet. `log` receives a line for each attempt, and may be null.
  explicit Client(Settings settings, std::ostream* log = nullptr, ClientHooks hooks = {});
  /// Creates a client with other settings for the same cluster. If they have the same user and password, both
  /// clients share the token.
  Client(const Client& other, Settings settings);
  ~Client();
  /// Returns a client for requests that must be sent to a particular member.
  [[nodiscard]] Client at(const Endpoint& endpoint) const;

  /// A linearizable read. Returns nothing if the key does not exist.
  Result<std::optional<mvccpb::KeyValue>> get(std::string key, const Until& until = {});
  /// Reads all keys of a range, such as prefix_range("a/"), in order and at one revision. See also pages.h.
  Result<std::vector<mvccpb::KeyValue>> list(KeyRange range, const Until& until = {});
  /// Returns the revision of the write.
  Result<std::int64_t> put(std::string key, std::string value, const Until& until = {});
  /// The same for a key that is deleted when the lease ends; see Lease::id(). It must have been granted.
  Result<std::int64_t> put_with_lease(std::string key, std::string value, std::int64_t lease,
                                      const Until& until = {});
  /// Returns the number of deleted keys.
  Result<std::int64_t> remove(KeyRange range, const Until& until = {});
  /// Writes the key if it still has `mod_revision`, which is 0 if it does not exist. Returns whether it did.
  Result<bool> compare_and_swap(std::string key, std::int64_t mod_revision, std::string value,
                                const Until& until = {});

  /// Sends any request of the API that has a single response, such as an etcdserverpb::TxnRequest. `until`
  /// can shorten settings.timeout. `idempotency` overrides that of the method, for a write that can be
  /// repeated.
  template <class Request>
  Result<ResponseTo<Request>> call(const Request& request, const Until& until = {},
                                   std::optional<Idempotency> idempotency = {}) {
    const auto method = method_of(request);
    ASSIGN_OR_RETURN(const std::string bytes,
                     call_serialized(method, idempotency.value_or(method.idempotency),
                                     request.SerializeAsString(), until));
    ResponseTo<Request> response;
    if (!response.ParseFromString(bytes)) return fail(ErrorCode::kProtocol, kInvalidResponse);
    return response;
  }
  /// The same with serialized messages, for the method "/package.Service/Method".
  Result<std::string> call_serialized(std::string_view path, Idempotency idempotency,
                                      const std::string& request, const Until& until = {});

  /// Returns the token for calls that are made without this class. They must send it as "token" in their
  /// metadata, unless it is empty. If there is no token, one is requested.
  Result<std::string> token(const Until& until = {});
  /// Discards a token that a server has refused. The next call of token() requests a new one.
  void forget_token(std::string_view refused);

  [[nodiscard]] const Settings& settings() const { return settings_; }

 private:
  friend class Pages;
  friend struct Background;
  friend struct PreferredEndpoint;
  struct Attempt;
  struct CallState;

  /// Like call_serialized(). A response of more than `response_bytes_max` is not received; the call fails
  /// with kLimit instead.
  Result<std::string> call_with_limit(std::string_view path, Idempotency idempotency,
                                      const std::string& request, const Until& until,
                                      std::optional<std::size_t> response_bytes_max);
  Result<std::string> token_until(SteadyTime began, const Until& until);
  Result<std::string> authenticate(SteadyTime began, const Until& until);
  [[nodiscard]] Until with_timeout(SteadyTime began, Until until) const;
  Result<std::string> retry_until_deadline(CallState& state);
  Result<std::string> write_once(CallState& state);
  /// Opens a session for writes and returns its ID, which is empty if the cluster does not support sessions.
  Result<std::string> open_session(CallState& state);
  void send_to(rpc::Channel& channel, CallState& state, std::size_t index);
  /// Returns the next result of any open attempt, or the silence of the one at `index`, which stays open.
  Attempt await_attempt(CallState& state, std::size_t index, std::size_t endpoints_left);
  void wait(const CallState& state, SteadyTime::duration silence) const;
  /// Like wait(), but returns early if the endpoint does not respond to a probe.
  void wait_while_alive(const CallState& state, std::size_t index, SteadyTime::duration silence);
  /// Makes the attempts of one round. Returns nothing if the call can be retried.
  std::optional<Result<std::string>> try_endpoints(CallState& state, bool is_first_round);
  /// Returns nothing if all endpoints that are left in this round are still connecting.
  std::optional<std::size_t> choose_endpoint(CallState& state);
  rpc::ClientLoop& loop();
  Dialer& dialer_of(CallState& state);
  /// Whether the next attempt at this endpoint only waits for the result of an earlier one.
  [[nodiscard]] bool only_waits(const CallState& state, std::size_t index) const;
  /// Returns the connection to an endpoint, or null. If there is none, `dialed` becomes it.
  std::shared_ptr<rpc::Channel> open_channel(std::size_t index, std::shared_ptr<rpc::Channel> dialed);
  Attempt attempt(CallState& state, std::size_t index, std::size_t endpoints_left);
  /// Makes one attempt. If the token is refused, requests a new one and repeats the attempt, at most
  /// kTokensRefusedMax times.
  Result<Attempt> attempt_with_token(CallState& state, std::size_t index, std::size_t endpoints_left);
  std::chrono::milliseconds attempt_timeout(const CallState& state) const;
  [[nodiscard]] bool is_over(const CallState& state) const;
  raft::Result<std::shared_ptr<rpc::Channel>> channel_to(std::size_t index, CallState& state);
  Error describe(const CallState& state) const;
  Error describe_refusal(const CallState& state, const Attempt& attempt) const;
  void log_attempt(std::string_view path, const Attempt& attempt);

  const Settings settings_;
  std::ostream* const log_;
  const ClientHooks hooks_;
  std::shared_ptr<TokenCache> token_;  // shared with clients of the same cluster and user
  const std::unique_ptr<TokenCache> session_id_;
  const std::unique_ptr<WriteSession> session_;
  const std::shared_ptr<Background> background_;
  std::atomic<std::size_t> preferred_ = 0;

  std::mutex mutex_;  // guards the members below
  std::unique_ptr<rpc::ClientLoop> loop_;
  std::vector<std::shared_ptr<rpc::Channel>> channels_;  // shared with calls on other threads
};

}  // namespace kv::client
