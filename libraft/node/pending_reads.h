// Reads that wait for a read index. Reads are idempotent, so they are simply requested again if the leader is
// lost.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

namespace raft {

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
  /// The request was answered: returns the tickets of the reads that it serves.
  std::vector<std::uint64_t> complete(std::uint64_t id) {
    std::vector<std::uint64_t> tickets;
    const std::uint64_t request = id - first_id_;
    if (request >= requests_) return tickets;
    for (; !waiting_.empty() && waiting_.front().first_request <= request; waiting_.pop_front())
      tickets.push_back(waiting_.front().ticket);
    return tickets;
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
  std::deque<Read> waiting_;  // oldest first
};

}  // namespace raft
