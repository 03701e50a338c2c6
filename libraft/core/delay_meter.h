// Measures how long the writes of a log or a state machine take, one after the other.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

namespace raft {

class DelayMeter {
 public:
  /// Counts a tick. `completed` changes whenever a write ends. The last write is forgotten after
  /// `forget_ticks` without another one.
  void tick(std::uint64_t completed, bool busy, std::uint32_t forget_ticks) {
    if (std::exchange(completed_, completed) != completed) last_ = std::exchange(current_, 0);
    current_ = busy ? current_ + 1 : 0;
    idle_ = busy ? 0 : idle_ + 1;
    if (idle_ >= forget_ticks) last_ = 0;
  }
  /// The ticks of the write in progress or of the last one, whichever is longer.
  [[nodiscard]] std::uint64_t ticks() const { return std::max(current_, last_); }
  [[nodiscard]] bool busy() const { return current_ > 0; }

 private:
  std::uint64_t completed_ = 0;
  std::uint64_t current_ = 0;
  std::uint64_t last_ = 0;
  std::uint64_t idle_ = 0;
};

}  // namespace raft
