// How much an HTTP/2 connection passes to its socket at once.
#pragma once

#include <algorithm>
#include <bit>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "libkv/rpc/limits.h"

namespace kv::rpc {

/// A small response has to wait behind the last write and the unsent bytes in the socket. So a write has what
/// the connection has lately sent in about 10 ms: large ones only save system calls on fast links.
class WriteSize {
 public:
  using Clock = std::chrono::steady_clock;
  static constexpr std::size_t kBytesMin = 16U << 10U;

  /// A power of two, so that it seldom changes.
  [[nodiscard]] std::size_t at(Clock::time_point now) {
    const std::int64_t periods = (now - period_began_) / kHalfLife;
    period_began_ += periods * kHalfLife;
    recent_bytes_ >>= std::min<std::int64_t>(periods, 63);
    return std::clamp<std::size_t>(std::bit_floor(recent_bytes_ / 16), kBytesMin, kWriteBytesMax);
  }
  void add(std::size_t written) { recent_bytes_ += written; }

 private:
  static constexpr std::chrono::milliseconds kHalfLife{100};

  Clock::time_point period_began_;
  std::uint64_t recent_bytes_ = 0;
};

}  // namespace kv::rpc
