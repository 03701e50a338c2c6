// Progress notifications: by interval, on request, and for a short time after a request.
//
// Kubernetes answers a read from its cache once its watch has reached the revision of the store. If the
// watched keys have not changed, only a notification can tell it so, and it requests at most one in 100 ms.
// So after a request, the watches with progress_notify are told of each new revision until the client may
// ask again.
#include <algorithm>
#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "libkv/watch/hub.h"

namespace kv {
namespace {

/// Longer than the pause between two requests of Kubernetes.
constexpr std::chrono::milliseconds kFollowTime{150};

/// Notifications that nobody has requested only use the time that writes leave, because each of them costs
/// the client and this member about as much CPU time as a write. The hub earns credit as time passes, and
/// pays these prices. So it sends at most 1,000 a second, and fewer the more is written.
constexpr std::chrono::microseconds kNotificationPrice{1000};
constexpr std::chrono::microseconds kRevisionPrice{115};
constexpr std::chrono::milliseconds kCreditMax{50};

bool wants_progress(const Watcher& watcher) {
  return watcher.request.progress_notify;
}

template <class Condition>
bool holds_for_all(const HubStream& stream, Condition condition) {
  return std::ranges::all_of(stream.watchers, [&](const auto& one) { return condition(*one.second); });
}

}  // namespace

bool Hub::is_up_to_date(const Watcher& watcher) const {
  return watcher.state == WatcherState::kSynced && watcher.request.start_revision <= current_;
}

void Hub::send_progress(Watcher& watcher) {
  watcher.told = current_;
  watcher.stream->sink->progress(watcher.request.watch_id, current_);
}

void Hub::send_progress(HubStream& stream) {
  for (const auto& [id, watcher] : stream.watchers) watcher->told = current_;
  stream.sink->progress(kNoWatchId, current_);
}

void Hub::tick_progress(HubStream& stream, Clock::time_point now) {
  const bool first = stream.progress_at == Clock::time_point();
  if (!first && now < stream.progress_at) return;
  stream.progress_at = now + stream.progress_pause;
  if (first || !has_room(stream)) return;
  for (const auto& [id, watcher] : stream.watchers) {
    if (!wants_progress(*watcher)) continue;
    const bool quiet = !std::exchange(watcher->sent_events, false);
    if (quiet && is_up_to_date(*watcher)) send_progress(*watcher);
  }
}

void Hub::request_progress(StreamId id) {
  HubStream* const stream = find(id);
  if (stream == nullptr || stream->watchers.empty()) return;
  const bool can_answer = holds_for_all(*stream, [this](const Watcher& one) { return is_up_to_date(one); });
  if (can_answer) send_progress(*stream);
  if (holds_for_all(*stream, std::not_fn(wants_progress))) return;
  if (!stream->progress_request) requesting_streams_.push_back(stream);
  stream->progress_request = {.is_answered = can_answer, .reported = current_};
}

/// Each watch gets its own notification. Go clients before 3.5.8 resume at the revision of a notification
/// instead of after it, so one for the whole stream would repeat the events of that revision.
void Hub::prepare_move(StreamId id) {
  const HubStream* const stream = find(id);
  if (stream == nullptr) return;
  for (const auto& [watch_id, watcher] : stream->watchers) {
    if (is_up_to_date(*watcher) && watcher->told < current_) send_progress(*watcher);
  }
}

/// Answers a request that has arrived while a watcher was behind, once those with progress_notify have caught
/// up. Other watches get nothing, as in etcd.
void Hub::answer_late(HubStream& stream) {
  if (!has_room(stream)) return;
  const auto is_behind = [this](const auto& one) {
    return wants_progress(*one.second) && !is_up_to_date(*one.second);
  };
  // The watcher that was behind last time probably still is, so a stream with many of them costs no more.
  auto behind = stream.watchers.find(stream.progress_request->awaited_watch);
  if (behind == stream.watchers.end() || !is_behind(*behind))
    behind = std::ranges::find_if(stream.watchers, is_behind);
  if (behind != stream.watchers.end()) {
    stream.progress_request->awaited_watch = behind->first;
    return;
  }
  stream.progress_request = {.is_answered = true, .reported = current_};
  if (!stream.watchers.empty() && holds_for_all(stream, wants_progress)) return send_progress(stream);
  for (const auto& [id, watcher] : stream.watchers) {
    if (wants_progress(*watcher)) send_progress(*watcher);
  }
}

/// Returns the number of notifications. If all watches of the stream can have it, one serves them all.
std::size_t Hub::send_new_revision(HubStream& stream) {
  std::vector<Watcher*> uninformed;
  bool is_for_all = true;
  bool is_complete = true;
  for (const auto& [id, watcher] : stream.watchers) {
    const bool is_due = wants_progress(*watcher) && is_up_to_date(*watcher);
    if (is_due && watcher->told < current_) uninformed.push_back(watcher.get());
    is_for_all = is_for_all && is_due;
    is_complete = is_complete && (is_due || !wants_progress(*watcher));
  }
  if (is_complete) stream.progress_request->reported = current_;
  if (is_for_all && uninformed.size() > 1) {
    send_progress(stream);
    return 1;
  }
  for (Watcher* watcher : uninformed) send_progress(*watcher);
  return uninformed.size();
}

void Hub::add_progress_credit(Clock::time_point now) {
  const auto revisions =
      std::clamp<std::int64_t>(current_ - std::exchange(credited_revision_, current_), 0, INT32_MAX);
  const Clock::duration earned = now - std::exchange(credited_at_, now) - (revisions * kRevisionPrice);
  progress_credit_ = std::clamp<Clock::duration>(progress_credit_ + earned, -kCreditMax, kCreditMax);
}

std::optional<Hub::Clock::time_point> Hub::report_progress(Clock::time_point now) {
  add_progress_credit(now);
  std::optional<Clock::time_point> next;
  const auto again_at = [&](Clock::time_point time) { next = std::min(time, next.value_or(time)); };
  std::vector<HubStream*> served;
  std::erase_if(requesting_streams_, [&](HubStream* stream) {
    if (!stream->progress_request->is_answered) answer_late(*stream);
    ProgressRequest& request = *stream->progress_request;
    if (!request.is_answered) return false;
    if (!request.until) request.until = now + kFollowTime;
    if (now > *request.until) {
      stream->progress_request.reset();
      return true;
    }
    if (request.reported == current_) return false;
    // A stream that has not sent all its responses gets only the newest revision, when it has.
    if (progress_credit_ < kNotificationPrice || now < request.paused_until ||
        stream->sink->queued_bytes() > 0) {
      again_at(std::max({request.paused_until, now + kNotificationPrice, now - progress_credit_}));
      return false;
    }
    const std::size_t sent = send_new_revision(*stream);
    if (sent == 0) return false;
    // A stream that needs several notifications for one revision waits for longer, and the others do not.
    progress_credit_ -= kNotificationPrice;
    request.paused_until = now + ((sent - 1) * kNotificationPrice);
    served.push_back(stream);
    return true;
  });
  requesting_streams_.insert(requesting_streams_.end(), served.begin(), served.end());
  return next;
}

}  // namespace kv
