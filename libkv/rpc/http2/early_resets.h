// Hides the resets of streams that a client has never opened.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace kv::rpc {

/// gRPC's C library sends such a reset if the deadline of a call expires before its headers are written. etcd
/// ignores it. nghttp2 would end the connection with all its calls, as RFC 9113 section 6.4 demands.
class EarlyResetFilter {
 public:
  /// Passes the next bytes from a client on to `use`. Those resets get a type of frame that is ignored.
  void pass(std::string_view bytes, const auto& use) {
    std::size_t passed = 0;
    for (std::size_t at = 0;;) {
      const std::size_t skipped = std::min(payload_left_, bytes.size() - at);
      payload_left_ -= skipped;
      at += skipped;
      if (at == bytes.size()) return use(bytes.substr(passed));
      const std::size_t taken = bytes.copy(header_.data() + filled_, header_.size() - filled_, at);
      filled_ = (filled_ + taken) % header_.size();
      const bool is_changed = filled_ == 0 && read_header();
      if (is_changed || taken < header_.size()) {
        use(bytes.substr(passed, at - passed));
        if (filled_ == 0) use(std::string_view(header_.data(), header_.size()));
        passed = at + taken;
      }
      at += taken;
    }
  }

 private:
  static constexpr std::size_t kPrefaceBytes = 24;
  static constexpr char kHeaders = 1;
  static constexpr char kReset = 3;
  static constexpr char kUnassigned = 0x7f;

  [[nodiscard]] std::uint32_t number(std::size_t from, std::size_t size) const {
    std::uint32_t value = 0;
    for (std::size_t i = from; i < from + size; ++i)
      value = value << 8U | static_cast<std::uint8_t>(header_[i]);
    return value;
  }

  /// Returns whether it has changed the header.
  bool read_header() {
    payload_left_ = number(0, 3);
    char& type = header_[3];
    const std::uint32_t stream = number(5, 4) & 0x7fffffffU;
    if (type == kHeaders) last_stream_ = std::max(last_stream_, stream);
    if (type != kReset || stream <= last_stream_) return false;
    type = kUnassigned;
    return true;
  }

  std::size_t payload_left_ = kPrefaceBytes;
  std::array<char, 9> header_{};  // of the next frame
  std::size_t filled_ = 0;
  std::uint32_t last_stream_ = 0;
};

}  // namespace kv::rpc
