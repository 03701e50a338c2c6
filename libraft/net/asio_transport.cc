#include "libraft/net/asio_transport.h"

#include <algorithm>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <chrono>
#include <map>
#include <mutex>
#include <optional>
#include <random>
#include <system_error>
#include <thread>
#include <utility>

#include "libraft/base/check.h"
#include "libraft/base/thread_name.h"
#include "libraft/core/describe.h"
#include "libraft/net/codec.h"
#include "libraft/net/net_context.h"
#include "libraft/net/peer.h"
#include "libraft/net/peer_listener.h"

namespace raft {
namespace {

namespace asio = boost::asio;

/// After this number of events, wait() returns even if there are more.
constexpr int kHandlersPerWait = 64;

Result<void> check(const AsioTransportOptions& options) {
  if (options.self == NodeId(0))
    return fail(ErrorCode::kInvalidArgument, "self", "0 is not a valid member ID");
  const auto errors = options.limits.validate();
  if (!errors.empty()) return fail(ErrorCode::kInvalidArgument, "limits", errors.front());
  return {};
}

/// Detects a dead peer within about `limit`: probes begin after half of it without data, and four of them fit
/// into the other half.
TcpTimeouts tcp_timeouts(std::chrono::milliseconds limit) {
  const std::chrono::seconds second(1);
  const auto idle = std::max(second, std::chrono::ceil<std::chrono::seconds>(limit) / 2);
  return {.unacknowledged = limit, .keepalive_idle = idle, .keepalive_interval = std::max(second, idle / 4)};
}

/// Members ask for certificates only if client_cert_auth requires them.
Result<TlsContext> server_tls(TlsOptions options, const LogSink& log) {
  if (!options.client_cert_auth) options.trusted_ca_file.clear();
  return TlsContext::for_server(std::move(options), nullptr, log);
}

/// Not from the seed in the options, which two copies of a member may have in common.
std::uint64_t draw_process_number() {
  std::random_device device;
  return std::uniform_int_distribution<std::uint64_t>(1)(device);
}

NetContext make_context(AsioTransportOptions& options, std::optional<TlsContext> client_tls) {
  return {.self = options.self,
          .cluster_id = options.cluster_id,
          .limits = options.limits,
          .tcp_timeouts = tcp_timeouts(options.limits.tcp_user_timeout),
          .client_tls = std::move(client_tls),
          .receive = {},
          .disconnected = {},
          .member_list = std::move(options.member_list),
          .is_removed = std::move(options.is_removed),
          .on_removed = std::move(options.on_removed),
          .on_other_cluster = std::move(options.on_other_cluster),
          .is_member_certificate = {},
          .log = DeduplicatedLog(std::move(options.log)),
          .stats = {},
          .io_thread = {},
          .process = draw_process_number(),
          .is_leader = std::move(options.is_leader),
          .on_other_leader = std::move(options.on_other_leader)};
}

}  // namespace

class AsioTransport::Impl {
 public:
  Impl(AsioTransportOptions& options, std::optional<TlsContext> client_tls,
       std::optional<TlsContext> server_tls)
      : context_(make_context(options, std::move(client_tls))),
        verifies_hosts_(options.verify_peer_hosts && options.tls && options.tls->client_cert_auth),
        on_unknown_peer_(std::move(options.on_unknown_peer)),
        random_(options.random_seed),
        io_(1),  // tells Asio that a single thread runs it, which saves locking
        work_(io_.get_executor()),
        listener_(io_, context_, std::move(server_tls), [this](NodeId peer) { on_peer_connected(peer); }) {
    context_.is_member_certificate = [this](const Stream& stream) { return is_member_certificate(stream); };
  }

  Result<void> open(const AsioTransportOptions& options) {
    RETURN_IF_ERROR(listener_.open(options.listen));
    for (const PeerAddress& peer : options.peers) RETURN_IF_ERROR(set_peer(peer));
    return {};
  }

  Result<void> start(ReceiveHandler receive, DisconnectHandler disconnected);
  Result<void> start_thread();
  void stop();
  void wait(std::chrono::nanoseconds limit);
  void wake() {
    if (!context_.is_io_thread()) asio::post(io_, [] {});
  }
  void send(NodeId to, std::vector<Message>&& messages);
  Result<void> set_peer(PeerAddress address);
  void remove_peer(NodeId peer);

  [[nodiscard]] bool connected(NodeId peer) const {
    std::lock_guard lock(mutex_);
    const auto found = peers_.find(peer);
    return found != peers_.end() && found->second.for_messages->connected();
  }
  [[nodiscard]] std::chrono::milliseconds round_trip(NodeId peer) const {
    std::lock_guard lock(mutex_);
    const auto found = peers_.find(peer);
    if (found == peers_.end() || !found->second.for_messages->connected())
      return std::chrono::milliseconds::max();
    return std::chrono::floor<std::chrono::milliseconds>(found->second.for_messages->delay());
  }
  [[nodiscard]] std::vector<std::uint16_t> bound_ports() const { return listener_.bound_ports(); }
  [[nodiscard]] TransportCounters counters() const { return context_.stats.read(); }

