#!/usr/bin/env python3
"""Members that are not what they seem: copies of data directories, exchanged addresses, and members without a state."""

import dataclasses
import re
import shutil
import subprocess
import sys
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from api import Api, grpc
from member_test import add_server, join, started_cluster, url
from ports import free_port
from waiting import wait_until
from watch_stream import Ended, WatchStream

WAIT_SECONDS = 40
DAMAGED = 65  # the exit code
SHORT_LOG = ("--snapshot-count=20", "--snapshot-catchup-entries=2")
WAITS = "the files of this member were copied"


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


def shell(script: str, server) -> None:
    subprocess.run(["sh", "-ec", script], cwd=server.directory, check=True)


def stop_all(cluster) -> None:
    for server in cluster.servers:
        server.kill()


def await_catching_up(server) -> None:
    server.wait_healthy(WAIT_SECONDS)
    wait_until(lambda: not (server.log_dir / "copied").exists(), server.log_tail, WAIT_SECONDS)


def await_write(kvctl, server, key: str, value: str) -> None:
    wait_until(lambda: kvctl.run("put", key, value, endpoints=server.endpoint).returncode == 0, "a write", WAIT_SECONDS)


def save_copy(server) -> None:
    server.pause()
    shell("cp -a data old", server)
    server.resume()


def lose_write(cluster, kvctl, put_back, restarts: bool = True, is_seen: bool = False) -> None:
    """The second member goes back to its copy `old`, so only the first has the key `lock`. All are stopped afterwards.
    With `is_seen`, the third has seen the second get further than the copy."""
    complete, copied, behind = cluster.servers
    if not is_seen:
        behind.terminate()
        await_write(kvctl, complete, "before", "the copy")  # so that the copy has the term of a new leader
    save_copy(copied)
    if restarts:
        copied.terminate()
        copied.start().wait_healthy(WAIT_SECONDS)
    if is_seen:
        kvctl("put", "seen", "by all")
        time.sleep(1)  # for a heartbeat, whose content no metric shows
        behind.terminate()
    await_write(kvctl, complete, "lock", "first")
    copied.kill()
    complete.terminate()
    put_back(copied)


def revert_disk(server) -> None:
    shell("rm -r data; mv old data", server)
    server.hide_copy()


def recover(server) -> None:
    subprocess.run([testenv.binary("kvd"), "recover", "--data-dir", server.data_dir], check=True, capture_output=True)
    server.start().wait_healthy(WAIT_SECONDS)


class OldFiles(unittest.TestCase):
    def assert_no_write_is_lost(self, script: str, restarts: bool = True) -> None:
        with started_cluster(3) as (cluster, kvctl):
            complete, copied, behind = cluster.servers
            lose_write(cluster, kvctl, lambda server: shell(script, server), restarts)
            behind.start()
            copied.start().wait_for_log(WAITS)
            self.assertFalse(behind.is_healthy())
            complete.start()
            await_catching_up(copied)
            self.assertEqual(kvctl("get", "lock", "--print-value-only", endpoints=copied.endpoint), "first\n")
            complete.kill()
            wait_until(lambda: kvctl.run("put", "k", "v", endpoints=copied.endpoint).returncode == 0, "it votes", WAIT_SECONDS)

    def test_in_the_place_of_the_directory(self):
        self.assert_no_write_is_lost("rm -r data/member; cp -r old/. data")

    def test_written_over_the_files(self):
        self.assert_no_write_is_lost("rm -r data/member/snap data/member/wal/segment-*; cp -r old/. data")

    def test_in_the_place_of_the_changed_files_only(self):
        self.assert_no_write_is_lost("rm -r data/member/snap; cd old; find . -type f | while read -r file; do"
                                     " cmp -s $file ../data/$file || cp -a --parents --remove-destination $file ../data; done",
                                     restarts=False)

    def test_of_a_release_that_records_no_inodes(self):
        self.assert_no_write_is_lost("rm -r data old/member/wal/inodes; mv old data")


