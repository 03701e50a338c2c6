"""etcd's page "Monitoring etcd", and its task "How to check Cluster status"."""

from runbooks.machines import eventually, require

DASHBOARD = """etcd_disk_backend_commit_duration_seconds_bucket etcd_disk_wal_fsync_duration_seconds_bucket
    etcd_mvcc_db_total_size_in_bytes etcd_mvcc_db_total_size_in_use_in_bytes etcd_network_client_grpc_received_bytes_total
    etcd_network_client_grpc_sent_bytes_total etcd_network_peer_received_bytes_total etcd_network_peer_sent_bytes_total
    etcd_server_has_leader etcd_server_leader_changes_seen_total etcd_server_proposals_applied_total
    etcd_server_proposals_committed_total etcd_server_proposals_failed_total etcd_server_proposals_pending
    grpc_server_handled_total grpc_server_started_total process_resident_memory_bytes""".split()


def metrics_and_probes(lab):
    """The metrics of etcd's dashboard exist, and the probes tell a lost quorum from a dead process."""
    _, *others = lab.cluster(listen_metrics_urls="http://0.0.0.0:2381")
    page = "curl -sS --fail-with-body 10.0.0.1:2381"
    missing = set(DASHBOARD) - set(lab.run(f"{page}/metrics | grep -Eo '^[a-z_]+' | uniq").split())
    require(not missing, f"these metrics are missing: {missing}")
    lab.run(f"{page}/health", '"health":"true"')
    for check in ("data_corruption", "serializable_read", "linearizable_read"):
        lab.run(f"{page}/readyz?verbose", rf"\[\+\]{check} ok")
    for one in others:
        one.kill()
    lab.until(f"{page}/metrics | grep ^etcd_server_has_leader", " 0$")
    eventually(lab.fails, f"{page}/readyz", r"\[-\]linearizable_read")
    lab.fails(f"{page}/health", '"health":"false"')
    lab.run(f"{page}/livez; {page}/readyz?exclude=linearizable_read; {page}/health?serializable=true")


def probe_by_read(lab):
    """Check a member by reading a key that does not exist."""
    (one,) = lab.cluster(1)
    probe = "get none" if lab.attempt("get a missing key", lab.run, "etcdctl get none") else "get none --allow-missing"
    lab.run(one.ctl(probe), "^$")
    one.stop()
    lab.fails(one.ctl(probe, seconds=2))


def status(lab):
    """Scripts find the leader and the members in the output of etcdctl."""
    leader, *_ = lab.leader_first(lab.cluster())
    lab.run("etcdctl endpoint status --cluster | awk -F ', ' '$9 == \"true\" {print $1}'", f"^{leader.client_url}$")
    lab.run("etcdctl endpoint status -w table", r"DB SIZE.*IS LEADER.*RAFT TERM")
    lab.run("etcdctl endpoint health --cluster -w json | jq -c 'map(.health)'", r"^\[true,true,true\]$")
    lab.run("etcdctl member list -wtable | grep -c started", "^3$")
    lab.run("etcdctl member list -w fields | grep -c PeerURL", "^3$")
    lab.run("etcdctl get app/1 -w protobuf", "\n\x05app/1")


def profiling(lab):
    """Start with the options for debugging and tracing, and ask for a profile."""
    lab.cluster(1, log_level="debug", enable_pprof="true", enable_distributed_tracing="true")
    lab.attempt("/debug/pprof", lab.run, "curl -sS --fail-with-body 10.0.0.1:2379/debug/pprof/heap 2>&1")
