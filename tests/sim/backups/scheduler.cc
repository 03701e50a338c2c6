#include "tests/sim/backups/scheduler.h"

#include <algorithm>
#include <utility>

#include "libraft/base/check.h"

namespace sim::backups {

std::shared_ptr<Scheduler::Task> Scheduler::start(const void* process, std::function<void()> work) {
  end_if_killed();
  if (idle_.empty()) idle_.push_back(std::make_unique<Fiber>());
  auto task =
      std::make_shared<Task>(Task{.process = process, .wakes = now_, .fiber = std::move(idle_.back())});
  idle_.pop_back();
  task->fiber->prepare([this, run = std::move(work)] {
    try {
      end_if_killed();
      run();
    } catch (const Killed&) {
    }
  });
  return tasks_.emplace_back(std::move(task));
}

bool Scheduler::step(Time limit) {
  const auto next = std::ranges::min_element(tasks_, {}, &Task::wakes);
  const bool is_due = next != tasks_.end() && (*next)->wakes < limit;
  now_ = std::max(now_, is_due ? (*next)->wakes : limit);
  if (is_due) resume(**next);
  return is_due;
}

void Scheduler::skip(Time duration) {
  now_ += duration;
}

void Scheduler::kill(const void* process) {
  // A task uses the stack of the one that has started it.
  for (std::size_t i = tasks_.size(); i-- > 0;) {
    const std::shared_ptr<Task> task = tasks_[i];
    if (task->process != process) continue;
    task->is_killed = true;
    resume(*task);
    RAFT_CHECK(task->has_ended);
  }
}

void Scheduler::sleep_until(Time end) {
  if (running_ == nullptr) return;
  end_if_killed();
  running_->wakes = end;
  running_->fiber->suspend();
  end_if_killed();
}

void Scheduler::await(Task& task, Time limit) {
  if (task.has_ended || limit <= now_) return;
  task.waiter = running_;
  running_->wakes = limit;
  running_->fiber->suspend();
  task.waiter = nullptr;
}

void Scheduler::end_if_killed() const {
  if (running_ != nullptr && running_->is_killed) throw Killed();
}

void Scheduler::resume(Task& task) {
  running_ = &task;
  task.has_ended = task.fiber->resume();
  running_ = nullptr;
  if (!task.has_ended) return;
  if (task.waiter != nullptr) task.waiter->wakes = now_;
  idle_.push_back(std::move(task.fiber));
  std::erase_if(tasks_, [](const auto& one) { return one->has_ended; });
}

}  // namespace sim::backups
