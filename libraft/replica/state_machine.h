// The interface of the replicated state machine.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>

#include "libraft/base/result.h"
#include "libraft/core/membership.h"
#include "libraft/core/snapshot.h"
#include "libraft/core/types.h"

namespace raft {

class WriteBehind;

/// What remains after StateMachine::background_work().
enum class BackgroundWork : std::uint8_t {
  kNone,
  kMore,     ///< more work that can be done at once
  kBlocked,  ///< work that has to wait, for example until a reader has finished
};

/// The state machine that a replica runs. It must be deterministic: the same entries in the same order result
/// in the same state on every member. Thread: one method at a time, on the apply thread, unless a method says
/// otherwise.
class StateMachine {
 public:
  virtual ~StateMachine() = default;

  /// Returns the last entry whose effect is in the state, also after a restart.
  [[nodiscard]] virtual EntryId applied() const = 0;

  /// Applies entries in one atomic step. They are contiguous and start at applied().index + 1. An error is
  /// final.
  [[nodiscard]] virtual Result<void> apply(std::span<const Entry> entries) = 0;

  /// Returns the last configuration that was applied. It is stored with the state.
  [[nodiscard]] virtual Configuration configuration() const = 0;

  /// Returns the membership that the applied commands request, or nothing if the members never change. The
  /// leader changes the configuration accordingly. Thread: any.
  [[nodiscard]] virtual std::optional<MembershipTarget> membership_target() const = 0;

  /// Makes all applied entries durable. Only then are they removed from the log.
  [[nodiscard]] virtual Result<void> sync() = 0;

  /// For a state machine that can do this with less work if it may choose the moment. Returns the last
  /// durable entry, which was applied at the first call or later. Until then it returns nothing, and is
  /// called again after each batch and after background_work().
  [[nodiscard]] virtual Result<std::optional<Index>> try_sync() {
    RETURN_IF_ERROR(sync());
    return applied().index;
  }

  /// If this returns true, sync() is called on another thread while entries are applied, so that no request
  /// waits for it, and try_sync() is never called. Thread: any.
  [[nodiscard]] virtual bool syncs_while_applying() const { return false; }

  /// Return a queue (libraft/disk/write_behind.h) so that a slow disk of this member does not delay its
  /// clients: committed entries are then applied before its own log has them. apply() and install() must
  /// change only memory, and pass their writes to WriteBehind::add(), once for each call. The driver makes
  /// these in order, on another thread, when the log has their entries. sync() is then called as with
  /// syncs_while_applying(); it and snapshots must include the writes that were made. Called once, at the
  /// start.
  [[nodiscard]] virtual WriteBehind* write_behind() { return nullptr; }

  /// With write_behind(), whether an entry may be applied before the log has it. Return false if it has a
  /// lasting effect besides those writes, or changes membership_target(). Thread: any.
  [[nodiscard]] virtual bool may_apply_early(const Entry& /*entry*/) const { return true; }

  /// Opens a snapshot of the current state. Thread: any.
  [[nodiscard]] virtual Result<std::unique_ptr<SnapshotSource>> open_snapshot() = 0;

  /// Prepares to store a received snapshot next to the current state. There is only one at a time. Thread:
  /// any.
  [[nodiscard]] virtual Result<std::unique_ptr<SnapshotSink>> receive_snapshot(
      const IncomingSnapshot& snapshot) = 0;

  /// Replaces the state with a complete snapshot, which the log has accepted as its base. After a crash, the
  /// next start uses the new state, even if this method did not run. An error is final.
  [[nodiscard]] virtual Result<void> install(std::unique_ptr<SnapshotSink> received) = 0;

  /// Does a limited amount of background work. Called when there is nothing to apply.
  [[nodiscard]] virtual Result<BackgroundWork> background_work() = 0;
};

}  // namespace raft
