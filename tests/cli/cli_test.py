#!/usr/bin/env python3
"""kvctl and kvwal in scripts: exit codes, binary-safe values, results on standard output and messages on standard error."""

import hashlib
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import stopwatch  # noqa: E402
import testenv  # noqa: E402
from api import Api  # noqa: E402
from cluster import Cluster  # noqa: E402
from ports import free_port  # noqa: E402
from salvage import salvage_and_restore  # noqa: E402
from waiting import wait_until  # noqa: E402

OK, NO, CONFLICT = 0, 1, 2
USAGE, DATA, NO_INPUT, UNAVAILABLE, TEMPORARY, NO_PERMISSION, LIMIT, TIMEOUT = 64, 65, 66, 69, 75, 77, 79, 124
# kvctl works with etcd as well: KVD_TEST_SERVER=etcd runs the tests against it.
SERVER_KIND = os.environ.get("KVD_TEST_SERVER", "kvd")
EVERY_BYTE = bytes(range(256))


class KvctlTestCase(unittest.TestCase):
    """Base class: one member for all tests of a class. Each test uses its own keys."""

    kind, flags = SERVER_KIND, ()

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(cls.kind, 1, cls.flags)
        cls.cluster.start()
        cls.server = cls.cluster.servers[0]
        cls.directory = Path(tempfile.mkdtemp(prefix="kvctl-test-"))

    @classmethod
    def tearDownClass(cls):
        cls.cluster.__exit__(None, None, None)
        shutil.rmtree(cls.directory, ignore_errors=True)

    def environment(self, **extra):
        path = testenv.shell_path()
        return testenv.environment(**({"PATH": path, "KVCTL_ENDPOINTS": self.server.endpoint} | extra))

    def kvctl(self, *arguments, stdin=b"", code=OK, **environment):
        """Runs kvctl, which must exit with `code`.

        Returns its standard output, and keeps its standard error in `self.stderr`.
        """
        done = self.run_raw([testenv.binary("kvctl"), *arguments], stdin, **environment)
        self.assertEqual(done.returncode, code, f"kvctl {arguments}: {done.stderr.decode()}")
        self.stderr = done.stderr.decode()
        return done.stdout

    def run_raw(self, command, stdin=b"", **environment):
        return subprocess.run(command, input=stdin, capture_output=True, env=self.environment(**environment),
                              timeout=60 * testenv.time_scale(), check=False)

    def shell(self, script: str, code=OK) -> str:
        done = self.run_raw(["/bin/bash", "-c", "set -o pipefail\n" + script])
        self.assertEqual(done.returncode, code, done.stderr.decode())
        return done.stdout.decode()


class Values(KvctlTestCase):
    def test_all_bytes_are_preserved(self):
        self.kvctl("put", "bytes", "-", stdin=EVERY_BYTE)
        self.assertEqual(self.kvctl("get", "bytes", "-w", "raw"), EVERY_BYTE)

    def test_large_value_by_file(self):
        file = self.directory / "blob"
        file.write_bytes(os.urandom(1_000_000))
        self.kvctl("put", "blob", "--value-file", str(file))
        digest = self.shell("kvctl get blob -w raw | sha256sum | cut -d' ' -f1").strip()
        self.assertEqual(digest, hashlib.sha256(file.read_bytes()).hexdigest())

    def test_empty_value_and_awkward_values(self):
        for value in ("", " ", "\n", "two\nlines\n", "-leading", "ünïcode"):
            self.kvctl("put", "awkward", "--", value)
            self.assertEqual(self.kvctl("get", "awkward", "-w", "raw"), value.encode())

    def test_literal_takes_an_at_sign_as_it_is(self):
        self.kvctl("put", "handle", "@someone", "--literal")
        self.assertEqual(self.kvctl("get", "handle", "-w", "raw"), b"@someone")

    def test_a_dash_is_standard_input_unless_it_follows_two_dashes_or_is_literal(self):
        for line, value in (("put dash -", b"input"), ("put -- dash -", b"input"), ("put dash -- -", b"-"),
                            ("cas dash -- - -", b"input"), ("cas dash - -- -", b"-"), ("cas --literal dash - -", b"-"),
                            ("put dash --if-value - -", b"input"), ("put --literal -- dash -", b"-")):
            self.kvctl(*line.split(), stdin=b"input")
            self.assertEqual(self.stderr, "", line)
            self.assertEqual(self.kvctl("get", "dash", "-w", "raw"), value, line)
        self.kvctl("cas", "dash", "-", "-", code=USAGE)

    def test_a_dash_without_input_is_refused(self):
        self.kvctl("put", "no input", "-", code=USAGE)
        self.assertIn("for a dash, add --literal", self.stderr)
        self.kvctl("get", "no input", code=NO)

    def test_the_name_of_a_lock_may_begin_with_a_dash(self):
        for rest in (("--", "printenv"), ("printenv",)):
            self.assertRegex(self.kvctl("lock", "--", "-name", *rest, "KV_LOCK_KEY"), b"^-name/")
        self.kvctl("lock", "--", "true", code=USAGE)

    def test_file_that_is_missing(self):
        self.kvctl("put", "x", "--value-file=/no/such/file", code=NO_INPUT)
        self.assertIn("/no/such/file", self.stderr)

    def test_simple_output_equals_that_of_etcdctl(self):
        self.kvctl("put", "simple", "value")
        self.assertEqual(self.kvctl("get", "simple"), b"simple\nvalue\n")
        self.assertEqual(self.kvctl("get", "simple", "--print-value-only"), b"value\n")
        self.assertEqual(self.kvctl("get", "simple", "--keys-only").strip(), b"simple")

    def test_null_terminated_pairs_for_xargs(self):
        self.kvctl("put", "app/a", "one two")
        self.kvctl("put", "app/b", "three\nfour")
        out = self.shell("""kvctl get app/ --prefix --print0 | xargs -0 -n2 sh -c 'printf "%s=%s;" "$0" "$1"'""")
        self.assertEqual(out, "app/a=one two;app/b=three\nfour;")

    def test_json_equals_that_of_etcdctl(self):
        self.kvctl("put", "json/k", "v")
        theirs = self.run_raw([testenv.tool("etcdctl", "etcd-client"), "get", "json/k", "-w", "json"],
                              ETCDCTL_ENDPOINTS=self.server.endpoint)
        self.assertEqual(json.loads(self.kvctl("get", "json/k", "-w", "json")), json.loads(theirs.stdout))

    def test_json_lines(self):
        self.kvctl("put", "lines/text", "plain")
        self.kvctl("put", "lines/zbytes", "-", stdin=EVERY_BYTE)
        lines = [json.loads(line) for line in self.kvctl("get", "lines/", "--prefix", "-w", "jsonl").splitlines()]
        self.assertEqual(lines[0]["key"], "lines/text")
        self.assertEqual(lines[0]["value"], "plain")
        self.assertIn("value_b64", lines[1])

    def test_closed_pipe_is_quiet(self):
        lines = (json.dumps({"key": f"pipe/{number}", "value": "x" * 2000}) for number in range(200))
        self.kvctl("import", stdin="\n".join(lines).encode())
        out = self.shell("kvctl get pipe/ --prefix | head -n 1 >/dev/null; echo ${PIPESTATUS[0]}").strip()
        self.assertIn(out, ("0", "74", "141"))


