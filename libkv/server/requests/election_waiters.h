// Requests that fail without a leader first wait out an election, which takes only moments after a crash.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "libkv/server/member_component.h"

namespace kv {

/// Thread-safe. Callbacks run without the lock.
class ElectionWaiters final : public MemberComponent {
 public:
  using Listener = std::weak_ptr<const std::function<void()>>;

  /// Further requests do not wait.
  static constexpr std::size_t kWaitersMax = 65536;

  explicit ElectionWaiters(Clock::duration election_timeout) : election_timeout_(election_timeout) {}

  /// See KvServer::await_election().
  void add(const std::function<void()>& done) {
    {
      const std::lock_guard lock(mutex_);
      if (until_ && waiting_.size() < kWaitersMax) return waiting_.push_back(done);
    }
    done();
  }
  /// See KvServer::on_leader_lost().
  void add_listener(const Listener& lost) {
    const std::lock_guard lock(mutex_);
    if (listeners_.size() >= next_sweep_) {
      std::erase_if(listeners_, [](const Listener& one) { return one.expired(); });
      next_sweep_ = 2 * listeners_.size() + 1;
    }
    listeners_.push_back(lost);
  }
  void notify_listeners() {
    std::unique_lock lock(mutex_);
    const std::vector<Listener> notified = std::exchange(listeners_, {});
    lock.unlock();
    for (const Listener& listener : notified) {
      if (const auto lost = listener.lock()) (*lost)();
    }
  }
  void begin_election(Clock::time_point now) {
    const std::lock_guard lock(mutex_);
    until_ = now + election_timeout_;
  }
  void end_election() { release_at(Clock::time_point::max()); }

  // MemberComponent
  void on_tick(Clock::time_point now) override { release_at(now); }
  void fail_requests() override { end_election(); }

 private:
  void release_at(Clock::time_point now) {
    std::vector<std::function<void()>> released;
    {
      const std::lock_guard lock(mutex_);
      if (!until_ || now < *until_) return;
      until_.reset();
      released.swap(waiting_);
    }
    for (const auto& done : released) done();
    if (now != Clock::time_point::max()) notify_listeners();
  }

  const Clock::duration election_timeout_;
  std::mutex mutex_;  // guards the following members
  std::optional<Clock::time_point> until_;
  std::vector<std::function<void()>> waiting_;
  std::vector<Listener> listeners_;
  std::size_t next_sweep_ = 0;  // at this number of listeners, those that no longer exist are removed
};

}  // namespace kv
