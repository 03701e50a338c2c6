#!/usr/bin/env python3
"""A watch of python3-etcd3gw, which takes each HTTP chunk for one response, gets values of all sizes."""

import queue
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import etcd3gw
import etcd3gw.watch

import testenv
from cluster import Cluster

SIZES = (10, 70_000, 10, 10, 270_000, 10, 1_200_000, 10)


class Watch(unittest.TestCase):
    def test_large_values_and_the_small_ones_that_wait_behind_them(self) -> None:
        server = self.enterContext(Cluster("kvd", 1)).servers[0]

        def connect() -> etcd3gw.Etcd3Client:
            return etcd3gw.Etcd3Client(host="127.0.0.1", port=server.client_port, api_path="/v3/")

        def put(size: int) -> None:
            writer = connect()
            with closing(writer.session):
                writer.put("key", "v" * size)

        events = queue.Queue()
        self.addCleanup(etcd3gw.watch.Watcher(connect(), "key", events.put).stop)
        with ThreadPoolExecutor(len(SIZES)) as writers:
            for _ in range(3):
                list(writers.map(put, SIZES))
                seen = [len(events.get(timeout=30 * testenv.time_scale())["kv"]["value"]) for _ in SIZES]
                self.assertEqual(sorted(seen), sorted(SIZES))


if __name__ == "__main__":
    unittest.main()
