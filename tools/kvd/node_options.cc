#include "tools/kvd/node_options.h"

#include <algorithm>
#include <chrono>
#include <random>

#include "libkv/server/space/space_policy.h"
#include "tools/kvd/open_files.h"

namespace tools::kvd {
namespace {

using std::chrono::milliseconds;

/// A tick is a tenth of a heartbeat interval, so that it is unlikely that two followers start an election in
/// the same tick.
constexpr int kTicksPerHeartbeat = 10;

std::uint64_t random_seed() {
  std::random_device device;
  return (static_cast<std::uint64_t>(device()) << 32U) | device();
}

raft::ReplicaOptions replica_options(const Config& config, const MemberList& member_list) {
  raft::ReplicaOptions options;
  options.self = member_list.self;
  options.tick = std::max(milliseconds(1), config.heartbeat_interval / kTicksPerHeartbeat);
  const auto ticks = [&](milliseconds time) { return static_cast<std::uint32_t>(time / options.tick); };
  options.core.heartbeat_ticks = ticks(config.heartbeat_interval);
  options.core.election_ticks = ticks(config.election_timeout);
  options.core.election_jitter_ticks = std::max(1U, options.core.election_ticks / 2);
  options.core.pre_vote = config.options.is_on("pre-vote");
  options.core.lease_reads = config.options.is_on("lease-reads");
  options.core.election_priority = config.election_priority;
  options.held_ticks_max = ticks(milliseconds(5000));
  options.read_retry_ticks = ticks(milliseconds(500));
  options.seed = random_seed();
  options.compaction.entries = config.snapshot_count;
  options.compaction.keep_entries =
      static_cast<std::uint64_t>(config.options.number("snapshot-catchup-entries"));
  options.snapshots.transit_ticks = ticks(milliseconds(1000));
  options.snapshots.probe_ticks = ticks(milliseconds(500));
  options.snapshots.give_up_ticks = ticks(milliseconds(300000));
  return options;
}

}  // namespace

std::optional<raft::TlsOptions> peer_tls_of(const Config& config) {
  if (!config.uses_peer_tls) return std::nullopt;
  return config.peer_tls;
}

raft::Result<raft::PeerAddress> address_of(const kv::MemberInfo& member) {
  raft::PeerAddress address{.id = member.id, .endpoints = {}};
  for (const std::string& text : member.peer_urls) {
    ASSIGN_OR_RETURN(const Url url, parse_url(text));
    address.endpoints.push_back({url.host, url.port});
  }
  return address;
}

raft::Result<raft::AsioTransportOptions> transport_options(const Config& config,
                                                           const MemberList& member_list, raft::LogSink log) {
  raft::AsioTransportOptions options;
  options.self = member_list.self;
  options.cluster_id = member_list.cluster;
  for (const Url& url : config.listen_peer_urls) options.listen.push_back({url.host, url.port});
  for (const kv::MemberInfo& member : member_list.members) {
    if (member.id == member_list.self) continue;
    ASSIGN_OR_RETURN(auto peer, address_of(member));
    options.peers.push_back(std::move(peer));
  }
  options.limits.descriptors_max = descriptor_limits().peers;
  options.tls = peer_tls_of(config);
  options.verify_peer_hosts = config.verify_peer_hosts;
  options.random_seed = random_seed();
  options.log = std::move(log);
  return options;
}

kv::ReplicaServerOptions server_options(const Config& config, const MemberList& member_list,
                                        const kv::OwnPeerUrls& peer_urls) {
  kv::ReplicaServerOptions options;
  options.cluster_id = member_list.cluster;
  options.replica = replica_options(config, member_list);
  options.request_timeout = milliseconds(5000) + 2 * config.election_timeout;
  options.request_bytes_max = static_cast<std::size_t>(config.options.number("max-request-bytes"));
  options.strict_reconfig_check = config.options.is_on("strict-reconfig-check");
  options.replace_lost_members = config.options.is_on("replace-lost-members");
  options.quota_bytes = kv::quota_of(config.quota_bytes);
  options.auto_compaction = config.auto_compaction;
  options.watch_progress_interval = config.watch_progress_interval;
  options.auth.tokens.ttl = config.auth_token_ttl;
  options.auth.bcrypt_cost = config.bcrypt_cost;
  options.peer_urls = peer_urls;
  options.first_sequence =
      static_cast<std::uint64_t>(std::chrono::system_clock::now().time_since_epoch().count());
  return options;
}

raft::Error with_option_name(std::string_view option, raft::Error error) {
  if (error.code == raft::ErrorCode::kUnavailable)
    error.where = "--" + std::string(option) + ": " + error.where;
  return error;
}

}  // namespace tools::kvd
