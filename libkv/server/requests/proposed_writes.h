// The writes of this member that are not applied yet: those that wait for their turn, and those that were
// proposed, in order to propose them again if they are lost.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "libraft/core/types.h"
#include "libraft/replica/proposal_queue.h"

namespace kv {

/// A write is lost if the leader fails before it has replicated it, or before it has received it from a
/// follower. Each write is proposed for one term, and has no effect in a log entry of another term
/// (libkv/machine/FORMAT.md). The terms in the log never decrease. So if this member has applied an entry of
/// a later term, and the write was not among the entries before it, then the write has not been applied and
/// never will be. It can be proposed again for the current term, and is still applied only once.
///
/// While no leader is known, or too much is under way, writes wait here. One whose client has gone is neither
/// proposed after that nor proposed again: the client may have written a newer value elsewhere, which it
/// would overwrite.
///
/// Uses no clock: the caller passes the time. Not thread-safe.
class ProposedWrites {
 public:
  using Time = std::chrono::steady_clock::time_point;

  static constexpr std::size_t kSmallBytesMax = 32U << 10U;

  struct Write {
    std::string command;
    std::size_t saved_bytes = 0;  ///< by compression
    bool has_term = true;         ///< it was encoded for any term; otherwise it is never proposed again
    bool is_upkeep = false;       ///< see raft::ProposalLane
    std::function<bool()> is_abandoned = nullptr;
  };

  /// After `timeout`, a write is forgotten.
  explicit ProposedWrites(Time::duration timeout) : queue_(timeout) {}

  /// See raft::ProposalQueue::add().
  [[nodiscard]] bool add(std::uint64_t number, Write write, Time now);
  /// Returns the payloads to propose now, in this order. Must be called after the other methods.
  [[nodiscard]] std::vector<raft::SharedBytes> take_due(Time now);

  /// This member has entered `term`.
  void enter(raft::Term term, bool is_leader_known, Time now);
  void applied(std::uint64_t number, Time now) { queue_.applied(number, now); }
  /// This member has applied an entry of `term`. applied() must have been called for all writes up to it.
  void applied_entry_of(raft::Term term);
  /// The state was replaced by a snapshot, which may contain any of the proposed writes.
  void forget_proposed();
  /// See raft::ProposalQueue::expire().
  [[nodiscard]] std::vector<std::uint64_t> expire(Time now) { return queue_.expire(now); }
  /// How many lost writes were proposed again.
  [[nodiscard]] std::uint64_t repeated() const { return repeated_; }

 private:
  struct Queued {
    Write write;
    raft::SharedBytes payload = nullptr;  // replaces write.command once it is proposed
    raft::Term term = {};                 // for which it was
  };

  raft::SharedBytes propose(Queued& queued, std::string command) const;

  raft::ProposalQueue<Queued> queue_;
  raft::Term term_;          // the current term
  raft::Term applied_term_;  // of the newest applied entry
  bool is_leader_known_ = true;
  bool may_have_lost_ = false;
  std::uint64_t repeated_ = 0;
};

}  // namespace kv
