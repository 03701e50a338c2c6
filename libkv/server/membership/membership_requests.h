// Connects libraft's code for membership changes to the commands, messages and errors of the store.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "libkv/machine/state_machine.h"
#include "libkv/server/member_component.h"
#include "libkv/server/member_context.h"
#include "libkv/server/requests/forwarded_requests.h"
#include "libraft/cluster/membership_manager.h"
#include "libraft/membership/reconfiguration.h"

namespace kv {

/// The maximum number of promotions that wait for the leader's decision.
inline constexpr std::size_t kPromotionRequestsMax = 256;

/// Returns nothing for operations that do not change the members.
std::optional<raft::MemberChange> change_of(const Operation& operation);
Operation operation_of(const raft::MemberChange& change);
/// Tells the operator how to make a change that the leader is not allowed to make for a lost member.
std::string manual_replacement(const raft::MemberChange& change, const MemberInfo& lost,
                               std::uint64_t cluster);

/// Thread-safe.
class MembershipRequests final : public MemberComponent {
 public:
  /// `promotions`: for the requests that ask the leader whether a learner can be promoted. Does not own the
  /// other arguments.
  MembershipRequests(const ForwardedRequestsOptions& promotions, MemberContext& context,
                     const KvStateMachine& machine, raft::MembershipManager& changes);

  /// See KvServer::change_members.
  void change(Operation operation, WriteDone done, const WriteOptions& options);

  /// Delays a response until the cluster needs no removed member any more. See KvServer::read_members.
  ReadDone after_removals(const ReadDone& done);

  // MemberComponent
  void on_applied(AppliedBatch& batch) override;
  void on_snapshot_installed() override { update(); }
  void on_message(raft::NodeId from, const ComponentMessage& message) override;
  void on_status_changed(const raft::CoreStatus& status) override { promotions_.on_status_changed(status); }
  void on_tick(Clock::time_point now) override;
  void fail_requests() override;

 private:
  void update() { changes_.on_changed(machine_.peers()); }
  template <class Result, class Done>
  void answer_when_configured(std::optional<raft::NodeId> voter, Result result, Done done);
  WriteDone after_configuration(std::optional<raft::NodeId> voter, WriteDone done);
  [[nodiscard]] std::optional<ServerError> check_change(const Operation& operation) const;
  [[nodiscard]] PromotionVerdict check_promotion(raft::NodeId learner) const;
  void promote(const PromoteMemberOp& op, WriteDone done, const WriteOptions& options);

  MemberContext& context_;
  const KvStateMachine& machine_;
  ForwardedRequests<PromotionMessage> promotions_;
  raft::MembershipManager& changes_;
};

}  // namespace kv
