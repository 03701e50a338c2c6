#include "libkv/rpc/server.h"

#include <algorithm>
#include <atomic>
#include <boost/asio/io_context.hpp>
#include <condition_variable>
#include <map>
#include <mutex>
#include <thread>
#include <utility>

#include "libkv/rpc/http2/h2_session.h"
#include "libkv/rpc/limits.h"
#include "libkv/rpc/local/local_connection.h"
#include "libkv/rpc/loop/transport.h"
#include "libkv/rpc/server/connection_room.h"
#include "libkv/rpc/server/prepare.h"
#include "libkv/rpc/server/server_worker.h"
#include "libraft/base/check.h"
#include "libraft/base/source_address.h"
#include "libraft/base/waiting.h"
#include "libraft/socket/listener.h"
#include "libraft/socket/refusal_log.h"

namespace kv::rpc {
namespace {

using Clock = std::chrono::steady_clock;

constexpr unsigned kIoThreadsDefaultMax = 4;
constexpr const char* kServerProtocols = "\x02h2\x08http/1.1";  // in ALPN's format, in order of preference

std::size_t thread_count(int wanted) {
  if (wanted > 0) return static_cast<std::size_t>(wanted);
  return std::clamp(std::thread::hardware_concurrency(), 1U, kIoThreadsDefaultMax);
}

/// At least two, so that one client with slow requests does not occupy all of them.
std::size_t slow_threads() {
  return std::clamp(std::thread::hardware_concurrency(), 2U, kIoThreadsDefaultMax);
}

/// Counts the open connections of each address. Used on the accepting thread only, except for the returned
/// objects.
class ConnectionsByAddress {
 public:
  [[nodiscard]] std::size_t count(const std::string& source) const {
    const auto found = sources_.find(source);
    return found == sources_.end() ? 0 : static_cast<std::size_t>(found->second.use_count());
  }
  /// The connection counts until the returned object is destroyed.
  std::shared_ptr<const void> add(const std::string& source) {
    if (sources_.size() >= next_sweep_) {
      std::erase_if(sources_, [](const auto& one) { return one.second.expired(); });
      next_sweep_ = 2 * sources_.size() + kSweepMin;
    }
    std::weak_ptr<const void>& known = sources_[source];
    std::shared_ptr<const void> counted = known.lock();
    if (!counted) known = counted = std::make_shared<char>();
    return counted;
  }

 private:
  static constexpr std::size_t kSweepMin = 1024;

  std::map<std::string, std::weak_ptr<const void>> sources_;  // the connections share an object
  std::size_t next_sweep_ = kSweepMin;
};

class ServerImpl final : public Server {
 public:
  ServerImpl(ServerOptions options, ServerObserver observer, raft::LogSink log);
  ~ServerImpl() override { stop(); }

  void add_unary(std::string path, UnaryHandler handler) override {
    add({.path = std::move(path), .unary = std::move(handler), .stream = {}});
  }
  void add_stream(std::string path, StreamFactory factory) override {
    add({.path = std::move(path), .unary = {}, .stream = std::move(factory)});
  }
  const Method* find(std::string_view path) const override { return shared_.registry.find(path); }
  void set_http(HttpHandler handler) override { shared_.http = std::move(handler); }
  raft::Result<std::uint16_t> listen(const std::string& host, std::uint16_t port,
                                     std::optional<TlsOptions> tls) override;
  raft::Result<void> listen_unix(const std::string& path, std::optional<TlsOptions> tls) override;
  void start() override;
  void drain(std::chrono::milliseconds limit) override;
  raft::Result<std::shared_ptr<LocalConnection>> connect_locally() override;
  raft::Result<void> prepare();

 private:
  void add(Method method) {
    method.observer = shared_.observer.method ? &shared_.observer.method(method.path) : &unobserved_;
    shared_.registry.add(std::move(method));
  }
  raft::Result<std::unique_ptr<raft::Listener>> make_listener(const std::optional<TlsOptions>& tls);
  [[nodiscard]] bool is_full() const;
  [[nodiscard]] bool is_full_for(const std::string& peer) const;
  [[nodiscard]] std::string reason_if_full(const std::string& peer) const;
  bool begin_to_make_room(int descriptor, const std::string& peer, const Work& done);
  void admit(std::unique_ptr<raft::Stream> stream, std::string peer, std::shared_ptr<const void> counted);
  std::vector<std::shared_ptr<LocalConnection>> refuse_local_calls();
  void stop();
  void on_each_worker(const std::function<void(ServerWorker&)>& work);
  void report_progress();
  void wait_until_none(std::size_t (ServerWorker::*count)() const, Clock::duration limit);

  MethodObserver unobserved_;
  ServerShared shared_;
  std::vector<std::unique_ptr<ServerWorker>> workers_;
  std::vector<std::unique_ptr<raft::Listener>> listeners_;
  std::optional<std::pair<TlsOptions, raft::TlsContext>> last_tls_;  // of the last listener that has any
  std::atomic<bool> draining_ = false;
  ConnectionsByAddress by_address_;
  std::size_t next_worker_ = 0;  // used on the accepting thread only
  // The same. A search for room that has failed is not repeated for each connection of a flood.
  WantedRoom missing_room_;
  Clock::time_point next_search_;
  bool started_ = false;
  raft::Result<void> start_result_;

