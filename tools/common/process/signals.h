// Catches signals, so that a program can end its command and release locks and leases before it ends itself.
#pragma once

#include <signal.h>

#include <condition_variable>
#include <deque>
#include <initializer_list>
#include <mutex>
#include <optional>
#include <stop_token>
#include <thread>
#include <utility>
#include <vector>

#include "tools/common/cli/outcome.h"

namespace tools {

/// Allocates no memory, so it may be called after fork().
inline sigset_t signal_set(std::initializer_list<int> numbers) {
  sigset_t set;
  sigemptyset(&set);
  for (const int number : numbers) sigaddset(&set, number);
  return set;
}

/// Lets one thread wait for a lost lease, a signal, or the end of a child process. What its conditions read
/// is written with `mutex` held, and `changed` is notified afterwards. Must outlive all threads that notify
/// it.
struct Notifier {
  std::mutex mutex;
  std::condition_variable changed;
};

/// Catches the signals that ask a program to end, as long as it exists, except those that are ignored. A
/// signal that was not taken has its usual effect afterwards. Only one can exist at a time. Used by one
/// thread.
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
  /// Whether the oldest pending signal was typed, so that the terminal has sent it to the whole job.
  [[nodiscard]] bool is_typed() const { return caught_.front() < 0; }
  /// Removes and returns the oldest pending signal.
  std::optional<int> take();

 private:
  void run();

  Notifier& notifier_;
  std::vector<std::pair<int, struct sigaction>> before_;
  std::deque<int> caught_;  // negative if it was typed
  std::stop_source interrupted_;
  std::thread thread_;
};

/// Notices when standard output is a pipe or a socket that its reader has closed.
class ClosedOutput {
 public:
  ClosedOutput();
  [[nodiscard]] std::stop_token token() const { return closed_.get_token(); }

 private:
  std::stop_source closed_;
  std::jthread thread_;
};

/// The exit code of a command that was ended by a signal: 128 plus the signal number.
ExitCode exit_code_of_signal(int number);

/// If `exit` is the code of a signal that was caught, ends the process by this signal. A shell stops a script
/// after Ctrl-C, and systemd counts a stop as clean, only if the process has ended in this way.
void end_by_caught_signal(int exit);

}  // namespace tools
