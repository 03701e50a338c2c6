#include "libkv/rpc/rate_limiter.h"

#include <algorithm>

namespace kv::rpc {

RateLimiter::RateLimiter(double burst, double per_second)
    : burst_(burst), per_second_(per_second), tokens_(burst) {}

bool RateLimiter::allow(Clock::time_point now) {
  const std::chrono::duration<double> since = now - last_;
  last_ = now;
  tokens_ = std::min(burst_, tokens_ + since.count() * per_second_);
  if (tokens_ < 1) return false;
  tokens_ -= 1;
  return true;
}

}  // namespace kv::rpc
