// Accepts the connections of other members, and owns them.
#pragma once

#include <boost/asio/io_context.hpp>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/net/handshake.h"
#include "libraft/net/net_context.h"
#include "libraft/socket/listener.h"

namespace raft {

class IncomingConnection;

/// open must be called before the I/O thread starts. All other methods must be called on the I/O thread,
/// except bound_ports.
class PeerListener {
 public:
  /// `tls` is required for https URLs.
  PeerListener(boost::asio::io_context& io, NetContext& context, std::optional<TlsContext> tls);

  /// Binds all addresses of each URL and listens on them. Until start(), new connections wait in the
  /// kernel. kUnavailable names the address that cannot be used.
  Result<void> open(const std::vector<Url>& urls);
  /// The ports on which it listens, in the order of the URLs. May be called by any thread after open.
  [[nodiscard]] const std::vector<std::uint16_t>& bound_ports() const { return ports_; }

  void start();
  /// Closes the connections that `peer` has opened. It may connect again.
  void disconnect(NodeId peer);
  /// Closes all sockets and connections.
  void stop();

  /// The handshake of `connection` is complete. No message from its peer has been delivered yet.
  void on_accepted(const IncomingConnection& connection);
  /// Closes `connection`, which has ended. This is the last call for it.
  void on_ended(const IncomingConnection& connection);

 private:
  void admit(std::unique_ptr<Stream> stream, const std::string& remote);
  bool make_room();
  void close_if(const std::function<bool(const IncomingConnection&)>& condition);

  boost::asio::io_context& io_;
  NetContext& context_;
  Listener listener_;
  std::vector<std::uint16_t> ports_;
  // Oldest first. Shared with their own pending operations.
  std::vector<std::shared_ptr<IncomingConnection>> connections_;
};

}  // namespace raft
