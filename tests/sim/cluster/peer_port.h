// What a simulated process has instead of libraft/net.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "libraft/net/asio_transport.h"
#include "libraft/net/member_list.h"

namespace sim {

class Server;

/// Passes messages to the member of its server. Connections are not simulated, but their handshakes are.
class PeerPort final : public raft::PeerTransport {
 public:
  PeerPort(Server& server, raft::AsioTransportOptions options);
  ~PeerPort() override { PeerPort::stop(); }
  PeerPort(const PeerPort&) = delete;
  PeerPort& operator=(const PeerPort&) = delete;
  PeerPort(PeerPort&&) = delete;
  PeerPort& operator=(PeerPort&&) = delete;

  raft::Result<void> start(raft::ReceiveHandler receive, raft::DisconnectHandler lost) override;
  raft::Result<void> start_without_thread(raft::ReceiveHandler receive,
                                          raft::DisconnectHandler lost) override {
    return start(std::move(receive), std::move(lost));
  }
  void stop() override;
  raft::Result<void> set_peer(raft::PeerAddress address) override;
  void remove_peer(raft::NodeId peer) override { peers_.erase(peer); }
  [[nodiscard]] raft::TransportCounters counters() const override { return {}; }
  void send(raft::NodeId to, std::vector<raft::Message> messages) override;
  [[nodiscard]] bool connected(raft::NodeId peer) const override;
  [[nodiscard]] std::chrono::milliseconds stalled_for(raft::NodeId peer) const override;
  [[nodiscard]] std::uint64_t partial_reads() const override;
  void wait(std::chrono::nanoseconds /*limit*/) override {}
  void wake() override;

  [[nodiscard]] bool knows_address_of(raft::NodeId peer) const { return peers_.contains(peer); }
  /// Whether messages of this member are accepted from the server with the address `sender`.
  [[nodiscard]] bool accepts(raft::NodeId peer, raft::NodeId sender) const;
  /// Makes a handshake with each server at the address of a peer, if that can be reached.
  void dial();
  /// Returns the response to a request for the list of members; empty if there is none.
  [[nodiscard]] std::string respond(std::string_view request) const { return options_.member_list(request); }

 private:
  struct Peer {
    std::vector<raft::Endpoint> endpoints;
    std::uint64_t accepted_by = 0;     // the process that has accepted the last handshake
    mutable const Server* found = {};  // by the last call of find()
  };

  /// The server at one of the addresses of the peer that has its data, or null.
  [[nodiscard]] const Server* find(raft::NodeId id) const;
  [[nodiscard]] bool is_connected(const Server* other) const;
  [[nodiscard]] bool is_admitted_by(const Server& other) const;
  void shake_hands(raft::NodeId id, Peer& peer, const Server& other);

  Server& server_;
  const raft::AsioTransportOptions options_;
  std::map<raft::NodeId, Peer> peers_;
};

/// Sends requests over the simulated network, and waits for them on the main thread of its server.
class ListClient final : public raft::MemberListClient {
 public:
  explicit ListClient(Server& server) : inbox_(std::make_shared<Inbox>(server)) {}

  void request(const raft::Endpoint& endpoint, const std::string& body, std::chrono::milliseconds timeout,
               Done done) override;
  void run_until(std::chrono::steady_clock::time_point time) override;
  void wake() override { inbox_->wake(); }

 private:
  struct Inbox {
    explicit Inbox(Server& own) : server(own) {}
    void wake();

    Server& server;
    std::vector<std::function<void()>> responses;
    bool is_woken = false;
    bool is_awaited = false;
  };

  const std::shared_ptr<Inbox> inbox_;  // requests that are on their way find out whether it still exists
};

}  // namespace sim