class Conditions(KvctlTestCase):
    def test_create_once(self):
        script = "kvctl put cfg/once v1 --if-absent >/dev/null 2>&1; echo $?"
        self.assertEqual([self.shell(script).strip() for _ in range(2)], ["0", "2"])
        self.shell("kvctl put cfg/once v1 --if-absent 2>/dev/null || [ $? -eq 2 ]")

    def test_version_and_captured_revision(self):
        self.kvctl("put", "cfg/x", "v1")
        revision = int(self.shell("rev=$(kvctl put cfg/x v2 --if-version 1 --print-rev); echo $rev"))
        self.kvctl("put", "cfg/x", "v3", "--if-mod-rev", str(revision))
        self.kvctl("put", "cfg/x", "v4", "--if-mod-rev", str(revision), code=CONFLICT)
        self.assertIn("version 3", self.stderr)
        self.assertEqual(self.kvctl("get", "cfg/x", "-w", "raw"), b"v3")

    def test_conditions_by_value(self):
        self.kvctl("put", "cfg/v", "a")
        self.kvctl("put", "cfg/v", "b", "--if-value", "a")
        self.kvctl("put", "cfg/v", "c", "--if-value", "a", code=CONFLICT)
        self.kvctl("del", "cfg/v", "--if-value", "a", code=CONFLICT)
        self.kvctl("del", "cfg/v", "--if-value", "b")
        self.kvctl("get", "cfg/v", code=NO)

    def test_cas(self):
        self.kvctl("put", "cas", "old")
        self.kvctl("cas", "cas", "old", "new")
        self.kvctl("cas", "cas", "old", "newer", code=CONFLICT)
        self.assertEqual(self.kvctl("get", "cas", "-w", "raw"), b"new")

    def test_a_conflict_prints_nothing_on_stdout(self):
        self.kvctl("put", "quiet", "1")
        self.assertEqual(self.kvctl("put", "quiet", "2", "--if-absent", code=CONFLICT), b"")
        self.assertIn("conflict", self.stderr)

    def test_txn_accepts_the_syntax_of_etcdctl(self):
        text = b'version("txn/a") = "0"\n\nput txn/a 1\n\nget txn/a\n\n'
        self.assertEqual(self.kvctl("txn", stdin=text).split(b"\n")[0], b"SUCCESS")
        self.assertEqual(self.kvctl("txn", stdin=text).split(b"\n")[0], b"FAILURE")

    def test_parallel_increments_lose_none(self):
        """Ten shells increment a counter five times each, with nothing but compare-and-swap."""
        self.kvctl("put", "count", "0")
        loop = """
          for i in 1 2 3 4 5; do
            until old=$(kvctl get count -w raw) && kvctl cas count "$old" $((old + 1)) >/dev/null 2>&1; do :; done
          done"""
        jobs = [subprocess.Popen(["/bin/bash", "-c", loop], env=self.environment()) for _ in range(10)]
        for job in jobs:
            self.assertEqual(job.wait(120 * testenv.time_scale()), 0)
        self.assertEqual(self.kvctl("get", "count", "-w", "raw"), b"50")


