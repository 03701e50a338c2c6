// Bounds what a member has proposed and not yet applied. Further writes wait here, or are refused.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <utility>
#include <vector>

#include "libraft/node/proposal_window.h"

namespace raft {

/// Writes wait only for those of their own lane, and keep their order in it.
enum class ProposalLane : std::uint8_t {
  kUpkeep,  ///< writes that keep the cluster working
  kSmall,
  kLarge,
};

/// Raft may drop a message for which a queue has no room, and nobody repeats a forwarded proposal within its
/// term. With this bound for each lane, these queues have room (TransportLimits). Uses no clock. Not
/// thread-safe.
template <class Write>
class ProposalQueue {
 public:
  using Time = ProposalWindow::Time;

  /// The least that a write counts, so that their number is bounded too.
  static constexpr std::size_t kWriteBytesMin = 1024;
  static constexpr std::size_t kWaitingBytesMax = 512U << 20U;  ///< of each lane

  /// After `timeout`, the client of a write gets an error.
  explicit ProposalQueue(Time::duration timeout) : timeout_(timeout) {}

  /// Adds a write for release(). Numbers must increase with the time. Returns false if the write is refused:
  /// its lane has been moving with a backlog for half of the timeout, and this one would wait as long.
  [[nodiscard]] bool add(std::uint64_t number, Write write, std::size_t bytes, ProposalLane its_lane,
                         Time now) {
    Lane& lane = lanes_.at(std::to_underlying(its_lane));
    if (is_overloaded(lane, now)) return false;
    bytes = std::max(bytes, kWriteBytesMin);
    if (lane.waiting.empty()) lane.busy_since = lane.moved_at = now;
    lane.waiting.push_back({number, std::move(write), bytes, now, lane.waiting_bytes});
    lane.waiting_bytes += bytes;
    return true;
  }

  /// Calls `propose(write, has_waited)` for each write that has room now. If that returns false, the
  /// write is forgotten.
  template <class Propose>
  void release(Time now, Propose propose) {
    for (Lane& lane : lanes_) {
      while (!is_paused_ && !lane.waiting.empty() &&
             lane.proposed_bytes < window_.bytes(lane.waiting.front().bytes, now)) {
        if (is_stalled(lane, now)) lane.busy_since = now;
        lane.moved_at = now;
        Waiting next = lane.pop();
        if (propose(next.write, next.arrived < now)) note_proposed(lane, std::move(next), now);
      }
      if (!is_paused_ && !lane.waiting.empty()) window_.on_full();
    }
  }

  /// A paused queue, as without a leader, releases nothing, and its writes may wait for the whole timeout.
  /// What was proposed before the pause may have been lost, so it takes no room afterwards.
  void set_paused(bool is_paused, Time now) {
    if (!std::exchange(is_paused_, is_paused) || is_paused) return;
    for (Lane& lane : lanes_) lane.busy_since = now;
    for (auto& [number, one] : proposed_) one.lane->proposed_bytes -= std::exchange(one.bytes, 0);
  }

  void applied(std::uint64_t number, Time now) {
    const auto found = proposed_.find(number);
    if (found == proposed_.end()) return;
    const Proposed& one = found->second;
    window_.on_latency(now - one.at, std::max(one.bytes, one.probed_bytes), one.probed_bytes > 0);
    window_.on_applied(one.bytes, now);
    erase(found);
  }

  /// Calls `keep(write)` for each proposed write, in order. If that returns false, it is forgotten.
  template <class Keep>
  void review(Keep keep) {
    for (auto one = proposed_.begin(); one != proposed_.end();)
      one = keep(one->second.write) ? std::next(one) : erase(one);
  }

  /// Forgets the writes that have timed out. Returns those that have waited for room until it is nearly too
  /// late. They were never proposed, and must be refused.
  [[nodiscard]] std::vector<std::uint64_t> expire(Time now) {
    while (!proposed_.empty() && proposed_.begin()->second.arrived + timeout_ <= now)
      erase(proposed_.begin());
    const auto patience = is_paused_ ? timeout_ : timeout_ * 4 / 5;
    std::vector<std::uint64_t> refused;
    for (Lane& lane : lanes_) {
      while (!lane.waiting.empty() && lane.waiting.front().arrived + patience <= now) {
        const std::uint64_t number = lane.pop().number;
        if (!is_paused_) refused.push_back(number);
      }
    }
    return refused;
  }

 private:
  struct Waiting {
    std::uint64_t number = 0;
    Write write;
    std::size_t bytes = 0;
    Time arrived;
    std::size_t bytes_ahead = 0;  // that were waiting then
  };
  struct Lane {
    std::deque<Waiting> waiting;
    std::size_t waiting_bytes = 0;
    std::size_t proposed_bytes = 0;
    Time busy_since;  // it has neither been empty nor stalled
    Time moved_at;    // a write was released

    Waiting pop() {
      Waiting first = std::move(waiting.front());
      waiting.pop_front();
      waiting_bytes -= first.bytes;
      return first;
    }
  };
  struct Proposed {
    Write write;
    std::size_t bytes = 0;
    Lane* lane = nullptr;
    Time arrived;
    Time at;
    std::size_t probed_bytes = 0;  // only of a probe: what its lane had under way with it
  };
  using ProposedByNumber = std::map<std::uint64_t, Proposed>;

  /// As during an election, or while a disk hangs. That says nothing about the rate of the lane afterwards.
  [[nodiscard]] bool is_stalled(const Lane& lane, Time now) const {
    return now - lane.moved_at > timeout_ / 8;
  }

  /// The first write shows how fast the lane moves, once it has waited for some time.
  [[nodiscard]] bool is_overloaded(const Lane& lane, Time now) const {
    if (lane.waiting_bytes >= kWaitingBytesMax) return true;
    if (lane.waiting.empty() || is_stalled(lane, now)) return false;
    if (now - lane.busy_since < timeout_ / 2) return false;  // it may be a burst
    const Waiting& first = lane.waiting.front();
    const double waited =
        std::chrono::duration<double>(now - std::max(first.arrived, lane.busy_since)) / timeout_;
    return waited > 0.25 && waited * static_cast<double>(lane.waiting_bytes) >
                                0.5 * static_cast<double>(first.bytes_ahead + first.bytes);
  }

  void note_proposed(Lane& lane, Waiting one, Time now) {
    const auto is_short = [](const Lane& any) { return any.proposed_bytes < ProposalWindow::kProbeBytes; };
    const bool is_probe = window_.wants_probe(now) && std::ranges::all_of(lanes_, is_short);
    if (is_probe) window_.on_probe_proposed(now);
    lane.proposed_bytes += one.bytes;
    proposed_.emplace_hint(proposed_.end(), one.number,
                           Proposed{std::move(one.write), one.bytes, &lane, one.arrived, now,
                                    is_probe ? lane.proposed_bytes : 0});
  }

  typename ProposedByNumber::iterator erase(typename ProposedByNumber::iterator one) {
    one->second.lane->proposed_bytes -= one->second.bytes;
    return proposed_.erase(one);
  }

  const Time::duration timeout_;
  ProposalWindow window_;
  std::array<Lane, 3> lanes_;
  ProposedByNumber proposed_;
  bool is_paused_ = false;
};

}  // namespace raft
