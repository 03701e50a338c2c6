#!/usr/bin/env python3
"""A majority of the members is lost, and `kvd recover` or --force-new-cluster creates a new cluster from one that is left."""

import os
import random
import re
import shutil
import socket
import subprocess
import sys
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv  # noqa: E402
from api import Api  # noqa: E402
from cluster import Cluster  # noqa: E402
from join_test import add, new_server  # noqa: E402
from member_test import WAIT_SECONDS, Kvctl, Writer, started_cluster  # noqa: E402
from ports import free_port  # noqa: E402
from server import Server  # noqa: E402
from waiting import wait_until  # noqa: E402

OK, NO_INPUT, UNAVAILABLE, IO, CONFIG, NOBODY = 0, 66, 69, 74, 78, 65534
FORCE = ("--force-new-cluster",)


def recover(server: Server, *options: str, code: int = OK) -> str:
    """Runs `kvd recover` on the directory of a stopped server, and returns what it prints."""
    done = subprocess.run(
        [testenv.binary("kvd"), "recover", f"--data-dir={server.data_dir}", *options], capture_output=True, text=True,
        timeout=120 * testenv.time_scale(), check=False, env=testenv.environment(),
    )
    if done.returncode != code:
        raise AssertionError(f"kvd recover: exit {done.returncode}, not {code}\n{done.stdout}{done.stderr}")
    return done.stdout + done.stderr


def kill_all(cluster) -> None:
    for server in cluster.servers:
        server.kill()


def values(server: Server, prefix: bytes = b"w/") -> dict:
    """Returns all keys with the prefix, by a linearizable read."""
    with Api(server.endpoint) as api:
        return {kv.key.decode(): kv.value.decode() for kv in api.range(prefix, range_end=prefix + b"\xff", timeout=30).kvs}


