#!/usr/bin/env python3
"""Under every limit of open files or threads, a program either does its work or names the cause. It neither waits nor blames the data."""

import os
import resource
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from api import Api, grpc
from cluster import Cluster
from thread_limit import as_user_without_processes
from waiting import wait_until

EXIT_UNAVAILABLE, EXIT_OS = 69, 71


class FewDescriptors(unittest.TestCase):
    LOWEST, CAUSE = 6, "Too many open files"

    def limited(self, limit):
        return ["prlimit", f"--nofile={limit}"]

    def raise_limit_until_it_works(self, program, *arguments):
        with self.subTest(program=program, arguments=arguments):
            for limit in range(self.LOWEST, 100):
                done = subprocess.run([*self.limited(limit), testenv.binary(program), *arguments], text=True,
                                      capture_output=True, env=testenv.environment(), timeout=25 * testenv.time_scale(), check=False)
                if done.returncode == 0:
                    return
                self.assertIn(done.returncode, (EXIT_UNAVAILABLE, EXIT_OS), f"limit {limit}: {done.stderr}")
                self.assertRegex(done.stderr, self.CAUSE)
                self.assertNotIn("damaged", done.stdout + done.stderr)
                self.assertNotIn("saved and verified", done.stdout)
            self.fail("no limit is enough")

    def test_all_programs(self):
        check = self.raise_limit_until_it_works
        with Cluster("kvd", 1) as cluster:
            server, backup = cluster.servers[0], cluster.directory / "backup"
            with Api(server.endpoint) as api:
                api.put(b"key", b"value")
            for command in (["get", "key"], ["defrag"], ["snapshot", "save", backup], ["endpoint", "status", "--cluster"],
                            ["lock", "name", "true"], ["bench", "put", "--total=20", "--connections=8", "--warm-up=0s"]):
                check("kvctl", "--endpoints", server.endpoint, *command)
            check("kvsnap", "info", f"http://{server.endpoint}")
            server.terminate()
            check("kvsnap", "verify", server.data_dir)
            check("kvsnap", "salvage", server.data_dir, cluster.directory / "salvaged")
            check("kvsnap", "restore", backup, "--data-dir", cluster.directory / "restored")
            for command in (["verify"], ["dump"]):
                check("kvwal", *command, server.data_dir)
            check("kvd", "recover", *server.command()[1:])
            with Api(server.start().wait_healthy().endpoint) as api:
                self.assertEqual(api.range(b"key").kvs[0].value, b"value")


class RunningMember(unittest.TestCase):
    def setUp(self):
        self.server = self.enterContext(Cluster("kvd", 1)).servers[0]
        self.api = self.enterContext(Api(self.server.endpoint))
        self.api.put(b"key", b"value")  # connects
        self.usual = resource.prlimit(self.server.process.pid, resource.RLIMIT_NOFILE)
        resource.prlimit(self.server.process.pid, resource.RLIMIT_NOFILE, (3, self.usual[1]))
        # More than a write buffer and several segments of the log, so that the member needs new files.
        self.written = 0
        while self.written < 200 and self.is_written_soon():
            self.written += 1
        self.assertLess(self.written, 200, "the member has not waited for a descriptor")

    def is_written_soon(self):
        try:
            self.api.put(b"%03d" % self.written, os.urandom(1 << 20), timeout=2)
            return True
        except grpc.RpcError:
            return False

    def assert_has_all(self):
        with Api(self.server.wait_healthy().endpoint) as api:
            self.assertGreaterEqual(api.range(b"0", range_end=b":", count_only=True).count, self.written)
            api.put(b"key", b"later")

    def test_it_waits_for_a_descriptor_and_goes_on(self):
        resource.prlimit(self.server.process.pid, resource.RLIMIT_NOFILE, self.usual)
        self.assert_has_all()

    def test_a_stop_ends_the_wait(self):
        self.server.terminate(15)  # the wait would last 30 s
        self.server.start()
        self.assert_has_all()


@unittest.skipUnless(as_user_without_processes(), "needs root")
class FewThreads(FewDescriptors):
    LOWEST, CAUSE = 1, "cannot create a thread|cannot start a process"

    def limited(self, limit):
        return [*as_user_without_processes(), "prlimit", f"--nproc={limit}"]

    def test_server(self):
        self.raise_limit_until_it_serves(EXIT_OS)

    def test_server_with_the_exit_codes_of_etcd(self):
        self.raise_limit_until_it_serves(2, KVD_AS_ETCD="true")

    def raise_limit_until_it_serves(self, code: int, **variables):
        with Cluster("kvd", 1) as cluster:
            server = cluster.servers[0]
            server.terminate()
            for limit in range(1, 100):
                with subprocess.Popen([*self.limited(limit), *server.command()], stderr=subprocess.PIPE, text=True,
                                      env=testenv.environment(**variables)) as process:
                    try:
                        wait_until(lambda: process.poll() is not None or server.is_healthy(), "kvd serves or exits", 60)
                        if process.poll() is None:
                            return
                    finally:
                        process.kill()
                    self.assertRegex(process.stderr.read(), self.CAUSE)
                    self.assertEqual(process.returncode, code)
            self.fail("no limit is enough")


if __name__ == "__main__":
    unittest.main()