class RevertedDisks(unittest.TestCase):
    def test_the_member_waits_for_the_one_that_has_the_writes(self):
        def write_over_the_files(server) -> None:
            shell("cp -a old/. data", server)

        for put_back in (revert_disk, write_over_the_files):
            with self.subTest(put_back.__name__), started_cluster(3) as (cluster, kvctl):
                complete, reverted, behind = cluster.servers
                lose_write(cluster, kvctl, put_back, restarts=False, is_seen=True)
                behind.start()
                reverted.start().wait_for_log("event=log-reverted")
                reverted.wait_for_log("run kvd recover")
                self.assertFalse(behind.is_healthy())
                self.assertIn("run kvd recover", " ".join(kvctl.run("doctor", endpoints=behind.endpoint).stdout.split()))
                complete.start()
                wait_until(lambda server=reverted: server.metric("kvd_log_reverted") == 0, reverted.log_tail, WAIT_SECONDS)
                self.assertEqual(kvctl("get", "lock", "--print-value-only", endpoints=reverted.endpoint), "first\n")

    def test_a_recovery_ends_the_wait_for_a_lost_voter(self):
        with started_cluster(3) as (cluster, kvctl):
            _, reverted, behind = cluster.servers
            lose_write(cluster, kvctl, revert_disk, is_seen=True)
            behind.start()
            reverted.start().wait_for_log("event=log-reverted")
            reverted.terminate()
            behind.terminate()
            recover(behind)
            self.assertEqual(kvctl("get", "seen", "--print-value-only", endpoints=behind.endpoint), "by all\n")


class SoleVoters(unittest.TestCase):
    """The first member goes back to a copy from before the other two were added."""

    def grow(self, cluster, kvctl, is_stopped: bool = False):
        first = cluster.servers[0]
        kvctl("put", "setting", "old")
        if is_stopped:
            first.terminate()
            shell("cp -a data old", first)
            first.start().wait_healthy()
        else:
            save_copy(first)
        for name in ("second", "third"):
            server = add_server(cluster, name)
            join(server, kvctl("member", "add", name, url(server), endpoints=first.endpoint))
            kvctl("wait", "member", name, "voter", endpoints=first.endpoint)
        kvctl("put", "setting", "new")
        first.terminate()
        await_write(kvctl, cluster.servers[1], "lock", "second")
        return cluster.servers

    def assert_catches_up(self, kvctl, first) -> None:
        first.start().wait_healthy(WAIT_SECONDS)
        self.assertEqual(kvctl("get", "setting", "--print-value-only", endpoints=first.endpoint), "new\n")
        await_catching_up(first)

    def test_a_copy_waits_for_the_others_to_call(self):
        for is_stopped in (False, True):
            with self.subTest(is_stopped), started_cluster(1) as (cluster, kvctl):
                first, _, _ = self.grow(cluster, kvctl, is_stopped)
                shell("rm -r data; cp -a old data", first)
                self.assert_catches_up(kvctl, first)

    def test_a_reverted_disk_asks_the_members_in_its_settings(self):
        for has_moved in (False, True):
            with self.subTest(has_moved), started_cluster(1) as (cluster, kvctl):
                first, _, _ = self.grow(cluster, kvctl)
                revert_disk(first)
                if has_moved:
                    first.peer_port = free_port()
                first.initial_cluster = ",".join(f"{one.name}=http://127.0.0.1:{one.peer_port}" for one in cluster.servers)
                self.assert_catches_up(kvctl, first)

    def test_one_that_has_led_stops_when_it_hears_of_the_others(self):
        with started_cluster(1) as (cluster, kvctl):
            first, second, third = self.grow(cluster, kvctl, is_stopped=True)
            revert_disk(first)
            second.pause()
            third.pause()
            first.start().wait_healthy()
            kvctl("put", "lock", "first", "--if-absent", endpoints=first.endpoint)
            second.resume()
            third.resume()
            self.assertEqual(first.wait_exit(WAIT_SECONDS), DAMAGED)
            self.assertIn("has led as the only voter", first.log_tail(3))
            self.assertEqual(first.start().wait_exit(WAIT_SECONDS), DAMAGED)
            second.wait_healthy(WAIT_SECONDS)
            self.assertEqual(kvctl("get", "lock", "--print-value-only", endpoints=second.endpoint), "second\n")

    def test_one_stops_for_good_when_the_others_call_its_successor(self):
        with started_cluster(1) as (cluster, kvctl):
            first, second, third = self.grow(cluster, kvctl, is_stopped=True)
            shutil.rmtree(first.data_dir)
            first.start().wait_for_log("event=member-replaced")
            first.wait_healthy(WAIT_SECONDS).kill()
            revert_disk(first)
            self.assertEqual(first.start().wait_exit(WAIT_SECONDS), DAMAGED)
            self.assertIn("from before the cluster grew", first.log_tail(3))
            second.kill()
            third.kill()
            self.assertEqual(first.start().wait_exit(WAIT_SECONDS), DAMAGED)

    def test_status_and_doctor_report_two_leaders_that_cannot_reach_each_other(self):
        with started_cluster(1) as (cluster, kvctl):
            first, second, _ = self.grow(cluster, kvctl)
            revert_disk(first)
            first.flags += (f"--listen-peer-urls=http://127.0.0.1:{free_port()}",)
            first.start().wait_healthy()
            for command in ("status", "doctor"):
                for endpoints in (second.endpoint, f"{first.endpoint},{second.endpoint}"):
                    result = kvctl.run(command, endpoints=endpoints)
                    self.assertEqual(result.returncode, 1, result.stdout)
                    self.assertIn("the cluster has 2 leaders", result.stdout)

    def test_a_recovery_lets_it_go_on_if_the_others_are_lost(self):
        with started_cluster(1) as (cluster, kvctl):
            first, second, third = self.grow(cluster, kvctl)
            shell("rm -r data; cp -a old data", first)
            third.kill()
            wait_until(lambda: second.metric("etcd_server_has_leader") == 0, "no leader", WAIT_SECONDS)
            first.start().wait_for_log("event=log-reverted")
            first.wait_for_log("run kvd recover")
            second.kill()
            first.terminate()
            recover(first)
            self.assertEqual(kvctl("get", "setting", "--print-value-only", endpoints=first.endpoint), "old\n")


