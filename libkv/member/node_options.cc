#include "libkv/member/node_options.h"

#include <algorithm>
#include <chrono>
#include <limits>

#include "libkv/member/access.h"
#include "libkv/server/space/space_policy.h"

namespace kv::member {
namespace {

using std::chrono::milliseconds;

/// A tick is a tenth of a heartbeat interval, so that it is unlikely that two followers start an election in
/// the same tick.
constexpr int kTicksPerHeartbeat = 10;

/// A member that restarts within this time continues to receive a snapshot.
constexpr std::chrono::minutes kRestartMax{5};

/// A member with a slow disk acknowledges late, but needs the entries in time for its own clients. This is
/// half of what the queue to a peer holds; the limit in bytes stays.
constexpr std::size_t kInflightMessagesMax = 8192;

constexpr std::size_t kMonitoringFiles = 16;
constexpr std::size_t kPeerFilesMin = 32;
/// Enough for the maximum number of connections from other members, and for those to them.
constexpr std::size_t kPeerFilesMax = 512;
constexpr std::size_t kPeerShare = 16;

/// As in etcd.
milliseconds request_timeout(const Config& config) {
  return milliseconds(5000) + 2 * config.election_timeout;
}

raft::ReplicaOptions replica_options(const Config& config, const MemberList& member_list) {
  raft::ReplicaOptions options;
  options.self = member_list.self;
  options.tick = std::max(milliseconds(1), config.heartbeat_interval / kTicksPerHeartbeat);
  const auto ticks = [&](milliseconds time) { return static_cast<std::uint32_t>(time / options.tick); };
  options.core.heartbeat_ticks = ticks(config.heartbeat_interval);
  options.core.election_ticks = ticks(config.election_timeout);
  options.core.election_jitter_ticks = std::max(1U, options.core.election_ticks / 2);
  options.core.pre_vote = config.pre_vote;
  options.core.lease_reads = config.lease_reads;
  options.core.election_priority = config.election_priority;
  options.core.disk_stall_ticks = 2 * options.core.election_ticks;
  options.core.inflight_messages_max = kInflightMessagesMax;
  options.held_ticks_max = ticks(request_timeout(config));
  options.read_retry_ticks = options.core.election_ticks / 2;
  options.seed = config.environment.random();
  options.compaction.entries = config.snapshot_count;
  options.compaction.keep_entries = config.snapshot_catchup_entries;
  options.snapshots.transit_ticks = options.core.election_ticks;
  options.snapshots.probe_ticks = options.core.election_ticks / 2;
  options.snapshots.give_up_ticks = ticks(kRestartMax + request_timeout(config));
  return options;
}

}  // namespace

DescriptorLimits descriptor_limits(std::size_t open_files_max) {
  const std::size_t all =
      std::clamp<std::size_t>(open_files_max, kOpenFilesMin, std::numeric_limits<int>::max());
  const std::size_t peers = all - raft::disk_files_max(all);
  const std::size_t monitoring = peers - std::clamp(all / kPeerShare, kPeerFilesMin, kPeerFilesMax);
  const auto share = [&](std::size_t files) {
    return static_cast<int>(open_files_max < all ? files * open_files_max / all : files);
  };
  return {.clients = share(monitoring - kMonitoringFiles),
          .monitoring = share(monitoring),
          .peers = share(peers)};
}

kv::ReplicaServerOptions server_options(const Config& config, const MemberList& member_list,
                                        const raft::OwnPeerUrls& peer_urls) {
  kv::ReplicaServerOptions options;
  options.cluster_id = member_list.cluster;
  options.replica = replica_options(config, member_list);
  options.request_timeout = request_timeout(config);
  options.leases.gap_max = config.election_timeout;
  options.leases.retry_pause = 3 * config.election_timeout;
  options.request_bytes_max = config.max_request_bytes;
  options.strict_reconfig_check = config.strict_reconfig_check;
  options.replace_lost_members = config.replace_lost_members;
  options.members_publish_names = true;
  options.admission = admission_rules(config, member_list.cluster);
  options.has_open_peer_port = open_peer_url(config).has_value();
  options.quota_bytes = kv::quota_of(config.quota_bytes);
  options.auto_compaction = config.auto_compaction;
  options.watch_progress_interval = config.watch_progress_interval;
  options.auth.tokens.ttl = config.auth_token_ttl;
  options.auth.bcrypt_cost = config.bcrypt_cost;
  options.peer_urls = peer_urls;
  options.first_sequence =
      static_cast<std::uint64_t>(config.environment.wall_time().time_since_epoch().count());
  return options;
}

raft::Error with_option_name(std::string_view option, raft::Error error) {
  if (error.code == raft::ErrorCode::kUnavailable)
    error.where = "--" + std::string(option) + ": " + error.where;
  return error;
}

}  // namespace kv::member
