#include "libraft/net/peer_listener.h"

#include <algorithm>
#include <utility>

namespace raft {

PeerListener::PeerListener(boost::asio::io_context& io, NetContext& context, std::optional<TlsContext> tls,
                           std::function<void(NodeId)> on_peer_connected)
    : io_(io),
      context_(context),
      on_peer_connected_(std::move(on_peer_connected)),
      listener_(io, {.tls = std::move(tls),
                     .timeouts = context.tcp_timeouts(),
                     .clients = "connections from other members",
                     .log = event_sink([&context](LogLevel level, auto event, const LogFields& fields) {
                       context.event_log.report(level, log_line(event, fields), "", event, fields);
                     }),
                     .descriptors_max = context.limits.descriptors_max,
                     .is_full = {},
                     .on_refused = [&context] { context.stats.rejected += 1; }}) {}

Result<void> PeerListener::open(const std::vector<Endpoint>& endpoints) {
  for (const Endpoint& endpoint : endpoints) {
    ASSIGN_OR_RETURN(ports_.emplace_back(), listener_.listen(endpoint));
  }
  return {};
}

void PeerListener::start() {
  listener_.start([this]() -> boost::asio::io_context& { return io_; },
                  [this](std::unique_ptr<Stream> stream, const std::string& remote) {
                    admit(std::move(stream), remote);
                  });
}

void PeerListener::stop() {
  listener_.stop();
  for (const auto& [key, connection] : connections_) connection->close();
  accepted_.clear();
  connections_.clear();
}

void PeerListener::disconnect(NodeId peer) {
  for (const auto kind : {ConnectionKind::kMessages, ConnectionKind::kSnapshots, ConnectionKind::kEntries})
    close(peer, kind);
}

void PeerListener::close(NodeId peer, ConnectionKind kind) {
  const auto found = accepted_.find({peer, kind});
  if (found == accepted_.end()) return;
  found->second->close();
  connections_.erase(found->second);
  accepted_.erase(found);
}

void PeerListener::admit(std::unique_ptr<Stream> stream, const std::string& remote) {
  if (connections_.size() >= context_.limits.connections_max) {
    context_.stats.rejected += 1;
    const std::string limit = std::to_string(context_.limits.connections_max);
    context_.event_log.report(
        LogLevel::kWarning, "connections", "full", "peer-connection-rejected",
        {{"address", remote},
         {"reason", "the limit of " + limit + " connections from other members is reached"}});
    if (!make_room()) return;
  }
  context_.stats.accepted += 1;
  auto connection = std::make_shared<IncomingConnection>(std::move(stream), context_, remote,
                                                         static_cast<IncomingConnectionEvents&>(*this));
  connections_.emplace(connection.get(), connection);
  connection->start();
}

/// Closes the connection that has waited longest for its handshake. Otherwise, anybody could keep members
/// from connecting, with connections that do nothing. Returns false if all have completed the handshake.
bool PeerListener::make_room() {
  const auto order = [](const auto& one) {
    return std::pair(one.second->peer().has_value(), one.second->opened());
  };
  const auto oldest = std::ranges::min_element(connections_, {}, order);
  if (oldest == connections_.end() || oldest->second->peer()) return false;
  oldest->second->close();
  connections_.erase(oldest);
  return true;
}

/// A peer that connects again has given up its old connection, even if this side has not noticed it yet. The
/// old connection is closed, so that messages in transit there cannot arrive after newer ones.
void PeerListener::on_accepted(IncomingConnection& connection, NodeId peer) {
  close(peer, connection.kind());
  if (connection.kind() == ConnectionKind::kMessages) close(peer, ConnectionKind::kEntries);
  accepted_[{peer, connection.kind()}] = &connection;
  if (connection.kind() != ConnectionKind::kEntries) on_peer_connected_(peer);
}

void PeerListener::on_closed(IncomingConnection& connection) {
  const auto peer = connection.peer();
  if (peer) {
    const auto current = accepted_.find({*peer, connection.kind()});
    if (current != accepted_.end() && current->second == &connection) accepted_.erase(current);
    if (connection.kind() == ConnectionKind::kMessages) {
      // Entries that arrived after the report would make a dead leader seem alive, and delay the election.
      close(*peer, ConnectionKind::kEntries);
      context_.disconnected(*peer);
    }
  }
  connections_.erase(&connection);
  // Not as soon as there is room for one: during a flood, there would be a line for each connection.
  if (connections_.size() <= context_.limits.connections_max / 2) context_.event_log.clear("connections");
}

}  // namespace raft
