// The token that `kvctl member add` prints for `kvd join`. It tells a new server which member of which
// cluster it is.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "libraft/base/result.h"

namespace tools {

/// Maximum length of a token.
inline constexpr std::size_t kJoinTokenBytesMax = 16U << 10U;

/// A token is not a secret: it only names a member that has already been added, and gives no more access than
/// the peer port itself. To restrict who can connect to that port, configure certificates for peers.
struct JoinToken {
  std::uint64_t cluster = 0;
  std::uint64_t member = 0;
  std::string name;
  /// The peer URLs with which the member was added.
  std::vector<std::string> peer_urls;

  bool operator==(const JoinToken&) const = default;
};

/// Encodes a token in letters, digits, '.', '-' and '_', which need no quoting in a shell: "kvd1." and the
/// base64url form (RFC 4648 section 5) of cluster, member, name, URLs and a checksum.
std::string encode_join_token(const JoinToken& token);

/// Returns kMismatch for a token of a newer format, and kInvalidArgument if `text` is not a complete token.
raft::Result<JoinToken> decode_join_token(std::string_view text);

}  // namespace tools
