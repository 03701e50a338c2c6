#!/usr/bin/env python3
"""Under heavy writes, a member begins, copies and removes generations (libkv/mvcc/FORMAT.md). Nothing is lost."""

import os
import subprocess
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from api import Api, grpc, rpc_pb2
from cluster import Cluster
from waiting import wait_until

VALUE = os.urandom(256 << 10)
KEYS = 400


def count_keys(server) -> int | None:
    try:
        with Api(server.endpoint) as api:
            return api.range(b"key/", range_end=b"key0", count_only=True, serializable=True).count
    except grpc.RpcError:
        return None


class HeavyWrites(unittest.TestCase):
    def setUp(self):
        self.server = self.enterContext(Cluster("kvd", 1)).servers[0]
        self.api = self.enterContext(Api(self.server.endpoint))
        self.write(range(KEYS))
        wait_until(lambda: len(list(self.server.home.glob("snap/*/generation-*"))) > 1, "there are several generations")

    def write(self, numbers):
        for number in numbers:
            self.api.put(b"key/%d" % number, VALUE)

    def stored_keys(self) -> int:
        listed = subprocess.check_output([testenv.binary("kvsnap"), "ls", self.server.data_dir], env=testenv.environment())
        return listed.count(b"key/")

    def size_of(self, suffix: str) -> int:
        while True:
            try:
                return sum(file.stat().st_size for file in self.server.home.glob(f"snap/**/*{suffix}"))
            except FileNotFoundError:
                continue

    def test_a_kill_loses_nothing(self):
        self.server.kill()
        self.assertEqual(self.stored_keys(), KEYS)
        self.server.start()
        while (first := count_keys(self.server)) is None:
            self.assertTrue(self.server.is_running())
        self.assertEqual(first, KEYS, "in the very first response")

    def test_a_stop_completes_the_state(self):
        self.server.terminate()
        self.assertGreaterEqual(self.size_of(".ldb") + self.size_of(".log"), KEYS * len(VALUE))

    def test_compacted_values_go_by_themselves_while_the_tools_read(self):
        def replace_most_keys():
            for _ in range(3):
                self.write(number for number in range(KEYS) if number % 4)
                self.api.kv.Compact(rpc_pb2.CompactionRequest(revision=self.api.range(b"any").header.revision), timeout=60)
            wait_until(lambda: self.size_of(".ldb") < 1.6 * KEYS * len(VALUE), "less than a third of the tables is dead", 120)

        with ThreadPoolExecutor(1) as pool:
            writer = pool.submit(replace_most_keys)
            while not writer.done():
                self.assertEqual(self.stored_keys(), KEYS)
            writer.result()
        self.assertNotIn("disk-space-not-released", self.server.log())


if __name__ == "__main__":
    unittest.main()
