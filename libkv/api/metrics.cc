#include "libkv/api/metrics.h"

#include <map>
#include <mutex>
#include <optional>

#include "libkv/api/context.h"
#include "libkv/api/monitoring/call_counters.h"
#include "libkv/api/monitoring/metrics_page.h"
#include "libkv/auth/auth_table.h"
#include "libkv/machine/command_version.h"
#include "libkv/version/version.h"
#include "libraft/core/describe.h"

namespace kv::api {
namespace {

/// The threshold of etcd_server_slow_apply_total: etcd's default.
constexpr std::chrono::milliseconds kSlowApply{100};

void add_calls(MetricsPage& page, const MethodCounters& method) {
  const MetricsPage::Labels labels = {{"grpc_method", method.method()},
                                      {"grpc_service", method.service()},
                                      {"grpc_type", std::string(method.type())}};
  page.counter("grpc_server_started_total", "Number of gRPC calls started on the server.",
               method.calls_started.load(), labels);
  page.counter("grpc_server_msg_received_total", "Number of gRPC messages received from clients.",
               method.messages_received.load(), labels);
  page.counter("grpc_server_msg_sent_total", "Number of gRPC messages sent to clients.",
               method.messages_sent.load(), labels);
  for (std::size_t i = 0; i < MethodCounters::kCodes; ++i) {
    const auto code = static_cast<rpc::Code>(i);
    auto with_code = labels;
    with_code.emplace(with_code.begin(), "grpc_code", name(code));
    page.counter("grpc_server_handled_total", "Number of gRPC calls completed, by status code.",
                 method.calls_handled(code), std::move(with_code));
  }
  page.histogram("grpc_server_handling_seconds", "Duration of gRPC calls, in seconds.", method.took(),
                 labels);
}

void add_requests(MetricsPage& page, const MethodCounters& method, bool success) {
  const LatencyHistogram& took = method.requests(success);
  const std::string outcome = success ? "true" : "false";
  // As in etcd, a series begins with its first request.
  const bool has_begun = took.read().sample_count != 0;
  if (has_begun && !method.request_type().empty()) {
    page.histogram("etcd_server_request_duration_seconds", "Duration of requests, in seconds.", took,
                   {{"success", outcome}, {"type", method.request_type()}});
  }
  // etcd measures only the reading, whereas this includes the wait for the leader.
  if ((has_begun || success) && method.request_type() == "Range") {
    page.histogram("etcd_server_range_duration_seconds", "Duration of calls of Range, in seconds.", took,
                   {{"success", outcome}});
  }
}

void add_maintenance(MetricsPage& page, const MethodCounters& method) {
  const std::string& name = method.method();
  const LatencyHistogram& took = method.requests(true);
  if (name == "Hash") {
    page.histogram("etcd_mvcc_hash_duration_seconds", "Duration of calls of Hash, in seconds.", took);
  } else if (name == "HashKV") {
    page.histogram("etcd_mvcc_hash_rev_duration_seconds", "Duration of calls of HashKV, in seconds.", took);
  } else if (name == "Snapshot" && method.service() == "etcdserverpb.Maintenance") {
    page.histogram("etcd_disk_backend_snapshot_duration_seconds",
                   "Duration of sending a snapshot to a client, in seconds.", took);
  } else if (name == "MemberPromote") {
    page.counter("etcd_server_learner_promote_successes",
                 "Number of learners that clients promoted through this member.",
                 method.calls_handled(rpc::Code::kOk));
  }
}

void add_connections(MetricsPage& page, const CallCounters& calls, std::size_t connections_max) {
  page.counter("etcd_network_client_grpc_received_bytes_total", "Number of bytes received from gRPC clients.",
               calls.bytes_received.load());
  page.counter("etcd_network_client_grpc_sent_bytes_total", "Number of bytes sent to gRPC clients.",
               calls.bytes_sent.load());
  page.gauge("kvd_client_connections", "Number of open connections of clients.", calls.connections_open());
  page.gauge("kvd_client_connections_max", "Maximum number of connections of clients.", connections_max);
  page.counter("kvd_client_connections_refused_total",
               "Number of connections of clients that were closed because there were too many.",
               calls.connections(rpc::ConnectionEvent::kRefused));
  page.counter(
      "kvd_client_connections_refused_by_address_total",
      "Number of connections of clients that were closed because too many came from the same address.",
      calls.connections(rpc::ConnectionEvent::kAddressRefused));
  for (const auto& [limit, count] : calls.limits_reached()) {
    page.counter("kvd_client_limits_reached_total",
                 "Number of calls and connections of clients that were ended because of a limit.", count,
                 {{"limit", limit}});
  }
}

void add_raft(MetricsPage& page, const ServerStatus& status) {
  const bool leads = status.leader == status.member;
  page.gauge("etcd_server_has_leader", "Whether this member knows a leader: 1 or 0.",
             status.leader.has_value());
  page.gauge("etcd_server_is_leader", "Whether this member is the leader: 1 or 0.", leads);
  page.gauge("etcd_server_is_learner", "Whether this member is a learner: 1 or 0.", status.learner);
  page.gauge("kvd_command_version",
             "Version of the replicated commands that the cluster uses; all members support it.",
             status.command_version);
  page.gauge("kvd_command_version_supported",
             "Newest version of the replicated commands that this member supports.", kSupportedVersion);
  page.gauge("kvd_log_copied",
             "Whether this member's files were copied, and it has not caught up with a leader since: 1 or 0.",
             status.is_copy);
  page.gauge("kvd_log_reverted",
             "Whether a peer has proven that these files are an old copy, and this member has not caught up "
             "since: 1 or 0.",
             status.is_reverted);
  page.gauge("kvd_state_diverged",
             "Whether this member's state has diverged from that of a majority: 1 or 0.", status.diverged);
  page.gauge("kvd_state_verified_index",
             "Index of the last log entry after which this member's state matched that of a majority.",
             status.agreed_index.value());
  page.counter(
      "kvd_peer_lost_entries_total",
      "Number of times that another member's disk had lost log entries that it had acknowledged to this "
      "member as leader.",
      status.peer_losses);
  page.counter("etcd_server_leader_changes_seen_total", "Number of leader changes seen.",
               status.leader_changes);
  page.counter(
      "etcd_server_heartbeat_send_failures_total",
      "Number of heartbeats that this member sent too late as leader, because its disk or CPU was busy.",
      status.heartbeats_late);
  page.gauge("etcd_server_proposals_committed_total", "Index of the last committed entry.",
             status.commit.value());
  page.gauge("etcd_server_proposals_applied_total", "Index of the last applied entry.",
             status.applied.value());
  page.gauge("etcd_server_proposals_pending", "Number of proposals that wait to be committed and applied.",
             status.proposals_pending);
  page.counter("etcd_server_proposals_failed_total", "Number of proposals that failed or timed out.",
               status.proposals_failed);
  page.counter("kvd_proposals_repeated_total",
               "Number of writes that were proposed again because they were lost when the leader changed.",
               status.proposals_repeated);
  for (const std::string_view name :
       {"etcd_server_slow_read_indexes_total", "etcd_server_read_indexes_failed_total"}) {
    page.counter(name, "Number of linearizable reads that a majority did not confirm in time.",
                 status.reads_failed);
  }
}

void add_conditions(MetricsPage& page, const ServerHealth& server, const ServerStatus& status) {
  const auto add = [&page](const auto& labels, std::chrono::duration<double> delay) {
    page.gauge("kvd_condition_seconds",
               "For each part that is slow or broken at present: its delay, or how long this has lasted, in "
               "seconds.",
               delay.count(), MetricsPage::Labels(labels.begin(), labels.end()));
  };
  for (const Condition& condition : server.conditions()) add(condition.labels(), condition.delay);
  if (const auto outage = server.serving_outage()) add(outage->labels(), outage->lasted);
  page.gauge("kvd_peer_port_open",
             "Whether clients need a login or a certificate, but an unconfirmed upgrade keeps this member "
             "from checking the keys of its peers: 1 or 0.",
             status.is_peer_port_open);
  for (const raft::NodeId peer : status.not_admitted) {
    page.gauge("kvd_peer_not_admitted",
               "1 for each member in whose place a server with an unknown key waits for an administrator.", 1,
               {{"peer", raft::describe(peer)}});
  }
  page.counter("kvd_conditions_total", "Number of times that a part has become slow or broken.",
               status.conditions_begun);
}

/// etcd renamed these counters in version 3.4. Both names are served.
void add_operation(MetricsPage& page, const std::string& what, std::string_view help, std::uint64_t count) {
  page.counter("etcd_mvcc_" + what + "_total", help, count);
  page.counter("etcd_debugging_mvcc_" + what + "_total", help, count);
}

/// Counts successful calls of Range and RangeStream. Ranges in transactions are not included.
std::uint64_t ranges_read(const CallCounters& calls) {
  std::uint64_t ranges = 0;
  for (const auto& method : calls.methods()) {
    if (method->service() == "etcdserverpb.KV" && method->method().starts_with("Range"))
      ranges += method->calls_handled(rpc::Code::kOk);
  }
  return ranges;
}

void add_operations(MetricsPage& page, const ReadView& view, const CallCounters& calls) {
  const WriteCounts& writes = view.write_counts();
  add_operation(page, "put", "Number of puts applied, including those in transactions.", writes.puts);
  add_operation(page, "delete", "Number of deletes applied, including those in transactions.",
                writes.deletes);
  add_operation(page, "txn", "Number of transactions applied with more than one write.", writes.txns);
  add_operation(page, "range", "Number of ranges read, excluding those in transactions.", ranges_read(calls));
  page.gauge("etcd_debugging_mvcc_total_put_size_in_bytes",
             "Total size of the keys and values put, in bytes.", writes.put_bytes);
  page.counter("etcd_debugging_mvcc_db_compaction_keys_total",
               "Number of key versions deleted by compaction.", writes.compacted);
}

void add_store(MetricsPage& page, const KvServer& server, std::int64_t quota_bytes) {
  page.gauge("etcd_server_quota_backend_bytes", "Size limit of the database, in bytes.", quota_bytes);
  for (const std::string_view name :
       {"etcd_mvcc_db_total_size_in_bytes", "etcd_debugging_mvcc_db_total_size_in_bytes"}) {
    page.gauge(name, "Size of the database on disk, in bytes.", server.bytes_on_disk());
  }
  page.gauge("etcd_mvcc_db_total_size_in_use_in_bytes",
             "Approximate size of the live data in the database, in bytes.", server.bytes_in_use());
  const ReadView view = server.local_view();
  page.gauge("etcd_debugging_mvcc_current_revision", "Current revision of the store.", view.revision());
  page.gauge("etcd_debugging_mvcc_compact_revision",
             "Last compacted revision; -1 if there was no compaction.", view.compacted_revision());
  page.gauge("etcd_debugging_mvcc_keys_total", "Number of keys.", view.keys());
}

void add_watches(MetricsPage& page, const WatchCounts& counts) {
  page.gauge("etcd_debugging_mvcc_watch_stream_total", "Number of open watch streams.", counts.streams);
  page.gauge("etcd_debugging_mvcc_watcher_total", "Number of watchers.", counts.watches);
  page.gauge("etcd_debugging_mvcc_slow_watcher_total",
             "Number of watchers that are behind, because they read old revisions or their clients are slow.",
             counts.behind);
  page.counter("etcd_debugging_mvcc_events_total", "Number of events sent to watchers.", counts.events);
  page.counter("kvd_watch_events_encoded_total",
               "Number of events encoded for watchers; an event is encoded once for all of its watchers.",
               counts.encoded);
  page.gauge("etcd_debugging_mvcc_pending_events_total",
             "Number of events that are applied, but not yet sent to watchers.", counts.pending);
}

void add_leases(MetricsPage& page, const LeaseCounts& counts) {
  page.counter("etcd_debugging_lease_granted_total", "Number of leases granted.", counts.granted);
  page.counter("etcd_debugging_lease_revoked_total", "Number of leases revoked or expired.", counts.revoked);
  page.counter("etcd_debugging_lease_renewed_total",
               "Number of lease renewals handled by this member as leader.", counts.renewed);
  page.counter("etcd_debugging_server_lease_expired_total",
               "Number of leases that expired while this member was the leader.", counts.expired);
  page.counter("etcd_server_lease_expired_total",
               "Number of leases that expired while this member was the leader.", counts.expired);
}

void add_auth(MetricsPage& page, const KvServer& server) {
  const AuthCounts counts = server.auth_counts();
  page.gauge("etcd_debugging_auth_revision", "Current revision of the users and roles.",
             server.auth()->revision());
  page.gauge("kvd_auth_enabled", "Whether authentication is enabled: 1 or 0.", server.auth_enabled());
  page.gauge("kvd_auth_tokens", "Number of valid authentication tokens on this member.", counts.tokens);
  page.counter("kvd_auth_failures_total",
               "Number of failed authentications: unknown users, wrong passwords and invalid tokens.",
               counts.failures);
}

void add_versions(MetricsPage& page, const ServerStatus& status, const ApiOptions& options) {
  page.gauge("kvd_build_info", "Version of kvd that this member runs.", 1,
             {{"version", options.version}, {"commit", build_commit()}});
  page.gauge("kvd_election_timeout_seconds",
             "Time without a heartbeat after which this member starts an election, in seconds.",
             std::chrono::duration<double>(options.election_timeout).count());
  page.gauge("etcd_server_version", "Version of etcd whose API this member implements.", 1,
             {{"server_version", std::string(kEtcdVersion)}});
  page.gauge("etcd_cluster_version", "Version of the etcd API that all members support.", 1,
             {{"cluster_version", std::string(kClusterVersion.substr(0, kClusterVersion.rfind('.')))}});
  page.gauge("etcd_server_id", "ID of this member.", 1, {{"server_id", raft::describe(status.member)}});
}

void add_peers(MetricsPage& page, const std::string& self, const std::vector<PeerMetrics>& peers) {
  const auto add_known = [&](const std::string& member) {
    page.gauge("etcd_network_known_peers", "Members of the cluster, including this one: 1 for each.", 1,
               {{"Local", self}, {"Remote", member}});
  };
  add_known(self);
  for (const PeerMetrics& peer : peers) {
    add_known(peer.peer);
    page.gauge("etcd_network_active_peers", "Whether this member is connected to the peer: 1 or 0.",
               peer.connected, {{"Local", self}, {"Remote", peer.peer}});
    page.counter("etcd_network_peer_sent_bytes_total", "Number of bytes sent to the peer.", peer.bytes_sent,
                 {{"To", peer.peer}});
    page.counter("etcd_network_peer_sent_failures_total", "Number of messages to the peer that were dropped.",
                 peer.send_failures, {{"To", peer.peer}});
    page.counter("etcd_network_peer_received_bytes_total", "Number of bytes received from the peer.",
                 peer.bytes_received, {{"From", peer.peer}});
  }
}

class PrometheusMetrics final : public Metrics {
 public:
  rpc::ServerObserver observer() override { return calls_.observer(); }
  void count_client(std::string_view api_version) override { clients_.count(api_version); }
  void count_stream_client(std::string_view api_version) override { stream_clients_.count(api_version); }
  void count_health(bool healthy) override {
    (healthy ? health_successes_ : health_failures_).fetch_add(1, std::memory_order_relaxed);
  }

