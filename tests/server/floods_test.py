#!/usr/bin/env python3
"""While some clients send far more than the server can answer, or read no responses, others are served and memory stays bounded."""

import resource
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv  # noqa: E402
from api import rpc_pb2  # noqa: E402
from cluster import Cluster  # noqa: E402
from floods import KINDS, Flood, fill  # noqa: E402
from quiet_client import QuietClient, percentile, resident_bytes  # noqa: E402
from waiting import wait_until  # noqa: E402

SECONDS = 1.5  # of each flood
# Generous, as the floods also take time from the quiet client. Without limits for each connection, it waits for many seconds,
# and the server needs gigabytes.
MEDIAN_MAX = 1.0 * testenv.time_scale()
WAIT_MAX = 10 * testenv.time_scale()
MEMORY_MAX = 600 << 20
OPEN_FILES = 1024


class Floods(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        resource.setrlimit(resource.RLIMIT_NOFILE, (OPEN_FILES, OPEN_FILES))  # also for the server
        cls.cluster = Cluster("kvd", 1, tls=True)
        cls.cluster.start()
        cls.server = cls.cluster.servers[0]
        cls.client = QuietClient(cls.server).__enter__()
        fill(cls.client.connections[0])

    @classmethod
    def tearDownClass(cls):
        cls.client.__exit__(None, None, None)
        cls.cluster.__exit__(None, None, None)

    def test_others_are_served_and_memory_is_bounded(self):
        for name, kind in KINDS.items():
            if name == "idle":
                continue
            with self.subTest(kind.what):
                before = resident_bytes(self.server)
                with Flood(name, self.server):
                    taken = self.client.latencies(SECONDS)
                    new = self.client.new_connection()
                    used = resident_bytes(self.server) - before
                print(f"{name}: median {1000 * percentile(taken, 0.5):.1f} ms, maximum {1000 * max(taken):.1f} ms,"
                      f" {1000 * new:.1f} ms on a new connection, {used >> 20} MiB more", flush=True)
                self.assertEqual(self.client.failures, 0)
                self.assertLess(percentile(taken, 0.5), MEDIAN_MAX)
                self.assertLess(max(*taken, new), WAIT_MAX)
                if testenv.time_scale() == 1:  # sanitizers need more
                    self.assertLess(used, MEMORY_MAX)

    def test_idle_connections_leave_files_for_the_disk_and_room_for_other_addresses(self):
        with Flood("idle", self.server):
            self.client.new_connection()
            api = self.client.connections[0]
            for number in range(40):
                api.put(b"large/%d" % number, bytes(1 << 20), timeout=60)
            api.maintenance.Defragment(rpc_pb2.DefragmentRequest(), timeout=60)
            self.client.latencies(SECONDS)
            self.assertTrue(self.server.is_running(), self.server.log_tail())
        self.server.wait_for_log("event=connections-refused")
        wait_until(lambda: self.server.metric("kvd_client_connections") < 20, "the connections are closed", 60)
        self.assertGreater(self.server.metric("kvd_client_connections_refused_by_address_total"), 0)


if __name__ == "__main__":
    unittest.main(verbosity=1)
