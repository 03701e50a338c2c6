// Reports of a healthy cluster, which tests change.
#pragma once

#include <string>
#include <string_view>

#include "tools/kvctl/diagnosis/cluster_report.h"

namespace tools::kvctl::testing {

inline constexpr std::int64_t kNow = 1'800'000'000;  ///< in seconds since 1970

/// The page /metrics of a healthy member that has run for an hour.
inline std::string healthy_page() {
  return R"(# HELP etcd_server_has_leader Whether this member knows a leader: 1 or 0.
kvd_build_info{version="0.1.0"} 1
kvd_election_timeout_seconds 1
kvd_state_diverged 0
kvd_peer_lost_entries_total 0
kvd_disk_free_bytes 5e+10
kvd_disk_low_bytes 1.2e+09
kvd_disk_required_bytes 2e+08
kvd_certificate_expiry_timestamp_seconds{option="cert-file",file="/etc/kvd/server.crt"} 1900000000
kvd_certificate_renewal_timestamp_seconds{option="cert-file",file="/etc/kvd/server.crt"} 1899395200
kvd_client_connections 10
kvd_client_connections_max 1000
process_open_fds 50
process_max_fds 1024
process_start_time_seconds 1799996400
etcd_server_leader_changes_seen_total 2
etcd_mvcc_db_total_size_in_bytes 1e+06
etcd_server_quota_backend_bytes 2.147483648e+09
etcd_disk_wal_fsync_duration_seconds_bucket{le="0.128"} 1000
etcd_disk_wal_fsync_duration_seconds_bucket{le="0.256"} 1000
etcd_disk_wal_fsync_duration_seconds_bucket{le="+Inf"} 1000
etcd_disk_wal_fsync_duration_seconds_sum 2
etcd_disk_wal_fsync_duration_seconds_count 1000
)";
}

/// Replaces the value of a metric on a page, or adds it. `name` includes the labels.
inline std::string with_value(const std::string& page, const std::string& name, const std::string& value) {
  const auto at = ("\n" + page).find("\n" + name + " ");
  if (at == std::string::npos) return page + name + " " + value + "\n";
  return page.substr(0, at) + name + " " + value + page.substr(page.find('\n', at));
}

/// Returns a cluster with the members a, b, c, ..., of which a is the leader.
inline ClusterReport healthy_cluster(std::size_t count) {
  ClusterReport cluster;
  for (std::size_t i = 0; i < count; ++i) {
    MemberReport& member = cluster.members.emplace_back();
    const std::string host = "127.0.0." + std::to_string(i + 1);
    member.member.set_id(i + 1);
    member.member.set_name(std::string(1, static_cast<char>('a' + i)));
    member.member.add_peerurls("https://" + host + ":2380");
    member.member.add_clienturls("https://" + host + ":2379");
    member.endpoint = member.member.clienturls(0);
    auto& status = member.status.emplace();
    status.mutable_header()->set_member_id(i + 1);
    status.mutable_header()->set_revision(70);
    status.set_version("3.7.1");
    status.set_leader(1);
    status.set_raftindex(100);
    status.set_raftappliedindex(100);
    member.metrics = MetricValues(healthy_page());
    member.clock = ClockOffset{.min = -0.4, .max = 0.7};
  }
  return cluster;
}

}  // namespace tools::kvctl::testing
