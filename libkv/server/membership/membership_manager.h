// Processes membership changes, and keeps track of the members and their connections.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "libkv/machine/state_machine.h"
#include "libkv/server/member_component.h"
#include "libkv/server/member_context.h"
#include "libkv/server/membership/peer_directory.h"
#include "libkv/server/membership/reconfiguration.h"
#include "libkv/server/requests/forwarded_requests.h"

namespace kv {

/// The maximum number of promotions that wait for the leader's decision.
inline constexpr std::size_t kPromotionRequestsMax = 256;

/// Thread-safe.
class MembershipManager final : public MemberComponent {
 public:
  struct Options {
    bool strict_reconfig_check = true;
    bool replace_lost_members = true;
    /// For the requests that ask the leader whether a learner can be promoted.
    ForwardedRequestsOptions promotions;
  };

  /// Does not own the arguments except `options`.
  MembershipManager(const Options& options, MemberContext& context, const KvStateMachine& machine,
                    PeerDirectory& peers);

  /// See KvServer::change_members.
  void change(Operation operation, WriteDone done, const WriteOptions& options);

  /// Delays a response until the cluster needs no removed member any more. See KvServer::read_members.
  ReadDone after_removals(const ReadDone& done);

  /// See ReplicaServer::replace_lost_member.
  std::string replace_lost(raft::NodeId lost, std::uint64_t nonce);

  /// See ReplicaServer::confirm_removal.
  void confirm_removal();

  /// Whether this member is connected to a majority of the voters.
  [[nodiscard]] bool quorum_connected() const;

  // MemberComponent
  void on_applied(AppliedBatch& batch) override;
  void on_snapshot_installed() override { update(); }
  void on_message(raft::NodeId from, const ComponentMessage& message) override {
    promotions_.on_message(from, message);
  }
  void on_status_changed(const raft::CoreStatus& status) override { promotions_.on_status_changed(status); }
  void on_tick(Clock::time_point now) override;
  void fail_requests() override;

 private:
  /// A response that waits until the configuration has no removed member, and `voter` can vote.
  struct Waiting {
    std::optional<raft::NodeId> voter;
    std::function<void(std::optional<RequestFailure>)> answer;
    Clock::time_point deadline;
  };

  void update();
  template <class Result, class Done>
  void answer_when_configured(std::optional<raft::NodeId> voter, Result result, Done done);
  WriteDone after_configuration(std::optional<raft::NodeId> voter, WriteDone done);
  void answer_waiting(Clock::time_point now = {});
  void withdraw_replacement(Clock::time_point now);
  [[nodiscard]] std::optional<ServerError> check_change(const Operation& operation) const;
  [[nodiscard]] PromotionVerdict check_promotion(raft::NodeId learner) const;
  void promote(const PromoteMemberOp& op, WriteDone done, const WriteOptions& options);

  const Options options_;
  MemberContext& context_;
  const KvStateMachine& machine_;
  PeerDirectory& peers_;
  ForwardedRequests<PromotionMessage> promotions_;
  ConnectionTracker connections_;
  std::atomic<bool> is_replacing_ = false;    // replace_lost() has proposed a change that is not applied yet
  Clock::time_point connections_checked_at_;  // when the connections were checked; only for on_tick()
  std::atomic<bool> is_removal_confirmed_ = false;
  std::atomic<bool> is_stopped_ = false;
  std::mutex mutex_;  // guards the following member
  std::vector<Waiting> waiting_;
};

}  // namespace kv
