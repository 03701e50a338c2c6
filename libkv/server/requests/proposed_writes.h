// Remembers the writes that this member has proposed, in order to propose them again if they are lost.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "libraft/core/types.h"

namespace kv {

/// A write is lost if the leader fails before it has replicated it, or before it has received it from a
/// follower. Each write is proposed for one term, and has no effect in a log entry of another term
/// (libkv/machine/FORMAT.md). The terms in the log never decrease. So if this member has applied an entry of
/// a later term, and the write was not among the entries before it, then the write has not been applied and
/// never will be. It can be proposed again for the current term, and is still applied only once.
///
/// While no leader is known, writes wait here. One whose client has gone is neither proposed after that nor
/// proposed again: the client may have written a newer value elsewhere, which it would overwrite.
///
/// Uses no clock: the caller passes the time. Not thread-safe.
class ProposedWrites {
 public:
  using Time = std::chrono::steady_clock::time_point;

  /// The payload bytes that are kept. Writes beyond that are not proposed again.
  static constexpr std::size_t kBytesMax = 16U << 20U;

  /// This member has entered `term`.
  void enter(raft::Term term);
  /// Returns the payload to propose for a new write: `command`, which was encoded for any term, for the
  /// current term. The numbers of writes must increase with their deadlines. After the deadline, a write is
  /// not proposed again. Returns null if the write waits for a leader.
  [[nodiscard]] raft::SharedBytes add(std::uint64_t number, std::string command, Time deadline,
                                      std::function<bool()> is_abandoned = nullptr);
  /// Returns the payloads of the writes that have waited for a leader, if there is one now.
  [[nodiscard]] std::vector<raft::SharedBytes> set_leader_known(bool known);
  /// The write was applied, or could not be proposed.
  void remove(std::uint64_t number) { take(writes_.find(number)); }
  /// This member has applied an entry of `term`. remove() must have been called for all writes up to this
  /// entry. Returns the payloads of those that were lost, to be proposed again in this order.
  [[nodiscard]] std::vector<raft::SharedBytes> applied_entry_of(raft::Term term);
  /// The state was replaced by a snapshot, which may contain any of the writes.
  void forget_all();
  void expire(Time now);
  /// How many lost writes were proposed again.
  [[nodiscard]] std::uint64_t repeated() const { return repeated_; }

 private:
  struct Write {
    std::optional<raft::Term> term;  // for which it was proposed; empty while it waits for a leader
    raft::SharedBytes payload;
    Time deadline;
    std::function<bool()> is_abandoned;
  };
  using Writes = std::map<std::uint64_t, Write>;

  void take(Writes::iterator write);
  std::vector<raft::SharedBytes> propose_due();

  raft::Term term_;          // the current term
  raft::Term applied_term_;  // of the newest applied entry
  Writes writes_;            // by number
  std::size_t bytes_ = 0;
  bool is_leader_known_ = true;
  std::uint64_t repeated_ = 0;
};

}  // namespace kv
