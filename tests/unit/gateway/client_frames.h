// Encodes the frames that a WebSocket client sends (RFC 6455 section 5.2).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace kv::gateway::test {

/// The first byte of a frame.
enum FrameStart : std::uint8_t {
  kMiddleFragment = 0x00,
  kFirstFragment = 0x01,
  kLastFragment = 0x80,
  kWholeText = 0x81,
  kWholeBinary = 0x82,
  kClose = 0x88,
  kPing = 0x89,
  kPong = 0x8A,
};

inline std::string client_frame(std::uint8_t start, std::string_view payload,
                                std::string_view mask = "mask") {
  std::string frame(1, static_cast<char>(start));
  if (payload.size() < 126) {
    frame += static_cast<char>(0x80U | payload.size());
  } else {
    const bool is_short = payload.size() < 65536;
    frame += is_short ? '\xfe' : '\xff';
    for (int shift = is_short ? 8 : 56; shift >= 0; shift -= 8)
      frame += static_cast<char>(payload.size() >> shift);
  }
  frame += mask;
  for (std::size_t i = 0; i < payload.size(); ++i) frame += static_cast<char>(payload[i] ^ mask[i % 4]);
  return frame;
}

inline std::string client_close(unsigned code, std::string_view reason = "") {
  return client_frame(kClose,
                      std::string{static_cast<char>(code >> 8U), static_cast<char>(code)}.append(reason));
}

}  // namespace kv::gateway::test