 private:
  /// The connections to one member. Snapshots have a separate connection, which is opened when the first one
  /// is sent: behind a chunk of a megabyte, a heartbeat would arrive too late.
  struct PeerConnections {
    PeerAddress address;
    std::shared_ptr<Peer> for_messages;  // both are shared with their pending operations
    std::shared_ptr<Peer> for_snapshots;
  };

  void run();
  void on_peer_connected(NodeId peer);
  bool is_member_certificate(const Stream& stream) const;
  void report_unknown_peer() const {
    if (on_unknown_peer_) on_unknown_peer_();
  }
  std::shared_ptr<Peer> make_peer(const PeerAddress& address, ConnectionKind kind);
  std::shared_ptr<Peer> connection_to(NodeId peer, ConnectionKind kind);
  void close_everything();

  // Declared before io_, because pending operations refer to it and are destroyed together with io_.
  NetContext context_;
  const bool verifies_hosts_;
  const std::function<void()> on_unknown_peer_;
  Random random_;  // guarded by mutex_
  asio::io_context io_;
  asio::executor_work_guard<asio::io_context::executor_type> work_;
  PeerListener listener_;  // after start(), used only by the I/O thread, except bound_ports()

  mutable std::mutex mutex_;  // guards peers_, random_
  std::map<NodeId, PeerConnections> peers_;

