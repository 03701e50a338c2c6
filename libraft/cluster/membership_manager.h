// Watches over the membership changes of a running member: checks them, tells when they are complete,
// replaces members that have lost their data, and keeps the addresses of all current.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/cluster/admission.h"
#include "libraft/cluster/context.h"
#include "libraft/cluster/peer_directory.h"
#include "libraft/cluster/peer_url_announcer.h"
#include "libraft/export.h"
#include "libraft/membership/reconfiguration.h"

namespace raft {

/// Checks the connections at intervals, and does not notice interruptions between two checks. Thread-safe.
class RAFT_EXPORT ConnectionTracker {
 public:
  using Clock = std::chrono::steady_clock;
  using Connected = std::function<bool(NodeId)>;

  explicit ConnectionTracker(NodeId self) : self_(self) {}

  /// Checks the connections to `members`, and forgets all other members.
  void update(Clock::time_point now, const std::vector<MemberInfo>& members, const Connected& connected);

  [[nodiscard]] ConnectionState connection_state(Clock::time_point now, NodeId id) const;

 private:
  const NodeId self_;
  mutable std::mutex mutex_;  // guards the following member
  std::map<NodeId, Clock::time_point> connected_since_;
};

/// Thread-safe.
class RAFT_EXPORT MembershipManager {
 public:
  using Clock = std::chrono::steady_clock;
  /// Receives kTimeout or kCancelled if the change is not complete.
  using Configured = std::function<void(const Result<void>&)>;

  struct Options {
    bool strict_reconfig_check = true;
    Clock::duration request_timeout{};
    /// Whether a removal may rely on connections that are younger than kActiveAfter.
    bool trusts_new_connections = false;
    PeerDirectory::PeersChanged peers_changed;
    // See PeerUrlAnnouncer.
    OwnPeerUrls own_urls = {};
    std::function<void()> urls_updated;
    std::function<bool()> may_share_urls;
    AdmissionRules admission = {};
  };

  MembershipManager(const Options& options, NodeId self, ClusterContext& context);

  [[nodiscard]] PeerDirectory& peers() { return peers_; }
  [[nodiscard]] const PeerDirectory& peers() const { return peers_; }
  [[nodiscard]] PeerUrlAnnouncer& announcer() { return announcer_; }
  [[nodiscard]] Admission& admission() { return admission_; }
  [[nodiscard]] const Admission& admission() const { return admission_; }

  /// See check_reconfiguration().
  [[nodiscard]] std::optional<ChangeRefusal> check_change(const MemberChange& change) const;
  /// A command only changes the member table. Until the configuration has followed, the quorum is the old
  /// one. Calls `done` when `voter` can vote or, without one, when no removed member is needed any more.
  void await_configuration(std::optional<NodeId> voter, Configured done);
  /// A server with an empty data directory, which `nonce` identifies, asks for the place of `lost`. Returns
  /// for its operator what happens or prevents it; empty if another member is the leader.
  std::string replace_lost(NodeId lost, std::uint64_t nonce, const PeerProof& server = {});
  /// A peer has reported that the removal of this member is complete, which it cannot learn from its own log.
  void confirm_removal();
  /// Whether this member is connected to a majority of the voters.
  [[nodiscard]] bool quorum_connected() const;

  /// The applied member table or configuration has changed. `peers`: see MemberTable::peers().
  void on_changed(std::vector<MemberInfo> peers);
  void on_tick(Clock::time_point now);
  /// Ends all calls of await_configuration(), also later ones.
  void stop();

 private:
  struct Waiting {
    std::optional<NodeId> voter;
    Configured answer;
    Clock::time_point deadline;
  };

  void answer_waiting(Clock::time_point now = {});
  void withdraw_replacement(Clock::time_point now);

  const Options options_;
  ClusterContext& context_;
  ConnectionTracker connections_;
  PeerDirectory peers_;
  PeerUrlAnnouncer announcer_;
  Admission admission_;
  std::atomic<bool> is_replacing_ = false;    // replace_lost() has proposed a change that is not applied yet
  Clock::time_point connections_checked_at_;  // when the connections were checked; only for on_tick()
  std::atomic<bool> is_removal_confirmed_ = false;
  std::atomic<bool> is_stopped_ = false;
  std::mutex mutex_;  // guards the following member
  std::vector<Waiting> waiting_;
};

}  // namespace raft
