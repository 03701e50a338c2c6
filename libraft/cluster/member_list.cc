#include "libraft/cluster/member_list.h"

#include <algorithm>
#include <chrono>

#include "libraft/base/bytes.h"
#include "libraft/cluster/peer_schemes.h"
#include "libraft/core/membership.h"
#include "libraft/net/member_list.h"

namespace raft {
namespace {

constexpr std::uint8_t kMemberListFormat = 1;
constexpr std::uint8_t kJoinFormat = 3;  // of the request and of its response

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

Result<void> MemberListQuery::ask(const std::vector<std::string>& peer_urls) {
  if (!client_) {
    ASSIGN_OR_RETURN(client_, config_.member_list_client(config_.tls));
  }
  for (const std::string& text : peer_urls) {
    ASSIGN_OR_RETURN(const Url url, parse_url(text));
    if (!asked_.insert(text).second) continue;
    client_->request_url(
        url, request_, request_timeout(config_), [this, text](const Result<std::string>& bytes) {
          responses_.push_back(
              {.url = text,
               .list = bytes ? decode_member_list(config_.codec, *bytes) : fail(bytes.error()),
               .bytes = bytes.value_or("")});
        });
  }
  return {};
}

std::optional<MemberListQuery::Response> MemberListQuery::next(std::chrono::milliseconds limit) {
  if (responses_.empty()) client_->run_until(config_.now() + limit);
  if (responses_.empty()) return std::nullopt;
  Response response = std::move(responses_.front());
  responses_.pop_front();
  asked_.erase(response.url);
  return response;
}

std::string encode_member_list(const MemberCodec& codec, std::uint64_t cluster,
                               const std::vector<MemberInfo>& members) {
  std::string bytes;
  ByteWriter writer(bytes);
  writer.u8(kMemberListFormat);
  writer.u64(cluster);
  writer.varint(members.size());
  for (const MemberInfo& member : members) {
    const auto [key, value] = codec.encode(member);
    writer.bytes(key);
    writer.bytes(value);
  }
  return bytes;
}

std::string encode_join_request(std::uint64_t nonce) {
  std::string bytes;
  ByteWriter writer(bytes);
  writer.u8(kJoinFormat);
  writer.u64(nonce);
  return bytes;
}

std::optional<std::uint64_t> decode_join_request(std::string_view bytes) {
  ByteReader reader(bytes);
  const std::uint8_t format = reader.u8();
  const std::uint64_t nonce = reader.u64();
  return format == kJoinFormat && reader.done() ? std::optional(nonce) : std::nullopt;
}

std::string encode_join_response(const MemberCodec& codec, const MemberList& list) {
  std::string bytes;
  ByteWriter writer(bytes);
  writer.u8(kJoinFormat);
  writer.u8(list.is_current ? 1 : 0);
  writer.varint(list.voters.size());
  for (const NodeId id : list.voters) writer.u64(id.value());
  return bytes + encode_member_list(codec, list.cluster, list.members);
}

Result<MemberList> decode_member_list(const MemberCodec& codec, std::string_view bytes) {
  ByteReader reader(bytes);
  MemberList member_list;
  std::uint8_t format = reader.u8();
  if (format == kJoinFormat) {
    member_list.is_current = reader.u8() == 1;
    const std::uint64_t voters = reader.varint();
    if (voters > kMembersMax) reader.reject();
    for (std::uint64_t i = 0; i < voters && reader.ok(); ++i) member_list.voters.emplace_back(reader.u64());
    format = reader.u8();
  }
  if (reader.ok() && format != kMemberListFormat) {
    return fail(ErrorCode::kMismatch, "member list", "unknown format " + std::to_string(format));
  }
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

std::vector<std::string> peer_urls_in_settings(const ClusterConfig& config) {
  std::vector<std::string> all = config.join_peers;
  for (const auto& [name, urls] : config.initial_cluster) {
    if (name != config.name && !config.join_token) all.insert(all.end(), urls.begin(), urls.end());
  }
  return all;
}

bool any_member_list(const ClusterConfig& config, const std::vector<std::string>& peer_urls,
                     const std::function<bool(const MemberList&)>& fits) {
  MemberListQuery query(config);
  const auto urls = urls_to_dial(config, peer_urls);
  if (!urls || !query.ask(texts(*urls))) return false;
  while (!query.is_done()) {
    const auto response = query.next(request_timeout(config));
    if (response && response->list && fits(*response->list)) return true;
  }
  return false;
}

}  // namespace raft
