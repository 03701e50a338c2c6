// gRPC's message framing: one byte with the compressed flag, four bytes with the length in big-endian order,
// and the message.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "libkv/export.h"
#include "libkv/rpc/status.h"

namespace kv::rpc {

constexpr std::size_t kFramePrefixBytes = 5;

/// Returns the prefix of an uncompressed message. Requires size < 2^32.
std::string frame_prefix(std::size_t size);

/// The status of a call whose message exceeds the limit.
KV_EXPORT Status message_too_large(std::size_t size, std::size_t limit);

/// Splits a byte stream into messages. Only messages that span several calls of next() are copied. Holds at
/// most one message, and never reserves more than eight times the received bytes.
class FrameReader {
 public:
  enum class Kind {
    kNeedMore,  ///< the input is used up
    kMessage,
    kTooLarge,  ///< the announced size exceeds message_bytes_max; the reader cannot be used any more
    kBadFlag,   ///< the first byte is neither 0 nor 1; the reader cannot be used any more
  };
  struct Frame {
    Kind kind;
    bool compressed = false;
    std::uint32_t length = 0;    ///< size that the prefix announces
    std::string_view message{};  ///< valid until the next call
  };

  explicit FrameReader(std::size_t message_bytes_max) : message_bytes_max_(message_bytes_max) {}

  /// Reads the next message, and removes the bytes that were used from the front of `input`.
  Frame next(std::string_view& input);
  /// Returns the message of `last`, which must be the frame that next() returned last. May be called once for
  /// each frame, whose `message` is then no longer valid. A message that spans several inputs is moved, not
  /// copied.
  [[nodiscard]] std::string take(const Frame& last);
  /// Whether the input ends between two messages, which is where a stream may end.
  [[nodiscard]] bool at_boundary() const { return prefix_size_ == 0 || delivered_; }
  /// The size of the message that is held, because it is incomplete or spans several inputs.
  [[nodiscard]] std::size_t held_bytes() const { return partial_.size(); }
  /// The size of the incomplete message with its prefix; 0 if there is none, or if that is not known yet.
  [[nodiscard]] std::size_t awaited_bytes() const;

 private:
  bool fill_prefix(std::string_view& input);
  bool fill_message(std::string_view& input, std::size_t size);
  Frame check(std::string_view prefix) const;

  std::size_t message_bytes_max_;
  // The prefix and the first bytes of a message that spans several inputs.
  std::array<char, kFramePrefixBytes> prefix_{};
  std::size_t prefix_size_ = 0;
  std::string partial_;
  bool delivered_ = false;  // partial_ contains the message that next() returned last
};

}  // namespace kv::rpc