class Recovery(unittest.TestCase):
    def test_the_survivor_has_all_writes_and_the_cluster_grows_again(self):
        with started_cluster(3) as (cluster, kvctl):
            survivor = cluster.leader()
            with Writer(kvctl) as writer:
                wait_until(lambda: len(writer.keys) >= 20, "20 writes")
                kill_all(cluster)
            lost = [server for server in cluster.servers if server is not survivor]
            acknowledged = set(writer.keys)
            printed = recover(survivor)
            for server in lost:
                self.assertIn(f"kvctl member add {server.name} --peer-urls=http://127.0.0.1:{server.peer_port}", printed)
            survivor.start().wait_healthy()
            self.assertEqual(acknowledged - set(values(survivor)), set())
            self.assertEqual(list(kvctl.members()), [survivor.name])
            self.old_member_stays_out(survivor, lost[0])
            cluster.servers = [survivor]
            for server in lost:
                self.join_again(cluster, kvctl, server)
            self.assertEqual(len(kvctl.members()), 3)
            survivor.kill()
            kvctl("put", "w/after", "yes")
            for server in cluster.running():
                self.assertEqual(values(server)["w/after"], "yes")
            survivor.start().wait_healthy()
            self.assertEqual(values(survivor)["w/after"], "yes")

    def old_member_stays_out(self, survivor: Server, old: Server) -> None:
        """It is started with its old data, and must neither serve nor change the new cluster."""
        with Api(survivor.endpoint) as api:
            api.put(b"w/new", b"1")
        old.start()
        refusal = r"reason=.*rejected by the peer: .* belongs to cluster .* move the data of the other away"
        wait_until(lambda: re.search(refusal, old.log()), old.log_tail)
        self.assertFalse(old.is_healthy())
        with Api(survivor.endpoint) as api:
            api.put(b"w/new", b"2")
        self.assertEqual(values(survivor)["w/new"], "2")
        old.kill()

    def join_again(self, cluster, kvctl: Kvctl, old: Server) -> None:
        """Adds the member again as the printed commands say: without its old data."""
        shutil.rmtree(old.data_dir)
        server = new_server(cluster, old.name)
        server.peer_port = old.peer_port
        ident = add(kvctl, server, "--promote")
        server.start()
        kvctl("wait", "member", ident, "voter", endpoints=cluster.servers[0].endpoint)
        server.wait_healthy(WAIT_SECONDS)

    def test_the_copy_is_the_old_data_directory(self):
        with started_cluster(3) as (cluster, kvctl):
            kvctl("put", "w/key", "old")
            kill_all(cluster)
            survivor = cluster.servers[0]
            identity = (survivor.home / "identity").read_bytes()
            recover(survivor)
            survivor.start().wait_healthy()
            kvctl("put", "w/key", "new", endpoints=survivor.endpoint)
            survivor.terminate()
            [copy] = survivor.home.glob("before-recovery-*")
            self.assertEqual((copy / "identity").read_bytes(), identity)
            self.assertNotEqual((survivor.home / "identity").read_bytes(), identity)
            kept = cluster.directory / "kept"
            copy.rename(kept)
            shutil.rmtree(survivor.data_dir)
            kept.rename(survivor.data_dir)
            for server in cluster.servers:
                server.start()
            for server in cluster.servers:
                server.wait_healthy(WAIT_SECONDS)
                self.assertEqual(values(server), {"w/key": "old"})

    def test_all_tools_read_a_directory_whose_first_state_is_lost(self):
        """The first state is not synced, and a member creates it again from its log."""
        def tool(*words, code=OK) -> str:
            done = subprocess.run([testenv.binary(words[0]), *map(str, words[1:])], capture_output=True, text=True,
                                  timeout=120 * testenv.time_scale(), check=False, env=testenv.environment())
            self.assertEqual(done.returncode, code, f"{words}: {done.stdout}{done.stderr}")
            return done.stdout

        def empty_logs(directory: Path) -> None:
            for path in directory.glob("snap/*/*.log"):
                path.write_bytes(b"")

        with started_cluster(3) as (cluster, kvctl):
            survivor = cluster.leader()
            kvctl("put", "w/key", "value")
            survivor.terminate()
            kill_all(cluster)
            original = survivor.data_dir.rename(cluster.directory / "original")
            losses = {"empty": empty_logs, "half deleted": lambda directory: next(directory.glob("snap/*/CURRENT")).unlink(),
                      "missing": lambda directory: shutil.rmtree(directory / "snap")}
            for name, lose in losses.items():
                with self.subTest(name):
                    directory = shutil.copytree(original, survivor.data_dir)
                    lose(survivor.home)
                    tool("kvwal", "verify", directory)
                    tool("kvsnap", "verify", directory)
                    tool("kvsnap", "restore", directory, "--data-dir", cluster.directory / name)
                    self.assertIn("value", tool("kvsnap", "get", cluster.directory / name, "w/key"))
                    damaged = shutil.copytree(directory, cluster.directory / f"{name} damaged")
                    (damaged / "member/wal" / "SEGMENTS").write_bytes(b"damaged")
                    saved = cluster.directory / f"{name}.snap"
                    self.assertIn("later writes may be lost", tool("kvsnap", "salvage", "--auth=off", damaged, saved))
                    self.assertIn("value", tool("kvsnap", "get", saved, "w/key"))
                    order = survivor.home / "recovery.new"
                    order.mkdir()  # stops the recovery when the new state is complete
                    recover(survivor, code=IO)
                    order.rmdir()
                    recover(survivor)
                    survivor.start().wait_healthy()
                    self.assertEqual(values(survivor), {"w/key": "value"})
                    survivor.kill()
                    shutil.rmtree(directory)

    def test_it_is_refused_while_members_run(self):
        with started_cluster(3) as (cluster, kvctl):
            survivor, other, third = cluster.servers
            values(survivor)  # waits until it has the names that the others have published
            self.assertIn("stop it first", recover(survivor, code=UNAVAILABLE))
            survivor.kill()
            self.assertIn("is running at", recover(survivor, code=UNAVAILABLE))
            third.kill()
            self.assertIn(other.name, recover(survivor, code=UNAVAILABLE))
            self.assertEqual(list(survivor.home.glob("*recover*")), [], "it has left files behind")
            survivor.start().wait_healthy()
            kvctl("put", "w/key", "value")

    def test_it_does_nothing_without_lost_members(self):
        with started_cluster(1) as (cluster, kvctl):
            server = cluster.servers[0]
            kvctl("put", "w/key", "value")
            server.kill()
            identity = (server.home / "identity").read_bytes()
            self.assertIn("nothing to do", recover(server))
            self.assertEqual((server.home / "identity").read_bytes(), identity)
            recover(server, f"--data-dir={cluster.directory / 'nothing'}", code=NO_INPUT)

    def test_it_can_be_killed_and_repeated(self):
        chance = random.Random(3)
        with started_cluster(3) as (cluster, kvctl):
            lines = "".join(f'{{"key":"w/{n:05}","value":"{"x" * 300}"}}\n' for n in range(20000))
            subprocess.run([testenv.binary("kvctl"), "import", "-q"], input=lines, text=True, check=True,
                           env=testenv.environment(KVCTL_ENDPOINTS=cluster.endpoints))
            survivor = cluster.leader()
            kill_all(cluster)
            for _ in range(8):
                process = subprocess.Popen([testenv.binary("kvd"), "recover", f"--data-dir={survivor.data_dir}"],
                                           stdout=subprocess.DEVNULL, env=testenv.environment())
                time.sleep(chance.uniform(0.0, 0.6))
                process.kill()
                process.wait()
            recover(survivor)
            survivor.start().wait_healthy()
            self.assertEqual(len(values(survivor)), 20000)
            self.assertEqual(list(kvctl.members()), [survivor.name])
            self.assertEqual([path.name for path in survivor.home.glob("*partial*")], [])

    def test_force_new_cluster_is_carried_out_once(self):
        with started_cluster(3) as (cluster, kvctl):
            kvctl("put", "w/key", "value")
            survivor = cluster.leader()
            kill_all(cluster)
            lost = [server for server in cluster.servers if server is not survivor]
            cluster.servers = [survivor]
            survivor.flags += ("--force-new-cluster",)
            survivor.start().wait_healthy()
            survivor.wait_for_log("event=cluster-recovered")
            self.assertEqual(values(survivor), {"w/key": "value"})
            self.join_again(cluster, kvctl, lost[0])
            survivor.terminate()
            survivor.start().wait_healthy(WAIT_SECONDS)
            survivor.wait_for_log("--force-new-cluster has no effect")
            self.assertEqual(len(kvctl.members()), 2)


