// Exchanges the supported command versions with the other members, and raises the version of the cluster.
//
// A new cluster uses the highest version that all members support. After an upgrade, the new commands are
// only used when the upgrade is confirmed, because the older release cannot apply them. An administrator
// can confirm it (etcd's Downgrade request with CANCEL). Otherwise it is confirmed automatically when all
// members have run the new version for kRollbackPeriod.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "libkv/machine/command.h"
#include "libkv/server/member_component.h"
#include "libkv/server/member_context.h"

namespace kv {

/// The interval at which a member reports its version. It also does so immediately after a leader change. If
/// a member has not reported for kVersionReportLifetime, its version is unknown, because it may be restarting
/// with an older program.
inline constexpr std::chrono::milliseconds kVersionReportInterval{1000};
inline constexpr std::chrono::milliseconds kVersionReportLifetime{3500};
/// The time after which an upgrade is confirmed automatically. During this time all members must support the
/// new version, as seen by the leader. It begins again when a member restarts.
inline constexpr std::chrono::hours kRollbackPeriod{24};
/// It is short, because a client with several endpoints soon tries the next one.
inline constexpr auto kEarlyConfirmationWait = kVersionReportInterval * 6 / 5;

/// Thread-safe.
class VersionMonitor final : public MemberComponent {
 public:
  using Time = Clock::time_point;

  /// `supported_version` is the newest version that this program supports. `cluster` returns the version of
  /// the cluster, as of the last applied entry. A new cluster does not wait for the reports of `late`, the
  /// initial members without which it was bootstrapped. They have to join like any new member.
  VersionMonitor(std::uint32_t supported_version, MemberContext& context,
                 std::function<std::uint32_t()> cluster, std::vector<raft::NodeId> late = {})
      : supported_version_(supported_version),
        context_(context),
        cluster_(std::move(cluster)),
        late_(std::move(late)) {}

  // MemberComponent
  void on_applied(AppliedBatch& batch) override;
  void on_message(raft::NodeId from, const ComponentMessage& message) override;
  void on_status_changed(const raft::CoreStatus& status) override;
  void on_tick(Time now) override;
  void fail_requests() override;

  /// Has this member confirm the upgrade to `version` as soon as all members support it. Tells `done` whether
  /// that has happened within kEarlyConfirmationWait, which is enough to hear from every running member.
  void confirm_early(std::uint32_t version, Time now, std::function<void(bool)> done);

  void add_report(Time now, raft::NodeId from, const VersionMessage& message);

  /// The command that raises the version of the cluster to the highest one that all members support, or
  /// nullopt if that is not higher than the current one.
  [[nodiscard]] std::optional<RaiseVersionOp> due(Time now, const std::vector<MemberInfo>& members,
                                                  std::uint32_t cluster) const;
  /// The same for an upgrade that is not confirmed yet. Proposing the command confirms it.
  [[nodiscard]] std::optional<RaiseVersionOp> unconfirmed(Time now) const;
  struct MissingSupport {
    std::string text;  ///< lists the members that do not support the version or have not reported theirs
    bool ends_soon = false;
  };
  /// Explains why the cluster does not use `version`.
  [[nodiscard]] MissingSupport missing_support(Time now, const std::vector<MemberInfo>& members,
                                               std::uint32_t version) const;

 private:
  struct Report {
    std::uint32_t supported = 0;
    Time at;
  };

  struct Waiting {
    Time deadline;
    std::function<void(bool)> done;
  };

  void answer_waiting(Time now);
  /// 0 if the member has not reported its version.
  [[nodiscard]] std::uint32_t version_of(Time now, raft::NodeId member) const;

  const std::uint32_t supported_version_;
  MemberContext& context_;
  const std::function<std::uint32_t()> cluster_;
  const std::vector<raft::NodeId> late_;
  std::atomic<std::uint32_t> needed_ = 0;  // the version of confirm_early()
  std::atomic<bool> is_stopped_ = false;
  std::optional<raft::NodeId> leader_;    // only for on_status_changed()
  Time reported_at_;                      // only for on_tick()
  Time proposed_at_;                      // only for on_tick()
  std::optional<Time> due_since_;         // only for on_tick()
  std::atomic<bool> report_now_ = false;  // report the version at the next tick
  std::atomic<bool> check_now_ = false;   // check at the next tick whether the version can be raised
  mutable std::mutex mutex_;              // guards the following members
  std::map<raft::NodeId, Report> reports_;
  std::vector<Waiting> waiting_;  // one for each call of a client
};

}  // namespace kv
