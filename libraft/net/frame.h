// Frames, in which all data between members is sent: a header with length and checksum, and a body
// (FORMAT.md). Pure code, which does not use sockets.
#pragma once

#include <boost/beast/core/flat_buffer.hpp>
#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "libraft/base/result.h"
#include "libraft/net/codec.h"

namespace raft {

/// The type of a frame. These numbers are sent to other members and must never change. The frames kHello and
/// kRefusal are the same in every version of the protocol.
enum class FrameType : std::uint8_t {
  kHello = 1,              ///< identifies the sender; the first frame in both directions
  kRefusal = 2,            ///< the reason why a connection is refused; the last frame
  kMessages = 3,           ///< one or more messages
  kMemberListRequest = 4,  ///< asks for the list of members; sent instead of a hello
  kMemberList = 5,         ///< the response; the last frame
  kPing = 6,               ///< asks whether the connection reaches the peer
  kPong = 7,               ///< the response
  kProgress = 8,           ///< data is arriving, although no ping is
  kProof = 9,              ///< the caller's signature; follows the hellos if both have a key
  kAdmitted = 10,          ///< the response, unless that is a refusal
};

inline constexpr std::size_t kFrameHeaderBytes = 20;
/// No more messages are added to a frame when its body has reached this size.
inline constexpr std::size_t kFrameTargetBytes = 1U << 20U;
/// Maximum size of the body of a frame.
inline constexpr std::size_t kFrameBodyBytesMax = kMessageBytesMax + kFrameTargetBytes;
/// Maximum size of the body of a frame during the handshake.
inline constexpr std::size_t kHandshakeBodyBytesMax = 1024;

static_assert(kFrameBodyBytesMax > kPayloadBytesMax + kFrameHeaderBytes);
static_assert(kFrameBodyBytesMax <= UINT32_MAX, "the length field has four bytes");

/// Begins a frame by appending space for its header to `out`. Append the body after it, then call
/// finish_frame.
void begin_frame(std::string& out);
/// Writes the header of the frame that begin_frame began at the start of `frame`. All bytes after the header
/// are the body, which may have at most kFrameBodyBytesMax bytes.
void finish_frame(std::string& frame, FrameType type);

/// Returns a complete frame.
[[nodiscard]] std::string make_frame(FrameType type, std::string_view body = {});
/// Returns a complete ping, which asks for a kProgress frame in each `interval` in which data arrives.
/// `stalled` is the time for which the sender's connection for entries has not moved.
[[nodiscard]] std::string ping_frame(std::chrono::milliseconds interval,
                                     std::chrono::milliseconds stalled = {});
struct Ping {
  std::chrono::milliseconds interval{};
  std::chrono::milliseconds stalled{};
};
/// kCorruption if the body is too short.
Result<Ping> decode_ping(std::string_view body);

/// A complete frame that was received. `body` is valid until the next call of FrameReader::prepare.
struct Frame {
  FrameType type;
  std::string_view body;
};

/// Splits a stream of untrusted bytes into frames. The buffer grows with the data that was received, not with
/// the lengths that headers announce.
class FrameReader {
 public:
  /// A frame with a body longer than `body_bytes_max` is refused as soon as its header has been received.
  explicit FrameReader(std::size_t body_bytes_max) : body_bytes_max_(body_bytes_max) {}

  void set_body_bytes_max(std::size_t bytes) { body_bytes_max_ = bytes; }

  /// Returns the free part of the buffer, which is never empty, for the next data. Invalidates the frames
  /// that next() returned.
  std::span<char> prepare();
  /// Must be called after `count` bytes were written to the beginning of the free part.
  void commit(std::size_t count);
  /// Returns the next complete frame, or nullopt if more data is needed. All errors are final: kCorruption
  /// (magic number, reserved bytes, type or checksum), kLimit (length).
  Result<std::optional<Frame>> next();

  /// True if the buffer contains an incomplete frame.
  [[nodiscard]] bool has_partial_frame() const { return buffer_.size() > 0; }
  [[nodiscard]] std::size_t capacity() const { return buffer_.capacity(); }

 private:
  std::size_t body_bytes_max_;
  boost::beast::flat_buffer buffer_;  // the data that next() has not returned yet
  bool buffer_filled_ = false;        // the last read filled the buffer, so the next one should be larger
};

}  // namespace raft
