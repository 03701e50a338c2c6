#include "libkv/rpc/slow_tasks.h"

#include <algorithm>
#include <string>
#include <utility>

#include "libkv/rpc/limits.h"
#include "libraft/base/thread_name.h"
#include "libraft/base/thread_priority.h"

namespace kv::rpc {

void SlowTasks::add(Work task, Kind kind) {
  {
    const std::lock_guard lock(mutex_);
    if (stopping_) return;
    waiting_.emplace_back(std::move(task), kind);
    if (waiting_.size() > idle_ && threads_.size() < threads_max_) {
      threads_.emplace_back([this, number = threads_.size()] { run(number); });
    }
  }
  added_.notify_one();
}

void SlowTasks::run(std::size_t number) {
  raft::set_thread_name("kv-slow-" + std::to_string(number));
  raft::lower_thread_priority();
  std::unique_lock lock(mutex_);
  for (;;) {
    ++idle_;
    added_.wait(lock, [this] { return stopping_ || !waiting_.empty(); });
    auto next = waiting_.begin();
    if (!stopping_ && next->second == Kind::kBegins && !has_memory_())
      next = std::ranges::find_if(waiting_, [](const auto& one) { return one.second == Kind::kContinues; });
    const bool may_run = !stopping_ && next != waiting_.end();
    if (!may_run && !stopping_) added_.wait_for(lock, kMemoryCheckInterval);
    --idle_;
    if (stopping_) return;
    if (!may_run) continue;
    Work task = std::move(next->first);
    waiting_.erase(next);
    lock.unlock();
    task();
    task = nullptr;  // frees what it holds without the lock
    lock.lock();
  }
}

void SlowTasks::stop() {
  decltype(waiting_) dropped;
  std::vector<std::jthread> threads;
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
    dropped.swap(waiting_);
    threads.swap(threads_);
  }
  added_.notify_all();
  threads.clear();  // joins them
}

}  // namespace kv::rpc
