#include "libkv/client/watcher.h"

#include <algorithm>
#include <utility>

#include "libkv/client/error_class.h"
#include "tools/common/units.h"

namespace tools::kvctl {
namespace {

using etcdserverpb::WatchResponse;
using kv::rpc::Code;
using std::chrono::milliseconds;
using Clock = std::chrono::steady_clock;

/// The watch ID in responses to request_progress().
constexpr std::int64_t kProgressWatchId = -1;

constexpr milliseconds kWatchRetryPauseMin{25};
constexpr milliseconds kWatchRetryPauseMax{1000};
/// Minimum time between the creation of two streams.
constexpr milliseconds kReopenPause{100};
/// Time limit for the creation of a watch if --timeout is 0.
constexpr milliseconds kCreateTimeout{10000};
/// Maximum number of refused tokens in a row that are replaced.
constexpr int kTokensRefusedMax = 3;

bool wants_to_stop(Notifier& notifier, const Predicate& stop) {
  if (!stop) return false;
  const std::lock_guard lock(notifier.mutex);
  return stop();
}

/// Returns the exit code for the reason with which a server cancelled a watch. The reason is usually the
/// message of a status.
ExitCode exit_of_cancel(const std::string& reason) {
  const auto says = [&reason](const char* words) { return reason.find(words) != std::string::npos; };
  if (says("permission denied") || says("auth") || says("user name is empty")) return kExitNoPermission;
  if (says("compacted")) return kExitLimit;
  return says("range is empty") ? kExitUsage : kExitSoftware;
}

}  // namespace

Watcher::Watcher(Client& client, Notifier& notifier, std::ostream* notices, WatchOptions options)
    : settings_(client.settings()),
      notifier_(notifier),
      notices_(notices),
      options_(std::move(options)),
      next_revision_(options_.revision),
      connection_(client) {}

Outcome<std::optional<WatchResponse>> Watcher::next(SteadyTime deadline, const Predicate& stop) {
  for (;;) {
    TRY_ASSIGN(const bool created, open(deadline, stop));
    if (!created) return std::nullopt;
    WatchResponse response;
    TRY_ASSIGN(const Received received, receive(deadline, stop, response));
    if (received == Received::kStopped) return std::nullopt;
    if (received == Received::kStreamEnded) {
      connection_.next_endpoint();
      continue;
    }
    TRY(check_response(response));
    if (remove_seen_events(response)) return response;
  }
}

Outcome<bool> Watcher::open(SteadyTime deadline, const Predicate& stop) {
  if (stream_) return true;
  // A stream that ends immediately after its creation must not be opened again in a tight loop.
  if (!pause_until(std::min(deadline, not_before_), stop) || Clock::now() >= deadline) return false;
  const SteadyTime began = Clock::now();
  milliseconds pause = kWatchRetryPauseMin;
  for (;;) {
    TRY_ASSIGN(const bool created, try_endpoints(deadline, stop));
    if (created) return true;
    if (wants_to_stop(notifier_, stop) || Clock::now() >= deadline) return false;
    const bool endless = was_created_ || (reached_ && settings_.timeout.count() == 0);
    const milliseconds timeout = reached_ ? settings_.timeout : settings_.dial_timeout;
    if (!endless && Clock::now() + pause >= began + timeout) return refuse(make_failure());
    if (!pause_until(std::min(deadline, Clock::now() + pause), stop)) return false;
    pause = std::min(pause * 2, kWatchRetryPauseMax);
  }
}

bool Watcher::pause_until(SteadyTime time, const Predicate& stop) {
  std::unique_lock lock(notifier_.mutex);
  return !wait_for(notifier_, lock, time, [&stop] { return stop && stop(); });
}

Outcome<bool> Watcher::try_endpoints(SteadyTime deadline, const Predicate& stop) {
  for (std::size_t i = 0; i < settings_.endpoints.size(); ++i) {
    if (i > 0 && (wants_to_stop(notifier_, stop) || Clock::now() >= deadline)) return false;
    TRY_ASSIGN(const bool created, open_at_endpoint(deadline, stop));
    if (created) return true;
    stream_.reset();
    connection_.next_endpoint();
  }
  return false;
}

Outcome<bool> Watcher::open_at_endpoint(SteadyTime deadline, const Predicate& stop) {
  const std::string& endpoint = connection_.endpoint().text;
  const auto channel = connection_.connect();
  if (!channel) {
    errors_[endpoint] = "could not connect: " + channel.error().what;
    if (channel.error().code == raft::ErrorCode::kUnavailable) return false;
    return refuse(kExitNoPermission, channel.error().text());
  }
  reached_ = true;
  auto call = connection_.call_options();
  if (!call) {
    const bool passes = was_created_ && is_temporary(call.error());
    if (!passes) return refuse(std::move(call.error()));
    errors_[endpoint] = call.error().text;
    last_exit_ = call.error().exit;
    return false;
  }
  call->metadata.emplace_back("hasleader", "true");
  etcdserverpb::WatchCreateRequest request;
  request.set_key(options_.range.key);
  request.set_range_end(options_.range.range_end);
  request.set_start_revision(next_revision_);
  request.set_prev_kv(options_.prev_kv);
  request.set_progress_notify(options_.progress);
  for (const auto filter : options_.filters) request.add_filters(filter);
  stream_ = std::make_unique<WatchStream>(notifier_, **channel, request, std::move(*call));

  const milliseconds timeout = settings_.timeout.count() == 0 ? kCreateTimeout : settings_.timeout;
  WatchResponse response;
  TRY_ASSIGN(const Received received, receive(std::min(deadline, Clock::now() + timeout), stop, response));
  if (received == Received::kStopped) {
    errors_[endpoint] = "the watch was not created within " + format_duration(timeout);
    last_exit_ = kExitTimeout;
  }
  if (received != Received::kResponse) return false;
  if (response.canceled() && replace_token(response.cancel_reason())) {
    errors_[endpoint] = response.cancel_reason();
    last_exit_ = kExitNoPermission;
    return false;
  }
  TRY(check_response(response));
  tokens_refused_ = 0;
  if (!response.created()) return refuse(kExitProtocol, kInvalidResponse);
  if (std::exchange(was_created_, true)) {
    print_notice("continuing at " + endpoint + " from revision " + std::to_string(next_revision_));
  }
  not_before_ = Clock::now() + kReopenPause;
  if (next_revision_ == 0) next_revision_ = response.header().revision() + 1;
  return true;
}

Outcome<Watcher::Received> Watcher::receive(SteadyTime deadline, const Predicate& stop,
                                            WatchResponse& response) {
  std::optional<std::string> bytes;
  std::optional<kv::rpc::Status> end;
  for (bool requested = true; requested;) {
    std::unique_lock lock(notifier_.mutex);
    const bool woken = wait_for(notifier_, lock, deadline, [this, &stop] {
      return stream_->ready() || progress_requested_ || (stop && stop());
    });
    if (!woken || (stop && stop())) return Received::kStopped;
    requested = std::exchange(progress_requested_, false);
    if (requested) {
      lock.unlock();
      stream_->request_progress();
      continue;
    }
    bytes = stream_->take();
    if (!bytes) end = *stream_->final_status();
  }
  if (end) {
    TRY(handle_stream_end(*end));
    return Received::kStreamEnded;
  }
  if (!response.ParseFromString(*bytes)) return refuse(kExitProtocol, kInvalidResponse);
  return Received::kResponse;
}

Outcome<void> Watcher::handle_stream_end(const kv::rpc::Status& status) {
  const std::string& endpoint = connection_.endpoint().text;
  stream_.reset();
  const ErrorClass error_class = classify(status, true, Idempotency::kIdempotent);
  errors_[endpoint] = status.ok() ? "the server ended the watch" : status.message;
  last_exit_ = status.ok() ? kExitTemporary : error_class.exit;
  // Some servers report an internal error if they were interrupted while they handled the call.
  const bool again = error_class.retry != Retry::kNever || status.ok() || status.code == Code::kInternal ||
                     replace_token(status.message);
  if (!again) return refuse(error_class.exit, status.message);
  if (was_created_) print_notice("connection to " + endpoint + " lost" + ": " + errors_[endpoint]);
  return {};
}

bool Watcher::replace_token(const std::string& refusal) {
  if (tokens_refused_ == kTokensRefusedMax || !connection_.discard_refused_token(refusal)) return false;
  ++tokens_refused_;
  return true;
}

Outcome<void> Watcher::check_response(const WatchResponse& response) {
  const std::uint64_t cluster = response.header().cluster_id();
  if (cluster != 0 && std::exchange(cluster_, cluster) != cluster && was_created_) {
    return refuse(kExitProtocol, "the endpoints belong to different clusters, so the watch cannot continue");
  }
  if (response.compact_revision() != 0) {
    return refuse(kExitLimit,
                  "revision " + std::to_string(next_revision_) +
                      " has been compacted; the oldest available revision is " +
                      std::to_string(response.compact_revision()) +
                      (next_revision_ != options_.revision ? "; the events in between are lost" : ""));
  }
  if (response.canceled()) {
    const std::string reason =
        response.cancel_reason().empty() ? "no reason given" : response.cancel_reason();
    return refuse(exit_of_cancel(reason), "the server cancelled the watch: " + reason);
  }
  return {};
}

bool Watcher::remove_seen_events(WatchResponse& response) {
  auto& events = *response.mutable_events();
  const bool had_events = !events.empty();
  events.erase(events.begin(), std::ranges::find_if(events, [this](const mvccpb::Event& event) {
                 return event.kv().mod_revision() >= next_revision_;
               }));
  if (!events.empty()) {
    // Responses never contain part of a revision, because the watch does not request fragments.
    next_revision_ = events.rbegin()->kv().mod_revision() + 1;
    return true;
  }
  if (had_events || response.created() || response.header().revision() == 0) return false;
  next_revision_ = std::max(next_revision_, response.header().revision() + 1);
  return options_.progress || response.watch_id() == kProgressWatchId;
}

void Watcher::request_progress() {
  const std::lock_guard lock(notifier_.mutex);
  progress_requested_ = true;
  notifier_.changed.notify_all();
}

Failure Watcher::make_failure() const {
  std::string text;
  for (const auto& [endpoint, error] : errors_) text += (text.empty() ? "" : "; ") + endpoint + ": " + error;
  if (!reached_ && last_exit_ == kExitUnavailable) {
    return {kExitUnavailable, "no endpoint could be reached: " + text};
  }
  return {last_exit_, "the watch failed: " + text};
}

void Watcher::print_notice(const std::string& text) {
  if (notices_ != nullptr) *notices_ << "watch: " << text << std::endl;
}

}  // namespace tools::kvctl