class ExitCodes(KvctlTestCase):
    def test_missing_key(self):
        self.assertEqual(self.kvctl("get", "no/such/key", code=NO), b"")
        self.kvctl("get", "no/such/key", "--allow-missing")
        self.assertEqual(self.kvctl("get", "no/such/key", "--default", "d", "--print-value-only"), b"d\n")
        # Deleting a missing key is no error, as in etcdctl. The number of deleted keys is printed.
        self.assertEqual(self.kvctl("del", "no/such/key"), b"0\n")

    def test_usage(self):
        for arguments in ((), ("fly",), ("get",), ("get", "a", "--no-such"), ("put", "a", "b", "c"),
                          ("get", "a", "-w", "nonsense"), ("put", "a", "b", "--if-version", "many")):
            self.assertEqual(self.kvctl(*arguments, code=USAGE), b"")
            self.assertNotEqual(self.stderr, "")

    def test_no_server(self):
        with stopwatch.within(10 * testenv.time_scale(), "kvctl"):
            self.kvctl("get", "a", "--endpoints", f"127.0.0.1:{free_port()}", code=UNAVAILABLE)
        self.assertIn("127.0.0.1", self.stderr)

    def test_tries_every_endpoint(self):
        self.kvctl("put", "endpoints", "x")
        dead = f"127.0.0.1:{free_port()}"
        for endpoints in (f"{dead},{self.server.endpoint}", f"{self.server.endpoint},{dead}"):
            self.assertEqual(self.kvctl("get", "endpoints", "-w", "raw", "--endpoints", endpoints), b"x")

    def test_limits(self):
        self.kvctl("put", "huge", "-", stdin=b"x" * 1_600_000, code=LIMIT)
        self.kvctl("get", "a", "--rev", "999999999", code=LIMIT)

    def test_compacted(self):
        revision = int(self.kvctl("put", "old", "1", "--print-rev"))
        self.kvctl("put", "old", "2")
        self.kvctl("compaction", str(revision + 1))
        self.kvctl("get", "old", "--rev", str(revision), code=LIMIT)

    def test_server_that_does_not_answer(self):
        self.server.pause()
        try:
            # The connection cannot be established, so nothing was sent: the write was certainly not applied.
            for command in (("get", "a"), ("put", "slow", "1")):
                self.kvctl(*command, "--timeout", "1s", code=UNAVAILABLE)
                self.assertIn(self.server.endpoint, self.stderr)
        finally:
            self.server.resume()
        self.server.wait_healthy()

    def test_health_and_status(self):
        self.kvctl("endpoint", "health")
        status = json.loads(self.kvctl("endpoint", "status", "-w", "json"))
        self.assertEqual(status[0]["Status"]["header"]["member_id"], status[0]["Status"]["leader"])
        self.kvctl("status", "--endpoints", f"{self.server.endpoint},127.0.0.1:{free_port()}", code=NO)
        self.assertIn(b"n1", self.kvctl("member", "list"))
        self.assertEqual(self.kvctl("alarm", "list"), b"")

    def test_interrupted(self):
        self.server.pause()
        try:
            job = subprocess.Popen([testenv.binary("kvctl"), "get", "a", "--timeout", "30s"], env=self.environment(),
                                   stdout=subprocess.PIPE, stderr=subprocess.PIPE)
            time.sleep(0.5)
            job.send_signal(signal.SIGINT)
            self.assertIn(job.wait(10 * testenv.time_scale()), (130, -signal.SIGINT))
            job.communicate()
        finally:
            self.server.resume()
        self.server.wait_healthy()