def grow(cluster, kvctl: Kvctl, name: str, flags: tuple = ()) -> Server:
    server = new_server(cluster, name)
    server.flags = flags
    ident = add(kvctl, server, "--promote")
    server.start()
    kvctl("wait", "member", ident, "voter", endpoints=cluster.servers[0].endpoint)
    return server.wait_healthy(WAIT_SECONDS)


def restart(server: Server, flags: tuple = ()) -> Server:
    server.kill()
    server.flags = flags
    return server.start()


class ForcedStart(unittest.TestCase):
    def test_a_pair_fails_over_repeatedly_also_to_a_member_that_joined_with_a_token(self):
        with started_cluster(1) as (cluster, kvctl):
            for number, survives in enumerate((0, 0, 1)):
                grow(cluster, kvctl, f"m{number}")
                kvctl("put", f"w/{number}", "v")
                kill_all(cluster)
                survivor = cluster.servers[survives]
                cluster.servers = [survivor]
                restart(survivor, FORCE).wait_healthy(WAIT_SECONDS)
                restart(survivor).wait_healthy(WAIT_SECONDS)
                self.assertEqual((list(kvctl.members()), len(values(survivor))), ([survivor.name], number + 1))

    def test_an_option_that_all_members_keep_does_not_split_them_after_a_power_failure(self):
        with started_cluster(2) as (cluster, kvctl):
            kill_all(cluster)
            first = restart(cluster.servers[0], FORCE).wait_healthy(WAIT_SECONDS)
            cluster.servers = [first]
            grow(cluster, kvctl, "added", FORCE)
            first.kill()
            with socket.create_server(("127.0.0.1", first.client_port)):
                self.assertEqual(restart(first).wait_exit(), UNAVAILABLE)  # a start that fails does not count as one without the option
            for server in cluster.servers:
                kill_all(cluster)
                restart(server, FORCE).wait_for_log("--force-new-cluster has no effect", "kvd recover")
            first.start().wait_healthy(WAIT_SECONDS)
            kvctl("put", "w/key", "v")
            self.assertEqual([values(server) for server in cluster.servers], [{"w/key": "v"}] * 2)

    def test_a_start_that_fails_for_its_ports_recovers_nothing(self):
        with started_cluster(2) as (cluster, kvctl):
            kill_all(cluster)
            server = cluster.servers[0]
            for port in (server.peer_port, server.client_port):
                with socket.create_server(("127.0.0.1", port)):
                    self.assertEqual(restart(server, FORCE).wait_exit(), UNAVAILABLE)
                self.assertEqual(list(server.data_dir.rglob("*recover*")), [])
            server.start().wait_healthy(WAIT_SECONDS)
            self.assertEqual(list(kvctl.members()), [server.name])

    def test_an_outdated_member_does_not_split_from_a_cluster_that_works(self):
        with started_cluster(4) as (cluster, kvctl):
            leader = cluster.leader()
            outdated, *others = [server for server in cluster.servers if server is not leader]
            values(outdated)  # waits until it has the names that the others have published
            outdated.terminate()
            for server in (outdated, *others):
                kvctl("member", "remove", server.name, endpoints=leader.endpoint)
                server.kill()
            self.assertEqual(restart(outdated, FORCE).wait_exit(), UNAVAILABLE)
            outdated.wait_for_log(f"({leader.name}) is running at")

    def test_a_leftover_option_does_not_split_a_restored_cluster(self):
        with started_cluster(2) as (cluster, kvctl):
            server, backup = cluster.servers[0], cluster.directory / "backup"
            kvctl("snapshot", "save", str(backup))
            kill_all(cluster)
            shutil.rmtree(server.data_dir)
            subprocess.run([testenv.binary("kvsnap"), "restore", backup, "--data-dir", server.data_dir, "--name", server.name,
                            "--initial-cluster", server.initial_cluster], check=True, capture_output=True, env=testenv.environment())
            self.assertEqual(restart(server, FORCE).wait_exit(), CONFIG)
            self.assertIn("is now the only member", recover(server))
            server.start().wait_healthy(WAIT_SECONDS)

    def test_another_survivor_without_a_quorum_is_no_obstacle(self):
        with started_cluster(4) as (cluster, kvctl):
            survivor = cluster.leader()
            kvctl("put", "w/key", "v")
            for lost in [server for server in cluster.servers if server is not survivor][:2]:
                lost.kill()
            restart(survivor, FORCE).wait_healthy(WAIT_SECONDS)
            self.assertEqual(values(survivor), {"w/key": "v"})


