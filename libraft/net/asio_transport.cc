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
#include <thread>
#include <utility>

#include "libraft/base/check.h"
#include "libraft/base/thread.h"
#include "libraft/core/describe.h"
#include "libraft/net/alarm.h"
#include "libraft/net/codec.h"
#include "libraft/net/net_context.h"
#include "libraft/net/peer.h"
#include "libraft/net/peer_listener.h"
#include "libraft/net/peer_url.h"
#include "libraft/socket/event_loop.h"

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

/// Not from the seed in the options, which two copies of a member may have in common.
std::uint64_t draw_process_number() {
  std::random_device device;
  return std::uniform_int_distribution<std::uint64_t>(1)(device);
}

}  // namespace

/// The state of a transport, and the work of its I/O thread.
class AsioTransport::Impl {
 public:
  Impl(AsioTransportOptions options, std::optional<TlsContext> client_tls,
       std::optional<TlsContext> server_tls)
      : context{std::move(options), std::move(client_tls), draw_process_number(),
                [this](const Stream& stream) { return is_member_certificate(stream); },
                [this](NodeId peer) { on_peer_connected(peer); }},
        listener(io, context, std::move(server_tls)) {}

  /// The connections to one member. Snapshots have a separate connection, which is opened when the first one
  /// is sent: behind a chunk of a megabyte, a heartbeat would arrive too late.
  struct PeerConnections {
    std::vector<Url> urls;
    std::shared_ptr<Peer> for_messages;  // both are shared with their pending operations
    std::shared_ptr<Peer> for_snapshots;
  };

  void begin();
  void run();
  void on_peer_connected(NodeId peer);
  bool is_member_certificate(const Stream& stream) const;
  void report_unknown_peer() const {
    if (context.on_unknown_peer) context.on_unknown_peer();
  }
  std::shared_ptr<Peer> make_peer(NodeId id, const std::vector<Url>& urls, ConnectionKind kind);
  std::shared_ptr<Peer> connection_to(NodeId peer, ConnectionKind kind);
  void close_everything();

  // Declared before io, because pending operations refer to it and are destroyed together with io.
  NetContext context;
  Random random{context.random_seed};  // guarded by mutex
  asio::io_context io{1};              // tells Asio that a single thread runs it, which saves locking
  asio::executor_work_guard<asio::io_context::executor_type> work{io.get_executor()};
  PeerListener listener;  // after start(), used only by the I/O thread, except bound_ports()
  std::unique_ptr<Alarm> alarm;

  mutable std::mutex mutex;  // guards peers, random
  std::map<NodeId, PeerConnections> peers;

  std::mutex lifecycle;  // guards thread, listens, stopped
  std::jthread thread;
  bool listens = false;  // start() is repeated if it gets no thread
  bool stopped = false;
};

Result<void> AsioTransport::start_without_thread(ReceiveHandler receive, DisconnectHandler disconnected) {
  std::lock_guard lock(impl_->lifecycle);
  RAFT_CHECK(!impl_->thread.joinable());
  if (impl_->stopped) return fail(ErrorCode::kUnavailable, "transport", "it was stopped");
  impl_->context.receive = std::move(receive);
  impl_->context.disconnected = disconnected ? std::move(disconnected) : [](NodeId) {};
  if (!std::exchange(impl_->listens, true)) asio::post(impl_->io, [this] { impl_->begin(); });
  return {};
}

Result<void> AsioTransport::start(ReceiveHandler receive, DisconnectHandler disconnected) {
  RETURN_IF_ERROR(start_without_thread(std::move(receive), std::move(disconnected)));
  std::lock_guard lock(impl_->lifecycle);
  if (impl_->stopped) return fail(ErrorCode::kUnavailable, "transport", "it was stopped");
  ASSIGN_OR_RETURN(impl_->thread, start_thread("raft-net", [this] { impl_->run(); }));
  return {};
}

void AsioTransport::Impl::begin() {
  context.is_started = true;
  listener.start();
  std::unique_lock lock(mutex);
  const std::map<NodeId, PeerConnections> all = peers;
  lock.unlock();
  for (const auto& [id, connections] : all) {
    connections.for_messages->start();
    if (connections.for_snapshots) connections.for_snapshots->start();
  }
}

void AsioTransport::Impl::run() {
  context.io_thread.store(std::this_thread::get_id());
  io.run();
}

