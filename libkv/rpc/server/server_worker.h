// An I/O thread of a server with its connections, and the data that all these threads share.
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "libkv/rpc/loop/loop.h"
#include "libkv/rpc/loop/transport.h"
#include "libkv/rpc/server.h"
#include "libkv/rpc/server/slow_tasks.h"
#include "libkv/rpc/server/stall_monitor.h"
#include "libkv/rpc/status.h"
#include "libraft/base/log_event.h"
#include "libraft/base/log_sink.h"
#include "libraft/socket/refusal_log.h"

namespace kv::rpc {

/// The methods of a server. Must be filled before it starts. After that, all I/O threads read it.
class Registry {
 public:
  void add(Method method);

  /// Returns null if there is no such method.
  [[nodiscard]] const Method* find(std::string_view path) const;
  /// Returns the error for a path that find() does not know.
  [[nodiscard]] Status unimplemented_status(std::string_view path) const;

 private:
  std::unordered_map<std::string_view, std::unique_ptr<Method>> methods_;  // by their own paths
  std::unordered_set<std::string> services_;
};

/// The data that all connections of a server share. Not changed after the server has started.
struct ServerShared {
  ServerShared(const ServerOptions& chosen, ServerObserver observers, raft::LogSink sink,
               std::size_t slow_threads);

  ServerOptions options;
  ServerObserver observer;
  raft::LogSink log;
  Registry registry;
  HttpHandler http;
  std::unique_ptr<raft::RefusalLog> refusals;  ///< thread-safe
  std::shared_ptr<ClientMemory> memory;        ///< shared with calls, which may outlive the server
  std::unique_ptr<SlowTasks> slow_tasks;
  std::unique_ptr<raft::RefusalLog> limits;  ///< thread-safe

  /// Counts and logs that a call or a connection of `client` is ended because of a limit.
  void report_limit(const std::string& client, std::string_view limit) const {
    if (observer.limit) observer.limit(limit);
    limits->report(client, std::string(limit));
  }
  void report(ConnectionEvent event) const {
    if (observer.connection) observer.connection(event);
  }
  /// Writes a message to the log with level debug, if there is a log.
  void debug(std::string_view event, const raft::LogFields& fields) const {
    log_event(log, raft::LogLevel::kDebug, event, fields);
  }
};

class ServerConnection;

/// Used on the event loop's thread only, unless stated otherwise.
class ServerWorker {
 public:
  /// `shared` must outlive the worker, and its loop must be stopped before it is destroyed. During a drain,
  /// `progress` is called whenever the number of open calls or connections decreases.
  ServerWorker(const ServerShared& shared, std::string name, std::function<void()> progress);

  [[nodiscard]] Loop& loop() { return loop_; }
  [[nodiscard]] const ServerShared& shared() const { return shared_; }
  [[nodiscard]] const ServerOptions& options() const { return shared_.options; }
  [[nodiscard]] StallMonitor& stalls() { return stalls_; }
  [[nodiscard]] const auto& connections() const { return connections_; }

  /// `counted` is destroyed with the connection.
  void add(std::shared_ptr<SocketTransport> transport, std::string peer,
           std::shared_ptr<const void> counted = nullptr);
  void remove(ServerConnection& connection);
  /// A connection was closed, or has sent all its output.
  void on_connection_ended();
  void on_unary_started() { change(open_unary_, 1); }
  void on_unary_finished();
  void count_bytes(std::size_t received, std::size_t sent);

  /// Connections refuse new requests and complete the open ones.
  void drain();
  /// Ends all calls that are still open.
  void end();
  /// Closes all connections immediately.
  void close_all();

  std::size_t request_bytes = 0;  ///< memory that the requests of all connections use

  /// Thread-safe.
  [[nodiscard]] std::size_t open_unary() const { return open_unary_.load(); }
  /// Thread-safe. Connections that only wait for the peer to close them are not included.
  [[nodiscard]] std::size_t open_connections() const { return open_connections_.load(); }

 private:
  /// Only the event loop's thread writes the counters, so no atomic read-modify-write operation is needed.
  static void change(std::atomic<std::size_t>& count, std::ptrdiff_t by) {
    count.store(count.load(std::memory_order_relaxed) + static_cast<std::size_t>(by),
                std::memory_order_release);
  }
  std::vector<std::shared_ptr<ServerConnection>> snapshot() const;

  const ServerShared& shared_;
  std::function<void()> progress_;
  Loop loop_;
  StallMonitor stalls_;
  std::unordered_set<std::shared_ptr<ServerConnection>> connections_;  // shared with the current turn
  std::atomic<std::size_t> open_unary_ = 0;
  std::atomic<std::size_t> open_connections_ = 0;
  bool draining_ = false;
  bool closed_ = false;
};

}  // namespace kv::rpc
