// Chooses the endpoints for the attempts of a call. client.h describes what the caller can rely on.
//
// An endpoint can refuse a call, or be silent, and a silent one may be dead or only busy. Waiting for it
// wastes the time of the call, but giving up on it may waste an answer that was about to come. The call
// proceeds in the rounds of failover.h, beginning with the preferred endpoint; dialer.h changes this order if
// a connection is slow to open. If an endpoint is silent for its share of the time, a call that can be
// repeated goes on to the next one, but the silent attempt stays open, and the first response counts. The
// share is the remaining time divided by the endpoints that are left in this round, and at least kSilenceMin.
// The call moves on sooner if the endpoint does not answer a health check (probe.h).
//
// Three invariants hold: a call has at most one open attempt at each endpoint; a write without a session is
// sent again only if the previous attempt certainly had no effect; and once an attempt of a write may have
// been applied, the call can only end with the result of that write, or with kOutcomeUnknown.
//
// For example, a client with a timeout of 6 s is connected to A, which hangs, and also knows B and C. A read,
// or a write in a session, is also sent to B after 2 s. A write without a session waits at A for all 6 s, and
// fails with kOutcomeUnknown. In both cases, the next call begins at B.
#include "libkv/client/client.h"

#include <algorithm>
#include <map>
#include <utility>

#include "libkv/api/proto/sessions.pb.h"
#include "libkv/client/background.h"
#include "libkv/client/connect_error.h"
#include "libkv/client/dialer.h"
#include "libkv/client/error_class.h"
#include "libkv/client/failover.h"
#include "libkv/client/open_attempts.h"
#include "libkv/client/probe.h"
#include "libkv/client/token_cache.h"
#include "libkv/client/write_session.h"
#include "libraft/base/format.h"
#include "libraft/base/units.h"