void AsioTransport::wait(std::chrono::nanoseconds limit) {
  impl_->context.io_thread.store(std::this_thread::get_id(), std::memory_order_relaxed);
  // run_one_for() does nothing without a limit.
  const std::size_t handled = limit.count() > 0 ? impl_->io.run_one_for(limit) : impl_->io.poll_one();
  if (handled == 0) return;
  for (int handlers = 1; handlers < kHandlersPerWait && impl_->io.poll_one() > 0; ++handlers) {
  }
}

void AsioTransport::wake() {
  if (!impl_->context.is_io_thread()) asio::post(impl_->io, [] {});
}

bool AsioTransport::wake_at(std::chrono::steady_clock::time_point when) {
  impl_->alarm->set(when);
  return true;
}

void AsioTransport::stop() {
  std::lock_guard lock(impl_->lifecycle);
  if (std::exchange(impl_->stopped, true)) return;
  if (!impl_->thread.joinable()) return impl_->close_everything();
  RAFT_CHECK(impl_->thread.get_id() != std::this_thread::get_id());
  asio::post(impl_->io, [this] { impl_->close_everything(); });
  impl_->thread.join();
}

void AsioTransport::Impl::close_everything() {
  listener.stop();
  {
    std::lock_guard lock(mutex);
    for (const auto& [id, connections] : peers) {
      connections.for_messages->stop();
      if (connections.for_snapshots) connections.for_snapshots->stop();
    }
  }
  // Stop without waiting for the handlers of cancelled operations.
  io.stop();
}

void AsioTransport::send(NodeId to, std::vector<Message> messages) {
  // Pass on consecutive messages for the same connection together. Usually, these are all messages.
  for (auto first = messages.begin(); first != messages.end();) {
    const ConnectionKind kind = connection_kind(*first);
    const auto end = std::find_if(first, messages.end(),
                                  [&](const Message& message) { return connection_kind(message) != kind; });
    const std::shared_ptr<Peer> connection = impl_->connection_to(to, kind);
    if (connection == nullptr) {
      impl_->context.stats.for_peer(to)->messages_dropped += static_cast<std::uint64_t>(end - first);
    } else if (first == messages.begin() && end == messages.end()) {
      return connection->send(kind, std::move(messages));
    } else {
      connection->send(kind, {std::make_move_iterator(first), std::make_move_iterator(end)});
    }
    first = end;
  }
}

std::shared_ptr<Peer> AsioTransport::Impl::make_peer(NodeId id, const std::vector<Url>& urls,
                                                     ConnectionKind kind) {
  auto peer = std::make_shared<Peer>(io, context, id, urls, kind, Random(random.next()));
  asio::post(io, [peer] { peer->start(); });
  return peer;
}

/// Returns null if the peer is unknown.
std::shared_ptr<Peer> AsioTransport::Impl::connection_to(NodeId peer, ConnectionKind kind) {
  const std::lock_guard lock(mutex);
  const auto found = peers.find(peer);
  if (found == peers.end()) return nullptr;
  PeerConnections& connections = found->second;
  if (kind != ConnectionKind::kSnapshots) return connections.for_messages;
  if (!connections.for_snapshots) connections.for_snapshots = make_peer(peer, connections.urls, kind);
  return connections.for_snapshots;
}

Result<void> PeerTransport::set_peer_urls(NodeId peer, const std::vector<Url>& urls) {
  return set_peer({.id = peer, .endpoints = endpoints_of(urls)});
}

Result<void> AsioTransport::set_peer(PeerAddress address) {
  return set_peer_urls(address.id, urls_at(address.endpoints, impl_->context.tls.has_value()));
}

Result<void> AsioTransport::set_peer_urls(NodeId id, const std::vector<Url>& urls) {
  const std::string where = "peer " + describe(id);
  if (id == NodeId(0)) return fail(ErrorCode::kInvalidArgument, where, "0 is not a valid member ID");
  if (id == impl_->context.self) return fail(ErrorCode::kInvalidArgument, where, "it is this member");
  if (urls.empty()) return fail(ErrorCode::kInvalidArgument, where, "it has no endpoint");
  std::lock_guard lock(impl_->mutex);
  Impl::PeerConnections& connections = impl_->peers[id];
  if (!connections.for_messages)
    connections.for_messages = impl_->make_peer(id, urls, ConnectionKind::kMessages);
  for (const auto& peer : {connections.for_messages, connections.for_snapshots}) {
    if (peer) asio::post(impl_->io, [peer, urls] { peer->set_urls(urls); });
  }
  connections.urls = urls;
  return {};
}

