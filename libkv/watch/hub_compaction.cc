// What the hub does with the watchers that a compaction overtakes.
#include <algorithm>
#include <functional>
#include <memory>
#include <vector>

#include "libkv/watch/hub.h"

namespace kv {

void Hub::compacted(std::int64_t revision) {
  compacted_ = std::max(compacted_, revision);
  for (Watcher* watcher : lagging_watchers()) {
    watcher->overtaken_to = revision;
    if (watcher->is_overtaken()) groups_.move(*watcher, WatcherState::kUnsynced);
  }
}

bool Hub::needs_compacted_history() const {
  return std::ranges::any_of(groups_.at(WatcherState::kReadingDisk), &Watcher::is_overtaken) ||
         std::ranges::any_of(groups_.at(WatcherState::kUnsynced), &Watcher::is_overtaken);
}

void Hub::lose_compacted_history() {
  for (Watcher* watcher : lagging_watchers()) {
    watcher->overtaken_to = 0;
    if (watcher->next < compacted_) cancel_compacted(*watcher);
  }
}

std::vector<Watcher*> Hub::lagging_watchers() const {
  std::vector<Watcher*> all;
  for (const WatcherState state :
       {WatcherState::kUnsynced, WatcherState::kReadingDisk, WatcherState::kBlocked}) {
    all.insert(all.end(), groups_.at(state).begin(), groups_.at(state).end());
  }
  return all;
}

/// Overtaken watchers give every other turn to the last of them, so that they share one pass over the
/// history.
std::int64_t Hub::next_revision_to_read() {
  const WatcherList& waiting = groups_.at(WatcherState::kReadingDisk);
  Watcher& first = *waiting.front();
  if (!first.is_overtaken()) return first.next;
  reads_oldest_ = !reads_oldest_;
  return reads_oldest_ ? std::ranges::min(waiting, {}, &Watcher::next)->next : first.next;
}

/// Returns false if that would go far beyond the limit, as a large revision or very many watchers can.
bool Hub::keep_matched(Watcher& watcher, Backlog::Copies& copies) {
  std::size_t bytes = 0;
  for (const Event* event : watcher.matched) bytes += Backlog::bytes_of(*event, watcher.request.prev_kv);
  if (bytes > options_.limits.backlog_bytes_max || backlog_bytes_ / 2 > options_.limits.backlog_bytes_max)
    return false;
  if (!watcher.backlog) watcher.backlog = std::make_unique<Backlog>(backlog_bytes_);
  for (const Event* event : watcher.matched) watcher.backlog->append(*event, watcher.request.prev_kv, copies);
  return true;
}

void Hub::send_backlog(Watcher& watcher) {
  const Backlog::Events events = watcher.backlog->take(stream_bytes_max(*watcher.stream));
  if (watcher.backlog->empty()) watcher.backlog.reset();
  for (const auto& event : events) watcher.matched.push_back(event.get());
  send_events(watcher, events.back()->revision.main);
  watcher.matched = std::vector<const Event*>();
  groups_.move(watcher, WatcherState::kUnsynced);
}

/// Gives up the largest backlogs first, so that a client which has stopped reading harms no other.
void Hub::limit_backlogs() {
  const auto fits = [this] { return backlog_bytes_ <= options_.limits.backlog_bytes_max; };
  if (fits()) return;
  std::vector<Watcher*> watchers = lagging_watchers();
  std::erase_if(watchers, [](const Watcher* watcher) { return !watcher->backlog; });
  std::ranges::stable_sort(watchers, std::greater(),
                           [](const Watcher* one) { return one->backlog->bytes(); });
  for (Watcher* watcher : watchers) {
    if (!fits()) drop_backlog(*watcher);
  }
}

/// Stops collecting a large revision for the watchers that could neither send nor keep it.
void Hub::limit_large_read() {
  for (Watcher* watcher : unsynced_watchers_in(large_->slice)) {
    if (watcher->large_read_bytes <= options_.limits.backlog_bytes_max || !watcher->is_overtaken()) continue;
    if (has_room(*watcher->stream)) continue;
    watcher->large_read = 0;
    drop_backlog(*watcher);
  }
}

void Hub::drop_backlog(Watcher& watcher) {
  const std::int64_t next = watcher.backlog ? watcher.backlog->first_revision() : watcher.next;
  if (next < compacted_) return cancel_compacted(watcher);
  watcher.backlog.reset();
  watcher.overtaken_to = 0;
  make_unsynced(watcher, next);
}

}  // namespace kv
