#include "libkv/api/long_reads.h"

#include <utility>

#include "libraft/base/thread_name.h"
#include "libraft/base/thread_priority.h"

namespace kv::api {

void LongReads::add(Read read, rpc::CallPtr call) {
  const std::lock_guard lock(mutex_);
  if (waiting_.size() >= next_sweep_) {
    std::erase_if(waiting_, [](const auto& one) { return one.second && one.second->cancelled(); });
    next_sweep_ = 2 * waiting_.size() + 1;
  }
  waiting_.emplace_back(std::move(read), std::move(call));
  if (!thread_.joinable()) thread_ = std::jthread([this](const std::stop_token& stop) { run(stop); });
  added_.notify_one();
}

void LongReads::run(const std::stop_token& stop) {
  raft::set_thread_name("long-reads");
  raft::lower_thread_priority();
  for (;;) {
    Read read;
    {
      std::unique_lock lock(mutex_);
      if (!added_.wait(lock, stop, [this] { return !waiting_.empty(); }) || stop.stop_requested()) return;
      read = std::move(waiting_.front().first);
      waiting_.pop_front();
    }
    read(stop);
  }
}

}  // namespace kv::api
