// The proposals of a replica that are bound to a term: the leader of that term appends them, or nobody does.
//
// An ordinary proposal is passed on until it finds a leader, so its proposer never knows that it is lost. A
// bound one is dropped as soon as it meets a later term, and can then be proposed again (proposed_writes.h).
// The entry does not show that it was bound, so every release applies it in the same way.
//
// Bound proposals keep their order, also while they wait for the end of a leadership transfer that fails.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "libraft/base/check.h"
#include "libraft/core/types.h"

namespace raft {

struct BoundProposal {
  SharedBytes payload;
  Term term;
};

/// Not thread-safe.
class BoundProposals {
 public:
  /// The limits are for proposals that have to wait.
  BoundProposals(std::size_t count_max, std::uint64_t ticks_max)
      : count_max_(count_max), ticks_max_(ticks_max) {}

  /// Must be called first in each step, with the term of the replica, and the ticks since the last step.
  void begin_step(Term term, std::uint32_t ticks) {
    waited_ticks_ = payloads_.empty() ? 0 : waited_ticks_ + ticks;
    if (term != term_ || waited_ticks_ >= ticks_max_) payloads_.clear();
    if (payloads_.size() > count_max_) payloads_.resize(count_max_);
    term_ = term;
  }
  void add(BoundProposal proposal) {
    if (proposal.term == term_) payloads_.push_back(std::move(proposal.payload));
  }
  /// Returns all, to be appended in `term`, or forwarded to its leader.
  [[nodiscard]] std::vector<SharedBytes> take(Term term) {
    RAFT_CHECK(term == term_);
    return std::exchange(payloads_, {});
  }
  [[nodiscard]] bool empty() const { return payloads_.empty(); }

 private:
  std::size_t count_max_;
  std::uint64_t ticks_max_;
  Term term_;
  std::vector<SharedBytes> payloads_;  // all for term_
  std::uint64_t waited_ticks_ = 0;     // of the oldest
};

}  // namespace raft
