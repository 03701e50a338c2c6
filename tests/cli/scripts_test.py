#!/usr/bin/env python3
"""kvctl for scripts and operators: input is used or refused, output formats, saved settings, and questions about the history."""

import base64
import json
import os
import re
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime

from cli_test import CONFLICT, DATA, NO, OK, USAGE, KvctlTestCase

import testenv
from cluster import Cluster
from ports import free_port
from waiting import wait_until

CONFIG = 78


def b64(text: bytes) -> str:
    return base64.b64encode(text).decode()


class ScriptTestCase(KvctlTestCase):
    def objects(self, *words, code=OK) -> list:
        return [json.loads(line) for line in self.kvctl(*words, "-w", "jsonl", code=code).splitlines()]

    def values(self, prefix: str) -> dict:
        return {one["key"]: one["value"] for one in self.objects("export") if one["key"].startswith(prefix)}

    def granted_ttl(self, key: str) -> int:
        lease = self.objects("get", key)[0].get("lease")
        return self.objects("lease", "timetolive", f"{lease:x}")[0]["grantedTTL"] if lease else 0


class Input(ScriptTestCase):
    def test_a_transaction_does_nothing_if_a_part_would_be_dropped_or_misread(self):
        self.kvctl("put", "t/a", "1")
        for text in ('\ndel "" --prefix\n\n\n', '\n\ndel "" --from-key\n\n', "\ndel t/ t0 extra\n\n\n",
                     '\ndel "t/"z\n\n\n', "\ndel t/a\n\n\nput t/b 1\n"):
            self.kvctl("txn", stdin=text.encode(), code=DATA)
        self.assertEqual(self.values("t/"), {"t/a": "1"})
        self.kvctl("txn", stdin=b'\ndel "" --prefix --all\n\n\n\n')
        self.assertEqual(self.values(""), {})

    def test_keys_keep_their_leases_through_export_and_import(self):
        self.kvctl("put", "l/a", "1", "--ttl", "10m")
        exported = self.kvctl("export", "--prefix", "l/")
        without_ttl = exported.replace(b',"ttl":600', b"")
        for text, options, ttl in ((exported, (), 600), (exported, ("--mode=create",), 600),
                                   (without_ttl, ("--ttl=5m",), 300), (exported, ("--permanent",), 0)):
            self.kvctl("lease", "revoke", f"{json.loads(exported)['lease']:x}")
            self.kvctl("import", *options, stdin=text)
            self.assertIn("lease", self.stderr)
            self.assertEqual(self.granted_ttl("l/a"), ttl)

    def test_the_exports_of_other_stores_are_decoded(self):
        wanted = {"o/a": "YQ==", "o/empty": "", "o/z": "two\nlines"}
        consul = [{"key": key, "flags": 0, "value": b64(value.encode())} for key, value in wanted.items()]
        self.kvctl("import", stdin=json.dumps([{"key": key, "value": value} for key, value in wanted.items()]).encode())
        self.assertEqual(self.values("o/"), wanted)
        etcd = json.loads(self.kvctl("get", "o/", "--prefix", "-w", "json"))
        no_values = self.kvctl("get", "o/", "--prefix", "--keys-only", "-w", "json")
        ours = self.kvctl("export", "--prefix", "o/", "--metadata").decode()
        of_consul, of_etcd = ("\n".join(map(json.dumps, items)) for items in (consul, [{"value": ""} | kv for kv in etcd["kvs"]]))
        for text in (json.dumps(consul, indent="\t"), json.dumps(etcd), json.dumps(etcd, indent=2), ours, of_consul, of_etcd):
            self.kvctl("del", "o/", "--prefix")
            self.kvctl("import", *["--format=etcdctl"] * (text == of_etcd), stdin=text.encode())
            self.assertEqual(self.values("o/"), wanted, text)
        for text in (no_values, json.dumps(consul, indent=2).encode()[:-2], b"[1]", b"[] []"):
            self.kvctl("import", stdin=text, code=DATA)
        self.assertEqual(self.values("o/"), wanted)

    def test_other_fields_are_used_or_refused_and_never_change_a_value(self):
        self.kvctl("put", "conf", "text")  # both are also base64
        ours = self.objects("export", "conf", "--metadata")[0]
        for one in (ours, ours | {"header": "mine"}, ours | {"flags": "mine"}):
            self.kvctl("del", "conf")
            self.kvctl("import", stdin=json.dumps(one, sort_keys=True).encode())
            self.assertEqual(self.values("conf"), {"conf": "text"}, one)
        self.kvctl("import", stdin=json.dumps(ours | {"ttl": "2m"}).encode())
        self.assertEqual(self.granted_ttl("conf"), 120)
        for ttl in ("1e", -1, True):
            self.kvctl("import", stdin=json.dumps(ours | {"ttl": ttl}).encode(), code=DATA)
        self.kvctl("import", stdin=self.kvctl("del", "conf", "--prev-kv", "-w", "json"), code=DATA)
        self.kvctl("import", stdin=self.kvctl("get", "conf", "-w", "json", "--allow-missing"))

    def test_a_document_can_be_longer_than_a_line(self):
        text = json.dumps([{"key": f"long/{number}", "value": "x" * 1_000_000} for number in range(18)]).encode()
        self.assertEqual(json.loads(self.kvctl("import", "--dry-run", "-w", "json", stdin=text))["read"], 18)

    def test_a_key_that_expires(self):
        self.kvctl("put", "once", "1", "--if-absent", "--ttl", "1m30s")
        leases = self.kvctl("lease", "list").split()[1]
        self.kvctl("put", "once", "2", "--if-absent", "--ttl", "90", code=CONFLICT)
        self.assertEqual((self.granted_ttl("once"), self.kvctl("lease", "list").split()[1]), (90, leases))
        lease = self.kvctl("lease", "grant", "2m", "--print-id").decode().strip()
        self.kvctl("put", "once", "3", "--lease", lease, "--ttl", "5", code=USAGE)
        self.kvctl("put", "once", "3", "--lease", lease)
        self.assertEqual(self.granted_ttl("once"), 120)

    def test_a_write_keeps_the_ttl_unless_it_is_told_otherwise_or_says_so(self):
        for line, ttl, says_so in (("cas ttl 1 2", 600, False), ("incr ttl", 600, False), ("edit ttl", 600, False),
                                   ("put ttl 2 --ignore-lease", 600, False), ("cas ttl 1 2 --ttl 5m", 300, False),
                                   ("cas ttl 1 2 --lease 0", 0, False), ("put ttl 2", 0, True), ("put ttl 2 --if-value 1", 0, True),
                                   ("put ttl --ignore-value", 0, True), ("txn", 0, True)):
            self.kvctl("put", "ttl", "1", "--ttl", "10m")
            self.kvctl(*line.split(), stdin=b"\nput ttl 2\n\n\n", KVCTL_EDITOR="echo 2 >")
            self.assertEqual(("no longer expires" in self.stderr, self.granted_ttl("ttl")), (says_so, ttl), line)
        self.kvctl("put", "ttl", "3")
        self.assertEqual(self.stderr, "")

    def test_consume_deletes_only_what_was_processed(self):
        self.kvctl("put", "q/1", stdin=b"a\0b\n")
        for words, code in ((("q/", "--", "true"), DATA), (("q/", "--stdin", "--", "false"), NO), (("", "--", "true"), USAGE),
                            (("q/", "--failed", "", "--", "true"), USAGE), (("q/", "--failed", "q/bad/", "--", "true"), USAGE),
                            (("q/", "--stdin", "--failed", "bad/", "--", "no-such-command"), 127)):
            self.kvctl("consume", *words, code=code)
        change_once = 'cat; kvctl put "$KV_KEY" again --if-version 1 >&2 || true'
        self.assertEqual(self.kvctl("consume", "q/", "--stdin", "--", "sh", "-c", change_once), b"a\0b\nagain")
        self.assertEqual(self.values("q/"), {})
        for job in "ab":
            self.kvctl("put", "q/1", job)
            self.kvctl("consume", "q/", "--failed", "bad/", "--", "false")
        self.assertEqual(list(self.values("bad/").values()), ["a", "b"])
        self.kvctl("lock", "q", "kvctl", "consume", "q/", "--", "true", code=USAGE)


