// Remembers which members have asked this one to check its files, and for which of them that is done.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <ranges>

namespace raft {

/// A request is known by its nonce. Only a check that begins after it counts for it. Thread-safe, but checks
/// must not overlap.
class CheckRequests {
 public:
  /// Adds the request if it is new. Returns whether a check for it is complete.
  bool ask(std::uint64_t nonce) {
    const std::lock_guard lock(mutex_);
    if (requests_.size() >= kRequestsMax && !requests_.contains(nonce)) requests_.clear();
    return requests_.try_emplace(nonce, Progress::kWaiting).first->second == Progress::kComplete;
  }

  [[nodiscard]] bool needs_check() const {
    const std::lock_guard lock(mutex_);
    return std::ranges::count(std::views::values(requests_), Progress::kWaiting) > 0;
  }

  void begin_check() {
    const std::lock_guard lock(mutex_);
    std::ranges::replace(std::views::values(requests_), Progress::kWaiting, Progress::kRunning);
  }

  /// The result of the check must be in the member's reports by now. One that was given up is only repeated
  /// if a member asks again.
  void end_check(bool is_complete) {
    const std::lock_guard lock(mutex_);
    if (is_complete) {
      std::ranges::replace(std::views::values(requests_), Progress::kRunning, Progress::kComplete);
    } else {
      std::erase_if(requests_, [](const auto& request) { return request.second == Progress::kRunning; });
    }
  }

 private:
  enum class Progress : std::uint8_t { kWaiting, kRunning, kComplete };
  static constexpr std::size_t kRequestsMax = 64;

  mutable std::mutex mutex_;  // guards the following member
  std::map<std::uint64_t, Progress> requests_;
};

}  // namespace raft
