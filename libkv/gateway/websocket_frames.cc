#include "libkv/gateway/websocket_frames.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "libraft/base/check.h"
#include "libraft/base/utf8.h"

namespace kv::gateway {
namespace {

// The first byte of a frame.
constexpr std::uint8_t kFinalBit = 0x80;
constexpr std::uint8_t kReservedBits = 0x70;
constexpr std::uint8_t kOpcodeBits = 0x0F;

constexpr std::uint8_t kContinuationOpcode = 0;
constexpr std::uint8_t kTextOpcode = 1;
constexpr std::uint8_t kBinaryOpcode = 2;
constexpr std::uint8_t kCloseOpcode = 8;
constexpr std::uint8_t kPingOpcode = 9;
constexpr std::uint8_t kPongOpcode = 10;

// The second byte. Two of its sizes mean that the real one follows.
constexpr std::uint8_t kMaskBit = 0x80;
constexpr std::uint8_t kSizeBits = 0x7F;
constexpr std::uint8_t kSizeIn2Bytes = 126;
constexpr std::uint8_t kSizeIn8Bytes = 127;

bool is_control(std::uint8_t opcode) {
  return opcode >= kCloseOpcode;
}

std::size_t extended_size_bytes(std::uint8_t short_size) {
  if (short_size == kSizeIn8Bytes) return 8;
  return short_size == kSizeIn2Bytes ? 2 : 0;
}

std::uint64_t read_big_endian(std::string_view bytes) {
  std::uint64_t number = 0;
  for (const char byte : bytes) number = number << 8U | static_cast<std::uint8_t>(byte);
  return number;
}

void append_big_endian(std::string& out, std::uint64_t number, std::size_t bytes) {
  for (; bytes > 0; --bytes) out += static_cast<char>(number >> (8 * (bytes - 1)));
}

void append_header(std::string& out, std::uint8_t opcode, bool is_final, std::size_t size) {
  std::uint8_t short_size = size > 0xFFFF ? kSizeIn8Bytes : kSizeIn2Bytes;
  if (size < kSizeIn2Bytes) short_size = static_cast<std::uint8_t>(size);
  out += static_cast<char>(is_final ? kFinalBit | opcode : opcode);
  out += static_cast<char>(short_size);
  append_big_endian(out, size, extended_size_bytes(short_size));
}

void append_frame(std::string& out, std::uint8_t opcode, bool is_final, std::string_view payload) {
  append_header(out, opcode, is_final, payload.size());
  out += payload;
}

/// The client's own code, if its Close frame is valid.
CloseCode reply_to_close(std::string_view payload) {
  if (payload.empty()) return CloseCode::kNone;
  if (payload.size() < 2 || !raft::is_utf8(payload.substr(2))) return CloseCode::kProtocolError;
  const std::uint64_t code = read_big_endian(payload.substr(0, 2));
  const bool may_be_sent =
      (code >= 1000 && code <= 1003) || (code >= 1007 && code <= 1014) || (code >= 3000 && code <= 4999);
  return may_be_sent ? static_cast<CloseCode>(code) : CloseCode::kProtocolError;
}

}  // namespace

ClientInput FrameReader::read(std::string_view bytes) {
  ClientInput input;
  while (!is_closed_ && !bytes.empty()) {
    if (frame_) {
      bytes.remove_prefix(read_payload(bytes, input));
    } else {
      if (!add_to_header(bytes.front())) input.close = CloseCode::kProtocolError;
      bytes.remove_prefix(1);
    }
    if (!input.close && frame_ && frame_->offset == frame_->size) end_frame(input);
    is_closed_ = input.close.has_value();
  }
  return input;
}

bool FrameReader::add_to_header(char byte) {
  header_ += byte;
  if (header_.size() < 2) return true;
  const auto first = static_cast<std::uint8_t>(header_[0]);
  const auto second = static_cast<std::uint8_t>(header_[1]);
  if (header_.size() == 2) return may_begin_with(first, second);

  Frame frame;
  const auto short_size = static_cast<std::uint8_t>(second & kSizeBits);
  const std::size_t size_bytes = extended_size_bytes(short_size);
  if (header_.size() < 2 + size_bytes + frame.mask.size()) return true;
  frame.opcode = static_cast<std::uint8_t>(first & kOpcodeBits);
  frame.is_final = (first & kFinalBit) != 0;
  frame.size =
      size_bytes == 0 ? short_size : read_big_endian(std::string_view(header_).substr(2, size_bytes));
  if (std::cmp_greater(frame.size, std::numeric_limits<std::int64_t>::max())) return false;
  header_.copy(frame.mask.data(), frame.mask.size(), 2 + size_bytes);
  header_.clear();
  if (frame.opcode == kTextOpcode || frame.opcode == kBinaryOpcode) is_text_ = frame.opcode == kTextOpcode;
  frame_ = frame;
  return true;
}

bool FrameReader::may_begin_with(std::uint8_t first, std::uint8_t second) const {
  if ((first & kReservedBits) != 0 || (second & kMaskBit) == 0) return false;
  switch (first & kOpcodeBits) {
    case kContinuationOpcode:
      return is_in_message_;
    case kTextOpcode:
    case kBinaryOpcode:
      return !is_in_message_;
    case kCloseOpcode:
    case kPingOpcode:
    case kPongOpcode:
      return (first & kFinalBit) != 0 && std::cmp_less_equal(second & kSizeBits, kControlPayloadBytesMax);
    default:
      return false;
  }
}

std::size_t FrameReader::read_payload(std::string_view bytes, ClientInput& input) {
  Frame& frame = *frame_;
  std::string& out = is_control(frame.opcode) ? control_payload_ : input.text;
  const std::size_t count = std::min<std::uint64_t>(bytes.size(), frame.size - frame.offset);
  const bool is_text = is_text_ && !is_control(frame.opcode);
  for (const char masked : bytes.substr(0, count)) {
    const auto byte = static_cast<char>(masked ^ frame.mask[frame.offset++ % frame.mask.size()]);
    if (is_text && !add_to_character(byte)) {
      input.close = CloseCode::kInvalidText;
      break;
    }
    out += byte;
  }
  return count;
}

bool FrameReader::add_to_character(char byte) {
  if (static_cast<std::uint8_t>(byte) < 0x80) return character_.empty();
  character_ += byte;
  // Each valid beginning can be completed with the lowest continuation byte, or with the highest.
  const std::size_t length = std::max(raft::utf8_length(character_ + "\x80\x80\x80"),
                                      raft::utf8_length(character_ + "\xbf\xbf\xbf"));
  if (length == character_.size()) character_.clear();
  return length > 0;
}

void FrameReader::end_frame(ClientInput& input) {
  const Frame frame = *std::exchange(frame_, std::nullopt);
  if (!is_control(frame.opcode)) {
    is_in_message_ = !frame.is_final;
    if (frame.is_final && !character_.empty()) input.close = CloseCode::kInvalidText;
    if (frame.is_final && !input.close) input.text += '\n';
    return;
  }
  if (frame.opcode == kPingOpcode) input.pings.push_back(control_payload_);
  if (frame.opcode == kCloseOpcode) input.close = reply_to_close(control_payload_);
  control_payload_.clear();
}

std::string FrameWriter::announce(std::size_t line_bytes) {
  RAFT_CHECK(line_bytes > 0 && !is_in_frame() && !is_in_message_);
  announced_bytes_ = line_bytes;
  std::string header;
  append_header(header, kTextOpcode, true, line_bytes - 1);
  return header;
}

std::string FrameWriter::write(std::string_view text) {
  if (is_in_frame()) {
    RAFT_CHECK(text.size() <= announced_bytes_);
    announced_bytes_ -= text.size();
    if (!is_in_frame()) text.remove_suffix(1);  // the newline
    return std::string(text);
  }
  std::string frames;
  while (!text.empty()) {
    const std::string_view line = text.substr(0, text.find('\n'));
    const bool is_complete = line.size() < text.size();
    if (is_in_message_ || !line.empty())
      append_frame(frames, is_in_message_ ? kContinuationOpcode : kTextOpcode, is_complete, line);
    is_in_message_ = !is_complete;
    text.remove_prefix(std::min(line.size() + 1, text.size()));
  }
  return frames;
}

std::string pong_frame(std::string_view payload) {
  std::string frame;
  append_frame(frame, kPongOpcode, true, payload);
  return frame;
}

std::string close_frame(CloseCode code) {
  std::string payload;
  if (code != CloseCode::kNone) append_big_endian(payload, std::to_underlying(code), 2);
  std::string frame;
  append_frame(frame, kCloseOpcode, true, payload);
  return frame;
}

}  // namespace kv::gateway
