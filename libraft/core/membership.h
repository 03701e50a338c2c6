// The members of a cluster: voters, learners, and during a change of the voters also the outgoing voters
// (§6).
#pragma once

#include <cstdint>
#include <optional>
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

/// The member that a data directory belongs to.
struct Identity {
  std::uint64_t cluster = 0;
  std::uint64_t member = 0;

  bool operator==(const Identity&) const = default;
};

/// A row of the member table, from which the MembershipTarget follows.
struct MemberInfo {
  NodeId id;
  std::string name;  ///< empty until the member has started and published its name
  std::vector<std::string> peer_urls;
  std::vector<std::string> client_urls;
  bool learner = false;
  /// Whether this learner becomes a voting member automatically when it has caught up with the leader.
  bool promote_when_caught_up = false;
  /// The voting member that is removed when this one has become a voting member.
  std::optional<NodeId> replaces = {};
  /// The peer URLs are from the member itself, or from a copy of it, and not from an administrator.
  bool has_announced_urls = false;
  std::string key = {};  ///< its public key (libraft/cluster/admission.h); empty until it has published one

  bool operator==(const MemberInfo&) const = default;
};

/// The URLs at which other members can reach this one.
struct OwnPeerUrls {
  /// The configured URLs, sorted.
  std::vector<std::string> urls;
  /// If not empty, the configured URLs are new and must still be announced to the cluster. Contains the lists
  /// of URLs that they may replace, each sorted. If the member table contains any other URLs, an
  /// administrator has set them, and they are kept.
  std::vector<std::vector<std::string>> replaces;

  bool operator==(const OwnPeerUrls&) const = default;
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
/// The voters of two joint configurations, the committed one and the newest, each with a StoredEntry.
inline constexpr std::size_t kStoredEntriesMax = 4 * kMembersMax;

}  // namespace raft
