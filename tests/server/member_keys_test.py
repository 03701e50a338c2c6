#!/usr/bin/env python3
"""A login or client certificates close the peer port to strangers, and honest members need no setting for that.

The tests run in a network namespace of their own, where members can listen at an address other than loopback. The class Upgrade needs the
last release in KVD_RELEASE_DIR.
"""

import base64
import json
import os
import re
import shlex
import shutil
import unittest
from pathlib import Path

from open_ports_test import ADDRESS, TRUST, WithMembers, enter_namespace, free_port, run, testenv
from server import Server
from waiting import wait_until

DAMAGED = 65  # the exit code
ROOT = "--user=root:secret"
WAITS = "does not have the key of that member"
FAST = ("--election-timeout=500", "--heartbeat-interval=50")


def lose_disk(server: Server) -> None:
    server.kill()
    shutil.rmtree(server.data_dir)


def is_stored(server: Server) -> bool:
    return run(testenv.binary("kvsnap"), "get", server.data_dir, "key").returncode == 0


class WithClusters(WithMembers):
    login: tuple = (ROOT,)

    def as_root(self, server: Server, *words: str) -> str:
        return self.succeeds(server, *self.login, *words)

    def closed_cluster(self, *flags: str) -> list:
        servers = self.cluster(*[(*FAST, *flags)] * 3)
        self.succeeds(servers[0], "put", "key", "secret")
        self.require_login(servers[0])
        self.await_keys(servers)
        return servers

    def await_keys(self, servers: list) -> None:
        for server in servers:
            wait_until(lambda one=server: run(testenv.binary("kvwal"), "dump", one.data_dir).stdout.count("publish_key") >= len(servers),
                       server.log_tail)

    def await_service(self, server: Server) -> None:
        """Waits until the server is one of three voters, and has the data."""
        def members() -> list:
            done = self.ctl(server, *self.login, "member", "list", "-w", "json")
            return json.loads(done.stdout)["members"] if done.returncode == 0 else []

        wait_until(lambda: server.is_running() and [one.get("isLearner", False) for one in members()] == [False] * 3, server.log_tail, 60)
        self.assertEqual(self.as_root(server, "get", "key", "--print-value-only"), "secret\n")

    def assert_is_kept_out(self, stranger: Server) -> str:
        """Returns the command that its log advises."""
        [line, *_] = stranger.wait_for_log(WAITS)
        self.assertFalse(is_stored(stranger))
        return re.search(r'kvctl member replace [^"]*', line)[0]


