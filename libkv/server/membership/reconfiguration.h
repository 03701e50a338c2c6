// etcd's strict-reconfig-check (ETCD_API.md#cluster): rejects membership changes that could cost the cluster
// its quorum, before they are proposed.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "libkv/export.h"
#include "libkv/machine/command.h"
#include "libkv/server/server.h"

namespace kv {

/// The time for which a member must have been connected to count as active.
inline constexpr std::chrono::seconds kActiveAfter{5};

/// The connection of this member to another one, from the worst to the best.
enum class ConnectionState : std::uint8_t {
  kDisconnected,  ///< not connected
  kRecent,        ///< connected for less than kActiveAfter
  kActive,        ///< connected for at least kActiveAfter, or this member itself
};
using ConnectionStateOf = std::function<ConnectionState(raft::NodeId)>;

/// Checks the connections at intervals, and does not notice interruptions between two checks. Thread-safe.
class ConnectionTracker {
 public:
  using Clock = std::chrono::steady_clock;
  using Connected = std::function<bool(raft::NodeId)>;

  explicit ConnectionTracker(raft::NodeId self) : self_(self) {}

  /// Checks the connections to `members`, and forgets all other members.
  void update(Clock::time_point now, const std::vector<MemberInfo>& members, const Connected& connected);

  [[nodiscard]] ConnectionState connection_state(Clock::time_point now, raft::NodeId id) const;

 private:
  const raft::NodeId self_;
  mutable std::mutex mutex_;  // guards the following member
  std::map<raft::NodeId, Clock::time_point> connected_since_;
};

/// The member with this ID, or null.
const MemberInfo* find_member(const std::vector<MemberInfo>& members, raft::NodeId id);

/// The number of voters that meet the condition; by default, of all voters.
inline std::size_t count_voters(const std::vector<MemberInfo>& members,
                                const std::function<bool(const MemberInfo&)>& condition = nullptr) {
  const auto counts = [&](const MemberInfo& one) { return !one.learner && (!condition || condition(one)); };
  return static_cast<std::size_t>(std::ranges::count_if(members, counts));
}

/// The error with which the change is rejected, or nullopt. Operations that do not change the voters are
/// never rejected. Errors such as an unknown ID are left to the member table, which checks them when the
/// command is applied.
std::optional<ServerError> check_reconfiguration(const std::vector<MemberInfo>& members,
                                                 const Operation& operation,
                                                 const ConnectionStateOf& connection_state);

/// The learner that the operation makes a voter, if there is one. It must have caught up with the leader.
std::optional<raft::NodeId> learner_to_promote(const std::vector<MemberInfo>& members,
                                               const Operation& operation);

/// The member whose place a server with these peer URLs and an empty data directory can take, or null. If a
/// new member has taken its place already, that one is returned: its data was lost as well.
KV_EXPORT const MemberInfo* find_lost_member(const std::vector<MemberInfo>& members,
                                             std::vector<std::string> peer_urls);

/// The next command with which the leader replaces the member `lost` by a new one at the same peer URLs,
/// which has the ID successor_id() (libkv/machine/tables/ids.h). Returns nullopt if `lost` is not a member,
/// or the new one is. The command is also right if `lost` has become a voter before it is applied.
///
/// Before kInheritedUrlsVersion, a learner that was itself to replace a voter is only removed, because the
/// voter has the same peer URLs. The voter can then be replaced.
std::optional<Operation> replacement_of(const std::vector<MemberInfo>& members, raft::NodeId lost,
                                        std::uint64_t nonce, std::uint32_t command_version);

/// Whether this member can become the leader.
bool may_lead(const std::vector<MemberInfo>& members, raft::NodeId id);

}  // namespace kv
