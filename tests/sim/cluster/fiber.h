// Runs a function on a stack of its own, so that it can wait in virtual time while the simulation goes on.
#pragma once

#include <ucontext.h>

#include <cstddef>
#include <functional>
#include <memory>

namespace sim {

/// Not thread-safe.
class Fiber {
 public:
  Fiber() = default;
  ~Fiber() { cancel(); }
  Fiber(const Fiber&) = delete;
  Fiber& operator=(const Fiber&) = delete;
  Fiber(Fiber&&) = delete;
  Fiber& operator=(Fiber&&) = delete;

  /// Sets the function that resume() runs. The one before must have ended.
  void prepare(std::function<void()> job);
  /// Runs the function until it calls suspend(), or ends. Returns true if it has ended.
  bool resume();
  /// Only for the function itself: makes resume() return.
  void suspend();
  /// Ends a function that is suspended, by an exception from suspend().
  void cancel();

 private:
  struct Cancelled {};
  struct Stack {
    const void* bottom = nullptr;
    std::size_t bytes = 0;
  };

  static void enter();
  static void switch_stacks(ucontext_t* from, const ucontext_t& to, Stack& other);

  std::unique_ptr<char[]> stack_;
  Stack callers_stack_;
  ucontext_t own_{};
  ucontext_t caller_{};
  std::function<void()> job_;  // null when it has ended
  bool is_cancelled_ = false;
};

}  // namespace sim
