// Decides which stream carries each watch of a client, and which responses the watch gets. It has no thread,
// clock or connection; watch_hub.h provides those.
//
// A server forgets a watch when it is cancelled or its stream ends, so the client has to know where to
// continue. The invariant is that all events before Watch::resume have been returned or are in the buffer,
// and no later one. The watch is always created from that revision, and earlier events are dropped if a
// server sends them again. No fragments are requested, so a response never has part of a revision.
//
// Flow control stops a whole stream, so it cannot slow down one watch. Instead, a watch whose buffer is full
// is paused: it is cancelled at the server, what is still on its way is dropped, and it is created again when
// half of the buffer has been read. If the history was compacted in the meantime, it fails with kCompacted
// after its buffer. The only watch of a client is not paused, because it can hold up no other. Its stream
// waits (is_blocked()), which costs less, and lets kvd keep its events through a compaction.
//
// If only events advanced `resume`, a watch on quiet keys would fall behind the compactions. So it always
// requests progress notifications, and kvd is asked for one regularly.
//
// For example, the buffer is full after revision 10, and 11 and 12 are dropped. Later, the watch continues at
// 11. A notification then reports revision 50, and the stream ends. The watch continues at 51, so a
// compaction at 40 does no harm.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libkv/client/watcher.h"

namespace kv::client {

enum class StreamId : std::uint64_t {};

struct WatchTableLimits {
  /// For one stream. Both are well below those of kvd (ETCD_API.md#creating-a-watch).
  std::size_t watches = 20'000;
  std::size_t key_bytes = 16U << 20U;
  /// While all buffers together have this much, each is full at its equal share of it.
  std::size_t buffer_bytes = 256U << 20U;
};

/// The state of one watch. While it is in a table, only the table changes it.
struct Watch {
  enum class State : std::uint8_t {
    kOutside,    ///< not in a table: new, removed, or ended with `error`
    kWaiting,    ///< for a stream
    kRequested,  ///< the server has not confirmed it yet
    kActive,
    kPaused,
  };
  struct Response {
    std::string bytes;
    std::int64_t first = 0;  ///< events before this revision are to be dropped
    std::int64_t next = 0;   ///< the value of `next_revision` once this is returned
  };

  explicit Watch(WatchOptions wanted)
      : options(std::move(wanted)), next_revision(options.revision), resume(options.revision) {}

  const WatchOptions options;
  std::int64_t next_revision;  ///< see Watcher::next_revision()
  std::int64_t resume;
  std::deque<Response> buffer;
  std::size_t buffer_bytes = 0;
  std::optional<Error> error;  ///< follows the buffer
  std::optional<etcdserverpb::WatchResponse> cancellation;
  std::vector<std::string> notices;  ///< for WatchOptions::notices; the owner removes them
  bool was_created = false;
  bool was_requested = false;

  State state = State::kOutside;
  std::uint64_t serial = 0;  ///< its key in the table
  StreamId stream{};
  std::int64_t id = 0;              ///< at the server
  std::int64_t start = 0;           ///< the start revision at the server; 0: from its creation
  std::int64_t created_at = 0;      ///< the revision of the last confirmation
  std::uint64_t cluster = 0;        ///< of the last confirmation
  std::size_t continues_at = 0;     ///< `buffer_bytes` at which a pause ends
  std::uint64_t stale_answers = 0;  ///< how many answers to progress requests may be older than the watch
  int progress_requests = 0;        ///< of the caller, without a response so far
  int tokens_refused = 0;           ///< in a row
  bool is_lost = false;             ///< a notice has said so
};

/// Not thread-safe. After each call, the owner carries out take_effects().
class KV_EXPORT WatchTable {
 public:
  struct Effects {
    std::vector<std::pair<StreamId, std::string>> requests;  ///< to be sent in this order
    std::vector<Watch*> changed;                             ///< their callers have something to read
    std::optional<std::string> refused_token;
  };
  struct StreamInfo {
    std::string endpoint;  ///< for notices
    std::string token;
    bool can_replace_token = false;
  };

  explicit WatchTable(WatchTableLimits limits = {}) : limits_(limits), stream_size_max_(limits.watches) {}

  /// `watch` must stay in place until it is outside again.
  void add(Watch& watch);
  void remove(Watch& watch);
  /// Removes the watch. It reports `error` after its buffer.
  void fail(Watch& watch, Error error);
  /// Removes the oldest response from the buffer.
  std::optional<Watch::Response> take(Watch& watch);
  void request_progress(Watch& watch);

