#include "tests/sim/nodes/network.h"

#include <cstdint>
#include <utility>
#include <variant>

#include "tests/sim/cluster/handshake.h"
#include "tests/sim/nodes/host.h"

namespace sim::nodes {
namespace {

/// Returns the port of the host with this name, or null if `from` cannot reach it.
Port* reach(const Host& from, const std::string& name) {
  const World& world = from.world();
  const Host& to = world.hosts.at(name);
  const bool is_cut = world.cuts.contains({from.options.self, to.options.self}) ||
                      world.cuts.contains({to.options.self, from.options.self});
  return is_cut ? nullptr : to.port;
}

bool is_port_of(const Port* port, std::uint64_t cluster, raft::NodeId member) {
  return port != nullptr && port->options().cluster_id == cluster && port->options().self == member;
}

void transmit(World& world, EventQueue::Event arrive) {
  constexpr Micros kDelay = 5 * kMillisecond;
  world.queue.after(world.is_network_ordered ? kDelay : world.random.long_tailed(kDelay), std::move(arrive));
}

}  // namespace

Port::Port(Host& host, raft::AsioTransportOptions options) : host_(host), options_(std::move(options)) {
  for (const raft::PeerAddress& peer : options_.peers) hosts_[peer.id] = peer.endpoints.at(0).host;
}

raft::Result<void> Port::start(raft::ReceiveHandler receive, raft::DisconnectHandler /*lost*/) {
  receive_ = std::move(receive);
  host_.port = this;
  return {};
}

void Port::stop() {
  if (host_.port == this) host_.port = nullptr;
}

raft::Result<void> Port::set_peer(raft::PeerAddress peer) {
  hosts_[peer.id] = peer.endpoints.at(0).host;
  return {};
}

bool Port::connected(raft::NodeId peer) const {
  return hosts_.contains(peer) && is_port_of(reach(host_, hosts_.at(peer)), options_.cluster_id, peer);
}

void Port::send(raft::NodeId to, std::vector<raft::Message> messages) {
  if (!connected(to) || (!host_.world().is_network_ordered && host_.world().random.percent(1))) return;
  transmit(host_.world(), [&host = host_, name = hosts_.at(to), cluster = options_.cluster_id,
                           from = options_.self, to, messages = std::move(messages)]() mutable {
    const Port* const other = reach(host, name);
    if (!is_port_of(other, cluster, to)) return;
    other->receive_(from, messages);
  });
}

void Port::dial() {
  for (const auto& [id, name] : hosts_) {
    const Port* const other = reach(host_, name);
    if (other != nullptr && shake_hands(options_, id, other->options_) &&
        !other->hosts_.contains(options_.self))
      other->options_.on_unknown_peer();
  }
}

void ListClient::request(const raft::Endpoint& endpoint, const std::string& body,
                         std::chrono::milliseconds /*timeout*/, Done done) {
  transmit(host_.world(), [&host = host_, responses = responses_, endpoint, body, done = std::move(done)] {
    const Port* const other = reach(host, endpoint.host);
    raft::Result<std::string> response = other != nullptr ? other->options().member_list(body) : "";
    if (response->empty()) response = raft::fail(raft::ErrorCode::kUnavailable, endpoint.host, "no response");
    transmit(host.world(),
             [responses, done, response] { responses->emplace_back([done, response] { done(response); }); });
  });
}

void ListClient::run_until(std::chrono::steady_clock::time_point /*time*/) {
  host_.sleep({});
  for (const auto& deliver : std::exchange(*responses_, {})) deliver();
}

}  // namespace sim::nodes
