#include "libkv/rpc/http2/keepalive.h"

namespace kv::rpc {

bool PingGuard::allow(Clock::time_point now, bool has_calls) {
  const auto last = last_;
  last_ = now;
  if (reset_strikes_) {
    reset_strikes_ = false;
    strikes_ = 0;
    return true;
  }
  const Clock::duration least = has_calls ? Clock::duration(min_time_) : Clock::duration(kIdleMinTime);
  if (last && now - *last < least) ++strikes_;
  return strikes_ <= kStrikesMax;
}

Keepalive::Verdict Keepalive::check(Clock::time_point now) {
  if (pinged_at_) {
    if (now >= *pinged_at_ + timeout_) return {Action::kDrop, now};
    return {Action::kWait, *pinged_at_ + timeout_};
  }
  if (now < last_received_ + interval_) return {Action::kWait, last_received_ + interval_};
  pinged_at_ = now;
  return {Action::kPing, now + timeout_};
}

}  // namespace kv::rpc
