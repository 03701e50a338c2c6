// HTTP/2 pings: limits those of clients, and decides when to answer them and when to send our own.
#pragma once

#include <chrono>
#include <cstddef>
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

/// Decides when to answer the ping with which gRPC for Go measures the bandwidth, in order to size its
/// window. It sends one after each response, unless one is unanswered. For small responses, that doubles the
/// messages and tells it nothing. So the answer waits until there is enough data for the window to matter.
class BandwidthProbe {
 public:
  /// Returns whether the answer waits. The caller must then call take() after kProbeDelayMax.
  bool delay() {
    if (is_waiting_) return false;
    is_waiting_ = bytes_ < kProbeBytes;
    if (!is_waiting_) bytes_ = 0;
    return is_waiting_;
  }

  /// Returns whether the answer must be sent now.
  bool on_data_sent(std::size_t bytes) {
    bytes_ += bytes;
    return bytes_ >= kProbeBytes && take();
  }

  /// Returns whether an answer was waiting.
  bool take() {
    if (is_waiting_) bytes_ = 0;
    return std::exchange(is_waiting_, false);
  }

 private:
  std::size_t bytes_ = 0;  // since the last answer
  bool is_waiting_ = false;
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
