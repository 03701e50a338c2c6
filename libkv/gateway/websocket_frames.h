// Converts between lines of text and the frames of a WebSocket server (RFC 6455 section 5). Each message is a
// line. No socket or clock is used here.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace kv::gateway {

/// RFC 6455 section 7.4. A client may also send other numbers.
enum class CloseCode : std::uint16_t {
  kNormal = 1000,
  kProtocolError = 1002,
  kNone = 1005,  ///< stands for a Close frame without a code
  kInvalidText = 1007,
  kTooLarge = 1009,
  kFailure = 1011,
};

/// The maximum payload of a Ping, Pong or Close frame.
inline constexpr std::size_t kControlPayloadBytesMax = 125;

struct ClientInput {
  /// The payload of text and binary messages as far as it has arrived, with a newline after each message.
  std::string text;
  std::vector<std::string> pings;
  /// Set once, if the client has sent a Close frame or violated the protocol: the code for the server's Close
  /// frame. All later bytes are ignored.
  std::optional<CloseCode> close;
};

/// Reads the frames of a client, which may arrive in pieces of any size. It keeps only the header of a frame
/// and the payload of a control frame, so its memory does not depend on the size of a message.
class FrameReader {
 public:
  [[nodiscard]] ClientInput read(std::string_view bytes);

 private:
  struct Frame {
    std::uint8_t opcode = 0;
    bool is_final = false;
    std::array<char, 4> mask{};
    std::uint64_t size = 0;
    std::uint64_t offset = 0;  // in the payload
  };

  /// Returns false if the header is invalid.
  bool add_to_header(char byte);
  [[nodiscard]] bool may_begin_with(std::uint8_t first, std::uint8_t second) const;
  /// Returns the number of bytes that belong to the frame.
  std::size_t read_payload(std::string_view bytes, ClientInput& input);
  /// Returns false if UTF-8 cannot continue with this byte.
  bool add_to_character(char byte);
  void end_frame(ClientInput& input);

  std::string header_;          // incomplete
  std::optional<Frame> frame_;  // its header is complete, and its payload is not
  std::string control_payload_;
  std::string character_;  // of a text message; incomplete
  bool is_text_ = false;   // the current message
  bool is_in_message_ = false;
  bool is_closed_ = false;
};

/// Makes a text message of each line that is not empty, without buffering. A line that comes in pieces
/// becomes one frame if it was announced, and otherwise a fragmented message.
class FrameWriter {
 public:
  /// See Framing::announce(). Returns the header of the frame.
  [[nodiscard]] std::string announce(std::size_t line_bytes);
  [[nodiscard]] std::string write(std::string_view text);
  /// Whether a frame is incomplete, so that no control frame can be sent.
  [[nodiscard]] bool is_in_frame() const { return announced_bytes_ > 0; }

 private:
  bool is_in_message_ = false;
  std::size_t announced_bytes_ = 0;  // not written yet
};

/// Requires at most kControlPayloadBytesMax.
[[nodiscard]] std::string pong_frame(std::string_view payload);
[[nodiscard]] std::string close_frame(CloseCode code);

}  // namespace kv::gateway