class NewAddress(unittest.TestCase):
    def serves_elsewhere(self, cluster, kvctl: Kvctl, flags: tuple = ()) -> None:
        """Starts the first server with a new name and a new peer URL, at which another one then joins it."""
        server = cluster.servers[0]
        cluster.servers = [server]
        server.name, server.peer_port, server.initial_cluster = f"{server.name}x", free_port(), ""
        restart(server, flags).wait_healthy(WAIT_SECONDS)
        wait_until(lambda: f"{server.name}, http://127.0.0.1:{server.peer_port}," in kvctl("member", "list"), server.log_tail)
        self.assertEqual(values(grow(cluster, kvctl, f"peer-of-{server.name}")), {"w/key": "v"})
        kvctl("put", "w/key", "v")
        kill_all(cluster)

    def test_after_a_recovery(self):
        with started_cluster(1) as (cluster, kvctl):
            kvctl("put", "w/key", "v")
            self.serves_elsewhere(cluster, kvctl, FORCE)
            self.serves_elsewhere(cluster, kvctl, FORCE)
            recover(cluster.servers[0])
            self.serves_elsewhere(cluster, kvctl)

    def test_after_a_recovery_that_was_not_told_where_the_log_is(self):
        cluster = Cluster("kvd", 2)
        server = cluster.servers[0]
        server.flags = (f"--wal-dir={server.directory / 'other disk'}",)
        with cluster:
            Kvctl(cluster)("put", "w/key", "v")
            kill_all(cluster)
            recover(server)
            self.serves_elsewhere(cluster, Kvctl(cluster), server.flags)

    def test_after_a_recovery_and_a_refused_start_with_an_older_copy_of_the_log(self):
        cluster = Cluster("kvd", 2)
        server = cluster.servers[0]
        with cluster:
            Kvctl(cluster)("put", "w/key", "v")
            kill_all(cluster)
            older = shutil.copytree(server.log_dir, server.directory / "older")
            recover(server)
            server.flags = (f"--wal-dir={older}",)
            self.assertNotEqual(server.start().wait_exit(), OK)
            self.assertIn("check --wal-dir", server.log_tail(1))
            shutil.copy(server.home / "identity", older / "owner")
            self.assertNotEqual(server.start().wait_exit(), OK)
            self.assertIn("do not belong together", server.log_tail(1))
            (older / "lineage").unlink()  # as older releases leave the two parts
            (server.states_dir / ".lineage").unlink()
            self.assertNotEqual(server.start().wait_exit(), OK)
            self.assertIn("is newer than the log", server.log_tail(1))
            mixed = shutil.copytree(server.data_dir, server.directory / "mixed")
            shutil.rmtree(mixed / "member/wal")
            shutil.copytree(older, mixed / "member/wal")
            verified = subprocess.run([testenv.binary("kvwal"), "verify", mixed], capture_output=True, text=True, check=False)
            self.assertIn("is newer than the log", verified.stderr)
            self.serves_elsewhere(cluster, Kvctl(cluster))

    def test_after_a_recovery_and_a_refused_start_with_the_log_of_its_rehearsal(self):
        cluster = Cluster("kvd", 2)
        server = cluster.servers[0]
        with cluster:
            Kvctl(cluster)("put", "w/key", "v")
            kill_all(cluster)
            rehearsal = shutil.copytree(server.data_dir, server.directory / "rehearsal")
            recover(server, f"--data-dir={rehearsal}")
            recover(server)
            server.flags = (f"--wal-dir={rehearsal}/member/wal",)
            self.assertNotEqual(server.start().wait_exit(), OK)
            self.assertIn("is the log of another member or cluster", server.log_tail(1))
            self.serves_elsewhere(cluster, Kvctl(cluster))

    def test_after_a_restore_without_a_name_and_urls(self):
        with started_cluster(1) as (cluster, kvctl):
            backup, data = cluster.directory / "backup", cluster.servers[0].data_dir
            kvctl("put", "w/key", "v")
            kvctl("snapshot", "save", str(backup))
            kill_all(cluster)
            shutil.rmtree(data)
            subprocess.run([testenv.binary("kvsnap"), "restore", backup, "--data-dir", data], check=True, capture_output=True,
                           env=testenv.environment())
            self.serves_elsewhere(cluster, kvctl)


class AsRoot(unittest.TestCase):
    def test_the_files_belong_to_the_owner_of_the_directory(self):
        with started_cluster(3) as (cluster, _):
            kill_all(cluster)
            survivor = cluster.servers[0]
            cluster.directory.chmod(0o755)
            for path in (survivor.data_dir, *survivor.data_dir.rglob("*")):
                os.chown(path, NOBODY, NOBODY)
            recover(survivor)
            owners = {path.stat().st_uid for path in survivor.data_dir.rglob("*")}
            self.assertEqual(owners, {NOBODY})


if __name__ == "__main__":
    unittest.main(verbosity=2)
