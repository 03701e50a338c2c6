#include "tests/sim/cluster/fiber.h"

#include <utility>

#include "libraft/base/check.h"

// AddressSanitizer must be told about other stacks. Without it, these functions are null.
// NOLINTBEGIN(*-reserved-identifier,cert-dcl*,*-identifier-naming)
extern "C" [[gnu::weak, gnu::visibility("default")]] void __sanitizer_start_switch_fiber(void** fake_stack,
                                                                                         const void* bottom,
                                                                                         std::size_t bytes);
extern "C" [[gnu::weak, gnu::visibility("default")]] void __sanitizer_finish_switch_fiber(void* fake_stack,
                                                                                          const void** bottom,
                                                                                          std::size_t* bytes);
// NOLINTEND(*-reserved-identifier,cert-dcl*,*-identifier-naming)

namespace sim {
namespace {

constexpr std::size_t kFiberStackBytes = 512U << 10U;

/// makecontext() cannot pass a pointer.
Fiber*& resumed_fiber() {
  static Fiber* fiber = nullptr;
  return fiber;
}

}  // namespace

void Fiber::prepare(std::function<void()> job) {
  RAFT_CHECK(!job_);
  if (!stack_) stack_ = std::make_unique_for_overwrite<char[]>(kFiberStackBytes);
  job_ = std::move(job);
  is_cancelled_ = false;
  ::getcontext(&own_);
  own_.uc_stack = {.ss_sp = stack_.get(), .ss_flags = 0, .ss_size = kFiberStackBytes};
  own_.uc_link = &caller_;
  ::makecontext(&own_, &Fiber::enter, 0);
}

void Fiber::enter() {
  Fiber& self = *resumed_fiber();
  Stack& caller = self.callers_stack_;
  const bool is_sanitized = __sanitizer_start_switch_fiber != nullptr;
  if (is_sanitized) __sanitizer_finish_switch_fiber(nullptr, &caller.bottom, &caller.bytes);
  try {
    self.job_();
  } catch (const Cancelled&) {
    self.is_cancelled_ = false;
  }
  self.job_ = nullptr;
  if (is_sanitized) __sanitizer_start_switch_fiber(nullptr, caller.bottom, caller.bytes);
}

/// `other` is the stack of `to`, and afterwards the one from which the switch back was made.
void Fiber::switch_stacks(ucontext_t* from, const ucontext_t& to, Stack& other) {
  const bool is_sanitized = __sanitizer_start_switch_fiber != nullptr;
  void* fake_stack = nullptr;
  if (is_sanitized) __sanitizer_start_switch_fiber(&fake_stack, other.bottom, other.bytes);
  ::swapcontext(from, &to);
  if (is_sanitized) __sanitizer_finish_switch_fiber(fake_stack, &other.bottom, &other.bytes);
}

bool Fiber::resume() {
  resumed_fiber() = this;
  Stack own{.bottom = stack_.get(), .bytes = kFiberStackBytes};
  switch_stacks(&caller_, own_, own);
  return !job_;
}

void Fiber::suspend() {
  switch_stacks(&own_, caller_, callers_stack_);
  if (is_cancelled_) throw Cancelled();
}

void Fiber::cancel() {
  is_cancelled_ = true;
  if (job_) resume();
}

}  // namespace sim
