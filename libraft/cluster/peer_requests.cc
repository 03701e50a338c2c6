#include "libraft/cluster/peer_requests.h"

#include <array>
#include <cstddef>
#include <utility>

#include "libraft/base/bytes.h"
#include "libraft/base/check.h"
#include "libraft/net/member_key.h"

namespace raft {
namespace {

struct RequestFormat {
  PeerRequest kind;
  std::string_view tag;  // the request begins with it
  std::size_t body_bytes;
  std::string_view response_tag;
  std::size_t optional_bytes = 0;  // which may follow the body

  [[nodiscard]] bool allows(std::size_t bytes) const {
    return bytes == body_bytes || bytes == body_bytes + optional_bytes;
  }
};

constexpr auto kRequestFormats = std::to_array<RequestFormat>({
    {PeerRequest::kMembers, "", 0, "\x01"},
    {PeerRequest::kBootstrap, "\x01", 32, "\x02", kMemberKeyBytes + kSignatureBytes},
    {PeerRequest::kJoin, "\x03", 8, "\x03"},
    {PeerRequest::kReport, "\x05", 0, "\x05"},
    {PeerRequest::kCheck, "\x06", 8, "\x06"},
    {PeerRequest::kSignedMembers, "\x08", 8, "\x08"},
    {PeerRequest::kFormats, "\x04", 0, "\x04"},
    {PeerRequest::kRestore, "\x07", 0, "\x07"},
});

consteval bool lists_each_request_once() {
  for (std::size_t i = 0; i < kRequestFormats.size(); ++i) {
    const RequestFormat& one = kRequestFormats.at(i);
    if (std::to_underlying(one.kind) != i) return false;
    for (std::size_t earlier = 0; earlier < i; ++earlier) {
      const RequestFormat& other = kRequestFormats.at(earlier);
      if (one.tag == other.tag || one.response_tag.front() == other.response_tag.front()) return false;
    }
  }
  return kRequestFormats.back().kind == PeerRequest::kRestore;
}
static_assert(lists_each_request_once());

const RequestFormat& format_of(PeerRequest kind) {
  return kRequestFormats.at(std::to_underlying(kind));
}

}  // namespace

std::uint64_t DecodedRequest::nonce() const {
  RAFT_CHECK(body.size() == sizeof(std::uint64_t));
  return ByteReader(body).u64();
}

std::string encode_request(PeerRequest kind, std::string_view body) {
  RAFT_CHECK(format_of(kind).allows(body.size()));
  return std::string(format_of(kind).tag).append(body);
}

std::string encode_request(PeerRequest kind, std::uint64_t nonce) {
  std::string body;
  ByteWriter(body).u64(nonce);
  return encode_request(kind, body);
}

DecodedRequest decode_request(std::string_view bytes) {
  for (const RequestFormat& format : kRequestFormats) {
    if (bytes.starts_with(format.tag) && format.allows(bytes.size() - format.tag.size()))
      return {.kind = format.kind, .body = bytes.substr(format.tag.size())};
  }
  return {};
}

std::string response_tag(PeerRequest kind) {
  return std::string(format_of(kind).response_tag);
}

std::optional<std::string_view> response_body(PeerRequest kind, std::string_view bytes) {
  const std::string_view tag = format_of(kind).response_tag;
  return bytes.starts_with(tag) ? std::optional(bytes.substr(tag.size())) : std::nullopt;
}

}  // namespace raft
