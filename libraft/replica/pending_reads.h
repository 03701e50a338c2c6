// Reads that wait for a read index. Reads are idempotent, so they are simply requested again if the leader is
// lost.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <iterator>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "libraft/core/types.h"

namespace raft {

/// Reads that may be served as soon as `index` is applied.
struct ReadyReads {
  Index index;
  std::vector<std::uint64_t> tickets;
};

/// Combines the reads of clients, which are identified by tickets, into one read index request per step. The
/// response to a request serves all reads that arrived before it was sent, however late it comes.
class PendingReads {
 public:
  /// At most `waiting_max` reads wait; beyond that, the oldest ones are dropped.
  /// `first_id` must be different at every start of this member. A late response to a request from before the
  /// restart would otherwise be taken for a current one, although its index is too old
  /// (tests/sim/BUGS_OF_OTHERS.md#b30 and #b78).
  PendingReads(std::uint32_t retry_ticks, std::size_t waiting_max, std::uint64_t first_id)
      : retry_ticks_(retry_ticks), waiting_max_(waiting_max), first_id_(first_id) {}

  void add(const std::vector<std::uint64_t>& tickets) {
    for (const std::uint64_t ticket : tickets) waiting_.push_back({ticket, requests_});
    while (waiting_.size() > waiting_max_) waiting_.pop_front();
    if (!tickets.empty()) is_due_ = true;
  }

  [[nodiscard]] bool empty() const { return waiting_.empty(); }

  /// Counts a tick. If the last request has not been answered for a long time, another one is due.
  void tick() {
    if (++ticks_ >= retry_ticks_) is_due_ = true;
  }

  /// Returns the ID of a new request, or nothing if none is due or if `leader_known` is false.
  std::optional<std::uint64_t> begin_request(bool leader_known) {
    if (!is_due_ || waiting_.empty() || !leader_known) return std::nullopt;
    is_due_ = false;
    ticks_ = 0;
    return first_id_ + requests_++;
  }

  /// A request has failed, or the leader has changed: another one is due.
  void retry() { is_due_ = true; }
  /// The request was answered. Its reads stay here until this member can apply `index`: a later answer may
  /// have a lower one, and an index that is not committed may never be reached.
  void answered(std::uint64_t id, Index index) {
    const std::uint64_t request = id - first_id_;
    if (request >= requests_ || waiting_.empty() || request < waiting_.front().first_request) return;
    std::uint64_t& newest = answers_[index];
    newest = std::max(newest, request);
    if (answers_.size() > waiting_max_) answers_.erase(std::prev(answers_.end()));
  }

  /// Removes the reads that have an answer up to `reached`, and appends them to `ready`.
  void take_ready(Index reached, std::vector<ReadyReads>& ready) {
    for (; !answers_.empty() && answers_.begin()->first <= reached; answers_.erase(answers_.begin())) {
      const auto [index, request] = *answers_.begin();
      std::vector<std::uint64_t> tickets;
      for (; !waiting_.empty() && waiting_.front().first_request <= request; waiting_.pop_front())
        tickets.push_back(waiting_.front().ticket);
      if (!tickets.empty()) ready.push_back({index, std::move(tickets)});
    }
    if (waiting_.empty()) answers_.clear();
  }

 private:
  struct Read {
    std::uint64_t ticket;
    std::uint64_t first_request;  // the number of the first request that was sent after it had arrived
  };

  const std::uint32_t retry_ticks_;
  const std::size_t waiting_max_;
  const std::uint64_t first_id_;
  std::uint64_t requests_ = 0;  // how many were sent
  std::uint32_t ticks_ = 0;     // since the last one
  bool is_due_ = false;
  std::deque<Read> waiting_;                // oldest first
  std::map<Index, std::uint64_t> answers_;  // for each index, the newest request that was answered with it
};

}  // namespace raft
