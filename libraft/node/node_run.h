// One run of a Node, from a start until it stops, fails, or has ordered the repair of its files.
#pragma once

#include <atomic>
#include <memory>
#include <stop_token>
#include <thread>

#include "libraft/base/waiter.h"
#include "libraft/node/node_participant.h"
#include "libraft/repair/check.h"

namespace raft {

/// Thread: one at a time for maintain_until() and stop(), any for the rest.
class NodeRun final : public NodeParticipant {
 public:
  using NodeParticipant::NodeParticipant;
  ~NodeRun() override { stop(); }

  /// Repairs the damage that it finds. `driver` runs the replica until the result is destroyed.
  static Result<std::unique_ptr<NodeRun>> start(const NodeOptions& options, const ProgramState& state,
                                                const std::shared_ptr<Driver>& driver);

  enum class End : std::uint8_t {
    kFinal,   ///< `stop` was requested, or the reason has been reported
    kRepair,  ///< the next run carries it out
  };
  [[nodiscard]] End maintain_until(const std::stop_token& stop);
  void stop();

  /// See Node::remove_member.
  Result<void> remove(NodeId id);
  void wake_if_idle() {
    if (is_idle_.exchange(false)) maintenance_.wake();
  }
  /// Whether this node has stopped because it was removed.
  [[nodiscard]] bool has_left() const { return has_left_; }
  /// Whether this run accepts no more requests, because the next one repairs the files.
  [[nodiscard]] bool ends_for_repair() const { return ends_for_repair_; }

 private:
  [[nodiscard]] bool defers_waiting() const override;
  Result<void> begin();
  End end(const Error& error);
  End end_for_repair();
  /// If so, schedules the next one.
  bool is_check_due();
  Result<void> await_safe_removal(NodeId id);
  Result<void> propose_removal(NodeId id);

  std::atomic<bool> has_left_ = false;
  std::atomic<bool> ends_for_repair_ = false;
  std::atomic<bool> is_idle_ = false;
  Clock::time_point next_check_ = Clock::now() + kDamageCheckIntervalMin;
  SleepingWaiter maintenance_;
  std::jthread joiner_;  // only while a node with an empty directory waits for others
};

}  // namespace raft
