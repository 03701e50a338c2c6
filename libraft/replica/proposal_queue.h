// Bounds what a member has proposed and not yet applied. Further writes wait here, or are refused.
//
// A follower forwards a proposal only once in a term, and the transport drops a message if its queue is full
// (TransportLimits). A burst of writes would therefore be lost on the way, and its clients would only learn
// after their timeout that the outcome is unknown. So the writes wait here, where they can still be refused
// safely.
//
// Writes are divided into lanes by their kind and size (ProposalLane). Each lane proposes its writes in
// order, as long as its proposed and unapplied bytes are below the window (proposal_window.h). A write is
// refused in three cases:
//   - When it arrives, if kWaitingBytesMax already wait in its lane.
//   - When it arrives, if its lane is overloaded: writes have been waiting without a break for half of the
//     timeout, the oldest has waited for over a quarter of it, and at the rate since then this one would wait
//     for more than half of it. A shorter backlog may be a burst. A lane that has proposed nothing for an
//     eighth of the timeout is stalled, as during an election. It is not overloaded, and these times start
//     again when it next proposes a write.
//   - When it has waited for four fifths of the timeout, so that its client gets a definite answer in time.
//     While the queue is paused for lack of a leader, writes instead wait until they time out.
//
// Three invariants hold: a refused write was never proposed, so it is never applied; a write is proposed only
// while its lane is below the window; and each lane counts only its own bytes against the window, whose size
// is the same for all.
//
// For example, the timeout is 8 s, and a lane that applies 10 MB/s receives 20 MB/s. After 4 s, 40 MB wait,
// which will take another 4 s. From then on, about every second write is refused at once, and the others are
// proposed after about 4 s.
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

#include "libraft/replica/proposal_window.h"

namespace raft {

/// Writes wait only for those of their own lane, and keep their order in it.
enum class ProposalLane : std::uint8_t {
  kUpkeep,  ///< writes that keep the cluster working
  kSmall,
  kLarge,
};

/// Uses no clock: the caller passes the time. Not thread-safe.
template <class Write>
class ProposalQueue {
 public:
  using Time = ProposalWindow::Time;

  /// A smaller write counts as this size, so that the number of writes is bounded too.
  static constexpr std::size_t kWriteBytesMin = 1024;
  static constexpr std::size_t kWaitingBytesMax = 512U << 20U;  ///< of each lane

  /// After `timeout`, the client of a write gets an error.
  explicit ProposalQueue(Time::duration timeout) : timeout_(timeout) {}

  /// Adds a write for release(). Each number must be higher than the previous one. Returns false if the write
  /// is refused.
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

  /// The proposed writes are under way again, and take their room.
  void count_proposed_again() {
    for (auto& [number, one] : proposed_)
      one.lane->proposed_bytes += one.whole_bytes - std::exchange(one.bytes, one.whole_bytes);
  }

  /// Null if there is no such write.
  [[nodiscard]] const Write* find_proposed(std::uint64_t number) const {
    const auto found = proposed_.find(number);
    return found != proposed_.end() ? &found->second.write : nullptr;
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
    const auto patience = is_paused_ ? timeout_ : share_of_timeout(kWaitShareMax);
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
  // These are shares of the timeout.
  static constexpr double kWaitShareMax = 0.8;          // a write that has waited so long is refused
  static constexpr double kExpectedWaitShareMax = 0.5;  // a new write that would wait longer is refused
  static constexpr double kBurstShareMax = 0.5;         // a backlog that is younger may be a burst
  static constexpr double kSampleShareMin = 0.25;       // the rate of a lane is measured for longer than this
  static constexpr double kStallShare = 0.125;          // a lane that proposes nothing for longer is stalled

  struct Waiting {
    std::uint64_t number = 0;
    Write write;
    std::size_t bytes = 0;
    Time arrived;
    std::size_t bytes_ahead = 0;  // that were waiting in its lane when it arrived
  };
  struct Lane {
    std::deque<Waiting> waiting;
    std::size_t waiting_bytes = 0;
    std::size_t proposed_bytes = 0;
    Time busy_since;  // since then, it has been neither empty nor stalled
    Time moved_at;    // when a write was last released, or the backlog began

    Waiting pop() {
      Waiting first = std::move(waiting.front());
      waiting.pop_front();
      waiting_bytes -= first.bytes;
      return first;
    }
  };
  struct Proposed {
    Write write;
    std::size_t bytes = 0;  // the room that it takes
    std::size_t whole_bytes = 0;
    Lane* lane = nullptr;
    Time arrived;
    Time at;
    std::size_t probed_bytes = 0;  // of a probe: the proposed bytes of its lane, with its own; otherwise 0
  };
  using ProposedByNumber = std::map<std::uint64_t, Proposed>;

  [[nodiscard]] Time::duration share_of_timeout(double share) const {
    return std::chrono::round<Time::duration>(share * timeout_);
  }

  /// A stall, as during an election or while a disk hangs, says nothing about the rate of the lane
  /// afterwards.
  [[nodiscard]] bool is_stalled(const Lane& lane, Time now) const {
    return now - lane.moved_at > share_of_timeout(kStallShare);
  }

  /// The oldest waiting write measures the rate of the lane: while it has waited, the lane has proposed all
  /// the bytes that were ahead of it. A new write has to wait for all waiting bytes, at that rate.
  [[nodiscard]] bool is_overloaded(const Lane& lane, Time now) const {
    if (lane.waiting_bytes >= kWaitingBytesMax) return true;
    if (lane.waiting.empty() || is_stalled(lane, now)) return false;
    if (now - lane.busy_since < share_of_timeout(kBurstShareMax)) return false;
    const Waiting& first = lane.waiting.front();
    const double waited_share =
        std::chrono::duration<double>(now - std::max(first.arrived, lane.busy_since)) / timeout_;
    if (waited_share <= kSampleShareMin) return false;
    const auto moved_bytes = static_cast<double>(first.bytes_ahead + first.bytes);
    const double expected_wait_share = waited_share * static_cast<double>(lane.waiting_bytes) / moved_bytes;
    return expected_wait_share > kExpectedWaitShareMax;
  }

  void note_proposed(Lane& lane, Waiting one, Time now) {
    const auto is_short = [](const Lane& any) { return any.proposed_bytes < ProposalWindow::kProbeBytes; };
    const bool is_probe = window_.wants_probe(now) && std::ranges::all_of(lanes_, is_short);
    if (is_probe) window_.on_probe_proposed(now);
    lane.proposed_bytes += one.bytes;
    proposed_.emplace_hint(proposed_.end(), one.number,
                           Proposed{std::move(one.write), one.bytes, one.bytes, &lane, one.arrived, now,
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
