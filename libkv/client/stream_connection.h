// The connection for a streaming call. Client makes only unary calls.
//
// A stream can be quiet for hours, so silence does not show that its server has vanished. Nor does a late
// response to a probe (probe.h): the link may be slow, or the whole cluster may stall. So, provided that
// uses_probes(), check_or_replace() probes a server that has been silent for kProbeInterval. If it hears
// nothing for kProbeTimeout more, it connects to the other endpoints, while the call stays open.
//
// The invariant is that a call is only given up for something better: another endpoint has completed a
// handshake, this one is still silent then, and the caller agrees that it can resume there. Any sign of life
// from the server before that handshake ends the search.
//
// For example, the machine of a watch's server loses power just after a response, at second 0. It is probed
// at second 2, the search begins at second 3.5, and the watch moves to the first other endpoint that
// connects. If the client's own network is down instead, none connects, and the watch stays until that
// network returns or gRPC's keepalive closes the connection.
#pragma once

#include <condition_variable>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/client/client.h"
#include "libkv/client/dialer.h"
#include "libkv/client/probe.h"

namespace kv::client {

/// The limits of the queue of received messages. While the queue is full, nothing is read from the
/// connection, and flow control makes the server wait.
inline constexpr std::size_t kStreamQueueMax = 256;
inline constexpr std::size_t kStreamQueueBytesMax = 64 << 20;

/// Connects to one endpoint at a time, and makes one call at a time; the watches make theirs on channel(). It
/// has an event loop of its own, because a full queue blocks the loop, which must not delay other calls. Used
/// by one thread.
class StreamConnection {
 public:
  /// `client` provides the settings and the token, and must outlive this object.
  explicit StreamConnection(Client& client) : client_(client) {}
  ~StreamConnection();

  /// The index of the endpoint of the connection, or of the last one.
  [[nodiscard]] std::size_t endpoint() const { return endpoint_; }
  [[nodiscard]] bool is_connected() const { return channel_ && channel_->connected(); }
  /// Connects to the next candidate of `failover`, or to a later one that responds sooner (see Dialer),
  /// unless it is connected. Returns false after it has recorded a failure there, or if the round is over.
  bool connect(Failover& failover, const std::stop_token& stop);
  void disconnect();
  /// Call this when the server has accepted the call. Ends the other attempts to connect, and makes the
  /// client prefer this endpoint if others have failed.
  void settle();
  /// Starts a call after connect(), and sends its first message. `until` limits the request for a token.
  Result<void> open(std::string_view path, std::string request, rpc::CallOptions options, const Until& until);
  [[nodiscard]] bool is_open() const { return stream_ != nullptr; }
  void half_close() { stream_->half_close(); }

  /// Both are empty if `until` has ended the wait.
  struct Received {
    std::optional<std::string> message;
    std::optional<rpc::Status> end;  ///< after the last message
  };
  Received receive(const Until& until);

  /// After connect().
  [[nodiscard]] rpc::Channel& channel() const { return *channel_; }
  /// For rpc::CallOptions::on_received of the calls on channel().
  [[nodiscard]] std::function<void()> listener() const { return probe_.listener(); }
  /// Probes the server, and returns when to call this again. Returns nothing if the server is silent, another
  /// endpoint responds, and `can_resume` agrees, which gets a client for that endpoint. The caller then calls
  /// disconnect(), and the next connect() uses it.
  std::optional<SteadyTime> check_or_replace(const std::stop_token& stop,
                                             const std::function<bool(Client&)>& can_resume);

  /// Whether the last call failed because of its token (see is_refused_token). The next one has a new token.
  bool discard_refused_token(std::string_view message);

 private:
  /// Cancels the call and waits until it has ended.
  void close();
  void on_message(std::string bytes);
  /// Sends a probe if one is due. Returns when to call this again, or nothing if the server is silent.
  std::optional<SteadyTime> check_server();
  /// Goes on connecting to the other endpoints, for a moment. Returns a connection once there is one.
  std::optional<Dialer::Dialed> find_other_endpoint(const std::stop_token& stop);
  Dialer& dialer();
  void stop_dialing();

  Client& client_;
  std::size_t endpoint_ = 0;
  bool has_moved_ = false;               // since the last settle()
  std::vector<std::size_t> candidates_;  // of the search, while the server is silent
  Probe probe_;
  SteadyTime probed_at_;
  SteadyTime next_search_;  // for another endpoint, while the server is silent
  bool is_searching_ = false;
  std::string token_;
  std::mutex mutex_;  // guards the members down to stream_
  std::condition_variable_any changed_;
  std::deque<std::string> queue_;
  std::size_t queue_bytes_ = 0;
  bool closing_ = false;
  std::optional<rpc::Status> status_;
  std::shared_ptr<rpc::ClientStream> stream_;  // shared with its channel
  std::unique_ptr<rpc::ClientLoop> loop_;
  std::shared_ptr<rpc::Channel> channel_;  // shared with its calls
  std::optional<Dialer> dialer_;
  std::optional<Dialer::Dialed> replacement_;  // for the connection to a silent server
};

}  // namespace kv::client
