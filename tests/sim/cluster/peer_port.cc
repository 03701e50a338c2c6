#include "tests/sim/cluster/peer_port.h"

#include <algorithm>
#include <utility>

#include "tests/sim/cluster/handshake.h"
#include "tests/sim/cluster/server.h"

namespace sim {
namespace {

raft::Result<std::string> unavailable(const char* why) {
  return raft::fail(raft::ErrorCode::kUnavailable, "peer", why);
}

}  // namespace

PeerPort::PeerPort(Server& server, raft::AsioTransportOptions options)
    : server_(server), options_(std::move(options)) {
  for (const raft::PeerAddress& peer : options_.peers) peers_[peer.id].endpoints = peer.endpoints;
}

raft::Result<void> PeerPort::start(raft::ReceiveHandler /*receive*/, raft::DisconnectHandler /*lost*/) {
  server_.set_port(this);
  return {};
}

void PeerPort::stop() {
  if (server_.port() == this) server_.set_port(nullptr);
}

raft::Result<void> PeerPort::set_peer(raft::PeerAddress address) {
  if (address.endpoints.empty())
    return raft::fail(raft::ErrorCode::kInvalidArgument, "peer", "has no address");
  peers_[address.id].endpoints = std::move(address.endpoints);
  return {};
}

/// As in libraft/net, a connection is kept for as long as it works.
const Server* PeerPort::find(raft::NodeId id) const {
  const auto peer = peers_.find(id);
  if (peer == peers_.end()) return nullptr;
  const Server* best = nullptr;
  for (const raft::Endpoint& endpoint : peer->second.endpoints) {
    const Server* const other = server_.find(endpoint.host);
    if (other == nullptr || other->last_member() != id) continue;
    if (best == nullptr || (is_connected(other) && (other == peer->second.found || !is_connected(best))))
      best = other;
  }
  return peer->second.found = best;
}

bool PeerPort::is_connected(const Server* other) const {
  return other != nullptr && server_.context().network.is_connected(server_.address(), other->address()) &&
         is_admitted_by(*other);
}

/// The keys are checked for each message, so that none passes between two calls of dial(). Messages for other
/// clusters are dropped when they arrive.
bool PeerPort::is_admitted_by(const Server& other) const {
  if (server_.context().options.trusts_network) return true;
  if (server_.port() != this || other.port() == nullptr) return false;
  const raft::AsioTransportOptions& its = other.port()->options_;
  return its.cluster_id != options_.cluster_id || admit_each_other(options_, its);
}

void PeerPort::send(raft::NodeId to, std::vector<raft::Message> messages) {
  const Server* const other = find(to);
  if (server_.member() != nullptr && other != nullptr && is_admitted_by(*other))
    server_.member()->send(other->address(), to, std::move(messages));
}

bool PeerPort::connected(raft::NodeId peer) const {
  return is_connected(find(peer));
}

std::chrono::milliseconds PeerPort::stalled_for(raft::NodeId peer) const {
  const Network& network = server_.context().network;
  const Server* const other = network.drops_large_packets() ? find(peer) : nullptr;
  if (other == nullptr) return {};
  return std::chrono::milliseconds(std::max(network.stalled_for(server_.address(), other->address()),
                                            network.stalled_for(other->address(), server_.address())) /
                                   kMillisecond);
}

std::uint64_t PeerPort::partial_reads() const {
  return server_.context().network.partial_reads(server_.address());
}

bool PeerPort::accepts(raft::NodeId peer, raft::NodeId sender) const {
  const Server* const other = find(peer);
  if (other == nullptr) return true;
  const raft::PeerCounters link{
      .peer = peer, .connected = is_connected(other), .process = other->address().value()};
  return !link.is_other_process(sender.value());
}

void PeerPort::wake() {
  if (server_.member() != nullptr) server_.member()->schedule_step();
}

void PeerPort::dial() {
  const Network& network = server_.context().network;
  for (auto& [id, peer] : peers_) {
    for (const raft::Endpoint& endpoint : peer.endpoints) {
      const Server* const other = server_.find(endpoint.host);
      if (other == nullptr || other->port() == nullptr || other->is_paused()) continue;
      if (!network.is_cut(server_.address(), other->address()) &&
          !network.is_cut(other->address(), server_.address()))
        shake_hands(id, peer, *other);
    }
  }
}

void PeerPort::shake_hands(raft::NodeId id, Peer& peer, const Server& other) {
  const raft::AsioTransportOptions& its = other.port()->options_;
  if (sim::shake_hands(options_, id, its) &&
      std::exchange(peer.accepted_by, other.process()) != other.process() &&
      !other.port()->knows_address_of(options_.self)) {
    its.on_unknown_peer();
  }
}

void ListClient::Inbox::wake() {
  is_woken = true;
  if (std::exchange(is_awaited, false)) server.wake();
}

void ListClient::request(const raft::Endpoint& endpoint, const std::string& body,
                         std::chrono::milliseconds timeout, Done done) {
  // Shared by the response and the timeout, of which the first one counts.
  const auto waiting = std::make_shared<Done>(std::move(done));
  const auto finish = [waiting, weak = std::weak_ptr(inbox_)](const raft::Result<std::string>& result) {
    const std::shared_ptr<Inbox> inbox = weak.lock();
    if (!inbox || !*waiting) return;
    inbox->responses.emplace_back([result, receive = std::exchange(*waiting, nullptr)] { receive(result); });
    inbox->wake();
  };
  const Server& server = inbox_->server;
  server.context().queue.after(micros_of(timeout), [finish] { finish(unavailable("no response")); });
  Server* const other = server.find(endpoint.host);
  if (other == nullptr) return;
  Network& network = server.context().network;
  network.call(server.address(), other->address(), [&network, &server, other, body, finish] {
    if (other->is_paused()) return;
    other->clock().activate();
    const std::string bytes = other->port() == nullptr ? "" : other->port()->respond(body);
    network.call(other->address(), server.address(),
                 [finish, bytes] { finish(bytes.empty() ? unavailable("connection refused") : bytes); });
  });
}

void ListClient::run_until(std::chrono::steady_clock::time_point time) {
  if (!inbox_->is_woken) {
    inbox_->is_awaited = true;
    inbox_->server.sleep(std::max(time - std::chrono::steady_clock::now(), std::chrono::nanoseconds(1)));
  }
  inbox_->is_woken = inbox_->is_awaited = false;
  for (const auto& deliver : std::exchange(inbox_->responses, {})) deliver();
}

}  // namespace sim
