#!/usr/bin/env python3
"""Without a retention in the settings, a store keeps its history if it was created under the name etcd, whoever serves it later."""

import shutil
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from api import Api, grpc
from cluster import Cluster
from ports import free_port
from server import Server
from waiting import wait_until

FAKETIME = next(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"), None)
THREE_HOURS_LATER = {"LD_PRELOAD": str(FAKETIME), "FAKETIME": "+3h", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}


def kvctl(server, *words, check=True):
    return subprocess.run([testenv.binary("kvctl"), "--endpoints", server.endpoint, "--timeout=60s", *words],
                          capture_output=True, text=True, env=testenv.environment(), check=check)


def is_compacted(server):
    with Api(server.endpoint) as api:
        try:
            api.range(b"key", revision=2)
        except grpc.RpcError as error:
            return "compacted" in error.details()
    time.sleep(0.5)
    return False


class DefaultHistory(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.programs = {"kvd": testenv.binary("kvd"), "etcd": str(self.directory / "etcd")}
        (self.directory / "etcd").symlink_to(self.programs["kvd"])

    def server(self, name, program):
        server = Server("kvd", name, self.directory / name, free_port(), free_port(), program=self.programs[program])
        self.addCleanup(server.kill)
        return server

    def created_as(self, name, program):
        server = self.server(name, program).start().wait_healthy()
        for value in "123":
            kvctl(server, "put", "key", value)
        return server

    def handed_over(self, first, program):
        """Returns a member that has joined the cluster of `first`, and is now its only one."""
        second = self.server(f"{first.name}-successor", program)
        url = f"http://127.0.0.1:{second.peer_port}"
        kvctl(first, "member", "add", second.name, f"--peer-urls={url}")
        second.initial_cluster = f"{first.name}=http://127.0.0.1:{first.peer_port},{second.name}={url}"
        second.flags = ("--initial-cluster-state=existing",)
        second.start().wait_healthy(60)
        marker = "keeps-history"
        wait_until(lambda: (second.home / marker).exists() == (first.home / marker).exists(), "the first member has told the second")
        wait_until(lambda: kvctl(second, "member", "remove", first.name, check=False).returncode == 0, second.log_tail, seconds=60)
        first.kill()
        return second

    def restored_as(self, first, program):
        backup = self.directory / f"{first.name}.snap"
        kvctl(first, "snapshot", "save", backup)
        first.kill()
        server = self.server(f"{first.name}-restored", program)
        subprocess.run([testenv.binary("kvsnap"), "restore", backup, "--data-dir", server.data_dir, "--name", server.name,
                        f"--initial-cluster={server.name}=http://127.0.0.1:{server.peer_port}", "--bump-revision=0"],
                       capture_output=True, env=testenv.environment(), check=True)
        return server.start().wait_healthy()

    def later_as(self, server, program, *flags):
        server.terminate()
        server.program, server.environment, server.flags = self.programs[program], THREE_HOURS_LATER, server.flags + flags
        return server.start().wait_healthy()

    def test_the_name_at_the_creation_of_the_store_decides(self):
        if not FAKETIME or b"san_init" in Path(self.programs["kvd"]).read_bytes():
            self.skipTest("needs libfaketime, which sanitizers do not work with")
        keeping = [self.later_as(self.created_as("as-etcd", "etcd"), "etcd"),
                   self.later_as(self.created_as("renamed-to-kvd", "etcd"), "kvd"),
                   self.later_as(self.restored_as(self.created_as("saved-as-kvd", "kvd"), "etcd"), "etcd"),
                   self.later_as(self.handed_over(self.created_as("joined-by-kvd", "etcd"), "kvd"), "kvd")]
        # These start later, so the others have had the time to compact when these have done so.
        compacting = [self.later_as(self.created_as("with-retention", "etcd"), "etcd", "--auto-compaction-retention=1h"),
                      self.later_as(self.created_as("renamed-to-etcd", "kvd"), "etcd"),
                      self.later_as(self.handed_over(self.created_as("joined-by-etcd", "kvd"), "etcd"), "etcd")]
        for server in compacting:
            wait_until(lambda server=server: is_compacted(server), f"{server.name} compacts", seconds=180)
            server.wait_for_log("auto-compaction", "revision")
        for server in keeping:
            self.assertEqual(kvctl(server, "get", "key", "--rev=2").stdout, "key\n1\n", server.name)

    def test_a_member_that_has_lost_its_disk_does_not_decide_anew(self):
        with Cluster("kvd", 3) as cluster:
            lost = cluster.follower()
            lost.kill()
            shutil.rmtree(lost.data_dir)
            lost.program = self.programs["etcd"]
            lost.start().wait_healthy(60)
            self.assertEqual([server.name for server in cluster.servers if (server.home / "keeps-history").exists()], [])


if __name__ == "__main__":
    unittest.main()
