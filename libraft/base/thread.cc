#include "libraft/base/thread.h"

#include <system_error>

#include "libraft/base/thread_name.h"

namespace raft {

Result<std::jthread> start_thread(const std::string& name,
                                  std::function<void(const std::stop_token&)> body) try {
  return std::jthread([name, body = std::move(body)](const std::stop_token& stop) {
    set_thread_name(name);
    body(stop);
  });
} catch (const std::system_error&) {
  return fail(ErrorCode::kUnavailable, "thread " + name, std::string(kNoThread), Cause::kNoThread);
}

}  // namespace raft