class Strangers(WithClusters):
    def test_a_lost_disk_waits_for_the_command_in_its_log_and_in_doctor(self):
        a, _, c = self.closed_cluster()
        lose_disk(c)
        command = self.assert_is_kept_out(c.start())
        self.assertIn(" ".join(command.split()[-2:-1]), self.ctl(a, ROOT, "doctor").stdout.partition("kvctl member replace")[2])
        self.assertEqual(self.as_root(a, "member", "list").count("\n"), 3)
        self.as_root(a, *shlex.split(command)[1:])
        self.await_service(c)
        lose_disk(c)
        self.assert_is_kept_out(c.start())

    def test_a_copy_without_the_key_gets_no_new_data_and_has_no_vote(self):
        a, b, c = self.closed_cluster()
        c.kill()
        self.as_root(a, "put", "later", "secret")
        (c.home / "member-key").unlink()
        c.start().wait_for_log(WAITS, "kvctl member replace")
        self.assertNotEqual(run(testenv.binary("kvsnap"), "get", c.data_dir, "later").returncode, 0)
        b.kill()
        self.assertNotEqual(self.ctl(a, ROOT, "--timeout=3s", "put", "later", "again").returncode, 0)

    def test_another_cluster_cannot_stop_a_single_member(self):
        [a] = self.cluster(FAST)
        self.require_login(a)
        other = self.member("other").start().wait_healthy()
        self.succeeds(other, "member", "add", "a", "--learner", f"--peer-urls=http://{ADDRESS}:{a.peer_port}")
        a.wait_for_log("event=peer-rejected")
        wait_until(lambda: "belongs to cluster" in other.log(), other.log_tail)
        a.terminate()
        self.as_root(a.start().wait_healthy(), "put", "key", "secret")
        self.assertFalse((a.home / "former-cluster").exists())

    def test_a_copy_from_before_the_cluster_grew_serves_nothing_although_it_knows_no_other_key(self):
        [a] = self.cluster(FAST)
        self.succeeds(a, "put", "key", "old")
        self.require_login(a)
        a.terminate()
        shutil.copytree(a.data_dir, self.directory / "copy")
        members = a.start().wait_healthy().initial_cluster
        for name in "bc":
            added = self.member(name, *FAST, "--initial-cluster-state=existing")
            url = f"http://{ADDRESS}:{added.peer_port}"
            self.as_root(a, "member", "add", name, f"--peer-urls={url}")
            added.initial_cluster = members = f"{members},{name}={url}"
            added.start().wait_healthy(60)
            self.as_root(a, "wait", "member", name, "voter")
        self.as_root(a, "put", "key", "secret")
        lose_disk(a)
        shutil.move(self.directory / "copy", a.data_dir)
        self.assertEqual(a.start().wait_exit(), DAMAGED)
        self.assertIn("from before the cluster grew", a.log_tail(3))
        self.assertNotIn("event=serving", a.log().rpartition("---- start")[2])
        added.pause()
        self.assertEqual(a.start().wait_exit(), DAMAGED)
        added.resume()
        lose_disk(a)
        a.initial_cluster = members
        self.as_root(added, *shlex.split(self.assert_is_kept_out(a.start()))[1:])
        self.await_service(a)

    def test_a_reverted_first_member_believes_callers_with_certificates_for_hosts_that_it_has_forgotten(self):
        def with_tls(name: str, host: str, members: str) -> Server:
            server = self.member(name, *FAST, *self.authority.issue(name, f"IP:{host}").flags("peer-"))
            url = f"https://{host}:{server.peer_port}"
            server.flags += (f"--listen-peer-urls={url}", f"--initial-advertise-peer-urls={url}")
            server.initial_cluster = f"{members}{name}={url}"
            return server

        a = with_tls("a", ADDRESS, "").start().wait_healthy()
        self.require_login(a)
        a.terminate()
        shutil.copytree(a.data_dir, self.directory / "copy")
        b = with_tls("b", "127.0.0.2", a.initial_cluster + ",")
        b.flags += ("--initial-cluster-state=existing",)
        self.as_root(a.start().wait_healthy(), "member", "add", "b", f"--peer-urls={b.initial_cluster.rpartition('=')[2]}")
        b.start().wait_healthy(60)
        lose_disk(a)
        shutil.move(self.directory / "copy", a.data_dir)
        a.hide_copy()
        self.assertEqual(a.start().wait_exit(), DAMAGED)

    def test_a_trusted_network_admits_a_lost_disk_and_a_new_key(self):
        _, b, c = self.closed_cluster(TRUST)
        lose_disk(c)
        self.await_service(c.start())
        b.kill()
        (b.home / "member-key").write_text("damaged")
        self.await_service(b.start())
        self.assertEqual((b.home / "member-key.damaged").read_text(), "damaged")

    def test_no_backup_has_a_private_key_and_a_restored_cluster_is_closed_with_new_ones(self):
        servers = self.closed_cluster()
        old_keys = {(one.home / "member-key").read_text() for one in servers}
        self.assertEqual((servers[0].home / "member-key").stat().st_mode & 0o077, 0)
        snapshot = self.directory / "snapshot"
        self.as_root(servers[0], "snapshot", "save", snapshot)
        secrets = [base64.b64decode(text.split()[6]) for text in old_keys]
        self.assertFalse(any(secret in snapshot.read_bytes() for secret in secrets))
        for server in servers:
            lose_disk(server)
            done = run(testenv.binary("kvsnap"), "restore", snapshot, f"--data-dir={server.data_dir}", f"--name={server.name}",
                       f"--initial-cluster={server.initial_cluster}", f"--initial-advertise-peer-urls=http://{ADDRESS}:{server.peer_port}")
            self.assertEqual(done.returncode, 0, done.stderr)
        a, b, late = servers
        for server in (a.start(), b.start()):
            server.wait_healthy(60)
        self.await_service(late.start())
        self.assertFalse(old_keys & {(one.home / "member-key").read_text() for one in servers})
        lose_disk(b)
        self.assert_is_kept_out(b.start())


