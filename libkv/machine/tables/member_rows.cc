#include "libkv/machine/tables/member_rows.h"

#include <utility>

#include "libkv/mvcc/rows/record.h"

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

void write_list(raft::ByteWriter& writer, const std::vector<std::string>& items) {
  writer.varint(items.size());
  for (const std::string& item : items) writer.bytes(item);
}

std::vector<std::string> read_list(raft::ByteReader& reader) {
  std::vector<std::string> items;
  const std::uint64_t count = reader.varint();
  for (std::uint64_t i = 0; i < count && reader.ok(); ++i) items.emplace_back(reader.bytes());
  return items;
}

Row row_of(const MemberInfo& member, std::uint8_t flags) {
  std::string value;
  raft::ByteWriter writer(value);
  writer.u8((flags & ~kLearner) == 0 ? kPlainVersion : kRowVersion);
  writer.u8(flags);
  if ((flags & kReplaces) != 0) writer.u64(member.replaces->value());
  writer.bytes(member.name);
  write_list(writer, member.peer_urls);
  write_list(writer, member.client_urls);
  return close_row(numbered_key(kMemberPrefix, member.id.value()), std::move(value), member.id.value());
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
  member.name = row.fields.bytes();
  member.peer_urls = read_list(row.fields);
  member.client_urls = read_list(row.fields);
  if (!row.fields.done()) return malformed_row(row.where);
  return decoded;
}

}  // namespace kv