  void count_check(const std::string& page, const std::string& check, bool passed) override {
    std::lock_guard lock(mutex_);
    CheckResults& results = checks_[{page, check}];
    ++(passed ? results.passed : results.failed);
    results.last_passed = passed;
  }

  void observe(Timed what, std::chrono::nanoseconds took) override {
    switch (what) {
      case Timed::kLogSync:
        commit_.observe(took);
        return log_sync_.observe(took);
      case Timed::kApply:
        if (took > kSlowApply) slow_applies_.fetch_add(1, std::memory_order_relaxed);
        return apply_.observe(took);
      case Timed::kStateSync:
        commit_.observe(took);
        return state_sync_.observe(took);
      case Timed::kDefragment:
        return defragment_.observe(took);
    }
  }

  void observe_round_trip(const std::string& peer, std::chrono::nanoseconds took) override {
    std::lock_guard lock(mutex_);
    round_trips_.try_emplace(peer, LatencyHistogram::doubling(0.0001, 16)).first->second.observe(took);
  }

  void set_certificates(std::vector<CertificateMetrics> certificates) override {
    std::lock_guard lock(mutex_);
    certificates_ = std::move(certificates);
    // The options do not change, so a file is only left out if it can no longer be read.
    for (auto& [file, is_readable] : readable_files_) is_readable = false;
    for (const CertificateMetrics& one : certificates_) readable_files_[{one.option, one.file}] = true;
  }