class WithoutQuorum(unittest.TestCase):
    """Only one member of three is running. It accepts requests, but cannot commit anything."""

    def test_exit_codes_tell_whether_a_write_was_applied(self):
        with Cluster(SERVER_KIND, 3) as cluster:
            left = cluster.follower()
            self.assert_diagnosis(left, OK, "3 members checked: 0 errors, 0 warnings\n")
            for server in cluster.servers:
                if server is not left:
                    server.kill()
            with Api(left.endpoint) as api:
                wait_until(lambda: api.status().leader == 0)
            self.assert_diagnosis(left, NO, "error: the cluster has no quorum: 1 of 3 voting members respond")
            # Without a leader the member cannot forward a write, so it was certainly not applied.
            for command, code in ((("put", "a", "1"), TEMPORARY), (("incr", "n"), TEMPORARY),
                                  (("member", "remove", "n1"), TEMPORARY), (("get", "a"), TIMEOUT)):
                done = subprocess.run(
                    [testenv.binary("kvctl"), *command, "--timeout", "1s", "--endpoints", left.endpoint],
                    capture_output=True, timeout=30 * testenv.time_scale(), env=testenv.environment(), check=False)
                self.assertEqual((done.returncode, done.stdout), (code, b""), done.stderr)
                self.assertNotEqual(done.stderr, b"")
            stale = subprocess.run(
                [testenv.binary("kvctl"), "get", "a", "--allow-missing", "--consistency", "s", "--endpoints", left.endpoint],
                capture_output=True, timeout=30 * testenv.time_scale(), env=testenv.environment(), check=False)
            self.assertEqual(stale.returncode, OK, stale.stderr)

    def assert_diagnosis(self, server, code: int, text: str) -> None:
        done = subprocess.run([testenv.binary("kvctl"), "doctor", "--endpoints", server.endpoint], capture_output=True, text=True,
                              timeout=60 * testenv.time_scale(), env=testenv.environment(), check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        self.assertIn(text, done.stdout)


class ImportAndExport(KvctlTestCase):
    def test_round_trip_is_exact(self):
        for number in range(100):
            self.kvctl("put", f"trip/{number:03}", "-", stdin=os.urandom(number * 3) + b"\n")
        self.kvctl("put", "trip/unicode/ключ", "значение \u2028 \"quoted\" \\ \t")
        exported = self.kvctl("export", "--prefix", "trip/")
        self.assertEqual(len(exported.splitlines()), 101)
        self.kvctl("del", "trip/", "--prefix")
        self.kvctl("import", stdin=exported)
        self.assertEqual(self.kvctl("export", "--prefix", "trip/"), exported)

    def test_one_revision_however_many_pages(self):
        lines = b"".join(b'{"key":"pages/%05d","value":"%s"}\n' % (n, b"v" * 500) for n in range(12000))
        self.kvctl("import", stdin=lines)
        self.assertIn("12000", self.stderr)
        self.assertEqual(self.kvctl("export", "--prefix", "pages/"), lines)

    def test_import_twice_and_modes(self):
        line = b'{"key":"mode/a","value":"1"}\n'
        self.kvctl("import", stdin=line)
        self.kvctl("import", "--mode", "create", stdin=line)
        self.kvctl("import", "--mode", "create", stdin=line.replace(b'"1"', b'"2"'), code=CONFLICT)
        self.assertEqual(self.kvctl("get", "mode/a", "-w", "raw"), b"1")
        self.kvctl("import", stdin=line.replace(b'"1"', b'"2"'))
        self.assertEqual(self.kvctl("get", "mode/a", "-w", "raw"), b"2")

    def test_bad_lines_are_named(self):
        for bad in (b"not json", b'{"key":1,"value":"x"}', b'{"value":"x"}', b'{"key":"k"', b'{"key_b64":"%%","value":""}'):
            self.kvctl("import", stdin=b'{"key":"bad/ok","value":"1"}\n' + bad + b"\n", code=DATA)
            self.assertIn("line 2", self.stderr)

    def test_input_that_is_no_text_is_not_worth_repeating(self):
        for bad in (b"\x1f\x8b\x08\x08", b"kvd-snap\x01\0\0\0", b'{"key":"caf\xe9","value":""}'):
            self.kvctl("import", stdin=bad, code=DATA)
            self.assertRegex(self.stderr, "not (UTF-8 )?text.*compressed.*; no key was written$")

    def test_dry_run_writes_nothing(self):
        self.kvctl("import", "--dry-run", stdin=b'{"key":"dry/a","value":"1"}\n')
        self.kvctl("get", "dry/a", code=NO)

    def test_messages_go_to_stderr_only(self):
        self.kvctl("import", "--quiet", stdin=b'{"key":"q/a","value":"1"}\n')
        self.assertEqual(self.stderr, "")
        self.assertEqual(self.kvctl("import", stdin=b'{"key":"q/a","value":"1"}\n'), b"")


class Bench(KvctlTestCase):
    def test_every_operation_works(self):
        for operation in ("put", "get", "range", "txn", "create", "update", "lease-grant", "lease-keep-alive"):
            out = self.kvctl("bench", operation, "--total", "500", "--key-space", "100", "-w", "json")
            self.assertEqual(json.loads(out)["calls"], 500, operation)

    def test_streams_and_runs_draw_different_keys(self):
        for _ in range(2):
            self.kvctl("bench", "put", "--total", "300", "--key-space", "100000000", "--prefix", "drawn/", "--warm-up", "0s")
        self.assertGreater(len(self.kvctl("get", "drawn/", "--prefix", "--keys-only").split()), 590)

    def test_every_watcher_has_every_event_once(self):
        out = self.kvctl("bench", "watch", "--total", "100", "--warm-up", "0s", "--connections", "3", "--streams", "5",
                         "--writers", "2", "--threads", "2", "-w", "json")
        self.assertEqual(json.loads(out)["events"], 100 * 15)
        out = self.kvctl("bench", "watch", "--duration", "1s", "--rate", "50", "--connections", "1", "--streams", "2", "-w", "json")
        self.assertIn(json.loads(out)["events"], range(2, 50 * 2 + 5))

    def test_the_watch_benchmark_fails_if_a_put_fails(self):
        self.kvctl("bench", "watch", "--total", "1", "--val-size", "1800000", "--connections", "1", "--streams", "1", code=NO)
        self.assertIn("a put failed", self.stderr)

    def test_the_control_plane_of_kubernetes_makes_all_its_calls(self):
        done = self.run_raw([testenv.binary("kvctl"), "bench", "kubernetes", "--nodes", "500", "--duration", "2s", "-w", "json"])
        self.assertIn(done.returncode, (OK, NO), done.stderr)  # 1: this machine is too slow
        result = json.loads(done.stdout)
        for call, measured in result["calls"].items():
            self.assertGreater(measured["per_second"], 0, call)
            self.assertEqual(measured["errors"], {}, call)
        self.assertNotIn("compact", result["calls"])

    def test_the_control_plane_of_kubernetes_compacts_on_request(self):
        with Cluster("kvd", 1) as own:
            done = self.run_raw([testenv.binary("kvctl"), "bench", "kubernetes", "--endpoints", own.endpoints, "--nodes", "100",
                                 "--duration", "2s", "--compact-every", "700ms", "-w", "json"])
        measured = json.loads(done.stdout)["calls"]["compact"]
        self.assertGreater(measured["per_second"], 0)
        self.assertEqual(measured["errors"], {})

    def test_a_rate_that_is_not_reached_gets_a_warning(self):
        done = self.run_raw([testenv.binary("kvctl"), "bench", "put", "--rate", "1000000", "--duration", "200ms", "--warm-up", "100ms",
                             "--connections", "1", "--streams", "1"])
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn(b"--rate 1000000 was not reached", done.stderr)

    def test_failures_are_counted(self):
        # Every call fails, because the values exceed the maximum size of a request.
        done = self.run_raw([testenv.binary("kvctl"), "bench", "put", "--total", "20", "--val-size", "1700000",
                             "--connections", "1", "--streams", "1", "-w", "json"])
        self.assertEqual(done.returncode, NO, done.stdout + done.stderr)
        self.assertEqual(list(json.loads(done.stdout)["errors"].values()), [20])


class Log(unittest.TestCase):
    """kvwal with the log of a member."""

    def setUp(self):
        self.cluster = Cluster("kvd", 1)
        self.addCleanup(self.cluster.__exit__, None, None, None)
        server = self.server = self.cluster.servers[0]
        server.start().wait_healthy()
        environment = testenv.environment(KVCTL_ENDPOINTS=server.endpoint)
        lines = b"".join(b'{"key":"wal/%03d","value":"value %d"}\n' % (n, n) for n in range(300))
        subprocess.run([testenv.binary("kvctl"), "import", "-q"], input=lines, check=True, env=environment)
        subprocess.run([testenv.binary("kvctl"), "put", "cfg/x", "found"], check=True, env=environment,
                       stdout=subprocess.DEVNULL)

    def kvwal(self, *arguments, code=OK) -> str:
        done = subprocess.run([testenv.binary("kvwal"), *arguments], capture_output=True, env=testenv.environment(),
                              timeout=60 * testenv.time_scale(), check=False)
        self.assertEqual(done.returncode, code, f"kvwal {arguments}: {done.stderr.decode()}")
        self.stderr = done.stderr.decode()
        return done.stdout.decode()

    def entries(self, *arguments) -> list:
        return [json.loads(line) for line in self.kvwal("dump", str(self.server.data_dir), "-w", "jsonl", *arguments)
                .splitlines()]

    def test_a_member_can_run_and_start_while_its_log_is_read(self):
        directory = str(self.server.data_dir)
        self.assertIn("OK", self.kvwal("verify", directory))
        self.assertTrue(self.kvwal("ls", directory))
        wait_until(lambda: "segment-000001/000003.log" in self.kvwal("ls", directory + "/member/wal/"), "it lists the segments")
        with Api(self.server.endpoint) as api:
            for _ in range(20):
                api.put(b"large", b"x" * 100_000)
        # The program cannot finish, because nobody reads its output.
        with subprocess.Popen([testenv.binary("kvwal"), "dump", directory, "--values=escaped"], stdout=subprocess.PIPE,
                              env=testenv.environment()) as reader:
            self.assertTrue(reader.stdout.read(1))
            self.server.terminate()
            self.server.start().wait_healthy()
            self.assertIsNone(reader.poll())
            self.assertIn(b"cfg/x", reader.stdout.read())
        self.assertEqual(reader.returncode, OK)

    def test_a_log_that_ends_before_the_state_is_damaged(self):
        with Api(self.server.endpoint) as api:
            wait_until(lambda: api.put(b"k", b"v") and (self.server.log_dir / "SEGMENTS").exists(), "it has segments")
            for n in range(10):
                api.put(b"large/%d" % n, os.urandom(30_000))
        self.server.terminate()
        log = max(self.server.log_dir.rglob("*.log"))
        os.truncate(log, log.stat().st_size // 2)
        directory = str(self.server.data_dir)
        self.kvwal("verify", directory, code=DATA)
        self.assertRegex(self.stderr, r"entry \d+: is missing at the end of the log; .* kvsnap salvage")
        self.assertIn(f"kvsnap salvage {directory} ", self.stderr)
        self.assertNotIn("Nothing was lost", salvage_and_restore(self.server.data_dir))
        self.server.start().wait_healthy()
        with Api(self.server.endpoint) as api:
            self.assertEqual(api.range(b"large/9").count, 1)

    def test_a_salvage_says_that_nothing_is_lost_only_if_the_end_of_the_log_is_intact(self):
        with Api(self.server.endpoint) as api:
            wait_until(lambda: api.put(b"k", b"v") and "segment-000001" in self.kvwal("ls", str(self.server.log_dir)),
                       "it has segments")
            for key in (b"first-of-three", b"second", b"third"):
                api.put(key, os.urandom(40_000))
        self.server.terminate()
        log = max(self.server.log_dir.glob("segment-*/*.log"))
        whole = log.read_bytes()

        def is_complete() -> bool:
            with tempfile.TemporaryDirectory() as work:
                done = subprocess.run([testenv.binary("kvsnap"), "salvage", self.server.data_dir, f"{work}/salvaged"], capture_output=True,
                                      text=True, check=True, env=testenv.environment())
            return "Nothing was lost" in done.stderr

        log.write_bytes(whole.replace(b"first-of-three", b"first-of-tHree"))
        self.assertTrue(is_complete())
        log.write_bytes(whole.replace(b"first-of-three", b"first-of-tHree").rstrip(b"\0")[:-50_000])
        self.assertFalse(is_complete())
        log.unlink()
        self.assertFalse(is_complete())
        shutil.rmtree(log.parent)
        self.assertFalse(is_complete())

    def test_a_directory_that_must_not_be_read(self):
        self.server.data_dir.chmod(0)
        self.addCleanup(self.server.data_dir.chmod, 0o700)
        with tempfile.TemporaryDirectory() as directory:  # the original may be out of the user's reach
            os.chmod(directory, 0o755)
            original = Path(testenv.binary("kvwal"))
            program = Path(directory) / "bin" / "kvwal"
            program.parent.mkdir()
            shutil.copy(original, program)
            libraries = original.parents[1] / "lib"
            if libraries.is_dir():
                shutil.copytree(libraries, Path(directory) / "lib", symlinks=True)
            user = {"user": 65534, "group": 65534, "extra_groups": []} if os.geteuid() == 0 else {}
            done = subprocess.run([program, "verify", str(self.server.data_dir)], capture_output=True, text=True,
                                  env=testenv.environment(), check=False, **user)
        self.assertEqual(done.returncode, NO_PERMISSION, done.stderr)
        self.assertIn("permission denied", done.stderr)

    def test_the_end_of_a_log_looks_as_it_does_in_the_whole(self):
        def ctl(*words) -> str:
            return subprocess.run([testenv.binary("kvctl"), *words], capture_output=True, text=True, check=True,
                                  env=testenv.environment(KVCTL_ENDPOINTS=self.server.endpoint)).stdout

        def compare():
            whole = self.entries()
            for count in range(1, 8):
                self.assertEqual(self.entries("--tail", str(count)), whole[-count:])
                self.assertEqual(self.entries("--from", str(whole[-count]["index"])), whole[-count:])

        for words in (("put", "end/a", "1"), ("put", "end/b", "2"), ("del", "--prefix", "end/"), ("put", "end/a", "3")):
            ctl(*words)
        compare()
        # Now only the earlier entries tell which keys were deleted.
        ctl("compaction", "--physical", str(json.loads(ctl("get", "end/a", "-w", "json"))["header"]["revision"]))
        self.server.terminate()
        compare()
        with tempfile.TemporaryDirectory() as directory:  # a log without a database
            log = shutil.copytree(self.server.data_dir / "member/wal", f"{directory}/log")
            lines = self.kvwal("dump", log, "-w", "jsonl").splitlines()
            for count in range(1, 8):
                self.assertEqual(self.kvwal("dump", log, "-w", "jsonl", "--tail", str(count)).splitlines(), lines[-count:])

    def test_whole_log(self):
        self.server.terminate()
        directory = str(self.server.data_dir)
        self.kvwal("verify", directory)
        self.assertTrue(self.kvwal("ls", directory).strip())
        entries = self.entries()
        indexes = [entry["index"] for entry in entries]
        self.assertEqual(indexes, list(range(indexes[0], indexes[0] + len(indexes))))
        self.assertEqual([e["index"] for e in self.entries("--from", "2", "--to", "4")], [2, 3, 4])
        self.assertNotIn("found", self.kvwal("dump", directory, "--values", "none"))

    def test_entries_are_selected_by_what_they_do(self):
        with Api(self.server.endpoint) as api:
            revision = api.put_if(b"txn/x", b"1", 0).header.revision
            api.put_if(b"txn/x", b"2", 0)  # fails
            run_kvctl = {"check": True, "env": testenv.environment(KVCTL_ENDPOINTS=self.server.endpoint),
                         "stdout": subprocess.DEVNULL}
            subprocess.run([testenv.binary("kvctl"), "del", "txn/", "--prefix"], **run_kvctl)
        directory = str(self.server.data_dir)
        found = self.entries("--key", "txn/x")
        self.assertEqual([(e["op"], e.get("revision"), e.get("changed"), e.get("succeeded")) for e in found],
                         [("txn", revision, None, True), ("txn", None, False, None), ("delete", revision + 1, None, None)])
        self.assertEqual(self.entries("--prefix", "txn/", "--type", "delete"), found[-1:])
        self.assertEqual(self.entries("--from", str(found[1]["index"]), "--since", found[1]["time"]), found[1:])
        until = self.entries("--until", found[0]["time"])
        self.assertIn(found[0], until)
        self.assertEqual(until[-1]["time"], found[0]["time"])  # the next entry may have the same time
        self.assertEqual(self.kvwal("grep", "txn", directory, "--type", "txn").count("txn/x"), 6)
        self.assertRegex(self.kvwal("grep", "cfg/x", directory), r'put key="cfg/x" .* value="found" -> revision \d+\n')
        self.kvwal("grep", "nowhere", directory, code=NO)
        self.kvwal("dump", directory, "--type", "putt", code=USAGE)
        statistics = json.loads(self.kvwal("stat", directory, "--prefix", "txn/", "-w", "jsonl"))
        self.assertEqual((statistics["entries"], statistics["keys"][0]["key"]), (3, "txn/x"))
        self.assertIn('"txn/"', self.kvwal("stat", directory))

    def kvctl(self, *words: str, text: str = "", code: int = OK) -> str:
        done = subprocess.run([testenv.binary("kvctl"), *words], input=text, capture_output=True, text=True, check=False,
                              env=testenv.environment(KVCTL_ENDPOINTS=self.server.endpoint))
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stdout

    def test_a_key_selects_the_transactions_that_write_it(self):
        files, directory = self.cluster.directory / "files", str(self.server.data_dir)
        files.mkdir()
        for n in range(300):  # more than fit in one transaction, so they are nested
            (files / f"{n:03}").write_text(f"first {n}")
        self.kvctl("apply", str(files), "w/")
        (files / "000").write_text("second")
        (files / "001").unlink()
        self.kvctl("apply", str(files), "w/", "--prune")
        self.kvctl("txn", text='version("w/299") = "1"\n\nput other 1\n\nput w/299 untaken\n\n')
        self.kvctl("del", "w/00", "--prefix")
        self.server.terminate()
        first, second, third, _ = self.entries("--tail", "4", "--type", "txn", "--type", "delete")

        self.assertEqual(self.entries("--key", "w/299"), [first])
        self.assertEqual(self.entries("--key", "w/299", "--type", "put"), [first])
        self.assertEqual(self.entries("--key", "w/299", "--type", "txn"), [first, second, third])
        self.assertEqual(self.entries("--key", "w/000", "--type", "put"), [first, second])
        self.assertEqual([self.entries("--key", "w/001", "--type", kind) for kind in ("put", "delete")], [[first], [second]])
        self.assertEqual(self.entries("--key", "w/00never"), [])
        self.kvwal("grep", "w/never", directory, code=NO)

        self.assertRegex(self.kvwal("grep", "w/299", directory), r'\A.* selected=\[put key="w/299" [^;]*value="first 299"\] -> revision.*\n\Z')
        self.assertIn('selected=[delete_range key="w/001"]', self.kvwal("dump", directory, "--key", "w/001"))
        self.assertIn("; 92 more]", self.kvwal("dump", directory, "--prefix", "w/2"))
        self.assertEqual(self.kvwal("dump", directory, "--prefix", "w/2", "--values", "escaped").count('value="first'), 100)
        self.assertNotIn("first", self.kvwal("dump", directory, "--prefix", "w/2", "--values", "none"))

    def test_a_refused_write_never_looks_like_a_change(self):
        def outcomes():
            return [line.split(" -> ")[1] for line in self.kvwal("grep", "tried", str(self.server.data_dir)).splitlines()]

        revision = self.kvctl("put", "tried", "1", "--print-rev").strip()
        self.kvctl("put", "tried", "2", "--if-absent", code=2)
        last = self.kvctl("put", "other", "1", "--print-rev").strip()
        self.server.terminate()
        self.assertEqual(outcomes(), [f"revision {revision}", "no change"])
        self.server.start().wait_healthy()
        self.kvctl("compaction", last, "--physical")
        self.server.terminate()
        self.assertEqual(outcomes(), ["outcome unknown"] * 2)

    def test_the_directory_of_etcd_is_named_as_such(self):
        data = self.cluster.directory / "etcd"
        for file in (data / "member/snap/db", data / "member/wal/0000000000000000-0000000000000000.wal"):
            file.parent.mkdir(parents=True)
            file.write_bytes(bytes(4096))
        for command in (["ls"], ["dump"], ["dump", "--follow"], ["grep", "k"], ["stat"], ["verify"]):
            for directory in (data, data / "member/wal"):
                self.kvwal(*command, str(directory), code=NO_INPUT)
                self.assertIn("belongs to etcd", self.stderr)

    def test_entries_are_selected_by_their_revision_and_from_the_end(self):
        with Api(self.server.endpoint) as api:
            revisions = [api.put(b"tail", b"%d" % n).header.revision for n in range(5)]
        self.server.terminate()
        directory, entries = str(self.server.data_dir), self.entries()
        self.assertEqual([e["value"] for e in self.entries("--rev", str(revisions[2]))], ["2"])
        self.kvwal("dump", directory, "--rev", "100000", code=NO)
        self.assertIn("--since", self.stderr)
        self.assertEqual([self.entries("--tail", n) for n in ("0", "2", "100000")], [[], entries[-2:], entries])
        self.assertEqual([e["value"] for e in self.entries("--key", "tail", "--tail", "2")], ["3", "4"])
        archive = str(self.cluster.directory / "archive")
        self.kvwal("archive", directory, "--to", archive)
        self.assertEqual(self.kvwal("dump", archive, "--tail", "3").splitlines(), self.kvwal("dump", archive).splitlines()[-3:])

        self.server.start().wait_healthy()
        wait_until(lambda: json.loads(self.kvwal("verify", directory, "-w", "json"))["committed"] >= entries[-1]["index"], "the commit")
        with subprocess.Popen([testenv.binary("kvwal"), "grep", "tail", directory, "--follow", "--tail=1"], stdout=subprocess.PIPE,
                              env=testenv.environment()) as follower, Api(self.server.endpoint) as api:
            try:
                self.assertIn(b'value="4"', follower.stdout.readline())
                for value in (b"5", b"6"):
                    api.put(b"tail", value)
                self.assertRegex(follower.stdout.readline() + follower.stdout.readline(), b'value="5" -> outcome unknown\n.*value="6"')
            finally:
                follower.kill()

    def test_what_is_printed_can_be_given_back(self):
        with Api(self.server.endpoint) as api:
            api.put(b"large", b"x" * 100_000)
            member = api.status().header.member_id
        subprocess.run([testenv.binary("kvctl"), "del", "large", "--endpoints", self.server.endpoint], check=True, capture_output=True,
                       env=testenv.environment())
        self.server.terminate()
        directory = str(self.server.data_dir)
        lines = self.kvwal("dump", directory).splitlines()
        self.assertRegex("\n".join(lines), f"publish_member member={member:x} ")
        for line in {line.split()[3]: line for line in lines}.values():
            _, _, moment, kind, *_ = line.split()
            times = [] if moment == "-" else ["--since", moment, "--until", moment]
            self.assertIn(line, self.kvwal("dump", directory, "--type", kind, *times))
        self.assertEqual(self.entries("--type", "command"), [e for e in self.entries() if e["type"] == "command"])
        for option in ("--type=", "--user=", "--key="):
            self.kvwal("dump", directory, option, code=USAGE)

        self.assertRegex(self.kvwal("grep", "large", directory), r'value_bytes=100000 .*value="x{256}"\.\.\. -> revision')
        self.assertIn("x" * 100_000, self.kvwal("grep", "large", directory, "--values=escaped"))
        self.assertEqual(len(self.entries("--key", "large")[0]["value"]), 100_000)
        self.assertRegex(self.kvwal("ls", directory), r"\Aterm ")
        self.assertNotIn("MANIFEST", self.kvwal("ls", directory))
        self.assertRegex(self.kvwal("verify", directory), r"\nentries +\d+ to \d+\n")
        self.assertTrue(json.loads(self.kvwal("verify", directory, "-w", "jsonl"))["ok"])

    def test_new_entries_can_be_followed(self):
        with subprocess.Popen([testenv.binary("kvwal"), "grep", "new", str(self.server.data_dir), "--follow"],
                              stdout=subprocess.PIPE, env=testenv.environment()) as follower:
            with Api(self.server.endpoint) as api:
                for n in range(2):
                    api.put(b"new", b"%d" % n)
                for n in range(2):
                    self.assertIn(b'value="%d"' % n, follower.stdout.readline())
            follower.kill()

    def test_the_dump_has_users_but_no_secrets(self):
        environment = testenv.environment(KVCTL_ENDPOINTS=self.server.endpoint)
        for arguments in (["user", "add", "root:secret"], ["user", "grant-role", "root", "root"], ["role", "add", "reader"],
                          ["role", "grant-permission", "reader", "read", "a", "b"], ["auth", "enable"],
                          ["put", "as", "root", "--user", "root:secret"]):
            subprocess.run([testenv.binary("kvctl"), *arguments], check=True, env=environment, stdout=subprocess.DEVNULL)
        self.server.terminate()
        entries = self.entries()
        found = {entry["op"]: entry for entry in entries if "op" in entry}
        self.assertEqual(found["user-add"]["user"], "root")
        self.assertEqual(found["role-grant-permission"]["permission"], "READ")
        self.assertEqual(found["authenticate"]["user"], "root")
        self.assertEqual([e["as_user"] for e in entries if e.get("key") == "as"], ["root"])
        self.assertEqual([[e["key"] for e in self.entries("--user", user) if "key" in e] for user in ("root", "roo")], [["as"], []])
        text = self.kvwal("dump", str(self.server.data_dir)) + json.dumps(entries)
        self.assertIn('as "root"', text)
        for secret in ("$2a$", "$2b$", "hash", "digest", "secret"):
            self.assertNotIn(secret, text)

    def test_after_kill(self):
        self.server.kill()
        self.kvwal("verify", str(self.server.data_dir))
        self.assertIn("found", self.kvwal("dump", str(self.server.data_dir)))

    def test_reading_changes_nothing(self):
        self.server.terminate()
        before = {p: p.read_bytes() for p in self.server.data_dir.rglob("*") if p.is_file()}
        for verb in ("ls", "dump", "verify"):
            self.kvwal(verb, str(self.server.data_dir))
        self.assertEqual({p: p.read_bytes() for p in self.server.data_dir.rglob("*") if p.is_file()}, before)

    def test_flipped_byte(self):
        with Api(self.server.endpoint) as api:
            for value in (b"too short to be compressed", b"a later entry"):
                api.put(b"k", value)
        self.server.terminate()
        wal = self.server.log_dir
        victim = next(p for p in sorted(wal.rglob("*")) if p.suffix in (".log", ".ldb") and b"too short" in p.read_bytes())
        data = bytearray(victim.read_bytes())
        data[data.index(b"too short")] ^= 0x40
        victim.write_bytes(data)
        self.kvwal("verify", str(self.server.data_dir), code=DATA)
        self.assertRegex(self.stderr, r"(entry|byte) \d+", "it does not name the place")
        self.assertIn("noop", self.kvwal("dump", str(self.server.data_dir), code=DATA), "the entries before the damage")
        self.assertEqual(self.server.start().wait_exit(20), DATA)

    def test_missing_log(self):
        self.kvwal("verify", "/no/such/directory", code=NO_INPUT)
        self.kvwal("fly", str(self.server.data_dir), code=USAGE)
        self.kvwal("dump", code=USAGE)


if __name__ == "__main__":
    unittest.main(verbosity=1)
