// Finds out which members the cluster has, and which of them this is, before anything is opened
// (ETCD_API.md#ids).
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

#include "libkv/machine/member_info.h"
#include "libkv/member/config.h"
#include "libraft/base/result.h"
#include "libraft/core/types.h"
#include "libraft/founding/founding.h"

namespace kv::member {

/// Maximum time to wait for the response of one address. When several members are started for the first time,
/// some may not be running yet. It grows with the election timeout, see scaled().
inline constexpr std::chrono::milliseconds kRequestTimeout{2000};

/// What a new member has to know before it stores anything. The defaults stand for a release up to 0.2.
struct Formats {
  std::uint32_t command_version = 0;
  bool is_flat = true;  ///< see DataDirectory
};
inline constexpr std::string_view kFormatsRequest = "\x04";
/// The response is this, followed by the list of members.
std::string encode_formats(const Formats& formats);
/// Returns those of the first member of `cluster` in the settings that responds.
std::optional<Formats> ask_for_formats(const Config& config, std::uint64_t cluster);

struct MemberList {
  std::uint64_t cluster = 0;
  raft::NodeId self;
  /// The known members, for their addresses. For an initial member, these are the initial members of the
  /// cluster.
  std::vector<kv::MemberInfo> members;
  /// Whether this is one of the initial members, and creates the state from `members`. Other members have no
  /// state until they receive a snapshot.
  bool is_initial_member = false;
  /// This member has already been started with another data directory. Without its data, it could vote twice
  /// in the same term, so it must be replaced (first_start.h). No other field is set.
  bool is_lost = false;
  /// Only in a response: whether the leader has confirmed, after the question, that the list is complete.
  bool is_current = true;
  std::vector<raft::NodeId> voters = {};  ///< only in a response: those of the committed configuration
  std::optional<Formats> formats = {};
};

/// Encodes the response to a MemberListClient (libraft/net/member_list.h): the cluster and its members.
std::string encode_member_list(std::uint64_t cluster, const std::vector<kv::MemberInfo>& members);
/// The request of a server that joins. It repeats it, with the same random `nonce`, until a response is
/// current.
std::string encode_join_request(std::uint64_t nonce);
/// Returns the nonce, or nothing for other requests.
std::optional<std::uint64_t> decode_join_request(std::string_view bytes);
std::string encode_join_response(const MemberList& list);
/// Decodes both kinds of responses. A plain list, with which older versions respond, counts as current.
/// Returns kCorruption for invalid data, and kMismatch for a newer format. `self` and `is_initial_member` are
/// not part of the encoding.
raft::Result<MemberList> decode_member_list(std::string_view bytes);

/// Asks several members for the list of members at the same time, so that one that is silent, or whose name
/// is slow to resolve, does not delay the others. Used by one thread.
class MemberListQuery {
 public:
  struct Response {
    std::string url;
    raft::Result<MemberList> list;
  };

  /// `config` must exist longer than this object.
  explicit MemberListQuery(const Config& config, std::string request = "")
      : config_(config), request_(std::move(request)) {}

  /// Asks those members that are not being asked already. Each request gets one response, at least an error.
  raft::Result<void> ask(const std::vector<std::string>& peer_urls,
                         std::chrono::milliseconds timeout = kRequestTimeout);
  /// Returns the next response, or nothing if none arrives within `limit`. Only after ask() has succeeded.
  std::optional<Response> next(std::chrono::milliseconds limit);
  /// Whether next() has returned all responses.
  [[nodiscard]] bool is_done() const { return asked_.empty(); }

 private:
  const Config& config_;
  const std::string request_;
  std::set<std::string> asked_;
  std::deque<Response> responses_;
  std::unique_ptr<raft::MemberListClient> client_;  // last, because its requests refer to this object
};

/// Returns the addresses of the other members in the settings.
std::vector<std::string> peer_urls_in_settings(const Config& config);

/// Whether a server at one of the `peer_urls` responds with a list that `fits`.
bool any_member_list(const Config& config, const std::vector<std::string>& peer_urls,
                     const std::function<bool(const MemberList&)>& fits,
                     std::chrono::milliseconds timeout = kRequestTimeout);

/// Returns the members of a new cluster according to the settings. The cluster has no ID yet.
MemberList initial_member_list(const Config& config);

/// Returns kMismatch if --token is for another member than `identity`, which owns the data directory.
raft::Result<void> check_join_token(const Config& config, const Identity& identity);

/// Returns which member this is, except at the first start of an initial member (first_start.h). If the data
/// directory is in use, it belongs to that member. Otherwise, the other members are asked for the member that
/// was added with this one's peer URLs, which takes up to a few seconds. While they have no leader, calls
/// `waiting` and waits, until `stop` is requested.
raft::Result<MemberList> find_member_list(const Config& config, const std::function<void()>& waiting,
                                          const std::stop_token& stop);

/// The messages with which an initial member founds the cluster at its first start, or learns that it has
/// been founded: the bodies of a request for the list of members and of the response (FORMAT.md).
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
