#!/usr/bin/env python3
"""`kvd join` with the options that `kvctl member add` prints: it joins, starts again, and refuses wrong settings."""

import re
import shutil
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv  # noqa: E402
from cluster import Cluster  # noqa: E402
from first_start_test import identity, lose_disk, serve  # noqa: E402
from member_test import WAIT_SECONDS, started_cluster  # noqa: E402
from ports import free_port  # noqa: E402
from server import Server  # noqa: E402
from waiting import wait_until  # noqa: E402

USAGE, UNAVAILABLE, CONFIG = 64, 69, 78


class Joiner(Server):
    """A server that is started with the printed options, and with its own directory and client URLs."""

    joining: tuple = ()

    def command(self) -> list:
        client = f"http://127.0.0.1:{self.client_port}"
        return [testenv.binary("kvd"), "join", *self.joining, f"--data-dir={self.data_dir}",
                f"--listen-client-urls={client}", f"--advertise-client-urls={client}", *self.flags]


def new_server(cluster, name: str) -> Joiner:
    server = Joiner(kind="kvd", name=name, directory=cluster.directory / name, client_port=free_port(),
                    peer_port=free_port())
    cluster.servers.append(server)
    return server


def add(kvctl, server, *options: str, replaces: str = "") -> str:
    """Adds the server to the cluster, and gives it the printed options. Returns the id of the member."""
    verb = ["replace", replaces] if replaces else ["add"]
    printed = kvctl("member", *verb, server.name, f"--peer-urls=http://127.0.0.1:{server.peer_port}", *options,
                    endpoints=kvctl.cluster.servers[0].endpoint)
    server.joining = tuple(re.search(r"^# kvd join (.*)$", printed, re.MULTILINE)[1].split())
    return printed.split()[1]