class HonestMembers(WithClusters):
    def test_the_entry_point_of_a_container_closes_one_or_three_members(self):
        etcdctl = testenv.tool("etcdctl", "etcd-client")
        for count in (1, 3):
            with self.subTest(count):
                servers = self.cluster(*[FAST] * count)
                for words in (("user", "add", "root:secret"), ("user", "grant-role", "root", "root"), ("auth", "enable")):
                    done = run(etcdctl, f"--endpoints={servers[0].endpoint}", "--command-timeout=30s", *words)
                    self.assertEqual(done.returncode, 0, done.stderr)
                for server in servers:
                    server.terminate()
                for server in [one.start() for one in servers]:
                    self.as_root(server.wait_healthy(60), "put", "key", "secret")
                    self.assertIn("user name is empty", self.ctl(server, "get", "key").stderr)
                for server in servers:
                    lose_disk(server)

    def test_a_member_that_was_down_during_auth_enable_meets_a_leader_that_it_does_not_know(self):
        a, b, c = self.cluster(*[(*FAST, "--strict-reconfig-check=false")] * 3)
        self.await_keys([a, b, c])
        c.kill()
        self.require_login(a)
        self.as_root(a, "put", "key", "secret")
        self.await_service(c.start())
        c.kill()
        d = self.member("d", *FAST, "--initial-cluster-state=existing")
        d.initial_cluster = f"{a.initial_cluster},d=http://{ADDRESS}:{d.peer_port}"
        self.as_root(a, "member", "add", "d", "--learner", f"--peer-urls=http://{ADDRESS}:{d.peer_port}")
        d.start().wait_for_log("event=serving")
        wait_until(lambda: self.ctl(a, ROOT, "member", "promote", "d").returncode == 0, d.log_tail)
        self.as_root(a, f"--endpoints={a.endpoint},{b.endpoint}", "move-leader", "d")
        self.as_root(d, "put", "later", "value")
        self.assertEqual(self.as_root(c.start().wait_healthy(60), "get", "later", "--print-value-only"), "value\n")

    def test_a_member_changes_its_address_and_replaces_its_damaged_log(self):
        _, b, c = self.closed_cluster()
        b.terminate()
        b.initial_cluster = b.initial_cluster.replace(f":{b.peer_port}", f":{(port := free_port())}")
        b.peer_port = port
        self.await_service(b.start())
        c.terminate()
        (c.log_dir / "CURRENT").write_text("damaged")
        c.start().wait_for_log("event=member-replaced")
        self.await_service(c)

    def test_client_certificates_with_plain_peers_admit_a_late_member_and_no_stranger(self):
        self.login = (f"--cacert={self.files.authority}", f"--cert={self.files.certificate}", f"--key={self.files.key}")
        a, b, late = servers = [self.member(name, *FAST, *self.files.flags(), "--bootstrap-expect=2") for name in "abc"]
        for server in servers:
            server.initial_cluster = ",".join(f"{one.name}=http://{ADDRESS}:{one.peer_port}" for one in servers)
            server.flags += (f"--listen-client-urls=https://{server.endpoint}", f"--advertise-client-urls=https://{server.endpoint}")
        for server in (a.start(), b.start()):
            server.wait_for_log("event=serving")
        self.as_root(a, "put", "key", "secret")
        self.await_keys([a, b])
        self.await_service(late.start())
        lose_disk(late)
        self.assert_is_kept_out(late.start())

    def cluster_with_peer_tls(self, *flags: str) -> list:
        servers = [self.member(name, *FAST, *flags) for name in "abc"]
        for server in servers:
            url = f"https://{ADDRESS}:{server.peer_port}"
            server.initial_cluster = ",".join(f"{one.name}=https://{ADDRESS}:{one.peer_port}" for one in servers)
            server.flags += (f"--listen-peer-urls={url}", f"--initial-advertise-peer-urls={url}")
            server.start()
        self.succeeds(servers[0].wait_healthy(60), "put", "key", "secret")
        self.require_login(servers[0])
        self.await_keys(servers)
        return servers

    def test_self_signed_certificates_prove_nothing_but_do_no_harm(self):
        _, b, c = self.cluster_with_peer_tls("--peer-auto-tls")
        b.kill()
        self.await_service(b.start())
        lose_disk(c)
        self.assert_is_kept_out(c.start())

    def test_a_verified_certificate_admits_a_lost_disk(self):
        *_, c = self.cluster_with_peer_tls(*self.files.flags("peer-"))
        lose_disk(c)
        self.await_service(c.start())

    def test_a_late_member_of_a_move_is_admitted_once(self):
        a, b, late = servers = [self.member(name, kind="etcd") for name in "abc"]
        for server in servers:
            server.initial_cluster = ",".join(f"{one.name}=http://{ADDRESS}:{one.peer_port}" for one in servers)
            server.start()
        self.succeeds(a.wait_healthy(60), "put", "key", "secret")
        self.require_login(a)
        self.as_root(late, "get", "key")
        for server in servers:
            server.kill()
        for server in servers:
            done = run(testenv.binary("kvd"), "move", *server.command()[1:])
            self.assertEqual(done.returncode, 0, done.stderr)
            server.kind = "kvd"
        for server in (a.start(), b.start()):
            server.wait_healthy(60)
        self.await_service(late.start())
        lose_disk(late)
        self.assert_is_kept_out(late.start())


