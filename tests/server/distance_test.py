#!/usr/bin/env python3
"""Members that are far apart, whose new connections are slow, or whose peer URLs lead to an HTTP server."""

import http.server
import json
import subprocess
import sys
import threading
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from api import Api, rpc_pb2 as pb
from cluster import Cluster
from peer_network import PeerNetwork


class Distance(unittest.TestCase):
    def test_the_leader_serves_what_a_follower_has_acknowledged_before_it_heard_of_that(self):
        cluster = Cluster("kvd", 3, ("--heartbeat-interval=1000", "--election-timeout=5000", "--bcrypt-cost=4"))
        with PeerNetwork(cluster) as network, cluster:
            leader, follower = cluster.leader(), cluster.follower()
            at_leader, at_follower = (self.enterContext(Api(server.endpoint)) for server in (leader, follower))
            at_follower.put(b"key", b"old")
            network.incoming[leader].delay = 0.5

            def kvctl(server, *words):
                return subprocess.check_output([testenv.binary("kvctl"), "--endpoints", server.endpoint, "--command-timeout=30s", *words],
                                               env=testenv.environment(), text=True)

            def renew():
                return next(at_leader.lease.LeaseKeepAlive(iter([pb.LeaseKeepAliveRequest(ID=7)]))).TTL

            at_follower.put(b"key", b"new")
            self.assertEqual(at_leader.range(b"key").kvs[0].value, b"new")
            at_follower.lease.LeaseGrant(pb.LeaseGrantRequest(ID=7, TTL=600))
            self.assertEqual(renew(), 600)
            at_follower.lease.LeaseRevoke(pb.LeaseRevokeRequest(ID=7))
            self.assertEqual(renew(), 0)

            at_follower.put(b"key", b"saved")
            kvctl(leader, "snapshot", "save", str(cluster.directory / "backup"))
            self.assertEqual(subprocess.check_output([testenv.binary("kvsnap"), "get", cluster.directory / "backup", "key"],
                                                     env=testenv.environment(), text=True), "key\nsaved\n")

            revision = at_follower.put(b"key", b"streamed").header.revision
            parts = list(at_leader.maintenance.Snapshot(pb.SnapshotRequest()))
            (cluster.directory / "stream").write_bytes(b"".join(part.blob for part in parts))
            status = subprocess.check_output([testenv.binary("kvctl"), "snapshot", "status", cluster.directory / "stream", "-w", "json"],
                                             env=testenv.environment())
            self.assertEqual(json.loads(status)["revision"], revision)

            at_follower.auth.UserAdd(pb.AuthUserAddRequest(name="root", password="pw"))
            at_follower.auth.UserGrantRole(pb.AuthUserGrantRoleRequest(user="root", role="root"))
            at_follower.auth.AuthEnable(pb.AuthEnableRequest())
            at_leader.auth.Authenticate(pb.AuthenticateRequest(name="root", password="pw"))
            token = at_follower.auth.Authenticate(pb.AuthenticateRequest(name="root", password="pw")).token
            as_root = {"metadata": [("token", token)]}
            at_leader.kv.Put(pb.PutRequest(key=b"key"), **as_root)
            at_follower.auth.RoleAdd(pb.AuthRoleAddRequest(name="unrelated"), **as_root)
            at_leader.kv.Put(pb.PutRequest(key=b"key", value=b"last"), **as_root)
            at_follower.auth.AuthDisable(pb.AuthDisableRequest(), **as_root)
            self.assertEqual(at_leader.kv.Range(pb.RangeRequest(key=b"key", serializable=True)).kvs[0].value, b"last")
            self.assertIs(cluster.leader(), leader)

    def test_a_cluster_is_bootstrapped_although_each_new_connection_takes_seconds(self):
        cluster = Cluster("kvd", 3)
        with PeerNetwork(cluster) as network:
            network.connect_delay = 2.5
            self.addCleanup(cluster.__exit__, None, None, None)
            for server in cluster.servers:
                server.start()
            for server in cluster.servers:
                server.wait_healthy(90)

    def test_the_log_names_an_http_server_at_a_peer_url(self):
        class Refusing(http.server.BaseHTTPRequestHandler):
            def handle(self):
                self.connection.recv(4096)
                self.wfile.write(b"HTTP/1.1 400 Bad request\r\nConnection: close\r\n\r\n")

        cluster = Cluster("kvd", 2)
        self.addCleanup(cluster.__exit__, None, None, None)
        proxy = self.enterContext(http.server.HTTPServer(("127.0.0.1", cluster.servers[1].peer_port), Refusing))
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        self.addCleanup(proxy.shutdown)
        cluster.servers[0].start().wait_for_log("an HTTP server or proxy has answered")


if __name__ == "__main__":
    unittest.main()
