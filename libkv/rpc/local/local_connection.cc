#include "libkv/rpc/local/local_connection.h"

#include <algorithm>
#include <utility>

#include "libkv/rpc/grpc/grpc_call.h"
#include "libkv/rpc/limits.h"
#include "libkv/rpc/local/local_call.h"

namespace kv::rpc {

LocalConnection::LocalConnection(ServerWorker& worker)
    : options(worker.options()),
      inbox(worker.loop().inbox()),
      account(std::make_shared<SlowTasks::Account>(worker.shared().memory, inbox)),
      worker_(worker) {
  worker_.shared().report(ConnectionEvent::kOpened);
}

bool LocalConnection::add(const std::shared_ptr<LocalCall>& call) {
  Calls added{call};
  const std::lock_guard lock(mutex_);
  if (!is_open_) return false;
  call->place_ = added.begin();
  waiting_.splice(waiting_.end(), added);
  admit_waiting();
  return true;
}

void LocalConnection::admit_waiting() {
  const std::size_t calls_max = std::min(options.concurrent_streams_max, kOpenStreamsMax);
  for (auto next = waiting_.begin(); next != waiting_.end() && admitted_.size() < calls_max;) {
    LocalCall& call = **next++;
    if (call.large_request_bytes_ > 0 && large_request_bytes_ >= kLargeRequestsBytesMax) continue;
    large_request_bytes_ += call.large_request_bytes_;
    admitted_.splice(admitted_.end(), waiting_, call.place_);
    call.is_admitted_ = true;
    call.pass(StartCall{});
  }
}

void LocalConnection::remove(LocalCall& call) {
  Calls removed;  // released after the lock
  const std::lock_guard lock(mutex_);
  removed.splice(removed.end(), call.is_admitted_ ? admitted_ : waiting_, call.place_);
  if (call.is_admitted_) large_request_bytes_ -= call.large_request_bytes_;
  is_open_ ? admit_waiting() : removed_.notify_all();
}

void LocalConnection::count_responses(std::size_t before, std::size_t after) {
  response_bytes_ += after - before;
  account->set_response_bytes(response_bytes_);
  worker_.stalls().count_responses(before, after);
}

void LocalConnection::report_closed() {
  if (std::exchange(is_counted_, false)) worker_.shared().report(ConnectionEvent::kClosed);
}

void LocalConnection::release() {
  const std::lock_guard lock(mutex_);
  report_closed();
}

void LocalConnection::refuse_calls() {
  const std::lock_guard lock(mutex_);
  is_open_ = false;
  for (const auto& call : waiting_) call->finish(server_stopped());
}

void LocalConnection::await_calls(std::chrono::steady_clock::time_point limit) {
  std::unique_lock lock(mutex_);
  removed_.wait_until(lock, limit, [this] {
    return std::ranges::none_of(admitted_, [](const auto& call) { return call->delays_stop_.load(); });
  });
}

void LocalConnection::close() {
  refuse_calls();
  std::unique_lock lock(mutex_);
  for (const auto& call : admitted_) call->finish(server_stopped());
  removed_.wait(lock, [this] { return admitted_.empty() && waiting_.empty(); });
  report_closed();
}

}  // namespace kv::rpc