namespace kv::client {
namespace {

using rpc::Code;
using std::chrono::milliseconds;

/// How long an endpoint is at least silent before the next one is tried as well.
constexpr milliseconds kSilenceMin{1000};
/// How long a member may keep a call before it redirects it, with a margin.
constexpr milliseconds kRedirectDelayMax{250};

/// Maximum number of sessions that are opened for one write, if each of them expires before the write is
/// applied.
constexpr int kSessionsMax = 3;

constexpr std::string_view kUnknownText =
    "outcome unknown: the request was sent, and may or may not have been applied; ";

/// Gives the durations values with which times can be computed.
Settings within_limits(Settings settings) {
  const auto or_none = [](milliseconds time) {
    return time.count() <= 0 ? kDurationMax : std::min(time, kDurationMax);
  };
  settings.timeout = std::clamp(settings.timeout, -milliseconds(1), kDurationMax);
  settings.dial_timeout = or_none(settings.dial_timeout);
  settings.keepalive_interval = or_none(settings.keepalive_interval);
  settings.keepalive_timeout = or_none(settings.keepalive_timeout);
  return settings;
}

}  // namespace

struct Client::Attempt {
  FailedAttempt failure;  // after a success, only `endpoint` and `sent` count
  rpc::Status status;
  std::string response;
  bool uncertain = false;    // the request may have been applied
  bool interrupted = false;  // the server may have begun its work, as with a defragmentation
};
/// The state of one call and its attempts.
struct Client::CallState {
  std::string_view path;
  const std::string& request;
  Idempotency idempotency;
  SteadyTime began;
  Until until;
  std::optional<WriteSession::WriteId> write_id;  // for writes in a session
  std::optional<Failover> failover;               // of the current call of retry_until_deadline()
  bool uncertain = false;                         // an attempt may have been applied
  bool expired = false;          // the session expired and no attempt was applied: a new session can be used
  int refreshes = 0;             // number of new tokens requested
  std::string token;             // empty: none
  std::optional<Dialer> dialer;  // once a connection is needed
  std::optional<raft::Error> dial_error;  // of the endpoint that choose_endpoint() has returned
  OpenAttempts open;
  std::map<std::size_t, milliseconds> timeouts;  // of the last attempt at each endpoint
  std::optional<std::size_t> response_bytes_max;
  std::string interruption;  // the description of the last attempt that was interrupted
};

Client::Client(Settings settings, std::ostream* log, ClientHooks hooks)
    : settings_(within_limits(std::move(settings))),
      log_(log),
      hooks_(std::move(hooks)),
      token_(std::make_shared<TokenCache>()),
      session_id_(std::make_unique<TokenCache>()),
      session_(std::make_unique<WriteSession>()),
      background_(std::make_shared<Background>(*this)),
      channels_(settings_.endpoints.size()) {}

Client::Client(const Client& other, Settings settings) : Client(std::move(settings), nullptr, other.hooks_) {
  if (settings_.user == other.settings_.user && settings_.password == other.settings_.password)
    token_ = other.token_;
  if (settings_.endpoints == other.settings_.endpoints) preferred_ = other.preferred_.load();
}

Client::~Client() {
  background_->watches.stop();
  background_->lock_watches.stop();
  background_->lock_reads.stop();
  background_->leases.stop();
}

Client Client::at(const Endpoint& endpoint) const {
  Settings settings = settings_;
  settings.endpoints = {endpoint};
  return {*this, std::move(settings)};
}

Result<std::string> Client::call_serialized(std::string_view path, Idempotency idempotency,
                                            const std::string& request, const Until& until) {
  return call_with_limit(path, idempotency, request, until, std::nullopt);
}

Result<std::string> Client::call_with_limit(std::string_view path, Idempotency idempotency,
                                            const std::string& request, const Until& until,
                                            std::optional<std::size_t> response_bytes_max) {
  if (settings_.request_bytes_max != 0 && request.size() > settings_.request_bytes_max) {
    return std::unexpected(Error{.code = ErrorCode::kLimit,
                                 .text = raft::formatted("trying to send message larger than max ({} vs. {})",
                                                         request.size(), settings_.request_bytes_max),
                                 .reason = Reason::kMessageTooLarge});
  }
  const SteadyTime now = hooks_.now();
  CallState state{path, request, idempotency, now, with_timeout(now, until)};
  state.response_bytes_max = response_bytes_max;
  auto outcome = token_until(now, state.until);
  if (outcome) {
    state.token = std::move(*outcome);
    outcome = idempotency == Idempotency::kDeduplicated ? write_once(state) : retry_until_deadline(state);
  }
  if (outcome || idempotency == Idempotency::kIdempotent || outcome.error().code != ErrorCode::kTimeout)
    return outcome;
  // A timeout means here that the write was not sent: otherwise the error would be kOutcomeUnknown.
  return fail(ErrorCode::kTemporary, "the request was not applied: " + outcome.error().text,
              outcome.error().cause);
}

/// Returns the token, or an empty string if authentication is not enabled.
Result<std::string> Client::authenticate(SteadyTime began, const Until& until) {
  etcdserverpb::AuthenticateRequest request;
  request.set_name(settings_.user);
  request.set_password(settings_.password);
  const std::string bytes = request.SerializeAsString();
  CallState state{method_of(request), bytes, method_of(request).idempotency, began, until};
  auto answer = retry_until_deadline(state);
  if (!answer && answer.error().reason == Reason::kAuthenticationDisabled) return std::string();
  if (!answer) return std::unexpected(std::move(answer.error()));
  etcdserverpb::AuthenticateResponse response;
  if (!response.ParseFromString(*answer)) return fail(ErrorCode::kProtocol, kInvalidResponse);
  return response.token();
}

Result<std::string> Client::token(const Until& until) {
  const SteadyTime now = hooks_.now();
  return token_until(now, with_timeout(now, until));
}

Result<std::string> Client::token_until(SteadyTime began, const Until& until) {
  if (settings_.user.empty()) return settings_.token;
  return token_->get(until, [&] { return authenticate(began, until); }, this);
}

void Client::forget_token(std::string_view refused) {
  token_->forget(refused);
}

Until Client::with_timeout(SteadyTime began, Until until) const {
  until.deadline = time_limit(settings_, began, until.deadline).deadline;
  return until;
}

Result<std::string> Client::write_once(CallState& state) {
  for (int sessions = 1;; ++sessions) {
    RETURN_IF_ERROR(session_id_->get(state.until, [&] { return open_session(state); }));
    state.write_id = session_->begin();
    state.idempotency = state.write_id ? Idempotency::kDeduplicated : Idempotency::kNotIdempotent;
    state.expired = false;
    auto outcome = retry_until_deadline(state);
    if (state.write_id) session_->end(*state.write_id);
    if (!state.expired || sessions == kSessionsMax || hooks_.now() >= state.until.deadline) return outcome;
    session_id_->forget(state.write_id->id);
  }
}

Result<std::string> Client::open_session(CallState& state) {
  const std::string nothing;
  CallState opening{kvd::Sessions::Open, nothing, kvd::Sessions::Open.idempotency, state.began, state.until};
  opening.token = state.token;
  auto answer = retry_until_deadline(opening);
  state.token = opening.token;
  kvd::OpenSessionResponse response;
  if (answer && !response.ParseFromString(*answer)) {
    return fail(ErrorCode::kProtocol, "invalid response from the server: not a message of kvd.Sessions");
  }
  // All other errors mean that there are no sessions: the server is etcd, and each
  // write is sent only once. If the user has no permission, the write itself fails with a more helpful error.
  if (!answer && (answer.error().is_temporary() || answer.error().code == ErrorCode::kCancelled))
    return answer;
  session_->open(response.session());
  return response.session();
}

Result<std::string> Client::retry_until_deadline(CallState& state) {
  Failover& failover = state.failover.emplace(settings_, preferred_);
  for (bool is_first_round = true;; is_first_round = false) {
    if (auto outcome = try_endpoints(state, is_first_round)) return std::move(*outcome);
    const milliseconds pause = failover.end_round(preferred_);
    if (state.open.empty() && failover.gives_up({state.began, state.until.deadline}, hooks_.now() + pause))
      return std::unexpected(describe(state));
    wait(state, pause);
  }
}

std::optional<Result<std::string>> Client::try_endpoints(CallState& state, bool is_first_round) {
  Failover& failover = *state.failover;
  // If the deadline ended a write that a member is about to redirect, its outcome would be unknown.
  const bool needs_margin = failover.was_redirected() && state.idempotency != Idempotency::kIdempotent;
  const SteadyTime last_start = state.until.deadline - (needs_margin ? kRedirectDelayMax : milliseconds(0));
  for (bool is_first = is_first_round; !failover.candidates().empty(); is_first = false) {
    const bool is_late = (is_first ? state.began : hooks_.now()) >= last_start;
    if (state.open.empty() && (is_late || state.until.stop.stop_requested()))
      return std::unexpected(describe(state));
    const auto chosen = choose_endpoint(state);
    if (!chosen) break;
    ASSIGN_OR_RETURN(Attempt outcome, attempt_with_token(state, *chosen, failover.candidates().size() + 1));
    const FailedAttempt& failure = outcome.failure;
    const std::size_t index = failure.endpoint;
    const Retry retry = failure.error_class.retry;
    if (failure.sent && (retry == Retry::kNever || retry == Retry::kLater)) {
      // A write that cannot be repeated has waited in vain, and the next one must not do the same.
      preferred_ =
          outcome.status.code == Code::kDeadlineExceeded ? (index + 1) % settings_.endpoints.size() : index;
    }
    if (outcome.status.ok()) return std::move(outcome.response);
    // An attempt to connect that the deadline has cut short says less than the one before it.
    if (failure.sent || !is_over(state) || !failover.has_failed(index)) failover.record(failure);
    state.expired = state.write_id && !state.uncertain && is_expired_session(outcome.status);
    if (retry == Retry::kNever) return std::unexpected(describe_refusal(state, outcome));
    state.uncertain = state.uncertain || outcome.uncertain;
    if (outcome.interrupted) state.interruption = client::describe(settings_, failure);
  }
  return std::nullopt;
}

std::optional<std::size_t> Client::choose_endpoint(CallState& state) {
  state.dial_error.reset();
  std::vector<std::size_t>& candidates = state.failover->candidates();
  if (const std::size_t first = candidates.front();
      only_waits(state, first) || open_channel(first, nullptr)) {
    candidates.erase(candidates.begin());
    return first;
  }
  auto dialed = dialer_of(state).next(*state.failover, {.stop = state.until.stop});
  if (!dialed) return std::nullopt;
  if (dialed->channel) {
    open_channel(dialed->endpoint, std::move(*dialed->channel));
  } else {
    state.dial_error = std::move(dialed->channel.error());
  }
  return dialed->endpoint;
}

Dialer& Client::dialer_of(CallState& state) {
  if (state.dialer) return *state.dialer;
  Dialer::Options options{.hook = hooks_.dial};
  if (state.until.deadline != SteadyTime::max())
    options.deadline = SteadyTime::clock::now() + attempt_timeout(state);
  options.is_connected = [this, &state](std::size_t index) {
    return only_waits(state, index) || open_channel(index, nullptr);
  };
  return state.dialer.emplace(settings_, loop(), std::move(options));
}

rpc::ClientLoop& Client::loop() {
  const std::lock_guard lock(mutex_);
  if (!loop_) loop_ = rpc::ClientLoop::create();
  return *loop_;
}

/// Whether the turn of an endpoint sends no new attempt: it already has an open one, a result is waiting to
/// be taken, or the call is over and its open attempts have to be collected.
bool Client::only_waits(const CallState& state, std::size_t index) const {
  return state.open.contains(index) || state.open.has_result() || (!state.open.empty() && is_over(state));
}

milliseconds Client::attempt_timeout(const CallState& state) const {
  return std::max(milliseconds(1), std::chrono::ceil<milliseconds>(state.until.deadline - hooks_.now()));
}

bool Client::is_over(const CallState& state) const {
  return state.until.stop.stop_requested() || hooks_.now() >= state.until.deadline;
}

void Client::wait(const CallState& state, SteadyTime::duration silence) const {
  if (!hooks_.pause) return state.open.wait(silence, state.until);
  if (state.open.has_result()) return;
  hooks_.pause(std::chrono::ceil<milliseconds>(std::min(silence, state.until.deadline - hooks_.now())));
}

/// Waits for a result for at most `silence`, but returns earlier if the endpoint does not answer a probe.
void Client::wait_while_alive(const CallState& state, std::size_t index, SteadyTime::duration silence) {
  const auto has_ended = [&] { return state.open.has_result() || is_over(state); };
  for (; silence > kProbeInterval + kProbeTimeout; silence -= kProbeInterval + kProbeTimeout) {
    wait(state, kProbeInterval);
    if (has_ended()) return;
    Probe probe;
    if (const auto channel = open_channel(index, nullptr)) probe.send(*channel);
    wait(state, kProbeTimeout);
    if (has_ended() || probe.is_open()) return;
  }
  wait(state, silence);
}

Result<Client::Attempt> Client::attempt_with_token(CallState& state, std::size_t index,
                                                   std::size_t endpoints_left) {
  for (;;) {
    Attempt outcome = attempt(state, index, endpoints_left);
    log_attempt(state.path, outcome);
    const bool refused = !outcome.status.ok() && !settings_.user.empty() &&
                         state.path != etcdserverpb::Auth::Authenticate.path &&
                         is_refused_token(outcome.status.message, state.token);
    if (!refused || state.refreshes == kTokensRefusedMax) return outcome;
    ++state.refreshes;
    forget_token(state.token);
    auto again = token_until(state.began, state.until);
    if (again) {
      state.token = std::move(*again);
      continue;
    }
    // An earlier attempt may still have been applied.
    if (state.uncertain) {
      return fail(ErrorCode::kOutcomeUnknown,
                  std::string(kUnknownText) + state.failover->summary() + "; " + again.error().text);
    }
    return std::unexpected(std::move(again.error()));
  }
}

Client::Attempt Client::attempt(CallState& state, std::size_t index, std::size_t endpoints_left) {
  if (only_waits(state, index)) return await_attempt(state, index, endpoints_left);
  auto channel = channel_to(index, state);
  if (!channel) {
    return {.failure = failure_to_connect(settings_, index, channel.error()),
            .status = {Code::kUnavailable, channel.error().text()}};
  }
  if (!state.open.has_result()) send_to(**channel, state, index);
  return await_attempt(state, index, endpoints_left);
}

void Client::send_to(rpc::Channel& channel, CallState& state, std::size_t index) {
  rpc::CallOptions options;
  options.receive_message_bytes_max = state.response_bytes_max;
  if (state.until.deadline != SteadyTime::max())
    options.timeout = state.timeouts[index] = attempt_timeout(state);
  if (state.write_id) options.metadata = state.write_id->metadata();
  if (!state.token.empty()) options.metadata.emplace_back("token", state.token);
  // Makes a member without a leader refuse the write immediately. Otherwise it would keep the write until
  // there is a leader, and the outcome would be unknown when the time limit is reached.
  if (state.idempotency != Idempotency::kIdempotent) options.metadata.emplace_back("hasleader", "true");
  accept_redirects(settings_, options.metadata);
  // There is no other endpoint to move on to, and an embedded member can use the thread of a call that waits.
  if (settings_.connect_locally && settings_.endpoints.size() == 1) {
    return state.open.add(
        {index, channel.cancellable_call(state.path, state.request, std::move(options), state.until.stop)});
  }
  state.open.start(index, channel, state.path, state.request, std::move(options));
}

Client::Attempt Client::await_attempt(CallState& state, std::size_t index, std::size_t endpoints_left) {
  const SteadyTime::duration remaining = state.until.deadline - hooks_.now();
  const bool probes = uses_probes(settings_);
  const bool can_move_on = state.idempotency != Idempotency::kNotIdempotent &&
                           (probes || state.until.deadline != SteadyTime::max());
  const auto share =
      std::max<SteadyTime::duration>(kSilenceMin, remaining / static_cast<std::int64_t>(endpoints_left));
  if (can_move_on && probes) {
    wait_while_alive(state, index, share);
  } else {
    wait(state, can_move_on ? share : remaining);
  }
  const bool ends = is_over(state);
  if (ends) state.open.cancel();
  const bool is_silent = can_move_on && !ends && !state.open.has_result();
  const rpc::Status late{Code::kDeadlineExceeded, "no response yet"};
  auto [from, result] = is_silent
                            ? OpenAttempts::Finished{index, {.status = late, .response = {}, .sent = true}}
                            : state.open.take();
  if (ends && result.status.code == Code::kCancelled && !state.until.stop.stop_requested())
    result.status = late;
  if (result.status.ok())
    return {.failure = {.endpoint = from, .sent = result.sent}, .response = std::move(result.response)};
  Attempt outcome{.failure = failure_of_call(from, result.status, result.sent, state.idempotency),
                  .status = result.status};
  outcome.uncertain = state.idempotency != Idempotency::kIdempotent &&
                      outcome.failure.error_class.code == ErrorCode::kOutcomeUnknown;
  outcome.interrupted =
      classify(result.status, result.sent, Idempotency::kDeduplicated).code == ErrorCode::kOutcomeUnknown;
  if (result.status.code == Code::kDeadlineExceeded && !is_silent && state.timeouts.contains(from))
    outcome.failure.message = "no response within " + raft::format_duration(state.timeouts[from]);
  return outcome;
}

std::shared_ptr<rpc::Channel> Client::open_channel(std::size_t index, std::shared_ptr<rpc::Channel> dialed) {
  const std::lock_guard lock(mutex_);
  auto& channel = channels_[index];
  if (!channel || !channel->connected()) channel = std::move(dialed);
  return channel;
}

raft::Result<std::shared_ptr<rpc::Channel>> Client::channel_to(std::size_t index, CallState& state) {
  if (auto error = std::exchange(state.dial_error, std::nullopt)) return raft::fail(std::move(*error));
  if (auto channel = open_channel(index, nullptr)) return channel;
  // The connection was lost after the endpoint was chosen.
  ASSIGN_OR_RETURN(auto dialed, dialer_of(state).connect(index, state.until.stop));
  return open_channel(index, std::move(dialed));
}

Error Client::describe(const CallState& state) const {
  const std::string summary = state.failover->summary();
  if (state.uncertain) return {ErrorCode::kOutcomeUnknown, std::string(kUnknownText) + summary};
  if (state.until.stop.stop_requested()) return {ErrorCode::kCancelled, "cancelled"};
  if (state.until.deadline <= state.began) return {ErrorCode::kTimeout, "the deadline has passed"};
  std::string effect = "the request was not applied";
  if (!state.interruption.empty()) {
    effect = "the request was interrupted";
    if (!summary.contains(state.interruption)) effect += ": " + state.interruption;
  }
  return state.failover->error({state.began, state.until.deadline}, effect);
}

Error Client::describe_refusal(const CallState& state, const Attempt& attempt) const {
  const ErrorClass& error_class = attempt.failure.error_class;
  if (state.expired) return {ErrorCode::kTemporary, "the request was not applied: " + attempt.status.message};
  const bool lost = state.uncertain && !determines_outcome(attempt.status, error_class);
  if (lost || error_class.code == ErrorCode::kOutcomeUnknown)
    return {ErrorCode::kOutcomeUnknown, std::string(kUnknownText) + state.failover->summary()};
  return {.code = error_class.code, .text = attempt.status.message, .reason = attempt.failure.reason};
}

void Client::log_attempt(std::string_view path, const Attempt& attempt) {
  if (log_ == nullptr) return;
  const std::string description =
      client::describe(settings_, attempt.failure) + (attempt.status.ok() ? "OK" : "");
  const std::lock_guard lock(mutex_);
  *log_ << "debug: " << path << " to " << description << '\n' << std::flush;
}

}  // namespace kv::client
