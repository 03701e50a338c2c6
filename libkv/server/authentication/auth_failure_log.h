// Logs and counts failed authentications. Never logs a password or a token.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <mutex>
#include <string_view>

#include "libkv/server/member_context.h"

namespace kv {

/// Writes at most one line per second, with the number of failures since the previous line. Thread-safe.
class KV_EXPORT AuthFailureLog {
 public:
  using Clock = std::chrono::steady_clock;

  explicit AuthFailureLog(const MemberContext& context) : context_(context) {}

  /// `user` and `client` can be any text: unprintable bytes are escaped, and long values are truncated.
  void failed(std::string_view user, std::string_view client, std::string_view reason, Clock::time_point now);
  [[nodiscard]] std::uint64_t count() const { return count_.load(std::memory_order_relaxed); }

 private:
  const MemberContext& context_;
  std::atomic<std::uint64_t> count_ = 0;
  std::mutex mutex_;  // guards the following members
  Clock::time_point logged_at_{};
  std::uint64_t logged_count_ = 0;  // the value of count_ in the last line
};

}  // namespace kv
