// Remembers which members have asked this one to check its files, and for which of them that is done.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <set>
#include <utility>

namespace raft {

/// A request is known by its nonce. Only a check that begins after it counts for it, and only for an hour
/// after the end of that check. Thread-safe, but checks must not overlap.
class CheckRequests {
 public:
  using Time = std::chrono::steady_clock::time_point;

  /// Adds the request if it is new or its check has expired. Returns whether a check for it is complete.
  bool ask(std::uint64_t nonce, Time now) {
    const std::lock_guard lock(mutex_);
    std::erase_if(expiries_, [now](const auto& one) { return one.second <= now; });
    if (expiries_.contains(nonce)) return true;
    if (!running_.contains(nonce) && waiting_.size() < kRequestsMax) waiting_.insert(nonce);
    return false;
  }

  [[nodiscard]] bool needs_check() const {
    const std::lock_guard lock(mutex_);
    return !waiting_.empty();
  }

  void begin_check() {
    const std::lock_guard lock(mutex_);
    running_ = std::exchange(waiting_, {});
  }

  /// The result of the check must be in the member's reports by now. One that was given up is only repeated
  /// if a member asks again.
  void end_check(bool is_complete, Time now) {
    const std::lock_guard lock(mutex_);
    if (expiries_.size() >= kRequestsMax) expiries_.clear();
    for (const std::uint64_t nonce : std::exchange(running_, {})) {
      if (is_complete) expiries_[nonce] = now + kCheckLifetime;
    }
  }

 private:
  static constexpr std::size_t kRequestsMax = 64;
  static constexpr std::chrono::hours kCheckLifetime{1};

  mutable std::mutex mutex_;  // guards the following members
  std::set<std::uint64_t> waiting_;
  std::set<std::uint64_t> running_;
  std::map<std::uint64_t, Time> expiries_;  // of the complete checks, by nonce
};

}  // namespace raft
