// Followers elect a new leader at once if theirs closes its connection, because then its process has usually
// ended. Where something else keeps closing connections, such as a proxy, this would depose one healthy
// leader after the other. So a member that has seen it happen waits for its election timeout for some time.
#pragma once

#include <cstdint>

#include "libraft/core/types.h"

namespace raft {

/// Times are in ticks since this member was started.
class FalseAlarms {
 public:
  explicit FalseAlarms(std::uint32_t election_ticks) : election_ticks_(election_ticks) {}

  /// A connection between this member and the leader of `term` was closed, or one of this leader's own.
  void disconnected(Term term, std::uint64_t now) {
    suspected_term_ = term;
    suspected_until_ = now + election_ticks_;
  }
  /// The process of the leader of `term` is running. `deposed`: a later term has begun.
  void leader_is_alive(Term term, bool deposed, std::uint64_t now) {
    if (term != suspected_term_ || now >= suspected_until_) return;
    if (deposed || !trusts_disconnects(now)) distrust_until_ = now + (kDistrust * election_ticks_);
  }
  [[nodiscard]] bool trusts_disconnects(std::uint64_t now) const { return now >= distrust_until_; }

 private:
  static constexpr std::uint64_t kDistrust = 60;  // in election timeouts

  std::uint32_t election_ticks_;
  Term suspected_term_;
  std::uint64_t suspected_until_ = 0;
  std::uint64_t distrust_until_ = 0;
};

}  // namespace raft
