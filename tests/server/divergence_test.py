#!/usr/bin/env python3
"""A member whose state has diverged is reported, stops serving requests, and joins again as a new member."""

import subprocess
import sys
import unittest
from pathlib import Path
from unittest import mock

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv  # noqa: E402
from api import Api, grpc  # noqa: E402
from cluster import Cluster  # noqa: E402
from waiting import wait_until  # noqa: E402
from watch_stream import Ended, WatchStream  # noqa: E402

WAIT_SECONDS = 40
KEYS = 200
ENVIRONMENT = {}  # additional variables for kvctl


def kvctl(endpoint: str, *words: str) -> subprocess.CompletedProcess:
    return subprocess.run(
        [testenv.binary("kvctl"), f"--endpoints={endpoint}", f"--timeout={int(5 * testenv.time_scale())}s", *words],
        capture_output=True, text=True, timeout=60 * testenv.time_scale(), check=False,
        env=testenv.environment(**ENVIRONMENT),
    )


def alter_value(server, key: str, value: str) -> None:
    """Changes a value in the state of a stopped server, with correct checksums, as a bug or a faulty disk might do it."""
    state = max(server.states_dir.iterdir())
    subprocess.run([testenv.binary("alter_state"), str(state), key, value], check=True, timeout=60)


def wait_for(condition, what: str, servers=()) -> None:
    wait_until(condition, lambda: "\n".join((what, *(server.log_tail() for server in servers))), WAIT_SECONDS)


def alarms(endpoint: str) -> str:
    return kvctl(endpoint, "alarm", "list").stdout


