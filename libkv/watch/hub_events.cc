// How the hub sends events: when they are applied, from memory, and from disk.
#include <algorithm>
#include <utility>

#include "libkv/watch/hub.h"
#include "libraft/base/check.h"

namespace kv {
namespace {

/// Lets responses refer to the encoded events, so that they need no copy of them.
std::shared_ptr<const RevisionEvents> share(RevisionEvents part) {
  auto shared = std::make_shared<const RevisionEvents>(std::move(part));
  for (const Event& event : shared->events) {
    const std::shared_ptr<const std::string> encoded(shared, &event.encoded);
    event.copies = {event.plain_bytes == encoded->size() ? encoded : nullptr, encoded};
  }
  return shared;
}

/// Keeps the memory of only a few events, because a revision or a slice of history may contain very many.
void clear_matched(Watcher& watcher) {
  constexpr std::size_t kKeptMax = 16;
  watcher.matched.clear();
  if (watcher.matched.capacity() > kKeptMax) std::vector<const Event*>().swap(watcher.matched);
}

/// Keeps the matched events up to the revision that reaches `bytes_max`. Returns the revision up to which
/// they are complete, which is `last` if all are kept.
std::int64_t shorten_matched(Watcher& watcher, std::size_t bytes_max, std::int64_t last) {
  std::vector<const Event*>& events = watcher.matched;
  for (std::size_t kept = 1, bytes = 0; kept < events.size(); ++kept) {
    bytes += events[kept - 1]->message(watcher.request.prev_kv).size();
    const std::int64_t next = events[kept]->revision.main;
    if (bytes < bytes_max || next == events[kept - 1]->revision.main) continue;
    events.resize(kept);
    return next - 1;
  }
  return last;
}

}  // namespace

void Hub::applied(AppliedChanges batch) {
  RAFT_CHECK(batch.revision >= current_);
  if (batch.revision == current_) return;
  if (batch.collected.how == Collect::kNothing) return skip_to(batch.revision);
  const bool with_previous = batch.collected.how == Collect::kWithPrevious;
  for (RevisionEvents& revision : to_events(std::move(batch.collected.changes))) {
    add_revision(std::move(revision), with_previous);
  }
  RAFT_CHECK(current_ == batch.revision);
}

/// If the new state is older than the previous one, watchers do not receive any event twice, because each of
/// them knows its next revision.
void Hub::installed(std::int64_t revision, std::int64_t compacted) {
  skip_to(revision);
  history_.clear();
  large_.reset();
  reading_replaced_ = reading_.has_value();
  restart_readers();
  compacted_ = std::max(compacted_, compacted);
  lose_compacted_history();
}

/// Makes all synced watchers unsynced. They still need the revisions in between, which are not in memory.
void Hub::skip_to(std::int64_t revision) {
  const WatcherList synced = groups_.at(WatcherState::kSynced);
  for (Watcher* watcher : synced) make_unsynced(*watcher, std::max(watcher->next, current_ + 1));
  current_ = revision;
  recent_.restart(revision + 1);
}

/// Makes all watchers unsynced that wait for a read, because the history that they need may have become
/// available in memory.
void Hub::restart_readers() {
  const WatcherList waiting = groups_.at(WatcherState::kReadingDisk);
  for (Watcher* watcher : waiting) groups_.move(*watcher, WatcherState::kUnsynced);
}

void Hub::make_unsynced(Watcher& watcher, std::int64_t next) {
  watcher.next = next;
  groups_.move(watcher, watcher.stream->full ? WatcherState::kBlocked : WatcherState::kUnsynced);
}

void Hub::add_revision(RevisionEvents added, bool with_previous) {
  const RevisionEvents& revision = recent_.push(std::move(added), with_previous);
  RAFT_CHECK(revision.revision == current_ + 1);
  current_ = revision.revision;
  counts_.encoded += revision.events.size();
  match_synced(revision);
  for (Watcher* watcher : matched_watchers_) {
    if ((watcher->request.prev_kv && !with_previous) || !has_room(*watcher->stream)) {
      make_unsynced(*watcher, current_);
    } else {
      send_events(*watcher, current_);
    }
    clear_matched(*watcher);
  }
  matched_watchers_.clear();
  recent_.trim();
}

void Hub::match_synced(const RevisionEvents& revision) {
  for (const Event& event : revision.events) {
    groups_.synced().visit(event.key, [&](Watcher& watcher) {
      if (revision.revision < watcher.next || !watcher.wants(event)) return;
      if (watcher.matched.empty()) matched_watchers_.push_back(&watcher);
      watcher.matched.push_back(&event);
    });
  }
}

void Hub::send_events(Watcher& watcher, std::int64_t revision) {
  watcher.sent_events = true;
  watcher.told = watcher.matched.back()->revision.main;
  counts_.events += watcher.matched.size();
  watcher.stream->sink->events({.watch_id = watcher.request.watch_id,
                                .revision = revision,
                                .request = &watcher.request,
                                .events = watcher.matched});
}

bool Hub::sync_watchers() {
  const WatcherList& unsynced = groups_.at(WatcherState::kUnsynced);
  if (unsynced.empty()) return false;
  Watcher& watcher = *unsynced.front();
  const bool can_send = has_room(*watcher.stream);
  if (can_send && watcher.backlog) {
    send_backlog(watcher);
  } else if (!can_send && !watcher.is_overtaken()) {
    groups_.move(watcher, WatcherState::kBlocked);
  } else if (watcher.next > current_) {
    groups_.move(watcher, WatcherState::kSynced);
  } else if (recent_.covers(watcher.next, watcher.request.prev_kv)) {
    serve_from_memory(watcher);
  } else if (watcher.next < compacted_ && !watcher.is_overtaken()) {
    cancel_compacted(watcher);
  } else if (const HistorySlice* const known = history_.find(watcher.next, watcher.request.prev_kv)) {
    serve_from_history(*known);
  } else {
    groups_.move(watcher, WatcherState::kReadingDisk);
  }
  return true;
}

void Hub::serve_from_memory(const Watcher& first) {
  Slice slice{.revisions = {}, .from = first.next, .to = first.next - 1};
  slice.with_previous = recent_.covers(first.next, true);
  std::size_t bytes = 0;
  while (slice.to < current_ && slice.revisions.size() < options_.limits.slice_revisions_max &&
         bytes < options_.limits.slice_bytes_max) {
    const RevisionEvents& revision = recent_.at(++slice.to);
    slice.revisions.push_back(&revision);
    bytes += revision.bytes;
  }
  serve(slice);
}

void Hub::serve_from_history(const HistorySlice& history) {
  Slice slice{
      .revisions = {}, .from = history.from, .to = history.to, .with_previous = history.with_previous};
  for (const RevisionEvents& revision : history.revisions) slice.revisions.push_back(&revision);
  serve(slice);
}

/// Reads only up to the next revision that is in memory, so that its events are not encoded again.
std::optional<ChangesOp> Hub::take_read() {
  const WatcherList& waiting = groups_.at(WatcherState::kReadingDisk);
  if (reading_) return std::nullopt;
  if (large_) return reading_ = large_->next_read;
  if (waiting.empty()) return std::nullopt;
  const bool previous = watches_with_previous_ > 0;
  const std::int64_t from = next_revision_to_read();
  const std::int64_t in_memory = recent_.first(previous);
  reading_ = ChangesOp{.from = from,
                       .to = std::min(in_memory, history_.next_after(from).value_or(in_memory)) - 1,
                       .previous = previous,
                       .revisions_max = options_.limits.slice_revisions_max,
                       .bytes_max = options_.limits.slice_bytes_max,
                       .part_bytes_max = options_.limits.part_bytes_max};
  return reading_;
}

void Hub::complete_read(HistoryRead read) {
  RAFT_CHECK(reading_);
  const ChangesOp op = *std::exchange(reading_, std::nullopt);
  if (std::exchange(reading_replaced_, false)) return;
  if (read && (large_ || read->next_sub > 0)) return add_part(op, std::move(*read));
  large_.reset();
  if (read) {
    const HistorySlice& slice = history_.add({.from = op.from,
                                              .to = read->next - 1,
                                              .with_previous = op.previous,
                                              .revisions = to_events(std::move(read->changes))});
    for (const RevisionEvents& revision : slice.revisions) counts_.encoded += revision.events.size();
    serve_from_history(slice);
    return history_.trim();
  }
  if (read.error().storage_error) {
    const WatcherList& waiting = groups_.at(WatcherState::kReadingDisk);
    while (!waiting.empty()) end(waiting.front()->stream->id, WatchEnd::kStorageError);
    return;
  }
  // The revisions have been compacted during the read, or the state has been replaced. The notification of
  // that follows.
  restart_readers();
}

void Hub::add_part(const ChangesOp& op, ChangesResult read) {
  if (!large_) {
    large_ = {.next_read = op,
              .slice = {.revisions = {}, .from = op.from, .to = op.from, .with_previous = op.previous}};
    ++large_reads_;
    for (Watcher* watcher : unsynced_watchers_in(large_->slice)) {
      watcher->large_read = large_reads_;
      watcher->large_read_bytes = 0;
    }
    large_->slice.large_read = large_reads_;
    large_->next_read.to = op.from;
  }
  RevisionEvents kept{.revision = op.from, .events = {}};
  for (RevisionEvents& part : to_events(std::move(read.changes))) {
    counts_.encoded += part.events.size();
    for (Event& event : part.events) {
      std::size_t needed = 0;
      groups_.unsynced().visit(event.key, [&](Watcher& watcher) {
        if (watcher.large_read != large_reads_ || !watcher.wants(event)) return;
        watcher.large_read_bytes += Backlog::bytes_of(event, watcher.request.prev_kv);
        needed = std::max(needed, event.message(watcher.request.prev_kv).size());
      });
      if (needed == 0) continue;
      event.encoded.resize(needed);
      event.encoded.shrink_to_fit();
      kept.events.push_back(std::move(event));
    }
  }
  kept.events.shrink_to_fit();
  large_->slice.revisions.push_back(large_->parts.emplace_back(share(std::move(kept))).get());
  large_->next_read.from_sub = read.next_sub;
  limit_large_read();
  if (read.next_sub == 0) serve(std::exchange(large_, std::nullopt)->slice);
}

bool Hub::Slice::serves(const Watcher& watcher) const {
  return from <= watcher.next && watcher.next <= to && (with_previous || !watcher.request.prev_kv) &&
         (large_read == 0 || large_read == watcher.large_read);
}

std::vector<Watcher*> Hub::unsynced_watchers_in(const Slice& slice) const {
  std::vector<Watcher*> found;
  for (const WatcherState state : {WatcherState::kUnsynced, WatcherState::kReadingDisk}) {
    for (Watcher* watcher : groups_.at(state)) {
      if (slice.serves(*watcher)) found.push_back(watcher);
    }
  }
  return found;
}

void Hub::serve(const Slice& slice) {
  for (const RevisionEvents* revision : slice.revisions) {
    for (const Event& event : revision->events) {
      groups_.unsynced().visit(event.key, [&](Watcher& watcher) {
        if (slice.serves(watcher) && revision->revision >= watcher.next && watcher.wants(event))
          watcher.matched.push_back(&event);
      });
    }
  }
  Backlog::Copies copies;
  for (Watcher* watcher : unsynced_watchers_in(slice)) serve_one(*watcher, slice, copies);
  copies.clear();
  limit_backlogs();
}

void Hub::serve_one(Watcher& watcher, const Slice& slice, Backlog::Copies& copies) {
  if (!watcher.matched.empty() && (watcher.backlog || !has_room(*watcher.stream))) {
    watcher.next = watcher.matched.front()->revision.main;
    const bool must_keep = watcher.is_overtaken();
    const bool is_kept = must_keep && keep_matched(watcher, copies);
    clear_matched(watcher);
    if (!must_keep) return make_unsynced(watcher, watcher.next);
    if (!is_kept) return drop_backlog(watcher);
  }
  const bool is_short = watcher.stream->sink->is_memory_short();
  const std::int64_t to =
      is_short ? shorten_matched(watcher, options_.limits.short_bytes_max, slice.to) : slice.to;
  if (!watcher.matched.empty()) send_events(watcher, to);
  clear_matched(watcher);
  watcher.next = to + 1;
  const bool is_synced = watcher.next > current_ && !watcher.backlog;
  groups_.move(watcher, is_synced ? WatcherState::kSynced : WatcherState::kUnsynced);
}

}  // namespace kv
