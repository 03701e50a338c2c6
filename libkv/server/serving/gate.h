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
// A call is sent away once the verdict is final (judge.h), and the call has been held for a while. The member
// does not know whether the client has another endpoint, or whether that one can serve. So it sends every
// attempt away, and chooses the holding time so that a client which finds no better member does not run out
// of attempts (holding_time()). Held calls begin as soon as the member serves again. They also begin if the
// cluster has no other member. When the member stops, they are sent away at once.
//
// For example, a put of etcd's Go client arrives just after the member has lost its leader. If there is a new
// one before the verdict is final, the put begins then. Otherwise it is sent away. If its client has no other
// endpoint, it returns about 35 times in the first 15 seconds, and 20 times in the next minute, until it
// finds the member serving. A put that had begun before the leader was lost is not affected.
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
#include "libkv/server/serving/judge.h"
#include "libraft/base/random.h"

namespace kv {

/// One attempt of a call whose client repeats it at its next endpoint if it is told to.
struct CallAttempt {
  /// How often the client does that.
  enum class Retries : std::uint8_t {
    kUntilServed,  ///< until its deadline; it then stays with the member that serves it, as libkv does
    kHundred,      ///< as etcd's Go client repeats a call
    kEndless,      ///< as that client reopens a stream
    kOnce,         ///< as gRPC itself repeats a refused stream
  };

  Retries retries = Retries::kHundred;
  std::optional<std::chrono::steady_clock::time_point> deadline = std::nullopt;
  std::size_t bytes = 0;  ///< that it keeps in memory while it is held
  /// Set if the call requires a leader. Once the member has had none for so many election timeouts, admit()
  /// lets the call begin, so that it gets etcd's error.
  std::optional<int> leaderless_timeouts = std::nullopt;
  std::uint64_t connection = 0;  ///< equal for the calls of one connection
};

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
  /// Only for the listeners. The same lock is held. May be null.
  std::function<bool()> is_learner = nullptr;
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

  static constexpr std::chrono::milliseconds kHoldMin{100};
  /// A random part of this is added, so that periodic calls do not meet this member every time.
  static constexpr std::chrono::milliseconds kHoldJitter{50};
  /// See gets_leader_error().
  static constexpr std::ptrdiff_t kMovesPerConnection = 5;
  static constexpr std::size_t kMovesMax = 32;
  /// The memory for held calls, each of which counts as at least kCallBytesMin. Further calls begin at once.
  static constexpr std::size_t kHeldBytesMax = 256U << 20U;
  static constexpr std::size_t kCallBytesMin = 4096;

  explicit ServingGate(ServingGateOptions options);

  /// As cheap as one atomic load.
  [[nodiscard]] ServingVerdict verdict() const { return verdict_.load(std::memory_order_relaxed); }
  [[nodiscard]] std::optional<ServingOutage> outage(Clock::time_point now) const;
  /// True during an outage, and until the clients that have no other endpoint have had time to return.
  [[nodiscard]] bool clients_may_return() const;
  /// Calls `listener`, as long as it exists, after each change of ServingVerdict::cannot_serve(), and after a
  /// promotion.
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

  // These require the lock.
  void note_verdict(ServingVerdict next, Clock::time_point now, Actions& actions);
  [[nodiscard]] Clock::duration holding_time(const CallAttempt& attempt, Clock::time_point now) const;
  Call arrive(const CallAttempt& attempt);
  [[nodiscard]] bool gets_leader_error(const CallAttempt& attempt, Clock::time_point now) const;
  void release_held(Clock::time_point now, Actions& actions);
  void end_waits(Clock::time_point now, Actions& actions);

  const ServingGateOptions options_;
  const Clock::duration timeout_;
  std::atomic<ServingVerdict> verdict_{{.obstacle = Obstacle::kNoLeader}};
  mutable std::mutex mutex_;  // guards the following members, and changes of verdict_
  ServingJudge judge_;
  Clock::time_point since_;                       // when the last outage began
  Clock::time_point ended_;                       // when the last outage ended
  Obstacle cause_ = Obstacle::kNone;              // the first obstacle of that outage, which the log names
  Clock::time_point served_at_ = options_.now();  // the last observation without an obstacle
  Clock::time_point led_at_ = served_at_;         // the last one with a leader that has a quorum
  raft::Random random_;
  std::vector<std::uint64_t> moves_;  // the connections of recently refused streams that require a leader
  Clock::time_point next_cleanup_;
  std::vector<Held> held_;
  std::size_t held_bytes_ = 0;
  std::vector<Waiting> waiting_;   // includes waits that have ended
  std::size_t waiting_limit_ = 0;  // when waiting_ has this size, the ended waits are removed
  bool is_alone_ = false;
  bool is_learner_ = false;
  std::vector<Listener> listeners_;
  bool has_stopped_ = false;
};

}  // namespace kv
