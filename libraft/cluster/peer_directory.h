// Determines which members this one must be connected to, and at which URLs, and whether it is itself a
// learner or was removed.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <mutex>
#include <vector>

#include "libraft/core/membership.h"
#include "libraft/export.h"

namespace raft {

/// Thread-safe.
class RAFT_EXPORT PeerDirectory {
 public:
  /// Receives all members to connect to, including this one. May be null. Not called concurrently.
  using PeersChanged = std::function<void(const std::vector<MemberInfo>& peers)>;

  PeerDirectory(NodeId self, PeersChanged peers_changed)
      : self_(self), peers_changed_(std::move(peers_changed)) {}

  /// The applied state: the member table, the configuration, and whether this member was removed from both.
  struct AppliedState {
    std::vector<MemberInfo> members;
    Membership configuration;
    bool removed = false;
    std::vector<NodeId> removed_members = {};  ///< all that were ever removed
  };
  void update(AppliedState applied);
  /// The configuration that the Raft core uses now. It may not be committed or applied yet.
  void configured(const Membership& membership);

  /// Another member has reported that it listens at `urls`. They are tried before those in the member table,
  /// until that entry changes. If this member has been down or disconnected, the other one may not be in the
  /// table yet, but may already be the leader, whom this member must answer to catch up.
  void set_reported_urls(NodeId member, const std::vector<std::string>& urls);
  /// The same for URLs from the table of a third member, if they are not known yet.
  void add_urls(NodeId member, const std::vector<std::string>& urls);

  /// All members to connect to, including this one if its URLs are known.
  [[nodiscard]] std::vector<MemberInfo> all() const;
  /// Whether this server is in the member table or in the configuration, also if it is being removed.
  [[nodiscard]] bool is_member(NodeId id) const;
  /// Whether this is one of two voters, and the newest configuration is the applied one. Takes no lock, so
  /// the transport may call it.
  [[nodiscard]] bool is_one_of_two() const { return is_one_of_two_; }
  /// The same for the only voter.
  [[nodiscard]] bool is_sole_voter() const { return is_sole_voter_; }
  [[nodiscard]] bool is_learner() const { return learner_.load(std::memory_order_relaxed); }
  [[nodiscard]] bool is_removed() const { return removed_.load(std::memory_order_relaxed); }

 private:
  void notify();
  [[nodiscard]] bool is_configured(NodeId id) const;

  const NodeId self_;
  const PeersChanged peers_changed_;
  std::atomic<bool> learner_ = false;
  std::atomic<bool> removed_ = false;
  std::atomic<bool> is_one_of_two_ = false;
  std::atomic<bool> is_sole_voter_ = false;
  mutable std::mutex mutex_;  // guards the following members; held while the owner is notified
  AppliedState applied_;
  std::map<NodeId, std::vector<std::string>> reported_urls_;  // at most kMembersMax
  Membership membership_;
  std::vector<MemberInfo> peers_;  // as last reported to the owner
};

}  // namespace raft
