// Runs a call that something outside the process can block, such as a name server or a network file system.
#pragma once

#include <future>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <utility>

#include "libraft/base/thread.h"

namespace raft {

/// Calls `function` on a new thread with this `name`. Nothing ever waits for that thread, not even the
/// destructor of the future, so `function` must own all that it uses, and the caller must limit the number of
/// calls in progress. If no thread can be created, the calling one does the work.
template <class Function>
auto run_detached(std::string_view name, Function function) {
  const auto task = std::make_shared<std::packaged_task<decltype(function())()>>(std::move(function));
  auto result = task->get_future();
  if (auto thread = start_thread(std::string(name), [task] { (*task)(); })) {
    thread->detach();
  } else {
    (*task)();
  }
  return result;
}

/// Whether get() would return at once. `future` must be valid.
template <class Future>
bool is_ready(const Future& future) {
  return future.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
}

}  // namespace raft
