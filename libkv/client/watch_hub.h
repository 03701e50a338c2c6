// Connects the watches of a client to the cluster. watch_table.h decides what they send and receive.
//
// Three kinds of threads meet at one mutex. Callers send their requests and read their buffers. The event
// loop of the connection fills the buffers. The hub's own thread does all that can take long or depends on
// time: it connects, logs in, opens and closes streams, and probes the server. It releases the mutex for
// that, so watches that have a stream go on meanwhile.
//
// If a stream ends in a way that another endpoint may not, all watches move there. After each round through
// the endpoints (failover.h), the hub pauses. Only watches that were never created can give up then.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "libkv/client/delivery.h"
#include "libkv/client/failover.h"
#include "libkv/client/stream_connection.h"
#include "libkv/client/watch_table.h"

namespace kv::client {

struct HubWatch : Watch {
  using Watch::Watch;
  /// Shared with a thread that notifies it after it has released the mutex.
  const std::shared_ptr<std::condition_variable> changed = std::make_shared<std::condition_variable>();
  std::shared_ptr<Delivery> delivery;  ///< if the watch has a handler
  TimeLimit limit;                     ///< for its creation
};

/// Thread-safe. The functions for a watch are those of Watcher. It has no thread before the first watch, and
/// closes its connection some seconds after the last.
class WatchHub {
 public:
  explicit WatchHub(Client& client) : client_(client) {}
  /// Ends all uses of the client. Only remove() may follow.
  void stop();

  /// Like open(), but an error is kept for the next call.
  void begin(HubWatch& watch, const Until& until);
  Result<bool> open(HubWatch& watch, const Until& until);
  Result<std::optional<Watch::Response>> next(HubWatch& watch, const Until& until);
  void request_progress(HubWatch& watch);
  [[nodiscard]] std::int64_t next_revision(const HubWatch& watch);
  void subscribe(HubWatch& watch, std::shared_ptr<Delivery> delivery);
  void remove(HubWatch& watch);
  /// For the handlers that have no executor.
  [[nodiscard]] TaskThread& handlers() { return handlers_; }

 private:
  using Guard = std::unique_lock<std::mutex>;

  struct Call {
    std::shared_ptr<rpc::ClientStream> stream;  // shared with its channel; null while it is started
    std::string token;
    std::optional<SteadyTime> awaited_since;  // the silence of a server that owes a confirmation
    std::optional<rpc::Status> end;
    bool is_settled = false;  // the hub's thread knows that the server has accepted a watch
  };

  Result<bool> open(Guard& lock, HubWatch& watch, const Until& until);
  /// Carries out the effects of the table, and wakes the threads that have something to do.
  void flush();
  /// The same for the event loop, but it leaves the requests to the hub's thread. It releases the lock before
  /// it wakes callers, which would otherwise only wake to wait for it.
  void flush_and_unlock(Guard& lock);
  std::vector<std::shared_ptr<std::condition_variable>> carry_out_effects();
  /// Not for the event loop: what it sends overtakes what other threads have queued for it, and confirmations
  /// are matched with their watches by the order of the requests.
  void send_requests();
  /// Returns a callback that interrupts the waits for `watch` at a stop. Call it before locking the mutex.
  auto interrupter(HubWatch& watch, const Until& until);
  void wake_by(SteadyTime time);

  // On the thread of the event loop.
  void on_message(StreamId id, std::string bytes);
  void on_done(StreamId id, rpc::Status status);

  // On the hub's thread.
  void run(const std::stop_token& stop);
  /// Does one thing that is due. Returns when to call it again.
  SteadyTime step(Guard& lock, const std::stop_token& stop);
  void open_stream(Guard& lock, const std::stop_token& stop);
  void settle(Guard& lock, StreamId id);
  void handle_end(Guard& lock, StreamId id);
  /// Gives up the connection, so that the next stream is opened at another endpoint.
  void leave(Guard& lock, FailedAttempt failure);
  void end_round_if_over();
  SteadyTime check_server(Guard& lock, const std::stop_token& stop);
  void close_unused_calls(Guard& lock);
  void disconnect(Guard& lock);

  Client& client_;
  std::optional<StreamConnection> connection_;  // used by the hub's thread, which must not hold the mutex:
                                                // it can wait for the event loop
  std::optional<Failover> failover_;  // used by the hub's thread, since a server has last accepted a watch
  int tokens_refused_ = 0;            // in that time
  std::mutex mutex_;                  // guards the members below
  WatchTable table_;
  std::map<StreamId, Call> calls_;
  std::vector<std::pair<StreamId, std::string>> unsent_;  // requests, until the next flush() or step()
  std::uint64_t last_stream_ = 0;
  SteadyTime not_before_;                  // earliest time at which to open the next stream
  SteadyTime settled_at_;                  // when a server last accepted the first watch of a stream
  SteadyTime used_at_;                     // when the last watch was removed
  SteadyTime ask_at_ = SteadyTime::max();  // for the revision
  SteadyTime repeat_at_ = SteadyTime::max();
  SteadyTime wake_at_ = SteadyTime::max();
  bool is_stopped_ = false;
  std::condition_variable_any has_work_;
  std::condition_variable has_room_;
  std::set<HubWatch*> opening_;  // those that wait for their first confirmation
  TaskThread handlers_;
  std::jthread thread_;
};

}  // namespace kv::client
