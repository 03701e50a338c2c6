// Informs the service manager, systemd, of the state of this process (sd_notify(3)).
#pragma once

#include <chrono>
#include <functional>
#include <mutex>
#include <optional>
#include <string>

#include "libkv/member/member.h"

namespace tools::kvd {

/// Tells when a periodic task is due.
class PeriodicTimer {
 public:
  using Clock = std::chrono::steady_clock;

  explicit PeriodicTimer(Clock::duration interval) : interval_(interval) {}
  bool due(Clock::time_point now) {
    if (now < next_) return false;
    next_ = now + interval_;
    return true;
  }
  [[nodiscard]] Clock::time_point next() const { return next_; }

 private:
  Clock::duration interval_;
  Clock::time_point next_;
};

/// Reports whether the member is ready, what it is doing or waiting for, and that it is alive, and asks for
/// more time if a start takes long. Not thread-safe, except for those functions where noted.
class ServiceNotifier {
 public:
  using Clock = std::chrono::steady_clock;
  using Send = std::function<void(const std::string& message)>;

  /// A member that waits for others, to found the cluster or to elect a leader, counts as started after this
  /// time. On the first of several new machines, `systemctl start` must return before the second one can be
  /// started.
  static constexpr std::chrono::seconds kWaitMax{30};
  /// A start that knows a leader, but has made no progress for this time, gets no more time.
  static constexpr std::chrono::minutes kStalledMax{10};

  /// `watchdog`: the interval in which systemd expects a message, or nothing if it expects none.
  ServiceNotifier(Send send, std::optional<std::chrono::microseconds> watchdog);

  void status(const std::string& text) const { send_("STATUS=" + text); }
  /// What Member::start is doing (StartProgress). May be called by any thread.
  void start_step(const std::string& text);
  void start_waits(const std::string& text);
  /// Must be called about once a second while Member::start runs, which may wait long for peers and disks.
  void still_starting(Clock::time_point now);
  /// Must be called after each tick of the node, and when time_to_report() has passed.
  void report(kv::member::Member& node, Clock::time_point now);
  [[nodiscard]] std::chrono::milliseconds time_to_report(Clock::time_point now) const;
  /// Must be called before and after the settings are reloaded.
  void reloading() const;
  void reloaded() const { send_("READY=1"); }
  void stopping() const { send_("STOPPING=1\nSTATUS=stopping"); }

  /// Returns whether READY=1 was sent.
  [[nodiscard]] bool ready() const { return ready_; }

 private:
  void report_start(kv::member::Member& node, Clock::time_point now);
  void set_ready(const std::string& text);
  [[nodiscard]] bool has_waited_for_members(bool waits, Clock::time_point now);
  void extend_timeout(Clock::time_point now);

  const Send send_;
  std::optional<PeriodicTimer> watchdog_;
  PeriodicTimer extension_;
  PeriodicTimer status_;
  bool ready_ = false;
  std::string progress_;  // the last status that was sent during the start
  Clock::time_point progressed_;
  std::optional<Clock::time_point> waits_since_;
  std::mutex mutex_;  // guards start_waits_for_, which is empty if Member::start waits for no members
  std::string start_waits_for_;
};

/// Returns the notifier for this process, according to $NOTIFY_SOCKET and $WATCHDOG_USEC. Without them it
/// does nothing.
ServiceNotifier make_service_notifier();

}  // namespace tools::kvd
