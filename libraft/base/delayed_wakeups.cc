#include "libraft/base/delayed_wakeups.h"

#include <algorithm>
#include <vector>

namespace raft {
namespace {

/// The destructors of a program's static objects run after those of its thread. Their wake-ups are not
/// delayed.
thread_local bool is_state_destroyed = false;

struct ThreadState {
  ~ThreadState() { is_state_destroyed = true; }

  int depth = 0;
  std::vector<std::shared_ptr<WakeableQueue>> queues;
};
thread_local ThreadState state;

}  // namespace

DelayedWakeups::DelayedWakeups() {
  if (!is_state_destroyed) ++state.depth;
}

DelayedWakeups::~DelayedWakeups() {
  if (is_state_destroyed || --state.depth > 0) return;
  for (const auto& queue : state.queues) queue->wake();
  state.queues.clear();
}

void DelayedWakeups::lend_thread() {
  if (is_state_destroyed) return;
  // That work may add queues.
  for (std::size_t i = 0, count = state.queues.size(); i < count; ++i) state.queues[i]->stand_in();
}

bool DelayedWakeups::includes(WakeableQueue& queue) {
  if (is_state_destroyed || state.depth == 0) return false;
  const bool is_known =
      std::ranges::any_of(state.queues, [&](const auto& one) { return one.get() == &queue; });
  if (!is_known) state.queues.push_back(queue.shared_from_this());
  return true;
}

}  // namespace raft