  void set_migration_postponed(bool is_postponed) override { migration_postponed_ = is_postponed; }

  void set_disk_space(const raft::DiskSpace& space) override {
    std::lock_guard lock(mutex_);
    disk_space_ = space;
  }

  void set_backups(const BackupMetrics& backups) override {
    std::lock_guard lock(mutex_);
    backups_ = backups;
  }

  void set_backup_service(std::chrono::milliseconds max_loss,
                          const std::vector<BackupStepMetrics>& steps) override {
    std::lock_guard lock(mutex_);
    backup_max_loss_ = max_loss;
    backup_steps_ = steps;
  }

  void set_repairs(const RepairMetrics& repairs) override {
    const std::lock_guard lock(mutex_);
    repairs_ = repairs;
  }
  void count_snapshot(const std::string& peer, bool has_succeeded) override {
    const std::lock_guard lock(mutex_);
    ++(has_succeeded ? snapshots_[peer].passed : snapshots_[peer].failed);
  }

  std::string page(KvServer& server, const std::vector<PeerMetrics>& peers,
                   const ApiOptions& options) override {
    const ServerStatus status = server.status();
    MetricsPage page;
    add_raft(page, status);
    add_conditions(page, server, status);
    add_store(page, server, options.quota_bytes);
    add_operations(page, server.local_view(), calls_);
    add_watches(page, server.watches().counts());
    add_leases(page, server.lease_counts());
    add_auth(page, server);
    add_disk(page);
    add_peers(page, raft::describe(status.member), peers);
    for (const auto& method : calls_.methods()) {
      add_calls(page, *method);
      for (const bool success : {false, true}) add_requests(page, *method, success);
      add_maintenance(page, *method);
    }
    add_connections(page, calls_, options.connections_max);
    add_clients(page);
    add_versions(page, status, options);
    page.gauge("kvd_migration_postponed",
               "Whether the data directory still has the flat layout, with the data beside the folder "
               "member: 1 or 0.",
               migration_postponed_.load());
    add_process(page);
    const std::lock_guard lock(mutex_);
    add_disk_space(page);
    add_backups(page);
    add_repairs(page);
    add_round_trips(page);
    add_certificates(page);
    add_checks(page);
    return page.text();
  }

