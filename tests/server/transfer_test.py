#!/usr/bin/env python3
"""A member that is far behind receives the leader's table files."""

import contextlib
import os
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from api import Api, grpc, rpc_pb2 as pb
from cluster import Cluster
from lagging import move_leader
from peer_network import PeerNetwork
from waiting import wait_until

SECONDS = 60 * testenv.time_scale()
# Another leader would begin another transfer.
FLAGS = ("--snapshot-count=16", "--snapshot-catchup-entries=1", "--election-timeout=3000")


def tables(server) -> list:
    """Those with the large values."""
    found = []
    for directory, _, names in os.walk(server.states_dir):
        for path in (Path(directory, name) for name in names if name.endswith(".ldb")):
            with contextlib.suppress(FileNotFoundError):
                if path.stat().st_size > 100_000:
                    found.append(path)
    return found


def contents(server) -> dict:
    with contextlib.suppress(grpc.RpcError), Api(server.endpoint) as api:
        return {kv.key: kv.value for kv in api.range(b"k", SECONDS, range_end=b"l", serializable=True).kvs}
    return {}


class Transfer(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster("kvd", 3, flags=FLAGS)
        self.network = self.enterContext(PeerNetwork(self.cluster))
        self.enterContext(self.cluster)
        self.leader = self.cluster.leader(60)
        self.other, self.behind = (server for server in self.cluster.servers if server is not self.leader)
        wait_until(lambda: self.leader.metric("kvd_command_version") >= 8, "the command version is raised")
        self.behind.terminate()
        # A merge would replace the tables. Only generations of up to half a write buffer are merged, which is at most 5.5 MB.
        self.values = {b"k%d" % n: os.urandom(100_000) for n in range(64)}
        with Api(self.leader.endpoint) as api:
            for key, value in self.values.items():
                api.put(key, value, SECONDS)
            api.maintenance.Defragment(pb.DefragmentRequest(), timeout=SECONDS)  # seals the generation
            api.put(b"last", b"", SECONDS)

    def check_catches_up(self):
        wait_until(lambda: contents(self.behind) == self.values, "the member has all data", 90)
        self.assertEqual(list(self.behind.states_dir.glob("partial*")), [])

    def test_it_continues_after_a_kill(self):
        def staged_bytes() -> int:
            return sum(path.stat().st_size for path in self.behind.states_dir.glob("partial-*"))

        self.network.incoming[self.behind].bytes_per_second = 400_000
        self.behind.start()
        wait_until(lambda: staged_bytes() > 300_000, "two chunks of a table arrive", 60)
        self.behind.kill()
        self.network.heal(self.behind)
        self.behind.start()
        self.check_catches_up()
        self.behind.wait_for_log("event=snapshot-continued")
        self.assertEqual({path.read_bytes() for path in tables(self.behind)}, {path.read_bytes() for path in tables(self.leader)})

    def test_damage_of_the_leader_does_not_spread(self):
        table = tables(self.leader)[0]
        with table.open("r+b") as file:
            file.seek(50_000)
            file.write(b"damaged bytes")
        self.behind.start()
        self.leader.wait_for_log("event=snapshot-send-failed", str(table))
        self.assertEqual(contents(self.behind), {})
        move_leader(self.cluster, self.other)
        self.check_catches_up()


if __name__ == "__main__":
    unittest.main()
