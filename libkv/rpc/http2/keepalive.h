// HTTP/2 pings: limits those of clients, and decides when to send our own.
#pragma once

#include <chrono>
#include <optional>
#include <utility>

namespace kv::rpc {

/// Limits the rate of a client's pings, with the same rules as grpc-go's enforcement policy (permit without
/// stream: false; ETCD_API.md#keepalive). A ping that arrives too soon after the previous one is a strike. A
/// response that is sent to the client resets the strikes. The connection is closed at the third strike.
class PingGuard {
 public:
  using Clock = std::chrono::steady_clock;
  static constexpr int kStrikesMax = 2;
  /// Minimum time between pings while no call is open.
  static constexpr std::chrono::hours kIdleMinTime{2};

  explicit PingGuard(std::chrono::milliseconds min_time) : min_time_(min_time) {}

  /// Returns false if the connection must be closed because of this ping.
  bool allow(Clock::time_point now, bool has_calls) {
    const auto last = std::exchange(last_, now);
    if (std::exchange(reset_strikes_, false)) {
      strikes_ = 0;
      return true;
    }
    const Clock::duration least = has_calls ? Clock::duration(min_time_) : Clock::duration(kIdleMinTime);
    if (last && now - *last < least) ++strikes_;
    return strikes_ <= kStrikesMax;
  }

  /// A HEADERS or DATA frame was sent. The next ping resets the strikes.
  void on_response_sent() { reset_strikes_ = true; }

 private:
  std::chrono::milliseconds min_time_;
  std::optional<Clock::time_point> last_;
  int strikes_ = 0;
  bool reset_strikes_ = false;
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
