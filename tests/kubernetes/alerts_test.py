#!/usr/bin/env python3
"""Tests the alert rules for Prometheus: Metrics with a real cluster, Rules with promtool."""

import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
import yaml
from backups import BackupTest
from cluster import Cluster
from waiting import wait_until

FILE = testenv.ROOT / "tools" / "packaging" / "alerts.yaml"
RULES = {rule["alert"]: rule for group in yaml.safe_load(FILE.read_text(encoding="utf-8"))["groups"] for rule in group["rules"]}

# The series of a healthy member, with a value for each minute, in promtool's notation: START+STEPxCOUNT.
HEALTHY = {
    "up": "1+0x30",
    "etcd_server_has_leader": "1+0x18 0 1+0x10",
    "etcd_server_leader_changes_seen_total": "9+0x20 10 11 12+0x7",
    "kvd_state_diverged": "0+0x30",
    "kvd_repair_in_progress": "0+0x30",
    "kvd_last_repair_timestamp_seconds": "0+0x30",
    "kvd_peer_lost_entries_total": "0+0x30",
    'etcd_disk_wal_fsync_duration_seconds_bucket{le="0.128"}': "0+995x30",
    'etcd_disk_wal_fsync_duration_seconds_bucket{le="0.512"}': "0+1000x30",
    'etcd_disk_wal_fsync_duration_seconds_bucket{le="+Inf"}': "0+1000x30",
    "etcd_mvcc_db_total_size_in_bytes": "79+0x30",
    "etcd_server_quota_backend_bytes": "100+0x30",
    "kvd_disk_free_bytes": "11+0x30",
    "kvd_disk_low_bytes": "10+0x30",
    "kvd_client_connections": "79+0x30",
    "kvd_client_connections_max": "100+0x30",
    'kvd_certificate_renewal_timestamp_seconds{file="/tls/tls.crt"}': "9000+0x30",
    'kvd_backup_complete_timestamp_seconds{place="archive"}': "0+60x30",
    "kvd_backup_max_loss_seconds": "60+0x30",
    'kvd_backup_step_state{step="save",state="ok"}': "1+0x30",
    'kvd_backup_step_state{step="prune",state="pending"}': "1+0x30",
}
ARCHIVE = 'kvd_backup_complete_timestamp_seconds{place="archive"}'
REMOTE = 'kvd_backup_complete_timestamp_seconds{place="remote"}'
TEST_STEP = 'kvd_backup_step_state{{step="test",state="{}"}}'
# How the series of the members a, b and c differ from those, and the alerts that must fire after 30 minutes. No others may.
CASES = [
    ({}, []),
    ({"a": {"up": "1+0x20 0+0x9"}}, ["KvdMemberDown"]),
    ({"a": {"up": "1+0x28 0 0"}}, []),
    ({"a": {"up": "1+0x28 0 0"}, "b": {"up": "1+0x28 0 0"}}, ["KvdMajorityDown"]),
    (dict.fromkeys("abc", {"up": "1+0x20 stale"}), ["KvdNoTargets"]),
    (dict.fromkeys("abc", {"up": "_x31"}), ["KvdNoTargets"]),
    (dict.fromkeys("abc", {"up": "1+0x28 stale"}), []),
    ({"a": {"etcd_server_has_leader": "1+0x28 0 0"}}, ["KvdNoLeader"]),
    ({"a": {"etcd_server_has_leader": "1+0x29 0"}}, []),
    ({"a": {"etcd_server_leader_changes_seen_total": "0+1x30"}}, ["KvdFrequentElections"]),
    ({"a": {"kvd_state_diverged": "0+0x29 1"}}, ["KvdStateDiverged"]),
    ({"a": {"kvd_last_repair_timestamp_seconds": "0+0x9 600+0x20"}}, ["KvdDataRepaired"]),
    ({"a": {"kvd_repair_in_progress": "1+0x30"}}, ["KvdDataRepaired"]),
    ({"a": {"kvd_peer_lost_entries_total": "0+0x9 1+0x20"}}, ["KvdAcknowledgedEntriesLost"]),
    ({"a": {'kvd_condition_seconds{condition="alarm"}': "0+60x30"}}, ["KvdAlarm"]),
    ({"a": {'kvd_condition_seconds{condition="link-down"}': "0+60x30"}}, ["KvdSlowOrBrokenPart"]),
    ({"a": {'kvd_condition_seconds{condition="disk-slow"}': "_x28 1 1 1"}}, []),
    ({"a": {'etcd_disk_wal_fsync_duration_seconds_bucket{le="0.128"}': "0+900x30"}}, ["KvdSlowDisk"]),
    ({"a": {"etcd_mvcc_db_total_size_in_bytes": "81+0x30"}}, ["KvdQuotaNearlyReached"]),
    ({"a": {"etcd_server_quota_backend_bytes": "0+0x30"}}, []),
    ({"a": {"kvd_disk_free_bytes": "9+0x30"}}, ["KvdDiskNearlyFull"]),
    ({"a": {"kvd_client_connections": "81+0x30"}}, ["KvdConnectionsNearlyExhausted"]),
    ({"a": {'kvd_certificate_renewal_timestamp_seconds{file="/tls/tls.crt"}': "600+0x30"}}, ["KvdCertificateExpiresSoon"]),
    ({"a": {'kvd_backup_complete_timestamp_seconds{place="archive"}': "0+60x10 600+0x19"}}, ["KvdArchiveBehind"]),
    ({"a": {REMOTE: "0+0x30"}}, ["KvdArchiveBehind"]),
    ({"a": {REMOTE: "0+60x28 1739 1739"}}, ["KvdArchiveBehind"]),
    ({"a": {REMOTE: "0+60x28 1739 1739", "kvd_backup_max_loss_seconds": "300+0x30"}}, []),
    ({"a": {REMOTE: "0+60x29 0"}}, []),  # a restart
    ({"a": {REMOTE: "0+60x28 _ _"}}, []),  # rare scrapes
    ({"a": {REMOTE: "0+0x29 stale"}}, []),  # no longer configured
    ({"a": {TEST_STEP.format("failed"): "1+0x29 stale", TEST_STEP.format("hung"): "_x30 1"}}, ["KvdBackupStepFailing"]),
    ({"a": {TEST_STEP.format("failed"): "_x30 1"}}, []),
    (dict.fromkeys("abc", {ARCHIVE: "0+60x9 stale"}), ["KvdBackupsEnded"]),
    (dict.fromkeys("ab", {ARCHIVE: "0+60x9 stale"}), []),  # one member is enough
    (dict.fromkeys("abc", {ARCHIVE: "_x31"}), []),  # it never had any
    (dict.fromkeys("abc", {ARCHIVE: "0+60x9 stale", "up": "1+0x9 stale"}), ["KvdNoTargets"]),
    ({"a": {REMOTE: "0+60x9 stale"}}, ["KvdBackupsEnded"]),
]


