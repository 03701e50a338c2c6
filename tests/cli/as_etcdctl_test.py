#!/usr/bin/env python3
"""kvctl under the name etcdctl: arguments with dashes, the format protobuf, and check perf."""

import signal
import subprocess
import time
import unittest

from cli_test import CONFLICT, LIMIT, NO, OK, USAGE, KvctlTestCase

import testenv
from api import Api, rpc_pb2
from waiting import wait_until


class AsEtcdctl(KvctlTestCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.program = cls.directory / "etcdctl"
        cls.program.symlink_to(testenv.binary("kvctl"))


class Dashes(AsEtcdctl):
    """Each test runs etcd's own etcdctl too."""

    def commands(self) -> list:
        return [[program, "--endpoints", self.server.endpoint] for program in (testenv.tool("etcdctl", "etcd-client"), self.program)]

    def test_values_are_stored_as_given(self):
        cases = (("put k -", b"input", b"-"), ("put k -", b"", b"-"), ("put -- k -", b"", b"-"), ("put k -- -1", b"", b"-1"),
                 ("put k @/etc/passwd", b"", b"@/etc/passwd"), ("put k @@a", b"", b"@@a"), ("put k", b"-", b"-"),
                 ("txn", b"\nput k -\n\n\n", b"-"), ("txn", b"\nput k -- -1\n\n\n", b"-1"))
        for command in self.commands():
            for line, stdin, value in cases:
                self.kvctl("put", "k", "before")
                done = self.run_raw([*command, *line.split()], stdin)
                self.assertEqual((done.returncode, self.kvctl("get", "k", "-w", "raw")), (OK, value), done)

    def test_a_missing_value_does_not_empty_the_key(self):
        self.kvctl("put", "k", "before")
        for command in self.commands():
            self.assertNotEqual(self.run_raw([*command, "put", "k"]).returncode, OK, command)
            self.assertEqual(self.kvctl("get", "k", "-w", "raw"), b"before")

    def test_two_dashes_only_end_the_options_of_lock_and_elect(self):
        for command in self.commands():
            for name in ("name", "-name"):
                done = self.run_raw([*command, "lock", "--", name, "printenv", "ETCD_LOCK_KEY"])
                self.assertRegex(done.stdout.decode(), f"^{name}/", done)
            for line, value in (("a -", b"-"), ("b -- -1", b"-1"), ("-- -c v", b"v")):
                with subprocess.Popen([*command, "elect", *line.split()], stdout=subprocess.PIPE, env=self.environment()) as process:
                    printed = [process.stdout.readline() for _ in range(2)]
                    wait_until(lambda process=process: process.send_signal(signal.SIGINT) or process.poll() is not None, "it resigns")
                self.assertEqual(printed[1], value + b"\n", (command, line))
                self.kvctl("del", "--", printed[0].strip())


class Protobuf(AsEtcdctl):
    def output(self, line: str, stdin: bytes = b"", program: str = "") -> bytes:
        done = self.run_raw([program or self.program, "--endpoints", self.server.endpoint, "-w", "protobuf", *line.split()], stdin)
        self.assertEqual(done.returncode, OK, (line, done.stderr))
        return done.stdout

    def test_the_bytes_are_those_of_etcdctl(self):
        self.shell(r"printf 'a\0\377\n' | kvctl put same/a && kvctl put same/b 2 && kvctl role add r && kvctl user add u --no-password")
        real = testenv.tool("etcdctl", "etcd-client")
        for line in ("get same/a", "get same/ --prefix --limit 1 --keys-only", "del none", "member list",
                     "alarm list", "role list", "role get r", "user list", "user get u", "txn"):
            stdin = b"\nget same/b\n\n\n"
            self.assertEqual(self.output(line, stdin), self.output(line, stdin, real), line)

    def test_changes_and_events_are_messages_of_the_api(self):
        first = rpc_pb2.PutResponse.FromString(self.output("put k 1")).header.revision
        self.assertEqual(rpc_pb2.PutResponse.FromString(self.output("put k 2 --prev-kv")).prev_kv.value, b"1")
        self.assertEqual(rpc_pb2.WatchResponse.FromString(self.output(f"watch k --rev {first} --once")).events[0].kv.value, b"1")
        self.assertEqual(rpc_pb2.LeaseGrantResponse.FromString(self.output("lease grant 600")).TTL, 600)
        self.kvctl("endpoint", "status", "-w", "protobuf", code=USAGE)


class CheckPerf(AsEtcdctl):
    flags = ("--max-request-bytes=2000",)

    def keys(self) -> list:
        with Api(self.server.endpoint) as api:
            return list(api.range(b"/etcdctl-check-perf/", range_end=b"/etcdctl-check-perf0").kvs)

    def writing(self, *options: str) -> subprocess.Popen:
        process = self.enterContext(subprocess.Popen([self.program, "check", "perf", *options], stdout=subprocess.PIPE, text=True,
                                                     env=self.environment()))
        self.addCleanup(process.kill)
        wait_until(self.keys, "the first write")
        return process

    def test_the_verdict_follows_from_the_figures_and_nothing_is_left(self):
        self.kvctl("put", "kept", "v")
        done = self.run_raw([self.program, "check", "perf", "--load=small", "--duration=1s", "--auto-compact", "--auto-defrag"])
        *steps, rate, slowest, deviation, verdict = done.stdout.decode().splitlines()
        self.assertEqual([step.split()[0] for step in steps], ["Compacting", "Compacted", "Defragmenting", "Defragmented"])
        writes = int(rate.split()[-2])
        self.assertTrue(135 <= writes <= 200 if rate.startswith("PASS") else writes <= 135, rate)
        for line, limit in ((slowest, 0.5), (deviation, 0.1)):
            self.assertEqual(line.startswith("PASS"), float(line.split()[-1][:-1]) <= limit, line)
        passes = all(line.startswith("PASS") for line in (rate, slowest, deviation))
        self.assertEqual((verdict, done.returncode), ("PASS", OK) if passes else ("FAIL", NO))
        self.assertEqual((self.keys(), self.kvctl("get", "kept", "-w", "raw")), ([], b"v"))
        self.kvctl("get", "kept", "--rev", "2", code=LIMIT)

    def test_a_stall_fails(self):
        process = self.writing("--duration=5s")
        self.server.pause()
        time.sleep(2)
        self.server.resume()
        self.assertIn("Slowest request took too long", process.communicate()[0])
        self.assertEqual(process.returncode, NO)

    def test_refused_writes_fail(self):
        printed = self.kvctl("check", "perf", "--duration=1s", "--prefix", "p" * 800, code=NO)
        self.assertIn(b"FAIL: too many errors\nFAIL: ERROR(etcdserver: request is too large) -> ", printed)

    def test_a_signal_removes_the_keys_and_an_endpoint_may_be_down(self):
        process = self.writing("--endpoints", f"{self.server.endpoint},unix://{self.directory}/none", "--dial-timeout=1s")
        self.assertEqual({(len(kv.key), len(kv.value)) for kv in self.keys()}, {(20 + 256, 1024)})
        process.terminate()
        self.assertEqual((process.wait(), self.keys()), (1, []))

    def test_a_prefix_with_keys_is_left_alone(self):
        self.kvctl("put", "mine/a", "v")
        self.kvctl("check", "perf", "--prefix", "mine/", code=CONFLICT)
        for wrong in ("--prefix=", "--load=xxl", "--duration=0"):
            self.kvctl("check", "perf", wrong, code=USAGE)
        self.kvctl("get", "mine/a")


if __name__ == "__main__":
    unittest.main()
