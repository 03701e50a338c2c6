#include "libraft/cluster/member_list.h"

#include <algorithm>

#include "libraft/base/bytes.h"
#include "libraft/cluster/peer_requests.h"
#include "libraft/core/membership.h"

namespace raft {
namespace {

std::string signed_part_of_list(std::uint64_t nonce, std::string_view content) {
  std::string text = "kvd member list";
  ByteWriter(text).u64(nonce);
  return text.append(content);
}

}  // namespace

MemberList initial_member_list(const ClusterConfig& config) {
  MemberList member_list{.is_initial_member = true};
  for (const auto& [name, urls] : config.initial_cluster) {
    const NodeId id = config.initial_ids.at(name);
    // A member announces its name through the log once it has started.
    member_list.members.push_back({.id = id, .peer_urls = urls});
    if (name == config.name) member_list.self = id;
  }
  if (config.join_token) member_list.self = NodeId(config.join_token->member);
  std::ranges::sort(member_list.members, {}, &MemberInfo::id);
  return member_list;
}

std::string encode_member_list(const MemberCodec& codec, std::uint64_t cluster,
                               const std::vector<MemberInfo>& members) {
  std::string bytes = response_tag(PeerRequest::kMembers);
  ByteWriter writer(bytes);
  writer.u64(cluster);
  writer.varint(members.size());
  for (const MemberInfo& member : members) {
    const auto [key, value] = codec.encode(member);
    writer.bytes(key);
    writer.bytes(value);
  }
  return bytes;
}

std::string encode_join_response(const MemberCodec& codec, const MemberList& list) {
  std::string bytes = response_tag(PeerRequest::kJoin);
  ByteWriter writer(bytes);
  writer.u8(list.is_current ? 1 : 0);
  writer.varint(list.voters.size());
  for (const NodeId id : list.voters) writer.u64(id.value());
  return bytes + encode_member_list(codec, list.cluster, list.members);
}

Result<MemberList> decode_member_list(const MemberCodec& codec, std::string_view bytes) {
  MemberList member_list;
  if (const auto body = response_body(PeerRequest::kJoin, bytes)) {
    ByteReader reader(*body);
    member_list.is_current = reader.u8() == 1;
    const std::uint64_t voters = reader.varint();
    if (voters > kMembersMax) reader.reject();
    for (std::uint64_t i = 0; i < voters && reader.ok(); ++i) member_list.voters.emplace_back(reader.u64());
    bytes = reader.ok() ? reader.rest() : std::string_view();
  }
  const auto body = response_body(PeerRequest::kMembers, bytes);
  if (!body && !bytes.empty())
    return fail(ErrorCode::kMismatch, "member list",
                "unknown format " + std::to_string(ByteReader(bytes).u8()));
  ByteReader reader(body.value_or(""));
  member_list.cluster = reader.u64();
  const std::uint64_t count = reader.varint();
  if (count > kMembersMax) reader.reject();
  for (std::uint64_t i = 0; i < count && reader.ok(); ++i) {
    const std::string_view key = reader.bytes();
    const std::string_view value = reader.bytes();
    if (!reader.ok()) break;
    ASSIGN_OR_RETURN(member_list.members.emplace_back(), codec.decode(key, value));
  }
  if (!reader.done()) return fail(ErrorCode::kCorruption, "member list", "malformed");
  return member_list;
}

std::string sign_member_list(const MemberKey& key, std::uint64_t nonce, bool is_closed,
                             std::string_view list) {
  const std::string content = std::string(1, static_cast<char>(is_closed)).append(list);
  std::string bytes = response_tag(PeerRequest::kSignedMembers);
  ByteWriter writer(bytes);
  writer.bytes(key.public_key());
  writer.bytes(key.sign(signed_part_of_list(nonce, content)));
  return bytes + content;
}

SignedMemberList verify_member_list(std::uint64_t nonce, std::string_view response) {
  const auto body = response_body(PeerRequest::kSignedMembers, response);
  if (!body) return {.key = "", .list = response};
  ByteReader reader(*body);
  const std::string_view key = reader.bytes();
  const std::string_view signature = reader.bytes();
  if (!reader.ok() || !is_signed_by(key, signed_part_of_list(nonce, reader.rest()), signature)) return {};
  const bool is_closed = reader.u8() == 1;
  return {.key = std::string(key), .list = reader.rest(), .is_closed = is_closed};
}

std::vector<std::string> peer_urls_in_settings(const ClusterConfig& config) {
  std::vector<std::string> all = config.join_peers;
  for (const auto& [name, urls] : config.initial_cluster) {
    if (name != config.name && !config.join_token) all.insert(all.end(), urls.begin(), urls.end());
  }
  return all;
}

}  // namespace raft
