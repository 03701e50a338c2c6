// The interface of a member's components: services and monitors that react to what the member does.
#pragma once

#include <chrono>

#include "libkv/server/applied_batch.h"
#include "libkv/server/component_message.h"
#include "libraft/core/status.h"
#include "libraft/core/types.h"

namespace kv {

/// A component overrides the functions that it needs. Functions of different kinds are called at the same
/// time, by different threads, but each function only by one thread at a time, except where noted. They must
/// not block, except stop_threads().
class MemberComponent {
 public:
  using Clock = std::chrono::steady_clock;

  MemberComponent() = default;
  virtual ~MemberComponent() = default;
  MemberComponent(const MemberComponent&) = delete;
  MemberComponent& operator=(const MemberComponent&) = delete;

  /// A batch of log entries was applied. Called after the new state is published and before the clients of
  /// its writes are answered, on the apply thread.
  virtual void on_applied(AppliedBatch& /*batch*/) {}
  /// The state of the member was replaced by a snapshot. Called on the apply thread.
  virtual void on_snapshot_installed() {}
  /// A message from another member has arrived, of a kind for which the component was registered. The body
  /// has not been checked. Called on the transport's threads, possibly by several at a time.
  virtual void on_message(raft::NodeId /*from*/, const ComponentMessage& /*message*/) {}
  /// The same with the term in which it was sent. Calls on_message(), unless it is overridden.
  virtual void on_message_of_term(raft::NodeId from, raft::Term /*term*/, const ComponentMessage& message) {
    on_message(from, message);
  }
  /// The term, role, leader or commit index has changed. Called by the thread that steps
  /// the replica (raft::DriverParts::shares_steps).
  virtual void on_status_changed(const raft::CoreStatus& /*status*/) {}
  /// Called regularly by the same thread, once the member has started.
  virtual void on_tick(Clock::time_point /*now*/) {}
  /// No more entries will be applied. The component fails all waiting and future requests, because the member
  /// has stopped. May be called repeatedly, on any thread.
  virtual void fail_requests() {}
  /// Stops the component's own threads. Called after fail_requests(), possibly repeatedly, on the thread that
  /// stops the member.
  virtual void stop_threads() {}
};

}  // namespace kv
