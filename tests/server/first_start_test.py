#!/usr/bin/env python3
"""First starts, restarts and lost disks: all cases in libkv/member/README.md."""

import contextlib
import json
import re
import shutil
import signal
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import stopwatch  # noqa: E402
import testenv  # noqa: E402
from cluster import Cluster  # noqa: E402
from live_files import files_now  # noqa: E402
from member_test import Kvctl  # noqa: E402
from ports import free_port  # noqa: E402
from waiting import wait_until  # noqa: E402

CONFIG = 78
HEAL_SECONDS = 60  # the leader replaces a member only after a majority has been connected for some seconds


@contextlib.contextmanager
def prepared_cluster(size: int, flags: tuple = ()):
    """A cluster whose members have not been started, and kvctl for it."""
    cluster = Cluster("kvd", size, flags)
    try:
        yield cluster, Kvctl(cluster)
    except BaseException:
        cluster.__exit__(AssertionError, None, None)
        raise
    cluster.__exit__(None, None, None)


def start(*servers) -> None:
    for server in servers:
        server.start()


def serve(*servers) -> None:
    start(*servers)
    for server in servers:
        server.wait_healthy(HEAL_SECONDS)


def kill(*servers) -> None:
    for server in servers:
        server.kill()


def lose_disk(server) -> None:
    server.kill()
    shutil.rmtree(server.data_dir)


def identity(server) -> dict:
    """Returns the IDs of the cluster and of the member in a data directory, or nothing if it belongs to no cluster."""
    path = server.home / "identity"
    return dict(line.split() for line in path.read_text().splitlines()[1:]) if path.exists() else {}


