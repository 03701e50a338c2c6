// The input queue of the raft thread. All input is collected under one lock, wakes the thread once, and is
// taken as one batch.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <mutex>

#include "libraft/base/delayed_wakeups.h"
#include "libraft/base/waiter.h"
#include "libraft/replica/replica.h"

namespace raft {

/// How another thread steps the replica in the place of the sleeping raft thread. No other step runs during
/// either call.
struct StandIn {
  std::function<bool(const ReplicaInput&)> is_allowed;  ///< called with the lock of the inbox held
  /// Returns how long the raft thread may wait from now on.
  std::function<std::chrono::nanoseconds(ReplicaInput&)> step;
};

/// Also decides which thread steps the replica: the raft thread from the return of take() to its next call,
/// and in between one that calls stand_in().
///
/// Thread: take() is called by the raft thread, all other methods by any thread.
class Inbox final : public WakeableQueue {
 public:
  /// `waiter` is not owned.
  Inbox(std::size_t items_max, Waiter& waiter, StandIn stand_in = {})
      : items_max_(items_max), waiter_(waiter), stand_in_(std::move(stand_in)) {}

  /// Returns false if the inbox is full; the client then gets the error "too many requests".
  [[nodiscard]] bool propose(SharedBytes payload) {
    return add_request(input_.proposals, std::move(payload));
  }
  [[nodiscard]] bool propose_bound(BoundProposal proposal) {
    return add_request(input_.bound_proposals, std::move(proposal));
  }
  [[nodiscard]] bool read(std::uint64_t ticket) { return add_request(input_.read_tickets, ticket); }
  [[nodiscard]] bool read_for(ForwardedRead read) { return add_request(input_.forwarded_reads, read); }
  /// Messages beyond the limit are dropped, which Raft tolerates. The first batch of a step is always taken,
  /// so that a small limit does not cut the member off.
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
  void stand_in() override;
  /// Whether there is input for which `condition` holds.
  template <class Condition>
  bool holds(Condition condition) {
    const std::lock_guard lock(mutex_);
    return has_input_ && condition(input_);
  }

  /// Waits for input, but not longer than `limit`, and moves all of it to `input`. Returns false after
  /// close().
  bool take(ReplicaInput& input, std::chrono::nanoseconds limit);

 private:
  using Clock = std::chrono::steady_clock;

  // These two require the lock.
  ReplicaInput begin_step();
  /// Returns whether the waiter knows the new deadline.
  bool end_step(std::chrono::nanoseconds limit);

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
  const StandIn stand_in_;
  std::mutex mutex_;  // guards everything below
  ReplicaInput input_;
  std::size_t messages_ = 0;
  bool has_input_ = false;
  bool is_woken_ = false;  // the raft thread was woken for the input
  bool closed_ = false;
  bool is_stepping_ = true;     // some thread is; the raft thread has the first turn
  Clock::time_point deadline_;  // for the next step
  Clock::time_point alarm_;     // the last time that Waiter::wake_at() has accepted
};

}  // namespace raft
