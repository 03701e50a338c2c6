#!/usr/bin/env python3
"""Missing is not new: members whose data is lost in part or in whole, or mixed with that of others."""

import itertools
import json
import shutil
import subprocess
import time
import unittest

from first_start_test import CONFIG, identity, kill, lose_disk, prepared_cluster, serve, start, testenv, wait_until

DATA = 65


def tool(name: str, *arguments) -> str:
    return subprocess.run([testenv.binary(name), *map(str, arguments)], check=True, capture_output=True, text=True).stdout


def remove(path) -> None:
    if path.is_dir():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)


def with_log_elsewhere(cluster):
    server, log = cluster.servers[0], cluster.directory / "fast disk"
    server.flags = (f"--wal-dir={log}",)
    return server, log


def grow(cluster, kvctl) -> None:
    """Starts the first server alone, and adds the others."""
    first, *others = cluster.servers
    first.initial_cluster = ""
    members = f"n1=http://{first.ip_address}:{first.peer_port}"
    serve(first)
    for server in others:
        url = f"http://127.0.0.1:{server.peer_port}"
        kvctl("member", "add", server.name, f"--peer-urls={url}", endpoints=first.endpoint)
        members += f",{server.name}={url}"
        server.initial_cluster, server.flags = members, ("--initial-cluster-state=existing",)
        serve(server)
        wait_for_voters(kvctl, members.count("="))
    kvctl("put", "k", "v")


def wait_for_voters(kvctl, count: int) -> None:
    wait_until(lambda: [m["learner"] for m in kvctl.members().values()] == [False] * count, kvctl.members)


