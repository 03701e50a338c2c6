#include "libraft/node/member_commands.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "libraft/base/bytes.h"
#include "libraft/base/units.h"
#include "libraft/core/describe.h"
#include "libraft/net/peer_url.h"

namespace raft {
namespace {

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

Result<void> with_error_text(NodeId id, const std::expected<MemberInfo, TableError>& result) {
  if (result) return {};
  switch (result.error()) {
    case TableError::kMemberNotFound:
      return refuse_change(ErrorCode::kNotFound, id, "is not a member");
    case TableError::kLastVoter:
      return refuse_change(ErrorCode::kInvalidArgument, id, "is the last member");
    case TableError::kTooManyMembers:
      return refuse_change(ErrorCode::kLimit, id, "the cluster has kMembersMax members already");
    default:
      return refuse_change(ErrorCode::kAlreadyExists, id, "is a member already");
  }
}

/// Node::add_member refuses the address of another member, but older logs have such additions.
constexpr AddRules kRulesOfNodes{.may_share_urls = true};

Result<void> apply_addition(NodeTable& table, const MemberInfo& member) {
  if (member.id == NodeId() || member.peer_urls.empty())
    return refuse_change(ErrorCode::kInvalidArgument, member.id, "needs an ID other than 0, and an endpoint");
  if (const auto known = std::ranges::find(table.list(), member.id, program_id);
      known != table.list().end()) {
    if (known->peer_urls == member.peer_urls) return {};
    return refuse_change(ErrorCode::kAlreadyExists, member.id, "is a member already, with other endpoints");
  }
  const auto added = table.add(member, kRulesOfNodes);
  if (!added && added.error() == TableError::kMemberNotFound)
    return refuse_change(ErrorCode::kAlreadyExists, member.id, "was removed; a new member needs a new ID");
  table.order.push_back(member.id);
  return with_error_text(member.id, added);
}

/// The ID of the program also stands for the successors of its member.
Result<void> apply_removal(NodeTable& table, NodeId id) {
  for (const MemberInfo& member : std::vector(table.list())) {
    if (program_id(member) == id) RETURN_IF_ERROR(with_error_text(id, table.remove(member.id)));
  }
  return table.removed().contains(id) ? Result<void>() : with_error_text(id, table.remove(id));
}

Result<void> apply_replacement(NodeTable& table, MemberInfo successor, NodeId lost) {
  if (const MemberInfo* const member = table.find(lost)) successor.name = member_name(program_id(*member));
  successor.replaces = lost;
  return with_error_text(lost, table.add(std::move(successor), kRulesOfNodes));
}

}  // namespace

NodeTable::NodeTable(const std::vector<MemberInfo>& members, Removed gone)
    : MemberTable(members, std::move(gone)), order(members.size()) {
  std::ranges::transform(members, order.begin(), program_id);
}

NodeId program_id(const MemberInfo& member) {
  return NodeId(parse_number<std::uint64_t>(member.name).value_or(member.id.value()));
}

std::string member_name(NodeId id) {
  return std::to_string(id.value());
}

MemberInfo member_at(const PeerAddress& address, bool has_tls) {
  return {.id = address.id, .peer_urls = texts(urls_at(address.endpoints, has_tls))};
}

std::vector<MemberInfo> members_at(const std::vector<PeerAddress>& addresses, bool has_tls) {
  std::vector<MemberInfo> members;
  members.reserve(addresses.size());
  for (const PeerAddress& address : addresses) members.push_back(member_at(address, has_tls));
  return members;
}

/// Unlike parse_url(), this accepts every host, as the commands in the log do.
PeerAddress address_of(const MemberInfo& member) {
  PeerAddress address{.id = member.id};
  for (std::string_view url : member.peer_urls) {
    url.remove_prefix(std::min(url.find("://") + 3, url.size()));
    const std::size_t colon = url.rfind(':');
    std::string_view host = url.substr(0, colon);
    if (host.contains(':')) host = host.substr(1, host.size() - 2);
    address.endpoints.push_back(
        {std::string(host), parse_number<std::uint16_t>(url.substr(colon + 1)).value_or(0)});
  }
  return address;
}

std::vector<PeerAddress> addresses_of(const std::vector<MemberInfo>& members) {
  std::vector<PeerAddress> addresses(members.size());
  std::ranges::transform(members, addresses.begin(), address_of);
  return addresses;
}

Result<void> apply_member_command(NodeTable& table, const MemberCommand& command, bool has_tls) {
  NodeTable next = table.list().empty() ? NodeTable(members_at(command.initial, has_tls)) : table;
  const MemberInfo member = member_at(command.member, has_tls);
  if (command.kind == MemberCommand::Kind::kAdd) RETURN_IF_ERROR(apply_addition(next, member));
  if (command.kind == MemberCommand::Kind::kRemove) RETURN_IF_ERROR(apply_removal(next, member.id));
  if (command.kind == MemberCommand::Kind::kReplace)
    RETURN_IF_ERROR(apply_replacement(next, member, command.lost));
  std::erase_if(next.order, [&](NodeId id) { return std::ranges::count(next.list(), id, program_id) == 0; });
  table = std::move(next);
  return {};
}

std::string encode_member_command(const MemberCommand& command) {
  std::string bytes;
  ByteWriter writer(bytes);
  writer.u8(static_cast<std::uint8_t>(command.kind));
  write_addresses(writer, {command.member});
  write_addresses(writer, command.initial);
  if (command.kind == MemberCommand::Kind::kReplace) writer.u64(command.lost.value());
  return bytes;
}

Result<MemberCommand> decode_member_command(std::string_view bytes) {
  ByteReader reader(bytes);
  const auto kind = static_cast<MemberCommand::Kind>(reader.u8());
  std::vector<PeerAddress> member = read_addresses(reader);
  std::vector<PeerAddress> initial = read_addresses(reader);
  const NodeId lost(kind == MemberCommand::Kind::kReplace ? reader.u64() : 0);
  const bool is_known = kind >= MemberCommand::Kind::kAdd && kind <= MemberCommand::Kind::kReplace;
  if (!reader.done() || !is_known || member.size() != 1)
    return fail(ErrorCode::kCorruption, "log", "a change of the members is malformed");
  return MemberCommand{
      .kind = kind, .member = std::move(member.front()), .initial = std::move(initial), .lost = lost};
}

std::string encode_member_info(const MemberInfo& member) {
  std::string bytes;
  ByteWriter writer(bytes);
  writer.u64(member.id.value());
  writer.bytes(member.name);
  writer.u8(member.learner ? 1 : 0);
  writer.u64(member.replaces.value_or(NodeId()).value());
  writer.varint(member.peer_urls.size());
  for (const std::string& url : member.peer_urls) writer.bytes(url);
  return bytes;
}

Result<MemberInfo> decode_member_info(std::string_view bytes) {
  ByteReader reader(bytes);
  MemberInfo member{
      .id = NodeId(reader.u64()), .name = std::string(reader.bytes()), .learner = reader.u8() != 0};
  member.promote_when_caught_up = member.learner;
  if (const NodeId replaces(reader.u64()); replaces != NodeId()) member.replaces = replaces;
  for (std::uint64_t urls = reader.varint(); urls > 0 && reader.ok(); --urls)
    member.peer_urls.emplace_back(reader.bytes());
  if (!reader.done()) return fail(ErrorCode::kCorruption, "member list", "a member is malformed");
  return member;
}

bool has_successors(const NodeTable& table) {
  return !std::ranges::all_of(table.list(), [](const MemberInfo& member) { return member.name.empty(); });
}

std::string encode_member_table(const NodeTable& table) {
  std::vector<MemberInfo> plain;
  for (const NodeId id : table.order) {
    const MemberInfo* const member = table.find(id);
    plain.push_back(member != nullptr ? *member : MemberInfo{.id = id});
  }
  std::vector<PeerAddress> removed;
  removed.reserve(table.removed().size());
  for (const auto& [id, urls] : table.removed()) removed.push_back(address_of({.id = id, .peer_urls = urls}));
  std::string bytes;
  ByteWriter writer(bytes);
  write_addresses(writer, addresses_of(plain));
  write_addresses(writer, removed);
  for (const MemberInfo& member : table.list()) {
    if (!member.name.empty()) writer.bytes(encode_member_info(member));
  }
  return bytes;
}

Result<NodeTable> decode_member_table(std::string_view bytes, bool has_tls) {
  ByteReader reader(bytes);
  std::vector<MemberInfo> members = members_at(read_addresses(reader), has_tls);
  const std::vector<NodeId> order = NodeTable(members).order;
  std::erase_if(members, [](const MemberInfo& replaced) { return replaced.peer_urls.empty(); });
  NodeTable::Removed removed;
  for (MemberInfo& member : members_at(read_addresses(reader), has_tls))
    removed.emplace(member.id, std::move(member.peer_urls));
  while (!reader.rest().empty()) {
    ASSIGN_OR_RETURN(MemberInfo successor, decode_member_info(reader.bytes()));
    successor.peer_urls = member_at(address_of(successor), has_tls).peer_urls;
    members.push_back(std::move(successor));
  }
  if (!reader.done()) return fail(ErrorCode::kCorruption, "state", "the table of members is malformed");
  NodeTable table(members, std::move(removed));
  table.order = order;
  return table;
}

}  // namespace raft
