// The part of a stream that H2Session uses, for servers and clients.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>

#include "libkv/rpc/http2/send_queue.h"

namespace kv::rpc {

/// The base class of streams. A StreamTable owns them while the session may refer to them. Used on the event
/// loop's thread only.
class H2Stream {
 public:
  static constexpr std::size_t kNoIndex = std::numeric_limits<std::size_t>::max();

  H2Stream() = default;
  H2Stream(const H2Stream&) = delete;
  H2Stream& operator=(const H2Stream&) = delete;
  virtual ~H2Stream() = default;

  /// Called when the rest of `output` is being sent and output_ended is set. Returns true if the stream has
  /// trailers, which it submits in this function.
  virtual bool submit_trailers() = 0;
  /// `count` bytes of `output` were sent.
  virtual void on_output_taken(std::size_t count) = 0;

  std::int32_t id = 0;
  std::size_t index = kNoIndex;  ///< position in the StreamTable
  SendQueue output;
  bool output_ended = false;  ///< no more data will be added to `output`
};

}  // namespace kv::rpc
