#include "libkv/server/authentication/auth_failure_log.h"

#include <string>

#include "libraft/base/escape.h"

namespace kv {
namespace {

constexpr std::chrono::seconds kPause{1};
constexpr std::size_t kShownMax = 64;

}  // namespace

void AuthFailureLog::failed(std::string_view user, std::string_view client, std::string_view reason,
                            Clock::time_point now) {
  const std::uint64_t count = count_.fetch_add(1, std::memory_order_relaxed) + 1;
  std::uint64_t since = 0;
  {
    const std::lock_guard lock(mutex_);
    if (logged_count_ != 0 && now - logged_at_ < kPause) return;
    since = count - logged_count_;
    logged_at_ = now;
    logged_count_ = count;
  }
  context_.report(raft::LogLevel::kWarning, "authentication-failed",
                  {{"user", raft::escape_ascii(user, kShownMax), true},
                   {"client", raft::escape_ascii(client, kShownMax)},
                   {"reason", std::string(reason)},
                   {"failures", std::to_string(since)}});
}

}  // namespace kv
