// A watcher and its stream, as the hub stores them.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <vector>

#include "libkv/mvcc/key_range.h"
#include "libkv/watch/watches.h"

namespace kv {

struct HubStream;
struct Watcher;

/// The state of a watcher.
enum class WatcherState : std::uint8_t {
  kSynced,       ///< receives each revision when it is applied
  kUnsynced,     ///< needs older revisions first
  kReadingDisk,  ///< waits for revisions to be read from disk
  kBlocked       ///< waits until the queue of its stream has room
};
inline constexpr std::size_t kWatcherStates = 4;

using WatcherList = std::list<Watcher*>;

struct Watcher {
  Watcher(HubStream& of, WatchRequest what)
      : stream(&of), request(std::move(what)), range(key_range(request.key, request.range_end)) {}
  Watcher(const Watcher&) = delete;
  Watcher& operator=(const Watcher&) = delete;

  [[nodiscard]] bool wants(const Event& event) const {
    return event.deleted ? !request.no_deletes : !request.no_puts;
  }

  HubStream* const stream;
  const WatchRequest request;
  const KeyRange range;  // refers to `request`
  // The watcher receives no events before this revision. If it is not synced, this is the next revision that
  // it needs.
  std::int64_t next = 0;
  bool sent_events = false;  // whether events were sent since the last periodic progress notification
  std::vector<const Event*> matched;  // events that are about to be sent; empty otherwise
  std::uint64_t large_read = 0;       // the last read of a large revision that has kept its events

  // Used by WatcherGroups and WatchIndex.
  WatcherState state = WatcherState::kSynced;
  WatcherList::iterator position;
  std::size_t slot = 0;
};

struct HubStream {
  std::uint64_t id = 0;
  std::shared_ptr<WatchSink> sink;  // shared with its owner, and with calls that are in progress there
  WatchStreamOptions options;
  std::map<std::int64_t, std::unique_ptr<Watcher>> watchers;
  std::int64_t next_watch_id = 0;
  std::size_t key_bytes = 0;  // total size of the keys of its watchers
  bool full = false;          // the queue was full, and has not been half emptied since
  std::chrono::steady_clock::time_point
      progress_at{};  // time of the next periodic progress notification; zero: not set yet
  std::chrono::steady_clock::duration progress_pause{};
};

}  // namespace kv
