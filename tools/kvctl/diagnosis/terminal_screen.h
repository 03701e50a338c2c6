// A screen of text in a terminal, which is replaced again and again until the user quits.
#pragma once

#include <signal.h>
#include <termios.h>

#include <chrono>
#include <ostream>
#include <string>
#include <vector>

namespace tools::kvctl {

/// Uses the second screen buffer of the terminal, so that the first one reappears afterwards. Catches
/// signals, so it must be created before any thread. Not thread-safe.
class TerminalScreen {
 public:
  enum class Event { kTime, kResized, kQuit };

  /// `out` writes to the terminal. Keys are read from standard input, if that is a terminal too.
  explicit TerminalScreen(std::ostream& out);
  ~TerminalScreen();
  TerminalScreen(const TerminalScreen&) = delete;
  TerminalScreen& operator=(const TerminalScreen&) = delete;

  /// Replaces what is shown. What does not fit is cut off, and control characters are replaced.
  void show(const std::vector<std::string>& lines);

  /// Waits until `time`, or until the size of the terminal changes, the user presses q or Ctrl-C, or a signal
  /// asks the program to end. Such a signal has its effect once the screen is closed.
  Event wait_until(std::chrono::steady_clock::time_point time);

 private:
  std::ostream& out_;
  termios settings_before_{};
  const bool has_keys_;  // its initializer fills settings_before_
  sigset_t signals_before_{};
  int signals_ = -1;  // a signalfd
};

}  // namespace tools::kvctl
