#include "libraft/net/frame.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "libraft/base/bytes.h"
#include "libraft/base/check.h"
#include "libraft/base/checksum.h"

namespace raft {
namespace {

constexpr std::string_view kMagic = "KVRP";
constexpr std::size_t kCheckedHeaderBytes = 12;  // all fields before the checksum
static_assert(kFrameHeaderBytes == kCheckedHeaderBytes + 8);

constexpr std::size_t kBufferBytesMin = 4096;
/// Buffer size for busy connections, which are read in chunks of about this size.
constexpr std::size_t kBufferBytesBusy = 256U << 10U;
/// Buffers up to this size are kept for the next frame. A larger one was only needed for a single large
/// frame.
constexpr std::size_t kBufferBytesKept = 4U << 20U;

std::uint64_t frame_checksum(std::string_view checked_header, std::string_view body) {
  return checksum(body, checksum(checked_header));
}

}  // namespace

void begin_frame(std::string& out) {
  out.append(kFrameHeaderBytes, '\0');
}

void finish_frame(std::string& frame, FrameType type) {
  RAFT_CHECK(frame.size() >= kFrameHeaderBytes);
  const std::string_view body = std::string_view(frame).substr(kFrameHeaderBytes);
  RAFT_CHECK(body.size() <= kFrameBodyBytesMax);
  std::string header(kMagic);
  ByteWriter to(header);
  // The type and the three reserved zero bytes, as one little-endian number.
  to.u32(static_cast<std::uint8_t>(type));
  to.u32(static_cast<std::uint32_t>(body.size()));
  to.u64(frame_checksum(header, body));
  std::memcpy(frame.data(), header.data(), kFrameHeaderBytes);
}

std::string make_frame(FrameType type, std::string_view body) {
  std::string frame;
  begin_frame(frame);
  frame += body;
  finish_frame(frame, type);
  return frame;
}

std::string ping_frame(std::chrono::milliseconds interval, std::chrono::milliseconds stalled) {
  std::string body;
  ByteWriter to(body);
  for (const std::chrono::milliseconds time : {interval, stalled})
    to.u32(static_cast<std::uint32_t>(std::min<std::int64_t>(time.count(), UINT32_MAX)));
  return make_frame(FrameType::kPing, body);
}

Result<Ping> decode_ping(std::string_view body) {
  ByteReader from(body);
  const std::chrono::milliseconds interval(from.u32());
  if (!from.ok()) return fail(ErrorCode::kCorruption, "ping", "it is truncated");
  const std::chrono::milliseconds stalled(from.u32());
  return Ping{.interval = interval, .stalled = from.ok() ? stalled : std::chrono::milliseconds()};
}

std::span<char> FrameReader::prepare() {
  if (buffer_.size() == 0 && buffer_.capacity() > kBufferBytesKept) buffer_.shrink_to_fit();
  std::size_t capacity = std::max(buffer_.capacity(), kBufferBytesMin);
  // Grow only with the received data. The length that a header announces is not sufficient.
  const bool is_busy = std::exchange(buffer_filled_, false) && capacity < kBufferBytesBusy;
  if (is_busy || buffer_.size() == capacity) capacity *= 2;
  const auto room = buffer_.prepare(capacity - buffer_.size());
  return {static_cast<char*>(room.data()), room.size()};
}

void FrameReader::commit(std::size_t count) {
  RAFT_CHECK(count <= buffer_.capacity() - buffer_.size());
  buffer_.commit(count);
  buffer_filled_ = buffer_.size() == buffer_.capacity();
}

Result<std::optional<Frame>> FrameReader::next() {
  const std::string_view bytes(static_cast<const char*>(buffer_.cdata().data()), buffer_.size());
  // Fail as soon as the first bytes differ from the magic number, without waiting for a complete header.
  if (bytes.starts_with("HTTP/")) {
    return fail(
        ErrorCode::kCorruption, "frame",
        "an HTTP server or proxy has answered; members do not speak HTTP to each other, so a peer URL "
        "must lead to a peer port, and a proxy must forward plain TCP");
  }
  if (!kMagic.starts_with(bytes.substr(0, kMagic.size()))) {
    return fail(ErrorCode::kCorruption, "frame",
                "it does not begin with the magic number of the peer protocol");
  }
  if (bytes.size() < kFrameHeaderBytes) return std::nullopt;
  ByteReader header(bytes.substr(kMagic.size()));
  const auto type = static_cast<FrameType>(header.u8());
  const bool reserved_is_zero = (header.u8() | header.u8() | header.u8()) == 0;
  const std::uint32_t length = header.u32();
  if (type < FrameType::kHello || type > FrameType::kAdmitted)
    return fail(ErrorCode::kCorruption, "frame", "unknown type " + std::to_string(static_cast<int>(type)));
  if (!reserved_is_zero) return fail(ErrorCode::kCorruption, "frame", "reserved bytes are not zero");
  if (length > body_bytes_max_) {
    return fail(ErrorCode::kLimit, "frame",
                "a body of " + std::to_string(length) + " bytes is over the limit of " +
                    std::to_string(body_bytes_max_));
  }

  if (bytes.size() < kFrameHeaderBytes + length) return std::nullopt;
  const std::string_view body = bytes.substr(kFrameHeaderBytes, length);
  if (frame_checksum(bytes.substr(0, kCheckedHeaderBytes), body) != header.u64()) {
    return fail(ErrorCode::kCorruption, "frame", "wrong checksum");
  }
  buffer_.consume(kFrameHeaderBytes + length);
  return Frame{type, body};
}

}  // namespace raft
