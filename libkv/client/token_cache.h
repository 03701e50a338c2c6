// The authentication token that all calls to a cluster share.
#pragma once

#include <chrono>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "tools/common/outcome.h"

namespace tools::kvctl {

/// Thread-safe.
class TokenCache {
 public:
  using TimePoint = std::chrono::steady_clock::time_point;

  /// Returns the current token. If there is none, calls `request_token` to get one; other threads wait for
  /// the result. Fails if `request_token` fails, or with kExitTimeout if another thread is still calling it
  /// at `deadline`.
  Outcome<std::string> get(TimePoint deadline, const std::function<Outcome<std::string>()>& request_token);
  /// Discards a token that a server has refused, unless it has already been replaced. The next get() requests
  /// a new one.
  void forget(std::string_view refused);

 private:
  [[nodiscard]] std::optional<std::string> cached() const;

  std::timed_mutex request_mutex_;  // held while a token is requested
  mutable std::mutex mutex_;        // guards token_
  std::optional<std::string> token_;
};

}  // namespace tools::kvctl
