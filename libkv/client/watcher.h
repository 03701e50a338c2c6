// Watches a range of keys across lost connections, leader changes and isolated members, without missing or
// repeating an event.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <ostream>
#include <string>
#include <vector>

#include "libkv/client/client.h"
#include "libkv/client/executor.h"

namespace kv::client {

class Delivery;
class WatchHub;
struct HubWatch;

struct WatchOptions {
  KeyRange range;
  std::int64_t revision = 0;  ///< the first revision to watch; 0: the first after its construction
  bool prev_kv = false;
  bool progress = false;  ///< also return progress notifications
  std::vector<etcdserverpb::WatchCreateRequest::FilterType> filters = {};
  std::ostream* notices = nullptr;  ///< receives a line when the connection is lost, and when it is back
  /// How often a watch without events asks kvd for its revision, so that it can continue after a compaction.
  /// etcd is not asked, because older versions answer ahead of their events. It reports every 10 minutes.
  std::chrono::milliseconds progress_interval{5000};
  /// The watch is paused while its unread responses take this much. The last one is kept whole, however large
  /// it is. If all buffers of the client together exceed 256 MiB, each watch is limited to an equal share of
  /// that.
  std::size_t buffer_bytes = 8U << 20U;
};

/// One watch. Used by one thread. All watches of a client share one connection and two internal threads,
/// which carry no calls and no renewals of leases.
///
/// If the stream ends, the watch continues at the next endpoint, from the first revision that was not
/// received completely. This is repeated without a time limit once the watch has been created. Until then,
/// the time limits of a request apply. A server that has been silent for 3.5 seconds is left too, if another
/// one responds.
///
/// A watch that is not read delays nothing else. When its buffer is full, it is paused, and it continues from
/// the history once next() has made room. If that history has been compacted by then, next() fails with
/// kCompacted after the buffered events.
class KV_EXPORT Watcher {
 public:
  /// Receives each response, and in the end the error, as next() would return them.
  using Handler = std::function<void(Result<etcdserverpb::WatchResponse>)>;

  /// Without WatchOptions::revision, this waits until the server has created the watch, so that it receives
  /// every later change. If that fails, open() or next() returns the error. If `until` ends the wait, the
  /// watch is only certain to receive the changes after open() has returned true.
  Watcher(Client& client, WatchOptions options, const Until& until = {});
  /// For the client itself.
  Watcher(std::shared_ptr<WatchHub> hub, WatchOptions options);
  /// Waits until the handler has returned, unless it is the caller.
  ~Watcher();

  /// Passes the responses to `handler`, one at a time, so that no thread has to wait in next(), which fails
  /// from then on. Responses stay in the buffer until the handler is ready for them. Without an executor, the
  /// handlers of all watches of the client take turns on one more thread. A handler may use the client and
  /// destroy its watcher, but must not destroy the client. Fails if the watch has a handler already.
  Result<void> subscribe(Handler handler, const Executor& executor = {});

  /// Returns the next response with events or, if WatchOptions::progress is set, the next progress
  /// notification. Returns nothing if `until` ends the wait; the watch goes on. Fails with kCompacted if the
  /// revision from which to continue has been compacted, with kNoPermission if the user may no longer read
  /// the range, with kLimit if a response, which may hold many past events, exceeds
  /// Settings::response_bytes_max, and like Client::call if the watch cannot be created. An error ends the
  /// watch.
  Result<std::optional<etcdserverpb::WatchResponse>> next(const Until& until = {});

  /// All events before this revision have been returned. Before the watch is created, this is
  /// WatchOptions::revision.
  [[nodiscard]] std::int64_t next_revision() const;

  /// The response with which the server has ended the watch, if next() has failed because of one.
  [[nodiscard]] const std::optional<etcdserverpb::WatchResponse>& cancellation() const {
    return cancellation_;
  }

  /// Requests a progress notification from the server, once the watch has been created. next() returns it as
  /// a response without events, once the watch has caught up. Thread-safe.
  void request_progress();

  /// Waits until the server has created the watch, and must precede subscribe(). Returns false if `until`
  /// ends the wait.
  Result<bool> open(const Until& until = {});

 private:
  Result<std::optional<etcdserverpb::WatchResponse>> receive(const Until& until);

  const std::shared_ptr<WatchHub> hub_;  // shared with the client
  const std::unique_ptr<HubWatch> watch_;
  std::optional<etcdserverpb::WatchResponse> cancellation_;
  std::shared_ptr<Delivery> delivery_;
};

}  // namespace kv::client
