// The messages with which initial members bootstrap a cluster, or learn that it exists already
// (libraft/cluster/FORMAT.md).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/cluster/config.h"
#include "libraft/export.h"
#include "libraft/lifecycle/bootstrap_protocol.h"

namespace raft {

struct BootstrapRequest {
  Bootstrapper sender;
  /// The cluster_id_of() of those for which the sender is ready; 0 if it is not ready. With this, the
  /// receiver sees whether it must ask the sender again.
  std::uint64_t ready = 0;
  /// The member whose place the sender wants to take, because its data is lost.
  std::optional<NodeId> replaces;
  /// See sign_replacement(). Both are empty if the sender proves nothing.
  std::string key;
  std::string signature;

  bool operator==(const BootstrapRequest&) const = default;
};

/// Adds the proof that the sender has the key of the member that it `replaces`. It needs no challenge:
/// whoever repeats the request only achieves what its sender wants, a successor at that member's address.
RAFT_EXPORT BootstrapRequest sign_replacement(BootstrapRequest request, std::uint64_t cluster,
                                              const MemberKey& key);
/// Returns the public key that the request proves, or an empty string.
RAFT_EXPORT std::string proven_key(const BootstrapRequest& request, std::uint64_t cluster);

std::string encode_bootstrap_request(const BootstrapRequest& request);
/// Returns nothing if the request is malformed or has an unknown format.
std::optional<BootstrapRequest> decode_bootstrap_request(std::string_view bytes);

struct BootstrapResponse {
  BootstrapReport report;
  /// See ClusterConfig. Empty if the member was added to its cluster.
  std::string token;
  std::string initial_cluster;  ///< only if the member belongs to no cluster
  /// See encode_member_list(); only if the member belongs to a cluster.
  std::string member_list;
  /// Why the sender of the request was not replaced, or that this is in progress; for its operator. Empty if
  /// the responding member has nothing to say about it.
  std::string replacement;
  /// The last entry in the ImportedLog, if the member has one and belongs to no cluster.
  std::optional<EntryId> imported_log;

  bool operator==(const BootstrapResponse&) const = default;
};
std::string encode_bootstrap_response(const BootstrapResponse& response);
/// The texts may contain any bytes. Errors: kCorruption, kMismatch (an unknown format).
Result<BootstrapResponse> decode_bootstrap_response(std::string_view bytes);

/// Responds for one of the voters `members` that has data, but does not run Raft yet. Servers without data
/// then wait for `reason`, and bootstrap no cluster of their own.
RAFT_EXPORT std::string respond_without_replica(const MemberCodec& codec, std::uint64_t cluster,
                                                const std::vector<MemberInfo>& members,
                                                std::string_view request, const std::string& reason);

}  // namespace raft
