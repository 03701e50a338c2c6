// The connection for a streaming call. Client makes only unary calls.
#pragma once

#include <atomic>
#include <condition_variable>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "libkv/client/client.h"

namespace kv::client {

/// The limits of the queue of received messages. While the queue is full, nothing is read from the
/// connection, and flow control makes the server wait.
inline constexpr std::size_t kStreamQueueMax = 256;
inline constexpr std::size_t kStreamQueueBytesMax = 64 << 20;

/// Connects to one endpoint at a time, and makes one call at a time. It has an event loop of its own, because
/// a full queue blocks the loop, which must not delay other calls. Only send() is thread-safe.
class StreamConnection {
 public:
  /// `client` provides the settings and the token, and must outlive this object.
  explicit StreamConnection(Client& client, std::size_t first_endpoint = 0)
      : client_(client), endpoint_(first_endpoint) {}
  KV_EXPORT ~StreamConnection();

  /// The endpoint that connect() uses.
  [[nodiscard]] const Endpoint& endpoint() const;
  /// Closes the connection. The next one is made to the next endpoint, and after the last one to the first.
  void next_endpoint();
  /// Connects to endpoint() within `timeout` and settings.dial_timeout, unless it is connected.
  raft::Result<void> connect(std::chrono::milliseconds timeout = std::chrono::milliseconds::max());
  /// Starts a call after connect(), and sends its first message. `until` limits the request for a token.
  Result<void> open(std::string_view path, std::string request, rpc::CallOptions options, const Until& until);
  [[nodiscard]] bool is_open() const { return stream_ != nullptr; }
  /// Does nothing if no call is open.
  void send(std::string message);
  void half_close() { stream_->half_close(); }

  /// Both are empty if `until` has ended the wait.
  struct Received {
    std::optional<std::string> message;
    std::optional<rpc::Status> end;  ///< after the last message
  };
  Received receive(const Until& until);

  /// Finds out in the background whether the server of the open call is kvd.
  void identify_server();
  [[nodiscard]] bool is_kvd() const { return *is_kvd_; }

  /// Whether the last call failed because of its token (see is_refused_token). The next one has a new token.
  bool discard_refused_token(std::string_view message);

 private:
  /// Cancels the call and waits until it has ended.
  void close();
  void on_message(std::string bytes);

  Client& client_;
  std::size_t endpoint_ = 0;
  std::string token_;
  std::shared_ptr<std::atomic<bool>> is_kvd_;  // shared with a callback
  std::mutex mutex_;                           // guards the members down to stream_
  std::condition_variable_any changed_;
  std::deque<std::string> queue_;
  std::size_t queue_bytes_ = 0;
  bool closing_ = false;
  std::optional<rpc::Status> status_;
  std::shared_ptr<rpc::ClientStream> stream_;  // shared with its channel
  std::unique_ptr<rpc::ClientLoop> loop_;
  std::shared_ptr<rpc::Channel> channel_;  // shared with its calls
};

}  // namespace kv::client
