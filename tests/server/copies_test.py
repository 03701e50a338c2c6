#!/usr/bin/env python3
"""Members that are not what they seem: copies of data directories, exchanged addresses, and members without a state."""

import dataclasses
import re
import shutil
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

from api import Api, grpc
from member_test import add_server, join, started_cluster, url
from ports import free_port
from waiting import wait_until
from watch_stream import Ended, WatchStream

WAIT_SECONDS = 40
DAMAGED = 65  # the exit code


def copy_of(cluster, server):
    """Returns a server with other ports and a copy of the data of `server`, which must be stopped."""
    copy = dataclasses.replace(server, directory=cluster.directory / "copy", client_port=free_port(), peer_port=free_port(),
                               process=None, starts=0)
    shutil.copytree(server.data_dir, copy.data_dir)
    cluster.servers.append(copy)
    return copy


def connected_peers(server) -> int:
    return len(re.findall(r"^etcd_network_active_peers\S* 1$", server.http("/metrics", timeout=30)[1], re.MULTILINE))


def await_peer_url(kvctl, server, asked) -> None:
    row = f", {server.name}, http://127.0.0.1:{server.peer_port}, "
    wait_until(lambda: row in kvctl.run("member", "list", endpoints=asked.endpoint).stdout, server.log_tail, WAIT_SECONDS)


class Copies(unittest.TestCase):
    def test_a_copy_neither_displaces_a_member_nor_keeps_its_address(self):
        with started_cluster(3) as (cluster, kvctl):
            original = cluster.follower()
            others = [server for server in cluster.servers if server is not original]
            original.terminate()
            copy = copy_of(cluster, original)
            original.start().wait_healthy()
            wait_until(lambda: all(connected_peers(one) == 2 for one in others), "all are connected")
            copy.start()
            wait_until(lambda: "another process runs as member" in others[0].log(), others[0].log_tail, WAIT_SECONDS)
            wait_until(lambda: "a second process runs" in kvctl.run("doctor", endpoints=others[0].endpoint).stdout,
                       "doctor names it", WAIT_SECONDS)
            kvctl("put", "k", "v", endpoints=original.endpoint)
            self.assertNotIn("event=peer-urls-announced", copy.log())

            original.terminate()
            await_peer_url(kvctl, copy, others[0])
            copy.terminate()
            original.start()
            await_peer_url(kvctl, original, others[0])

    def test_a_member_stops_if_an_old_copy_has_cost_the_cluster_its_entries(self):
        with started_cluster(3) as (cluster, kvctl):
            complete, copied, behind = cluster.servers
            copied.terminate()
            old = shutil.copytree(copied.data_dir, cluster.directory / "old")
            copied.start().wait_healthy()
            behind.terminate()
            kvctl("put", "lock", "first", endpoints=complete.endpoint)
            copied.kill()
            complete.terminate()
            shutil.rmtree(copied.data_dir)
            old.rename(copied.data_dir)
            copied.start()
            behind.start()
            kvctl("put", "lock", "second", "--if-absent")
            self.assertEqual(complete.start().wait_exit(WAIT_SECONDS), DAMAGED)
            self.assertIn("has lost committed entries", complete.log_tail(3))
            self.assertEqual(kvctl("get", "lock", "--print-value-only"), "second\n")

            # It does not ask the others again, whose snapshot could overwrite its data.
            copied.kill()
            behind.kill()
            self.assertEqual(complete.start().wait_exit(WAIT_SECONDS), DAMAGED)
            self.assertIn("has lost committed entries", complete.log_tail(1))

    def test_members_that_have_got_each_others_addresses_find_each_other(self):
        with started_cluster(3) as (cluster, kvctl):
            kvctl("put", "k", "v")
            ports = [server.peer_port for server in cluster.servers]
            for server in cluster.servers:
                server.kill()
            for server, port in zip(cluster.servers, ports[1:] + ports[:1], strict=True):
                server.peer_port = port
                server.start()
            for server in cluster.servers:
                await_peer_url(kvctl, server, server)

    def test_a_member_without_a_state_serves_nothing_and_says_why(self):
        with started_cluster(1) as (cluster, kvctl):
            new = add_server(cluster, "new")
            new.flags += (f"--listen-peer-urls=http://127.0.0.1:{free_port()}",)  # so that no snapshot arrives
            join(new, kvctl("member", "add", new.name, url(new)))
            wait_until(lambda: "event=waiting-for-state" in new.log(), new.log_tail, WAIT_SECONDS)
            for page in ("/health", "/readyz"):
                self.assertIn("waits for a snapshot", new.http(page, WAIT_SECONDS)[1])
            self.assertEqual(new.http("/livez", WAIT_SECONDS)[0], 200)
            with Api(new.endpoint) as api, WatchStream(api.channel) as stream:
                with self.assertRaises(Ended):
                    stream.next()
                for method in ("KV/Range", "Cluster/MemberList", "Maintenance/Snapshot"):
                    with self.assertRaises(grpc.RpcError) as refused:
                        api.raw(f"/etcdserverpb.{method}", b"")
                    self.assertIn("waits for a snapshot", refused.exception.details())
            self.assertNotIn("event=serving", new.log())

    def test_a_watch_without_a_login_ends_when_authentication_is_enabled(self):
        with started_cluster(1) as (cluster, kvctl), Api(cluster.endpoints) as api, WatchStream(api.channel) as stream:
            stream.create(b"secret")
            self.assertTrue(stream.next().created)
            kvctl("user", "add", "root:right")
            kvctl("user", "grant-role", "root", "root")
            kvctl("auth", "enable")
            kvctl("--user=root:right", "put", "secret", "v")
            answer = stream.next()
            self.assertTrue(answer.canceled)
            self.assertIn("user name is empty", answer.reason)


if __name__ == "__main__":
    unittest.main(verbosity=2)
