// The watchers of the hub, grouped by their state and found by key.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "libkv/mvcc/key_range.h"
#include "libkv/watch/backlog.h"
#include "libkv/watch/watches.h"
#include "libraft/base/random.h"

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
  [[nodiscard]] bool is_overtaken() const { return next <= overtaken_to; }

  HubStream* const stream;
  const WatchRequest request;
  const KeyRange range;  // refers to `request`
  // The watcher receives no events before this revision. If it is not synced, this is the next revision that
  // it needs.
  std::int64_t next = 0;
  bool sent_events = false;  // whether events were sent since the last periodic progress notification
  std::int64_t told = 0;     // the revision of its last event or progress notification
  std::vector<const Event*> matched;  // events that are about to be sent; empty otherwise
  std::uint64_t large_read = 0;       // the last read of a large revision that has kept its events
  std::size_t large_read_bytes = 0;   // their size
  std::int64_t overtaken_to = 0;      // the events up to this revision cannot wait on disk
  std::unique_ptr<Backlog> backlog;   // events before `next` that are not sent yet; null if there are none

  // Used by WatcherGroups and WatchIndex.
  WatcherState state = WatcherState::kSynced;
  WatcherList::iterator position;
  std::size_t slot = 0;
};

/// The last request of a stream for a progress notification, while more may follow it (hub_progress.cc).
struct ProgressRequest {
  bool is_answered = false;
  std::optional<std::chrono::steady_clock::time_point> until = {};  // set once it is answered
  std::chrono::steady_clock::time_point paused_until = {};
  std::int64_t reported = 0;       // the stream needs no notification of this revision
  std::int64_t awaited_watch = 0;  // until it is answered, one that is not up to date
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
  std::optional<ProgressRequest> progress_request = {};
};

/// Finds the watchers of a single key with a hash table, and those of a range with an interval tree.
/// Does not own the watchers. Each one must be added and removed once. A lookup takes O(log n) for n ranges,
/// and the time to visit the result. Watchers of the same range share a node.
class WatchIndex {
 public:
  /// `seed` makes the shape of the tree random, so that no choice of ranges can make it deep.
  explicit WatchIndex(std::uint64_t seed) : random_(seed) {}

  void add(Watcher& watcher);
  void remove(Watcher& watcher);

  /// Calls visit(Watcher&) for each watcher whose range contains `key`. `visit` must not change the index.
  template <class Visit>
  void visit(std::string_view key, Visit visit) const {
    if (const auto exact = exact_.find(key); exact != exact_.end()) {
      for (Watcher* watcher : exact->second) visit(*watcher);
    }
    visit_ranges(root_.get(), key, visit);
  }

 private:
  using Group = std::vector<Watcher*>;

  /// A node of a treap, which is sorted by begin, then by end. `furthest` is the node with the greatest end
  /// in its subtree.
  struct Node {
    std::string begin;
    std::string end;
    bool unbounded = false;  // the range has no end
    std::uint64_t priority = 0;
    Group watchers;
    std::unique_ptr<Node> left;
    std::unique_ptr<Node> right;
    const Node* furthest = nullptr;

    [[nodiscard]] bool ends_after(std::string_view key) const { return unbounded || key < end; }
  };
  using Link = std::unique_ptr<Node>;

  struct Hash {
    using is_transparent = void;
    std::size_t operator()(std::string_view key) const { return std::hash<std::string_view>()(key); }
  };

  template <class Visit>
  static void visit_ranges(const Node* node, std::string_view key, Visit& visit) {
    if (node == nullptr || !node->furthest->ends_after(key)) return;
    visit_ranges(node->left.get(), key, visit);
    if (key < node->begin) return;
    if (node->ends_after(key)) {
      for (Watcher* watcher : node->watchers) visit(*watcher);
    }
    visit_ranges(node->right.get(), key, visit);
  }

  static void add_to_group(Group& group, Watcher& watcher);
  static void remove_from_group(Group& group, const Watcher& watcher);
  static int compare(const KeyRange& range, const Node& node);
  static void update_furthest(Node& node);
  static void rotate(Link& top, Link Node::* from, Link Node::* to);
  static Link merge(Link left, Link right);
  Group& insert(Link& at, const KeyRange& range);
  static void remove_from_tree(Link& at, const Watcher& watcher);

  raft::Random random_;
  std::unordered_map<std::string, Group, Hash, std::equal_to<>> exact_;
  Link root_;
};

/// Does not own the watchers. Each one is in the list of its state, and in one of three indexes.
class WatcherGroups {
 public:
  explicit WatcherGroups(std::uint64_t seed) : synced_(seed), unsynced_(seed + 1), blocked_(seed + 2) {}

  void add(Watcher& watcher, WatcherState state) {
    watcher.state = state;
    WatcherList& list = list_of(state);
    watcher.position = list.insert(list.end(), &watcher);
    index_of(state).add(watcher);
  }
  /// Moves the watcher to the end of the list of `state`.
  void move(Watcher& watcher, WatcherState state) {
    WatcherList& list = list_of(state);
    list.splice(list.end(), list_of(watcher.state), watcher.position);
    if (&index_of(state) != &index_of(watcher.state)) {
      index_of(watcher.state).remove(watcher);
      index_of(state).add(watcher);
    }
    watcher.state = state;
    if (state == WatcherState::kBlocked) watcher.large_read = 0;  // it misses the next parts
  }
  void remove(Watcher& watcher) {
    index_of(watcher.state).remove(watcher);
    list_of(watcher.state).erase(watcher.position);
  }

  /// Returns the watchers in the order in which they were added to the list.
  [[nodiscard]] const WatcherList& at(WatcherState state) const {
    return lists_[static_cast<std::size_t>(state)];
  }
  [[nodiscard]] const WatchIndex& synced() const { return synced_; }
  /// All watchers that are neither synced nor blocked.
  [[nodiscard]] const WatchIndex& unsynced() const { return unsynced_; }

 private:
  WatcherList& list_of(WatcherState state) { return lists_[static_cast<std::size_t>(state)]; }
  WatchIndex& index_of(WatcherState state) {
    if (state == WatcherState::kBlocked) return blocked_;
    return state == WatcherState::kSynced ? synced_ : unsynced_;
  }

  std::array<WatcherList, kWatcherStates> lists_;
  WatchIndex synced_;
  WatchIndex unsynced_;
  WatchIndex blocked_;  // apart, so that the others catch up without visiting them for each event
};

}  // namespace kv
