// A stream on the server: a gRPC call, or a plain HTTP request over HTTP/2.
#pragma once

#include <chrono>
#include <cstddef>
#include <list>
#include <string_view>

#include "libkv/rpc/http2/h2_stream.h"
#include "libkv/rpc/loop/loop.h"
#include "libkv/rpc/server/output_budget.h"

namespace kv::rpc {

/// Used on the event loop's thread only.
class ServerStream : public H2Stream {
 public:
  /// Receives a part of the body. The stream must call H2Session::consume() when it has processed it,
  /// or H2Server::expect_request().
  virtual void on_data(std::string_view bytes) = 0;
  virtual void on_peer_end() = 0;
  /// The stream was closed, or the connection was lost. Always the last function that is called.
  virtual void on_closed() = 0;
  /// Queued responses were sent: processes input that was held back because of them.
  virtual void resume_input() = 0;
  /// The server stops. Ends the call.
  virtual void on_shutdown() = 0;
  /// Whether the response is made while it is sent, and is not complete.
  [[nodiscard]] virtual bool has_more_pieces() const = 0;
  /// The stream is about to be reset. Makes no further responses, and releases what they need.
  virtual void abandon() = 0;

  // Used by H2Server.
  std::list<Work> urgent_tasks;  ///< see TaskQueue
  std::list<Work> paced_tasks;
  std::list<Work> slow_tasks;
  std::list<Work> window_tasks;
  std::list<Work> parked_tasks;  ///< paced ones that wait until the client reads this stream
  OutputShare share;
  std::size_t held_bytes = 0;      ///< memory that the request uses
  std::size_t admitted_bytes = 0;  ///< of a large request that has got its window, until it is answered
  std::chrono::steady_clock::time_point opened_at;
  bool was_answered = false;   ///< some of its output was sent
  bool has_progressed = true;  ///< since the last check for stalled streams
  bool awaits_resume = false;  ///< resume_input() will be called
};

}  // namespace kv::rpc
