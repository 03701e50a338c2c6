// Finds out which members the cluster has, and which of them this is, before anything is opened.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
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
  /// This member has already been started with another data directory. Without its data, it could vote twice
  /// in the same term, so it must be replaced (libraft/lifecycle/bootstrap.h). No other field is set.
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

}  // namespace raft
