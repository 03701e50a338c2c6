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
#include "libraft/export.h"
#include "libraft/replica/proposal_queue.h"

namespace raft {

/// A write is lost if the leader fails before it has replicated it, or before it has received it from a
/// follower. Each write is proposed for one term, and takes effect in a log entry of that term or not at all.
/// The terms in the log never decrease. So if this member has applied an entry of a later term, and the write
/// was not among the entries before it, then the write has not been applied and never will be. It can be
/// proposed again for the current term, and is still applied only once.
///
/// The caller binds a write to its term. kvd puts the term into the command, which has no effect in an entry
/// of another term (libkv/machine/FORMAT.md). A Node keeps it out of such entries (bound_proposals.h).
///
/// While no leader is known, or too much is under way, writes wait here. One whose client has gone is neither
/// proposed after that nor proposed again: the client may have written a newer value elsewhere, which it
/// would overwrite.
///
/// Uses no clock: the caller passes the time. Not thread-safe.
class RAFT_EXPORT ProposedWrites {
 public:
  using Time = std::chrono::steady_clock::time_point;
  /// `term`: the one to which the write must be bound.
  using Propose = std::function<void(SharedBytes payload, Term term)>;

  struct Options {
    Time::duration timeout;  ///< after which a write is forgotten
    /// Puts the term into a command, if commands have one.
    void (*set_term)(std::string& command, Term term) = nullptr;
    /// No write is proposed again behind a later one. So in a new term, new writes wait until it is known
    /// which are lost, and a lost one is forgotten if a later one has been applied.
    bool keeps_order = false;
  };

  struct Write {
    std::string command;
    std::size_t saved_bytes = 0;  ///< by compression; applying costs as much as before
    bool has_term = true;         ///< it can be bound to a term; if not, it is never proposed again
    ProposalLane lane = ProposalLane::kLarge;
    std::function<bool()> is_abandoned = nullptr;
  };

  explicit ProposedWrites(const Options& options) : options_(options), queue_(options.timeout) {}

  /// See ProposalQueue::add().
  [[nodiscard]] bool add(std::uint64_t number, Write write, Time now);
  /// Calls `propose` for the writes that are due, in order. Must be called after the other methods.
  void propose_due(Time now, const Propose& propose);

  /// This member has entered `term`.
  void enter(Term term, bool is_leader_known);
  void applied(std::uint64_t number, Time now);
  /// This member has applied an entry of `term`. applied() must have been called for all writes up to it.
  void applied_entry_of(Term term);
  /// The state was replaced by a snapshot, which may contain any of the proposed writes.
  void forget_proposed();
  /// See ProposalQueue::expire().
  [[nodiscard]] std::vector<std::uint64_t> expire(Time now) { return queue_.expire(now); }
  /// How many lost writes were proposed again.
  [[nodiscard]] std::uint64_t repeated() const { return repeated_; }

 private:
  struct Queued {
    Write write;
    SharedBytes payload = nullptr;  // replaces write.command once it is proposed
    Term term = {};                 // in which it was
    std::uint64_t turn = 0;         // counts proposals; threads may add writes out of the order of numbers
  };

  void send(Queued& queued, const Propose& propose);

  const Options options_;
  ProposalQueue<Queued> queue_;
  Term term_;          // the current term
  Term applied_term_;  // of the newest applied entry
  bool is_leader_known_ = true;
  bool may_have_lost_ = false;
  std::uint64_t turns_ = 0;
  std::uint64_t applied_turn_ = 0;  // the highest; only with Options::keeps_order
  std::uint64_t repeated_ = 0;
};

}  // namespace raft
