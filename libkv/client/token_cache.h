// A token that all calls to a cluster share: that of the user, or the ID of the session.
#pragma once

#include <condition_variable>
#include <functional>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "libkv/client/settings.h"
#include "libraft/base/waiting.h"

namespace kv::client {

/// Thread-safe.
class TokenCache {
 public:
  /// Returns the current token. If there is none, calls `request_token` to get one; other threads of the same
  /// `requester` wait for the result. Other requesters do not, as theirs may be the only server that
  /// responds. Fails if `request_token` fails, or if `until` ends the wait.
  Result<std::string> get(const Until& until, const std::function<Result<std::string>()>& request_token,
                          const void* requester = nullptr) {
    std::unique_lock lock(mutex_);
    if (!changed_.wait_until(lock, until.stop, raft::waitable(until.deadline),
                             [&] { return token_ || !requesting_.contains(requester); })) {
      if (until.stop.stop_requested()) return fail(ErrorCode::kCancelled, "cancelled");
      return fail(ErrorCode::kTimeout, "authentication, or opening a session, did not complete in time");
    }
    if (token_) return *token_;
    requesting_.insert(requester);
    lock.unlock();
    auto token = request_token();
    lock.lock();
    requesting_.erase(requester);
    if (token) token_ = *token;
    changed_.notify_all();
    return token;
  }

  /// Discards a token that a server has refused, unless it has already been replaced. The next get() requests
  /// a new one.
  void forget(std::string_view refused) {
    const std::lock_guard lock(mutex_);
    if (token_ == refused) token_.reset();
  }

 private:
  std::mutex mutex_;  // guards the members below
  std::condition_variable_any changed_;
  std::set<const void*> requesting_;
  std::optional<std::string> token_;
};

}  // namespace kv::client
