#include "libraft/base/worker.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "libraft/base/thread.h"
#include "libraft/base/thread_priority.h"

namespace raft {

Result<void> Worker::start() {
  const std::lock_guard lock(mutex_);
  return threads_.empty() && !stop_.stop_requested() ? add_thread() : Result<void>();
}

Result<void> Worker::add_thread() {
  const std::string number = options_.threads_max > 1 ? "-" + std::to_string(threads_.size()) : "";
  ASSIGN_OR_RETURN(auto thread, start_thread(options_.name + number, [this] { run(); }));
  threads_.push_back(std::move(thread));
  return {};
}

void Worker::add(Task task) {
  std::unique_lock lock(mutex_);
  if (stop_.stop_requested()) return;
  if (waiting_.size() >= next_sweep_) {
    std::erase_if(waiting_, [](const Task& one) { return one.is_abandoned && one.is_abandoned(); });
    next_sweep_ = 2 * waiting_.size() + 1;
  }
  waiting_.push_back(std::move(task));
  if (threads_.size() < std::min(running_ + waiting_.size(), options_.threads_max))
    std::ignore = add_thread();
  lock.unlock();  // the woken thread may run at once, on this CPU
  changed_.notify_one();
}

void Worker::run() {
  if (options_.has_low_priority) lower_thread_priority();
  for (std::unique_lock lock(mutex_);;) {
    changed_.wait(lock, [this] { return stop_.stop_requested() || !waiting_.empty(); });
    if (stop_.stop_requested()) return;
    Task task = std::move(waiting_.front());
    waiting_.pop_front();
    ++running_;
    lock.unlock();
    task.run(stop_.get_token());
    task = {};  // frees what it holds without the lock
    lock.lock();
    --running_;
  }
}

void Worker::stop() {
  stop_.request_stop();
  std::unique_lock lock(mutex_);
  const auto dropped = std::exchange(waiting_, {});
  const auto joined = std::exchange(threads_, {});
  changed_.notify_all();
  lock.unlock();  // before the threads are joined and the tasks are destroyed
}

}  // namespace raft
