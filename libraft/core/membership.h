// The members of a cluster: voters, learners, and during a change of the voters also the outgoing voters
// (§6).
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/core/types.h"
#include "libraft/export.h"

namespace raft {

RAFT_EXPORT bool is_in(const std::vector<NodeId>& ids, NodeId id);

/// A cluster configuration. A decision requires a majority of `voters` and, if `outgoing` is not empty, also
/// one of `outgoing`.
struct RAFT_EXPORT Membership {
  std::vector<NodeId> voters;
  std::vector<NodeId> outgoing;
  std::vector<NodeId> learners;

  [[nodiscard]] bool is_voter(NodeId id) const;
  [[nodiscard]] bool is_learner(NodeId id) const;
  /// True if `id` is in any of the three lists.
  [[nodiscard]] bool has(NodeId id) const { return is_voter(id) || is_learner(id); }
  /// Returns all members that `self` replicates entries to when it is the leader: sorted and without
  /// duplicates.
  [[nodiscard]] std::vector<NodeId> peers_of(NodeId self) const;

  /// True while a change of the voters is in progress (joint consensus, §6).
  [[nodiscard]] bool joint() const { return !outgoing.empty(); }

  bool operator==(const Membership&) const = default;
};

/// A membership and the index of its log entry. Index 0: the membership that the member was started with.
struct Configuration {
  Index index;
  Membership members;

  bool operator==(const Configuration&) const = default;
};

/// The membership that the state machine requests. The leader changes the configuration step by step until it
/// matches (leader_membership.cc). All lists are sorted.
struct MembershipTarget {
  std::vector<NodeId> voters;
  std::vector<NodeId> learners;
  /// Pairs of an incoming and an outgoing member. The outgoing one is in neither list; it stays a voter until
  /// the incoming one can be a voter.
  std::vector<std::pair<NodeId, NodeId>> replacements;

  bool operator==(const MembershipTarget&) const = default;
};

/// Encodes a membership as in the payload of EntryType::kConfiguration entries. State machines and snapshots
/// use the same format.
RAFT_EXPORT std::string encode_membership(const Membership& membership);
/// Decodes a membership. Fails with kCorruption if the data is invalid, and with kMismatch if it has a newer
/// format.
RAFT_EXPORT Result<Membership> decode_membership(std::string_view bytes);

/// The maximum number of members in each list. It is far above any useful cluster size, and bounds how much
/// memory is allocated for data from the disk or from the network.
inline constexpr std::size_t kMembersMax = 1024;

}  // namespace raft
