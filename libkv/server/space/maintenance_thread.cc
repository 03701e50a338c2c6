#include "libkv/server/space/maintenance_thread.h"

#include <chrono>
#include <utility>

#include "libraft/base/thread_name.h"

namespace kv {
namespace {

constexpr std::chrono::milliseconds kMaintenanceInterval{500};

std::unexpected<raft::Error> stopped() {
  return raft::fail(raft::ErrorCode::kCancelled, "this member", "is stopping");
}

}  // namespace

void MaintenanceThread::start() {
  thread_ = std::thread([this] { run(); });
}

void MaintenanceThread::defragment(const DefragmentDone& done) {
  {
    std::lock_guard lock(mutex_);
    if (!stopping_) {
      waiting_.push_back(done);
      changed_.notify_all();
      return;
    }
  }
  done(stopped());
}

void MaintenanceThread::run() {
  raft::set_thread_name("maintenance");
  const auto should_continue = [this] {
    std::lock_guard lock(mutex_);
    return !stopping_;
  };
  while (should_continue()) {
    work_.maintain(should_continue);
    std::vector<DefragmentDone> served;
    {
      std::unique_lock lock(mutex_);
      changed_.wait_for(lock, kMaintenanceInterval, [this] { return stopping_ || !waiting_.empty(); });
      served.swap(waiting_);
    }
    if (served.empty()) continue;
    const auto result = work_.defragment(should_continue);
    for (const auto& done : served) done(result || should_continue() ? result : stopped());
  }
}

void MaintenanceThread::stop() {
  {
    std::lock_guard lock(mutex_);
    stopping_ = true;
    changed_.notify_all();
  }
  if (thread_.joinable()) thread_.join();
  for (const auto& done : std::exchange(waiting_, {})) done(stopped());
}

}  // namespace kv
