#!/usr/bin/env python3
"""Membership changes under load: servers join as learners, become voters, replace others, move and leave."""

import contextlib
import subprocess
import sys
import threading
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv  # noqa: E402
from api import Api  # noqa: E402
from cluster import Cluster  # noqa: E402
from ports import free_port  # noqa: E402
from server import Server  # noqa: E402
from waiting import wait_until  # noqa: E402

WAIT_SECONDS = 60
ENDS_WITHIN_SECONDS = 5
REMOVED = 78  # the exit code of a member that was removed


class Kvctl:
    """kvctl, connected to the running members."""

    def __init__(self, cluster):
        self.cluster = cluster

    def start(self, *words: str, endpoints: str = "") -> subprocess.Popen:
        return subprocess.Popen(
            [testenv.binary("kvctl"), f"--endpoints={endpoints or self.endpoints()}",
             f"--timeout={int(20 * testenv.time_scale())}s", *words],
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, env=testenv.environment(),
        )

    def run(self, *words: str, endpoints: str = "") -> subprocess.CompletedProcess:
        with self.start(*words, endpoints=endpoints) as process:
            try:
                out, err = process.communicate(timeout=90 * testenv.time_scale())
            finally:
                process.kill()
        return subprocess.CompletedProcess(words, process.returncode, out, err)

    def endpoints(self) -> str:
        return ",".join(server.endpoint for server in self.cluster.running())

    def __call__(self, *words: str, endpoints: str = "") -> str:
        done = self.run(*words, endpoints=endpoints)
        if done.returncode != 0:
            raise AssertionError(f"kvctl {' '.join(words)}: exit {done.returncode}\n{done.stdout}{done.stderr}")
        return done.stdout

    def members(self) -> dict:
        """Returns the members by name, or by id if they have not started."""
        rows = [line.split(", ") for line in self("member", "list").splitlines()]
        return {row[2] or row[0]: {"id": row[0], "started": row[1] == "started", "learner": row[5] == "true"}
                for row in rows}


class Writer:
    """Writes one key after the other during a `with` block. `keys` are those that were acknowledged."""

    def __init__(self, kvctl: Kvctl):
        self.kvctl, self.done, self.keys, self.failures = kvctl, threading.Event(), [], []
        self.thread = threading.Thread(target=self.write)
        self.put = None

    def __enter__(self) -> "Writer":
        self.thread.start()
        return self

    def __exit__(self, *_) -> None:
        self.done.set()
        if not self.kvctl.cluster.running():
            self.put.kill()  # it would wait for a server until its time is over
        self.thread.join()

    def write(self) -> None:
        while not self.done.is_set():
            key = f"w/{len(self.keys):06}"
            with self.kvctl.start("put", key, key) as self.put:
                error = self.put.communicate()[1]
            if self.put.returncode == 0:
                self.keys.append(key)
            else:
                self.failures.append(error)


def add_server(cluster, name: str, directory: str = "", peer_port: int = 0) -> Server:
    """Creates a server that is not a member yet, without starting it."""
    server = Server(
        kind="kvd", name=name, directory=cluster.directory / (directory or name), client_port=free_port(),
        peer_port=peer_port or free_port(), flags=("--initial-cluster-state=existing",),
    )
    cluster.servers.append(server)
    return server


def url(server) -> str:
    return f"--peer-urls=http://127.0.0.1:{server.peer_port}"


def join(server, added: str) -> Server:
    """Starts a server with the settings that `member add` printed."""
    settings = dict(line.split("=", 1) for line in added.splitlines() if line.startswith("ETCD_"))
    server.initial_cluster = settings["ETCD_INITIAL_CLUSTER"].strip('"')
    return server.start()


@contextlib.contextmanager
def started_cluster(size: int, **options):
    """A new cluster, and kvctl for it, which waits until members can be changed."""
    with Cluster("kvd", size, **options) as cluster:
        yield cluster, Kvctl(cluster)


