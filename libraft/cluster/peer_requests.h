// The requests that a member answers on its peer port without a handshake. FORMAT.md has their bytes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "libraft/export.h"

namespace raft {

enum class PeerRequest : std::uint8_t {
  kMembers,    ///< the list of members; an unknown or malformed request counts as this one
  kBootstrap,  ///< from an initial member without data: whether the cluster exists, or can be bootstrapped
  kJoin,       ///< the list of members, once the leader has confirmed that it is current
  kReport,     ///< from a member with damaged files: whether those of the receiver are sound
  kCheck,      ///< from the same: asks the receiver to check its files
  kSignedMembers,  ///< the list of members, signed with the key of the receiver
  // The program answers the following ones. libkv/member/FORMAT.md has their bytes.
  kFormats,  ///< the command version of the cluster
  kRestore,  ///< the record of a restored member
};

struct DecodedRequest {
  PeerRequest kind = PeerRequest::kMembers;
  std::string_view body;  ///< has a size that this kind of request allows

  /// The body of kJoin, kCheck and kSignedMembers.
  [[nodiscard]] RAFT_EXPORT std::uint64_t nonce() const;
};

RAFT_EXPORT std::string encode_request(PeerRequest kind, std::string_view body = {});
RAFT_EXPORT std::string encode_request(PeerRequest kind, std::uint64_t nonce);
RAFT_EXPORT DecodedRequest decode_request(std::string_view bytes);

/// Returns the bytes with which a response to this kind of request begins.
RAFT_EXPORT std::string response_tag(PeerRequest kind);
/// Returns what follows them, or nothing if `bytes` is another response. A member that does not know a
/// request responds as to kMembers.
RAFT_EXPORT std::optional<std::string_view> response_body(PeerRequest kind, std::string_view bytes);

}  // namespace raft
