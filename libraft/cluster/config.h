// What a member needs to find its place in a cluster: its settings, its data directory, and the few things
// that only the program knows. Node and kvd each fill this in.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/base/url.h"
#include "libraft/core/membership.h"
#include "libraft/directory/member_directory.h"
#include "libraft/export.h"
#include "libraft/net/asio_transport.h"
#include "libraft/net/member_list.h"

namespace raft {

/// How the program writes a member in messages: as a key and a value.
struct MemberCodec {
  std::function<std::pair<std::string, std::string>(const MemberInfo&)> encode;
  std::function<Result<MemberInfo>(std::string_view key, std::string_view value)> decode;
};

/// The parts of messages that depend on the program.
struct Wording {
  // The names of its settings.
  std::string initial_cluster;
  std::string token;
  std::string bootstrap_expect;
  std::string join_token;
  std::string join_peers;
  std::string listen_urls;
  std::string own_place_setting;
  /// What identifies this member, after "a member with".
  std::string own_place;
  // What the operator has to do.
  std::string to_add;
  std::string to_add_with_token;
  /// If these two are commands: the option that restricts them to one cluster, up to the ID.
  std::string cluster_option;
  std::string after_removal;
  std::string after_lost_history;
  std::string after_lost_voter;  ///< for which a reverted member waits
  // For a cluster that takes over the data of another system (ImportedLog).
  std::string import_source;
  std::string to_import;
  std::string after_earlier_import;
};

struct ClusterConfig {
  // The machine. The simulator replaces all of it.
  std::function<std::chrono::steady_clock::time_point()> now;
  std::function<void(std::chrono::milliseconds)> sleep;
  std::function<std::uint64_t()> random;
  std::function<std::chrono::system_clock::time_point()> wall_time = std::chrono::system_clock::now;
  std::function<Result<std::unique_ptr<PeerTransport>>(AsioTransportOptions)> transport;
  std::function<decltype(MemberListClient::create)> member_list_client;
  std::shared_ptr<const MemberDirectory> directory;  ///< shared by the copies of this struct

  std::string name;
  std::string data_dir;  ///< for messages
  std::vector<Url> listen_peer_urls;
  std::vector<Url> own_urls;  ///< at which the others reach this member
  std::optional<TlsOptions> tls;
  bool verify_peer_hosts = true;
  TransportLimits limits;
  std::chrono::milliseconds election_timeout{1000};
  bool lease_reads = false;

  /// The names and peer URLs of the initial members, including this one.
  std::map<std::string, std::vector<std::string>> initial_cluster;
  std::map<std::string, NodeId> initial_ids;  ///< by the same names
  /// Only members that agree on these two bootstrap a cluster together. The second is a list with commas.
  std::string token;
  std::string initial_cluster_text;
  /// How many initial members are enough for that. 0: all are needed.
  std::size_t bootstrap_expect = 0;
  /// With that, the other initial members get this time to start, so that they do not have to join later.
  std::chrono::milliseconds wait_for_all{3000};
  /// If not empty: why this member must not help to create a cluster, and what to do. It then waits for one
  /// that exists.
  std::string objection_to_bootstrap;
  /// Whether a member that bootstraps alone on localhost gives former peers on this machine time to connect.
  bool awaits_local_peers = false;
  /// If not empty, a cluster is another one unless one of these IDs is or was that of a member, or it reports
  /// the same token.
  std::vector<NodeId> expected_ids;

  bool joins = false;                  ///< this member is added to a running cluster
  bool waits_until_added = false;      ///< otherwise it fails if that has not happened, or nobody responds
  std::optional<Identity> join_token;  ///< says which member of which cluster it is
  std::vector<std::string> join_peers;
  bool has_lost_data = false;  ///< it is known to have run with other data
  bool replace_lost_members = true;
  /// Whether the member has a key pair (admission.h), which it draws from `random`.
  bool has_key = false;

  /// Whether a member of the cluster has the place of this server, whatever its ID.
  std::function<bool(const MemberInfo&)> is_own;
  /// Returns the peer URLs at which this server reaches a member.
  std::function<std::vector<std::string>(const MemberInfo&)> urls_of = &MemberInfo::peer_urls;
  MemberCodec codec;
  Wording wording;
};

/// Returns a time limit for responses of other members. `usual` suits an election timeout of up to 1 s, and
/// grows with a longer one, as the limits of the transport do.
inline std::chrono::milliseconds scaled(const ClusterConfig& config, std::chrono::milliseconds usual) {
  return std::max(usual, usual * config.election_timeout.count() / 1000);
}

/// The time limit for a request to another server. Each one opens a connection, so it gets as long as the
/// transport allows for that.
inline std::chrono::milliseconds request_timeout(const ClusterConfig& config) {
  return scaled(config, config.limits.connect_timeout);
}

}  // namespace raft
