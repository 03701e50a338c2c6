// The interface for watching keys (ETCD_API.md#watch).
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "libkv/watch/event.h"

namespace kv {

/// A request to watch a key or a range (etcd's WatchCreateRequest). `key` and `range_end` are described at
/// key_range(), but an empty key stands for the key that consists of one zero byte.
struct WatchRequest {
  std::string key;
  std::string range_end;
  std::int64_t start_revision = 0;  ///< the first revision to receive; 0: all changes from now on
  std::int64_t watch_id = 0;        ///< 0: the stream assigns an id, starting at 0
  bool progress_notify = false;     ///< send the current revision periodically if there are no events
  bool prev_kv = false;             ///< events include the previous value of the key
  bool no_puts = false;             ///< filters: events of this type are not sent
  bool no_deletes = false;
  bool fragment = false;  ///< for the sink: a large response may be split
};

/// The watch id in the response to a request that was rejected, and in progress notifications for all watches
/// of a stream.
inline constexpr std::int64_t kNoWatchId = -1;

enum class WatchRefusal : std::uint8_t {
  kDuplicateId,     ///< the stream already has a watch with this id
  kEmptyRange,      ///< range_end is not greater than key
  kBadRevision,     ///< start_revision is negative
  kTooManyWatches,  ///< WatchLimits::watches_per_stream_max or key_bytes_per_stream_max is exceeded
  kNotAllowed       ///< see WatchStream::refuse()
};

struct WatchCreated {
  std::int64_t watch_id = kNoWatchId;
  std::int64_t revision =
      0;  ///< of the store; a watch without a start revision receives all changes after this revision
  std::optional<WatchRefusal> refused;
  std::string reason = {};  ///< only for kNotAllowed: the reason that was given
};

/// Events for a watch, from one or more revisions. All events that the watch receives from a revision are
/// sent together. Valid only during the call.
struct WatchEvents {
  std::int64_t watch_id = 0;
  std::int64_t revision = 0;  ///< with these events, the watch has received all up to this revision
  const WatchRequest* request = nullptr;
  std::span<const Event* const> events;  ///< in ascending order
};

struct WatchCanceled {
  std::int64_t watch_id = 0;
  std::int64_t revision = 0;  ///< of the store; 0 if `compacted` is set
  std::int64_t compacted =
      0;  ///< if not 0, the next events have been compacted, and this is the compacted revision
  std::string reason = {};  ///< if the watch is no longer permitted: what WatchSink::refusal() has returned
};

/// In election timeouts. etcd takes three to five from the leader's last heartbeat.
inline constexpr int kLeaderlessTimeouts = 4;

/// Why a stream has ended without being closed by its owner.
enum class WatchEnd : std::uint8_t {
  kNoLeader,     ///< there was no leader for kLeaderlessTimeouts, and the stream has `needs_leader`
  kStopped,      ///< this member stops, or does not serve requests any more
  kStorageError  ///< the history cannot be read from disk
};

/// Receives the events of a stream. The functions are called on the thread that serves all watches, so they
/// must never block or throw.
class WatchSink {
 public:
  virtual ~WatchSink() = default;
  /// The response to create(), in the order of the requests. It comes before the events of the watch.
  virtual void created(const WatchCreated& created) = 0;
  virtual void events(const WatchEvents& events) = 0;
  /// The last call for this watch.
  virtual void canceled(const WatchCanceled& canceled) = 0;
  /// All events up to `revision` have been sent for this watch or, with kNoWatchId, for all watches of the
  /// stream.
  virtual void progress(std::int64_t watch_id, std::int64_t revision) = 0;
  /// The last call for this stream.
  virtual void ended(WatchEnd why) = 0;
  /// Returns the number of bytes that are queued and have not been sent yet. If they exceed
  /// WatchLimits::stream_bytes_max, the stream receives no events until its queue has drained. The events
  /// that it has missed are then sent from the history.
  [[nodiscard]] virtual std::size_t queued_bytes() const = 0;
  /// Returns why the owner of the stream may not have this watch, or nothing if it may. Called when the watch
  /// is created, and before its next events whenever permissions may have changed.
  [[nodiscard]] virtual std::optional<std::string> refusal(const WatchRequest& /*request*/) const {
    return std::nullopt;
  }
  /// While this returns true, the stream gets less of the history at a time.
  [[nodiscard]] virtual bool is_memory_short() const { return false; }
};

/// A stream of watches with one owner. The destructor closes it, but a call to the sink that is already in
/// progress may still continue. Thread: any.
class WatchStream {
 public:
  virtual ~WatchStream() = default;
  /// Returns false if too many requests of this stream are waiting. The same applies to the other functions.
  [[nodiscard]] virtual bool create(WatchRequest request) = 0;
  /// Rejects a watch that the owner does not permit. The sink receives created() with kNotAllowed, in the
  /// order of the requests.
  [[nodiscard]] virtual bool refuse(std::string reason) = 0;
  [[nodiscard]] virtual bool cancel(std::int64_t watch_id) = 0;
  /// Requests a progress notification with kNoWatchId. It is sent immediately if all watches of the stream
  /// are synced. Otherwise only those with progress_notify get one, once they are. For a short time after
  /// that, these are also told of new revisions.
  [[nodiscard]] virtual bool request_progress() = 0;
  /// Calls `done`, on any thread, when the earlier requests no longer wait. Not if the member stops first.
  virtual void await_requests(const std::function<void()>& done) { done(); }
  /// For a client that is about to resume its watches at another member. Tells each synced watch the current
  /// revision, unless it knows it, so that it does not resume at a compacted one. Then calls `done` as above.
  virtual void prepare_move(const std::function<void()>& done) { done(); }
};

struct WatchStreamOptions {
  bool needs_leader = false;  ///< end the stream with kNoLeader if there is no leader
};

/// Statistics of all watches.
struct WatchCounts {
  std::uint64_t streams = 0;
  std::uint64_t watches = 0;
  std::uint64_t behind = 0;  ///< watches that are not synced
  std::uint64_t events = 0;  ///< events sent since the start
  std::uint64_t encoded =
      0;  ///< events encoded since the start; each one is encoded once for all its receivers
  std::uint64_t pending = 0;  ///< applied events that are not yet included in the other numbers
};

/// All watches of a member. Thread: any.
class Watches {
 public:
  virtual ~Watches() = default;
  /// The sink is shared, because a call to it may still be in progress when the stream is closed.
  [[nodiscard]] virtual std::unique_ptr<WatchStream> open(std::shared_ptr<WatchSink> sink,
                                                          const WatchStreamOptions& options) = 0;
  [[nodiscard]] virtual WatchCounts counts() const = 0;
};

}  // namespace kv