  std::mutex mutex_;  // held while drain() checks the workers, so that it misses no progress
  std::condition_variable changed_;

  std::mutex local_mutex_;  // guards the following members
  std::vector<std::weak_ptr<LocalConnection>> local_connections_;
  bool accepts_local_ = true;
};

ServerImpl::ServerImpl(ServerOptions options, ServerObserver observer, raft::LogSink log)
    : shared_(options, std::move(observer), std::move(log), slow_threads()) {
  const std::size_t count = thread_count(options.io_threads);
  for (std::size_t i = 0; i < count; ++i) {
    workers_.push_back(std::make_unique<ServerWorker>(shared_, "kv-rpc-" + std::to_string(i),
                                                      [this] { report_progress(); }));
  }
}

raft::Result<void> ServerImpl::prepare() {
  for (const auto& worker : workers_) RETURN_IF_ERROR(worker->loop().prepare());
  return shared_.slow_tasks->start();
}

/// The thread of the first worker accepts the connections of all workers.
raft::Result<std::unique_ptr<raft::Listener>> ServerImpl::make_listener(
    const std::optional<TlsOptions>& tls) {
  RETURN_IF_ERROR(prepare());
  raft::ListenerOptions options{.tls = std::nullopt,
                                .timeouts = {},
                                .clients = "new clients",
                                .log = shared_.log,
                                .descriptors_max = shared_.options.descriptors_max,
                                .is_full = [this](const auto& peer) { return reason_if_full(peer); },
                                .on_refused = [this] { shared_.report(ConnectionEvent::kRefused); },
                                .handshake_threads = workers_.size(),
                                .refusal = h2_refusal,
                                .make_room = std::bind_front(&ServerImpl::begin_to_make_room, this)};
  if (tls) {
    // Listeners with the same files share them, so that changes are loaded and logged once.
    if (!last_tls_ || last_tls_->first != *tls) {
      ASSIGN_OR_RETURN(auto context, raft::TlsContext::for_server(*tls, kServerProtocols, shared_.log));
      last_tls_.emplace(*tls, std::move(context));
    }
    options.tls = last_tls_->second;
    options.tls_is_optional = tls->is_optional;
  }
  return std::make_unique<raft::Listener>(workers_.front()->loop().context(), std::move(options));
}

/// A few more connections than the maximum may be accepted if many arrive at once.
bool ServerImpl::is_full() const {
  std::size_t open = 0;
  for (const auto& worker : workers_) open += worker->open_connections();
  return open >= shared_.options.connections_max;
}

bool ServerImpl::is_full_for(const std::string& peer) const {
  return !peer.starts_with("unix:") &&
         by_address_.count(raft::source_of(peer)) >= shared_.options.connections_per_address_max;
}

/// Returns an empty text if there is room for another connection.
std::string ServerImpl::reason_if_full(const std::string& peer) const {
  if (is_full()) {
    return "the limit of " + std::to_string(shared_.options.connections_max) +
           " client connections is reached; see --max-client-connections";
  }
  if (!is_full_for(peer)) return {};
  shared_.report(ConnectionEvent::kAddressRefused);
  return "the limit of " + std::to_string(shared_.options.connections_per_address_max) +
         " client connections from one address is reached; see --max-connections-per-address";
}

bool ServerImpl::begin_to_make_room(int descriptor, const std::string& peer, const Work& done) {
  WantedRoom wanted;
  if (is_full()) wanted.server = &shared_;
  if (is_full_for(peer)) wanted.address = by_address_.add(raft::source_of(peer)).get();
  if (descriptor >= shared_.options.descriptors_max) wanted.descriptors_max = shared_.options.descriptors_max;
  if (wanted == WantedRoom() || (wanted == missing_room_ && Clock::now() < next_search_)) return false;
  make_room(wanted, [this, wanted, done, inbox = workers_.front()->loop().inbox()](bool is_made) {
    inbox->post([this, wanted, done, is_made] {
      missing_room_ = is_made ? WantedRoom() : wanted;
      next_search_ = Clock::now() + kReviewInterval;
      done();
    });
  });
  return true;
}

raft::Result<std::uint16_t> ServerImpl::listen(const std::string& host, std::uint16_t port,
                                               std::optional<TlsOptions> tls) {
  RAFT_CHECK(!started_);
  ASSIGN_OR_RETURN(auto listener, make_listener(tls));
  ASSIGN_OR_RETURN(port, listener->listen({host, port}));
  listeners_.push_back(std::move(listener));
  return port;
}

raft::Result<void> ServerImpl::listen_unix(const std::string& path, std::optional<TlsOptions> tls) {
  RAFT_CHECK(!started_);
  ASSIGN_OR_RETURN(auto listener, make_listener(tls));
  RETURN_IF_ERROR(listener->listen_unix(path));
  listeners_.push_back(std::move(listener));
  return {};
}

void ServerImpl::start() {
  RAFT_CHECK(!started_);
  start_result_ = prepare();  // cannot fail if there is a listener
  if (!start_result_) return;
  started_ = true;
  for (const auto& listener : listeners_) {
    listener->start(
        [this]() -> auto& { return workers_[next_worker_++ % workers_.size()]->loop().context(); },
        [this](std::unique_ptr<raft::Stream> stream, std::string peer) {
          auto counted = by_address_.add(raft::source_of(peer));
          admit(std::move(stream), std::move(peer), std::move(counted));
        });
  }
  for (const auto& worker : workers_) {
    worker->loop().start();
    offer_room(*worker);
  }
}

raft::Result<std::shared_ptr<LocalConnection>> ServerImpl::connect_locally() {
  RETURN_IF_ERROR(start_result_);
  const std::lock_guard lock(local_mutex_);
  if (!started_ || !accepts_local_)
    return raft::fail(raft::ErrorCode::kUnavailable, "the server", "is not running");
  std::erase_if(local_connections_, [](const auto& one) { return one.expired(); });
  auto connection = std::make_shared<LocalConnection>(*workers_[local_connections_.size() % workers_.size()]);
  local_connections_.push_back(connection);
  return connection;
}

/// Returns the connections of this process.
std::vector<std::shared_ptr<LocalConnection>> ServerImpl::refuse_local_calls() {
  const std::lock_guard lock(local_mutex_);
  accepts_local_ = false;
  std::vector<std::shared_ptr<LocalConnection>> all;
  for (const auto& one : local_connections_) {
    if (auto connection = one.lock()) all.emplace_back(std::move(connection))->refuse_calls();
  }
  return all;
}

/// Passes the connection to the worker that was chosen for it.
void ServerImpl::admit(std::unique_ptr<raft::Stream> stream, std::string peer,
                       std::shared_ptr<const void> counted) {
  const auto& context = stream->socket().get_executor().context();
  const auto found =
      std::ranges::find_if(workers_, [&](const auto& one) { return &one->loop().context() == &context; });
  ServerWorker& worker = **found;
  auto transport = std::make_shared<SocketTransport>(worker.loop(), std::move(stream));
  worker.loop().inbox()->post([this, &worker, transport = std::move(transport), peer = std::move(peer),
                               counted = std::move(counted)] {
    if (!draining_) return worker.add(transport, peer, counted);
    shared_.debug("client-rejected", {{"client", peer}, {"reason", "the server is shutting down"}});
    transport->close();
  });
}

void ServerImpl::report_progress() {
  const std::lock_guard lock(mutex_);
  changed_.notify_all();
}

/// Runs `work` for each worker on the worker's thread, and waits until all have finished.
void ServerImpl::on_each_worker(const std::function<void(ServerWorker&)>& work) {
  raft::Latch done(static_cast<std::ptrdiff_t>(workers_.size()));
  for (const auto& worker : workers_) {
    const bool pushed = worker->loop().inbox()->post([&done, &work, target = worker.get()] {
      work(*target);
      done.count_down();
    });
    if (!pushed) done.count_down();
  }
  done.wait();
}

void ServerImpl::wait_until_none(std::size_t (ServerWorker::*count)() const, Clock::duration limit) {
  std::unique_lock lock(mutex_);
  changed_.wait_for(lock, limit, [&] {
    return std::ranges::all_of(workers_, [count](const auto& worker) { return (*worker.*count)() == 0; });
  });
}

void ServerImpl::drain(std::chrono::milliseconds limit) {
  if (!started_ || draining_.exchange(true)) return;
  on_each_worker([this](ServerWorker& worker) {
    if (&worker != workers_.front().get()) return;
    for (const auto& listener : listeners_) listener->stop();
  });
  const auto local = refuse_local_calls();
  on_each_worker([](ServerWorker& worker) { worker.drain(); });
  const auto deadline = Clock::now() + limit;
  wait_until_none(&ServerWorker::open_unary, limit);
  for (const auto& connection : local) connection->await_calls(deadline);
  on_each_worker([](ServerWorker& worker) { worker.end(); });
  wait_until_none(&ServerWorker::open_connections, kDrainFlushTime);
  stop();
}

void ServerImpl::stop() {
  for (const auto& connection : refuse_local_calls()) connection->close();
  for (const auto& worker : workers_) {
    withdraw_room(*worker);
    worker->loop().stop([&worker] { worker->close_all(); });
  }
  shared_.slow_tasks->stop();
}

}  // namespace

raft::Result<void> prepare(Server& server) {
  return static_cast<ServerImpl&>(server).prepare();
}

std::unique_ptr<Server> Server::create(ServerOptions options, ServerObserver observer, raft::LogSink log) {
  return std::make_unique<ServerImpl>(options, std::move(observer), std::move(log));
}

}  // namespace kv::rpc
