// Shows the progress of a long command on the terminal.
#pragma once

#include <chrono>
#include <cstdint>
#include <ostream>
#include <string>

namespace tools {

/// Redraws one line on `out`, at most ten times a second, and erases it in the destructor. Not thread-safe.
class Progress {
 public:
  /// `out` is null if nothing is to be drawn, because there is no terminal or because of --quiet. `activity`
  /// says what the command is doing, e.g. "exporting", and `unit` what is counted, e.g. "keys".
  Progress(std::ostream* out, std::string activity, std::string unit);
  /// Draws on standard error if that is a terminal.
  Progress(std::string activity, std::string unit);
  ~Progress();
  Progress(const Progress&) = delete;
  Progress& operator=(const Progress&) = delete;

  /// Shows that `done` of `total` units are processed. `total` is 0 if it is not known; the line then has no
  /// bar.
  void update(std::uint64_t done, std::uint64_t total);

  /// Removes the line until the next update, so that something else can be printed.
  void erase();

  /// Returns the line for `done` of `total` after `elapsed`.
  [[nodiscard]] std::string line(std::uint64_t done, std::uint64_t total,
                                 std::chrono::duration<double> elapsed) const;

 private:
  using Clock = std::chrono::steady_clock;

  std::ostream* out_;
  const std::string activity_;
  const std::string unit_;
  const Clock::time_point started_at_;
  Clock::time_point last_drawn_at_;
  bool visible_ = false;
};

}  // namespace tools
