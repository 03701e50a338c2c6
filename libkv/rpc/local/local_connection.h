// The connection between a server and a client in the same process.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <list>
#include <memory>
#include <mutex>

#include "libkv/rpc/client.h"
#include "libkv/rpc/server/server_worker.h"

namespace kv::rpc {

class ClientLoopImpl;
class LocalCall;

/// Admits the calls of one channel, and ends them when the server stops. Thread-safe.
///
/// The channel and its calls can outlive the server. A call may use worker() only between add() and remove(),
/// and the server waits in close() until no call is left.
class LocalConnection {
 public:
  using Calls = std::list<std::shared_ptr<LocalCall>>;  // shared with their handlers and their client

  explicit LocalConnection(ServerWorker& worker);

  /// Returns false if the server stops. As over HTTP/2, a call begins only when the connection is below its
  /// limits for open calls and for large requests.
  [[nodiscard]] bool add(const std::shared_ptr<LocalCall>& call);
  void remove(LocalCall& call);
  [[nodiscard]] bool is_open() const { return is_open_.load(); }
  /// The client makes no further calls.
  void release();

  /// Refuses new calls.
  void refuse_calls();
  /// Waits until no call is open that ends by itself, or until `limit`.
  void await_calls(std::chrono::steady_clock::time_point limit);
  /// Ends all calls, and waits until they no longer use the server. The worker must still be running.
  void close();

  [[nodiscard]] ServerWorker& worker() const { return worker_; }
  /// On the worker's thread: the memory for the responses of a call has changed.
  void count_responses(std::size_t before, std::size_t after);

  // These remain valid after close().
  const ServerOptions options;
  const std::shared_ptr<Inbox> inbox;
  const std::shared_ptr<SlowTasks::Account> account;

 private:
  // These require the lock.
  void admit_waiting();
  void report_closed();

  ServerWorker& worker_;
  std::size_t response_bytes_ = 0;  // used on the worker's thread only
  std::atomic<bool> is_open_ = true;

  std::mutex mutex_;  // guards the following members; it is taken before that of a call
  std::condition_variable removed_;
  Calls waiting_;
  Calls admitted_;
  std::size_t large_request_bytes_ = 0;  // of admitted_
  bool is_counted_ = true;               // in the metrics of open connections
};

/// Returns the client's side of `connection`.
std::shared_ptr<Channel> make_local_channel(ClientLoopImpl& loop, const ChannelOptions& options,
                                            std::shared_ptr<LocalConnection> connection);

}  // namespace kv::rpc