 private:
  void add_disk(MetricsPage& page) const {
    page.histogram("etcd_disk_wal_fsync_duration_seconds",
                   "Duration of writes with fsync to the Raft log, in seconds.", log_sync_);
    // The database is synced too seldom for an alert. In between, the log makes its changes durable.
    page.histogram("etcd_disk_backend_commit_duration_seconds",
                   "Duration of syncs of the Raft log and of the database, in seconds.", commit_);
    // etcd has a series for each kind of operation. kvd applies operations in batches, and measures whole
    // batches.
    page.histogram("etcd_server_apply_duration_seconds",
                   "Duration of applying a batch of committed entries, in seconds.", apply_,
                   {{"op", "Batch"}, {"success", "true"}, {"version", "v3"}});
    page.counter("etcd_server_slow_apply_total",
                 "Number of batches of entries that took more than 100 ms to apply.",
                 slow_applies_.load(std::memory_order_relaxed));
    page.histogram("etcd_debugging_snap_save_total_duration_seconds",
                   "Duration of writing the state to disk before the log is compacted, in seconds.",
                   state_sync_);
    page.histogram("etcd_disk_backend_defrag_duration_seconds",
                   "Duration of defragmentations of the database, in seconds.", defragment_);
  }

  void add_clients(MetricsPage& page) const {
    for (const auto& [type, clients] :
         {std::pair("unary", &clients_), std::pair("stream", &stream_clients_)}) {
      for (const auto& [version, requests] : clients->read()) {
        page.counter("etcd_server_client_requests_total",
                     "Number of requests, by the API version that the client reports.", requests,
                     {{"client_api_version", version}, {"type", type}});
      }
    }
    page.counter("etcd_server_health_success", "Number of successful health checks with /health.",
                 health_successes_.load());
    page.counter("etcd_server_health_failures", "Number of failed health checks with /health.",
                 health_failures_.load());
  }

