// Connects libraft's code for membership changes to the commands, messages and errors of the store.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "libkv/machine/command_version.h"
#include "libkv/machine/state_machine.h"
#include "libkv/server/member_component.h"
#include "libkv/server/member_context.h"
#include "libkv/server/requests/forwarded_requests.h"
#include "libraft/cluster/membership_manager.h"
#include "libraft/cluster/peer_directory.h"
#include "libraft/cluster/peer_url_announcer.h"
#include "libraft/membership/reconfiguration.h"

namespace kv {

/// The maximum number of promotions that wait for the leader's decision.
inline constexpr std::size_t kPromotionRequestsMax = 256;

/// Returns nothing for operations that do not change the members.
std::optional<raft::MemberChange> change_of(const Operation& operation);
Operation operation_of(const raft::MemberChange& change);

/// Thread-safe.
class MembershipManager final : public MemberComponent, private raft::ClusterContext {
 public:
  struct Options {
    bool strict_reconfig_check = true;
    bool replace_lost_members = true;
    /// For the requests that ask the leader whether a learner can be promoted.
    ForwardedRequestsOptions promotions;
    raft::OwnPeerUrls peer_urls;
    std::function<void()> peer_urls_updated;  ///< see raft::PeerUrlAnnouncerCallbacks
  };

  /// Does not own the arguments except `options`.
  MembershipManager(const Options& options, MemberContext& context, const KvStateMachine& machine,
                    raft::PeerDirectory& peers);

  /// See KvServer::change_members.
  void change(Operation operation, WriteDone done, const WriteOptions& options);

  /// Delays a response until the cluster needs no removed member any more. See KvServer::read_members.
  ReadDone after_removals(const ReadDone& done);

  [[nodiscard]] raft::MembershipManager& changes() { return changes_; }

  // MemberComponent
  void on_applied(AppliedBatch& batch) override;
  void on_snapshot_installed() override { update(); }
  void on_message(raft::NodeId from, const ComponentMessage& message) override;
  void on_status_changed(const raft::CoreStatus& status) override { promotions_.on_status_changed(status); }
  void on_tick(Clock::time_point now) override;
  void fail_requests() override;

 private:
  // raft::ClusterContext
  raft::NodeId self() const override { return context_.self(); }
  std::vector<MemberInfo> members() const override { return machine_.members(); }
  std::vector<raft::NodeId> removed_members() const override { return machine_.removed_members(); }
  raft::Membership configuration() const override { return machine_.configuration().members; }
  bool inherits_urls() const override { return machine_.command_version() >= kInheritedUrlsVersion; }
  std::string objection_to(const raft::MemberChange& change, const MemberInfo& lost) const override;
  bool has_leader() const override { return context_.has_leader(); }
  bool is_leader() const override { return context_.is_leader(); }
  bool connected(raft::NodeId member) const override { return context_.connected(member); }
  void read(std::function<void(bool)> done) override;
  void propose(const raft::MemberChange& change, std::function<void()> done) override;
  void send_urls(raft::NodeId to, const std::vector<std::string>& urls) override;
  void report(raft::LogLevel level, std::string_view event, const raft::LogFields& fields) const override {
    context_.report(level, event, fields);
  }

  void update();
  template <class Result, class Done>
  void answer_when_configured(std::optional<raft::NodeId> voter, Result result, Done done);
  WriteDone after_configuration(std::optional<raft::NodeId> voter, WriteDone done);
  [[nodiscard]] std::optional<ServerError> check_change(const Operation& operation) const;
  [[nodiscard]] PromotionVerdict check_promotion(raft::NodeId learner) const;
  void promote(const PromoteMemberOp& op, WriteDone done, const WriteOptions& options);

  const Options options_;
  MemberContext& context_;
  const KvStateMachine& machine_;
  raft::PeerDirectory& peers_;
  ForwardedRequests<PromotionMessage> promotions_;
  raft::MembershipManager changes_;
  raft::PeerUrlAnnouncer announcer_;
};

}  // namespace kv