class Join(unittest.TestCase):
    def refused(self, server, code: int, *words: str) -> None:
        self.assertEqual(server.start().wait_exit(WAIT_SECONDS), code, server.log_tail())
        last = server.log().rsplit("---- start", 1)[1]
        for word in words:
            self.assertIn(word, last)

    def test_it_becomes_a_voter_and_restarts_with_the_same_command(self):
        with started_cluster(1) as (cluster, kvctl):
            kvctl("put", "before", "it came")
            first = cluster.servers[0].endpoint
            server = new_server(cluster, "n2")
            ident = add(kvctl, server, "--promote")
            server.start()
            kvctl("wait", "member", ident, "voter", endpoints=first)
            server.wait_healthy(WAIT_SECONDS)
            members = kvctl.members()
            self.assertEqual((members["n2"]["id"], members["n2"]["learner"]), (ident, False))
            server.kill()
            server.start().wait_healthy(WAIT_SECONDS)
            self.assertEqual(kvctl("get", "before", "--print-value-only", endpoints=server.endpoint), "it came\n")
            server.kill()
            shutil.rmtree(server.data_dir)
            server.start()  # one of two members is too few to replace it
            server.wait_for_log(f"waiting to replace member {ident}")
            self.assertEqual(identity(server), {})

    def test_a_lost_disk_heals_with_the_same_command(self):
        with started_cluster(2) as (cluster, kvctl):
            kvctl("put", "k", "v")
            server = new_server(cluster, "n3")
            ident = add(kvctl, server, "--promote")
            serve(server)
            kvctl("wait", "member", ident, "voter")
            for _ in range(2):
                lose_disk(server)
                serve(server)
                kvctl("wait", "member", ident, "gone")
                ident = kvctl.members()["n3"]["id"]
            server.kill()
            serve(server)
            self.assertEqual(int(identity(server)["member"], 16), int(ident, 16))
            self.assertEqual(kvctl("get", "k", endpoints=server.endpoint), "k\nv\n")

    def test_it_replaces_another_member(self):
        with started_cluster(3) as (cluster, kvctl):
            lost = cluster.follower()
            gone = kvctl.members()[lost.name]["id"]
            lost.kill()
            cluster.servers.remove(lost)
            server = new_server(cluster, "n4")
            add(kvctl, server, replaces=gone)
            server.start()
            kvctl("wait", "member", gone, "gone")
            server.wait_healthy(WAIT_SECONDS)
            self.assertEqual(len(kvctl.members()), 3)

    def test_wrong_settings_are_refused(self):
        with started_cluster(1) as (cluster, kvctl), Cluster("kvd", 1, flags=("--initial-cluster-token=other",)) as other:
            server = new_server(cluster, "n2")
            ident = add(kvctl, server, "--learner")
            good = server.joining
            elsewhere = f"http://127.0.0.1:{other.servers[0].peer_port}"
            server.joining = ("--peer", elsewhere, *good[2:])
            self.refused(server, CONFIG, "but " + elsewhere + " belongs to cluster")
            server.joining = ("--peer", f"http://127.0.0.1:{free_port()}", *good[2:])
            self.refused(server, UNAVAILABLE)
            server.joining = (*good[:3], good[3][:-3])
            self.refused(server, CONFIG, "is incomplete or mistyped")
            server.joining = good[:2]
            self.refused(server, USAGE, "--token is missing")
            self.assertFalse((server.home / "identity").exists(), "it has left files behind")
            server.joining, server.flags = good, (f"--data-dir={other.servers[0].data_dir}",)
            other.servers[0].kill()
            self.refused(server, CONFIG, "belongs to member", "use another --data-dir")
            server.flags = ()
            kvctl("member", "remove", ident)
            self.refused(server, CONFIG, "is no longer in cluster", "\n  kvctl member add n2", " --expect-cluster=")
            cluster.servers.remove(server)

    def test_it_does_not_believe_a_member_that_has_missed_its_addition(self):
        with started_cluster(3, flags=("--strict-reconfig-check=false",)) as (cluster, kvctl):
            first, second, late = cluster.servers
            late.terminate()
            server = Server("kvd", "n4", cluster.directory / "n4", free_port(), free_port(), flags=("--initial-cluster-state=existing",))
            wait_until(first.is_healthy, "the other two have a leader")
            kvctl("member", "add", "n4", "--promote", f"--peer-urls=http://127.0.0.1:{server.peer_port}", endpoints=first.endpoint)
            cluster.servers.append(server)
            server.initial_cluster = ",".join(f"{one.name}=http://127.0.0.1:{one.peer_port}" for one in cluster.servers)
            first.kill()
            second.kill()
            late.start().wait_for_log("event=peer-unreachable")
            server.start().wait_for_log("waiting until the cluster has a leader")
            first.start()
            second.start()
            kvctl("wait", "member", "n4", "voter", endpoints=first.endpoint)

    def test_a_removed_member_exits_at_its_next_start(self):
        with started_cluster(1) as (cluster, kvctl):
            server = new_server(cluster, "n2")
            ident = add(kvctl, server, "--learner")
            server.start()
            kvctl("wait", "member", ident, endpoints=cluster.servers[0].endpoint)
            kvctl("member", "remove", ident, endpoints=cluster.servers[0].endpoint)
            server.kill()
            self.refused(server, CONFIG, "was removed from the cluster")
            # Once it is added again, its old data no longer keeps it from joining.
            add(kvctl, server, "--promote")
            cluster.servers.remove(server)
            server = Server("kvd", "n2", server.directory, server.client_port, server.peer_port)
            cluster.servers.append(server)
            server.initial_cluster = ",".join(f"{one.name}=http://127.0.0.1:{one.peer_port}" for one in cluster.servers)
            server.start()
            kvctl("wait", "member", "n2", "voter", endpoints=cluster.servers[0].endpoint)
            server.wait_for_log("event=old-data-set-aside")
            server.kill()
            cluster.servers.remove(server)


if __name__ == "__main__":
    unittest.main(verbosity=2)
