// What the process of a Host has instead of libraft/net. Messages are delayed, reordered and lost, unless
// World::is_network_ordered.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "libraft/net/asio_transport.h"
#include "libraft/net/member_list.h"

namespace sim::nodes {

class Host;

class Port final : public raft::PeerTransport {
 public:
  Port(Host& host, raft::AsioTransportOptions options);
  ~Port() override { Port::stop(); }

  raft::Result<void> start(raft::ReceiveHandler receive, raft::DisconnectHandler lost) override;
  raft::Result<void> start_without_thread(raft::ReceiveHandler receive,
                                          raft::DisconnectHandler lost) override {
    return start(receive, lost);
  }
  void stop() override;
  raft::Result<void> set_peer(raft::PeerAddress peer) override;
  void remove_peer(raft::NodeId peer) override { hosts_.erase(peer); }
  [[nodiscard]] raft::TransportCounters counters() const override { return {}; }
  void send(raft::NodeId to, std::vector<raft::Message> messages) override;
  [[nodiscard]] bool connected(raft::NodeId peer) const override;
  void wait(std::chrono::nanoseconds /*limit*/) override {}
  void wake() override {}

  /// Makes a handshake with each peer that can be reached.
  void dial();
  [[nodiscard]] const raft::AsioTransportOptions& options() const { return options_; }

 private:
  Host& host_;
  const raft::AsioTransportOptions options_;
  raft::ReceiveHandler receive_;
  std::map<raft::NodeId, std::string> hosts_;
};

class ListClient final : public raft::MemberListClient {
 public:
  explicit ListClient(Host& host) : host_(host) {}

  void request(const raft::Endpoint& endpoint, const std::string& body, std::chrono::milliseconds timeout,
               Done done) override;
  /// Returns after the shortest possible sleep, so it need not be woken.
  void run_until(std::chrono::steady_clock::time_point time) override;
  void wake() override {}

 private:
  using Responses = std::vector<std::function<void()>>;

  Host& host_;
  const std::shared_ptr<Responses> responses_ =
      std::make_shared<Responses>();  // requests may outlive this object
};

}  // namespace sim::nodes
