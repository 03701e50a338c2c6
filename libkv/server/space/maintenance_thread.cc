#include "libkv/server/space/maintenance_thread.h"

#include <utility>

#include "libraft/base/thread_name.h"

namespace kv {
namespace {

constexpr std::chrono::milliseconds kMaintenanceInterval{500};

}  // namespace

void MaintenanceThread::start() {
  thread_ = std::thread([this] { run(); });
}

void MaintenanceThread::reclaim(std::function<void()> done) {
  {
    std::lock_guard lock(mutex_);
    if (!stopping_) {
      waiting_.push_back(std::move(done));
      changed_.notify_all();
      return;
    }
  }
  done();
}

void MaintenanceThread::run() {
  raft::set_thread_name("maintenance");
  const auto should_continue = [this] {
    std::lock_guard lock(mutex_);
    return !stopping_;
  };
  while (should_continue()) {
    const bool should_reclaim = work_.check_disk_space(Clock::now());
    std::vector<std::function<void()>> served;
    {
      std::unique_lock lock(mutex_);
      if (!should_reclaim) {
        changed_.wait_for(lock, kMaintenanceInterval, [this] { return stopping_ || !waiting_.empty(); });
      }
      served.swap(waiting_);
    }
    if (should_reclaim || !served.empty()) work_.reclaim(should_continue);
    if (!served.empty())
      static_cast<void>(work_.check_disk_space(Clock::now()));  // so that the callers see the new size
    for (const auto& done : served) done();
  }
}

void MaintenanceThread::stop() {
  {
    std::lock_guard lock(mutex_);
    stopping_ = true;
    changed_.notify_all();
  }
  if (thread_.joinable()) thread_.join();
  for (const auto& done : std::exchange(waiting_, {})) done();
}

}  // namespace kv
