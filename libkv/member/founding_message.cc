#include "libkv/member/founding_message.h"

#include <algorithm>

#include "libkv/member/member_list.h"
#include "libraft/base/bytes.h"
#include "libraft/core/membership.h"

namespace kv::member {
namespace {

using raft::ByteReader;
using raft::ByteWriter;

constexpr std::uint8_t kRequestFormat = 1;
// A response begins with the same byte as a list of members, whose format is 1.
constexpr std::uint8_t kResponseFormat = 2;

void write(ByteWriter& to, const raft::Founder& founder) {
  to.u64(founder.member.value());
  to.u64(founder.nonce);
}

raft::Founder read_founder(ByteReader& from) {
  const raft::NodeId member(from.u64());
  return {member, from.u64()};
}

}  // namespace

std::string encode_founding_request(const FoundingRequest& request) {
  std::string bytes;
  ByteWriter to(bytes);
  to.u8(kRequestFormat);
  write(to, request.sender);
  to.u64(request.ready);
  to.u64(request.replaces.value_or(raft::NodeId()).value());
  return bytes;
}

std::optional<FoundingRequest> decode_founding_request(std::string_view bytes) {
  ByteReader from(bytes);
  if (from.u8() != kRequestFormat) return std::nullopt;
  FoundingRequest request{.sender = read_founder(from), .ready = from.u64(), .replaces = {}};
  if (const raft::NodeId replaces(from.u64()); replaces != raft::NodeId()) request.replaces = replaces;
  return from.done() ? std::optional(request) : std::nullopt;
}

std::string encode_founding_response(const FoundingResponse& response) {
  std::string bytes;
  ByteWriter to(bytes);
  to.u8(kResponseFormat);
  to.u64(response.report.cluster.value_or(0));
  write(to, response.report.sender);
  to.varint(response.report.founders.size());
  for (const raft::Founder& founder : response.report.founders) write(to, founder);
  for (const std::string* text :
       {&response.token, &response.initial_cluster, &response.member_list, &response.replacement}) {
    to.bytes(*text);
  }
  if (response.etcd_log) {
    to.u64(response.etcd_log->index.value());
    to.u64(response.etcd_log->term.value());
  }
  return bytes;
}

raft::Result<FoundingResponse> decode_founding_response(std::string_view bytes) {
  ByteReader from(bytes);
  FoundingResponse response;
  const std::uint8_t format = from.u8();
  if (format != kResponseFormat && format != kMemberListFormat) {
    return raft::fail(raft::ErrorCode::kMismatch, "response", "unknown format " + std::to_string(format));
  }
  if (const std::uint64_t cluster = from.u64(); cluster != 0) response.report.cluster = cluster;
  if (format == kMemberListFormat) {
    response.member_list = bytes;
    response.replacement =
        "a member that runs an older version of kvd cannot do this; run kvctl member replace";
    return response;
  }
  response.report.sender = read_founder(from);
  const std::uint64_t count = from.varint();
  if (count > raft::kMembersMax) from.reject();
  for (std::uint64_t i = 0; i < count && from.ok(); ++i)
    response.report.founders.push_back(read_founder(from));
  response.token = from.bytes();
  response.initial_cluster = from.bytes();
  response.member_list = from.bytes();
  response.replacement = from.bytes();
  if (!from.rest().empty()) response.etcd_log = {raft::Index(from.u64()), raft::Term(from.u64())};
  if (!from.done() || !std::ranges::is_sorted(response.report.founders))
    return raft::fail(raft::ErrorCode::kCorruption, "response", "malformed");
  return response;
}

}  // namespace kv::member