class LostData(unittest.TestCase):
    def assert_refused(self, server, code: int, words: str) -> None:
        self.assertEqual(server.start().wait_exit(), code, server.log_tail())
        self.assertIn(words, server.log().rsplit("---- start", 1)[1])

    def test_with_any_parts_missing_a_member_has_its_data_or_not_its_identity(self):
        with prepared_cluster(1) as (cluster, kvctl):
            server, log = with_log_elsewhere(cluster)
            serve(server)
            kvctl("put", "k", "v")
            server.terminate()
            before = identity(server)
            saved = {path: shutil.copytree(path, f"{path}.saved") for path in (server.data_dir, log)}
            parts = {name: server.home / name for name in ("identity", "founding", "last-start", "snap")} | {"log": log}
            for chosen in itertools.product((False, True), repeat=len(parts)):
                lost = set(itertools.compress(parts, chosen))
                server.kill()
                for path, copy in saved.items():
                    remove(path)
                    shutil.copytree(copy, path)
                for name in lost:
                    remove(parts[name])
                with self.subTest(lost=lost):
                    if lost >= {"identity", "snap", "log"}:
                        self.assert_refused(server, CONFIG, "a member has run here")
                        remove(server.data_dir / "identity")
                        serve(server)
                        self.assertNotEqual(identity(server), before)
                    elif lost & {"identity", "log"} or lost >= {"founding", "snap"}:
                        server.start()
                        wait_until(lambda: not server.is_running() or server.is_healthy(), server.log_tail)
                        self.assertIn(server.exit_status(), (DATA, CONFIG))
                    else:
                        serve(server)
                        self.assertEqual((identity(server), kvctl("get", "k")), (before, "k\nv\n"))

    def test_a_member_stops_when_a_part_is_taken_away(self):
        with prepared_cluster(1) as (cluster, _):
            server = cluster.servers[0]
            for part in (server.home / "identity", server.log_dir, server.states_dir):
                serve(server)
                moved = part.rename(cluster.directory / part.name)
                self.assertEqual(server.wait_exit(), DATA)
                self.assertIn(f"{part.name}: was removed while", server.log())
                moved.rename(part)

    def test_a_restored_member_refuses_the_old_log(self):
        with prepared_cluster(1) as (cluster, kvctl):
            server, log = with_log_elsewhere(cluster)
            serve(server)
            kvctl("put", "k", "v")
            backup = cluster.directory / "backup"
            kvctl("snapshot", "save", str(backup))
            kvctl("del", "k")
            lose_disk(server)
            tool("kvsnap", "restore", backup, f"--data-dir={server.data_dir}", "--name=n1",
                 f"--initial-cluster={server.initial_cluster}")
            self.assert_refused(server, CONFIG, f"{log}: is the log of another member or cluster")
            self.assertIn(f"replace it by {server.log_dir}", server.log_tail(1))
            remove(log / "owner")  # as older versions left it
            self.assert_refused(server, CONFIG, f"{log}: has no valid file named owner")
            remove(log)
            server.log_dir.rename(log)
            serve(server)
            self.assertEqual(kvctl("get", "k"), "k\nv\n")

    def test_a_log_on_another_disk_is_compared_with_the_state(self):
        with prepared_cluster(1) as (cluster, kvctl):
            server, log = with_log_elsewhere(cluster)
            serve(server)
            server.terminate()
            shutil.copytree(log, cluster.directory / "earlier")
            serve(server)
            kvctl("put", "k", "v")
            server.terminate()
            tool("kvwal", "verify", server.data_dir)
            remove(log)
            (cluster.directory / "earlier").rename(log)
            with self.assertRaises(subprocess.CalledProcessError) as refused:
                tool("kvwal", "verify", server.data_dir)
            self.assertIn("do not belong together", refused.exception.stderr)

    def test_lost_disks_in_a_cluster_that_has_grown_from_one_member(self):
        with prepared_cluster(3) as (cluster, kvctl):
            first, *others = cluster.servers
            first.ip_address = "127.0.0.2"  # for which it waits for former peers
            grow(cluster, kvctl)
            for is_called_late in (False, True):
                if is_called_late:
                    kill(*others)
                lose_disk(first)
                serve(first)
                if is_called_late:
                    start(*others)
                first.wait_for_log("event=former-cluster-found")
                first.wait_for_log("event=member-replaced")
                first.wait_healthy()
                wait_for_voters(kvctl, 3)
                self.assertEqual(kvctl("get", "k", endpoints=first.endpoint), "k\nv\n")
            before = identity(others[0])
            lose_disk(others[0])
            serve(others[0])
            wait_for_voters(kvctl, 3)
            self.assertNotEqual(identity(others[0]), before)
            self.assertEqual(kvctl("get", "k", endpoints=others[0].endpoint), "k\nv\n")

    def test_a_first_member_on_localhost_does_not_serve_before_it_has_rejoined(self):
        with prepared_cluster(3) as (cluster, kvctl):
            first = cluster.servers[0]
            grow(cluster, kvctl)
            lose_disk(first)
            time.sleep(2)  # the pauses between the calls of its peers would have grown
            serve(first)
            self.assertEqual(kvctl("get", "k", endpoints=first.endpoint), "k\nv\n")

    def test_a_first_member_that_has_acknowledged_a_write_stops_when_its_former_peers_call(self):
        for write in (("put", "stray", "write"), ("user", "add", "stray:password"), ("lease", "grant", "600")):
            with self.subTest(write), prepared_cluster(3) as (cluster, kvctl):
                first, *others = cluster.servers
                grow(cluster, kvctl)
                kill(*others)
                lose_disk(first)
                serve(first)
                kvctl(*write, endpoints=first.endpoint)
                start(*others)
                self.assertEqual(first.wait_exit(), CONFIG)
                kill(*others)
                self.assert_refused(first, CONFIG, "former-cluster")

    def test_a_first_member_does_not_join_by_itself_if_lost_members_are_not_replaced(self):
        with prepared_cluster(3) as (cluster, kvctl):
            first = cluster.servers[0]
            first.ip_address = "127.0.0.2"
            grow(cluster, kvctl)
            lose_disk(first)
            first.flags += ("--replace-lost-members=false",)
            self.assert_refused(first, CONFIG, "expect one of theirs at this address")
            self.assertEqual(identity(first), {})

    def test_writes_to_a_member_that_has_founded_an_empty_cluster_can_be_saved(self):
        """As in ONE DISK LOST in kvd-recovery(7)."""
        with prepared_cluster(3) as (cluster, kvctl):
            first, *others = cluster.servers
            grow(cluster, kvctl)
            kill(*others)
            lose_disk(first)
            serve(first)
            self.assertEqual(kvctl("export"), "")
            kvctl("put", "stray", "write")
            saved = cluster.directory / "saved"
            saved.write_text(kvctl("export"))
            first.terminate()
            serve(*others)
            first.data_dir.rename(cluster.directory / "old")
            first.initial_cluster = others[-1].initial_cluster
            serve(first)
            wait_for_voters(kvctl, 3)
            kvctl("import", str(saved))
            self.assertEqual(kvctl("get", "", "--prefix", endpoints=first.endpoint), "k\nv\nstray\nwrite\n")

    def test_a_removed_member_that_was_started_with_old_data_can_be_added_again(self):
        """As in OLD DATA DIRECTORY STARTED in kvd-recovery(7). It keeps the options with which it founded the cluster."""
        with prepared_cluster(3) as (cluster, kvctl):
            serve(*cluster.servers)
            removed = cluster.follower()
            removed.terminate()
            kvctl("member", "remove", removed.name)
            kvctl("put", "k", "v")
            self.assert_refused(removed, CONFIG, "was removed from the cluster")
            removed.data_dir.rename(cluster.directory / "old")
            kvctl("member", "add", removed.name, f"--peer-urls=http://127.0.0.1:{removed.peer_port}")
            serve(removed)
            wait_for_voters(kvctl, 3)
            self.assertEqual(kvctl("get", "k", endpoints=removed.endpoint), "k\nv\n")

    def test_without_automatic_replacement_a_member_with_old_data_is_replaced_by_hand(self):
        """As in AUTOMATIC REPLACEMENT DISABLED in kvd-recovery(7)."""
        with prepared_cluster(3, ("--replace-lost-members=false",)) as (cluster, kvctl):
            serve(*cluster.servers)
            server, old = cluster.follower(), cluster.directory / "old"
            urls = f"--peer-urls=http://127.0.0.1:{server.peer_port}"

            def join():
                server.flags = ("--replace-lost-members=false", "--initial-cluster-state=existing")
                serve(server)
                wait_until(lambda: len(kvctl("member", "list").splitlines()) == 3, "the old member is removed")
                wait_for_voters(kvctl, 3)
                self.assertEqual(kvctl("get", "k", endpoints=server.endpoint), "k\nv\n")

            kvctl("put", "k", "v")
            server.terminate()
            server.data_dir.rename(old)
            start(server)
            server.wait_for_log("stop this member, run kvctl member replace", "start this member with the settings that the command prints")
            server.terminate()
            printed = kvctl("member", "replace", server.name, server.name, urls)
            server.initial_cluster = printed.split('ETCD_INITIAL_CLUSTER="')[1].split('"')[0]
            join()

            lose_disk(server)
            old.rename(server.data_dir)
            self.assert_refused(server, CONFIG, "was removed from the cluster")
            server.data_dir.rename(old)
            kvctl("member", "replace", server.name, server.name, urls)
            join()

            lose_disk(server)
            kvctl("member", "remove", server.name)
            kvctl("member", "add", server.name, urls)
            join()

    def test_the_tools_find_a_log_on_another_disk_but_not_for_a_copy(self):
        with prepared_cluster(1) as (cluster, kvctl):
            server, _ = with_log_elsewhere(cluster)
            server.directory = cluster.directory / 'a "b" c=d'
            server.flags += ("--log-format=json",)
            serve(server)
            kvctl("put", "written", "v")
            server.terminate()
            events = [json.loads(line) for line in server.log().splitlines()[1:]]
            self.assertEqual([e["data_dir"] for e in events if e["event"] == "serving"], [str(server.data_dir)])
            self.assertIn("written", tool("kvwal", "dump", server.data_dir))
            copy = shutil.copytree(server.data_dir, cluster.directory / "copy")
            for directory in (server.data_dir, copy):
                done = subprocess.run([testenv.binary("kvsnap"), "info", directory], check=True, capture_output=True, text=True)
                self.assertEqual("the log cannot be used" in done.stderr, directory == copy)


if __name__ == "__main__":
    unittest.main(verbosity=2)