class FirstStart(unittest.TestCase):
    def test_the_initial_members_wait_for_each_other(self):
        with prepared_cluster(3) as (cluster, kvctl):
            first, second, third = cluster.servers
            start(first)
            first.wait_for_log(f"waiting for n2 at http://127.0.0.1:{second.peer_port} (")
            first.wait_for_log(f"n3 at http://127.0.0.1:{third.peer_port} (")
            with stopwatch.within(1 * testenv.time_scale(), "shutdown"):
                self.assertEqual(first.terminate(), -signal.SIGTERM)
            start(first, second)
            second.wait_for_log(f'msg="waiting for n3 at http://127.0.0.1:{third.peer_port} (')
            self.assertEqual((identity(first), identity(second)), ({}, {}))
            self.assertFalse(first.is_healthy())
            serve(third)
            for server in cluster.servers:
                server.wait_healthy()
                server.wait_for_log("event=cluster-founded")
            self.assertEqual(len({identity(server)["cluster"] for server in cluster.servers}), 1)
            kvctl("put", "k", "v")

    def test_two_lives_of_a_cluster_have_different_ids(self):
        with prepared_cluster(1) as (cluster, _):
            server = cluster.servers[0]
            serve(server)
            before = identity(server)
            lose_disk(server)
            serve(server)
            self.assertNotEqual(identity(server)["cluster"], before["cluster"])
            self.assertEqual(identity(server)["member"], before["member"])

    def test_a_restarted_member_continues(self):
        with prepared_cluster(3) as (cluster, kvctl):
            first, *others = cluster.servers
            serve(*cluster.servers)
            kvctl("put", "k", "v")
            kill(first)
            serve(first)
            kill(*cluster.servers)
            start(first)
            first.wait_for_log("event=serving")  # after some seconds, also without a majority
            self.assertFalse(first.is_healthy())
            serve(others[0])
            first.wait_healthy()
            self.assertEqual(kvctl("get", "k", "--print-value-only"), "v\n")

    def test_a_member_logs_etcds_ready_message_only_once_the_cluster_has_its_name_and_urls(self):
        with prepared_cluster(2) as (cluster, _):
            first, second = cluster.servers
            serve(first, second)
            kill(first, second)
            first.log_path.unlink()
            first.flags = (*first.flags, "--advertise-client-urls=http://moved.invalid:2379")
            first.start().wait_for_log("event=serving")
            self.assertNotIn("ready to serve client requests", first.log())
            serve(second)
            first.wait_for_log("ready to serve client requests")

    def test_a_lost_disk_heals_while_the_others_run(self):
        with prepared_cluster(3) as (cluster, kvctl):
            serve(*cluster.servers)
            kvctl("put", "k", "v")
            lost = cluster.follower()
            copy = cluster.directory / "copy"
            kill(lost)
            shutil.copytree(lost.data_dir, copy)
            lose_disk(lost)
            before = kvctl.members()
            serve(lost)
            lost.wait_for_log("event=member-replaced")
            wait_until(lambda: any("event=member-lost" in server.log() for server in cluster.servers), "the leader logs the loss")
            kvctl("wait", "member", before[lost.name]["id"], "gone")
            after = kvctl.members()
            self.assertEqual(sorted(after), sorted(before))
            self.assertFalse(any(member["learner"] for member in after.values()))
            self.assertNotEqual(after[lost.name]["id"], before[lost.name]["id"])
            self.assertEqual(kvctl("get", "k", "--print-value-only", endpoints=lost.endpoint), "v\n")
            kill(lost)
            serve(lost)  # with its new ID
            lose_disk(lost)
            shutil.copytree(copy, lost.data_dir)
            lost.flags = ("--replace-lost-members=false",)
            self.assertEqual(lost.start().wait_exit(HEAL_SECONDS), CONFIG)
            self.assertIn("was removed from the cluster", lost.log())
            lost.flags = ()
            start(lost)
            lost.wait_for_log("event=old-data-set-aside")
            kvctl("wait", "member", after[lost.name]["id"], "gone")
            lost.wait_healthy(HEAL_SECONDS)
            self.assertEqual(kvctl("get", "k", "--print-value-only", endpoints=lost.endpoint), "v\n")
            self.assertEqual(sorted(path.stem for path in files_now(lost.data_dir, "member/**/*.replaced-1")), ["identity", "snap", "wal"])

    def test_a_member_with_a_lost_disk_does_not_vote(self):
        with prepared_cluster(3) as (cluster, kvctl):
            lost, up_to_date, outdated = cluster.servers
            serve(*cluster.servers)
            kill(outdated)
            kvctl("put", "acknowledged", "yes")
            kill(up_to_date)
            lose_disk(lost)
            start(lost)
            lost.wait_for_log("waiting for n2 at ")
            start(outdated)
            lost.wait_for_log("the cluster has no leader")
            outdated.wait_for_log("event=serving")  # after some seconds without a leader
            self.assertFalse(outdated.is_healthy())
            self.assertEqual(identity(lost), {})
            serve(up_to_date)
            for server in cluster.servers:
                server.wait_healthy(HEAL_SECONDS)
                self.assertEqual(kvctl("get", "acknowledged", "--print-value-only", endpoints=server.endpoint), "yes\n")

    def test_the_leader_replaces_no_member_if_that_is_disabled(self):
        with prepared_cluster(3, ("--replace-lost-members=false",)) as (cluster, kvctl):
            serve(*cluster.servers)
            lost = cluster.follower()
            ident = kvctl.members()[lost.name]["id"]
            lose_disk(lost)
            start(lost)
            lost.wait_for_log(f"stop this member, run kvctl member replace {ident} NAME", "and start this member with the settings")

    def test_a_restored_cluster_does_not_mix_with_an_old_member(self):
        with prepared_cluster(3) as (cluster, kvctl):
            old, *restored = cluster.servers
            serve(*cluster.servers)
            kvctl("put", "k", "good")
            backup = cluster.directory / "backup"
            kvctl("snapshot", "save", str(backup), endpoints=old.endpoint)
            kvctl("put", "k", "bad")
            kill(*cluster.servers)
            for server in restored:
                lose_disk(server)
                subprocess.run([testenv.binary("kvsnap"), "restore", str(backup), f"--data-dir={server.data_dir}",
                                f"--name={server.name}", f"--initial-cluster={server.initial_cluster}",
                                f"--initial-advertise-peer-urls=http://127.0.0.1:{server.peer_port}",
                                "--cluster-id=c0ffee"], check=True, capture_output=True)
            start(old)
            serve(*restored)
            self.assertEqual(kvctl("get", "k", "--print-value-only", endpoints=restored[0].endpoint), "good\n")
            old.wait_for_log("event=peer-rejected")
            self.assertFalse(old.is_healthy())
            lose_disk(old)
            serve(old)  # it is healthy as a learner already, but refuses linearizable reads until it votes
            wait_until(lambda: kvctl.run("get", "k", endpoints=old.endpoint).returncode == 0, "the member votes", HEAL_SECONDS)
            self.assertEqual(kvctl("get", "k", "--print-value-only", endpoints=old.endpoint), "good\n")

    def test_a_directory_of_another_member_is_refused(self):
        with prepared_cluster(3) as (cluster, _):
            serve(*cluster.servers)
            first, second, _ = cluster.servers
            kill(first, second)
            shutil.rmtree(first.data_dir)
            shutil.copytree(second.data_dir, first.data_dir)
            self.assertEqual(first.start().wait_exit(), CONFIG)
            self.assertIn("belongs to member 'n2'", first.log())

    def test_members_with_different_options_say_what_differs(self):
        with prepared_cluster(2) as (cluster, _):
            first, second = cluster.servers
            good = second.token, second.initial_cluster
            second.token = "other"
            start(first, second)
            first.wait_for_log("its --initial-cluster-token is other, but here it is kvd-test")
            second.wait_for_log("its --initial-cluster-token is kvd-test, but here it is other")
            kill(second)
            second.token = good[0]
            second.initial_cluster += ",n3=http://127.0.0.1:9"
            start(second)
            first.wait_for_log("its --initial-cluster has n3=http://127.0.0.1:9, but here it has nothing else")
            kill(second)
            second.initial_cluster = good[1]
            serve(second)
            first.wait_healthy()

    def test_a_new_member_is_no_part_of_a_cluster_that_does_not_know_it(self):
        with prepared_cluster(1) as (other, _), prepared_cluster(2) as (cluster, _):
            serve(other.servers[0])
            first, second = cluster.servers
            first.initial_cluster = first.initial_cluster.replace(str(second.peer_port), str(other.servers[0].peer_port))
            start(first)
            first.wait_for_log(f"has no member with the peer URLs http://127.0.0.1:{first.peer_port}")
            self.assertEqual(identity(first), {})

    def test_a_server_that_has_changed_its_address_grows_and_heals_with_one_list_of_members(self):
        """No ID in the cluster then follows from the URLs in the list."""
        with prepared_cluster(3) as (cluster, kvctl):
            first, *others = cluster.servers
            final = first.peer_port, first.initial_cluster
            first.peer_port = free_port()
            first.initial_cluster = f"{first.name}=http://127.0.0.1:{first.peer_port}"
            serve(first)
            kvctl("put", "k", "v", endpoints=first.endpoint)
            kill(first)
            first.peer_port, first.initial_cluster = final
            serve(first)
            first.wait_for_log("event=peer-urls-announced")
            for server in others:
                start(server)
                server.wait_for_log(f"has no member with the peer URLs http://127.0.0.1:{server.peer_port}")
                kvctl("member", "add", server.name, f"--peer-urls=http://127.0.0.1:{server.peer_port}", endpoints=first.endpoint)
                kvctl("wait", "member", server.name, "voter", endpoints=first.endpoint)
                server.wait_healthy(HEAL_SECONDS)
            lose_disk(first)
            serve(first)
            for server in cluster.servers:
                self.assertEqual(kvctl("get", "k", "--print-value-only", endpoints=server.endpoint), "v\n")

    def test_a_majority_is_enough_if_that_was_requested(self):
        with prepared_cluster(3, ("--bootstrap-expect=2",)) as (cluster, kvctl):
            *majority, late = cluster.servers
            serve(*majority)
            kvctl("put", "k", "v")
            serve(late)
            self.assertEqual(kvctl("get", "k", "--print-value-only", endpoints=late.endpoint), "v\n")
            wait_until(lambda: sorted(kvctl.members()) == ["n1", "n2", "n3"], kvctl.members)

    def test_a_member_that_never_ran_is_still_unstarted_after_a_cancelled_replacement(self):
        with prepared_cluster(3, ("--bootstrap-expect=2",)) as (cluster, kvctl):
            *majority, late = cluster.servers
            serve(*majority)

            def unstarted() -> list:
                return [one for one in json.loads(kvctl("member", "list", "-w", "json"))["members"] if not one.get("name")]

            wait_until(lambda: len(unstarted()) == 1, unstarted)
            (before,) = unstarted()
            kvctl("member", "replace", f"{before['ID']:x}", "n4", f"--peer-urls=http://127.0.0.1:{late.client_port}")
            dump, mark = [testenv.binary("kvwal"), "dump", majority[0].data_dir], f"publish_member.*{before['ID']:x}"
            wait_until(lambda: re.search(mark, subprocess.check_output(dump, text=True)), "the leader marks the member")
            (successor,) = (one for one in unstarted() if one["ID"] != before["ID"])
            kvctl("member", "remove", f"{successor['ID']:x}")
            self.assertEqual(unstarted(), [before])

    def test_an_added_member_keeps_its_id_with_the_settings_of_an_initial_one(self):
        with prepared_cluster(2) as (cluster, kvctl):
            first, added = cluster.servers
            first.initial_cluster = ""
            serve(first)
            ident = kvctl("member", "add", "n2", f"--peer-urls=http://127.0.0.1:{added.peer_port}", endpoints=first.endpoint).split()[1]
            serve(added)
            kvctl("wait", "member", ident, "voter")
            self.assertNotIn("member-lost", first.log())
            kill(added)
            serve(added)
            self.assertEqual(int(identity(added)["member"], 16), int(ident, 16))

    def test_members_whose_disks_are_all_not_mounted_wait_and_one_alone_is_replaced(self):
        with prepared_cluster(3) as (cluster, kvctl):
            serve(*cluster.servers)
            kvctl("put", "k", "v")
            kill(*cluster.servers)
            for server in cluster.servers:
                (server.data_dir / "member").rename(server.directory / "disk")
                (server.data_dir / "member").mkdir()
            start(*cluster.servers)
            for server in cluster.servers:
                server.wait_for_log("event=waiting-for-members", "check that its disk is mounted")
                self.assertEqual(identity(server), {})
            unmounted, *others = cluster.servers
            kill(*others)
            for server in others:
                shutil.rmtree(server.data_dir / "member")
                (server.directory / "disk").rename(server.data_dir / "member")
            serve(*others)
            unmounted.wait_healthy(HEAL_SECONDS)
            self.assertEqual(kvctl("get", "k", endpoints=unmounted.endpoint), "k\nv\n")

    def test_all_directories_can_be_moved_at_once(self):
        with prepared_cluster(3) as (cluster, kvctl):
            serve(*cluster.servers)
            kvctl("put", "k", "v")
            kill(*cluster.servers)
            for server in cluster.servers:
                moved = shutil.copytree(server.data_dir, server.directory / "disk #2")
                shutil.rmtree(server.data_dir)
                server.flags = (f"--data-dir={moved}",)
            serve(*cluster.servers)
            self.assertEqual(kvctl("get", "k"), "k\nv\n")


