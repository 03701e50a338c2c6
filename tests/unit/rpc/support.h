// A server with test methods, and helpers for its clients.
#pragma once

#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "libkv/rpc/client.h"
#include "libkv/rpc/server.h"
#include "tests/support/reserved_port.h"
#include "tests/support/wait_limit.h"

namespace kv::rpc::test {

/// A counter that threads can wait for.
class Signal {
 public:
  void raise(int by = 1);
  /// Waits until the counter has reached `count`. Returns false on a timeout.
  bool wait(int count = 1, std::chrono::milliseconds timeout = raft::testing::kWaitLimit);
  [[nodiscard]] int count() const;

 private:
  mutable std::mutex mutex_;
  std::condition_variable changed_;
  int count_ = 0;
};

/// Runs tasks on a thread of its own, like the apply thread of a server.
class TaskThread {
 public:
  TaskThread();
  ~TaskThread();
  void add(std::function<void()> work);

 private:
  void run();

  std::mutex mutex_;
  std::condition_variable ready_;
  std::deque<std::function<void()>> work_;
  bool stop_ = false;
  std::thread thread_;
};

/// A server with the following methods in the service "test.Echo":
///   Unary      returns the request
///   Elsewhere  the same, but answers on another thread
///   Fail       fails with the status code in the first byte of the request, and the rest as its text
///   Metadata   returns all metadata as "name=value;"
///   Name       returns the common name of the client's certificate
///   Steps      "N BYTES": N steps, each of which needs BYTES more; counts `slow_tasks` and `released`
///   Outdated   like Pieces, from data that is outdated
///   Hang       never answers; `hanging` counts the calls, and `hung` contains them
///   Heavy      returns 1 MiB, which a posted task produces; `made` counts the responses
///   Pieces     returns as many MiB as requested, in pieces; `made` counts these, and `released` the
///   responses Slow       a slow task answers it when `slow_tasks_end` is raised; `slow_tasks` counts those
///   that started Chat       stream: returns every message, and finishes with OK after the client's last one
///   Flood stream: sends as many messages of 1 MiB as requested, while queued_bytes() is less than 4 MiB
///   Count stream: returns the number of messages after the client's last one
class TestServer {
 public:
  explicit TestServer(ServerOptions options = {.io_threads = 2},
                      std::optional<TlsOptions> tls = std::nullopt);
  ~TestServer();

  std::unique_ptr<Server> server;
  std::uint16_t port = 0;
  Signal hanging;
  Signal made;  ///< also counts the responses to HTTP requests
  Signal released;
  Signal slow_tasks;
  Signal slow_tasks_end;
  Signal done;  ///< counts on_done() of stream handlers
  TaskThread task_thread;
  std::mutex mutex;
  std::vector<CallPtr> hung;         // guarded by mutex
  std::size_t queued_bytes_max = 0;  // maximum of queued_bytes() during Flood; guarded by mutex
  std::vector<std::string> log;      // guarded by mutex

  std::vector<CallPtr> hung_calls();
  bool logged(std::string_view text);

 private:
  raft::testing::ReservedPort reserved_;

  void add_unary();
  void add_streams();
  void add_http();
};

/// A client with one channel.
class TestClient {
 public:
  explicit TestClient(std::uint16_t port, std::optional<ClientTlsOptions> tls = std::nullopt);

  UnaryResult call(std::string_view method, std::string request, CallOptions options = {});

  std::unique_ptr<ClientLoop> loop;
  std::shared_ptr<Channel> channel;
};

/// Collects the messages and the status of a stream.
struct StreamLog {
  StreamEvents events();

  Signal messages_seen;
  Signal done;
  std::mutex mutex;
  std::vector<std::string> messages;  // guarded by mutex
  Status status;                      // valid after `done`
};

}  // namespace kv::rpc::test
