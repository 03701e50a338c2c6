// Puts the terminal back as it was, even if this program is killed.
#pragma once

#include <sys/types.h>
#include <termios.h>

#include <string_view>

namespace tools {

/// Remembers the settings of the controlling terminal, and that this program is in its foreground. If the
/// program dies while the object exists, a helper process restores both. Does nothing without a terminal, or
/// in the background. Used by one thread.
class TerminalGuard {
 public:
  /// The helper also writes `on_death` to the terminal.
  explicit TerminalGuard(std::string_view on_death = {});
  ~TerminalGuard();
  TerminalGuard(const TerminalGuard&) = delete;
  TerminalGuard& operator=(const TerminalGuard&) = delete;

  /// Leaves the terminal alone if another job is using it.
  void restore() const;
  /// Whether input or output is redirected. Other programs of the same job, such as a pager, may then be the
  /// ones that change the terminal.
  [[nodiscard]] bool is_shared() const { return is_shared_; }
  /// The helper waits for all processes that have this descriptor. -1 if there is no helper.
  [[nodiscard]] int descriptor() const { return alive_; }

 private:
  void start_helper(std::string_view on_death);

  const int terminal_;
  const pid_t group_;
  const bool is_shared_;
  bool is_active_ = false;
  bool has_screen_modes_ = false;
  termios settings_{};
  pid_t helper_ = -1;
  int alive_ = -1;
};

}  // namespace tools
