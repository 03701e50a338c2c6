// Detects whether the state of this member has diverged from that of a majority
// (libkv/README.md#design-decisions).
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "libkv/machine/alarm.h"
#include "libkv/machine/command.h"
#include "libkv/server/divergence/state_comparison.h"
#include "libkv/server/member_component.h"
#include "libkv/server/member_context.h"
#include "libraft/core/membership.h"

namespace kv {

/// The interval at which members exchange and compare the hashes of their states.
inline constexpr std::chrono::milliseconds kComparisonInterval{1000};
/// The shorter interval that is used until the first successful comparison, but for no longer than
/// kFirstComparisonPeriod. A member that starts with a diverged state should not serve requests from it for
/// long.
inline constexpr std::chrono::milliseconds kFirstComparisonInterval{100};
inline constexpr std::chrono::seconds kFirstComparisonPeriod{10};
/// If states differ and no majority agrees, the time to wait for the hashes of further members before an
/// alarm is raised. It is at least ten election timeouts.
inline constexpr std::chrono::seconds kNoMajorityTimeout{10};

/// This member's state differs from that of a majority.
struct Divergence {
  raft::Index index;  ///< a log entry after which the states differ
  std::uint64_t own_hash = 0;
  std::uint64_t other_hash = 0;
  std::vector<raft::NodeId> majority;
};

struct DivergenceDetectorOptions {
  /// The current state hash of the member. Called with a lock held.
  std::function<StateHash()> state;
  /// Called once. May be null.
  std::function<void(const Divergence&)> diverged;
  std::uint32_t hash_version = kStateHashVersion;  ///< of the hashes that `state` returns; tests change it
  std::chrono::milliseconds election_timeout{1000};
  /// Hands over the leadership, which a diverged member must not keep. May be null.
  std::function<void()> resign = {};
  /// Returns the applied configuration, whose voters decide: member tables can differ as well. If it is null,
  /// those in the table do.
  std::function<raft::Membership()> configuration = {};
};

/// Thread-safe.
class KV_EXPORT DivergenceDetector final : public MemberComponent {
 public:
  /// `incarnation` must be different each time the member starts.
  DivergenceDetector(std::uint64_t incarnation, MemberContext& context, DivergenceDetectorOptions options)
      : context_(context),
        options_(std::move(options)),
        comparison_(context.self()),
        incarnation_(incarnation) {}

  // MemberComponent
  void on_applied(AppliedBatch& batch) override;
  void on_snapshot_installed() override;
  void on_message(raft::NodeId from, const ComponentMessage& message) override;
  void on_tick(Clock::time_point now) override;

  /// Whether the state of this member has diverged. It must then not be served to clients. As cheap as one
  /// atomic load.
  [[nodiscard]] bool has_diverged() const { return has_diverged_.load(std::memory_order_relaxed); }
  /// The last log entry after which a majority had the same state as this member, or 0 if there was none yet.
  [[nodiscard]] raft::Index agreed_index() const {
    return raft::Index(agreed_index_.load(std::memory_order_relaxed));
  }

 private:
  void handle_result(Clock::time_point now, const Comparison& found);
  void disarm_own_alarm(Clock::time_point now);
  void report_divergence(const Comparison& found);
  void report_missing_majority(Clock::time_point now, const Comparison& found);
  [[nodiscard]] bool due(Clock::time_point now);

  MemberContext& context_;
  const DivergenceDetectorOptions options_;
  std::mutex mutex_;  // guards comparison_ and incarnation_
  StateComparison comparison_;
  std::uint64_t incarnation_;
  std::atomic<bool> has_diverged_ = false;
  std::atomic<std::uint64_t> agreed_index_ = 0;
  std::atomic<bool> has_new_member_ =
      false;  // another member has started and does not know the hashes of this one
  // Only for on_tick().
  std::optional<Clock::time_point> started_at_;
  Clock::time_point compared_at_;
  std::optional<Clock::time_point> no_majority_since_;
  std::optional<Clock::time_point> next_proposal_at_;  // no alarm or handover before this time
};

}  // namespace kv
