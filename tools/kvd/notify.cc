#include "tools/kvd/notify.h"

#include <algorithm>
#include <cstdlib>
#include <memory>
#include <tuple>
#include <utility>

#include "tools/kvd/systemd.h"

namespace tools::kvd {
namespace {

using std::chrono::microseconds;

constexpr std::chrono::seconds kStatusInterval{5};
constexpr std::chrono::milliseconds kStartStatusInterval{500};
constexpr std::chrono::milliseconds kReadyCheckInterval{20};
/// An extension is several times longer than the interval, so that a busy machine may miss some of them.
constexpr std::chrono::seconds kExtensionInterval{10};
constexpr std::chrono::seconds kExtension{60};

std::string microseconds_text(microseconds time) {
  return std::to_string(time.count());
}

}  // namespace

ServiceNotifier::ServiceNotifier(Send send, std::optional<microseconds> watchdog)
    : send_(std::move(send)),
      watchdog_(watchdog ? std::optional<PeriodicTimer>(*watchdog / 3) : std::nullopt),
      extension_(kExtensionInterval),
      status_(kStartStatusInterval) {}

void ServiceNotifier::extend_timeout(Clock::time_point now) {
  if (extension_.due(now)) send_("EXTEND_TIMEOUT_USEC=" + microseconds_text(kExtension));
}

void ServiceNotifier::start_step(const std::string& text) {
  status(text);
  const std::lock_guard lock(mutex_);
  start_waits_for_.clear();
}

void ServiceNotifier::start_waits(const std::string& text) {
  const std::lock_guard lock(mutex_);
  if (std::exchange(start_waits_for_, text) != text) status(text);
}

void ServiceNotifier::still_starting(Clock::time_point now) {
  {
    const std::lock_guard lock(mutex_);
    if (!ready_ && has_waited_for_members(!start_waits_for_.empty(), now)) set_ready(start_waits_for_);
  }
  if (!ready_) extend_timeout(now);
  // A running service may start its node again to replace a diverged state. The watchdog is active during
  // that time.
  if (watchdog_ && watchdog_->due(now)) send_("WATCHDOG=1");
}

void ServiceNotifier::report(kv::member::Member& node, Clock::time_point now) {
  if (!ready_) {
    report_start(node, now);
  } else if (status_.due(now)) {
    status(node.status_line());
  }
  if (watchdog_ && watchdog_->due(now) && node.alive()) send_("WATCHDOG=1");
}

std::chrono::milliseconds ServiceNotifier::time_to_report(Clock::time_point now) const {
  if (!ready_) return kReadyCheckInterval;
  const auto next = watchdog_ ? std::min(status_.next(), watchdog_->next()) : status_.next();
  return std::chrono::ceil<std::chrono::milliseconds>(std::max(next, now) - now);
}

void ServiceNotifier::report_start(kv::member::Member& node, Clock::time_point now) {
  if (node.ready() || has_waited_for_members(node.lacks_leader(), now)) return set_ready(node.status_line());
  if (status_.due(now)) {
    std::string line = node.status_line();
    if (line != progress_) {
      status(line);
      progress_ = std::move(line);
      progressed_ = now;
    }
  }
  if (now - progressed_ < kStalledMax) extend_timeout(now);
}

void ServiceNotifier::set_ready(const std::string& text) {
  send_("READY=1\nSTATUS=" + text);
  ready_ = true;
  status_ = PeriodicTimer(kStatusInterval);
}

bool ServiceNotifier::has_waited_for_members(bool waits, Clock::time_point now) {
  if (!waits) {
    waits_since_.reset();
    return false;
  }
  if (!waits_since_) waits_since_ = now;
  return now - *waits_since_ >= kWaitMax;
}

void ServiceNotifier::reloading() const {
  // Units with Type=notify-reload (systemd 253) use the time to match this message with their request.
  const auto now = std::chrono::duration_cast<microseconds>(Clock::now().time_since_epoch());
  send_("RELOADING=1\nMONOTONIC_USEC=" + microseconds_text(now));
}

ServiceNotifier make_service_notifier() {
  const char* const variable = std::getenv("NOTIFY_SOCKET");
  const auto sender = std::make_shared<DatagramSender>(variable == nullptr ? "" : variable);
  return {[sender](const std::string& message) { std::ignore = sender->send(message); },
          watchdog_interval(std::getenv("WATCHDOG_USEC"), std::getenv("WATCHDOG_PID"))};
}

}  // namespace tools::kvd