  /// Whether watches wait for open_stream().
  [[nodiscard]] bool needs_stream() const { return !waiting_.empty(); }
  /// New watches use this stream from now on. The others keep theirs: a token is only checked when a watch is
  /// created, and moving a watch could end it with kCompacted.
  void open_stream(StreamId id, StreamInfo info);
  /// Tells that the server of a stream is kvd, whose answers to progress requests never overtake events.
  void trust(StreamId id);
  /// Whether receive() has to wait until the only watch has been read, or is no longer the only one.
  [[nodiscard]] bool is_blocked() const;
  /// Handles a response. Those of closed streams are ignored.
  void receive(StreamId id, std::string bytes);
  /// The stream has ended with an error that another endpoint would report too.
  void fail_stream(StreamId id, const Error& error);
  /// Closes all streams. Their watches get `notice`, and wait for a new one.
  void lose_streams(const std::string& notice);
  /// Ends the watches that wait for a stream. Those that were created before outlast a temporary error.
  void fail_waiting(const Error& error);

  /// Asks kvd for its revision. Returns the time until the next call.
  std::chrono::milliseconds ask_for_revisions();
  /// Servers ignore a progress request while any watch of the stream is behind, so the open ones have to be
  /// repeated. Returns whether there are any.
  bool repeat_progress_requests();

  [[nodiscard]] bool empty() const { return watches_.empty(); }
  /// False once a stream is of no more use.
  [[nodiscard]] bool is_open(StreamId id) const { return streams_.contains(id); }
  [[nodiscard]] std::size_t stream_count() const { return streams_.size(); }
  /// Whether the server has accepted a watch on this stream.
  [[nodiscard]] bool has_accepted(StreamId id) const { return is_open(id) && streams_.at(id).has_accepted; }
  [[nodiscard]] bool awaits_confirmation(StreamId id) const {
    return is_open(id) && !streams_.at(id).requested.empty();
  }
  /// The active watch that a compaction would end first, or null.
  [[nodiscard]] const Watch* oldest() const;
  Effects take_effects() { return std::exchange(effects_, {}); }

 private:
  struct Stream {
    StreamInfo info;
    std::deque<std::uint64_t> requested;    // serials, in the order of the confirmations to come
    std::map<std::int64_t, Watch*> active;  // by Watch::id
    std::size_t size = 0;                   // of both, without removed watches
    std::size_t key_bytes = 0;
    std::int64_t revision = 0;     // the highest in any response
    std::uint64_t unanswered = 0;  // progress requests
    bool awaits_answer = false;    // to the last of them
    bool is_trusted = false;
    bool has_answered = false;  // a request to create a watch
    bool has_accepted = false;
    bool has_revoked = false;  // the permission of a watch
  };

  /// Requests the watch on the current stream, or makes it wait for another.
  void place(Watch& watch, std::int64_t start);
  /// Takes the watch from its stream or from the queue, and leaves it paused.
  void withdraw(Watch& watch);
  /// Returns the watches of the stream, which are paused now.
  std::vector<Watch*> close(StreamId id);
  void close_unused();
  void confirm(StreamId id, const etcdserverpb::WatchResponse& response);
  /// Moves the watch to another stream if the server has cancelled it for its token. Returns whether it did.
  bool retry_with_new_token(Watch& watch, const etcdserverpb::WatchResponse& response);
  void fail_canceled(Watch& watch, const etcdserverpb::WatchResponse& response);
  void answer_progress(StreamId id, std::int64_t revision, const std::string& bytes);
  /// All events before `next` are known. Returns `bytes` to the caller, unless they are empty.
  void advance(Watch& watch, std::int64_t next, std::string bytes);
  [[nodiscard]] bool is_full(const Watch& watch) const;
  void pause_if_full(Watch& watch);
  void ask(StreamId id);
  void ask_again(StreamId id);
  void send_cancel(StreamId id, std::int64_t watch_id);
  void notify(Watch& watch, std::string notice);

  const WatchTableLimits limits_;
  std::map<std::uint64_t, Watch*> watches_;  // by serial
  std::set<std::uint64_t> waiting_;
  std::map<StreamId, Stream> streams_;
  std::optional<StreamId> current_;
  std::size_t stream_size_max_;
  std::size_t buffer_bytes_ = 0;
  std::uint64_t last_serial_ = 0;
  Effects effects_;
};

}  // namespace kv::client
