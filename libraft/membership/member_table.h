// The member table: the members of the cluster, and the IDs of removed members, which can never be used
// again.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/core/membership.h"
#include "libraft/export.h"

namespace raft {

enum class TableError : std::uint8_t {
  kMemberNotFound,
  kMemberExists,
  kPeerUrlExists,
  kBeingReplaced,
  kTooManyLearners,
  kTooManyMembers,
  kLastVoter,
  kNotLearner,
};

/// They are fixed by the command, so that it has the same effect on every member and in every version.
struct AddRules {
  /// The maximum number of learners, without those that are promoted automatically.
  std::uint32_t learners_max = 1;
  /// Whether a member that replaces a learner may use the URLs of the voter that the learner was to replace.
  bool inherits_urls = true;
  bool may_share_urls = false;  ///< with any other member
};

/// Only changed by applied commands, so it is the
/// same on every member. If a method returns an error, nothing was changed. Readers get a copy. Not
/// thread-safe.
class RAFT_EXPORT MemberTable {
 public:
  /// The removed members, with their peer URLs as long as the configuration contains them.
  using Removed = std::map<NodeId, std::vector<std::string>>;

  explicit MemberTable(std::vector<MemberInfo> members = {}, Removed removed = {});

  /// Sets the name and the client URLs of a member. Has no effect if it is not a member, or no longer one.
  void publish(NodeId id, const std::string& name, const std::vector<std::string>& client_urls);
  /// The same for its public key.
  void publish_key(NodeId id, const std::string& key);
  /// These return the member as it is after the change, or for remove() as it was before.
  /// `is_announced`: the member itself reports the new URLs, which another one may still have.
  std::expected<MemberInfo, TableError> add(MemberInfo member, const AddRules& rules);
  std::expected<MemberInfo, TableError> remove(NodeId id);
  std::expected<MemberInfo, TableError> update(NodeId id, const std::vector<std::string>& peer_urls,
                                               bool is_announced = false);
  std::expected<MemberInfo, TableError> promote(NodeId id);
  /// Updates the table after a configuration was applied. Learners that were waiting to become voters are
  /// voters now, and members that a new voter replaces are removed.
  void configured(const Membership& membership);

  /// The members that were added, changed or removed since the last call.
  [[nodiscard]] std::set<NodeId> take_changed() { return std::exchange(changed_, {}); }

  /// Sorted by id.
  [[nodiscard]] const std::vector<MemberInfo>& list() const { return members_; }
  [[nodiscard]] const MemberInfo* find(NodeId id) const;
  [[nodiscard]] const Removed& removed() const { return removed_; }
  /// The members, and the removed ones that the configuration still contains: until it has changed, their
  /// votes may be needed.
  [[nodiscard]] std::vector<MemberInfo> peers() const;
  /// The voters and learners that the leader should change the configuration to.
  [[nodiscard]] MembershipTarget target() const;

 private:
  MemberInfo* find_mutable(NodeId id);
  [[nodiscard]] const MemberInfo* successor_of(NodeId id) const;
  [[nodiscard]] std::optional<NodeId> inherited_by(const MemberInfo& incoming) const;
  [[nodiscard]] bool url_taken(const MemberInfo& member,
                               std::optional<NodeId> inherited = std::nullopt) const;
  std::expected<void, TableError> may_add(const MemberInfo& member, const AddRules& rules) const;
  void prepare_replacement(MemberInfo& incoming);
  void drop(NodeId id);

  std::vector<MemberInfo> members_;
  Removed removed_;
  std::set<NodeId> changed_;
};

}  // namespace raft
