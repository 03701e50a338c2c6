// The transport of one member on the loopback interface, with everything that it has received and logged.
#pragma once

#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "libraft/net/asio_transport.h"
#include "libraft/net/member_list.h"

namespace raft {

inline constexpr std::uint64_t kTestCluster = 0xc1;

/// Options with short timeouts, so that tests of timeouts are fast.
AsioTransportOptions member_options(std::uint64_t id, std::uint16_t port = 0);

/// Sends one request without a body, and waits for the response.
inline Result<std::string> request_member_list(const Endpoint& endpoint, const std::optional<TlsOptions>& tls,
                                               std::chrono::milliseconds timeout) {
  ASSIGN_OR_RETURN(const auto client, MemberListClient::create(tls));
  std::optional<Result<std::string>> response;
  client->request(endpoint, "", timeout, [&response](Result<std::string> got) { response = std::move(got); });
  while (!response) client->run_until(std::chrono::steady_clock::now() + timeout);
  return std::move(*response);
}

/// Used only by the test's thread. The wait_ methods return false after a generous timeout.
class Member {
 public:
  /// Fails the test if the transport cannot be created.
  explicit Member(AsioTransportOptions options);
  explicit Member(std::uint64_t id) : Member(member_options(id)) {}
  ~Member() { transport->stop(); }

  void start();
  /// Adds `other` to the peers of this member.
  void add_peer(const Member& other);
  void add_peer(std::uint64_t id, std::uint16_t port);
  void send(NodeId to, std::vector<Message> messages) { transport->send(to, std::move(messages)); }
  void send(NodeId to, Message message);

  [[nodiscard]] NodeId id() const { return id_; }
  [[nodiscard]] std::uint16_t port() const { return transport->bound_ports().front(); }
  [[nodiscard]] PeerCounters counters(NodeId peer) const;

  bool wait_until(const std::function<bool()>& condition);
  bool wait_connected(NodeId peer);
  /// Waits until `count` messages have arrived from `peer`.
  bool wait_received(NodeId peer, std::size_t count);
  bool wait_logged(const std::string& part);

  [[nodiscard]] std::vector<Message> received(NodeId from) const;
  /// Returns the number of log lines that contain `part`.
  [[nodiscard]] std::size_t logged(const std::string& part) const;

  std::unique_ptr<AsioTransport> transport;

 private:
  [[nodiscard]] std::size_t received_count(NodeId from) const;

  const NodeId id_;
  mutable std::mutex mutex_;  // guards received_, lines_
  std::condition_variable changed_;
  std::vector<std::pair<NodeId, Message>> received_;
  std::vector<std::string> lines_;
};

/// Two members that are connected in both directions.
struct ConnectedPair {
  ConnectedPair();
  Member a{1};
  Member b{2};
};

/// Returns TimeoutNow messages with the terms first, first + 1, ...
std::vector<Message> numbered_messages(std::uint64_t first, std::size_t count);
/// True when `messages` are numbered_messages(first, messages.size()).
bool in_order_from(std::uint64_t first, const std::vector<Message>& messages);

}  // namespace raft
