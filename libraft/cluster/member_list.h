// Finds out which members the cluster has, and which of them this is, before anything is opened.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/cluster/config.h"
#include "libraft/cluster/founding_file.h"
#include "libraft/core/membership.h"
#include "libraft/core/types.h"
#include "libraft/export.h"
#include "libraft/founding/founding.h"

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
  /// This member has already been started with another data directory. Without its data, it could vote twice
  /// in the same term, so it must be replaced (first_start.h). No other field is set.
  bool is_lost = false;
  /// This initial member is late, and has to join as if it had been added. No other field is set.
  bool is_late = false;
  /// Only in a response: whether the leader has confirmed, after the question, that the list is complete.
  bool is_current = true;
  std::vector<NodeId> voters = {};  ///< only in a response: those of the committed configuration
};

/// Encodes the response to a MemberListClient (libraft/net/member_list.h): the cluster and its members.
RAFT_EXPORT std::string encode_member_list(const MemberCodec& codec, std::uint64_t cluster,
                                           const std::vector<MemberInfo>& members);
/// The request of a server that joins. It repeats it, with the same random `nonce`, until a response is
/// current.
RAFT_EXPORT std::string encode_join_request(std::uint64_t nonce);
/// Returns the nonce, or nothing for other requests.
std::optional<std::uint64_t> decode_join_request(std::string_view bytes);
std::string encode_join_response(const MemberCodec& codec, const MemberList& list);
/// Decodes both kinds of responses. A plain list counts as current.
/// Returns kCorruption for invalid data, and kMismatch for a newer format. `self` and `is_initial_member` are
/// not part of the encoding.
RAFT_EXPORT Result<MemberList> decode_member_list(const MemberCodec& codec, std::string_view bytes);

/// Asks several members for the list of members at the same time, so that one that is silent, or whose name
/// is slow to resolve, does not delay the others. Used by one thread.
class RAFT_EXPORT MemberListQuery {
 public:
  struct Response {
    std::string url;
    Result<MemberList> list;
    std::string bytes;  ///< as received, for a request of the program
  };

  /// `config` must exist longer than this object.
  explicit MemberListQuery(const ClusterConfig& config, std::string request = "")
      : config_(config), request_(std::move(request)) {}

  /// Asks those members that are not being asked already. Each request gets one response within
  /// request_timeout(), at least an error.
  Result<void> ask(const std::vector<std::string>& peer_urls);
  /// Returns the next response, or nothing if none arrives within `limit`. Only after ask() has succeeded.
  std::optional<Response> next(std::chrono::milliseconds limit);
  /// Whether next() has returned all responses.
  [[nodiscard]] bool is_done() const { return asked_.empty(); }

 private:
  const ClusterConfig& config_;
  const std::string request_;
  std::set<std::string> asked_;
  std::deque<Response> responses_;
  std::unique_ptr<MemberListClient> client_;  // last, because its requests refer to this object
};

/// Returns the addresses of the other members in the settings.
RAFT_EXPORT std::vector<std::string> peer_urls_in_settings(const ClusterConfig& config);

/// Whether a server at one of the `peer_urls` responds with a list that `fits`.
RAFT_EXPORT bool any_member_list(const ClusterConfig& config, const std::vector<std::string>& peer_urls,
                                 const std::function<bool(const MemberList&)>& fits);

/// Returns the members of a new cluster according to the settings. The cluster has no ID yet.
RAFT_EXPORT MemberList initial_member_list(const ClusterConfig& config);

/// Returns the member that a data directory with this identity belongs to, even if the settings for the first
/// start have changed since.
MemberList founded_member_list(FoundingFile founding, const Identity& identity);

/// For a server that joins with an empty directory. Asks the other members which member this is, which takes
/// up to a few seconds. While they have no leader, calls `waiting` and waits, until `stop` is requested.
Result<MemberList> member_list_for_joining(const ClusterConfig& config,
                                           const std::function<void(const std::string&)>& waiting,
                                           const std::stop_token& stop);

/// The messages with which an initial member founds the cluster at its first start, or learns that it has
/// been founded: the bodies of a request for the list of members and of the response (FORMAT.md).
struct FoundingRequest {
  Founder sender;
  /// The founded_cluster() of those for which the sender is ready; 0 if it is not ready. With this, the
  /// receiver sees whether it must ask the sender again.
  std::uint64_t ready = 0;
  /// The member whose place the sender wants to take, because its data is lost.
  std::optional<NodeId> replaces;

  bool operator==(const FoundingRequest&) const = default;
};
std::string encode_founding_request(const FoundingRequest& request);
/// Returns nothing if the request is malformed or has an unknown format.
std::optional<FoundingRequest> decode_founding_request(std::string_view bytes);

struct FoundingResponse {
  FoundingReport report;
  /// See ClusterConfig. Empty if the member was added to its cluster.
  std::string token;
  std::string initial_cluster;  ///< only if the member belongs to no cluster
  /// See encode_member_list(); only if the member belongs to a cluster.
  std::string member_list;
  /// Why the sender of the request was not replaced, or that this is in progress; for its operator. Empty if
  /// the responding member has nothing to say about it.
  std::string replacement;
  /// The last entry in the ImportedLog, if the member has one and belongs to no cluster.
  std::optional<EntryId> imported_log = {};

  bool operator==(const FoundingResponse&) const = default;
};
std::string encode_founding_response(const FoundingResponse& response);
/// The texts may contain any bytes. Errors: kCorruption, kMismatch (an unknown format).
Result<FoundingResponse> decode_founding_response(std::string_view bytes);

/// Responds for one of the voters `members` that has data, but does not run Raft yet. Servers without data
/// then wait for `reason`, and found no cluster of their own.
RAFT_EXPORT std::string respond_without_replica(const MemberCodec& codec, std::uint64_t cluster,
                                                const std::vector<MemberInfo>& members,
                                                std::string_view request, const std::string& reason);

}  // namespace raft
