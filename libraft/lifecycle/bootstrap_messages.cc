#include "libraft/lifecycle/bootstrap_messages.h"

#include <algorithm>
#include <utility>

#include "libraft/base/bytes.h"
#include "libraft/base/format.h"
#include "libraft/cluster/member_list.h"
#include "libraft/cluster/peer_requests.h"

namespace raft {
namespace {

void write(ByteWriter& to, const Bootstrapper& bootstrapper) {
  to.u64(bootstrapper.member.value());
  to.u64(bootstrapper.nonce);
}

Bootstrapper read_bootstrapper(ByteReader& from) {
  const NodeId member(from.u64());
  return {member, from.u64()};
}

std::string signed_part_of_request(const BootstrapRequest& request, std::uint64_t cluster) {
  std::string text = "kvd replacement";
  ByteWriter to(text);
  to.u64(cluster);
  to.u64(request.replaces.value_or(NodeId()).value());
  to.u64(request.sender.nonce);
  return text;
}

}  // namespace

BootstrapRequest sign_replacement(BootstrapRequest request, std::uint64_t cluster, const MemberKey& key) {
  request.signature = key.sign(signed_part_of_request(request, cluster));
  if (!request.signature.empty()) request.key = key.public_key();
  return request;
}

std::string proven_key(const BootstrapRequest& request, std::uint64_t cluster) {
  const bool is_valid =
      is_signed_by(request.key, signed_part_of_request(request, cluster), request.signature);
  return is_valid ? request.key : "";
}

std::string encode_bootstrap_request(const BootstrapRequest& request) {
  std::string bytes;
  ByteWriter to(bytes);
  write(to, request.sender);
  to.u64(request.ready);
  to.u64(request.replaces.value_or(NodeId()).value());
  return encode_request(PeerRequest::kBootstrap, bytes + request.key + request.signature);
}

std::optional<BootstrapRequest> decode_bootstrap_request(std::string_view bytes) {
  const DecodedRequest decoded = decode_request(bytes);
  if (decoded.kind != PeerRequest::kBootstrap) return std::nullopt;
  ByteReader from(decoded.body);
  BootstrapRequest request{.sender = read_bootstrapper(from), .ready = from.u64(), .replaces = {}};
  if (const NodeId replaces(from.u64()); replaces != NodeId()) request.replaces = replaces;
  if (const std::string_view proof = from.rest(); !proof.empty()) {
    request.key = proof.substr(0, kMemberKeyBytes);
    request.signature = proof.substr(kMemberKeyBytes);
  }
  return request;
}

std::string encode_bootstrap_response(const BootstrapResponse& response) {
  std::string bytes = response_tag(PeerRequest::kBootstrap);
  ByteWriter to(bytes);
  to.u64(response.report.cluster.value_or(0));
  write(to, response.report.sender);
  to.varint(response.report.bootstrappers.size());
  for (const Bootstrapper& bootstrapper : response.report.bootstrappers) write(to, bootstrapper);
  for (const std::string* text :
       {&response.token, &response.initial_cluster, &response.member_list, &response.replacement}) {
    to.bytes(*text);
  }
  if (response.imported_log) {
    to.u64(response.imported_log->index.value());
    to.u64(response.imported_log->term.value());
  }
  return bytes;
}

Result<BootstrapResponse> decode_bootstrap_response(std::string_view bytes) {
  const auto body = response_body(PeerRequest::kBootstrap, bytes);
  if (!body)
    return fail(ErrorCode::kMismatch, "response", formatted("unknown format {}", ByteReader(bytes).u8()));
  ByteReader from(*body);
  BootstrapResponse response;
  if (const std::uint64_t cluster = from.u64(); cluster != 0) response.report.cluster = cluster;
  response.report.sender = read_bootstrapper(from);
  const std::uint64_t count = from.varint();
  if (count > kMembersMax) from.reject();
  for (std::uint64_t i = 0; i < count && from.ok(); ++i)
    response.report.bootstrappers.push_back(read_bootstrapper(from));
  response.token = from.bytes();
  response.initial_cluster = from.bytes();
  response.member_list = from.bytes();
  response.replacement = from.bytes();
  if (!from.rest().empty()) response.imported_log = {Index(from.u64()), Term(from.u64())};
  if (!from.done() || !std::ranges::is_sorted(response.report.bootstrappers))
    return fail(ErrorCode::kCorruption, "response", "malformed");
  return response;
}

std::string respond_without_replica(const MemberCodec& codec, std::uint64_t cluster,
                                    const std::vector<MemberInfo>& members, std::string_view request,
                                    const std::string& reason) {
  const PeerRequest kind = decode_request(request).kind;
  if (kind == PeerRequest::kJoin) {
    MemberList list{.cluster = cluster, .members = members, .is_current = false};
    for (const MemberInfo& member : members) list.voters.push_back(member.id);
    return encode_join_response(codec, list);
  }
  std::string listed = encode_member_list(codec, cluster, members);
  if (kind != PeerRequest::kBootstrap) return listed;
  return encode_bootstrap_response(
      {.report = {.cluster = cluster}, .member_list = std::move(listed), .replacement = reason});
}

}  // namespace raft
