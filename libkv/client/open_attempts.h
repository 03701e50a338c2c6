// The attempts of one request that are in progress at the same time.
#pragma once

#include <algorithm>
#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>

#include "libkv/client/settings.h"
#include "libraft/base/waiting.h"

namespace kv::client {

/// Holds at most one attempt for each endpoint, until its result is taken. Used by one thread.
class OpenAttempts {
 public:
  struct Finished {
    std::size_t endpoint = 0;
    rpc::UnaryResult result;
  };

  OpenAttempts() = default;
  ~OpenAttempts() { cancel(); }
  OpenAttempts(const OpenAttempts&) = delete;
  OpenAttempts& operator=(const OpenAttempts&) = delete;

  [[nodiscard]] bool empty() const { return cancellers_.empty(); }
  [[nodiscard]] bool contains(std::size_t endpoint) const { return cancellers_.contains(endpoint); }

  void start(std::size_t endpoint, rpc::Channel& channel, std::string_view path, const std::string& request,
             rpc::CallOptions options) {
    options.on_progress = [events = events_] {
      const std::lock_guard lock(events->mutex);
      events->progress = SteadyTime::clock::now();
    };
    const auto done = [events = events_, endpoint](rpc::UnaryResult result) {
      std::unique_lock lock(events->mutex);
      events->finished.push_back({endpoint, std::move(result)});
      lock.unlock();  // or the caller would wake up only to wait for the mutex
      events->changed.notify_all();
    };
    cancellers_[endpoint] = channel.start_call(path, request, std::move(options), done);
  }

  /// Adds an attempt that has ended already.
  void add(Finished finished) {
    cancellers_[finished.endpoint] = [] {};
    const std::lock_guard lock(events_->mutex);
    events_->finished.push_back(std::move(finished));
  }

  [[nodiscard]] bool has_result() const {
    const std::lock_guard lock(events_->mutex);
    return !events_->finished.empty();
  }

  /// Waits until there is a result, no data has moved for `silence`, or `until` is over.
  void wait(SteadyTime::duration silence, const Until& until) const {
    std::unique_lock lock(events_->mutex);
    for (SteadyTime since = SteadyTime::clock::now();; since = events_->progress) {
      const SteadyTime end = raft::waitable(since + std::min(silence, until.deadline - since));
      if (events_->changed.wait_until(lock, until.stop, end, [this] { return !events_->finished.empty(); }))
        return;
      if (until.is_over() || events_->progress <= since) return;
    }
  }

  /// Every attempt has a result soon afterwards.
  void cancel() const {
    for (const auto& [endpoint, cancel_one] : cancellers_) cancel_one();
  }

  /// Waits for the next result. There must be an attempt.
  Finished take() {
    std::unique_lock lock(events_->mutex);
    events_->changed.wait(lock, [this] { return !events_->finished.empty(); });
    Finished first = std::move(events_->finished.front());
    events_->finished.pop_front();
    lock.unlock();
    cancellers_.erase(first.endpoint);
    return first;
  }

 private:
  struct Events {
    std::mutex mutex;  // guards the members below
    std::condition_variable_any changed;
    std::deque<Finished> finished;
    SteadyTime progress;
  };

  const std::shared_ptr<Events> events_ = std::make_shared<Events>();  // shared with callbacks
  std::map<std::size_t, std::function<void()>> cancellers_;
};

}  // namespace kv::client
