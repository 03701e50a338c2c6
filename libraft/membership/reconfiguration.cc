#include "libraft/membership/reconfiguration.h"

#include <algorithm>
#include <utility>

#include "libraft/base/url_spelling.h"
#include "libraft/membership/identity.h"

namespace raft {
namespace {

constexpr std::size_t majority_of(std::size_t voters) {
  return voters / 2 + 1;
}

/// As in etcd, a member has started when it has published its name.
bool has_started(const MemberInfo& member) {
  return !member.name.empty();
}

struct ReconfigurationCheck {
  const std::vector<MemberInfo>& members;
  const ConnectionStateOf& connection_state;

  [[nodiscard]] std::size_t voters() const { return count_voters(members); }
  [[nodiscard]] std::size_t voters_at_least(ConnectionState state) const {
    return count_voters(members,
                        [&](const MemberInfo& member) { return connection_state(member.id) >= state; });
  }

  std::optional<ChangeRefusal> add(const MemberInfo& added) const {
    // Replacing a member does not increase the size of the majority. The replaced member is usually not
    // connected.
    const std::size_t size = added.replaces ? voters() : voters() + 1;
    const std::size_t started = count_voters(members, has_started);
    // A single member that has started can always be joined by a second one. A cluster that was restored as
    // one member grows again this way.
    const bool first_to_join = started == 1 && size == 2;
    if (!added.learner && !added.replaces && !first_to_join && started < majority_of(size)) {
      return ChangeRefusal::kNotEnoughStarted;
    }
    // New connections count as well, unlike in etcd, for example those of a voter that was just promoted. A
    // new member becomes a voter only when it has caught up, so it cannot cost the cluster its quorum.
    if (voters() > 1 && voters_at_least(ConnectionState::kRecent) < majority_of(size))
      return ChangeRefusal::kUnhealthy;
    return std::nullopt;
  }

  std::optional<ChangeRefusal> remove(NodeId id) const {
    const MemberInfo* const leaving = find_member(members, id);
    if (leaving != nullptr && leaving->learner) return std::nullopt;
    const auto stays = [id](const MemberInfo& member) { return member.id != id; };
    const std::size_t size = count_voters(members, stays);
    const std::size_t started =
        count_voters(members, [&](const MemberInfo& member) { return stays(member) && has_started(member); });
    if (started < majority_of(size)) return ChangeRefusal::kNotEnoughStarted;
    if (connection_state(id) == ConnectionState::kDisconnected)
      return std::nullopt;  // it does not contribute to the quorum
    if (voters_at_least(ConnectionState::kActive) < 1 + majority_of(voters() - 1))
      return ChangeRefusal::kUnhealthy;
    return std::nullopt;
  }

  std::optional<ChangeRefusal> promote(NodeId id) const {
    const MemberInfo* const learner = find_member(members, id);
    if (learner == nullptr) return std::nullopt;
    if (!has_started(*learner)) return ChangeRefusal::kLearnerNotReady;  // etcd checks this first
    if (!learner->learner) return std::nullopt;
    if (count_voters(members, has_started) + 1 < majority_of(voters() + 1))
      return ChangeRefusal::kNotEnoughStarted;
    return std::nullopt;
  }
};

}  // namespace

const MemberInfo* find_member(const std::vector<MemberInfo>& members, NodeId id) {
  const auto found = std::ranges::find(members, id, &MemberInfo::id);
  return found == members.end() ? nullptr : &*found;
}

std::optional<ChangeRefusal> check_reconfiguration(const std::vector<MemberInfo>& members,
                                                   const MemberChange& change,
                                                   const ConnectionStateOf& connection_state) {
  const ReconfigurationCheck check{members, connection_state};
  if (change.kind == MemberChange::Kind::kAdd) return check.add(change.member);
  if (change.kind == MemberChange::Kind::kRemove) return check.remove(change.member.id);
  if (change.kind == MemberChange::Kind::kPromote) return check.promote(change.member.id);
  return std::nullopt;
}

std::optional<NodeId> learner_to_promote(const std::vector<MemberInfo>& members, const MemberChange& change) {
  if (change.kind != MemberChange::Kind::kPromote) return std::nullopt;
  const MemberInfo* const member = find_member(members, change.member.id);
  return member != nullptr && member->learner ? std::optional(change.member.id) : std::nullopt;
}

const MemberInfo* find_lost_member(const std::vector<MemberInfo>& members,
                                   const std::vector<std::string>& peer_urls) {
  return find_lost_member(members,
                          [&](const MemberInfo& member) { return same_urls(member.peer_urls, peer_urls); });
}

const MemberInfo* find_lost_member(const std::vector<MemberInfo>& members,
                                   const std::function<bool(const MemberInfo&)>& is_own) {
  for (const MemberInfo& member : members) {
    const bool is_being_replaced = std::ranges::any_of(
        members, [&member](const MemberInfo& other) { return other.replaces == member.id; });
    if (is_own(member) && !is_being_replaced) return &member;
  }
  return nullptr;
}

std::optional<MemberChange> replacement_of(const std::vector<MemberInfo>& members, NodeId lost,
                                           std::uint64_t nonce, bool inherits_urls) {
  const MemberInfo* const member = find_member(members, lost);
  if (member == nullptr) return std::nullopt;
  const NodeId successor(successor_id(member->peer_urls, nonce));
  if (find_member(members, successor) != nullptr) return std::nullopt;
  if (member->learner && member->replaces && !inherits_urls)
    return MemberChange{.kind = MemberChange::Kind::kRemove, .member = {.id = lost}};
  // With a name it counts as started, so no other data directory can take its ID.
  return MemberChange{.kind = MemberChange::Kind::kAdd,
                      .member = {.id = successor,
                                 .name = member->name,
                                 .peer_urls = member->peer_urls,
                                 .learner = true,
                                 .replaces = lost}};
}

bool may_lead(const std::vector<MemberInfo>& members, NodeId id) {
  const MemberInfo* const member = find_member(members, id);
  return member != nullptr && !member->learner;
}

}  // namespace raft