class Divergence(unittest.TestCase):
    def fill(self, endpoint: str) -> None:
        """Makes KEYS revisions with one key each.

        Most of them come from a single process, because it takes longest to start kvctl.
        """
        bench = ("bench", "put", "--sequential", "--prefix=k/bench/", f"--total={KEYS - 2}", "--warm-up=0s")
        for words in (bench, ("put", "k/007", "right"), ("put", "k/008", "right")):
            done = kvctl(endpoint, *words)
            self.assertEqual(done.returncode, 0, done.stderr)

    def settled(self, cluster) -> bool:
        return all(kvctl(s.endpoint, "get", "k/007", "--print-value-only").stdout == "right\n"
                   for s in cluster.servers)

    def check_repair(self, cluster, victim, starts: int) -> None:
        others = [s for s in cluster.servers if s is not victim]
        victim.start()
        wait_for(lambda: "event=state-diverged" in victim.log(), "the diverged member is reported", cluster.servers)
        line = next(one for one in victim.log().splitlines() if "event=state-diverged" in one)
        for field in (" index=", " own_hash=", " other_hash=", " other_members="):
            self.assertIn(field, line)
        wait_for(lambda: "event=member-replaced" in victim.log().rpartition("---- start")[2], "it joins again", cluster.servers)
        wait_for(lambda: victim.is_healthy() and self.settled(cluster), "all serve again", cluster.servers)
        wait_for(lambda: kvctl(victim.endpoint, "member", "list").stdout.count("\n") == 3, "it votes", cluster.servers)
        self.assertEqual(victim.starts, starts, "it came back in the same process")
        self.assertTrue(victim.is_running())
        self.assertEqual(kvctl(victim.endpoint, "put", "after", "all").returncode, 0)
        hashes = {kvctl(s.endpoint, "endpoint", "hashkv", "--rev=100").stdout.split(",")[-1] for s in cluster.servers}
        self.assertEqual(len(hashes), 1, hashes)
        for server in others:
            self.assertNotIn("event=state-diverged", server.log())
            self.assertNotIn("CORRUPT", server.log())

    def test_a_diverged_follower_gets_the_state_of_another_member(self):
        with Cluster("kvd", 3) as cluster:
            self.fill(cluster.endpoints)
            leader = cluster.leader()
            victim = next(s for s in cluster.servers if s is not leader)
            victim.terminate()
            alter_value(victim, "k/007", "wrong")
            self.check_repair(cluster, victim, 2)
            aside = list(victim.home.glob("snap-diverged-*"))
            self.assertEqual(len(aside), 1)
            # The repair is not repeated until somebody has looked at the first case and removed the old state.
            victim.terminate()
            alter_value(victim, "k/008", "wrong")
            victim.start()
            wait_for(lambda: "event=state-recovery-failed" in victim.log(), "it is left to the operator", cluster.servers)
            refused = kvctl(victim.endpoint, "get", "k/007", "--consistency=s")
            self.assertNotEqual(refused.returncode, 0)
            self.assertIn("corrupt cluster", refused.stderr)
            healthy = next(s for s in cluster.servers if s is not victim)
            self.assertEqual(kvctl(healthy.endpoint, "put", "x", "y").returncode, 0)
            self.assertIn("differs from that of a majority", victim.http("/readyz")[1])
            self.assertIn("corrupt cluster", kvctl(victim.endpoint, "snapshot", "save", str(victim.directory / "b")).stderr)
            # A restart does not make it forget that, although nobody is there to compare with.
            for server in cluster.servers:
                server.kill()
            victim.start()
            self.assertNotEqual(kvctl(victim.endpoint, "get", "k/008", "--consistency=s", "--timeout=7s").returncode, 0)
            victim.kill()
            for server in cluster.servers:
                server.start()
            wait_for(lambda: "event=state-recovery-failed" in victim.log().rpartition("---- start")[2], "it compares", cluster.servers)
            subprocess.run(["rm", "-r", str(aside[0])], check=True)
            victim.terminate()
            self.check_repair(cluster, victim, 6)

    def test_repair_after_the_log_was_compacted_with_settings_that_name_no_peer(self):
        with Cluster("kvd", 3, flags=("--snapshot-count=50", "--snapshot-catchup-entries=10")) as cluster:
            self.fill(cluster.endpoints)
            leader = cluster.leader()
            victim = next(s for s in cluster.servers if s is not leader)
            victim.terminate()
            alter_value(victim, "k/007", "wrong")
            victim.initial_cluster = ""  # as for the first member of a cluster that has grown
            self.check_repair(cluster, victim, 2)
            victim.terminate()
            victim.start().wait_healthy()

    def test_repair_with_tls(self):
        with Cluster("kvd", 3, tls=True) as cluster:
            self.fill(cluster.endpoints)
            leader = cluster.leader()
            victim = next(s for s in cluster.servers if s is not leader)
            victim.terminate()
            alter_value(victim, "k/007", "wrong")
            self.check_repair(cluster, victim, 2)

    def test_repair_with_authentication(self):
        root = {"KVCTL_USER": "root:secret"}
        with Cluster("kvd", 3) as cluster:
            self.fill(cluster.endpoints)
            for words in (("user", "add", "root:secret"), ("user", "grant-role", "root", "root"), ("auth", "enable")):
                done = kvctl(cluster.endpoints, *words)
                self.assertEqual(done.returncode, 0, done.stderr)
            leader = next(s for s in cluster.servers if "etcd_server_is_leader 1" in s.http("/metrics", timeout=30)[1])
            victim = next(s for s in cluster.servers if s is not leader)
            victim.terminate()
            alter_value(victim, "k/007", "wrong")
            with mock.patch.dict(ENVIRONMENT, root):
                self.check_repair(cluster, victim, 2)

    def test_watches_of_a_diverged_member_end_and_continue_at_another(self):
        with Cluster("kvd", 3) as cluster:
            self.fill(cluster.endpoints)
            leader = cluster.leader()
            victim = next(s for s in cluster.servers if s is not leader)
            others = [s for s in cluster.servers if s is not victim]
            victim.terminate()
            alter_value(victim, "k/007", "wrong")
            # With this directory the state is not repaired, so that a restart cannot be what ends the watches.
            (victim.home / "snap-diverged-1").mkdir()
            for other in others:
                other.pause()  # so that the difference is not detected yet
            victim.start()
            wait_for(lambda: "event=serving" in victim.log().split("---- start 2")[1], "it serves", [victim])
            with Api(victim.endpoint) as api, WatchStream(api.channel) as stream:
                stream.create(b"k/", b"k0", start=KEYS)
                self.assertTrue(stream.next().created)
                seen = stream.next()
                self.assertEqual([event.kv.mod_revision for event in seen.events], [KEYS, KEYS + 1])
                for other in others:
                    other.resume()
                with self.assertRaises(Ended) as ended:
                    stream.next(WAIT_SECONDS * testenv.time_scale())
                self.assertEqual(ended.exception.code, grpc.StatusCode.UNAVAILABLE)
            victim.wait_for_log("event=state-diverged")
            done = kvctl(others[0].endpoint, "put", "k/new", "right")
            self.assertEqual(done.returncode, 0, done.stderr)
            with Api(others[0].endpoint) as api, WatchStream(api.channel) as stream:
                stream.create(b"k/", b"k0", start=KEYS + 2)
                self.assertTrue(stream.next().created)
                self.assertEqual([event.kv.key for event in stream.next().events], [b"k/new"])
            everywhere = ",".join(s.endpoint for s in [victim, *others])  # clients start with the diverged member
            for words in (("get", "k/007", "--consistency=s"), ("watch", "k/new", f"--rev={KEYS + 2}", "--once")):
                done = kvctl(everywhere, *words)
                self.assertEqual(done.returncode, 0, done.stderr)
                self.assertIn("right", done.stdout)
            self.assertEqual((victim.is_running(), victim.starts), (True, 2), "that is not why the watch ended")

    def test_a_diverged_leader_is_repaired(self):
        with Cluster("kvd", 3) as cluster:
            self.fill(cluster.endpoints)
            victim = cluster.leader()
            for server in cluster.servers:
                server.terminate()
            alter_value(victim, "k/007", "wrong")
            for server in cluster.servers:
                if server is not victim:
                    server.start()
            self.check_repair(cluster, victim, 2)

    def test_two_members_that_differ_are_not_repaired(self):
        with Cluster("kvd", 2) as cluster:
            self.fill(cluster.endpoints)
            leader = cluster.leader()
            victim = next(s for s in cluster.servers if s is not leader)
            victim.terminate()
            alter_value(victim, "k/007", "wrong")
            victim.start()
            wait_for(lambda: "alarm:CORRUPT" in alarms(cluster.endpoints), "the alarm is on", cluster.servers)
            wait_for(lambda: "event=state-diverged-without-majority" in leader.log() + victim.log(), "it is logged", cluster.servers)
            words = leader.log() + victim.log()
            self.assertIn("no majority has the same state", words)
            self.assertNotIn("event=state-recovery-started", words)


if __name__ == "__main__":
    unittest.main(verbosity=2)