class Alone(unittest.TestCase):
    """A member lists only itself, and announces a peer URL for other machines. Nothing connects to that URL."""

    URL = "http://192.0.2.1:2380"

    def setUp(self):
        cluster, self.kvctl = self.enterContext(prepared_cluster(1, (f"--initial-advertise-peer-urls={self.URL}",)))
        [self.server] = cluster.servers
        self.server.initial_cluster = f"n1={self.URL}"

    def check(self) -> str:
        return subprocess.run([testenv.binary("kvd"), "config", "check", *self.server.command()[1:]], check=True, capture_output=True,
                              text=True, env=testenv.environment(**self.server.environment)).stderr

    def test_it_creates_a_cluster_only_at_a_start_that_says_so(self):
        server, advice = self.server, "start kvd once with --initial-cluster-state=new"
        self.assertIn(advice, self.check())
        server.start().wait_for_log("event=waiting-for-members", advice)
        self.assertEqual((server.is_healthy(), identity(server)), (False, {}))
        kill(server)
        server.environment = {"KVD_INITIAL_CLUSTER_STATE": "new"}
        self.assertEqual(self.check(), "")
        serve(server)
        self.kvctl("put", "k", "v")
        kill(server)
        server.environment = {}
        self.assertEqual(self.check(), "")
        serve(server)
        self.assertEqual(self.kvctl("get", "k"), "k\nv\n")

    def test_the_options_of_kubeadm_start_etcd(self):
        self.server.flags += ("--snapshot-count=10000", "--feature-gates=InitialCorruptCheck=true", "--watch-progress-notify-interval=5s")
        self.server.program = self.server.directory.with_name("etcd")
        self.server.program.symlink_to(testenv.binary("kvd"))
        serve(self.server)

    def test_the_option_of_the_chart_starts_a_single_replica(self):
        templates = testenv.ROOT / "tools/packaging/chart/templates"
        template = (templates / "members.yaml").read_text() + (templates / "_member_pod.tpl").read_text()
        [state] = re.findall(r'initial-cluster-state: {{ ternary "existing" "(\w+)" \$grows }}', template)
        [option] = re.findall(r"- (--\S+)\$\(STATE\)", template)
        self.server.flags += (option + state,)
        serve(self.server)

    def test_the_defaults_and_the_wildcard_address_need_no_option(self):
        plain = subprocess.run([testenv.binary("kvd"), "config", "check"], cwd=self.server.directory.parent, check=True,
                               capture_output=True, text=True, env=testenv.environment())
        self.assertEqual(plain.stderr, "")
        for url in ("http://localhost:2380", "http://0.0.0.0:2380"):
            self.server.flags, self.server.initial_cluster = (f"--initial-advertise-peer-urls={url}",), f"n1={url}"
            serve(self.server)
            lose_disk(self.server)


if __name__ == "__main__":
    unittest.main(verbosity=2)