  // The following functions require the lock.

  void add_disk_space(MetricsPage& page) const {
    if (!disk_space_) return;
    page.gauge("kvd_disk_free_bytes",
               "Free space on the disk of the data or that of the log, whichever is fuller, in bytes.",
               disk_space_->free);
    page.gauge("kvd_disk_low_bytes", "Free space below which this member warns that the disk will be full.",
               disk_space_->low);
    page.gauge("kvd_disk_required_bytes",
               "Free space below which clients cannot add data, in bytes; a majority must have more.",
               disk_space_->required);
    if (!disk_space_->free_inodes) return;
    page.gauge("kvd_disk_free_inodes",
               "Free inodes on the disk of the data or that of the log, whichever has fewer.",
               *disk_space_->free_inodes);
  }

  void add_backups(MetricsPage& page) const {
    for (const auto& [place, time] :
         {std::pair("archive", backups_.archive), std::pair("remote", backups_.remote)}) {
      if (!time) continue;
      page.gauge("kvd_backup_complete_timestamp_seconds",
                 "Time up to which all writes can be restored, in seconds since 1970-01-01 00:00 UTC.",
                 static_cast<double>(*time) / 1000, {{"place", place}});
    }
    if (backups_.archive) {
      page.gauge("kvd_backup_max_loss_seconds", "How far the backups may be behind, in seconds.",
                 std::chrono::duration<double>(backup_max_loss_).count());
    }
    for (const BackupStepMetrics& one : backup_steps_) {
      page.gauge("kvd_backup_step_state", "1 for the current state of a step of the backup service.", 1,
                 {{"step", one.step}, {"state", one.state}});
    }
    for (const BackupStepMetrics& one : backup_steps_) {
      page.gauge(
          "kvd_backup_step_success_timestamp_seconds",
          "Time at which a step of the backup service last succeeded, in seconds since 1970-01-01 00:00 UTC.",
          static_cast<double>(one.succeeded) / 1000, {{"step", one.step}});
    }
  }

