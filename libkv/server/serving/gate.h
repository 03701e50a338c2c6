// Sends the clients of a member that cannot serve to other members.
//
// The answer "go elsewhere" makes a client repeat any call, even a write. The invariant is therefore that
// only a call that has had no effect, and never will, gets this answer. Calls meet the gate in one of two
// ways:
//   - admit(): a call with effects waits here before it begins, as long as the member has an obstacle, and
//     the waiting calls fit into kHeldBytesMax. Once it has begun, it is never sent away.
//   - while_waiting(): a call without effects begins at once, because it may well succeed: a member whose
//     disk hangs still renews leases. If it is still waiting when the verdict is final, the gate sends it
//     away. A call that needs nothing but a leader is sent away only if the member is cut off.
//
// A call is sent away once the verdict is final (judge.h), and the call has been here for 100 to 150 ms. This
// pause keeps clients from using up their attempts, and its random part keeps periodic ones from meeting this
// member every time. A call is handled here instead if the cluster has no other member, or if it keeps coming
// back (comebacks.h): after kRefusalsMax refusals, or a request timeout after the first one. A call that
// requires a leader gets etcd's error while there is none. When the member stops, all calls that have not
// begun are sent away at once.
//
// For example, a put of etcd's Go client arrives just after the member has lost its leader. If there is a new
// one within an election timeout, the put begins then, and its client notices only the delay. Otherwise it is
// sent away. If its client has no other endpoint, it returns 16 times in two to three seconds, and then
// begins here and waits for a leader. A put that had begun before the leader was lost is not affected.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "libkv/server/health/condition.h"
#include "libkv/server/health/health_monitor.h"
#include "libkv/server/member_component.h"
#include "libkv/server/serving/comebacks.h"
#include "libkv/server/serving/judge.h"
#include "libraft/base/random.h"

namespace kv {

struct ServingGateOptions {
  std::chrono::milliseconds election_timeout{1000};  ///< counts as at least kHealthTimeoutMin
  std::chrono::milliseconds request_timeout{7000};
  std::uint64_t seed = 1;
  std::function<std::chrono::steady_clock::time_point()> now = std::chrono::steady_clock::now;
  /// Returns nothing while the member is starting. Called with the lock of the gate held.
  std::function<std::optional<ServingJudge::Observation>()> observe;
  /// An outage has begun or ended. Called with the same lock held.
  std::function<void(const ServingOutage&, bool has_begun)> changed;
  /// Whether the cluster has no other member to which clients could go. The same lock is held. May be null.
  std::function<bool()> is_alone = nullptr;
};

/// Thread-safe. The callbacks of calls run without the lock, on any thread.
class ServingGate final : public MemberComponent {
 public:
  /// What a call without effects waits for.
  enum class Need : std::uint8_t {
    kLeader,  ///< an answer of the leader, which does not depend on the state of this member
    kState,   ///< the current state
    kEvents,  ///< every new state; such a call never stops waiting
  };

  /// The gate leaves the call alone once this is destroyed.
  class Wait {
   public:
    explicit Wait(std::function<void()> send_elsewhere) : send_elsewhere_(std::move(send_elsewhere)) {}
    /// Returns true if the call may go on, and false if it has been sent elsewhere.
    [[nodiscard]] bool end() { return !is_over_.exchange(true); }

   private:
    friend class ServingGate;
    const std::function<void()> send_elsewhere_;
    std::atomic<bool> is_over_ = false;
  };
  using Listener = std::weak_ptr<const std::function<void()>>;

  /// A call that returns after so many refusals stays. A client that picks one of three endpoints at random
  /// gets that far by chance only once in 40 million calls.
  static constexpr std::uint32_t kRefusalsMax = 16;
  static constexpr std::chrono::milliseconds kHoldMin{100};
  static constexpr std::chrono::milliseconds kHoldJitter{50};
  /// How long a refused call is expected back. That is enough for six other members to hold and refuse it.
  static constexpr std::chrono::milliseconds kComebackTime{1200};
  /// The Go client pauses for 22.5 to 27.5 ms before it tries its only endpoint again.
  static constexpr std::chrono::milliseconds kClientPauseMin{20};
  static constexpr std::chrono::milliseconds kClientPauseMax{100};
  /// The memory for held calls, each of which counts as at least kCallBytesMin. Further calls begin at once.
  static constexpr std::size_t kHeldBytesMax = 256U << 20U;
  static constexpr std::size_t kCallBytesMin = 4096;

  explicit ServingGate(ServingGateOptions options);

  /// As cheap as one atomic load.
  [[nodiscard]] ServingVerdict verdict() const { return verdict_.load(std::memory_order_relaxed); }
  [[nodiscard]] std::optional<ServingOutage> outage(Clock::time_point now) const;
  /// True during an outage, and until the clients that have no other endpoint have had time to return.
  [[nodiscard]] bool expects_comebacks() const;
  /// Calls `listener`, as long as it exists, after each change of ServingVerdict::cannot_serve().
  void listen(Listener listener);

  /// Calls exactly one of the two functions.
  void admit(const CallAttempt& attempt, std::function<void()> begin, std::function<void()> send_elsewhere);
  [[nodiscard]] std::shared_ptr<Wait> while_waiting(const CallAttempt& attempt, Need need,
                                                    std::function<void()> send_elsewhere);

  /// Observes the member, and acts on the verdict. The end of an obstacle should not wait for a tick.
  void update();

  // MemberComponent
  void on_tick(Clock::time_point /*now*/) override { update(); }
  void on_applied(AppliedBatch& /*batch*/) override {
    if (!verdict().serves()) update();
  }
  void fail_requests() override;

 private:
  using Actions = std::vector<std::function<void()>>;
  struct Call {
    CallAttempt attempt;
    Comebacks::History history;
    Clock::time_point due;
  };
  struct Held {
    Call call;
    std::function<void()> begin;
    std::function<void()> send_elsewhere;
  };
  struct Waiting {
    Call call;
    Need need;
    std::weak_ptr<Wait> wait;
  };
  enum class Decision : std::uint8_t { kWait, kSendElsewhere, kStay };

  // These require the lock.
  void note_verdict(ServingVerdict next, Clock::time_point now, Actions& actions);
  void recall_staying(Clock::time_point now);
  Call arrive(const CallAttempt& attempt);
  Decision decide(const Call& call, Clock::time_point now);
  void release_held(Clock::time_point now, Actions& actions);
  void end_waits(Clock::time_point now, Actions& actions);

  const ServingGateOptions options_;
  const Clock::duration timeout_;
  std::atomic<ServingVerdict> verdict_{{.obstacle = Obstacle::kNoLeader}};
  mutable std::mutex mutex_;  // guards the following members, and changes of verdict_
  ServingJudge judge_;
  Clock::time_point since_;           // when the last outage began
  Clock::time_point ended_;           // when the last outage ended
  Obstacle cause_ = Obstacle::kNone;  // the first obstacle of that outage, which the log names
  raft::Random random_;
  Comebacks comebacks_;
  Clock::time_point next_cleanup_;
  std::vector<Held> held_;
  std::size_t held_bytes_ = 0;
  std::vector<Waiting> waiting_;   // includes waits that have ended
  std::size_t waiting_limit_ = 0;  // when waiting_ has this size, the ended waits are removed
  std::vector<Waiting> staying_;   // watches that have found no better member; see recall_staying()
  Clock::time_point next_recall_;
  bool is_alone_ = false;
  std::vector<Listener> listeners_;
  bool has_stopped_ = false;
};

}  // namespace kv
