#include "libkv/machine/tables/member_table.h"

#include <algorithm>
#include <utility>

#include "libkv/machine/encoding/fields.h"
#include "libkv/mvcc/rows/record.h"
#include "libkv/mvcc/store.h"

namespace kv {
namespace {

/// Version 1 only has the flag kLearner. It is still written for rows that need no other flag, so that older
/// versions can read them.
constexpr std::uint8_t kPlainVersion = 1;
constexpr std::uint8_t kRowVersion = 2;

constexpr std::uint8_t kLearner = 1U << 0U;
constexpr std::uint8_t kPromoteWhenCaughtUp = 1U << 1U;
constexpr std::uint8_t kReplaces = 1U << 2U;
constexpr std::uint8_t kRemoved = 1U << 3U;
constexpr std::uint8_t kAnnounced = 1U << 4U;
constexpr std::uint8_t kKnownFlags = kLearner | kPromoteWhenCaughtUp | kReplaces | kRemoved | kAnnounced;

Row row_of(const MemberInfo& member, std::uint8_t flags) {
  std::string value;
  FieldWriter writer(value);
  writer((flags & ~kLearner) == 0 ? kPlainVersion : kRowVersion, flags);
  if ((flags & kReplaces) != 0) writer(*member.replaces);
  writer(member.name, member.peer_urls, member.client_urls);
  return close_row(numbered_key(kMemberPrefix, member.id.value()), std::move(value), member.id.value());
}

/// Whether the member remains a learner until it is promoted with a command. These are the learners that
/// etcd's limit applies to.
bool stays_learner(const MemberInfo& member) {
  return member.learner && !member.promote_when_caught_up;
}

}  // namespace

Row member_row(const MemberInfo& member) {
  std::uint8_t flags = 0;
  if (member.learner) flags |= kLearner;
  if (member.promote_when_caught_up) flags |= kPromoteWhenCaughtUp;
  if (member.replaces) flags |= kReplaces;
  if (member.has_announced_urls) flags |= kAnnounced;
  return row_of(member, flags);
}

Row removed_row(raft::NodeId id, std::vector<std::string> peer_urls) {
  return row_of({.id = id, .peer_urls = std::move(peer_urls)}, kRemoved);
}

raft::Result<DecodedMember> decode_member(std::string_view key, std::string_view value) {
  ASSIGN_OR_RETURN(NumberedRow row, open_numbered_row(kMemberPrefix, key, value, kRowVersion));
  DecodedMember decoded;
  MemberInfo& member = decoded.member;
  member.id = raft::NodeId(row.number);
  const std::uint8_t flags = row.fields.u8();
  const bool is_plain = static_cast<std::uint8_t>(value.front()) == kPlainVersion;
  if ((flags & ~kKnownFlags) != 0 || (is_plain && (flags & ~kLearner) != 0)) {
    return raft::fail(raft::ErrorCode::kMismatch, row.where, "member row flags " + std::to_string(flags));
  }
  decoded.removed = (flags & kRemoved) != 0;
  member.learner = (flags & kLearner) != 0;
  member.promote_when_caught_up = (flags & kPromoteWhenCaughtUp) != 0;
  if ((flags & kReplaces) != 0) member.replaces = raft::NodeId(row.fields.u64());
  member.has_announced_urls = (flags & kAnnounced) != 0;
  FieldReader reader(row.fields.rest());
  reader(member.name, member.peer_urls, member.client_urls);
  if (!row.fields.ok() || reader.finish() != FieldReader::Fault::kNone) return malformed_row(row.where);
  return decoded;
}

MemberTable::MemberTable(std::vector<MemberInfo> members, Removed removed)
    : members_(std::move(members)), removed_(std::move(removed)) {
  std::ranges::sort(members_, {}, &MemberInfo::id);
}

raft::Result<MemberTable> MemberTable::from_rows(const std::vector<Row>& rows) {
  std::vector<MemberInfo> members;
  Removed removed;
  for (const auto& [key, value] : rows) {
    ASSIGN_OR_RETURN(DecodedMember decoded, decode_member(key, value));
    if (decoded.removed) {
      removed.emplace(decoded.member.id, std::move(decoded.member.peer_urls));
    } else {
      members.push_back(std::move(decoded.member));
    }
  }
  return MemberTable(std::move(members), std::move(removed));
}

void MemberTable::publish(const PublishMemberOp& op) {
  MemberInfo* const member = find_mutable(op.member);
  if (member == nullptr) return;
  member->name = op.name;
  member->client_urls = op.client_urls;
  changed_.insert(op.member);
}

std::expected<MemberInfo, KvError> MemberTable::add(const AddMemberOp& op, bool inherits_urls) {
  RETURN_IF_ERROR(may_add(op, inherits_urls));
  MemberInfo member = op.member;
  if (member.replaces) prepare_replacement(member);
  members_.insert(std::ranges::upper_bound(members_, member.id, {}, &MemberInfo::id), member);
  changed_.insert(member.id);
  return member;
}

std::expected<void, KvError> MemberTable::may_add(const AddMemberOp& op, bool inherits_urls) const {
  const MemberInfo& member = op.member;
  if (removed_.contains(member.id)) return std::unexpected(KvError::kMemberNotFound);
  if (find(member.id) != nullptr) return std::unexpected(KvError::kMemberExists);
  const auto inherited = inherits_urls ? inherited_by(member) : std::nullopt;
  if (url_taken(member, inherited)) return std::unexpected(KvError::kPeerUrlExists);
  if (member.replaces) {
    if (find(*member.replaces) == nullptr) return std::unexpected(KvError::kMemberNotFound);
    if (successor_of(*member.replaces) != nullptr) return std::unexpected(KvError::kBeingReplaced);
  } else if (stays_learner(member) &&
             std::cmp_greater_equal(std::ranges::count_if(members_, stays_learner), op.learners_max)) {
    return std::unexpected(KvError::kTooManyLearners);
  }
  if (members_.size() >= raft::kMembersMax) return std::unexpected(KvError::kTooManyMembers);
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

std::expected<MemberInfo, KvError> MemberTable::remove(const RemoveMemberOp& op) {
  const MemberInfo* const found = find(op.member);
  if (found == nullptr) return std::unexpected(KvError::kMemberNotFound);
  // A voter must remain. Learners that are about to become voters do not count.
  const auto is_other_voter = [&op](const MemberInfo& other) {
    return other.id != op.member && !other.learner;
  };
  if (std::ranges::none_of(members_, is_other_voter)) return std::unexpected(KvError::kNotEnoughStarted);
  MemberInfo member = *found;
  drop(op.member);
  return member;
}

std::expected<MemberInfo, KvError> MemberTable::update(const UpdateMemberOp& op, bool is_announced) {
  MemberInfo* const member = find_mutable(op.member);
  if (member == nullptr) return std::unexpected(KvError::kMemberNotFound);
  MemberInfo updated = *member;
  updated.peer_urls = op.peer_urls;
  updated.has_announced_urls = is_announced;
  if (!is_announced && url_taken(updated)) return std::unexpected(KvError::kPeerUrlExists);
  *member = updated;
  changed_.insert(op.member);
  return updated;
}

std::expected<MemberInfo, KvError> MemberTable::promote(const PromoteMemberOp& op) {
  MemberInfo* const member = find_mutable(op.member);
  if (member == nullptr) return std::unexpected(KvError::kMemberNotFound);
  if (!member->learner) return std::unexpected(KvError::kNotLearner);
  member->learner = false;
  member->promote_when_caught_up = false;
  changed_.insert(op.member);
  return *member;
}

void MemberTable::configured(const raft::Membership& membership) {
  std::vector<raft::NodeId> gone;
  for (MemberInfo& member : members_) {
    if (!raft::is_in(membership.voters, member.id)) continue;
    if (member.promote_when_caught_up) {
      member.learner = false;
      member.promote_when_caught_up = false;
      changed_.insert(member.id);
    }
    if (member.replaces && !membership.has(*member.replaces)) gone.push_back(*member.replaces);
  }
  for (const raft::NodeId id : gone) drop(id);
  for (auto& [id, peer_urls] : removed_) {
    if (peer_urls.empty() || membership.has(id)) continue;
    peer_urls.clear();
    changed_.insert(id);
  }
}

std::vector<Row> MemberTable::take_changed_rows(bool keep_urls) {
  std::vector<Row> rows;
  for (const raft::NodeId id : changed_) {
    const MemberInfo* const member = find(id);
    rows.push_back(member != nullptr
                       ? member_row(*member)
                       : removed_row(id, keep_urls ? removed_.at(id) : std::vector<std::string>()));
  }
  changed_.clear();
  return rows;
}

std::vector<MemberInfo> MemberTable::peers() const {
  std::vector<MemberInfo> peers = members_;
  for (const auto& [id, peer_urls] : removed_) {
    if (!peer_urls.empty()) peers.push_back({.id = id, .peer_urls = peer_urls});
  }
  return peers;
}

const MemberInfo* MemberTable::find(raft::NodeId id) const {
  const auto at = std::ranges::lower_bound(members_, id, {}, &MemberInfo::id);
  return at != members_.end() && at->id == id ? &*at : nullptr;
}

MemberInfo* MemberTable::find_mutable(raft::NodeId id) {
  const MemberInfo* const found = find(id);
  return found == nullptr ? nullptr : &members_[static_cast<std::size_t>(found - members_.data())];
}

raft::MembershipTarget MemberTable::target() const {
  raft::MembershipTarget target;
  for (const MemberInfo& member : members_) {
    if (member.replaces) target.replacements.emplace_back(member.id, *member.replaces);
    if (successor_of(member.id) != nullptr) continue;
    (stays_learner(member) ? target.learners : target.voters).push_back(member.id);
  }
  return target;
}

const MemberInfo* MemberTable::successor_of(raft::NodeId id) const {
  const auto at = std::ranges::find(members_, std::optional(id), &MemberInfo::replaces);
  return at == members_.end() ? nullptr : &*at;
}

/// The voter that `incoming` will replace because it takes the place of a learner that was to do so.
std::optional<raft::NodeId> MemberTable::inherited_by(const MemberInfo& incoming) const {
  const MemberInfo* const outgoing = incoming.replaces ? find(*incoming.replaces) : nullptr;
  return outgoing != nullptr && outgoing->learner ? outgoing->replaces : std::nullopt;
}

/// Whether another member, except `inherited`, uses one of these peer URLs. A member may use the URLs of the
/// one that it replaces, because the usual reason for a replacement is a lost disk on the same host.
bool MemberTable::url_taken(const MemberInfo& member, std::optional<raft::NodeId> inherited) const {
  return std::ranges::any_of(members_, [&](const MemberInfo& other) {
    if (other.id == member.id || member.replaces == other.id || other.replaces == member.id) return false;
    if (inherited == other.id) return false;
    return std::ranges::find_first_of(member.peer_urls, other.peer_urls) != member.peer_urls.end();
  });
}

void MemberTable::drop(raft::NodeId id) {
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

raft::Result<MemberTable> load_members(const Store& store) {
  ASSIGN_OR_RETURN(const auto rows, store.rows(kMemberPrefix));
  return MemberTable::from_rows(rows);
}

}  // namespace kv
