#include "libraft/membership/member_table.h"

#include <algorithm>
#include <utility>

namespace raft {
namespace {

/// Whether the member remains a learner until it is promoted with a command. These are the learners that
/// AddRules::learners_max applies to.
bool stays_learner(const MemberInfo& member) {
  return member.learner && !member.promote_when_caught_up;
}

}  // namespace

MemberTable::MemberTable(std::vector<MemberInfo> members, Removed removed)
    : members_(std::move(members)), removed_(std::move(removed)) {
  std::ranges::sort(members_, {}, &MemberInfo::id);
}

void MemberTable::publish(NodeId id, const std::string& name, const std::vector<std::string>& client_urls) {
  MemberInfo* const member = find_mutable(id);
  if (member == nullptr) return;
  member->name = name;
  member->client_urls = client_urls;
  changed_.insert(id);
}

void MemberTable::publish_key(NodeId id, const std::string& key) {
  MemberInfo* const member = find_mutable(id);
  if (member == nullptr) return;
  member->key = key;
  changed_.insert(id);
}

std::expected<MemberInfo, TableError> MemberTable::add(MemberInfo member, const AddRules& rules) {
  RETURN_IF_ERROR(may_add(member, rules));
  if (member.replaces) prepare_replacement(member);
  members_.insert(std::ranges::upper_bound(members_, member.id, {}, &MemberInfo::id), member);
  changed_.insert(member.id);
  return member;
}

std::expected<void, TableError> MemberTable::may_add(const MemberInfo& member, const AddRules& rules) const {
  if (removed_.contains(member.id)) return std::unexpected(TableError::kMemberNotFound);
  if (find(member.id) != nullptr) return std::unexpected(TableError::kMemberExists);
  const auto inherited = rules.inherits_urls ? inherited_by(member) : std::nullopt;
  if (!rules.may_share_urls && url_taken(member, inherited))
    return std::unexpected(TableError::kPeerUrlExists);
  if (member.replaces) {
    if (find(*member.replaces) == nullptr) return std::unexpected(TableError::kMemberNotFound);
    if (successor_of(*member.replaces) != nullptr) return std::unexpected(TableError::kBeingReplaced);
  } else if (stays_learner(member) &&
             std::cmp_greater_equal(std::ranges::count_if(members_, stays_learner), rules.learners_max)) {
    return std::unexpected(TableError::kTooManyLearners);
  }
  if (members_.size() >= kMembersMax) return std::unexpected(TableError::kTooManyMembers);
  return {};
}

/// Prepares `incoming` to replace another member. A voter stays in the cluster until `incoming` can vote. A
/// learner is removed immediately, and `incoming` takes over its role.
void MemberTable::prepare_replacement(MemberInfo& incoming) {
  const MemberInfo outgoing = *find(*incoming.replaces);
  incoming.learner = true;
  incoming.promote_when_caught_up = !stays_learner(outgoing);
  if (!outgoing.learner) return;
  incoming.replaces = outgoing.replaces;
  drop(outgoing.id);
}

std::expected<MemberInfo, TableError> MemberTable::remove(NodeId id) {
  const MemberInfo* const found = find(id);
  if (found == nullptr) return std::unexpected(TableError::kMemberNotFound);
  // A voter must remain. Learners that are about to become voters do not count.
  const auto is_other_voter = [id](const MemberInfo& other) { return other.id != id && !other.learner; };
  if (std::ranges::none_of(members_, is_other_voter)) return std::unexpected(TableError::kLastVoter);
  MemberInfo member = *found;
  drop(id);
  return member;
}

std::expected<MemberInfo, TableError> MemberTable::update(NodeId id,
                                                          const std::vector<std::string>& peer_urls,
                                                          bool is_announced) {
  MemberInfo* const member = find_mutable(id);
  if (member == nullptr) return std::unexpected(TableError::kMemberNotFound);
  MemberInfo updated = *member;
  updated.peer_urls = peer_urls;
  updated.has_announced_urls = is_announced;
  if (!is_announced && url_taken(updated)) return std::unexpected(TableError::kPeerUrlExists);
  *member = updated;
  changed_.insert(id);
  return updated;
}

std::expected<MemberInfo, TableError> MemberTable::promote(NodeId id) {
  MemberInfo* const member = find_mutable(id);
  if (member == nullptr) return std::unexpected(TableError::kMemberNotFound);
  if (!member->learner) return std::unexpected(TableError::kNotLearner);
  member->learner = false;
  member->promote_when_caught_up = false;
  changed_.insert(id);
  return *member;
}

void MemberTable::configured(const Membership& membership) {
  std::vector<NodeId> gone;
  for (MemberInfo& member : members_) {
    if (!is_in(membership.voters, member.id)) continue;
    if (member.promote_when_caught_up) {
      member.learner = false;
      member.promote_when_caught_up = false;
      changed_.insert(member.id);
    }
    if (member.replaces && !membership.has(*member.replaces)) gone.push_back(*member.replaces);
  }
  for (const NodeId id : gone) drop(id);
  for (auto& [id, peer_urls] : removed_) {
    if (peer_urls.empty() || membership.has(id)) continue;
    peer_urls.clear();
    changed_.insert(id);
  }
}

std::vector<MemberInfo> MemberTable::peers() const {
  std::vector<MemberInfo> peers = members_;
  for (const auto& [id, peer_urls] : removed_) {
    if (!peer_urls.empty()) peers.push_back({.id = id, .peer_urls = peer_urls});
  }
  return peers;
}

const MemberInfo* MemberTable::find(NodeId id) const {
  const auto at = std::ranges::lower_bound(members_, id, {}, &MemberInfo::id);
  return at != members_.end() && at->id == id ? &*at : nullptr;
}

MemberInfo* MemberTable::find_mutable(NodeId id) {
  const MemberInfo* const found = find(id);
  return found == nullptr ? nullptr : &members_[static_cast<std::size_t>(found - members_.data())];
}

MembershipTarget MemberTable::target() const {
  MembershipTarget target;
  for (const MemberInfo& member : members_) {
    if (member.replaces) target.replacements.emplace_back(member.id, *member.replaces);
    if (successor_of(member.id) != nullptr) continue;
    (stays_learner(member) ? target.learners : target.voters).push_back(member.id);
  }
  return target;
}

const MemberInfo* MemberTable::successor_of(NodeId id) const {
  const auto at = std::ranges::find(members_, std::optional(id), &MemberInfo::replaces);
  return at == members_.end() ? nullptr : &*at;
}

/// The voter that `incoming` will replace because it takes the place of a learner that was to do so.
std::optional<NodeId> MemberTable::inherited_by(const MemberInfo& incoming) const {
  const MemberInfo* const outgoing = incoming.replaces ? find(*incoming.replaces) : nullptr;
  return outgoing != nullptr && outgoing->learner ? outgoing->replaces : std::nullopt;
}

/// Whether another member, except `inherited`, uses one of these peer URLs. A member may use the URLs of the
/// one that it replaces, because the usual reason for a replacement is a lost disk on the same host.
bool MemberTable::url_taken(const MemberInfo& member, std::optional<NodeId> inherited) const {
  return std::ranges::any_of(members_, [&](const MemberInfo& other) {
    if (other.id == member.id || member.replaces == other.id || other.replaces == member.id) return false;
    if (inherited == other.id) return false;
    return std::ranges::find_first_of(member.peer_urls, other.peer_urls) != member.peer_urls.end();
  });
}

void MemberTable::drop(NodeId id) {
  const MemberInfo* const leaving = find(id);
  removed_[id] = leaving == nullptr ? std::vector<std::string>() : leaving->peer_urls;
  std::erase_if(members_, [id](const MemberInfo& member) { return member.id == id; });
  changed_.insert(id);
  for (MemberInfo& member : members_) {
    if (member.replaces != id) continue;
    member.replaces.reset();
    changed_.insert(member.id);
  }
}

}  // namespace raft