  void add_repairs(MetricsPage& page) const {
    page.counter("kvd_repairs_total",
                 "Number of repairs of damaged data that have begun in this data directory.", repairs_.count);
    page.gauge(
        "kvd_last_repair_timestamp_seconds",
        "Time at which the last repair began, in seconds since 1970-01-01 00:00 UTC; 0 if there was none.",
        repairs_.last_began);
    page.gauge("kvd_repair_in_progress", "Whether a repair has begun and is not complete: 1 or 0.",
               repairs_.is_under_way);
    page.gauge("kvd_damaged_files_bytes",
               "Size of the damaged files that are kept until the repair is complete.",
               repairs_.damaged_bytes);
    page.gauge("kvd_incomplete_snapshot_bytes",
               "Size of the part of a snapshot that this member has received.", repairs_.snapshot_bytes);
    for (const auto& [peer, results] : snapshots_) {
      page.counter("etcd_network_snapshot_send_success", "Number of snapshots that the peer has installed.",
                   results.passed, {{"To", peer}});
    }
    for (const auto& [peer, results] : snapshots_) {
      page.counter("etcd_network_snapshot_send_failures",
                   "Number of transfers of a snapshot to the peer that have failed.", results.failed,
                   {{"To", peer}});
    }
  }

  void add_round_trips(MetricsPage& page) const {
    for (const auto& [peer, latency] : round_trips_) {
      page.histogram("etcd_network_peer_round_trip_time_seconds", "Round-trip time to the peer, in seconds.",
                     latency, {{"To", peer}});
    }
  }

