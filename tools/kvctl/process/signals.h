// Catches signals, so that kvctl can release locks and leases before it exits.
#pragma once

#include <signal.h>

#include <deque>
#include <optional>
#include <thread>

#include "tools/kvctl/process/notifier.h"

namespace tools::kvctl {

/// Catches SIGINT, SIGTERM and SIGHUP as long as it exists. Must be created before any other thread, so that
/// all threads inherit the signal mask. Used by one thread.
class SignalCatcher {
 public:
  explicit SignalCatcher(Notifier& notifier);
  ~SignalCatcher();
  SignalCatcher(const SignalCatcher&) = delete;
  SignalCatcher& operator=(const SignalCatcher&) = delete;

  /// A stop is requested once the first signal is pending.
  [[nodiscard]] std::stop_token interrupted() const { return interrupted_.get_token(); }

  // Call these with the mutex of the Notifier held:

  [[nodiscard]] bool pending() const { return !caught_.empty(); }
  /// Removes and returns the oldest pending signal.
  std::optional<int> take();

 private:
  void run(int signals, int end);

  Notifier& notifier_;
  sigset_t before_{};
  int end_ = -1;  // eventfd that stops the thread
  std::deque<int> caught_;
  std::stop_source interrupted_;
  std::thread thread_;
};

}  // namespace tools::kvctl
