// The members of a cluster, as a starting member knows them and as members send them to each other.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/cluster/config.h"
#include "libraft/core/membership.h"
#include "libraft/core/types.h"
#include "libraft/export.h"

namespace raft {

struct MemberList {
  std::uint64_t cluster = 0;
  NodeId self;
  /// The known members, for their addresses. For an initial member, these are the initial members of the
  /// cluster.
  std::vector<MemberInfo> members;
  /// Whether this is one of the initial members, and creates the state from `members`. Other members have no
  /// state until they receive a snapshot.
  bool is_initial_member = false;
  /// Only in a response: whether the leader has confirmed, after the question, that the list is complete.
  bool is_current = true;
  std::vector<NodeId> voters = {};  ///< only in a response: those of the committed configuration
};

/// Encodes the response to PeerRequest::kMembers.
RAFT_EXPORT std::string encode_member_list(const MemberCodec& codec, std::uint64_t cluster,
                                           const std::vector<MemberInfo>& members);
/// Encodes the response to PeerRequest::kJoin.
std::string encode_join_response(const MemberCodec& codec, const MemberList& list);
/// Decodes both kinds of responses. A plain list counts as current.
/// Returns kCorruption for invalid data, and kMismatch for a newer format. `self` and `is_initial_member` are
/// not part of the encoding.
RAFT_EXPORT Result<MemberList> decode_member_list(const MemberCodec& codec, std::string_view bytes);

/// Encodes the response to PeerRequest::kSignedMembers. `list` is the result of encode_member_list().
RAFT_EXPORT std::string sign_member_list(const MemberKey& key, std::uint64_t nonce, bool is_closed,
                                         std::string_view list);

struct SignedMemberList {
  std::string key;         ///< of the member that has signed it; empty if it is not signed
  std::string_view list;   ///< for decode_member_list()
  bool is_closed = false;  ///< that member checks the keys of its peers
};
/// Decodes a response to the request with this nonce. A member without a key sends a plain list. If the
/// signature is invalid, the result is empty.
RAFT_EXPORT SignedMemberList verify_member_list(std::uint64_t nonce, std::string_view response);

/// Returns the addresses of the other members in the settings.
RAFT_EXPORT std::vector<std::string> peer_urls_in_settings(const ClusterConfig& config);

/// Returns the members of a new cluster according to the settings. The cluster has no ID yet.
RAFT_EXPORT MemberList initial_member_list(const ClusterConfig& config);

}  // namespace raft
