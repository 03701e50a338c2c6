// How the JSON text of a call travels: in the bodies of an HTTP request and its response, or over a
// WebSocket.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "libkv/rpc/server.h"

namespace kv::gateway {

/// The response is sent either with answer(), or with begin(), write() and end(). Used on the connection's
/// thread, except that any thread may call announce() and write().
class Framing {
 public:
  struct Received {
    std::string text;
    bool has_client_left = false;  ///< after this text; nothing more is sent to it
  };

  virtual ~Framing() = default;

  /// Takes the bytes from rpc::HttpExchange::read_body().
  [[nodiscard]] virtual Received receive(std::string_view bytes) = 0;
  virtual void answer(rpc::HttpResponse response) = 0;
  virtual void begin(rpc::HttpResponse head) = 0;
  /// The next calls of write() have one line of so many bytes, with its newline. It travels as one HTTP chunk
  /// or one WebSocket frame, like a line that is written at once.
  virtual void announce(std::size_t line_bytes) = 0;
  virtual void write(std::string text) = 0;
  virtual void end(bool has_succeeded) = 0;
  /// The call is going to fail because of the size of a request.
  virtual void on_request_too_large() {}
};

}  // namespace kv::gateway
