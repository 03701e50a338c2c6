// HTTP/2 pings: limits those of clients, and decides when to send our own.
#pragma once

#include <chrono>
#include <optional>
#include <utility>

#include "libkv/rpc/limits.h"
#include "libkv/rpc/rate_limiter.h"

namespace kv::rpc {

/// Detects a flood of pings (ETCD_API.md#keepalive).
class PingGuard {
 public:
  using Clock = std::chrono::steady_clock;

  explicit PingGuard(std::chrono::milliseconds min_time) : min_time_(min_time) {}

  /// Returns false if the connection must be closed because of this ping.
  bool allow(Clock::time_point now) {
    const bool is_in_time = now - std::exchange(last_, now) >= min_time_;
    return std::exchange(follows_response_, false) || is_in_time || limiter_.allow(now);
  }

  /// A HEADERS or DATA frame was sent.
  void on_response_sent() { follows_response_ = true; }

 private:
  std::chrono::milliseconds min_time_;
  Clock::time_point last_;
  RateLimiter limiter_{kPingBurst, kPingsPerSecond};
  bool follows_response_ = false;
};

/// Decides when to ping a peer from which nothing is received, and when to close the connection.
class Keepalive {
 public:
  using Clock = std::chrono::steady_clock;
  enum class Action { kWait, kPing, kDrop };
  struct Verdict {
    Action action;
    Clock::time_point next_check;  ///< when to call check() again
  };

  Keepalive(std::chrono::milliseconds interval, std::chrono::milliseconds timeout, Clock::time_point now)
      : interval_(interval), timeout_(timeout), last_received_(now) {}

  /// Data was received from the peer.
  void on_data_received(Clock::time_point now) {
    last_received_ = now;
    pinged_at_.reset();
  }

  /// If the result is kPing, the caller must send a ping.
  Verdict check(Clock::time_point now) {
    if (pinged_at_) {
      if (now >= *pinged_at_ + timeout_) return {Action::kDrop, now};
      return {Action::kWait, *pinged_at_ + timeout_};
    }
    if (now < last_received_ + interval_) return {Action::kWait, last_received_ + interval_};
    pinged_at_ = now;
    return {Action::kPing, now + timeout_};
  }

 private:
  std::chrono::milliseconds interval_;
  std::chrono::milliseconds timeout_;
  Clock::time_point last_received_;
  std::optional<Clock::time_point> pinged_at_;
};

}  // namespace kv::rpc
