// The messages with which an initial member founds the cluster at its first start, or learns that it has been
// founded: the bodies of a request for the list of members and of the response (FORMAT.md).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "libraft/base/result.h"
#include "libraft/founding/founding.h"

namespace kv::member {

struct FoundingRequest {
  raft::Founder sender;
  /// The founded_cluster() of those for which the sender is ready; 0 if it is not ready. With this, the
  /// receiver sees whether it must ask the sender again.
  std::uint64_t ready = 0;
  /// The member whose place the sender wants to take, because its data is lost.
  std::optional<raft::NodeId> replaces;

  bool operator==(const FoundingRequest&) const = default;
};
std::string encode_founding_request(const FoundingRequest& request);
/// Returns nothing if the request is malformed or has an unknown format.
std::optional<FoundingRequest> decode_founding_request(std::string_view bytes);

struct FoundingResponse {
  raft::FoundingReport report;
  /// --initial-cluster-token and --initial-cluster; only if the member belongs to no cluster.
  std::string token;
  std::string initial_cluster;
  /// See encode_member_list(); only if the member belongs to a cluster.
  std::string member_list;
  /// Why the sender of the request was not replaced, or that this is in progress; for its operator. Empty if
  /// the responding member has nothing to say about it.
  std::string replacement;
  /// The last entry in the log of etcd, if the member moves from etcd and belongs to no cluster.
  std::optional<raft::EntryId> etcd_log = {};

  bool operator==(const FoundingResponse&) const = default;
};
std::string encode_founding_response(const FoundingResponse& response);
/// Also decodes a plain list of members, with which members of older versions respond. The texts may contain
/// any bytes. Errors: kCorruption, kMismatch (an unknown format).
raft::Result<FoundingResponse> decode_founding_response(std::string_view bytes);

}  // namespace kv::member