def unit_test(changes: dict, alerts: list) -> dict:
    series = [{"series": f'{name.partition("{")[0]}{{job="kvd",instance="{member}",node="{member}",{name.partition("{")[2] or "}"}',
               "values": values}
              for member in "abc" for name, values in (HEALTHY | changes.get(member, {})).items()]
    firing = {"expr": 'count by (alertname) (ALERTS{alertstate="firing"})', "eval_time": "30m",
              "exp_samples": [{"labels": f'{{alertname="{alert}"}}', "value": 1} for alert in alerts]}
    return {"name": str(changes), "interval": "1m", "input_series": series, "promql_expr_test": [firing]}


class Rules(unittest.TestCase):
    def promtool(self, *arguments) -> None:
        program = testenv.tool("promtool", "promtool, or prometheus in Debian 12")
        done = subprocess.run([program, *arguments], capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_the_rules_are_valid(self):
        self.promtool("check", "rules", FILE)

    def test_each_fault_fires_its_alert_and_no_other(self):
        self.assertEqual({alert for _, alerts in CASES for alert in alerts}, set(RULES))
        with tempfile.NamedTemporaryFile("w", suffix=".yaml") as file:
            yaml.safe_dump({"rule_files": [str(FILE)], "tests": [unit_test(*case) for case in CASES]}, file)
            file.flush()
            self.promtool("test", "rules", file.name)


class Metrics(BackupTest):
    def test_kvd_has_every_metric_and_label_of_the_rules(self):
        """Some exist only with TLS, with backups, with an alarm, or while a peer is down."""
        wanted = []
        for rule in RULES.values():
            labels = set(re.findall(r"\$labels\.(\w+)", rule["annotations"]["summary"])) - {"job", "instance"}
            for name, equal in re.findall(r'\b((?:kvd|etcd)_\w+)(?:\{(\w+="\w+")\})?', rule["expr"]):
                wanted += [rf"^{name}[ {{].*{equal}", *(rf"^{name}{{.*\b{label}=" for label in labels)]
                labels -= set(re.findall(r"ignoring \((\w+)\)", rule["expr"]))  # only the left side has these
        self.assertGreaterEqual(len(wanted), len(RULES) - 3)  # three rules only use `up`
        with Cluster("kvd", 3, tls=True) as cluster:
            server = cluster.leader()
            cluster.follower().kill()
            settings = self.directory / "settings"
            settings.write_text(f"DATA_DIR={server.data_dir}\nBACKUP_DIR={self.backups}\n")
            self.launch(testenv.binary("kvsnap"), "serve", "--config", settings)

            def missing() -> list:
                page = server.http("/metrics", timeout=30)[1]
                return [pattern for pattern in wanted if not re.search(pattern, page, re.MULTILINE)]

            wait_until(lambda: all("alarm" in pattern for pattern in missing()), missing)
            subprocess.run([testenv.tool("curl", "curl"), "-sf", "--noproxy", "*", f"http://{server.endpoint}/v3/maintenance/alarm", "-d",
                            '{"action":"ACTIVATE","alarm":"NOSPACE"}'], check=True, stdout=subprocess.DEVNULL)
            wait_until(lambda: not missing(), missing)


if __name__ == "__main__":
    unittest.main()
