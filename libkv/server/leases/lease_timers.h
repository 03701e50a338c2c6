// Measures on the leader when leases expire. An expired lease is then revoked through the log.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <unordered_map>
#include <utility>
#include <vector>

#include "libkv/lease/lease_table.h"
#include "libkv/machine/command.h"

namespace kv {

struct LeaseTimerOptions {
  /// The maximum time for which an old leader may not know that there is a new one. A new leader extends
  /// every lease by this.
  std::chrono::milliseconds election_timeout{1000};
  /// Limits for revoking expired leases: the rate, and the number of proposals that may be pending.
  std::uint32_t revokes_per_second = 2500;
  std::size_t revokes_in_flight_max = 512;
  /// The time before a failed revoke is retried.
  std::chrono::milliseconds retry_pause{3000};
  /// The maximum interval at which the remaining TTL of a lease that is not renewed is stored in the log, so
  /// that a new leader does not start it again with the full TTL. 0 disables these checkpoints.
  std::chrono::seconds checkpoint_interval{300};
  std::size_t checkpoint_leases_max = 1000;  ///< maximum number of leases in one checkpoint
  /// If the time between two ticks is longer than this, the process was suspended, and clients could not
  /// renew their leases. The excess time is not counted.
  std::chrono::milliseconds gap_max{1000};
};

/// The result of renewing a lease.
enum class Renewal : std::uint8_t {
  kRenewed,
  kUnknown,          ///< the lease does not exist
  kExpired,          ///< the lease has expired and is about to be revoked
  kNeedsCheckpoint,  ///< a checkpoint with the full TTL must be applied first; then call renew() again
  kNotLeader,        ///< this member is not the leader
};

/// Leases never expire early: not because of a new leader, a suspended process or a clock that jumps. They
/// may expire late. Uses no clock: the caller passes the time of a monotonic clock. Not thread-safe.
class KV_EXPORT LeaseTimers {
 public:
  using Time = std::chrono::steady_clock::time_point;

  explicit LeaseTimers(LeaseTimerOptions options) : options_(options) {}

  /// This member has become the leader. `leases` are all existing leases.
  void become_leader(raft::Term term, Time now, std::span<const LeaseInfo> leases);
  /// This member is no longer the leader, so no lease expires here.
  void become_follower();
  [[nodiscard]] bool is_leader() const { return term_.has_value(); }

  // Called when the corresponding command was applied.
  void granted(std::int64_t id, std::int64_t ttl, Time now);
  void ended(std::int64_t id);
  void checkpointed(const LeaseRemaining& remaining, Time now);

  /// The time to pass to renew() for a request that has just arrived.
  [[nodiscard]] Time active_time(Time now) const { return now - suspended_time_; }
  /// A renewal has arrived. The lease does not expire while it is confirmed, which may take long.
  void requested(std::int64_t id, Time now);
  /// Renews a lease from the time `asked`. A read index must have confirmed that this member was the leader
  /// after that time, and it must have applied all entries before it.
  Renewal renew(std::int64_t id, Time asked, Time now);
  /// The remaining seconds, rounded down. Returns nullopt if the lease does not exist or this member is not
  /// the leader.
  [[nodiscard]] std::optional<std::int64_t> remaining(std::int64_t id, Time now) const;

  /// Only leases that ended before `time`, an active_time(), count as expired. By default, all do.
  void expire_until(Time time) { expire_until_ = time; }
  /// Whether a lease has ended, but too late for expire_until().
  [[nodiscard]] bool awaits_expiry(Time now) const;

  /// All leases, in the order in which they expire.
  [[nodiscard]] std::vector<std::int64_t> ids_by_expiry() const;

  /// The commands to propose now, in this order and before any that renew() requires later. When the outcome
  /// of a command is known, ended() or checkpointed() must be called if it was applied, and failed() if it
  /// was not.
  struct Work {
    std::vector<LeaseExpireOp> expire;
    std::optional<LeaseCheckpointOp> checkpoint;
  };
  [[nodiscard]] Work tick(Time now);
  /// The time until a lease ends or needs a checkpoint. Zero or negative if one does now.
  [[nodiscard]] Time::duration time_to_deadline(Time now) const;
  void failed(const LeaseExpireOp& op, Time now);

  [[nodiscard]] std::size_t revokes_in_flight() const { return in_flight_.size(); }

 private:
  struct Lease {
    std::int64_t ttl = 0;
    Time end;
    std::int64_t logged = 0;        // the remaining seconds with which a new leader would continue
    Time checkpoint = Time::max();  // when its next checkpoint is due; Time::max() if it needs none
    bool revoke_proposed = false;   // its revocation was proposed and may be applied at any time
    bool has_checkpoint = false;    // the last checkpoint contains less than the full TTL
    bool reset_requested = false;   // renew() has returned kNeedsCheckpoint
  };
  using Queue = std::set<std::pair<Time, std::int64_t>>;

  void put(std::int64_t id, Lease lease);
  void extend(std::int64_t id, Lease& lease, Time end);
  void schedule_checkpoint(std::int64_t id, Lease& lease, std::chrono::seconds passed);
  void cancel_checkpoint(std::int64_t id, Lease& lease);
  /// At least a second, and at most checkpoint_interval.
  [[nodiscard]] std::chrono::seconds part_of_ttl(const Lease& lease, std::int64_t percent) const;
  [[nodiscard]] std::optional<LeaseCheckpointOp> due_checkpoint(Time now);
  void update_clock(Time now);
  [[nodiscard]] bool has_expired(const Lease& lease, Time now) const;

  const LeaseTimerOptions options_;
  std::optional<raft::Term> term_;
  std::unordered_map<std::int64_t, Lease> leases_;
  Queue by_expiry_;    // leases whose revocation was not proposed yet
  Queue checkpoints_;  // leases that need checkpoints
  Time next_checkpoint_;
  Time expire_until_ = Time::max();
  std::set<std::int64_t> in_flight_;
  std::chrono::nanoseconds suspended_time_{
      0};  // the time that was not counted, because the process was suspended
  std::optional<Time> last_tick_;
  double revoke_allowance_ = 0;  // the number of revocations that may be proposed now
};

}  // namespace kv
