#!/usr/bin/env python3
"""Links and readers of the log that are slow or silent: the cluster goes on working, and names what is wrong."""

import fcntl
import os
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from api import Api, grpc
from cluster import Cluster
from peer_network import Direction, PeerNetwork
from waiting import wait_until


def member_id(server) -> str:
    with Api(server.endpoint) as api:
        return f"{api.status().header.member_id:x}"


def can_write(api) -> bool:
    try:
        api.put(b"k", b"v")
    except grpc.RpcError:
        return False
    return True


class SlowParts(unittest.TestCase):
    def test_a_large_write_on_a_slow_link_causes_no_election_and_ends_no_connection(self):
        # The write takes 6 s to reach the leader, and as long to come back. Silence would end a connection after 4 s.
        cluster = Cluster("kvd", 2, ("--election-timeout=2000",))
        with PeerNetwork(cluster) as network, cluster:
            leader, follower = cluster.leader(), cluster.follower()
            with Api(follower.endpoint) as api:
                term = api.put(b"k", b"v").header.raft_term
                disconnects = [server.log().count("peer-disconnected") for server in cluster.servers]
                network.impair(leader, bytes_per_second=200_000)
                try:
                    api.put(b"large", bytes(1_200_000), timeout=60)
                except grpc.RpcError as error:
                    self.assertIn("timed out", error.details())
                wait_until(lambda: api.range(b"large", serializable=True, keys_only=True).kvs, "the write is applied")
                self.assertEqual(api.status().raftTerm, term)
            self.assertEqual([server.log().count("peer-disconnected") for server in cluster.servers], disconnects)
            leader.wait_for_log(f"event=condition-began condition=link-slow direction=to peer={member_id(follower)}")

    def test_connections_that_fall_silent_are_replaced(self):
        cluster = Cluster("kvd", 3)
        with PeerNetwork(cluster) as network, cluster, Api(cluster.servers[0].endpoint) as api:
            for server in cluster.servers:
                network.silence(server)
            cluster.servers[0].wait_for_log("the connection is open, but the peer does not respond on it")
            wait_until(lambda: can_write(api), "a write succeeds")

    def test_a_member_that_cannot_send_is_named_in_the_log_the_metrics_and_by_doctor(self):
        cluster = Cluster("kvd", 3)
        with PeerNetwork(cluster) as network, cluster:
            leader, mute = cluster.leader(), cluster.follower()
            peer = member_id(mute)
            network.outgoing[mute] = Direction(is_cut=True)
            leader.wait_for_log(f"event=condition-began condition=link-down direction=from peer={peer}")
            self.assertIn(f'kvd_condition_seconds{{condition="link-down",direction="from",peer="{peer}"}}',
                          leader.http("/metrics", timeout=30)[1])
            doctor = subprocess.run([testenv.binary("kvctl"), "doctor", "--endpoints", leader.endpoint], capture_output=True,
                                    text=True, env=testenv.environment(), check=False)
            self.assertIn(f"it has received nothing from {mute.name} for", doctor.stdout)
            self.assertEqual(doctor.returncode, 1)
            self.assertEqual(mute.http("/livez", timeout=30)[0], 200)
            network.heal(mute)
            leader.wait_for_log(f"event=condition-ended condition=link-down direction=from peer={peer}")

    def test_a_member_whose_log_is_not_read_serves_clients_and_stops(self):
        cluster = Cluster("kvd", 1, ("--audit-log=keys",))
        server = cluster.servers[0]
        server.directory.mkdir()
        os.mkfifo(server.log_path)
        pipe = os.open(server.log_path, os.O_RDONLY | os.O_NONBLOCK)
        self.addCleanup(os.close, pipe)
        size = fcntl.fcntl(pipe, fcntl.F_SETPIPE_SZ, 4096)
        server.start()
        self.addCleanup(cluster.__exit__, None, None, None)
        server.log_path.unlink()  # so that nobody else reads it
        with Api(server.wait_healthy().endpoint) as api:
            for number in range(size // 20):
                api.put(b"%d" % number, b"")
            self.assertLess(os.read(pipe, 2 * size).count(b"event=audit"), size // 20, "the pipe was not full")
            self.assertEqual(server.terminate(), -15)


if __name__ == "__main__":
    unittest.main()
