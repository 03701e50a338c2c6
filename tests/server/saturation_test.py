#!/usr/bin/env python3
"""A saturated member drops no write, still compacts its history, and lets no request wait for a sync of its state."""

import os
import signal
import subprocess
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from api import Api, rpc_pb2
from cluster import Cluster
from live_files import files_now
from waiting import wait_until

PATIENT = ("--election-timeout=20000", "--heartbeat-interval=100")  # requests then have 45 s
SECONDS = 120


def bench(cluster, *words: str) -> subprocess.Popen:
    command = [testenv.binary("kvctl"), f"--endpoints={cluster.endpoints}", f"--command-timeout={SECONDS}s", "bench", *words]
    return subprocess.Popen([*command, "--warm-up=0s", "--quiet"], env=testenv.environment(), stdout=subprocess.PIPE,
                            stderr=subprocess.STDOUT, text=True)


class Saturation(unittest.TestCase):
    def test_more_than_the_link_to_the_leader_can_queue_is_applied_whole(self):
        cluster = self.enterContext(Cluster("kvd", 3, flags=PATIENT))
        leader, follower = cluster.leader(SECONDS), cluster.follower()
        clients = [self.enterContext(Api(follower.endpoint)) for _ in range(16)]
        for client in clients:
            client.put(b"connected", b"")
        leader.pause()
        value = os.urandom(1_000_000)
        calls = [clients[number % len(clients)].kv.Put.future(rpc_pb2.PutRequest(key=b"large/%d" % number, value=value), timeout=SECONDS)
                 for number in range(128)]
        wait_until(lambda: follower.metric("etcd_server_proposals_pending") == len(calls), "the follower has all requests", SECONDS)
        leader.resume()
        self.assertEqual({call.exception() for call in calls}, {None})
        self.assertEqual(clients[0].range(b"large/", range_end=b"large0", count_only=True).count, len(calls))

    def check_history_levels_off(self, value_bytes: int, keys: int, total: int) -> None:
        """The clients write far more than the quota, and compact after each eighth of it."""
        quota = 64_000_000
        cluster = self.enterContext(Cluster("kvd", 1, flags=(f"--quota-backend-bytes={quota}", *PATIENT)))
        api = self.enterContext(Api(cluster.servers[0].endpoint))
        value, per_request = os.urandom(value_bytes), max(1, 10_000 // value_bytes)

        def write(number: int) -> None:
            puts = [{"request_put": {"key": b"key/%d" % ((number * per_request + i) % keys), "value": value}} for i in range(per_request)]
            revision = api.kv.Txn(rpc_pb2.TxnRequest(success=puts), timeout=SECONDS).header.revision
            if revision % (quota // 8 // (per_request * value_bytes)) == 0:
                api.kv.Compact(rpc_pb2.CompactionRequest(revision=revision, physical=True), timeout=SECONDS)

        with ThreadPoolExecutor(32) as pool:
            list(pool.map(write, range(total // (per_request * value_bytes))))
        self.assertNotIn("NOSPACE", cluster.servers[0].log())
        wait_until(lambda: api.status().dbSize < quota, "the space is released", SECONDS)

    def test_the_history_of_small_values_levels_off(self):
        self.check_history_levels_off(value_bytes=100, keys=10_000, total=70_000_000)

    def test_the_history_of_large_values_levels_off(self):
        self.check_history_levels_off(value_bytes=200_000, keys=20, total=400_000_000)

    def test_the_thread_that_applies_entries_syncs_nothing(self):
        """The writes fill several write buffers, and the log is compacted several times."""
        cluster = self.enterContext(Cluster("kvd", 1, flags=("--snapshot-count=2000", "--snapshot-catchup-entries=100")))
        server = cluster.servers[0]
        with Api(server.endpoint) as api:
            api.put(b"first", b"")
        wait_until(lambda: list(server.home.glob("snap/*/generation-*/*.log")), "the state has its usual layout")
        tasks = Path(f"/proc/{server.process.pid}/task")
        (thread,) = (task.name for task in tasks.iterdir() if (task / "comm").read_text() == "apply\n")
        with Api(server.endpoint) as api:
            api.put(b"second", b"")
        command = [testenv.tool("strace", "strace"), "-p", thread, "--trace=fsync,fdatasync,pwrite64", "-o", cluster.directory / "calls"]
        with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as strace:
            try:
                self.assertIn("attached", strace.stderr.readline())
                with bench(cluster, "put", "--total=10000", "--val-size=4000") as load:
                    self.assertEqual(load.wait(), 0, load.stdout.read())
                wait_until(lambda: len(files_now(server.home, "snap/*/generation-*/*.ldb")) >= 3, "the state was flushed")
            finally:
                strace.send_signal(signal.SIGINT)
        calls = (cluster.directory / "calls").read_text()
        self.assertIn("pwrite64(", calls)
        self.assertEqual([line for line in calls.splitlines() if line.startswith(("fsync", "fdatasync"))], [])


if __name__ == "__main__":
    unittest.main()