class MovedFiles(unittest.TestCase):
    """Nothing is lost here, so the members must go on."""

    def assert_two_members_suffice(self, script: str) -> None:
        with started_cluster(3) as (cluster, kvctl):
            kvctl("put", "k", "v")
            stop_all(cluster)
            for server in cluster.servers[:2]:
                shell(script, server)
                server.start()
            for server in cluster.servers[:2]:
                server.wait_healthy(WAIT_SECONDS)
                self.assertEqual(kvctl("get", "k", "--print-value-only", endpoints=server.endpoint), "v\n")

    def test_a_volume_at_another_path_and_with_other_modes(self):
        self.assert_two_members_suffice("mv data volume; ln -s volume data; chmod -R g+r volume; chgrp -R $(id -g) volume")

    def test_directories_of_a_release_that_records_no_inodes(self):
        self.assert_two_members_suffice("rm data/member/wal/inodes")

    def test_all_directories_at_once_and_one_step_if_a_member_is_lost(self):
        move = "cp -a data new; rm -r data; mv new data"
        with started_cluster(3) as (cluster, kvctl):
            kvctl("put", "k", "v")
            stop_all(cluster)
            for server in cluster.servers:
                shell(move, server)
                server.start()
            for server in cluster.servers:
                await_catching_up(server)
                self.assertEqual(server.metric("kvd_log_copied"), 0)
            stop_all(cluster)
            moved, other, _ = cluster.servers
            shell(move, moved)
            other.start()
            warning = moved.start().wait_for_log(WAITS)[0]
            diagnosis = f"the files of {moved.name} were copied"
            wait_until(lambda: diagnosis in " ".join(kvctl.run("doctor", endpoints=other.endpoint).stdout.split()),
                       "doctor names the copy", WAIT_SECONDS)
            shell(re.search(r'after: (rm [^"]+)', warning)[1], moved)
            moved.terminate()
            moved.start().wait_healthy(WAIT_SECONDS)
            self.assertEqual(kvctl("get", "k", "--print-value-only", endpoints=moved.endpoint), "v\n")

    def test_the_upgrade_and_the_rollback_of_kubeadm(self):
        for size, value in ((1, "before"), (3, "after")):
            with self.subTest(size), started_cluster(size) as (cluster, kvctl):
                server = cluster.leader()
                kvctl("put", "k", "before")
                server.pause()  # or a file may vanish between the listing and its copy
                shell("cp -r data saved", server)
                server.resume()
                server.terminate()
                server.start().wait_healthy(WAIT_SECONDS)
                kvctl("put", "k", "after")
                server.terminate()
                shell("rm -r data/member; cp -r saved/. data", server)
                await_catching_up(server.start())
                self.assertEqual(kvctl("get", "k", "--print-value-only", endpoints=server.endpoint), value + "\n")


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

    def test_a_snapshot_does_not_replace_the_only_copy_of_writes(self):
        with started_cluster(3, flags=SHORT_LOG) as (cluster, kvctl):
            complete, reverted, behind = cluster.servers
            lose_write(cluster, kvctl, revert_disk, restarts=False)
            reverted.start()
            behind.start().wait_healthy(WAIT_SECONDS)
            with Api(behind.endpoint) as api:
                for number in range(200):
                    api.put(b"k", b"%d" % number)
            self.assertEqual(complete.start().wait_exit(WAIT_SECONDS), DAMAGED)
            self.assertIn("has lost committed entries", complete.log_tail(3))
            kept = subprocess.run([testenv.binary("kvsnap"), "get", complete.data_dir, "lock"], check=True, capture_output=True, text=True)
            self.assertIn("first", kept.stdout)

    def test_a_member_stops_if_a_reverted_disk_has_cost_the_cluster_its_entries(self):
        with started_cluster(3) as (cluster, kvctl):
            complete, copied, behind = cluster.servers
            lose_write(cluster, kvctl, revert_disk, restarts=False)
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
