// Limits the rate of frames that are cheap to send and expensive to process.
#pragma once

#include <chrono>

#include "libkv/export.h"

namespace kv::rpc {

/// A token bucket: permits `burst` events at once, and `per_second` on average.
class KV_EXPORT RateLimiter {
 public:
  using Clock = std::chrono::steady_clock;

  RateLimiter(double burst, double per_second);

  /// Counts an event. Returns false if it exceeds the limit.
  bool allow(Clock::time_point now);

 private:
  double burst_;
  double per_second_;
  double tokens_;
  Clock::time_point last_{};
};

}  // namespace kv::rpc
