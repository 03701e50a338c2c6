// Starts threads. The libraries create them nowhere else, because std::thread throws if the system refuses.
#pragma once

#include <concepts>
#include <functional>
#include <stop_token>
#include <string>
#include <string_view>
#include <thread>
#include <utility>

#include "libraft/base/result.h"
#include "libraft/export.h"

namespace raft {

inline constexpr std::string_view kNoThread =
    "cannot create a thread; raise the limit with ulimit -u, or with TasksMax= in a unit of systemd";

/// Runs `body` on a new thread, of whose name the system keeps 15 characters. Fails with kUnavailable and
/// Cause::kNoThread.
RAFT_EXPORT Result<std::jthread> start_thread(const std::string& name,
                                              std::function<void(const std::stop_token&)> body);

template <std::invocable Body>
Result<std::jthread> start_thread(const std::string& name, Body body) {
  return start_thread(name, [body = std::move(body)](const std::stop_token&) { body(); });
}

}  // namespace raft
