#!/usr/bin/env python3
"""Under heavy writes, the state skips LevelDB's log files (libkv/mvcc/FORMAT.md). Nothing is lost, however the load ends."""

import os
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from api import Api, grpc
from cluster import Cluster
from waiting import wait_until

VALUE = os.urandom(256 << 10)
KEYS_MAX = 3000


def sizes(server, suffix: str) -> list[int]:
    """Returns the sizes of these files of the state, oldest first."""
    while True:
        try:
            return [file.stat().st_size for file in sorted(server.data_dir.glob(f"snap/*/*{suffix}"))]
        except FileNotFoundError:
            continue


def count_keys(server) -> int | None:
    try:
        with Api(server.endpoint) as api:
            return api.range(b"key/", range_end=b"key0", count_only=True, serializable=True).count
    except grpc.RpcError:
        return None


class HeavyWrites(unittest.TestCase):
    def setUp(self):
        """Writes until the last ten values have left the log file empty."""
        self.server = self.enterContext(Cluster("kvd", 1)).servers[0]
        self.keys = skipped = 0
        with Api(self.server.endpoint) as api:
            while skipped < 10:
                self.assertLess(self.keys, KEYS_MAX, "the log files are always written; are 3 GB free on the disk?")
                api.put(b"key/%d" % self.keys, VALUE)
                self.keys += 1
                skipped = skipped + 1 if sizes(self.server, ".log")[-1] == 0 else 0

    def tables_have_all(self) -> bool:
        return sum(sizes(self.server, ".ldb")) >= self.keys * len(VALUE)

    def test_a_kill_loses_nothing(self):
        self.server.kill()
        listed = subprocess.check_output([testenv.binary("kvsnap"), "ls", self.server.data_dir], env=testenv.environment())
        self.assertEqual(listed.count(b"key/"), self.keys)
        self.server.start()
        while (first := count_keys(self.server)) is None:
            self.assertTrue(self.server.is_running())
        self.assertEqual(first, self.keys, "in the very first response")

    def test_a_stop_completes_the_state(self):
        self.server.terminate()
        self.assertTrue(self.tables_have_all())

    def test_so_does_the_end_of_the_load(self):
        wait_until(self.tables_have_all, "all values are in tables")
        with Api(self.server.endpoint) as api:
            api.put(b"small", b"value")
        self.assertGreater(sizes(self.server, ".log")[-1], 0)


if __name__ == "__main__":
    unittest.main()
