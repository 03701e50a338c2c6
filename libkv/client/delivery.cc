#include "libkv/client/delivery.h"

#include <utility>

#include "libraft/base/thread.h"

namespace kv::client {
namespace {

/// After this many steps, the other handlers of the executor have their turn.
constexpr int kStepsInTurnMax = 16;

}  // namespace

Delivery::Delivery(const Executor& executor, Post otherwise, std::function<Next()> step)
    : post_(is_default(executor) ? std::move(otherwise) : Post(executor.post_)),
      step_(std::move(step)),
      work_(is_default(executor) ? nullptr : executor.hold_()) {}

void Delivery::schedule() {
  std::unique_lock lock(mutex_);
  has_news_ = true;
  if (has_ended_ || std::exchange(has_task_, true)) return;
  lock.unlock();
  post_([self = shared_from_this()] { self->run(); });
}

void Delivery::cancel() {
  std::unique_lock lock(mutex_);
  has_ended_ = true;
  work_.reset();
  returned_.wait(lock, [this] { return !runner_ || runner_ == std::this_thread::get_id(); });
}

void Delivery::run() {
  // Also if the handler throws, as it may on an executor of Asio.
  const auto on_exit = [](Delivery* self) { self->end_run(); };
  const std::unique_ptr<Delivery, decltype(on_exit)> running(this);
  std::unique_lock lock(mutex_);
  runner_ = std::this_thread::get_id();
  for (int steps = 0; steps < kStepsInTurnMax && has_news_ && !has_ended_; ++steps) {
    has_news_ = false;
    lock.unlock();
    const Next next = step_();
    lock.lock();
    has_news_ = has_news_ || next == Next::kAgain;
    has_ended_ = has_ended_ || next == Next::kEnd;
  }
  runner_.reset();
}

void Delivery::end_run() {
  std::unique_lock lock(mutex_);
  const bool has_thrown = std::exchange(runner_, std::nullopt).has_value();
  const bool goes_on = has_news_ || has_thrown;
  has_task_ = false;
  if (has_ended_) work_.reset();
  returned_.notify_all();
  lock.unlock();
  if (goes_on) schedule();
}

Result<void> TaskThread::start() {
  const std::lock_guard lock(mutex_);
  if (thread_.joinable() || is_stopped_) return {};
  auto thread = raft::start_thread("kv-handlers", [this](const std::stop_token& stop) { run(stop); });
  if (!thread) return fail(ErrorCode::kTemporary, thread.error().text(), thread.error().cause);
  thread_ = std::move(*thread);
  return {};
}

void TaskThread::post(std::function<void()> task, SteadyTime time) {
  const std::lock_guard lock(mutex_);
  if (is_stopped_) return;
  const auto added = tasks_.emplace(time, std::move(task));
  if (added == tasks_.begin()) changed_.notify_all();
}

void TaskThread::stop() {
  std::unique_lock lock(mutex_);
  is_stopped_ = true;
  const auto dropped = std::exchange(tasks_, {});
  const std::jthread thread = std::move(thread_);
  lock.unlock();
}

void TaskThread::run(const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  while (changed_.wait(lock, stop, [this] { return !tasks_.empty(); })) {
    const SteadyTime time = tasks_.begin()->first;
    if (time > SteadyTime::clock::now()) {
      changed_.wait_until(lock, stop, time, [&] { return tasks_.empty() || tasks_.begin()->first < time; });
      continue;
    }
    auto task = tasks_.extract(tasks_.begin());
    lock.unlock();
    task.mapped()();
    task = {};
    lock.lock();
  }
}

}  // namespace kv::client