class Members(unittest.TestCase):
    def assert_all_members_have(self, cluster, keys: list) -> None:
        for server in cluster.running():
            with Api(server.endpoint) as api:
                found = {bytes(kv.key).decode() for kv in api.range(b"w/", range_end=b"w0", keys_only=True).kvs}
            self.assertEqual([key for key in keys if key not in found], [], server.name)

    def test_one_member_becomes_three_under_load(self):
        with started_cluster(1) as (cluster, kvctl):
            with Writer(kvctl) as writer:
                for name in ("n2", "n3"):
                    server = add_server(cluster, name)
                    join(server, kvctl("member", "add", name, url(server), endpoints=cluster.servers[0].endpoint))
                    server.wait_healthy(WAIT_SECONDS)
                    kvctl("wait", "member", name, "synced")
            self.assertEqual(writer.failures, [])
            self.assert_all_members_have(cluster, writer.keys)
            cluster.leader().kill()
            kvctl("wait", "quorum")
            kvctl("put", "after", "the leader")
            self.assertEqual(kvctl("get", "after", "--print-value-only"), "the leader\n")

    def test_a_learner_is_promoted(self):
        with started_cluster(1) as (cluster, kvctl):
            server = add_server(cluster, "n2")
            added = kvctl("member", "add", "n2", "--learner", url(server))
            self.assertIn("added as learner to cluster", added)
            ident = next(key for key, member in kvctl.members().items() if member["learner"])
            early = kvctl.run("member", "promote", ident)
            self.assertIn("in sync with leader", early.stderr)
            join(server, added)
            kvctl("wait", "member", ident, endpoints=cluster.servers[0].endpoint)
            refused = kvctl.run("get", "x", endpoints=server.endpoint)
            self.assertIn("rpc not supported for learner", refused.stderr)
            self.assertEqual(kvctl.run("get", "x", "--consistency=s", endpoints=server.endpoint).stderr, "")
            self.assertIn("Member", kvctl("member", "promote", ident, endpoints=cluster.servers[0].endpoint))
            kvctl("wait", "member", ident, "voter")
            server.wait_healthy(WAIT_SECONDS)
            self.assertEqual(kvctl("move-leader", ident).split()[-1], ident)

    def test_the_next_member_can_be_added_after_waiting_for_a_voter(self):
        with started_cluster(1) as (cluster, kvctl):
            first = cluster.servers[0].endpoint
            for name in ("n2", "n3"):
                server = add_server(cluster, name)
                added = kvctl("member", "add", name, url(server), endpoints=first)
                ident = added.split()[1]
                self.assertEqual(kvctl.run("wait", "member", ident, "voter", "--timeout=500ms", endpoints=first).returncode, 124)
                join(server, added)
                kvctl("wait", "member", ident, "voter", endpoints=first)

    def test_a_learner_is_promoted_automatically(self):
        with started_cluster(1) as (cluster, kvctl):
            server = add_server(cluster, "n2")
            join(server, kvctl("member", "add", "n2", "--promote", url(server)))
            kvctl("wait", "member", "n2", "voter", endpoints=cluster.servers[0].endpoint)
            self.assertEqual([m["learner"] for m in kvctl.members().values()], [False, False])

    def test_a_lost_disk_is_replaced_at_the_same_address(self):
        with started_cluster(3) as (cluster, kvctl):
            lost = cluster.follower()
            with Writer(kvctl) as writer:
                lost.kill()
                cluster.servers.remove(lost)
                server = add_server(cluster, "n4", peer_port=lost.peer_port)
                join(server, kvctl("member", "replace", lost.name, "n4", url(server)))
                kvctl("wait", "member", lost.name, "gone")
                server.wait_healthy(WAIT_SECONDS)
            self.assertEqual(writer.failures, [])
            self.assert_all_members_have(cluster, writer.keys)
            members = kvctl.members()
            self.assertEqual(sorted(members), sorted([s.name for s in cluster.servers]))
            self.assertFalse(any(member["learner"] for member in members.values()))

    def test_a_removed_member_exits_and_cannot_rejoin(self):
        with started_cluster(3) as (cluster, kvctl):
            leader = cluster.leader()
            with Writer(kvctl) as writer:
                kvctl("member", "remove", leader.name)
                leader.wait_exit(WAIT_SECONDS)
            self.assertEqual([text for text in writer.failures if "outcome unknown" not in text], [])
            self.assert_all_members_have(cluster, writer.keys)
            again = kvctl.run("member", "remove", leader.name)
            self.assertIn("there is no member", again.stderr)
            leader.start()
            leader.wait_exit(WAIT_SECONDS)
            self.assertEqual(len(kvctl.members()), 2)

    def test_a_removed_learner_exits_within_seconds(self):
        with started_cluster(1) as (cluster, kvctl):
            for paused in (False, True):
                server = add_server(cluster, f"paused-{paused}")
                join(server, kvctl("member", "add", server.name, "--learner", url(server)))
                leader = cluster.servers[0].endpoint
                ident = next(key for key, member in kvctl.members().items() if member["learner"])
                kvctl("wait", "member", ident, endpoints=leader)
                if paused:
                    server.pause()  # then it may receive the change itself, but never learns that it was committed
                kvctl("member", "remove", ident, endpoints=leader)
                if paused:
                    kvctl("wait", "member", ident, "gone", endpoints=leader)
                    server.resume()
                self.assertEqual(server.wait_exit(ENDS_WITHIN_SECONDS), REMOVED)

    def test_a_voter_that_was_paused_during_its_removal_exits_within_seconds(self):
        with started_cluster(3) as (cluster, kvctl):
            server = cluster.follower()
            server.pause()
            awake = ",".join(other.endpoint for other in cluster.running() if other is not server)
            kvctl("member", "remove", server.name, endpoints=awake)
            kvctl("wait", "member", server.name, "gone", endpoints=awake)
            server.resume()
            self.assertEqual(server.wait_exit(ENDS_WITHIN_SECONDS), REMOVED)

    def test_the_member_with_the_highest_priority_leads_when_it_can(self):
        with started_cluster(3) as (cluster, kvctl):
            preferred = cluster.follower()
            preferred.terminate()
            preferred.flags = ("--election-priority=5",)
            for _ in range(2):
                kvctl("wait", "quorum")
                kvctl("put", "while", "another leads")
                preferred.start().wait_healthy(WAIT_SECONDS)
                wait_until(lambda: cluster.leader() is preferred, "the preferred member leads", WAIT_SECONDS)
                preferred.kill()

    def test_a_member_moves_to_another_address(self):
        with started_cluster(3) as (cluster, kvctl):
            moving = cluster.follower()
            moving.terminate()
            before, moving.peer_port = moving.peer_port, free_port()
            moving.initial_cluster = moving.initial_cluster.replace(str(before), str(moving.peer_port))
            moving.flags = ("--initial-cluster-state=existing",)  # its data directory identifies it
            kvctl("member", "update", moving.name, url(moving))
            moving.start()
            kvctl("wait", "member", moving.name, "synced")
            kvctl("put", "moved", "yes")
            self.assertEqual(kvctl("get", "moved", "--print-value-only", endpoints=moving.endpoint), "yes\n")
            self.change_address_by_configuration(cluster, kvctl, moving)

    def change_address_by_configuration(self, cluster, kvctl, moving: Server):
        """The member changes its address without `member update`.

        Only two of the three members are running. They are no majority until the other one has learned the new address.
        """
        other, late = (server for server in cluster.servers if server is not moving)
        late.terminate()
        moving.terminate()
        moving.peer_port = free_port()
        moving.flags = ()
        moving.initial_cluster = "somebody=http://127.0.0.1:9"  # only the first start reads this
        moving.start().wait_healthy(30)
        self.wait_for_peer_url([moving, other], kvctl, moving.name, f"http://127.0.0.1:{moving.peer_port}")
        # `late` does not know the leader's new address.
        kvctl("move-leader", moving.name)
        late.start().wait_healthy(30)
        self.wait_for_peer_url([late], kvctl, moving.name, f"http://127.0.0.1:{moving.peer_port}")

        by_hand = f"http://localhost:{moving.peer_port}"
        kvctl("member", "update", moving.name, f"--peer-urls={by_hand}")
        moving.terminate()
        moving.start().wait_healthy(30)
        kvctl("put", "moved", "again", endpoints=moving.endpoint)
        self.wait_for_peer_url([moving], kvctl, moving.name, by_hand)

        for server in cluster.servers:
            server.terminate()
            server.peer_port = free_port()
        for server in cluster.servers:
            server.initial_cluster = ",".join(f"{s.name}=http://127.0.0.1:{s.peer_port}" for s in cluster.servers)
            server.start()
        for server in cluster.servers:
            server.wait_healthy(30)
        self.wait_for_peer_url(cluster.servers, kvctl, moving.name, f"http://127.0.0.1:{moving.peer_port}")

    def wait_for_peer_url(self, servers: list, kvctl, name: str, expected: str):
        for server in servers:
            def is_known() -> bool:
                rows = kvctl("member", "list", endpoints=server.endpoint)
                return f", started, {name}, " in rows and f", {expected}, " in rows

            wait_until(is_known, server.log_tail)


if __name__ == "__main__":
    unittest.main(verbosity=2)