  std::mutex lifecycle_;  // guards thread_, stopped_
  std::thread thread_;
  bool stopped_ = false;
};

Result<void> AsioTransport::Impl::start(ReceiveHandler receive, DisconnectHandler disconnected) {
  std::lock_guard lock(lifecycle_);
  RAFT_CHECK(!thread_.joinable());
  if (stopped_) return fail(ErrorCode::kUnavailable, "transport", "it was stopped");
  context_.receive = std::move(receive);
  context_.disconnected = disconnected ? std::move(disconnected) : [](NodeId) {};
  asio::post(io_, [this] { listener_.start(); });
  return {};
}

Result<void> AsioTransport::Impl::start_thread() {
  std::lock_guard lock(lifecycle_);
  if (stopped_) return fail(ErrorCode::kUnavailable, "transport", "it was stopped");
  try {
    thread_ = std::thread([this]() noexcept { run(); });
  } catch (const std::system_error& error) {
    return fail(ErrorCode::kUnavailable, "transport", std::string("no thread: ") + error.what());
  }
  return {};
}

void AsioTransport::Impl::run() {
  set_thread_name("raft-net");
  context_.io_thread.store(std::this_thread::get_id());
  io_.run();
}

void AsioTransport::Impl::wait(std::chrono::nanoseconds limit) {
  context_.io_thread.store(std::this_thread::get_id(), std::memory_order_relaxed);
  // run_one_for() does nothing without a limit.
  const std::size_t handled = limit.count() > 0 ? io_.run_one_for(limit) : io_.poll_one();
  if (handled == 0) return;
  for (int handlers = 1; handlers < kHandlersPerWait && io_.poll_one() > 0; ++handlers) {
  }
}

void AsioTransport::Impl::stop() {
  std::lock_guard lock(lifecycle_);
  if (std::exchange(stopped_, true)) return;
  if (!thread_.joinable()) return close_everything();
  RAFT_CHECK(thread_.get_id() != std::this_thread::get_id());
  asio::post(io_, [this] { close_everything(); });
  thread_.join();
}

void AsioTransport::Impl::close_everything() {
  listener_.stop();
  {
    std::lock_guard lock(mutex_);
    for (const auto& [id, connections] : peers_) {
      connections.for_messages->stop();
      if (connections.for_snapshots) connections.for_snapshots->stop();
    }
  }
  // Stop without waiting for the handlers of cancelled operations.
  io_.stop();
}

void AsioTransport::Impl::send(NodeId to, std::vector<Message>&& messages) {
  // Pass on consecutive messages for the same connection together. Usually, these are all messages.
  for (auto first = messages.begin(); first != messages.end();) {
    const ConnectionKind kind = connection_kind(*first);
    const auto end = std::find_if(first, messages.end(),
                                  [&](const Message& message) { return connection_kind(message) != kind; });
    const std::shared_ptr<Peer> connection = connection_to(to, kind);
    if (connection == nullptr) {
      context_.stats.for_peer(to)->messages_dropped += static_cast<std::uint64_t>(end - first);
    } else if (first == messages.begin() && end == messages.end()) {
      return connection->send(kind, std::move(messages));
    } else {
      connection->send(kind, {std::make_move_iterator(first), std::make_move_iterator(end)});
    }
    first = end;
  }
}

std::shared_ptr<Peer> AsioTransport::Impl::make_peer(const PeerAddress& address, ConnectionKind kind) {
  auto peer = std::make_shared<Peer>(io_, context_, address, kind, Random(random_.next()));
  asio::post(io_, [peer] { peer->start(); });
  return peer;
}

/// Returns null if the peer is unknown.
std::shared_ptr<Peer> AsioTransport::Impl::connection_to(NodeId peer, ConnectionKind kind) {
  const std::lock_guard lock(mutex_);
  const auto found = peers_.find(peer);
  if (found == peers_.end()) return nullptr;
  PeerConnections& connections = found->second;
  if (kind != ConnectionKind::kSnapshots) return connections.for_messages;
  if (!connections.for_snapshots) connections.for_snapshots = make_peer(connections.address, kind);
  return connections.for_snapshots;
}

Result<void> AsioTransport::Impl::set_peer(PeerAddress address) {
  const std::string where = "peer " + describe(address.id);
  if (address.id == NodeId(0)) return fail(ErrorCode::kInvalidArgument, where, "0 is not a valid member ID");
  if (address.id == context_.self) return fail(ErrorCode::kInvalidArgument, where, "it is this member");
  if (address.endpoints.empty()) return fail(ErrorCode::kInvalidArgument, where, "it has no endpoint");
  std::lock_guard lock(mutex_);
  PeerConnections& connections = peers_[address.id];
  if (!connections.for_messages) connections.for_messages = make_peer(address, ConnectionKind::kMessages);
  for (const auto& peer : {connections.for_messages, connections.for_snapshots}) {
    if (peer) asio::post(io_, [peer, address] { peer->set_address(address); });
  }
  connections.address = std::move(address);
  return {};
}

void AsioTransport::Impl::remove_peer(NodeId id) {
  std::lock_guard lock(mutex_);
  const auto found = peers_.find(id);
  if (found == peers_.end()) return;
  for (const auto& peer : {found->second.for_messages, found->second.for_snapshots}) {
    if (peer) asio::post(io_, [peer] { peer->stop(); });
  }
  peers_.erase(found);
  // The handshake is not repeated on an established connection. So the peer is disconnected, and learns that
  // it was removed when it connects again.
  asio::post(io_, [this, id] { listener_.disconnect(id); });
}

bool AsioTransport::Impl::is_member_certificate(const Stream& stream) const {
  if (!verifies_hosts_) return true;
  std::unique_lock lock(mutex_);
  for (const auto& [id, connections] : peers_) {
    const auto& endpoints = connections.address.endpoints;
    const auto belongs = [&](const Endpoint& one) { return stream.certificate_is_valid_for(one.host); };
    if (std::ranges::any_of(endpoints, belongs)) return true;
  }
  lock.unlock();
  report_unknown_peer();
  return false;
}

void AsioTransport::Impl::on_peer_connected(NodeId id) {
  PeerConnections connections;
  {
    std::lock_guard lock(mutex_);
    const auto found = peers_.find(id);
    if (found != peers_.end()) connections = found->second;
  }
  if (!connections.for_messages) return report_unknown_peer();
  connections.for_messages->reconnect_now();
  if (connections.for_snapshots) connections.for_snapshots->reconnect_now();
}

AsioTransport::AsioTransport(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

AsioTransport::~AsioTransport() {
  impl_->stop();
}

Result<std::unique_ptr<AsioTransport>> AsioTransport::create(AsioTransportOptions options) try {
  RETURN_IF_ERROR(check(options));
  std::optional<TlsContext> client_context;
  std::optional<TlsContext> server_context;
  if (options.tls) {
    ASSIGN_OR_RETURN(client_context, TlsContext::for_client(*options.tls, nullptr, options.log));
    ASSIGN_OR_RETURN(server_context, server_tls(*options.tls, options.log));
  }
  auto impl = std::make_unique<Impl>(options, std::move(client_context), std::move(server_context));
  RETURN_IF_ERROR(impl->open(options));
  return std::make_unique<AsioTransport>(std::move(impl));
} catch (const std::system_error& error) {
  // Asio and OpenSSL throw exceptions if the process has run out of file descriptors or memory.
  return fail(ErrorCode::kUnavailable, "transport", error.what());
}

Result<void> AsioTransport::start(ReceiveHandler receive, DisconnectHandler disconnected) {
  RETURN_IF_ERROR(impl_->start(std::move(receive), std::move(disconnected)));
  return impl_->start_thread();
}
Result<void> AsioTransport::start_without_thread(ReceiveHandler receive, DisconnectHandler disconnected) {
  return impl_->start(std::move(receive), std::move(disconnected));
}
void AsioTransport::wait(std::chrono::nanoseconds limit) {
  impl_->wait(limit);
}
void AsioTransport::wake() {
  impl_->wake();
}
void AsioTransport::stop() {
  impl_->stop();
}
void AsioTransport::send(NodeId to, std::vector<Message> messages) {
  impl_->send(to, std::move(messages));
}
bool AsioTransport::connected(NodeId peer) const {
  return impl_->connected(peer);
}
std::chrono::milliseconds AsioTransport::round_trip(NodeId peer) const {
  return impl_->round_trip(peer);
}
Result<void> AsioTransport::set_peer(PeerAddress address) {
  return impl_->set_peer(std::move(address));
}
void AsioTransport::remove_peer(NodeId peer) {
  impl_->remove_peer(peer);
}
std::vector<std::uint16_t> AsioTransport::bound_ports() const {
  return impl_->bound_ports();
}
TransportCounters AsioTransport::counters() const {
  return impl_->counters();
}

}  // namespace raft