class CommandLines(ScriptTestCase):
    def test_a_format_is_used_or_refused_before_anything_is_done(self):
        for words in (("put", "f", "1"), ("incr", "f"), ("lease", "grant", "9"), ("import",), ("tree",), ("top",), ("role", "add", "r"),
                      ("lock", "f")):
            self.assertEqual(self.kvctl(*words, "-w", "table", code=USAGE), b"")
            self.assertRegex(self.stderr, f"^Error: kvctl {words[0]}.* supports (only )?the output format")
        self.kvctl("get", "f", code=NO)
        self.assertEqual(json.loads(self.kvctl("import", "-w", "json", stdin=b'{"key":"f","value":"1"}'))["written"], 1)
        revision = self.objects("get", "f")[0]["mod_revision"]
        self.kvctl("del", "f")
        self.assertEqual(json.loads(self.kvctl("restore-keys", "f", f"--rev={revision}", "-w", "json"))["created"], 1)
        self.assertTrue(self.kvctl("defrag", "-w", "json").startswith(b"Finished"))
        self.assertEqual(self.kvctl("lock", "f", "-w", "table", "echo", "ran"), b"ran\n")
        self.assertEqual(self.kvctl("incr", "f", KVCTL_WRITE_OUT="table"), b"2\n")

    def test_a_lease_has_one_notation_in_text_and_is_a_number_in_fields(self):
        self.assertIn(b'"ID" : 2748\n"TTL" : 600\n', self.kvctl("lease", "grant", "600", "--id", "abc", "-w", "fields"))
        self.kvctl("put", "noted", "1", "--lease", "abc")
        self.assertIn(b'"GrantedTTL" : 600\n"Key" : "noted"\n', self.kvctl("lease", "timetolive", "abc", "--keys", "-w", "fields"))
        kvwal = self.run_raw([testenv.binary("kvwal"), "grep", "noted", str(self.server.data_dir)]).stdout
        for text in (self.kvctl("lease", "list"), self.kvctl("log", "noted"), kvwal):
            self.assertIn(b"0000000000000abc", text)

    def test_under_the_name_etcdctl_commands_can_be_abbreviated(self):
        etcdctl = self.directory / "etcdctl"
        etcdctl.symlink_to(testenv.binary("kvctl"))
        for line, code in (("pu k v", OK), ("--limit 1 g k --prefix=1", OK), ("compact 2", OK), ("mem l", OK), ("end he", OK),
                           ("lea l", OK), ("lo name true --ttl 5", OK), ("l name", 1), ("de k", 1)):
            self.assertEqual(self.run_raw([etcdctl, *line.split()]).returncode, code, line)
        self.kvctl("pu", "k", "v", code=USAGE)

    def test_saved_settings(self):
        file = self.directory / ".config/kvd/kvctl.conf"
        file.parent.mkdir(parents=True)
        closed = f"127.0.0.1:{free_port()}"
        contexts = f"[here]\nendpoints = {self.server.endpoint}\n\n"
        contexts += f"# another\n[there]\nendpoints = {closed}\ncacert = ca.crt\ndial-timeout = 1ms\n"
        saved = {"HOME": str(self.directory), "XDG_CONFIG_HOME": "", "KVCTL_ENDPOINTS": None}
        file.write_text(f"context = here\n{contexts}")
        self.kvctl("put", "saved", "1", **saved)
        self.kvctl("get", "saved", "--context", "there", code=77, **saved | {"KVCTL_ENDPOINTS": self.server.endpoint})
        self.assertIn(str(file.parent / "ca.crt"), self.stderr)
        self.kvctl("get", "saved", "--context", "nowhere", code=CONFIG, **saved)
        file.write_text(f"context = there\n{contexts}")
        self.kvctl("get", "saved", "--endpoints", self.server.endpoint, **saved)  # gets nothing from the context of other servers
        for line, message in (("endpoint = a:1", "line 1"), ("timeout = soon", "duration"), ("[", "line 1"),
                              ("user = a\nuser = b", "twice"), ("user = a:secret", "chmod")):
            file.write_text(line)
            file.chmod(0o644)
            self.kvctl("get", "saved", code=CONFIG, **saved)
            self.assertIn(message, self.stderr)
            self.kvctl("help", **saved)


