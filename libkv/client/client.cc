#include "libkv/client/client.h"

#include <algorithm>
#include <thread>
#include <utility>

#include "libkv/api/proto/rpc.pb.h"
#include "libkv/api/proto/sessions.pb.h"
#include "tools/common/units.h"

namespace tools::kvctl {
namespace {

using kv::rpc::Code;
using std::chrono::milliseconds;

constexpr milliseconds kFirstPause{25};
constexpr milliseconds kPauseMax{400};
/// Minimum time limit of one attempt. The remaining time of a call is divided between the endpoints that have
/// not been tried.
constexpr milliseconds kAttemptTimeoutMin{1000};

/// Maximum number of sessions that are opened for one write, if each of them expires before the write is
/// applied.
constexpr int kSessionsMax = 3;

/// Maximum number of new tokens that are requested for one call. Users and roles may change again in the
/// meantime.
constexpr int kRefreshesMax = 3;

constexpr std::string_view kUnknownText =
    "outcome unknown: the request was sent, and may or may not have been applied; ";

void sleep_for(milliseconds time) {
  std::this_thread::sleep_for(time);
}

/// Removes the address from the text of a connection error, because the error message already names the
/// endpoint.
std::string without_address(const std::string& fault, const Endpoint& endpoint) {
  const std::string address = endpoint.host + ":" + std::to_string(endpoint.port) + ": ";
  return fault.starts_with(address) ? fault.substr(address.size()) : fault;
}

/// Returns a hint for common reasons why a server cannot be used: a wrong scheme, a wrong port, an expired
/// certificate, or an unknown CA.
std::string_view advice(bool tls, std::string_view fault) {
  const auto is = [fault](std::string_view text) { return fault.find(text) != std::string_view::npos; };
  if (tls && is("wrong version number")) return " (the server does not use TLS; use http://)";
  if (tls && is("certificate has expired")) return " (see CERTIFICATES EXPIRED in kvd-recovery(7))";
  if (tls && is("certificate verify failed"))
    return " (use --cacert to specify the CA certificate of the server)";
  if (!tls && is("closed by the peer"))
    return " (if the server uses TLS, use https://; also check that this is its client port)";
  return {};
}

/// Explains errors of etcd that do not say what to do.
std::string_view advice(std::string_view refusals) {
  if (!refusals.contains("etcdserver: unhealthy cluster")) return {};
  return " (a member is healthy once it has been connected to the others for 5s; to find members that "
         "do not respond, run: kvctl endpoint health --cluster)";
}

ClientClock with_defaults(ClientClock time) {
  if (!time.pause) time.pause = sleep_for;
  return time;
}

std::string join(const std::map<std::size_t, std::string>& descriptions) {
  std::string text;
  for (const auto& [index, description] : descriptions) text += (text.empty() ? "" : "; ") + description;
  return text;
}

}  // namespace

Client::Client(Settings settings, Dialer& dialer, std::ostream* log, ClientClock time)
    : settings_(std::move(settings)),
      dialer_(dialer),
      log_(log),
      time_(with_defaults(std::move(time))),
      token_(std::make_shared<TokenCache>()),
      channels_(settings_.endpoints.size()) {}

Client::Client(const Client& other, Settings settings, Dialer& dialer)
    : settings_(std::move(settings)),
      dialer_(dialer),
      log_(nullptr),
      time_(other.time_),
      token_(other.token_),
      channels_(settings_.endpoints.size()) {}

Outcome<std::string> Client::call(const Method& method, const std::string& request) {
  auto outcome = call_with_token(method, request);
  if (outcome || method.idempotency == Idempotency::kIdempotent) return outcome;
  // A timeout means here that the write was not sent: otherwise the failure would be kExitUnknown.
  return refuse(mark_not_applied(std::move(outcome.error())));
}

Outcome<std::string> Client::call_with_token(const Method& method, const std::string& request) {
  const TimePoint now = time_.now();
  CallState state{.method = method,
                  .request = request,
                  .idempotency = method.idempotency,
                  .began = now,
                  .deadline = deadline_of(now)};
  TRY_ASSIGN(state.token, token_until(state.began, state.deadline));
  return state.idempotency == Idempotency::kDeduplicated ? write_once(state) : retry_until_deadline(state);
}

/// Returns the token, or an empty string if authentication is not enabled.
Outcome<std::string> Client::authenticate(TimePoint began, TimePoint deadline) {
  etcdserverpb::AuthenticateRequest request;
  request.set_name(settings_.user);
  request.set_password(settings_.password);
  const std::string bytes = request.SerializeAsString();
  CallState state{.method = kAuthenticate,
                  .request = bytes,
                  .idempotency = kAuthenticate.idempotency,
                  .began = began,
                  .deadline = deadline};
  auto answer = retry_until_deadline(state);
  if (!answer && answer.error().text == "etcdserver: authentication is not enabled") return std::string();
  if (!answer) return refuse(std::move(answer.error()));
  etcdserverpb::AuthenticateResponse response;
  if (!response.ParseFromString(*answer)) return refuse(kExitProtocol, kInvalidResponse);
  return response.token();
}

Outcome<std::string> Client::token() {
  const TimePoint now = time_.now();
  return token_until(now, deadline_of(now));
}

Outcome<std::string> Client::token(milliseconds timeout) {
  const TimePoint now = time_.now();
  return token_until(now, now + timeout);
}

Outcome<std::string> Client::token_until(TimePoint began, TimePoint deadline) {
  if (settings_.user.empty()) return std::string();
  return token_->get(deadline, [&] { return authenticate(began, deadline); });
}

void Client::forget_token(std::string_view refused) {
  token_->forget(refused);
}

Client::TimePoint Client::deadline_of(TimePoint began) const {
  return settings_.timeout.count() == 0 ? TimePoint::max() : began + settings_.timeout;
}

Outcome<std::string> Client::write_once(CallState& state) {
  for (int sessions = 1;; ++sessions) {
    TRY(open_session(state));
    state.write_id = session_.begin();
    state.idempotency = state.write_id ? Idempotency::kDeduplicated : Idempotency::kNotIdempotent;
    state.expired = false;
    auto outcome = retry_until_deadline(state);
    if (state.write_id) session_.end(*state.write_id);
    if (!state.expired || sessions == kSessionsMax || time_.now() >= state.deadline) return outcome;
    const std::lock_guard lock(session_mutex_);
    session_checked_ = false;
  }
}

Outcome<void> Client::open_session(CallState& state) {
  const std::lock_guard lock(session_mutex_);
  if (session_checked_) return {};
  const std::string nothing;
  CallState opening{.method = kOpenSession,
                    .request = nothing,
                    .idempotency = kOpenSession.idempotency,
                    .began = state.began,
                    .deadline = state.deadline,
                    .token = state.token};
  const auto answer = retry_until_deadline(opening);
  state.token = opening.token;
  kvd::OpenSessionResponse response;
  if (answer && !response.ParseFromString(*answer)) {
    return refuse(kExitProtocol, "invalid response from the server: not a message of kvd.Sessions");
  }
  // All other errors mean that there are no sessions: the server is etcd or an older version of kvd, and each
  // write is sent only once. If the user has no permission, the write itself fails with a more helpful error.
  if (!answer && is_temporary(answer.error())) return refuse(answer.error());
  session_.open(response.session());
  session_checked_ = true;
  return {};
}

Outcome<std::string> Client::retry_until_deadline(CallState& state) {
  milliseconds pause = kFirstPause;
  for (std::size_t round = 0;; ++round) {
    if (auto outcome = try_endpoints(state, round)) return std::move(*outcome);
    const TimePoint limit =
        state.reached ? state.deadline : std::min(state.deadline, state.began + settings_.dial_timeout);
    if (time_.now() + pause >= limit) return refuse(describe(state));
    time_.pause(pause);
    pause = std::min(pause * 2, kPauseMax);
  }
}

std::optional<Outcome<std::string>> Client::try_endpoints(CallState& state, std::size_t round) {
  const std::size_t count = settings_.endpoints.size();
  std::size_t first = 0;
  {
    const std::lock_guard lock(mutex_);
    first = preferred_;
  }
  std::size_t final_refusals = 0;
  for (std::size_t i = 0; i < count; ++i) {
    if ((round > 0 || i > 0) && time_.now() >= state.deadline) return refuse(describe(state));
    const std::size_t index = (first + i) % count;
    auto attempted = attempt_with_token(state, index, count - i);
    if (!attempted) return refuse(std::move(attempted.error()));
    Attempt outcome = std::move(*attempted);
    const Retry retry = outcome.error_class.retry;
    if (outcome.sent && (retry == Retry::kNever || retry == Retry::kLater)) {
      const std::lock_guard lock(mutex_);
      preferred_ = index;
    }
    if (outcome.status.ok()) return std::move(outcome.response);
    state.reached = state.reached || outcome.sent;
    state.descriptions[index] = outcome.description;
    state.expired = state.write_id && !state.uncertain && is_expired_session(outcome.status);
    if (retry == Retry::kNever) return refuse(describe_refusal(state, outcome));
    state.uncertain = state.uncertain || outcome.uncertain;
    if (outcome.sent || !state.reached) state.last = outcome.error_class;
    if (retry == Retry::kLater) return std::nullopt;
    if (retry == Retry::kElsewhere) ++final_refusals;
  }
  if (final_refusals == count) return refuse(describe(state));
  return std::nullopt;
}

milliseconds Client::attempt_timeout(const CallState& state, std::size_t endpoints_left) const {
  const auto remaining =
      std::max(milliseconds(1), std::chrono::ceil<milliseconds>(state.deadline - time_.now()));
  if (state.idempotency == Idempotency::kNotIdempotent) return remaining;
  return std::min(remaining,
                  std::max(kAttemptTimeoutMin, remaining / static_cast<std::int64_t>(endpoints_left)));
}

Outcome<Client::Attempt> Client::attempt_with_token(CallState& state, std::size_t index,
                                                    std::size_t endpoints_left) {
  for (;;) {
    Attempt outcome = attempt(state, index, endpoints_left);
    log_attempt(state.method, outcome.description);
    const bool refused = !settings_.user.empty() && state.method.path != kAuthenticate.path &&
                         is_refused_token(outcome.status.message, state.token);
    if (!refused || state.refreshes == kRefreshesMax) return outcome;
    ++state.refreshes;
    forget_token(state.token);
    auto again = token_until(state.began, state.deadline);
    if (again) {
      state.token = std::move(*again);
      continue;
    }
    // An earlier attempt may still have been applied.
    if (state.uncertain) {
      return refuse(kExitUnknown,
                    std::string(kUnknownText) + join(state.descriptions) + "; " + again.error().text);
    }
    return refuse(std::move(again.error()));
  }
}

Client::Attempt Client::attempt(CallState& state, std::size_t index, std::size_t endpoints_left) {
  const Endpoint& endpoint = settings_.endpoints[index];
  auto channel = channel_to(index, state);
  if (!channel) {
    const raft::Error& error = channel.error();
    // A certificate or key that cannot be used will not work at other endpoints either.
    const bool is_permanent = error.code != raft::ErrorCode::kUnavailable;
    return {
        .status = {Code::kUnavailable, error.text()},
        .error_class =
            is_permanent ? ErrorClass{kExitNoPermission} : ErrorClass{kExitUnavailable, Retry::kAnywhere},
        .description = endpoint.text + ": could not connect: " + without_address(error.what, endpoint) +
                       std::string(advice(endpoint.tls.value_or(settings_.tls.is_enabled()), error.what))};
  }
  Attempt outcome = send_to(**channel, state, endpoints_left);
  if (outcome.description.empty()) {
    const bool named = outcome.status.message.starts_with(endpoint.text + ": ");
    outcome.description = (named ? "" : endpoint.text + ": ") + outcome.status.message;
  } else {
    outcome.description = endpoint.text + ": " + outcome.description;
  }
  return outcome;
}

/// Sends the request and classifies the result. The description remains empty if the status message is
/// sufficient.
Client::Attempt Client::send_to(kv::rpc::Channel& channel, const CallState& state,
                                std::size_t endpoints_left) {
  kv::rpc::CallOptions options;
  if (state.deadline != TimePoint::max()) options.timeout = attempt_timeout(state, endpoints_left);
  if (state.write_id) options.metadata = state.write_id->metadata();
  if (!state.token.empty()) options.metadata.emplace_back("token", state.token);
  // Makes a member without a leader refuse the write immediately. Otherwise it would keep the write until
  // there is a leader, and the outcome would be unknown when the time limit is reached.
  if (state.idempotency != Idempotency::kIdempotent) options.metadata.emplace_back("hasleader", "true");
  const auto timeout = options.timeout;
  kv::rpc::UnaryResult result = channel.call(state.method.path, state.request, std::move(options));
  Attempt outcome{.status = std::move(result.status),
                  .response = std::move(result.response),
                  .sent = result.sent,
                  .description = {}};
  outcome.error_class = classify(outcome.status, outcome.sent, state.idempotency);
  outcome.uncertain =
      state.idempotency != Idempotency::kIdempotent && outcome.error_class.exit == kExitUnknown;
  if (outcome.status.ok()) {
    outcome.description = "OK";
  } else if (outcome.status.code == Code::kDeadlineExceeded && timeout) {
    outcome.description = "no response within " + format_duration(*timeout);
  }
  return outcome;
}

raft::Result<std::shared_ptr<kv::rpc::Channel>> Client::channel_to(std::size_t index,
                                                                   const CallState& state) {
  const std::lock_guard lock(mutex_);
  auto& channel = channels_[index];
  if (channel && channel->connected()) return channel;
  milliseconds timeout = settings_.dial_timeout;
  if (state.deadline != TimePoint::max()) {
    const auto remaining = std::chrono::ceil<milliseconds>(state.deadline - time_.now());
    timeout = std::clamp(remaining, milliseconds(1), timeout);
  }
  ASSIGN_OR_RETURN(channel, dialer_.dial(settings_.endpoints[index], timeout));
  return channel;
}

Failure Client::describe(const CallState& state) const {
  const std::string descriptions = join(state.descriptions);
  const std::string waited = format_duration(settings_.timeout);
  if (state.uncertain) return {kExitUnknown, std::string(kUnknownText) + descriptions};
  switch (state.last.exit) {
    case kExitUnavailable:
      return {kExitUnavailable, "no endpoint could be reached: " + descriptions};
    case kExitTimeout:
      return {kExitTimeout, "timed out after " + waited + ": " + descriptions};
    default:
      return {state.last.exit, "gave up after " + waited + " (the request was not applied): " + descriptions +
                                   std::string(advice(descriptions))};
  }
}

Failure Client::describe_refusal(const CallState& state, const Attempt& attempt) const {
  if (state.expired) return {kExitTemporary, "the request was not applied: " + attempt.status.message};
  const bool lost = state.uncertain && !determines_outcome(attempt.status, attempt.error_class);
  if (lost || attempt.error_class.exit == kExitUnknown) {
    return {kExitUnknown, std::string(kUnknownText) + join(state.descriptions)};
  }
  return {attempt.error_class.exit, attempt.status.message};
}

void Client::log_attempt(const Method& method, const std::string& description) {
  if (log_ == nullptr) return;
  const std::lock_guard lock(mutex_);
  *log_ << "debug: " << method.path << " to " << description << '\n' << std::flush;
}

}  // namespace tools::kvctl