  void add_certificates(MetricsPage& page) const {
    for (const CertificateMetrics& certificate : certificates_) {
      const MetricsPage::Labels labels = {{"option", certificate.option}, {"file", certificate.file}};
      page.gauge("kvd_certificate_expiry_timestamp_seconds",
                 "Time at which the certificates in a file expire, in seconds since 1970-01-01 00:00 UTC.",
                 certificate.expires, labels);
      page.gauge("kvd_certificate_renewal_timestamp_seconds",
                 "Time from which the certificates in a file should be renewed, in seconds since 1970-01-01 "
                 "00:00 UTC.",
                 certificate.renewal, labels);
    }
    for (const auto& [file, is_readable] : readable_files_) {
      page.gauge("kvd_certificate_file_readable",
                 "Whether the certificates or revocation lists in a file can still be read: 1 or 0.",
                 is_readable, {{"option", file.first}, {"file", file.second}});
    }
  }

  void add_checks(MetricsPage& page) const {
    for (const auto& [check, results] : checks_) {
      page.gauge("etcd_server_healthcheck",
                 "Whether a check of /livez or /readyz passed the last time: 1 or 0.", results.last_passed,
                 {{"name", check.second}, {"type", check.first}});
      for (const bool passed : {false, true}) {
        page.counter(
            "etcd_server_healthchecks_total", "Number of checks of /livez and /readyz, by result.",
            passed ? results.passed : results.failed,
            {{"name", check.second}, {"status", passed ? "success" : "error"}, {"type", check.first}});
      }
    }
  }

  struct CheckResults {
    std::uint64_t passed = 0;
    std::uint64_t failed = 0;
    bool last_passed = false;
  };

  CallCounters calls_;
  ClientVersions clients_;
  ClientVersions stream_clients_;
  std::atomic<std::uint64_t> health_successes_ = 0;
  std::atomic<std::uint64_t> health_failures_ = 0;
  std::atomic<std::uint64_t> slow_applies_ = 0;
  std::atomic<bool> migration_postponed_ = false;
  LatencyHistogram log_sync_{LatencyHistogram::doubling(0.001, 14)};
  LatencyHistogram commit_{LatencyHistogram::doubling(0.001, 14)};
  LatencyHistogram apply_{LatencyHistogram::doubling(
      0.0001, 20)};  // the same durations as commit_, with the buckets of another metric
  LatencyHistogram state_sync_{LatencyHistogram::doubling(0.001, 14)};
  LatencyHistogram defragment_{LatencyHistogram::doubling(0.1, 13)};
  std::mutex mutex_;                                                    // guards the following members
  std::map<std::pair<std::string, std::string>, CheckResults> checks_;  // by page and check
  std::map<std::string, LatencyHistogram> round_trips_;                 // by peer
  std::optional<raft::DiskSpace> disk_space_;
  RepairMetrics repairs_;
  std::map<std::string, CheckResults> snapshots_;  // by peer
  BackupMetrics backups_;
  std::chrono::milliseconds backup_max_loss_ = std::chrono::minutes(1);
  std::vector<BackupStepMetrics> backup_steps_;
  std::vector<CertificateMetrics> certificates_;
  std::map<std::pair<std::string, std::string>, bool> readable_files_;  // by option and path
};

}  // namespace

std::unique_ptr<Metrics> Metrics::create() {
  return std::make_unique<PrometheusMetrics>();
}

}  // namespace kv::api
