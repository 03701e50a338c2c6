#include "libkv/client/watch_table.h"

#include <algorithm>

#include "libkv/client/error_class.h"
#include "libkv/client/outline.h"
#include "libraft/base/check.h"

namespace kv::client {
namespace {

using etcdserverpb::WatchResponse;
using enum Watch::State;

/// The watch ID in answers to progress requests.
constexpr std::int64_t kProgressWatchId = -1;
/// What a response takes in a buffer besides its bytes.
constexpr std::size_t kResponseOverheadBytes = 96;
/// A watch that is not read keeps this many of its latest notices.
constexpr std::size_t kNoticesMax = 16;

std::size_t key_bytes_of(const Watch& watch) {
  return watch.options.range.key.size() + watch.options.range.range_end.size();
}

}  // namespace

void WatchTable::add(Watch& watch) {
  RAFT_CHECK(watch.state == kOutside && watch.buffer.empty());
  watch.serial = ++last_serial_;
  watch.state = kPaused;
  watch.tokens_refused = 0;
  watches_[watch.serial] = &watch;
  if (watches_.size() == 2) pause_if_full(*watches_.begin()->second);
  place(watch, watch.resume);
}

void WatchTable::remove(Watch& watch) {
  if (watch.state == kOutside) return;
  withdraw(watch);
  watch.state = kOutside;
  watches_.erase(watch.serial);
  buffer_bytes_ -= watch.buffer_bytes;
  if (watches_.empty()) stream_size_max_ = limits_.watches;
  close_unused();
}

std::optional<Watch::Response> WatchTable::take(Watch& watch) {
  if (watch.buffer.empty()) {
    watch.next_revision = watch.resume;
    return std::nullopt;
  }
  Watch::Response response = std::move(watch.buffer.front());
  watch.buffer.pop_front();
  const std::size_t bytes = response.bytes.size() + kResponseOverheadBytes;
  watch.buffer_bytes -= bytes;
  if (watch.state != kOutside) buffer_bytes_ -= bytes;
  watch.next_revision = response.next;
  if (watch.state == kPaused && watch.buffer_bytes <= watch.continues_at) place(watch, watch.resume);
  return response;
}

void WatchTable::place(Watch& watch, std::int64_t start) {
  RAFT_CHECK(watch.state == kPaused);
  Stream* const stream = current_ ? &streams_.at(*current_) : nullptr;
  if (stream == nullptr || stream->size >= stream_size_max_ || stream->key_bytes >= limits_.key_bytes) {
    watch.state = kWaiting;
    waiting_.insert(watch.serial);
    return;
  }
  watch.state = kRequested;
  watch.was_requested = true;
  watch.stream = *current_;
  watch.start = start;
  stream->requested.push_back(watch.serial);
  ++stream->size;
  stream->key_bytes += key_bytes_of(watch);
  etcdserverpb::WatchRequest message;
  auto& request = *message.mutable_create_request();
  request.set_key(watch.options.range.key);
  request.set_range_end(watch.options.range.range_end);
  request.set_start_revision(start);
  request.set_prev_kv(watch.options.prev_kv);
  request.set_progress_notify(true);
  for (const auto filter : watch.options.filters) request.add_filters(filter);
  effects_.requests.emplace_back(watch.stream, message.SerializeAsString());
}

void WatchTable::withdraw(Watch& watch) {
  const Watch::State before = std::exchange(watch.state, kPaused);
  if (before == kWaiting) waiting_.erase(watch.serial);
  if (before != kRequested && before != kActive) return;
  Stream& stream = streams_.at(watch.stream);
  --stream.size;
  stream.key_bytes -= key_bytes_of(watch);
  if (before == kRequested) return;  // confirm() cancels it
  stream.active.erase(watch.id);
  send_cancel(watch.stream, watch.id);
}

void WatchTable::fail(Watch& watch, Error error) {
  remove(watch);
  watch.error = std::move(error);
  effects_.changed.push_back(&watch);
}

void WatchTable::open_stream(StreamId id, StreamInfo info) {
  RAFT_CHECK(streams_.emplace(id, Stream{.info = std::move(info)}).second);
  current_ = id;
  for (const std::uint64_t serial : std::exchange(waiting_, {})) {
    Watch& watch = *watches_.at(serial);
    watch.state = kPaused;
    place(watch, watch.resume);
  }
  close_unused();
}

void WatchTable::trust(StreamId id) {
  if (is_open(id)) streams_.at(id).is_trusted = true;
}

std::vector<Watch*> WatchTable::close(StreamId id) {
  const auto node = streams_.extract(id);
  if (current_ == id) current_.reset();
  std::vector<Watch*> watches;
  for (const auto& [watch_id, watch] : node.mapped().active) watches.push_back(watch);
  for (const std::uint64_t serial : node.mapped().requested) {
    if (const auto found = watches_.find(serial); found != watches_.end()) watches.push_back(found->second);
  }
  RAFT_CHECK(watches.size() == node.mapped().size);
  for (Watch* watch : watches) watch->state = kPaused;
  return watches;
}

void WatchTable::close_unused() {
  std::erase_if(streams_, [this](const auto& one) { return one.second.size == 0 && current_ != one.first; });
}

void WatchTable::lose_streams(const std::string& notice) {
  stream_size_max_ = limits_.watches;
  current_.reset();
  while (!streams_.empty()) {
    for (Watch* watch : close(streams_.begin()->first)) {
      watch->is_lost = watch->was_created;
      if (watch->is_lost) notify(*watch, notice);
      place(*watch, watch->resume);
    }
  }
}

// The error may belong to one watch alone. kvd ends a stream whose last watch has lost its permission, which
// says nothing about those that were just being requested. And gRPC ends it if a message is too large,
// without telling whose it was. Then the watches are divided between two streams, until that one is alone.
void WatchTable::fail_stream(StreamId id, const Error& error) {
  if (!is_open(id)) return;
  const bool is_explained = error.code == ErrorCode::kNoPermission && streams_.at(id).has_revoked;
  const std::vector<Watch*> watches = close(id);
  const bool divides = error.code == ErrorCode::kLimit && watches.size() > 1;
  stream_size_max_ = divides ? (watches.size() + 1) / 2 : limits_.watches;
  if (divides) current_.reset();
  for (Watch* watch : watches) {
    if (is_explained || divides) {
      place(*watch, watch->resume);
    } else {
      fail(*watch, error);
    }
  }
}

void WatchTable::fail_waiting(const Error& error) {
  for (const std::uint64_t serial : std::set(waiting_)) {
    Watch& watch = *watches_.at(serial);
    if (!watch.was_created || !error.is_temporary()) fail(watch, error);
  }
}

bool WatchTable::is_full(const Watch& watch) const {
  return !watch.buffer.empty() && (watch.buffer_bytes >= watch.options.buffer_bytes ||
                                   (buffer_bytes_ >= limits_.buffer_bytes &&
                                    watch.buffer_bytes >= limits_.buffer_bytes / watches_.size()));
}

bool WatchTable::is_blocked() const {
  if (watches_.size() != 1) return false;
  const Watch& only = *watches_.begin()->second;
  return only.state == kActive && is_full(only);
}

void WatchTable::pause_if_full(Watch& watch) {
  if (watch.state != kActive || watches_.size() == 1 || !is_full(watch)) return;
  withdraw(watch);
  watch.continues_at = watch.buffer_bytes / 2;
}

void WatchTable::advance(Watch& watch, std::int64_t next, std::string bytes) {
  RAFT_CHECK(watch.state == kActive && next >= watch.resume);
  const std::int64_t first = std::exchange(watch.resume, next);
  if (bytes.empty()) return;
  watch.buffer_bytes += bytes.size() + kResponseOverheadBytes;
  buffer_bytes_ += bytes.size() + kResponseOverheadBytes;
  if (watch.buffer.empty()) effects_.changed.push_back(&watch);
  watch.buffer.push_back({std::move(bytes), first, next});
  pause_if_full(watch);
}

void WatchTable::receive(StreamId id, std::string bytes) {
  if (!is_open(id)) return;
  Stream& stream = streams_.at(id);
  WatchResponse response;
  if (!parse_outline(bytes, WatchResponse::kEventsFieldNumber, response))
    return fail_stream(id, {ErrorCode::kProtocol, kInvalidResponse});
  const std::int64_t revision = response.header().revision();
  stream.revision = std::max(stream.revision, revision);
  if (response.watch_id() == kProgressWatchId && !response.created() && !response.canceled())
    return answer_progress(id, revision, bytes);
  if (response.created() || !stream.has_answered) return confirm(id, response);
  if (response.canceled() && !response.cancel_reason().empty()) stream.has_revoked = true;
  const auto found = stream.active.find(response.watch_id());
  if (found == stream.active.end()) return;
  Watch& watch = *found->second;
  if (response.canceled() && retry_with_new_token(watch, response)) return;
  if (response.canceled() || response.compact_revision() != 0) return fail_canceled(watch, response);
  if (!response.events().empty()) {
    const std::int64_t last = response.events(0).kv().mod_revision();
    if (last >= watch.resume) advance(watch, last + 1, std::move(bytes));
  } else if (revision > 0 && revision + 1 >= watch.resume) {
    advance(watch, revision + 1, watch.options.progress ? std::move(bytes) : std::string());
  }
}

void WatchTable::confirm(StreamId id, const WatchResponse& response) {
  Stream& stream = streams_.at(id);
  const bool is_refusal = response.canceled() || response.compact_revision() != 0;
  const bool is_valid = is_refusal || (response.created() && !stream.active.contains(response.watch_id()));
  if (stream.requested.empty() || !is_valid) return fail_stream(id, {ErrorCode::kProtocol, kInvalidResponse});
  stream.has_answered = true;
  stream.has_accepted = stream.has_accepted || !is_refusal;
  const auto found = watches_.find(stream.requested.front());
  stream.requested.pop_front();
  if (found == watches_.end()) {
    if (!is_refusal) send_cancel(id, response.watch_id());
    return;
  }
  Watch& watch = *found->second;
  RAFT_CHECK(watch.state == kRequested && watch.stream == id);
  if (is_refusal && retry_with_new_token(watch, response)) return;
  if (!is_refusal) {
    watch.state = kActive;
    watch.id = response.watch_id();
    stream.active[watch.id] = &watch;
  }
  const std::uint64_t cluster = response.header().cluster_id();
  if (watch.was_created && cluster != 0 && cluster != watch.cluster)
    return fail(watch, {.code = ErrorCode::kProtocol,
                        .text = "the endpoints belong to different clusters, so the watch cannot continue",
                        .reason = Reason::kOtherCluster});
  if (is_refusal) return fail_canceled(watch, response);
  watch.cluster = cluster;
  watch.tokens_refused = 0;
  watch.created_at = response.header().revision();
  watch.stale_answers = stream.unanswered;
  if (watch.resume == 0) watch.next_revision = watch.resume = watch.created_at + 1;
  if (watch.start == 0 && watch.created_at >= watch.resume) {  // see ask_again(): it was not ahead after all
    withdraw(watch);
    return place(watch, watch.resume);
  }
  if (!std::exchange(watch.was_created, true)) effects_.changed.push_back(&watch);
  if (std::exchange(watch.is_lost, false))
    notify(watch, "continuing at " + stream.info.endpoint + " from revision " + std::to_string(watch.resume));
  if (watch.progress_requests > 0) ask(id);
  pause_if_full(watch);
}

bool WatchTable::retry_with_new_token(Watch& watch, const WatchResponse& response) {
  const StreamInfo& info = streams_.at(watch.stream).info;
  if (!info.can_replace_token || watch.tokens_refused >= kTokensRefusedMax ||
      !is_refused_token(response.cancel_reason(), info.token))
    return false;
  ++watch.tokens_refused;
  effects_.refused_token = info.token;
  if (current_ == watch.stream) current_.reset();
  withdraw(watch);
  place(watch, watch.resume);
  close_unused();
  return true;
}

void WatchTable::fail_canceled(Watch& watch, const WatchResponse& response) {
  if (response.canceled()) watch.cancellation = response;
  const std::string reason = response.cancel_reason().empty() ? "no reason given" : response.cancel_reason();
  const ErrorCode code = code_of_cancel(reason);
  // kvd also sets compact_revision if a watch has lost its permission (ETCD_API.md#how-a-watch-ends).
  if (response.compact_revision() == 0 || code == ErrorCode::kNoPermission)
    return fail(
        watch,
        {.code = code, .text = "the server cancelled the watch: " + reason, .reason = reason_of(reason)});
  fail(watch, {ErrorCode::kCompacted,
               "revision " + std::to_string(watch.resume) +
                   " has been compacted; the oldest available revision is " +
                   std::to_string(response.compact_revision()) +
                   (watch.resume != watch.options.revision ? "; the events in between are lost" : "")});
}

// The answer speaks for all watches of the stream, but that of etcd cannot be taken at its word. Older
// versions send it ahead of their events, so it only counts for the watches that have asked. And the
// confirmation of a new watch can overtake an answer that was made without that watch, which would then skip
// its history. Such an answer has no later revision than the confirmation, and belongs to a request that was
// unanswered then.
void WatchTable::answer_progress(StreamId id, std::int64_t revision, const std::string& bytes) {
  Stream& stream = streams_.at(id);
  stream.awaits_answer = false;
  if (stream.unanswered > 0) --stream.unanswered;
  bool asks_again = false;
  for (auto next = stream.active.begin(); next != stream.active.end();) {
    Watch& watch = *(next++)->second;  // a pause removes it
    const bool may_be_stale =
        watch.stale_answers > 0 && revision <= watch.created_at && revision >= watch.resume;
    if (watch.stale_answers > 0) --watch.stale_answers;
    const bool has_asked = watch.progress_requests > 0;
    if (revision == 0 || revision + 1 < watch.resume) continue;
    if (!stream.is_trusted && (!has_asked || may_be_stale)) {
      asks_again = asks_again || has_asked;
      continue;
    }
    if (has_asked) --watch.progress_requests;
    advance(watch, revision + 1, has_asked ? bytes : std::string());
  }
  if (asks_again) ask(id);
}

void WatchTable::request_progress(Watch& watch) {
  ++watch.progress_requests;
  if (watch.state == kActive) ask(watch.stream);
}

std::chrono::milliseconds WatchTable::ask_for_revisions() {
  for (const auto& [id, stream] : streams_) {
    if (stream.is_trusted && !stream.active.empty() && !is_blocked()) ask_again(id);
  }
  std::chrono::milliseconds interval = std::chrono::hours(1);
  for (const auto& [serial, watch] : watches_)
    interval = std::min(interval, watch->options.progress_interval);
  return interval;
}

bool WatchTable::repeat_progress_requests() {
  const auto has_asked = [](const auto& one) { return one.second->progress_requests > 0; };
  for (const auto& [id, stream] : streams_) {
    if (!is_blocked() && std::ranges::any_of(stream.active, has_asked)) ask_again(id);
  }
  return std::ranges::any_of(watches_, has_asked);
}

// A server does not answer while the start revision of any watch of the stream is in the future, which may be
// for ever. So such watches are created again from the current revision, and drop their early events here.
void WatchTable::ask_again(StreamId id) {
  Stream& stream = streams_.at(id);
  if (stream.awaits_answer && stream.size > 1) {
    for (auto next = stream.active.begin(); next != stream.active.end();) {
      Watch& watch = *(next++)->second;
      if (watch.start <= stream.revision) continue;
      withdraw(watch);
      place(watch, 0);
    }
  }
  ask(id);
}

void WatchTable::ask(StreamId id) {
  Stream& stream = streams_.at(id);
  ++stream.unanswered;
  stream.awaits_answer = true;
  etcdserverpb::WatchRequest message;
  message.mutable_progress_request();
  effects_.requests.emplace_back(id, message.SerializeAsString());
}

void WatchTable::send_cancel(StreamId id, std::int64_t watch_id) {
  etcdserverpb::WatchRequest message;
  message.mutable_cancel_request()->set_watch_id(watch_id);
  effects_.requests.emplace_back(id, message.SerializeAsString());
}

void WatchTable::notify(Watch& watch, std::string notice) {
  if (watch.options.notices == nullptr) return;
  if (watch.notices.size() == kNoticesMax) watch.notices.erase(watch.notices.begin());
  watch.notices.push_back(std::move(notice));
  effects_.changed.push_back(&watch);
}

const Watch* WatchTable::oldest() const {
  const Watch* found = nullptr;
  for (const auto& [serial, watch] : watches_) {
    if (watch->state == kActive && (found == nullptr || watch->resume < found->resume)) found = watch;
  }
  return found;
}

}  // namespace kv::client
