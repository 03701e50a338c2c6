#include "libkv/client/lease_hub.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "libkv/client/background.h"
#include "libkv/client/connect_error.h"
#include "libkv/client/error_class.h"
#include "libkv/client/unlocked.h"
#include "libraft/base/thread.h"

namespace kv::client {
namespace {

using etcdserverpb::LeaseKeepAliveResponse;
using raft::BootClock;
using std::chrono::milliseconds;

/// The longest wait without looking at the clock, which may have advanced while the system was suspended.
constexpr milliseconds kWaitMax{250};
/// A spare thread makes the next report if a callback runs for longer than its share of this time, which is
/// below the smallest margin of a lease.
constexpr milliseconds kAllReportsTime{200};
constexpr milliseconds kCallbackTimeMin{1};
constexpr milliseconds kCallbackTimeMax{20};
constexpr std::size_t kReportersMax = 256;
/// Handlers may block only so many of them. The others remain for the stops.
constexpr std::size_t kHandlersAtOnceMax = 192;
/// At least so many streams are tried within LeaseTable::patience().
constexpr std::ptrdiff_t kTurnsMin = 4;
constexpr std::size_t kStreamsMax = 16;
constexpr std::string_view kNotRenewed = "the lease was not renewed";

/// Returns when to look at the clock again, in order not to miss `time`.
SteadyTime wake_time_for(BootTime time) {
  return SteadyTime::clock::now() + std::min<SteadyTime::duration>(time - BootClock::now(), kWaitMax);
}

}  // namespace

Result<LeaseKeepAliveResponse> renew_lease(Client& client, std::int64_t id, milliseconds timeout) {
  return Background::of(client)->leases.renew_once(id, timeout);
}

void LeaseHub::stop() {
  Guard lock(mutex_);
  is_stopped_ = true;
  const auto reporters = std::move(reporters_);
  const auto thread = std::move(thread_);
  lock.unlock();
}

Result<void> LeaseHub::start() {
  const Guard lock(mutex_);
  return start_threads();
}

void LeaseHub::post_handler(std::function<void()> handler) {
  const Guard lock(mutex_);
  handlers_.push_back(std::move(handler));
  loss_.notify_one();
}

Result<void> LeaseHub::start_threads() {
  if (reporters_.empty()) RETURN_IF_ERROR(add_reporter());
  if (thread_.joinable()) return {};
  auto thread = raft::start_thread("kv-renewals", [this](const std::stop_token& stop) { run(stop); });
  if (!thread) return fail(ErrorCode::kTemporary, thread.error().text(), thread.error().cause);
  thread_ = std::move(*thread);
  return {};
}

Result<void> LeaseHub::add_reporter() {
  auto thread = raft::start_thread("kv-losses", [this](const std::stop_token& stop) { report_losses(stop); });
  if (!thread) return fail(ErrorCode::kTemporary, thread.error().text(), thread.error().cause);
  reporters_.push_back(std::move(*thread));
  return {};
}

void LeaseHub::wake() {
  has_work_ = true;
  work_.notify_all();
  if (std::exchange(is_idle_, false) || has_report()) loss_.notify_all();
}

Result<void> LeaseHub::add(KeptLease& lease, std::int64_t id, milliseconds ttl, BootTime sent) {
  const Guard lock(mutex_);
  if (!lease.loss_reason.empty()) return fail(ErrorCode::kLost, lease.loss_reason);
  RETURN_IF_ERROR(start_threads());
  lease.id = id;
  lease.ttl = ttl;
  lease.valid_until = sent + ttl;
  table_.add(lease, sent + ttl / 3);
  const bool was_refused = std::exchange(login_pause_, {}).count() > 0;  // the grant shows that this is over
  if (was_refused) not_before_ = {};
  if (was_refused || is_idle_ || lease.renew_at < BootClock::now() + kWaitMax) wake();
  return {};
}

void LeaseHub::remove(KeptLease& lease, std::string reason) {
  const Guard lock(mutex_);
  table_.remove(lease);
  if (lease.loss_reason.empty()) lease.loss_reason = std::move(reason);
}

void LeaseHub::lose(KeptLease& lease, std::string reason) {
  const Guard lock(mutex_);
  table_.lose(lease, std::move(reason));
  wake();
}

void LeaseHub::tolerate_outages(KeptLease& lease) {
  const Guard lock(mutex_);
  table_.set_tolerance(lease, true);
}

bool LeaseHub::require_renewals(KeptLease& lease) {
  const Guard lock(mutex_);
  if (lease.tolerates_outages && BootClock::now() + lease.ttl / 2 < lease.valid_until)
    table_.set_tolerance(lease, false);
  return !lease.tolerates_outages;
}

// The lease takes part like any other, with a TTL that gives the endpoints `timeout`.
Result<LeaseKeepAliveResponse> LeaseHub::renew_once(std::int64_t id, milliseconds timeout) {
  timeout = std::min(timeout, kDurationMax);
  KeptLease lease{.id = id, .ttl = 3 * timeout, .valid_until = BootClock::now() + 3 * timeout};
  lease.tolerates_outages = true;
  const SteadyTime now = SteadyTime::clock::now();
  Guard lock(mutex_);
  RETURN_IF_ERROR(start_threads());
  table_.add(lease, BootClock::now());
  const SingleRenewal& single = singles_[&lease] = {.limit = {now, now + timeout}};
  wake();
  completed_.wait_until(lock, single.limit.deadline, [&] { return single.outcome.has_value(); });
  table_.remove(lease);
  auto outcome = std::move(singles_.extract(&lease).mapped().outcome);
  if (outcome) return std::move(*outcome);
  return std::unexpected(lease.error.value_or(Error{ErrorCode::kTimeout, "no response"}));
}

void LeaseHub::complete(KeptLease* lease, Result<LeaseKeepAliveResponse> outcome) {
  const auto single = singles_.find(lease);
  if (single == singles_.end() || single->second.outcome) return;
  table_.remove(*lease);
  single->second.outcome = std::move(outcome);
  completed_.notify_all();
}

void LeaseHub::report_losses(const std::stop_token& stop) {
  Guard lock(mutex_);
  while (!stop.stop_requested()) {
    table_.lose_overdue(BootClock::now());
    const auto waiting = static_cast<std::int64_t>(table_.loss_count() + handlers_.size());
    const auto share = std::clamp(kAllReportsTime / (waiting + 1), kCallbackTimeMin, kCallbackTimeMax);
    if (!has_report() && is_idle_) {
      loss_.wait(lock, stop, [this] { return !is_idle_ || has_report(); });
    } else if (!has_report()) {
      loss_.wait_until(lock, stop, wake_time_for(table_.next_loss()), [this] { return has_report(); });
    } else if (report_began_ && SteadyTime::clock::now() < *report_began_ + share) {
      loss_.wait_until(lock, stop, SteadyTime(*report_began_ + share), [] { return false; });
    } else {
      report_next(lock);
    }
  }
}

bool LeaseHub::has_report() const {
  return table_.loss_count() > 0 || (!handlers_.empty() && busy_reporters_ < kHandlersAtOnceMax);
}

void LeaseHub::report_next(Guard& lock) {
  const SteadyTime began = report_began_.emplace(SteadyTime::clock::now());
  // If the system refuses a spare thread, the losses are reported one after the other.
  if (++busy_reporters_ == reporters_.size() && !is_stopped_ && reporters_.size() < kReportersMax)
    static_cast<void>(add_reporter());
  std::function<void()> report;
  if (table_.loss_count() > 0) {
    report = [lost = table_.take_loss()] mutable { lost.request_stop(); };
  } else {
    report = std::move(handlers_.front());
    handlers_.pop_front();
  }
  if (has_report()) loss_.notify_one();
  unlocked(lock, [&report] { std::exchange(report, nullptr)(); });
  --busy_reporters_;
  if (report_began_ == began) report_began_.reset();
}

void LeaseHub::on_message(std::uint64_t number, const std::string& bytes) {
  LeaseKeepAliveResponse response;
  if (!response.ParseFromString(bytes)) return on_done(number, {rpc::Code::kUnimplemented, kInvalidResponse});
  const Guard lock(mutex_);
  const auto found = streams_.find(number);
  if (found == streams_.end() || found->second.end) return;
  Stream& stream = found->second;
  stream.silent_since = SteadyTime::clock::now();
  answered_ = number;
  tokens_refused_ = 0;
  KeptLease* const lease = table_.answer(stream.renewals, response.id(), response.ttl() > 0);
  complete(lease, std::move(response));
  wake();
}

void LeaseHub::on_done(std::uint64_t number, rpc::Status status) {
  const Guard lock(mutex_);
  const auto found = streams_.find(number);
  if (found == streams_.end() || found->second.end) return;
  found->second.end = std::move(status);
  wake();
}

void LeaseHub::run(const std::stop_token& stop) {
  Guard lock(mutex_);
  while (!stop.stop_requested()) {
    has_work_ = false;
    const SteadyTime next = step(lock, stop);
    const auto has_work = [this] { return has_work_; };
    is_idle_ = table_.empty() && streams_.empty() && !has_work_;
    if (is_idle_) {
      work_.wait(lock, stop, has_work);
    } else {
      work_.wait_until(lock, stop, std::min(next, wake_time_for(table_.next_renewal())), has_work);
    }
  }
  while (!streams_.empty()) close_stream(lock, streams_.begin()->first);
  lock.unlock();
  dialer_.reset();
  channels_.clear();
}

SteadyTime LeaseHub::step(Guard& lock, const std::stop_token& stop) {
  if (const auto number = std::exchange(answered_, std::nullopt)) settle(lock, *number);
  table_.advance(BootClock::now());
  const SteadyTime now = SteadyTime::clock::now();
  const milliseconds limit = silence_limit();
  const auto share = table_.patience() / std::max(kTurnsMin, std::ssize(client_.settings().endpoints));
  SteadyTime next = SteadyTime::max();
  SteadyTime ask_at = not_before_;
  for (auto& [number, stream] : streams_) {
    const bool retires = is_retired(stream);
    if (!stream.end && !retires) send_due(stream);
    const bool is_awaited = !stream.renewals.open.empty();
    if (!stream.end && is_awaited && now >= stream.silent_since + limit) {
      stream.end = rpc::Status{rpc::Code::kDeadlineExceeded, "no response"};
      last_silence_ = limit;
    }
    if (stream.end || table_.empty() || (retires && !is_awaited)) {
      handle_end(lock, number);
      return now;
    }
    if (!is_awaited) continue;
    next = std::min(next, stream.silent_since + limit);
    ask_at = std::max(ask_at, stream.silent_since + share);
  }
  if (!table_.has_due()) {
    failover_.reset();
    last_silence_ = {};
    if (dialer_) unlocked(lock, [this] { dialer_.reset(); });
    return next;
  }
  if (streams_.size() == kStreamsMax) return next;
  if (now < ask_at) return std::min(next, ask_at);
  ask_next_endpoint(lock, stop);
  return now;
}

bool LeaseHub::is_retired(const Stream& stream) const {
  return BootClock::now() >= stream.opened + table_.patience();
}

// It doubles after each silence, in case the cluster is too slow for the shortest lease, but not for the
// others.
milliseconds LeaseHub::silence_limit() const {
  return std::clamp(2 * last_silence_, table_.patience(), table_.longest_patience());
}

void LeaseHub::send_due(Stream& stream) {
  if (stream.renewals.open.empty()) stream.silent_since = SteadyTime::clock::now();
  etcdserverpb::LeaseKeepAliveRequest request;
  for (const std::int64_t id : table_.next_requests(stream.renewals, BootClock::now())) {
    request.set_id(id);
    stream.call->send(request.SerializeAsString());
  }
}

Failover& LeaseHub::failover() {
  if (!failover_) failover_.emplace(client_.settings(), home_.value_or(PreferredEndpoint::of(client_)));
  return *failover_;
}

void LeaseHub::ask_next_endpoint(Guard& lock, const std::stop_token& stop) {
  const bool is_first = !failover_;
  Failover& attempts = failover();
  if (!streams_.empty()) {
    const std::size_t silent = streams_.rbegin()->second.endpoint;
    if (is_first) std::erase(attempts.candidates(), silent);
    record(failure_of_call(silent, {rpc::Code::kDeadlineExceeded, "no response"}));
  }
  if (attempts.candidates().empty()) return end_round();
  const std::size_t expected = attempts.candidates().front();
  const auto is_connected = [this](std::size_t endpoint) {
    return channels_.contains(endpoint) && channels_.at(endpoint)->connected();
  };
  const Dialer::Options options{.timeout = table_.longest_patience(), .is_connected = is_connected};
  std::optional<Dialer::Dialed> dialed;
  unlocked(lock, [&] {
    if (!dialer_) dialer_.emplace(client_.settings(), Background::loop_of(client_), options);
    dialed = dialer_->next(attempts, {.stop = stop});
  });
  if (!dialed) return;
  const std::size_t endpoint = dialed->endpoint;
  if (!dialed->channel)
    return record(failure_to_connect(client_.settings(), endpoint, dialed->channel.error()));
  if (*dialed->channel) channels_[endpoint] = std::move(*dialed->channel);
  if (endpoint != expected && streams_.empty()) PreferredEndpoint::set(client_, endpoint);  // for the login
  if (!answered_) open_stream(lock, endpoint, stop);
}

void LeaseHub::open_stream(Guard& lock, std::size_t endpoint, const std::stop_token& stop) {
  const milliseconds limit = silence_limit();
  Result<std::string> token;
  unlocked(lock, [&] { token = client_.token({SteadyTime::clock::now() + limit, stop}); });
  if (!token) {
    record(failure_of_login(endpoint, token.error()));
    if (token.error().code == ErrorCode::kTimeout) last_silence_ = limit;
    if (token.error().is_temporary()) return;
    login_pause_ = std::max(LeaseTable::kRefusalPause, std::min(2 * login_pause_, 3 * table_.patience()));
    for (KeptLease* const lease : singles_ | std::views::keys)
      complete(lease, std::unexpected(token.error()));
    end_round();
    not_before_ = SteadyTime::clock::now() + login_pause_;
    return;
  }
  rpc::CallOptions options;
  accept_redirects(client_.settings(), options.metadata);
  if (!token->empty()) options.metadata.emplace_back("token", *token);
  const std::uint64_t number = ++last_stream_;
  Stream& stream = streams_[number] = {.endpoint = endpoint,
                                       .token = *token,
                                       .renewals = {.open_max = std::exchange(open_max_, 1)},
                                       .opened = BootClock::now()};
  std::shared_ptr<rpc::ClientStream> call;
  unlocked(lock, [&] {
    call = channels_.at(endpoint)->stream(etcdserverpb::Lease::LeaseKeepAlive, std::move(options),
                                          {std::bind_front(&LeaseHub::on_message, this, number),
                                           std::bind_front(&LeaseHub::on_done, this, number)});
  });
  stream.call = std::move(call);
  send_due(stream);  // also if it has ended already, so that this counts as a failed attempt
}

void LeaseHub::handle_end(Guard& lock, std::uint64_t number) {
  const Stream stream = streams_.at(number);
  const std::size_t endpoint = stream.endpoint;
  close_stream(lock, number);
  if (stream.renewals.open.empty()) open_max_ = stream.renewals.open_max;
  if (!stream.end || stream.renewals.open.empty()) return;
  FailedAttempt attempt = failure_of_call(endpoint, *stream.end);
  if (!client_.settings().user.empty() && is_refused_token(stream.end->message, stream.token)) {
    client_.forget_token(stream.token);
    if (tokens_refused_ < kTokensRefusedMax) {
      ++tokens_refused_;
      return begin_again_at(endpoint);
    }
  }
  if (attempt.error_class.code == ErrorCode::kNoPermission) {
    const Error error{.code = ErrorCode::kNoPermission,
                      .text = describe(client_.settings(), attempt),
                      .reason = attempt.reason};
    complete(table_.refuse(stream.renewals, error, BootClock::now()), std::unexpected(error));
    return begin_again_at(endpoint + 1);  // the fault may be this member's
  }
  // The connection to a member that has sent the client elsewhere is sound.
  if (!attempt.is_redirect) channels_.erase(endpoint);
  if (attempt.error_class.retry == Retry::kNever) attempt.error_class.retry = Retry::kElsewhere;
  std::erase(failover().candidates(), endpoint);
  record(std::move(attempt));
}

void LeaseHub::record(FailedAttempt attempt) {
  const bool is_decisive = attempt.sent || !failover().has_reached();
  Error error{attempt.error_class.code, {}, attempt.cause, attempt.reason};
  failover().record(std::move(attempt));
  error.text = failover().summary();
  if (is_decisive) table_.fail_due(error);
}

void LeaseHub::end_round() {
  const SteadyTime now = SteadyTime::clock::now();
  not_before_ = now + failover().end_round();
  for (auto& [lease, single] : singles_) {
    if (streams_.empty() && failover().gives_up(single.limit, now))
      complete(lease, std::unexpected(failover().error(single.limit, kNotRenewed)));
  }
}

void LeaseHub::settle(Guard& lock, std::uint64_t number) {
  if (!streams_.contains(number)) return;
  const std::size_t endpoint = streams_.at(number).endpoint;
  if (home_.value_or(PreferredEndpoint::of(client_)) != endpoint) PreferredEndpoint::set(client_, endpoint);
  home_ = endpoint;
  failover_.reset();
  not_before_ = {};
  login_pause_ = {};
  while (streams_.size() > 1)
    close_stream(lock,
                 streams_.begin()->first != number ? streams_.begin()->first : streams_.rbegin()->first);
  std::erase_if(channels_, [endpoint](const auto& one) { return one.first != endpoint; });
  if (dialer_) unlocked(lock, [this] { dialer_.reset(); });
}

void LeaseHub::begin_again_at(std::size_t endpoint) {
  home_ = endpoint % client_.settings().endpoints.size();
  failover_.reset();
}

void LeaseHub::close_stream(Guard& lock, std::uint64_t number) {
  if (const auto closed = streams_.extract(number)) unlocked(lock, [&] { closed.mapped().call->cancel(); });
}

}  // namespace kv::client
