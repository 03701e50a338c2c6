// The input queue of the raft thread. All input is collected under one lock, wakes the thread once, and is
// taken as one batch.
#pragma once

#include <chrono>
#include <cstddef>
#include <mutex>

#include "libraft/base/delayed_wakeups.h"
#include "libraft/base/waiter.h"
#include "libraft/node/replica.h"

namespace raft {

/// Thread: take() is called by the raft thread, all other methods by any thread.
class Inbox final : public WakeableQueue {
 public:
  /// `waiter` is not owned.
  Inbox(std::size_t items_max, Waiter& waiter) : items_max_(items_max), waiter_(waiter) {}

  /// Returns false if the inbox is full; the client then gets the error "too many requests".
  [[nodiscard]] bool propose(SharedBytes payload) {
    return add_request(input_.proposals, std::move(payload));
  }
  [[nodiscard]] bool read(std::uint64_t ticket) { return add_request(input_.read_tickets, ticket); }
  /// Messages beyond the limit are dropped. Raft tolerates lost messages.
  void receive(NodeId from, std::vector<Message> messages);
  /// Lets `change` add to the input, with the lock held and without a limit, and wakes the raft thread.
  template <class Change>
  void add(Change change) {
    {
      std::lock_guard lock(mutex_);
      change(input_);
      has_input_ = true;
      if (is_woken_ || DelayedWakeups::includes(*this)) return;
      is_woken_ = true;
    }
    waiter_.wake();
  }
  void close();
  void wake() override;

  /// Waits for input, but not longer than `limit`, and moves all of it to `input`. Returns false after
  /// close().
  bool take(ReplicaInput& input, std::chrono::nanoseconds limit);

 private:
  /// `list` is a part of input_.
  template <class Request>
  bool add_request(std::vector<Request>& list, Request request) {
    bool is_accepted = false;
    add([&](ReplicaInput&) {
      is_accepted = !closed_ && list.size() < items_max_;
      if (is_accepted) list.push_back(std::move(request));
    });
    return is_accepted;
  }

  const std::size_t items_max_;
  Waiter& waiter_;
  std::mutex mutex_;  // guards everything below
  ReplicaInput input_;
  std::size_t messages_ = 0;
  bool has_input_ = false;
  bool is_woken_ = false;  // the raft thread was woken for the input
  bool closed_ = false;
};

}  // namespace raft
