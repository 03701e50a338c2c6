#include "libraft/node/member_table.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "libraft/base/bytes.h"
#include "libraft/core/describe.h"

namespace raft {
namespace {

const PeerAddress* find_address(const std::vector<PeerAddress>& addresses, NodeId id) {
  const auto found = std::ranges::find(addresses, id, &PeerAddress::id);
  return found == addresses.end() ? nullptr : &*found;
}

void write_addresses(ByteWriter& writer, const std::vector<PeerAddress>& addresses) {
  writer.varint(addresses.size());
  for (const PeerAddress& address : addresses) {
    writer.u64(address.id.value());
    writer.varint(address.endpoints.size());
    for (const Endpoint& endpoint : address.endpoints) {
      writer.bytes(endpoint.host);
      writer.varint(endpoint.port);
    }
  }
}

/// Allocates only for what is really in the input, whatever the counts say.
std::vector<PeerAddress> read_addresses(ByteReader& reader) {
  std::vector<PeerAddress> addresses;
  for (std::uint64_t members = reader.varint(); members > 0 && reader.ok(); --members) {
    PeerAddress& address = addresses.emplace_back();
    address.id = NodeId(reader.u64());
    for (std::uint64_t endpoints = reader.varint(); endpoints > 0 && reader.ok(); --endpoints) {
      const std::string_view host = reader.bytes();
      const std::uint64_t port = reader.varint();
      if (port > std::numeric_limits<std::uint16_t>::max()) reader.reject();
      address.endpoints.push_back({std::string(host), static_cast<std::uint16_t>(port)});
    }
  }
  return addresses;
}

std::unexpected<Error> refuse_change(ErrorCode code, NodeId id, std::string why) {
  return fail(code, "member " + describe(id), std::move(why));
}

Result<void> add_to_table(MemberTable& table, const PeerAddress& member) {
  if (member.id == NodeId() || member.endpoints.empty())
    return refuse_change(ErrorCode::kInvalidArgument, member.id, "needs an ID other than 0, and an endpoint");
  if (find_address(table.removed, member.id) != nullptr)
    return refuse_change(ErrorCode::kAlreadyExists, member.id, "was removed; a new member needs a new ID");
  if (const PeerAddress* known = find_address(table.members, member.id)) {
    if (*known == member) return {};
    return refuse_change(ErrorCode::kAlreadyExists, member.id, "is a member already, with other endpoints");
  }
  if (table.members.size() >= kMembersMax)
    return refuse_change(ErrorCode::kLimit, member.id, "the cluster has kMembersMax members already");
  table.members.push_back(member);
  return {};
}

Result<void> remove_from_table(MemberTable& table, NodeId id) {
  if (find_address(table.removed, id) != nullptr) return {};
  const PeerAddress* known = find_address(table.members, id);
  if (known == nullptr) return refuse_change(ErrorCode::kNotFound, id, "is not a member");
  if (table.members.size() == 1) return refuse_change(ErrorCode::kInvalidArgument, id, "is the last member");
  table.removed.push_back(*known);
  std::erase(table.members, table.removed.back());
  return {};
}

}  // namespace

std::string encode_member_change(const MemberChange& change) {
  std::string bytes;
  ByteWriter writer(bytes);
  writer.u8(static_cast<std::uint8_t>(change.kind));
  write_addresses(writer, {change.member});
  write_addresses(writer, change.initial);
  return bytes;
}

Result<MemberChange> decode_member_change(std::string_view bytes) {
  ByteReader reader(bytes);
  const auto kind = static_cast<MemberChange::Kind>(reader.u8());
  std::vector<PeerAddress> member = read_addresses(reader);
  std::vector<PeerAddress> initial = read_addresses(reader);
  const bool is_known = kind == MemberChange::Kind::kAdd || kind == MemberChange::Kind::kRemove;
  if (!reader.done() || !is_known || member.size() != 1)
    return fail(ErrorCode::kCorruption, "log", "a change of the members is malformed");
  return MemberChange{.kind = kind, .member = std::move(member.front()), .initial = std::move(initial)};
}

Result<void> MemberTable::apply(const MemberChange& change) {
  MemberTable next = *this;
  if (next.members.empty()) next.members = change.initial;
  RETURN_IF_ERROR(change.kind == MemberChange::Kind::kAdd ? add_to_table(next, change.member)
                                                          : remove_from_table(next, change.member.id));
  *this = std::move(next);
  return {};
}

std::optional<MembershipTarget> MemberTable::target() const {
  if (members.empty()) return std::nullopt;
  MembershipTarget wanted;
  for (const PeerAddress& member : members) wanted.voters.push_back(member.id);
  std::ranges::sort(wanted.voters);
  return wanted;
}

std::vector<PeerAddress> MemberTable::addresses(const std::vector<PeerAddress>& given,
                                                const Membership& configuration) const {
  std::vector<PeerAddress> found = given;
  for (const auto* list : {&members, &removed}) {
    for (const PeerAddress& member : *list) {
      if (find_address(given, member.id) == nullptr) found.push_back(member);
    }
  }
  std::erase_if(found, [&](const PeerAddress& member) {
    return find_address(removed, member.id) != nullptr && !configuration.has(member.id);
  });
  return found;
}

std::string encode_member_table(const MemberTable& table) {
  std::string bytes;
  ByteWriter writer(bytes);
  write_addresses(writer, table.members);
  write_addresses(writer, table.removed);
  return bytes;
}

Result<MemberTable> decode_member_table(std::string_view bytes) {
  ByteReader reader(bytes);
  MemberTable table;
  table.members = read_addresses(reader);
  table.removed = read_addresses(reader);
  if (!reader.done()) return fail(ErrorCode::kCorruption, "state", "the table of members is malformed");
  return table;
}

}  // namespace raft
