#include "libkv/watch/hub.h"

#include <algorithm>
#include <utility>

#include "libraft/base/check.h"

namespace kv {
namespace {

/// How often the queue of a full stream is checked.
constexpr std::chrono::milliseconds kFullPause{5};
/// Limits for the time between two ticks. It determines how precise the progress notifications and the
/// detection of a missing leader are.
constexpr std::chrono::milliseconds kPauseMin{10};
constexpr std::chrono::milliseconds kPauseMax{250};

std::optional<WatchRefusal> check_request(const WatchRequest& request) {
  const KeyRange range = key_range(request.key, request.range_end);
  if (range.kind == KeyRange::Kind::kBetween && range.begin >= range.end) return WatchRefusal::kEmptyRange;
  if (request.start_revision < 0) return WatchRefusal::kBadRevision;
  return std::nullopt;
}

}  // namespace

Hub::Hub(const HubOptions& options, std::int64_t revision, std::int64_t compacted)
    : options_(options),
      random_(options.seed),
      current_(revision),
      compacted_(compacted),
      recent_(options.limits.recent_bytes_max),
      history_(options.limits.history_bytes_max),
      groups_(random_.next()) {
  recent_.restart(revision + 1);
}

void Hub::open(StreamId id, std::shared_ptr<WatchSink> sink, const WatchStreamOptions& options) {
  HubStream stream{.id = id, .sink = std::move(sink), .options = options};
  const Clock::duration interval = options_.progress_interval;
  const auto tenth = static_cast<std::uint64_t>(interval.count() / 10 + 1);
  stream.progress_pause = interval + Clock::duration(random_.below(tenth));
  RAFT_CHECK(streams_.emplace(id, std::move(stream)).second);
}

HubStream* Hub::find(StreamId id) {
  const auto found = streams_.find(id);
  return found == streams_.end() ? nullptr : &found->second;
}

void Hub::create(StreamId id, WatchRequest request) {
  HubStream* const stream = find(id);
  if (stream == nullptr) return;
  if (request.key.empty()) request.key.assign(1, '\0');
  if (auto reason = stream->sink->refusal(request)) return refuse(id, std::move(*reason));
  const std::size_t key_bytes = request.key.size() + request.range_end.size();
  std::optional<WatchRefusal> refused = check_request(request);
  if (!refused && (stream->watchers.size() >= options_.limits.watches_per_stream_max ||
                   stream->key_bytes + key_bytes > options_.limits.key_bytes_per_stream_max)) {
    refused = WatchRefusal::kTooManyWatches;
  }
  std::int64_t& watch_id = request.watch_id;
  if (!refused && watch_id != 0 && stream->watchers.contains(watch_id)) refused = WatchRefusal::kDuplicateId;
  if (refused) {
    return stream->sink->created({.watch_id = kNoWatchId, .revision = current_, .refused = refused});
  }
  if (watch_id == 0) {
    while (stream->watchers.contains(stream->next_watch_id)) ++stream->next_watch_id;
    watch_id = stream->next_watch_id++;
  }
  auto watcher = std::make_unique<Watcher>(*stream, std::move(request));
  Watcher& added = *watcher;
  stream->watchers.emplace(added.request.watch_id, std::move(watcher));
  stream->key_bytes += key_bytes;
  start(added);
}

void Hub::refuse(StreamId id, std::string reason) {
  const HubStream* const stream = find(id);
  if (stream == nullptr) return;
  stream->sink->created({.watch_id = kNoWatchId,
                         .revision = current_,
                         .refused = WatchRefusal::kNotAllowed,
                         .reason = std::move(reason)});
}

void Hub::start(Watcher& watcher) {
  if (watcher.request.prev_kv) ++watches_with_previous_;
  const std::int64_t wanted = watcher.request.start_revision;
  watcher.next = wanted == 0 ? current_ + 1 : wanted;
  groups_.add(watcher, watcher.next > current_ ? WatcherState::kSynced : WatcherState::kUnsynced);
  ++counts_.watches;
  watcher.stream->sink->created(
      {.watch_id = watcher.request.watch_id, .revision = current_, .refused = std::nullopt});
  if (watcher.state != WatcherState::kSynced && watcher.next < compacted_) cancel_compacted(watcher);
}

void Hub::remove(Watcher& watcher) {
  HubStream& stream = *watcher.stream;
  if (watcher.request.prev_kv) --watches_with_previous_;
  stream.key_bytes -= watcher.request.key.size() + watcher.request.range_end.size();
  groups_.remove(watcher);
  --counts_.watches;
  stream.watchers.erase(watcher.request.watch_id);
}

void Hub::cancel(StreamId id, std::int64_t watch_id) {
  HubStream* const stream = find(id);
  if (stream == nullptr) return;
  const auto found = stream->watchers.find(watch_id);
  if (found == stream->watchers.end()) return;
  remove(*found->second);
  stream->sink->canceled({.watch_id = watch_id, .revision = current_, .compacted = 0});
}

void Hub::check_permissions() {
  for (const auto& [id, stream] : streams_) {
    for (auto next = stream.watchers.begin(); next != stream.watchers.end();) {
      Watcher& watcher = *(next++)->second;
      auto reason = stream.sink->refusal(watcher.request);
      if (!reason) continue;
      const std::int64_t watch_id = watcher.request.watch_id;
      const std::int64_t sent = watcher.state == WatcherState::kSynced
                                    ? current_
                                    : std::clamp<std::int64_t>(watcher.next - 1, 1, current_);
      remove(watcher);
      stream.sink->canceled(
          {.watch_id = watch_id, .revision = sent, .compacted = 0, .reason = std::move(*reason)});
    }
  }
}

void Hub::cancel_compacted(Watcher& watcher) {
  const std::shared_ptr<WatchSink> sink = watcher.stream->sink;
  const std::int64_t watch_id = watcher.request.watch_id;
  remove(watcher);
  sink->canceled({.watch_id = watch_id, .revision = 0, .compacted = compacted_});
}

void Hub::close(StreamId id) {
  HubStream* const stream = find(id);
  if (stream == nullptr) return;
  while (!stream->watchers.empty()) remove(*stream->watchers.begin()->second);
  std::erase(full_streams_, id);
  if (stream->progress_request) std::erase(requesting_streams_, stream);
  streams_.erase(id);
}

void Hub::end(StreamId id, WatchEnd why) {
  const std::shared_ptr<WatchSink> sink = streams_.at(id).sink;
  close(id);
  sink->ended(why);
}

void Hub::stop(WatchEnd why) {
  while (!streams_.empty()) end(streams_.begin()->first, why);
}

std::size_t Hub::stream_bytes_max(const HubStream& stream) const {
  const WatchLimits& limits = options_.limits;
  const std::size_t share = limits.streams_bytes_max / std::max<std::size_t>(1, streams_.size());
  const std::size_t usual = std::clamp(share, limits.stream_bytes_min, limits.stream_bytes_max);
  return stream.sink->is_memory_short() ? std::min(usual, limits.short_bytes_max) : usual;
}

bool Hub::has_room(HubStream& stream) {
  if (stream.full) return false;
  if (stream.sink->queued_bytes() < stream_bytes_max(stream)) return true;
  stream.full = true;
  full_streams_.push_back(stream.id);
  return false;
}

void Hub::unblock_drained_streams() {
  std::erase_if(full_streams_, [this](StreamId id) {
    HubStream& stream = streams_.at(id);
    if (stream.sink->queued_bytes() > stream_bytes_max(stream) / 2) return false;
    stream.full = false;
    for (const auto& [watch_id, watcher] : stream.watchers) {
      if (watcher->state == WatcherState::kBlocked) groups_.move(*watcher, WatcherState::kUnsynced);
    }
    return true;
  });
}

void Hub::tick(Clock::time_point now, bool has_leader) {
  unblock_drained_streams();
  // One full stream makes ticks frequent, which is no reason to visit all others as often.
  if (full_streams_.empty() || now - streams_visited_at_ >= usual_pause()) {
    streams_visited_at_ = now;
    for (auto& [id, stream] : streams_) tick_progress(stream, now);
  }
  // A longer break means that there were no streams, or that the process was paused.
  const auto passed =
      std::min<Clock::duration>(now - std::exchange(leader_checked_at_, now), options_.election_timeout);
  leaderless_for_ = has_leader ? Clock::duration() : leaderless_for_ + passed;
  if (leaderless_for_ < kLeaderlessTimeouts * options_.election_timeout) return;
  leaderless_for_ = {};
  for (auto next = streams_.begin(); next != streams_.end();) {
    const HubStream& stream = (next++)->second;
    if (stream.options.needs_leader) end(stream.id, WatchEnd::kNoLeader);
  }
}

std::optional<Hub::Clock::duration> Hub::time_to_next_tick() const {
  if (!full_streams_.empty()) return kFullPause;
  if (streams_.empty()) return std::nullopt;
  return usual_pause();
}

Hub::Clock::duration Hub::usual_pause() const {
  const auto shortest = std::min(options_.progress_interval, options_.election_timeout);
  return std::clamp<std::chrono::milliseconds>(shortest / 20, kPauseMin, kPauseMax);
}

Collect Hub::demand() const {
  if (counts_.watches == 0) return Collect::kNothing;
  return watches_with_previous_ > 0 ? Collect::kWithPrevious : Collect::kChanges;
}

WatchCounts Hub::counts() const {
  WatchCounts counts = counts_;
  counts.streams = streams_.size();
  counts.behind = counts.watches - groups_.at(WatcherState::kSynced).size();
  return counts;
}

}  // namespace kv
