#include "libkv/rpc/grpc/grpc_frame.h"

#include <algorithm>
#include <boost/endian/conversion.hpp>
#include <utility>

#include "libraft/base/check.h"

namespace kv::rpc {
namespace {

constexpr std::size_t kRoomPerByte = 8;

std::uint32_t read_length(std::string_view prefix) {
  return boost::endian::load_big_u32(reinterpret_cast<const unsigned char*>(prefix.data() + 1));
}

}  // namespace

std::string frame_prefix(std::size_t size) {
  RAFT_CHECK(size <= 0xFFFFFFFFU);
  return {0, static_cast<char>(size >> 24), static_cast<char>(size >> 16), static_cast<char>(size >> 8),
          static_cast<char>(size)};
}

Status message_too_large(std::size_t size, std::size_t limit) {
  return {Code::kResourceExhausted, "grpc: received message larger than max (" + std::to_string(size) +
                                        " vs. " + std::to_string(limit) + ")"};
}

FrameReader::Frame FrameReader::check(std::string_view prefix) const {
  const std::uint32_t length = read_length(prefix);
  const auto flag = static_cast<unsigned char>(prefix[0]);
  if (flag > 1) return {.kind = Kind::kBadFlag, .length = length};
  if (length > message_bytes_max_) return {.kind = Kind::kTooLarge, .length = length};
  return {.kind = Kind::kMessage, .compressed = flag == 1, .length = length};
}

/// Moves bytes from `input` to prefix_. Returns false if the input ends before the prefix is complete.
bool FrameReader::fill_prefix(std::string_view& input) {
  const std::size_t taken = input.copy(prefix_.data() + prefix_size_, kFramePrefixBytes - prefix_size_);
  prefix_size_ += taken;
  input.remove_prefix(taken);
  return prefix_size_ == kFramePrefixBytes;
}

/// Moves bytes from `input` to partial_ until it has `size` bytes. Returns false if the input ends first.
bool FrameReader::fill_message(std::string_view& input, std::size_t size) {
  const std::size_t taken = std::min(input.size(), size - partial_.size());
  // Reserve memory for the announced size, but not much more than was received: clients may announce more
  // than they send.
  const std::size_t room = std::min(size, kRoomPerByte * (partial_.size() + taken));
  if (partial_.capacity() < partial_.size() + taken) partial_.reserve(room);
  partial_.append(input.substr(0, taken));
  input.remove_prefix(taken);
  return partial_.size() == size;
}

FrameReader::Frame FrameReader::next(std::string_view& input) {
  if (std::exchange(delivered_, false)) {
    std::string().swap(partial_);  // a stream may be open for long, and held_bytes() counts no capacity
    prefix_size_ = 0;
  }
  if (prefix_size_ == 0 && input.size() >= kFramePrefixBytes) {
    Frame frame = check(input);
    if (frame.kind != Kind::kMessage) return frame;
    if (input.size() - kFramePrefixBytes >= frame.length) {
      frame.message = input.substr(kFramePrefixBytes, frame.length);
      input.remove_prefix(kFramePrefixBytes + frame.length);
      return frame;
    }
  }
  if (!fill_prefix(input)) return {.kind = Kind::kNeedMore};
  Frame frame = check({prefix_.data(), kFramePrefixBytes});
  if (frame.kind != Kind::kMessage) return frame;
  if (!fill_message(input, frame.length)) return {.kind = Kind::kNeedMore};
  frame.message = partial_;
  delivered_ = true;
  return frame;
}

std::size_t FrameReader::awaited_bytes() const {
  if (delivered_ || prefix_size_ < kFramePrefixBytes) return 0;
  return kFramePrefixBytes + read_length({prefix_.data(), kFramePrefixBytes});
}

std::string FrameReader::take(const Frame& last) {
  return delivered_ ? std::move(partial_) : std::string(last.message);
}

}  // namespace kv::rpc