class History(ScriptTestCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        wait_until(lambda: cls.server.metric("kvd_command_version") >= 6, "the times of changes are stored")

    def test_the_log_has_deletions_and_times(self):
        began = datetime.now().astimezone().timestamp()
        for words in (("put", "h", "0"), ("put", "h", "1"), ("del", "h"), ("put", "h", "2"), ("del", "h"), ("put", "other", "x")):
            self.kvctl(*words)
        log = self.objects("log", "h", code=NO)
        self.assertEqual([one.get("value", one.get("deleted")) for one in log], [True, "2", True, "1", "0"])
        times = [datetime.fromisoformat(one["time"]).timestamp() for one in log]
        self.assertEqual(times, sorted(times, reverse=True))
        self.assertGreaterEqual(times[-1], began - 1)
        self.assertEqual(self.kvctl("get", "h", "--at", log[1]["time"], "-w", "raw"), b"2")
        self.kvctl("compaction", str(log[3]["mod_revision"]))
        self.kvctl("put", "h", "3")
        self.assertRegex(self.kvctl("log", "h", "--all=false").decode(), r"^revision \d+, version 1\n3\n$")
        self.assertEqual(json.loads(self.kvctl("log", "h", "-w", "json"))[1:], log[:-1])

    def test_du_counts_the_history_and_names_the_largest_keys(self):
        for key, size in (("du/gone/a", 5000), ("du/gone/a", 5000), ("du/live/a", 300), ("du/live/b", 10)):
            self.kvctl("put", key, "x" * size)
        self.kvctl("del", "du/gone/a")
        sizes = {one["name"]: (one["bytes"], one["changes"]) for one in self.objects("du", "du/", "--all-revisions")}
        self.assertEqual(sizes, {"du/": (10355, 5), "du/gone/": (10027, 3), "du/live/": (328, 2)})
        self.assertEqual([one["name"] for one in self.objects("du", "du/", "--largest", "1")], ["du/live/a"])
        self.assertEqual([one["name"] for one in self.objects("du", "du/", "--largest=2", "--all-revisions")], ["du/gone/a", "du/live/a"])

    def test_kvwal_finds_every_kind_of_deletion(self):
        lease = self.kvctl("lease", "grant", "600", "--print-id").decode().strip()
        for key in ("w/leased-key", "w/moved-key"):
            self.kvctl("put", key, "1", "--lease", lease)
        for key in ("w/moved-key", "w/txn-key", "w/r/range-key"):
            self.kvctl("put", key, "1")
        self.kvctl("lease", "revoke", lease)
        self.kvctl("del", "w/txn-key", "--if-version", "1")
        self.kvctl("del", "w/r/", "--prefix")
        for is_compacted in (False, True):
            for text, wanted in (("leased-key", f'^lease_revoke lease={lease} deleted="w/leased-key"'), ("txn-key", "^txn "),
                                 ("range-key", "^delete_range "), ("moved-key", "^$")):
                done = self.run_raw([testenv.binary("kvwal"), "grep", text, str(self.server.data_dir), "--type", "delete"])
                found = [line.split(maxsplit=3)[3] for line in done.stdout.decode().splitlines()]
                self.assertLessEqual(len(found), 1)
                self.assertRegex("".join(found), wanted, is_compacted)
            self.kvctl("compaction", self.kvctl("put", "other", "x", "--print-rev").decode().strip(), "--physical")


class FullStore(ScriptTestCase):
    flags = ("--quota-backend-bytes=4000000",)

    def test_doctor_advises_a_compaction_only_if_it_helps(self):
        def advice():
            findings = json.loads(self.kvctl("doctor", "-w", "json", code=NO))["findings"]
            return next(f"{one['advice']}: {one['next']}" for one in findings if "quota" in one["text"])

        for number in range(12):
            self.kvctl("put", f"full/jobs/{number}", "-", stdin=os.urandom(290_000))
        self.kvctl("defrag")
        self.assertRegex(advice(), "^the current keys fill it.*: kvctl du [^&]*$")
        self.kvctl("del", "full/", "--prefix")
        self.assertRegex(advice(), 'below "full/jobs/".* kvctl compaction 14 --expect-cluster=')


class Load(ScriptTestCase):
    flags = ("--warning-unary-request-duration=1ms", "--bcrypt-cost=4")

    def test_the_log_and_top_name_the_client_and_its_keys_to_root_only(self):
        for line in ("user add root:r", "user add other:o", "auth enable"):
            self.kvctl(*line.split())
        reader = subprocess.Popen([testenv.binary("kvctl"), "bench", "put", "--prefix=hot/", "--connections=1", "--rate=10",
                                   "--val-size=1400000", "--key-space=1", "--duration=60s", "--user=root:r"], env=self.environment())
        try:
            line = r'event=slow-request method=Put key="hot/\w+" took=\S+ request_bytes=14000\d\d '
            line += r'response_bytes=\d+ client=127.0.0.1:\d+ user="root"'
            wait_until(lambda: re.search(line, self.server.log()), "a slow request is logged")
            top = ("top", "--clients", "--count=1", "--interval=300ms", "--timeout=20s")
            row = rb'(?m)^127.0.0.1 +root +Put +"hot/" +[1-9]'
            wait_until(lambda: re.search(row, self.kvctl(*top, "--user=root:r")), "top shows the client")
            self.assertRegex(self.kvctl(*top, "--user=other:o").decode(), "\n\nCLIENT: .*permission denied\n$")
        finally:
            reader.kill()
            reader.wait()


class ThreeMembers(unittest.TestCase):
    def test_the_series_of_etcds_grafana_dashboard_exist(self):
        names = """server_has_leader server_leader_changes_seen_total mvcc_db_total_size_in_bytes disk_wal_fsync_duration_seconds_bucket
            disk_backend_commit_duration_seconds_bucket network_client_grpc_received_bytes_total network_client_grpc_sent_bytes_total
            network_peer_received_bytes_total network_peer_sent_bytes_total network_peer_round_trip_time_seconds_bucket"""
        series = [f"etcd_{name}[ {{]" for name in names.split()]
        series += ["process_resident_memory_bytes ", 'grpc_server_handled_total{.*grpc_code="Unavailable"']
        for service, kind in (("KV", "unary"), ("Watch", "bidi_stream"), ("Lease", "bidi_stream")):
            labels = f'{{.*grpc_service="etcdserverpb.{service}".*grpc_type="{kind}"'
            series += [f"grpc_server_started_total{labels}", f"grpc_server_handled_total{labels}"]
        with Cluster("kvd", 3) as cluster:
            for one in series:
                wait_until(lambda one=one: re.search(f"(?m)^{one}", cluster.servers[0].http("/metrics", timeout=30)[1]), one)

    def test_only_a_member_that_is_down_is_blamed_unless_it_returns_in_time(self):
        with Cluster("kvd", 3) as cluster:
            def kvctl(*words):
                endpoints = ",".join(server.endpoint for server in cluster.servers)
                return subprocess.run([testenv.binary("kvctl"), *words, "--endpoints", endpoints], capture_output=True, text=True,
                                      check=False, env=testenv.environment())

            follower = cluster.follower()
            self.assertEqual([kvctl(*line.split()).returncode for line in ("user add root:r", "auth enable")], [OK, OK])
            follower.kill()
            limit = f"{5 * testenv.time_scale()}s"
            health = kvctl("endpoint", "health", "--user=root:r", "--timeout", limit, "--dial-timeout=2s")
            self.assertEqual((health.returncode, health.stdout.count("is healthy")), (NO, 2), health.stderr)
            status = kvctl("status", "--user=root:r")
            roles = re.findall(r"(?m)^n\d +(leader|follower|does not respond) ", status.stdout)
            self.assertEqual((status.returncode, sorted(roles)), (NO, ["does not respond", "follower", "leader"]), status.stdout)
            with ThreadPoolExecutor() as pool:
                patient = pool.submit(kvctl, "endpoint", "status", "--cluster", "--user=root:r", f"--timeout={60 * testenv.time_scale()}s")
                self.assertRaises(TimeoutError, patient.result, 2.5)  # longer than the default of --dial-timeout
                follower.start()
                self.assertEqual(patient.result().returncode, OK, patient.result().stderr)


if __name__ == "__main__":
    unittest.main(verbosity=1)
