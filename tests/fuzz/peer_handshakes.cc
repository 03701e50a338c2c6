#include "libraft/base/check.h"
#include "libraft/cluster/member_list.h"
#include "libraft/lifecycle/bootstrap_messages.h"
#include "libraft/net/frame.h"
#include "libraft/net/handshake.h"
#include "tests/fuzz/target.h"

namespace fuzz {
namespace {

constexpr std::uint64_t kProvenCluster = 7;
constexpr std::uint64_t kListNonce = 8;

/// What the holder of a key has really signed.
struct SignedSamples {
  SignedSamples() {
    response.key = key.public_key();
    response.signature = raft::sign_handshake(key, raft::HandshakeSide::kResponder, request, response);
  }

  raft::MemberKey key = raft::MemberKey::from_secret(std::string(raft::kMemberKeyBytes, 's')).value();
  raft::Hello request{.cluster_id = kProvenCluster,
                      .sender = raft::NodeId(1),
                      .receiver = raft::NodeId(2),
                      .urls = "http://a:1,https://[::1]:2",
                      .key = std::string(raft::kMemberKeyBytes, 'k'),
                      .challenge = std::string(raft::kMemberKeyBytes, 'c')};
  raft::Hello response{.cluster_id = kProvenCluster,
                       .sender = raft::NodeId(2),
                       .receiver = raft::NodeId(1),
                       .challenge = std::string(raft::kMemberKeyBytes, 'd')};
  raft::BootstrapRequest replacement =
      raft::sign_replacement({.sender = {.nonce = 5}, .replaces = raft::NodeId(2)}, kProvenCluster, key);
};

const SignedSamples& signed_samples() {
  static const SignedSamples kSamples;
  return kSamples;
}

/// Whatever passes as a proof of the key must say what the holder of the key has said.
void verify_proofs(std::string_view input) {
  const SignedSamples& real = signed_samples();
  const std::string& key = real.key.public_key();
  if (const auto hello = raft::decode_hello(input)) {
    static_cast<void>(raft::parse_urls(hello->urls));
    if (raft::verify_handshake(hello->signature, raft::HandshakeSide::kResponder, real.request, *hello) &&
        hello->key == key)
      RAFT_CHECK(hello->sender == real.response.sender && hello->challenge == real.response.challenge);
  }
  RAFT_CHECK(!raft::verify_handshake(input, raft::HandshakeSide::kCaller, real.response, real.request));
  if (const auto list = raft::verify_member_list(kListNonce, input); list.key == key)
    RAFT_CHECK(list.list == "members" && list.is_closed);
  if (const auto request = raft::decode_bootstrap_request(input);
      request && raft::proven_key(*request, kProvenCluster) == key) {
    RAFT_CHECK(request->replaces == real.replacement.replaces &&
               request->sender.nonce == real.replacement.sender.nonce);
  }
}

}  // namespace

/// The messages with which members prove that they have their keys.
const Target kPeerHandshakes{
    .name = "peer_handshakes",
    .parse = verify_proofs,
    .corpus =
        [] {
          const SignedSamples& real = signed_samples();
          return std::vector<std::string>{raft::hello_frame(real.request).substr(raft::kFrameHeaderBytes),
                                          raft::hello_frame(real.response).substr(raft::kFrameHeaderBytes),
                                          real.response.signature,
                                          raft::sign_member_list(real.key, kListNonce, true, "members"),
                                          raft::encode_bootstrap_request(real.replacement)};
        },
};

}  // namespace fuzz