void AsioTransport::remove_peer(NodeId id) {
  std::lock_guard lock(impl_->mutex);
  const auto found = impl_->peers.find(id);
  if (found == impl_->peers.end()) return;
  for (const auto& peer : {found->second.for_messages, found->second.for_snapshots}) {
    if (peer) asio::post(impl_->io, [peer] { peer->stop(); });
  }
  impl_->peers.erase(found);
  // The handshake is not repeated on an established connection. So the peer is disconnected, and learns that
  // it was removed when it connects again.
  asio::post(impl_->io, [this, id] { impl_->listener.disconnect(id); });
}

bool AsioTransport::Impl::is_member_certificate(const Stream& stream) const {
  if (!stream.has_tls()) return true;  // it has connected to an http URL
  if (!context.verify_peer_hosts || !context.tls->client_cert_auth || !context.tls->allowed_uris.empty())
    return true;
  std::unique_lock lock(mutex);
  for (const auto& [id, connections] : peers) {
    const auto belongs = [&](const Url& one) { return stream.certificate_is_valid_for(one.host); };
    if (std::ranges::any_of(connections.urls, belongs)) return true;
  }
  lock.unlock();
  report_unknown_peer();
  return false;
}

void AsioTransport::Impl::on_peer_connected(NodeId id) {
  PeerConnections connections;
  {
    std::lock_guard lock(mutex);
    const auto found = peers.find(id);
    if (found != peers.end()) connections = found->second;
  }
  if (!connections.for_messages) return report_unknown_peer();
  connections.for_messages->start();
  if (connections.for_snapshots) connections.for_snapshots->start();
}

AsioTransport::AsioTransport(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

AsioTransport::~AsioTransport() {
  stop();
}

Result<std::unique_ptr<AsioTransport>> AsioTransport::create(AsioTransportOptions options) {
  RETURN_IF_ERROR(check(options));
  if (options.listen_urls.empty()) options.listen_urls = urls_at(options.listen, options.tls.has_value());
  const bool listens_with_tls = std::ranges::any_of(options.listen_urls, &Url::has_tls);
  if (listens_with_tls && !options.tls) return fail(ErrorCode::kInvalidArgument, "listen_urls", kNoPeerTls);
  std::optional<TlsContext> tls;
  if (options.tls) {
    PeerTlsOptions own{
        .tls = *options.tls, .listens = listens_with_tls, .verify_peer_hosts = options.verify_peer_hosts};
    for (const Url& url : options.advertised_urls) own.hosts.push_back(url.host);
    ASSIGN_OR_RETURN(tls, TlsContext::for_peers(std::move(own), options.log));
  }
  auto impl = std::make_unique<Impl>(options, tls, listens_with_tls ? tls : std::nullopt);
  RETURN_IF_ERROR(open_event_loop(impl->io));
  ASSIGN_OR_RETURN(impl->alarm, Alarm::open(impl->io));
  RETURN_IF_ERROR(impl->listener.open(options.listen_urls));
  auto transport = std::make_unique<AsioTransport>(std::move(impl));
  for (const auto& [id, urls] : options.peer_urls) RETURN_IF_ERROR(transport->set_peer_urls(id, urls));
  if (!options.peer_urls.empty()) return transport;
  for (const PeerAddress& peer : options.peers) RETURN_IF_ERROR(transport->set_peer(peer));
  return transport;
}

bool AsioTransport::connected(NodeId peer) const {
  return round_trip(peer) != std::chrono::milliseconds::max();
}

std::chrono::milliseconds AsioTransport::round_trip(NodeId peer) const {
  std::lock_guard lock(impl_->mutex);
  const auto found = impl_->peers.find(peer);
  if (found == impl_->peers.end() || !found->second.for_messages->connected())
    return std::chrono::milliseconds::max();
  return std::chrono::floor<std::chrono::milliseconds>(found->second.for_messages->delay());
}

std::chrono::milliseconds AsioTransport::stalled_for(NodeId peer) const {
  std::lock_guard lock(impl_->mutex);
  const auto found = impl_->peers.find(peer);
  if (found == impl_->peers.end()) return {};
  return std::max(found->second.for_messages->stalled_for(), impl_->context.reported_stalls.of(peer));
}

std::uint64_t AsioTransport::partial_reads() const {
  return impl_->context.partial_reads;
}

std::vector<std::uint16_t> AsioTransport::bound_ports() const {
  return impl_->listener.bound_ports();
}

TransportCounters AsioTransport::counters() const {
  return impl_->context.stats.read();
}

}  // namespace raft
