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
constexpr std::uint8_t kHasKey = 1U << 5U;
constexpr std::uint8_t kKnownFlags =
    kLearner | kPromoteWhenCaughtUp | kReplaces | kRemoved | kAnnounced | kHasKey;

Row row_of(const MemberInfo& member, std::uint8_t flags) {
  std::string value;
  FieldWriter writer(value);
  writer((flags & ~kLearner) == 0 ? kPlainVersion : kRowVersion, flags);
  if ((flags & kReplaces) != 0) writer(*member.replaces);
  writer(member.name, member.peer_urls, member.client_urls);
  if ((flags & kHasKey) != 0) writer(member.key);
  return close_row(numbered_key(kMemberPrefix, member.id.value()), std::move(value), member.id.value());
}

std::expected<MemberInfo, KvError> with_kv_error(std::expected<MemberInfo, raft::TableError> result) {
  if (result) return std::move(*result);
  switch (result.error()) {
    case raft::TableError::kMemberNotFound:
      return std::unexpected(KvError::kMemberNotFound);
    case raft::TableError::kMemberExists:
      return std::unexpected(KvError::kMemberExists);
    case raft::TableError::kPeerUrlExists:
      return std::unexpected(KvError::kPeerUrlExists);
    case raft::TableError::kBeingReplaced:
      return std::unexpected(KvError::kBeingReplaced);
    case raft::TableError::kTooManyLearners:
      return std::unexpected(KvError::kTooManyLearners);
    case raft::TableError::kTooManyMembers:
      return std::unexpected(KvError::kTooManyMembers);
    case raft::TableError::kLastVoter:
      return std::unexpected(KvError::kNotEnoughStarted);
    case raft::TableError::kNotLearner:
      return std::unexpected(KvError::kNotLearner);
  }
  std::unreachable();
}

}  // namespace

Row member_row(const MemberInfo& member) {
  std::uint8_t flags = 0;
  if (member.learner) flags |= kLearner;
  if (member.promote_when_caught_up) flags |= kPromoteWhenCaughtUp;
  if (member.replaces) flags |= kReplaces;
  if (member.has_announced_urls) flags |= kAnnounced;
  if (!member.key.empty()) flags |= kHasKey;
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
  if ((flags & kHasKey) != 0) reader(member.key);
  if (!row.fields.ok() || reader.finish() != FieldReader::Fault::kNone) return malformed_row(row.where);
  return decoded;
}

raft::Result<StoredMemberTable> StoredMemberTable::from_rows(const std::vector<Row>& rows) {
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
  return StoredMemberTable(std::move(members), std::move(removed));
}

std::expected<MemberInfo, KvError> StoredMemberTable::add(const AddMemberOp& op, bool inherits_urls) {
  return with_kv_error(
      raft::MemberTable::add(op.member, {.learners_max = op.learners_max, .inherits_urls = inherits_urls}));
}

std::expected<MemberInfo, KvError> StoredMemberTable::remove(const RemoveMemberOp& op) {
  return with_kv_error(raft::MemberTable::remove(op.member));
}

std::expected<MemberInfo, KvError> StoredMemberTable::update(const UpdateMemberOp& op, bool is_announced) {
  return with_kv_error(raft::MemberTable::update(op.member, op.peer_urls, is_announced));
}

std::expected<MemberInfo, KvError> StoredMemberTable::promote(const PromoteMemberOp& op) {
  return with_kv_error(raft::MemberTable::promote(op.member));
}

std::vector<Row> StoredMemberTable::take_changed_rows(bool keep_urls) {
  std::vector<Row> rows;
  for (const raft::NodeId id : take_changed()) {
    const MemberInfo* const member = find(id);
    rows.push_back(member != nullptr
                       ? member_row(*member)
                       : removed_row(id, keep_urls ? removed().at(id) : std::vector<std::string>()));
  }
  return rows;
}

raft::Result<StoredMemberTable> load_members(const Store& store) {
  ASSIGN_OR_RETURN(const auto rows, store.rows(kMemberPrefix));
  return StoredMemberTable::from_rows(rows);
}

}  // namespace kv
