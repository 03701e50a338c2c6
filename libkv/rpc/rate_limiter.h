// Limits the rate of frames that are cheap to send and expensive to process.
#pragma once

#include <algorithm>
#include <chrono>

#include "libkv/export.h"

namespace kv::rpc {

/// A token bucket: permits `burst` events at once, and `per_second` on average.
class KV_EXPORT RateLimiter {
 public:
  using Clock = std::chrono::steady_clock;

  RateLimiter(double burst, double per_second) : burst_(burst), per_second_(per_second), tokens_(burst) {}

  /// Counts an event. Returns false if it exceeds the limit.
  bool allow(Clock::time_point now) {
    const std::chrono::duration<double> since = now - last_;
    last_ = now;
    tokens_ = std::min(burst_, tokens_ + since.count() * per_second_);
    if (tokens_ < 1) return false;
    tokens_ -= 1;
    return true;
  }

 private:
  double burst_;
  double per_second_;
  double tokens_;
  Clock::time_point last_{};
};

}  // namespace kv::rpc
