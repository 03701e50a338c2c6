// Resumes a watch on a new stream, without missing or repeating an event.
//
// A server forgets a watch when its stream ends, so the client has to know where to continue. The invariant
// is that all events before next_revision_ have been returned, and no later one. Each new stream starts at
// that revision, and earlier events are dropped if a server sends them again.
//
// If only events advanced next_revision_, a watch on quiet keys would fall behind the compactions, and could
// not resume. So it always requests progress notifications, even if its caller wants none, and asks kvd for
// one every WatchOptions::progress_interval. For the same reason, it does not leave a silent server
// (stream_connection.h) for a member that has compacted next_revision_.
//
// For example, the last event has revision 10, a notification reports revision 50, and then the stream ends.
// The watch resumes at 51, so a compaction at 40 does no harm. After a compaction at 60, it fails with
// kCompacted, because events may be lost.
#include "libkv/client/watcher.h"

#include <algorithm>
#include <utility>

#include "libkv/client/connect_error.h"
#include "libkv/client/error_class.h"
#include "libkv/client/stream_connection.h"
#include "libraft/base/descriptors.h"
#include "libraft/base/units.h"

namespace kv::client {
namespace {

using etcdserverpb::WatchResponse;
using rpc::Code;
using std::chrono::milliseconds;
using Clock = std::chrono::steady_clock;

/// The watch ID in responses to request_progress().
constexpr std::int64_t kProgressWatchId = -1;

constexpr milliseconds kWatchRetryPauseMin{25};
constexpr milliseconds kWatchRetryPauseMax{1000};
/// Minimum time between the creation of two streams.
constexpr milliseconds kReopenPause{100};
/// Time limit for the creation of a watch if settings.timeout is 0.
constexpr milliseconds kCreateTimeout{10000};
/// Time limit for asking another member whether it has compacted a revision.
constexpr milliseconds kCompactionCheckTimeout{1000};
/// Maximum number of refused tokens in a row that are replaced.
constexpr int kTokensRefusedMax = 3;

milliseconds create_timeout(const Settings& settings) {
  return settings.timeout.count() == 0 ? kCreateTimeout : settings.timeout;
}

/// Returns the error code for the reason with which a server cancelled a watch. The reason is usually the
/// message of a status.
ErrorCode code_of_cancel(const std::string& reason) {
  if (reason.contains("permission denied") || reason.contains("auth") ||
      reason.contains("user name is empty"))
    return ErrorCode::kNoPermission;
  if (reason.contains("compacted")) return ErrorCode::kCompacted;
  return reason.contains("range is empty") ? ErrorCode::kInvalidArgument : ErrorCode::kInternal;
}

}  // namespace

Watcher::Watcher(Client& client, WatchOptions options)
    : settings_(client.settings()),
      options_(std::move(options)),
      next_revision_(options_.revision),
      connection_(std::make_unique<StreamConnection>(client, PreferredEndpoint::of(client))) {}

Watcher::~Watcher() = default;

Result<std::optional<WatchResponse>> Watcher::next(const Until& until) {
  for (;;) {
    ASSIGN_OR_RETURN(const bool created, open(until));
    if (!created) return std::nullopt;
    WatchResponse response;
    ASSIGN_OR_RETURN(const Received received,
                     receive({std::min(until.deadline, ask_at_), until.stop}, response));
    if (received == Received::kStopped && Clock::now() >= ask_at_) {
      if (connection_->is_kvd()) send_progress_request();
      ask_at_ = Clock::now() + options_.progress_interval;
    }
    if (received == Received::kStopped && until.is_over()) return std::nullopt;
    if (received != Received::kResponse) continue;
    RETURN_IF_ERROR(check_response(response));
    if (remove_seen_events(response)) return response;
  }
}

Result<bool> Watcher::open(const Until& until) {
  if (connection_->is_open() && !creating_until_) return true;
  const SteadyTime began = Clock::now();
  for (milliseconds pause = kWatchRetryPauseMin;; pause = std::min(pause * 2, kWatchRetryPauseMax)) {
    // A stream that ends immediately after its creation must not be opened again in a tight loop.
    pause_for(not_before_ - Clock::now(), until);
    if (until.stop.stop_requested() || Clock::now() < not_before_) return false;
    ASSIGN_OR_RETURN(const bool created, try_endpoints(until));
    if (created) return true;
    not_before_ = Clock::now() + pause;
    if (until.is_over()) return false;
    if (!was_created_ && raft::is_final_shortage(cause_)) return std::unexpected(make_failure());
    const auto is_hopeless = [](const auto& one) { return is_tls_mismatch(one.second); };
    const bool waits =
        reached_ || (settings_.waits_for_servers && !std::ranges::all_of(errors_, is_hopeless));
    const bool endless = was_created_ || (waits && settings_.timeout.count() == 0);
    const milliseconds timeout = waits ? settings_.timeout : settings_.dial_timeout;
    if (!endless && not_before_ >= began + timeout) return std::unexpected(make_failure());
  }
}

Result<bool> Watcher::try_endpoints(const Until& until) {
  cause_ = raft::Cause::kOther;
  for (std::size_t i = 0; i < settings_.endpoints.size() && (i == 0 || !until.is_over()); ++i) {
    ASSIGN_OR_RETURN(const bool requested, connection_->is_open() ? true : request_creation(until));
    if (!requested) {
      connection_->next_endpoint();
      continue;
    }
    ASSIGN_OR_RETURN(const bool created, await_creation(until));
    if (created) return true;
  }
  return false;
}

Result<bool> Watcher::request_creation(const Until& until) {
  const auto channel = connection_->connect(until.stop);
  const std::string& endpoint = connection_->endpoint().text;
  if (!channel) {
    errors_[endpoint] = describe_connect_error(settings_, connection_->endpoint(), channel.error());
    cause_ = std::max(cause_, channel.error().cause);
    if (channel.error().code == raft::ErrorCode::kUnavailable) return false;
    return fail(ErrorCode::kNoPermission, channel.error().text());
  }
  reached_ = true;
  etcdserverpb::WatchRequest message;
  auto& request = *message.mutable_create_request();
  request.set_key(options_.range.key);
  request.set_range_end(options_.range.range_end);
  request.set_start_revision(next_revision_);
  request.set_prev_kv(options_.prev_kv);
  request.set_progress_notify(true);  // keeps next_revision_ ahead of compactions
  for (const auto filter : options_.filters) request.add_filters(filter);
  rpc::CallOptions options{.metadata = {{"hasleader", "true"}}};
  accept_redirects(settings_, options.metadata);
  auto call = connection_->open(etcdserverpb::Watch::Watch, message.SerializeAsString(), std::move(options),
                                {.stop = until.stop});
  if (!call) {
    const bool passes = until.stop.stop_requested() || (was_created_ && call.error().is_temporary());
    if (!passes) return std::unexpected(std::move(call.error()));
    errors_[endpoint] = call.error().text;
    last_code_ = call.error().code;
    return false;
  }
  creating_until_ = Clock::now() + create_timeout(settings_);
  return true;
}

Result<bool> Watcher::await_creation(const Until& until) {
  const std::string& endpoint = connection_->endpoint().text;
  WatchResponse response;
  ASSIGN_OR_RETURN(const Received received,
                   receive({std::min(until.deadline, *creating_until_), until.stop}, response));
  if (received == Received::kStopped && Clock::now() >= *creating_until_) {
    errors_[endpoint] =
        "the watch was not created within " + raft::format_duration(create_timeout(settings_));
    last_code_ = ErrorCode::kTimeout;
    connection_->next_endpoint();
  }
  if (received != Received::kResponse) return false;
  // The answer to request_progress() can overtake the confirmation. The request is repeated below.
  if (!response.created() && !response.canceled() && response.watch_id() == kProgressWatchId) return false;
  if (response.canceled() && replace_token(response.cancel_reason())) {
    errors_[endpoint] = response.cancel_reason();
    last_code_ = ErrorCode::kNoPermission;
    connection_->next_endpoint();
    return false;
  }
  RETURN_IF_ERROR(check_response(response));
  tokens_refused_ = 0;
  if (!response.created()) return fail(ErrorCode::kProtocol, kInvalidResponse);
  if (std::exchange(was_created_, true)) {
    print_notice("continuing at " + endpoint + " from revision " + std::to_string(next_revision_));
  }
  creating_until_.reset();
  connection_->settle();
  not_before_ = Clock::now() + kReopenPause;
  ask_at_ = Clock::now() + options_.progress_interval;
  connection_->identify_server();
  if (progress_requests_ > 0) send_progress_request();
  if (next_revision_ == 0) next_revision_ = response.header().revision() + 1;
  return true;
}

Result<Watcher::Received> Watcher::receive(const Until& until, WatchResponse& response) {
  const auto [bytes, end] =
      connection_->receive_or_move(until, [&](Client& member) { return can_resume_at(member, until.stop); });
  if (!bytes && !end) return Received::kStopped;
  if (end) {
    RETURN_IF_ERROR(handle_stream_end(*end));
    return Received::kStreamEnded;
  }
  if (!response.ParseFromString(*bytes)) return fail(ErrorCode::kProtocol, kInvalidResponse);
  return Received::kResponse;
}

// If the revision is compacted, leaving would end the watch, whereas the silent server may yet recover.
bool Watcher::can_resume_at(Client& member, const std::stop_token& stop) const {
  if (next_revision_ == 0) return true;
  etcdserverpb::RangeRequest request;
  request.set_key(options_.range.key.empty() ? std::string(1, '\0') : options_.range.key);
  request.set_revision(next_revision_);
  request.set_serializable(true);
  request.set_count_only(true);
  const auto response = member.call(request, {Clock::now() + kCompactionCheckTimeout, stop});
  return response || response.error().code != ErrorCode::kCompacted;
}

Result<void> Watcher::handle_stream_end(const rpc::Status& status) {
  const std::string& endpoint = connection_->endpoint().text;
  connection_->next_endpoint();
  const ErrorClass error_class = classify(status, true, Idempotency::kIdempotent);
  errors_[endpoint] = status.ok() ? "the server ended the watch" : explain(status);
  last_code_ = status.ok() || is_redirect(status) ? ErrorCode::kTemporary : error_class.code;
  // Some servers report an internal error if they were interrupted while they handled the call.
  const bool again = error_class.retry != Retry::kNever || status.ok() || status.code == Code::kInternal ||
                     status.message == "etcdserver: the store cannot be read" ||
                     replace_token(status.message);
  if (!again) return fail(error_class.code, status.message);
  if (was_created_) print_notice("connection to " + endpoint + " lost" + ": " + errors_[endpoint]);
  return {};
}

bool Watcher::replace_token(const std::string& refusal) {
  if (tokens_refused_ == kTokensRefusedMax || !connection_->discard_refused_token(refusal)) return false;
  ++tokens_refused_;
  return true;
}

Result<void> Watcher::check_response(const WatchResponse& response) {
  const std::uint64_t cluster = response.header().cluster_id();
  if (cluster != 0 && std::exchange(cluster_, cluster) != cluster && was_created_) {
    return fail(ErrorCode::kProtocol, kOtherCluster);
  }
  if (response.canceled()) cancellation_ = response;
  if (response.compact_revision() != 0) {
    return fail(ErrorCode::kCompacted,
                "revision " + std::to_string(next_revision_) +
                    " has been compacted; the oldest available revision is " +
                    std::to_string(response.compact_revision()) +
                    (next_revision_ != options_.revision ? "; the events in between are lost" : ""));
  }
  if (response.canceled()) {
    const std::string reason =
        response.cancel_reason().empty() ? "no reason given" : response.cancel_reason();
    return fail(code_of_cancel(reason), "the server cancelled the watch: " + reason);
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
  if (response.watch_id() != kProgressWatchId) return options_.progress;
  if (progress_requests_ == 0) return false;
  --progress_requests_;
  return true;
}

void Watcher::request_progress() {
  ++progress_requests_;
  send_progress_request();
}

void Watcher::send_progress_request() {
  etcdserverpb::WatchRequest message;
  message.mutable_progress_request();
  connection_->send(message.SerializeAsString());
}

Error Watcher::make_failure() const {
  std::string text;
  for (const auto& [endpoint, error] : errors_)
    text.append(text.empty() ? "" : "; ").append(endpoint).append(": ").append(error);
  if (!reached_ && last_code_ == ErrorCode::kUnreachable) {
    return {ErrorCode::kUnreachable, "no endpoint could be reached: " + text, cause_};
  }
  return {last_code_, "the watch failed: " + text, cause_};
}

void Watcher::print_notice(const std::string& text) {
  if (options_.notices != nullptr) *options_.notices << "watch: " << text << std::endl;
}

}  // namespace kv::client
