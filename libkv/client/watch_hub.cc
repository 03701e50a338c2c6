#include "libkv/client/watch_hub.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "libkv/client/error_class.h"
#include "libkv/client/unlocked.h"
#include "libraft/base/format.h"
#include "libraft/base/thread.h"
#include "libraft/base/units.h"
#include "libraft/base/waiting.h"

namespace kv::client {
namespace {

using std::chrono::milliseconds;
using Clock = std::chrono::steady_clock;

/// A stream that ends immediately after its creation is not opened again before this time has passed.
constexpr milliseconds kReopenPause{100};
/// Time limit for the creation of a watch if settings.timeout is 0.
constexpr milliseconds kCreateTimeout{10000};
/// Time limit for asking another member whether it has compacted a revision.
constexpr milliseconds kCompactionCheckTimeout{1000};
/// The interval at which unanswered progress requests are repeated.
constexpr milliseconds kProgressRepeatPause{250};
/// How long the connection is kept for the next watch.
constexpr milliseconds kUnusedConnectionTime{3000};

milliseconds create_timeout(const Settings& settings) {
  return settings.timeout.count() <= 0 ? kCreateTimeout : settings.timeout;
}

/// Waits until `holds`, or `until` is over. Returns `holds()`.
template <class Condition>
bool await_change(std::unique_lock<std::mutex>& lock, HubWatch& watch, const Until& until,
                  const Condition& holds) {
  while (!holds() && !until.is_over()) watch.changed->wait_until(lock, raft::waitable(until.deadline));
  return holds();
}

}  // namespace

void WatchHub::stop() {
  handlers_.stop();
  {
    const Guard lock(mutex_);
    is_stopped_ = true;
  }
  has_room_.notify_all();  // the hub's thread may be waiting for the event loop
  thread_ = {};
}

auto WatchHub::interrupter(HubWatch& watch, const Until& until) {
  return std::stop_callback(until.stop, [this, &watch] {
    const Guard lock(mutex_);
    watch.changed->notify_all();
  });
}

void WatchHub::begin(HubWatch& watch, const Until& until) {
  const auto on_stop = interrupter(watch, until);
  Guard lock(mutex_);
  if (auto created = open(lock, watch, until); !created) watch.error = std::move(created.error());
}

Result<bool> WatchHub::open(HubWatch& watch, const Until& until) {
  const auto on_stop = interrupter(watch, until);
  Guard lock(mutex_);
  return open(lock, watch, until);
}

Result<bool> WatchHub::open(Guard& lock, HubWatch& watch, const Until& until) {
  if (watch.state == Watch::State::kOutside && !watch.error) {
    if (until.stop.stop_requested() || is_stopped_) return false;
    if (watch.options.revision < 0)
      return fail(ErrorCode::kInvalidArgument, "the revision of a watch must not be negative");
    if (client_.settings().endpoints.empty())
      return fail(ErrorCode::kUnreachable, "no endpoint could be reached: there are none");
    if (!thread_.joinable()) {
      auto thread = raft::start_thread("kv-watches", [this](const std::stop_token& stop) { run(stop); });
      if (!thread) return fail(ErrorCode::kTemporary, thread.error().text(), thread.error().cause);
      thread_ = std::move(*thread);
    }
    table_.add(watch);
    const SteadyTime now = Clock::now();
    watch.limit = time_limit(client_.settings(), now);
    if (!watch.was_created) opening_.insert(&watch);
    not_before_ = std::min(not_before_, now + kReopenPause);
    ask_at_ = std::min(
        ask_at_, now + std::clamp<milliseconds>(watch.options.progress_interval, {}, std::chrono::hours(1)));
    wake_by(ask_at_);
    flush();
  }
  await_change(lock, watch, until, [&] { return watch.was_created || watch.error; });
  if (watch.was_created || !watch.error) return watch.was_created;
  return std::unexpected(*std::exchange(watch.error, std::nullopt));
}

Result<std::optional<Watch::Response>> WatchHub::next(HubWatch& watch, const Until& until) {
  const auto on_stop = interrupter(watch, until);
  Guard lock(mutex_);
  ASSIGN_OR_RETURN(const bool created, open(lock, watch, until));
  if (!created) return std::nullopt;
  for (;;) {
    await_change(lock, watch, until,
                 [&] { return !watch.buffer.empty() || watch.error || !watch.notices.empty(); });
    if (watch.notices.empty()) break;
    unlocked(lock, [&watch, notices = std::exchange(watch.notices, {})] {
      for (const std::string& text : notices) *watch.options.notices << "watch: " << text << std::endl;
    });
  }
  if (until.stop.stop_requested() && !watch.buffer.empty()) return std::nullopt;
  auto response = table_.take(watch);
  flush();
  if (response || !watch.error || until.stop.stop_requested()) return response;
  return std::unexpected(*std::exchange(watch.error, std::nullopt));
}

void WatchHub::request_progress(HubWatch& watch) {
  const Guard lock(mutex_);
  table_.request_progress(watch);
  repeat_at_ = std::min(repeat_at_, Clock::now() + kProgressRepeatPause);
  wake_by(repeat_at_);
  flush();
}

std::int64_t WatchHub::next_revision(const HubWatch& watch) {
  const Guard lock(mutex_);
  return watch.next_revision;
}

void WatchHub::subscribe(HubWatch& watch, std::shared_ptr<Delivery> delivery) {
  const Guard lock(mutex_);
  watch.delivery = std::move(delivery);
  watch.delivery->schedule();
}

void WatchHub::remove(HubWatch& watch) {
  const Guard lock(mutex_);
  opening_.erase(&watch);
  if (watch.state == Watch::State::kOutside) return;
  table_.remove(watch);
  flush();
}

void WatchHub::flush() {
  const auto woken = carry_out_effects();
  send_requests();
  for (const auto& changed : woken) changed->notify_all();
}

void WatchHub::flush_and_unlock(Guard& lock) {
  const auto woken = carry_out_effects();
  if (!unsent_.empty()) wake_by(SteadyTime::min());
  lock.unlock();
  for (const auto& changed : woken) changed->notify_all();
}

std::vector<std::shared_ptr<std::condition_variable>> WatchHub::carry_out_effects() {
  WatchTable::Effects effects = table_.take_effects();
  if (effects.refused_token) client_.forget_token(*effects.refused_token);
  for (auto& request : effects.requests) unsent_.push_back(std::move(request));
  if (!table_.is_blocked()) has_room_.notify_all();
  if (table_.needs_stream()) wake_by(not_before_);
  if (table_.stream_count() != calls_.size()) wake_by(SteadyTime::min());
  if (table_.empty()) {
    used_at_ = Clock::now();
    wake_by(calls_.empty() ? used_at_ : used_at_ + kUnusedConnectionTime);
  }
  std::vector<std::shared_ptr<std::condition_variable>> woken;
  woken.reserve(effects.changed.size());
  for (Watch* const changed : effects.changed) {
    auto* const watch = static_cast<HubWatch*>(changed);
    if (watch->was_created || watch->error) opening_.erase(watch);
    if (watch->delivery) watch->delivery->schedule();
    woken.push_back(watch->changed);
  }
  return woken;
}

void WatchHub::send_requests() {
  for (auto& [id, request] : unsent_) {
    if (!table_.is_open(id)) continue;
    Call& call = calls_.at(id);
    call.stream->send(std::move(request));
    if (call.awaited_since || !table_.awaits_confirmation(id)) continue;
    call.awaited_since = Clock::now();
    wake_by(*call.awaited_since + create_timeout(client_.settings()));
  }
  unsent_.clear();
}

void WatchHub::wake_by(SteadyTime time) {
  if (time >= wake_at_) return;
  wake_at_ = time;
  has_work_.notify_all();
}

void WatchHub::on_message(StreamId id, std::string bytes) {
  Guard lock(mutex_);
  has_room_.wait(lock, [&] { return is_stopped_ || !table_.is_blocked() || !table_.is_open(id); });
  if (is_stopped_ || !table_.is_open(id)) return;
  table_.receive(id, std::move(bytes));
  Call& call = calls_.at(id);
  call.awaited_since = table_.awaits_confirmation(id) ? std::optional(Clock::now()) : std::nullopt;
  if (call.awaited_since) wake_by(*call.awaited_since + create_timeout(client_.settings()));
  if (!call.is_settled && table_.has_accepted(id)) wake_by(SteadyTime::min());
  flush_and_unlock(lock);
}

void WatchHub::on_done(StreamId id, rpc::Status status) {
  const Guard lock(mutex_);
  if (const auto found = calls_.find(id); found != calls_.end()) found->second.end = std::move(status);
  wake_by(SteadyTime::min());
}

void WatchHub::run(const std::stop_token& stop) {
  Guard lock(mutex_);
  while (!stop.stop_requested()) {
    wake_at_ = SteadyTime::max();
    const SteadyTime next = step(lock, stop);
    wake_at_ = std::min(wake_at_, next);
    while (!stop.stop_requested() && Clock::now() < wake_at_) {
      const SteadyTime planned = wake_at_;
      has_work_.wait_until(lock, stop, raft::waitable(planned), [&] { return wake_at_ < planned; });
    }
  }
  disconnect(lock);
}

SteadyTime WatchHub::step(Guard& lock, const std::stop_token& stop) {
  close_unused_calls(lock);
  send_requests();
  const SteadyTime now = Clock::now();
  const milliseconds timeout = create_timeout(client_.settings());
  SteadyTime next = SteadyTime::max();
  for (const auto& [id, call] : calls_) {
    if (!call.is_settled && table_.has_accepted(id)) {
      settle(lock, id);
    } else if (call.end) {
      handle_end(lock, id);
    } else if (call.awaited_since && now >= *call.awaited_since + timeout && !table_.is_blocked()) {
      leave(lock, failure_of_call(connection_->endpoint(),
                                  {rpc::Code::kDeadlineExceeded,
                                   "the watch was not created within " + raft::format_duration(timeout)}));
    } else {
      if (call.awaited_since && !table_.is_blocked()) next = std::min(next, *call.awaited_since + timeout);
      continue;
    }
    return now;
  }
  if (table_.empty()) {
    if (!calls_.empty() && now < used_at_ + kUnusedConnectionTime) return used_at_ + kUnusedConnectionTime;
    if (connection_) disconnect(lock);
    return SteadyTime::max();
  }
  if (table_.needs_stream() && now >= not_before_) {
    open_stream(lock, stop);
    return now;
  }
  if (table_.needs_stream()) next = std::min(next, not_before_);
  if (now >= ask_at_) ask_at_ = now + std::max(table_.ask_for_revisions(), milliseconds(1));
  if (now >= repeat_at_)
    repeat_at_ = table_.repeat_progress_requests() ? now + kProgressRepeatPause : SteadyTime::max();
  flush();
  next = std::min({next, ask_at_, repeat_at_});
  return calls_.empty() || !uses_probes(client_.settings()) ? next : std::min(next, check_server(lock, stop));
}

void WatchHub::open_stream(Guard& lock, const std::stop_token& stop) {
  const Settings& settings = client_.settings();
  bool is_connected = false;
  Result<std::string> token;
  unlocked(lock, [&] {
    if (!connection_) {
      connection_.emplace(client_);
      failover_.emplace(settings, PreferredEndpoint::of(client_));
    }
    is_connected = connection_->connect(*failover_, stop);
    if (is_connected) token = client_.token({.stop = stop});
  });
  if (stop.stop_requested()) return;
  if (!is_connected) {
    // Streams that are left have lost their connection too.
    table_.lose_streams("connection lost: " + failover_->summary());
    if (const auto refusal = failover_->refusal()) table_.fail_waiting(*refusal);
    end_round_if_over();
    return flush();
  }
  if (!token) {
    table_.fail_waiting(token.error());
    FailedAttempt failure = failure_of_login(connection_->endpoint(), token.error());
    if (calls_.empty()) return leave(lock, std::move(failure));
    failure.error_class.retry = Retry::kLater;  // the watches that have a stream need no token, and stay here
    failover_->record(std::move(failure));
    end_round_if_over();
    return flush();
  }
  const StreamId id{++last_stream_};
  Call& call = calls_[id];
  call.token = *token;
  rpc::CallOptions options{.metadata = {{"hasleader", "true"}}};
  accept_redirects(settings, options.metadata);
  if (!token->empty()) options.metadata.emplace_back("token", *token);
  std::shared_ptr<rpc::ClientStream> stream;
  unlocked(lock, [&] {
    options.on_received = connection_->listener();
    stream =
        connection_->channel().stream(etcdserverpb::Watch::Watch, std::move(options),
                                      {[this, id](std::string bytes) { on_message(id, std::move(bytes)); },
                                       [this, id](rpc::Status status) { on_done(id, std::move(status)); }});
  });
  call.stream = std::move(stream);
  table_.open_stream(id, {settings.endpoints[connection_->endpoint()].text, *token, !settings.user.empty()});
  flush();
}

void WatchHub::settle(Guard& lock, StreamId id) {
  Call& call = calls_.at(id);
  call.is_settled = true;
  failover_.emplace(client_.settings(), connection_->endpoint() + 1);
  tokens_refused_ = 0;
  settled_at_ = Clock::now();
  rpc::CallOptions options{.timeout = std::chrono::minutes(1)};
  if (!call.token.empty()) options.metadata.emplace_back("token", call.token);
  unlocked(lock, [&] {
    connection_->settle();
    // Only kvd has sessions, and one that is not used costs nothing.
    connection_->channel().unary(kvd::Sessions::Open, {}, std::move(options),
                                 [this, id](const rpc::UnaryResult& result) {
                                   const Guard inner(mutex_);
                                   if (result.status.ok()) table_.trust(id);
                                 });
  });
}

void WatchHub::handle_end(Guard& lock, StreamId id) {
  const Call call = calls_.at(id);
  const rpc::Status& status = *call.end;
  FailedAttempt failure = failure_of_call(connection_->endpoint(), status);
  const bool replaces_token = !client_.settings().user.empty() && tokens_refused_ < kTokensRefusedMax &&
                              is_refused_token(status.message, call.token);
  if (replaces_token) {
    ++tokens_refused_;
    client_.forget_token(call.token);
  }
  // Some servers report an internal error if they were interrupted while they handled the call.
  if (replaces_token || status.code == rpc::Code::kInternal) failure.error_class.retry = Retry::kAnywhere;
  if (failure.is_redirect) failure.error_class.code = ErrorCode::kTemporary;
  if (failure.error_class.retry != Retry::kNever) return leave(lock, std::move(failure));
  table_.fail_stream(id,
                     {.code = failure.error_class.code, .text = status.message, .reason = failure.reason});
  flush();
}

void WatchHub::leave(Guard& lock, FailedAttempt failure) {
  const std::string& endpoint = client_.settings().endpoints[failure.endpoint].text;
  table_.lose_streams(raft::formatted("connection to {} lost: {}", endpoint, failure.message));
  not_before_ = std::max(not_before_, settled_at_ + kReopenPause);
  failover_->record(std::move(failure));
  end_round_if_over();
  flush();
  close_unused_calls(lock);
  unlocked(lock, [this] { connection_->disconnect(); });
}

void WatchHub::end_round_if_over() {
  if (!failover_->candidates().empty()) return;
  not_before_ = Clock::now() + failover_->end_round();
  const Failover of_new_watches = failover_->since_last_round();
  for (HubWatch* const watch : opening_) {
    const Failover& attempts = watch->was_requested ? *failover_ : of_new_watches;
    if (!watch->error && attempts.gives_up(watch->limit, not_before_))
      table_.fail(*watch, attempts.error(watch->limit, "the watch was not created"));
  }
}

SteadyTime WatchHub::check_server(Guard& lock, const std::stop_token& stop) {
  if (table_.is_blocked()) return Clock::now() + kProbeInterval;  // its answer would not be read
  // If a revision is compacted there, leaving would end a watch, whereas the silent server may yet recover.
  const auto can_resume = [&](Client& member) {
    etcdserverpb::RangeRequest request;
    {
      const Guard inner(mutex_);
      const Watch* const oldest = table_.oldest();
      if (oldest == nullptr) return true;
      const std::string& key = oldest->options.range.key;
      request.set_key(key.empty() ? std::string(1, '\0') : key);
      request.set_revision(oldest->resume);
    }
    request.set_serializable(true);
    request.set_count_only(true);
    const auto response = member.call(request, {Clock::now() + kCompactionCheckTimeout, stop});
    return response || response.error().code != ErrorCode::kCompacted;
  };
  std::optional<SteadyTime> next;
  unlocked(lock, [&] { next = connection_->check_or_replace(stop, can_resume); });
  if (!next)
    leave(lock, failure_of_call(connection_->endpoint(),
                                {rpc::Code::kUnavailable, "the server has stopped responding"}));
  return next.value_or(SteadyTime::min());
}

void WatchHub::close_unused_calls(Guard& lock) {
  while (table_.stream_count() != calls_.size()) {
    const auto unused =
        std::ranges::find_if(calls_, [this](const auto& one) { return !table_.is_open(one.first); });
    const std::shared_ptr<rpc::ClientStream> stream = unused->second.stream;
    calls_.erase(unused);
    has_room_.notify_all();
    unlocked(lock, [&stream] { stream->cancel(); });
  }
}

void WatchHub::disconnect(Guard& lock) {
  table_.lose_streams("the client is being destroyed");
  flush();
  tokens_refused_ = 0;
  not_before_ = {};
  close_unused_calls(lock);
  unlocked(lock, [this] { connection_.reset(); });
}

}  // namespace kv::client
