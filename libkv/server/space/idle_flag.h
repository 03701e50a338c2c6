// Lets a thread work at regular intervals while something changes, and sleep otherwise.
#pragma once

#include <atomic>
#include <cstdint>

namespace kv {

/// Only the first change after a round without any wakes the thread. Thread-safe.
class IdleFlag {
 public:
  /// Returns whether the caller has to wake the thread.
  [[nodiscard]] bool note_change() { return state_.exchange(State::kChanged) == State::kAsleep; }

  /// Called by the thread after a round. Returns true if nothing has changed since the last call.
  [[nodiscard]] bool may_sleep() {
    State found = State::kUnchanged;
    if (state_.compare_exchange_strong(found, State::kAsleep) || found == State::kAsleep) return true;
    state_ = State::kUnchanged;
    return false;
  }

 private:
  enum class State : std::uint8_t { kChanged, kUnchanged, kAsleep };
  std::atomic<State> state_ = State::kChanged;
};

}  // namespace kv
