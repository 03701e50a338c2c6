#include "libkv/server/space/maintenance_thread.h"

#include <chrono>

#include "libraft/base/thread_name.h"

namespace kv {
namespace {

constexpr std::chrono::milliseconds kMaintenanceInterval{500};

std::unexpected<raft::Error> stopped() {
  return raft::fail(raft::ErrorCode::kCancelled, "this member", "is stopping");
}

}  // namespace

void MaintenanceThread::start() {
  thread_ = std::jthread([this](const std::stop_token& stop) { run(stop); });
}

void MaintenanceThread::defragment(const DefragmentDone& done) {
  if (!waiting_.push(DefragmentDone(done))) done(stopped());
}

void MaintenanceThread::run(const std::stop_token& stop) {
  raft::set_thread_name("maintenance");
  const auto should_continue = [&stop] { return !stop.stop_requested(); };
  while (should_continue()) {
    work_.maintain(should_continue);
    std::vector<DefragmentDone> served;
    waiting_.pop_all_until(served, std::chrono::steady_clock::now() + kMaintenanceInterval);
    if (served.empty()) continue;
    const auto result = work_.defragment(should_continue);
    for (const auto& done : served) done(result || should_continue() ? result : stopped());
  }
}

void MaintenanceThread::stop() {
  thread_.request_stop();
  waiting_.close();
  if (thread_.joinable()) thread_.join();
  std::vector<DefragmentDone> unserved;
  waiting_.pop_all(unserved);
  for (const auto& done : unserved) done(stopped());
}

}  // namespace kv
