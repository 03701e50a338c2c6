"""Intended differences between kvd and etcd, each with its reason. All other differences are faults."""

import re

import testenv
from transcript import Allowed

VERSIONS = rf"({re.escape(testenv.etcd_version())}|3\.7\.1)"
VERSION = "etcd says who it is; kvd says which API it speaks, 3.7"
NO_HEADER = "3.4 leaves the header out of Alarm's answer; 3.5 has it, as every answer"

ETCDCTL = [
    Allowed("^etcdctl endpoint status", "stdout", VERSIONS, "VERSION", VERSION),
    Allowed("^etcdctl alarm list -w json", "stdout", r'^\{("header":\{[^}]*\})?\}', "{HEADER?}", NO_HEADER, etcd=("3.4",)),
]

MEMBERS = [
    Allowed(
        "^etcdctl member list", "stdout", "(?m)^(NEW1, unstarted, , .*,http.*, , )(true|false)$", r"\1LEARNER?",
        "3.4 makes a learner whose URLs are updated a voter by the way; newer ones do not", etcd=("3.4", "3.5"),
    ),
]

LEASES = []

WATCHES = []

# Metrics that only one of the two has. Dashboards and alerts for etcd need none of them.
OF_ETCD = {
    "go_|promhttp_|etcd_server_go_version": "there is no Go runtime",
    "etcd_grpc_proxy_|etcd_debugging_store_": "there is no proxy, and no store of API v2",
    "etcd_debugging_disk_backend_commit_|etcd_mvcc_db_open_read_transactions|etcd_disk_defrag_inflight":
        "steps and locks of bbolt; here a defragmentation stops nobody",
    "etcd_debugging_mvcc_(db|index)_compaction_.*_milliseconds": "compaction makes nobody wait either",
    "etcd_snap_|etcd_debugging_snap_save_marshalling_|etcd_server_snapshot_":
        "there are no files of snapshots",
    "etcd_(disk_wal_write_bytes_|debugging_lease_ttl_|server_learner_promote_failures)": "no dashboard that we know of shows these",
}
OF_KVD = {
    "kvd_": "they tell of what only kvd has",
    # etcd 3.4 shows the metrics of peers and of the cluster version only after the first event.
    "etcd_(cluster_version|network_peer_(sent_failures|round_trip_time)|server_(apply_duration|request_duration|lease_expired)|network_known_peers)":
        "newer etcds have them",
}
NEWER_METHODS = "(etcdserverpb.KV/RangeStream|etcdserverpb.Auth/AuthStatus|etcdserverpb.Maintenance/Downgrade|v3(lock|election)pb|kvd)"

PYTHON = [
    *(Allowed("^metrics$", "answer", f"(?m)^({names}).*\n", "", reason) for names, reason in (OF_ETCD | OF_KVD).items()),
    Allowed(
        "^metrics$", "answer",
        r"(?m)^(etcd_disk_wal_write_duration_seconds|etcd_debugging_mvcc_db_compaction_last) .*\n", "",
        "kvd measures a write together with its sync, and does not store the time of a compaction", etcd=("3.5", "3.7"),
    ),
    Allowed(
        "^metrics$", "answer", r"(?m)^(process_network_\w+_bytes_total|etcd_server_range_duration_seconds) .*\n", "",
        "newer etcds have them", etcd=("3.4", "3.5"),
    ),
    Allowed(
        "^metrics$", "answer", r"(?m)^etcd_(debugging_server_watch_send_loop_|server_feature_enabled).*\n", "",
        "kvd has no loop for each watch stream and no feature gates", etcd=("3.7",),
    ),
    Allowed("^metrics", "answer", r"(?m)^etcd_debugging_mvcc_range_total\b.*\n", "", "kvd keeps this older name too", etcd=("3.7",)),
    Allowed("^methods in metrics$", "answer", r"(?m)^grpc.health.v1.Health/List.*\n", "", "newer etcds have it", etcd=("3.4", "3.5")),
    Allowed(
        "Txn success { request_range .* request_put .*ignore_value", "answer", "^(OUT_OF_RANGE: .*revision.*|INVALID_ARGUMENT: .*key not found)$",
        "REFUSED", "of two invalid operations, 3.7 reports the first; older ones and kvd check puts before ranges", etcd=("3.7",),
    ),
    Allowed(
        "^metrics", "answer", r"(?m)^etcd_debugging_mvcc_((put|delete|txn)_total|db_total_size_in_bytes)\b.*\n", "",
        "kvd keeps these older names for dashboards that were made for 3.4", etcd=("3.5", "3.7"),
    ),
    Allowed(
        "^methods in metrics$", "answer", f"(?m)^{NEWER_METHODS}.*\n", "",
        "newer etcds have them; of locks and elections 3.4 tells once they are used",
    ),
    Allowed(r"^etcd3\.status", "answer", "version=" + VERSIONS, "VERSION", VERSION),
    Allowed("^/etcdserverpb.Maintenance/Alarm", "answer", r"^(header \{.*\})?$", "HEADER?", NO_HEADER, etcd=("3.4",)),
    Allowed(
        r"^/etcdserverpb.KV/Put b'\\x0b\\x0c'", "answer", "^(INTERNAL|INVALID_ARGUMENT)$", "REFUSED",
        "the bytes are a group under a known number: an unknown field by protobuf's rules, so the key is missing;"
        " etcd's own parser calls the message malformed", etcd=("3.4", "3.5"),
    ),
    Allowed(
        "^HashKV at the compacted revision", "answer", r"(?s)^.*$", "",
        "3.4 refuses it; newer ones answer, so that members can be compared right after a compaction",
    ),
    Allowed(
        "^/nonsense", "answer", "^(RESOURCE_EXHAUSTED|UNIMPLEMENTED)$", "REFUSED",
        "the Go library of 3.4 calls a path without a service a malformed name; newer ones call it unimplemented", etcd=("3.4",),
    ),
]

# kvd answers like version 1 of the library grpc-gateway. Debian builds etcd 3.5 with version 2, which 3.7 has too.
GATEWAY_ERRORS = [
    Allowed(
        "", "answer", r'\{"error":(".*"),"message":\1,"code":(\d+)\}$', r'{"code":\2,"message":\1}',
        "kvd repeats the message as `error`, which Patroni reads", etcd=("3.5", "3.7"),
    ),
    Allowed(
        "", "answer", r'"(proto:\s|json: cannot unmarshal |illegal base64 ).*"', '"WORDS"',
        "a value of a wrong type is refused in other words", etcd=("3.5", "3.7"),
    ),
]

MORE_STATUS = "newer etcds say more of themselves"
GATEWAY_CLIENTS = [
    Allowed("^status", "answer", "'(dbSizeQuota|downgradeInfo|storageVersion)', ", "", MORE_STATUS, etcd=("3.4", "3.5")),
    *GATEWAY_ERRORS,
]

NPM = []

PYTHON_WATCHES = []

AUTH = [
    Allowed("^etcdctl role get root", "stdout", r"\t\[, <open ended>.*\n", "", "older etcds show no permissions of the role root", etcd=("3.4", "3.5")),
    Allowed(
        "^etcdctl (defrag|endpoint hashkv) --user=alice", "stderr",
        r"(rpc error: code = \w+ desc = )?(auth|etcdserver): permission denied", "DENIED",
        "3.4's maintenance passes on what the store of users says; newer ones give it the API's code and text", etcd=("3.4", "3.5"),
    ),
    Allowed("^py, when it is off", "answer", r"(?s)^.*$", "", "3.4 asks whose a token is even while authentication is off", etcd=("3.4",)),
]