class Upgrade(WithClusters):
    def old_cluster(self, *flags: str) -> list:
        servers = [self.member(name, *FAST, *flags) for name in "abc"]
        for server in servers:
            server.initial_cluster = ",".join(f"{one.name}=http://{ADDRESS}:{one.peer_port}" for one in servers)
            server.program = str(Path(os.environ["KVD_RELEASE_DIR"]) / "kvd")
            server.start()
        for server in servers:
            wait_until(lambda one=server: one.wait_healthy(60).metric("kvd_command_version") > 1, server.log_tail)
        self.succeeds(servers[0], "put", "key", "secret")
        self.succeeds(servers[0], "user", "add", "root:secret")
        return servers

    def restart(self, servers: list, program: str = "") -> None:
        for server in servers:
            if server.is_running():
                server.terminate()
            server.program = program
            server.start().wait_healthy(60)

    def test_a_cluster_with_a_login_can_be_rolled_back_until_the_upgrade_is_confirmed(self):
        servers = self.old_cluster(TRUST)
        old, flags = servers[0].program, servers[0].flags
        self.succeeds(servers[0], "auth", "enable")
        for server in servers:
            server.flags = tuple(flag for flag in flags if flag != TRUST)
        self.restart(servers)
        for server in servers:
            server.flags = flags
            self.restart([server], old)
            self.as_root(server, "put", "key", "secret")

    def test_auth_enable_confirms_the_upgrade_and_says_so(self):
        a, _, c = servers = self.old_cluster()
        self.restart(servers)
        self.assertIn("the upgrade is now confirmed", self.ctl(a, "auth", "enable").stderr)
        self.await_keys(servers)
        lose_disk(c)
        self.assert_is_kept_out(c.start())

    def test_auth_enable_leaves_the_rollback_open_if_the_network_is_trusted(self):
        a, *_ = servers = self.old_cluster(TRUST)
        before = a.metric("kvd_command_version")
        self.restart(servers)
        done = self.ctl(a, "auth", "enable")
        self.assertEqual((done.returncode, done.stderr, a.metric("kvd_command_version")), (0, "", before))

    def test_a_member_that_was_down_during_the_upgrade_and_auth_enable_is_admitted(self):
        a, b, c = servers = self.old_cluster()
        c.kill()
        for server in (a, b):
            server.terminate()
            server.program = ""
            server.start()
        done = self.ctl(a.wait_healthy(60), "auth", "enable")
        self.assertEqual((done.returncode, "once the upgrade is confirmed" in done.stderr), (0, True), done.stderr)
        self.assertIn("its peer port can bypass the login", self.ctl(a, ROOT, "doctor").stdout)
        c.program = ""
        shutil.move(c.data_dir, self.directory / "volume")
        self.assert_is_kept_out(c.start())
        lose_disk(c)
        shutil.move(self.directory / "volume", c.data_dir)
        self.await_service(c.start())
        self.await_keys(servers)


if __name__ == "__main__":
    enter_namespace()
    unittest.main()
