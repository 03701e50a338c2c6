#include "libraft/net/handshake.h"

#include <utility>

#include "libraft/base/bytes.h"
#include "libraft/base/escape.h"
#include "libraft/base/units.h"
#include "libraft/core/describe.h"
#include "libraft/net/frame.h"

namespace raft {
namespace {

constexpr std::uint8_t kLeaderFlag = 1;
constexpr std::size_t kReasonBytesMax = 512;
static_assert(kReasonBytesMax + 8 < kHandshakeBodyBytesMax);
constexpr std::size_t kHelloUrlsBytesMax = 640;
static_assert(kHelloUrlsBytesMax + 256 < kHandshakeBodyBytesMax);

std::string signed_part(HandshakeSide side, const Hello& request, const Hello& response) {
  std::string text = "kvd peer handshake";
  ByteWriter to(text);
  to.u8(static_cast<std::uint8_t>(side));
  to.u64(request.cluster_id);
  to.u8(static_cast<std::uint8_t>(request.kind));
  for (const Hello* const hello : {&request, &response}) {
    to.u64(hello->sender.value());
    to.bytes(hello->key);
    to.bytes(hello->challenge);
  }
  return text;
}

/// If the fields are incomplete, the hello offers no proof.
void read_urls_and_proof(ByteReader& from, Hello& hello) {
  Hello read = hello;
  for (std::string* const field : {&read.urls, &read.key, &read.challenge, &read.signature})
    *field = from.bytes();
  if (from.ok()) hello = std::move(read);
}

std::string versions(std::uint32_t oldest, std::uint32_t newest) {
  return std::to_string(oldest) + " to " + std::to_string(newest);
}

}  // namespace

std::string hello_frame(const Hello& hello) {
  std::string body;
  ByteWriter to(body);
  to.u32(hello.newest);
  to.u32(hello.oldest);
  to.u64(hello.cluster_id);
  to.u64(hello.sender.value());
  to.u64(hello.receiver.value());
  const bool has_last_fields = !hello.urls.empty() || !hello.key.empty();
  const bool has_process = hello.process != 0 || has_last_fields;
  if (hello.kind != ConnectionKind::kMessages || has_process) to.u8(static_cast<std::uint8_t>(hello.kind));
  if (has_process) {
    to.u64(hello.process);
    to.u8(hello.is_leader ? kLeaderFlag : std::uint8_t{0});
  }
  if (has_last_fields) {
    to.bytes(hello.urls.size() <= kHelloUrlsBytesMax ? hello.urls : "");
    for (const std::string* const field : {&hello.key, &hello.challenge, &hello.signature}) to.bytes(*field);
  }
  return make_frame(FrameType::kHello, body);
}

std::string refusal_frame(const Refusal& refusal) {
  std::string body;
  ByteWriter to(body);
  to.u8(static_cast<std::uint8_t>(refusal.code));
  to.bytes(std::string_view(refusal.reason).substr(0, kReasonBytesMax));
  return make_frame(FrameType::kRefusal, body);
}

Result<Hello> decode_hello(std::string_view body) {
  ByteReader from(body);
  Hello hello;
  hello.newest = from.u32();
  hello.oldest = from.u32();
  hello.cluster_id = from.u64();
  hello.sender = NodeId(from.u64());
  hello.receiver = NodeId(from.u64());
  if (!from.ok()) return fail(ErrorCode::kCorruption, "handshake", "it is truncated");
  if (from.rest().empty()) return hello;
  const std::uint8_t kind = from.u8();
  if (kind > static_cast<std::uint8_t>(ConnectionKind::kEntries))
    return fail(ErrorCode::kMismatch, "handshake", "unknown kind of connection");
  hello.kind = static_cast<ConnectionKind>(kind);
  if (from.rest().size() <= sizeof(hello.process)) return hello;
  hello.process = from.u64();
  hello.is_leader = (from.u8() & kLeaderFlag) != 0;
  read_urls_and_proof(from, hello);
  return hello;
}

Result<Refusal> decode_refusal(std::string_view body) {
  ByteReader from(body);
  const auto code = static_cast<RefusalCode>(from.u8());
  const std::string_view reason = from.bytes();
  if (!from.ok()) return fail(ErrorCode::kCorruption, "rejection", "it is truncated");
  // The peer is not authenticated, and its text goes into the log.
  return Refusal{code, escape_ascii(reason, kReasonBytesMax).substr(0, kReasonBytesMax)};
}

std::optional<Refusal> check_hello(const Hello& hello, const ExpectedHello& expected) {
  if (hello.oldest > kPeerProtocolNewest || hello.newest < kPeerProtocolOldest) {
    std::string reason = "member " + describe(hello.sender) + " supports peer protocol versions " +
                         versions(hello.oldest, hello.newest) + ", member " + describe(expected.self) +
                         " supports " + versions(kPeerProtocolOldest, kPeerProtocolNewest);
    if (hello.newest < kPeerProtocolOldest)
      reason += "; stop all members and upgrade them together, or upgrade one release at a time";
    return Refusal{RefusalCode::kVersion, std::move(reason)};
  }
  if (expected.cluster_id == 0) {
    return Refusal{RefusalCode::kCluster,
                   "member " + describe(expected.self) + " does not belong to a cluster yet"};
  }
  if (hello.cluster_id != expected.cluster_id) {
    return Refusal{
        RefusalCode::kCluster,
        "member " + describe(hello.sender) + " belongs to cluster " + format_hex(hello.cluster_id) +
            ", member " + describe(expected.self) + " to cluster " + format_hex(expected.cluster_id) +
            "; find out which cluster has the data that you want, and move the data of the other away"};
  }
  if (hello.receiver != expected.self) {
    return Refusal{RefusalCode::kReceiver, "member " + describe(hello.sender) +
                                               " tried to connect to member " + describe(hello.receiver) +
                                               ", but this is member " + describe(expected.self)};
  }
  if (hello.sender == expected.self || hello.sender == NodeId(0)) {
    return Refusal{RefusalCode::kSender,
                   "a peer uses the member ID " + describe(hello.sender) + ", which is " +
                       (hello.sender == NodeId(0) ? "invalid" : "the ID of this member")};
  }
  if (expected.peer && hello.sender != *expected.peer) {
    return Refusal{RefusalCode::kSender, "member " + describe(*expected.peer) + " was expected, but member " +
                                             describe(hello.sender) + " responded"};
  }
  return std::nullopt;
}

Hello with_challenge(Hello hello, const std::optional<MemberKey>& key) {
  if (!key) return hello;
  hello.key = key->public_key();
  hello.challenge = draw_challenge();
  return hello;
}

std::string sign_handshake(const MemberKey& key, HandshakeSide side, const Hello& request,
                           const Hello& response) {
  return key.sign(signed_part(side, request, response));
}

bool verify_handshake(std::string_view signature, HandshakeSide side, const Hello& request,
                      const Hello& response) {
  const Hello& signer = side == HandshakeSide::kCaller ? request : response;
  return request.offers_proof() && response.offers_proof() &&
         is_signed_by(signer.key, signed_part(side, request, response), signature);
}

}  // namespace raft
