#!/usr/bin/env python3
"""Damage to the files of one member is repaired without an operator, and nothing is made worse.

Sweep tries a sample of its cases. KVD_SWEEP=all tries every kind of file, place and role; KVD_SWEEP_SEED chooses another sample.
"""

import contextlib
import ctypes
import http.client
import itertools
import mmap
import os
import random
import re
import shutil
import subprocess
import tempfile
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from first_start_test import identity, kill, prepared_cluster, serve, start, testenv, wait_until
from lost_data_test import DATA, grow, tool, wait_for_voters

import stopwatch
from api import Api, grpc
from live_files import files_now
from ports import free_port
from watch_stream import Ended, WatchStream

FLAGS = ("--snapshot-count=20", "--snapshot-catchup-entries=2")
VALUES = {b"big/%d" % number: random.Random(number).randbytes(100_000) for number in range(6)}
SECONDS = 90
# The largest file that matches is damaged.
FILES = {"table": "member/snap/db/snap/*/generation-*/*.ldb", "table of the root": "member/snap/db/snap/*/*.ldb",
         "log of the database": "member/snap/db/snap/*/generation-*/*.log", "MANIFEST of the root": "member/snap/db/snap/*/MANIFEST-*",
         "MANIFEST of a generation": "member/snap/db/snap/*/generation-*/MANIFEST-*",
         "CURRENT of the root": "member/snap/db/snap/*/CURRENT", "CURRENT of a generation": "member/snap/db/snap/*/generation-*/CURRENT",
         "segment": "member/wal/segment-*/*.log",
         "SEGMENTS": "member/wal/SEGMENTS", "CURRENT of the log": "member/wal/CURRENT", "MANIFEST of the log": "member/wal/MANIFEST-*",
         "identity": "member/snap/db/identity", "owner": "member/wal/owner", "lineage of the log": "member/wal/lineage",
         "lineage of the database": "member/snap/db/snap/.lineage", "founding": "member/snap/db/founding",
         "last-start": "member/snap/db/last-start", "guard": "identity"}
WAYS = ("beginning", "middle", "end", "truncated", "deleted", "unreadable")
MOMENTS = ("running", "stopped", "booted first")


def make_unreadable(path):
    """The reader's own memory has nothing at low addresses, so the kernel answers with EIO, as for a bad sector."""
    path.unlink(missing_ok=True)
    path.symlink_to("/proc/self/mem")


def damage(server, kind, way="middle"):
    """A running member may remove the chosen file at any time. Then another one is chosen."""
    for _ in range(10):
        with contextlib.suppress(FileNotFoundError):
            return damage_file(max(server.data_dir.glob(FILES[kind]), key=lambda one: len(one.read_bytes().rstrip(b"\0"))), way)
    raise AssertionError(f"no {kind} has lasted until it was damaged")


def damage_file(path, way):
    used = len(path.read_bytes().rstrip(b"\0"))
    if way == "deleted":
        path.unlink()
    elif way == "unreadable":
        path.unlink()  # fails if the member has removed it
        make_unreadable(path)
    elif way == "truncated":
        os.truncate(path, used // 2)
    elif used:
        with path.open("r+b", buffering=0) as file:
            place = {"beginning": 0, "middle": used // 2, "end": max(used - 2, 0)}[way]
            os.pwrite(file.fileno(), bytes([os.pread(file.fileno(), 1, place)[0] ^ 1]), place)
    return path


def fill(cluster, kvctl):
    """Afterwards the values are in tables, and no log has its first entries."""
    with Api(cluster.servers[0].endpoint) as api:
        for key, value in [*VALUES.items(), *((b"small/%d" % number, b"v") for number in range(50))]:
            api.put(key, value)
    kvctl("defrag", "--cluster")
    kvctl("put", "last", "v")


@contextlib.contextmanager
def filled_cluster(size=3, flags=()):
    with prepared_cluster(size, FLAGS + flags) as (cluster, kvctl):
        serve(*cluster.servers)
        fill(cluster, kvctl)
        yield cluster, kvctl


def own_values(server, prefix=b"big/"):
    """Returns nothing if the member cannot tell. A client must then be told to try another one."""
    try:
        with Api(server.endpoint) as api:
            return {kv.key: kv.value for kv in api.range(prefix, range_end=prefix[:-1] + b"0", serializable=True).kvs}
    except grpc.RpcError as error:
        if error.code() not in (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.CANCELLED):
            raise
        return None


def has_values(server):
    values = own_values(server)
    assert values in (None, VALUES), "a client has read wrong values"
    return values is not None


def await_repair(server, kvctl, count=1):
    def is_repaired():
        has_values(server)  # so that a damaged table is read
        return server.log().count("event=repair-completed") >= count

    wait_until(is_repaired, server.log_tail, SECONDS)
    wait_until(lambda: has_values(server), server.log_tail)
    wait_for_voters(kvctl, 3)


def files_in(directory):
    return {path: path.read_bytes() for path in directory.rglob("*") if path.is_file()}


def probe(port, path):
    """Returns the HTTP status, or nothing if there is no response."""
    with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(
            http.client.HTTPConnection("127.0.0.1", port, timeout=SECONDS)) as connection:
        connection.request("GET", path)
        return connection.getresponse().status
    return None


def restart(server):
    """Empties its caches."""
    server.terminate()
    serve(server)


class Repairs(unittest.TestCase):
    def test_a_database_that_a_client_cannot_read_is_replaced_once_and_that_is_visible(self):
        with filled_cluster() as (cluster, kvctl):
            victim = cluster.follower()
            restart(victim)
            before = identity(victim)
            damage(victim, "table")
            await_repair(victim, kvctl)
            self.assertEqual((identity(victim), victim.starts), (before, 2))
            self.assertEqual(list(victim.home.glob("*before-repair*")), [])
            wait_until(lambda: (victim.metric("kvd_repairs_total"), victim.metric("kvd_damaged_files_bytes")) == (1, 0))
            wait_until(lambda: victim.metric("kvd_repair_in_progress") == 0)
            self.assertIn("it has repaired damaged data", kvctl.run("doctor").stdout)
            pages = "".join(one.http("/metrics", timeout=30)[1] for one in cluster.servers)
            self.assertRegex(pages, r"etcd_network_snapshot_send_success\S+ 1\n")
            kvctl("defrag", "--cluster")
            restart(victim)
            kvctl("move-leader", before["member"])
            damage(victim, "table")
            wait_until(lambda: not has_values(victim) and "has to be replaced" in victim.log(), victim.log_tail)
            wait_until(lambda: cluster.leader() is not victim, "it hands over")
            self.assertEqual(victim.log().count("event=repair-started"), 1)

    def test_a_scan_that_finds_a_gap_reports_the_damage_at_once(self):
        with filled_cluster() as (cluster, kvctl):
            victim = cluster.follower()
            with Api(victim.endpoint) as api:
                for number in range(2000):
                    api.put(b"row/%04d" % number, random.Random(number).randbytes(2000))
            kvctl("defrag", "--cluster")
            restart(victim)
            path = damage(victim, "table")
            self.assertIsNone(own_values(victim, b"row/"))
            # The periodic check would follow after 20 seconds.
            wait_until(lambda: "event=repair-started" in victim.log(), victim.log_tail, 10)
            self.assertRegex(victim.log(), f"event=repair-started .*{path.name}")
            await_repair(victim, kvctl)

    def test_a_backup_that_meets_damage_starts_the_repair(self):
        with filled_cluster() as (cluster, kvctl):
            victim = cluster.follower()
            damage(victim, "table")
            kvctl.run("snapshot", "save", str(cluster.directory / "saved"), endpoints=victim.endpoint)
            victim.wait_for_log("event=repair-started")
            self.assertRegex(victim.log(), "event=repair-started .*checksum mismatch")

    def test_a_member_that_fails_right_after_its_start_waits_for_the_others(self):
        with filled_cluster() as (cluster, kvctl):
            victim, *others = cluster.servers
            for server in cluster.servers:
                server.terminate()
            damage(victim, "table")
            victim.start()
            wait_until(lambda: "event=fatal-error" in victim.log(), victim.log_tail)
            time.sleep(1)
            start(*others)
            await_repair(victim, kvctl)

    def test_a_member_that_has_failed_starts_again_until_the_others_are_back(self):
        def has_restarted():
            return victim.log().count("event=fatal-error") > 1 or "waiting for other members, to repair" in victim.log()

        with filled_cluster() as (cluster, kvctl):
            victim, *others = cluster.servers
            for server in cluster.servers:
                server.terminate()
            damage(victim, "table")
            victim.start().wait_for_log("event=fatal-error")
            wait_until(has_restarted, victim.log_tail, SECONDS)
            self.assertTrue(victim.is_running(), victim.log_tail())
            start(*others)
            await_repair(victim, kvctl)

    def test_a_small_file_that_the_disk_cannot_read_is_like_a_damaged_one(self):
        with filled_cluster() as (cluster, kvctl):
            first = cluster.servers[0]
            names = ("founding", "last-start", "former-peers", "repairs", "snap/.lineage")
            for path in (first.log_dir / "owner", first.log_dir / "lineage", *(first.home / name for name in names)):
                first.terminate()
                make_unreadable(path)
                serve(first)
            self.assertNotIn("event=repair-started", first.log())
            for victim, kind in zip(cluster.servers, ("CURRENT of the root", "identity", "MANIFEST of the log"), strict=True):
                victim.terminate()
                damage(victim, kind, "unreadable")
                start(victim)
                await_repair(victim, kvctl)

    def test_a_leader_that_cannot_send_its_database_makes_way(self):
        with filled_cluster() as (cluster, kvctl):
            victim, new = cluster.leader(), cluster.follower()
            new.kill()
            shutil.rmtree(new.data_dir)
            damage(victim, "table")
            start(new)
            wait_until(lambda: has_values(new), new.log_tail, SECONDS)
            await_repair(victim, kvctl)

    def test_two_of_three_databases_are_replaced_at_once_and_the_old_ones_can_be_salvaged_meanwhile(self):
        with filled_cluster() as (cluster, kvctl):
            *victims, sound = cluster.servers
            before = [identity(one) for one in victims]
            for server in cluster.servers:
                server.terminate()
            for victim in victims:
                damage(victim, "MANIFEST of the root", "beginning")
            start(sound)
            wait_until(lambda: has_values(sound), sound.log_tail)
            damage(sound, "table")  # so that no transfer succeeds
            start(victims[0])
            victims[0].wait_for_log("event=waiting-for-state")
            self.assertIsNone(own_values(victims[0]))
            self.assertGreater(victims[0].metric("kvd_damaged_files_bytes"), 600_000)
            self.assertIn("n1: it is replacing damaged data", kvctl.run("doctor", "--command-timeout=3s").stdout)
            saved = cluster.directory / "saved.snap"
            tool("kvsnap", "salvage", victims[0].home / "before-repair-1", saved, "--wal-dir", victims[0].log_dir)
            self.assertEqual(len(tool("kvsnap", "ls", saved, "big/").splitlines()), len(VALUES))
            victims[0].kill()
            # A cluster that is recovered from its empty state would have lost all keys.
            program, *flags = victims[0].command()
            recovered = subprocess.run([program, "recover", *flags], capture_output=True, text=True, check=False)
            self.assertEqual(recovered.returncode, DATA, recovered.stderr)
            sound.kill()
            damage(sound, "table")  # undoes it
            start(sound)
            start(*victims)
            for victim in victims:
                await_repair(victim, kvctl)
            self.assertEqual([identity(one) for one in victims], before)

    def test_a_member_with_a_damaged_log_on_another_disk_gets_a_new_id(self):
        with prepared_cluster(3, FLAGS) as (cluster, kvctl):
            victim, log = cluster.servers[0], cluster.directory / "fast disk"
            victim.flags += (f"--wal-dir={log}",)
            serve(*cluster.servers)
            fill(cluster, kvctl)
            before = identity(victim)
            (log / "SEGMENTS").write_text("nonsense")
            await_repair(victim, kvctl)
            self.assertNotEqual(identity(victim)["member"], before["member"])
            self.assertEqual(files_now(cluster.directory, "**/*before-repair*"), [])

    def test_a_log_that_has_lost_its_end_is_noticed_beside_a_damaged_database(self):
        with filled_cluster() as (cluster, kvctl):
            victim = cluster.follower()
            restart(victim)
            before = identity(victim)
            for number in range(5):
                kvctl("put", "end", f"of the log {number}", endpoints=victim.endpoint)
            (segment,) = (one for one in victim.log_dir.glob("segment-*/*.log") if b"of the log 1" in one.read_bytes())
            content = segment.read_bytes()
            segment.unlink()  # the member goes on writing to the old file
            segment.write_bytes(content[:content.index(b"of the log 1")])
            damage(victim, "table")
            await_repair(victim, kvctl)
            self.assertNotEqual(identity(victim)["member"], before["member"])

    def test_a_member_with_a_truncated_log_does_not_vote_although_its_database_lacks_the_writes_too(self):
        with prepared_cluster(3) as (cluster, kvctl):
            sound, victim, behind = cluster.servers
            serve(*cluster.servers)
            behind.terminate()
            victim.terminate()
            synced = shutil.copytree(victim.states_dir, cluster.directory / "synced")
            serve(victim)
            wait_until(lambda: kvctl.run("put", "late/key", "acknowledged", endpoints=victim.endpoint).returncode == 0)
            kill(sound, victim)
            # A power failure takes the unsynced end of the database.
            (state,) = victim.states_dir.glob("0*")
            shutil.rmtree(state)
            (synced / state.name).rename(state)
            segment = max(victim.log_dir.glob("segment-*/*.log"))
            os.truncate(segment, segment.read_bytes().index(b"acknowledged"))
            start(victim, behind)
            wait_until(lambda: "waiting for other members, to repair" in victim.log(), victim.log_tail, SECONDS)
            self.assertFalse(behind.is_healthy())
            start(sound)
            for server in (behind, victim):
                wait_until(lambda one=server: own_values(one, b"late/") == {b"late/key": b"acknowledged"}, server.log_tail, SECONDS)
            self.assertRegex(victim.log(), "event=repair-started .*was truncated")

    def test_the_first_member_of_a_cluster_that_has_grown_finds_the_others(self):
        with prepared_cluster(3, FLAGS) as (cluster, kvctl):
            grow(cluster, kvctl)
            fill(cluster, kvctl)
            victim = cluster.servers[0]
            victim.terminate()
            for path in (*victim.states_dir.glob("0*/*.ldb"), *victim.states_dir.glob("0*/*.log")):
                path.write_bytes(bytes(byte ^ 1 for byte in path.read_bytes()))
            start(victim)
            await_repair(victim, kvctl)


class Refusals(unittest.TestCase):
    def test_without_a_majority_nothing_is_changed_until_it_is_back(self):
        with filled_cluster() as (cluster, kvctl):
            victim, down, _ = cluster.servers
            kill(victim, down)
            damage(victim, "SEGMENTS")
            before = files_in(victim.data_dir)
            port = free_port()
            victim.flags += (f"--listen-metrics-urls=http://127.0.0.1:{port}",)
            victim.start()
            wait_until(lambda: "asking the other members for sound data" in victim.log(), victim.log_tail, SECONDS)
            # The port is closed for a moment between two attempts, so single probes may fail.
            wait_until(lambda: all((probe(port, "/livez"), probe(port, "/readyz")) == (200, 503) for _ in range(20)), victim.log_tail)
            wait_until(lambda: "waiting for other members, to repair" in victim.log(), victim.log_tail, SECONDS)
            self.assertIn("too few members with sound data respond", victim.log())
            self.assertRegex(victim.log(), "start the others first.*if a majority of the cluster works")
            self.assertEqual(files_in(victim.data_dir), before)
            start(down)
            await_repair(victim, kvctl)

    def test_a_member_that_the_quorum_needs_keeps_its_database_if_its_log_is_damaged_too(self):
        with filled_cluster() as (cluster, kvctl):
            victim, down, other = cluster.servers
            restart(victim)
            kill(down)
            wait_until(lambda: kvctl.run("put", "before", "v", endpoints=other.endpoint).returncode == 0)
            damage(victim, "CURRENT of the log")
            damage(victim, "table")
            wait_until(lambda: not has_values(victim) and "event=repair-refused" in victim.log(), victim.log_tail, SECONDS)
            wait_until(lambda: kvctl.run("put", "after", "v", endpoints=other.endpoint).returncode == 0, victim.log_tail)
            self.assertNotIn("event=repair-started", victim.log())
            start(down)
            await_repair(victim, kvctl)

    def test_a_running_member_keeps_its_database_if_the_only_other_one_has_damage_that_nobody_has_noticed(self):
        with filled_cluster() as (cluster, kvctl):
            victim, down, other = cluster.servers
            restart(victim)
            kill(down)
            wait_until(lambda: kvctl.run("put", "before", "v", endpoints=other.endpoint).returncode == 0)
            damage(other, "table")
            damage(victim, "table")
            wait_until(lambda: not has_values(victim) and "event=repair-refused" in victim.log(), victim.log_tail, SECONDS)
            other.wait_for_log("condition=damaged")
            wait_until(lambda: kvctl.run("put", "after", "v", endpoints=other.endpoint).returncode == 0, victim.log_tail)
            self.assertNotIn("event=repair-started", victim.log() + other.log())

    def test_one_of_two_voters_cannot_be_replaced_and_exits_with_its_damaged_log(self):
        with filled_cluster(2) as (cluster, _):
            victim = cluster.follower()
            victim.terminate()
            damage(victim, "SEGMENTS")
            before = files_in(victim.data_dir)
            self.assertEqual(victim.start().wait_exit(SECONDS), DATA, victim.log_tail())
            self.assertIn("the other members are too few for a majority", victim.log())
            self.assertEqual(files_in(victim.data_dir), before)

    def test_a_sole_member_does_not_wait_for_the_former_ones_in_its_settings(self):
        def is_alone():
            kvctl.run("member", "remove", removed, endpoints=victim.endpoint)
            return len(kvctl("member", "list", endpoints=victim.endpoint).splitlines()) == 1

        with filled_cluster(2) as (cluster, kvctl):
            victim, other = cluster.leader(), cluster.follower()
            removed = identity(other)["member"]
            obstacle = victim.home / "former-peers.new"  # so that the first write of that file fails
            obstacle.mkdir()
            wait_until(is_alone, victim.log_tail)
            victim.wait_for_log("event=marker-write-failed")
            obstacle.rmdir()
            wait_until((victim.home / "former-peers").exists, victim.log_tail)
            kill(victim, other)
            damage(victim, "SEGMENTS")
            self.assertEqual(victim.start().wait_exit(SECONDS), DATA, victim.log_tail())
            self.assertIn("kvsnap salvage", victim.log())

    def test_a_member_keeps_its_damaged_log_if_the_others_would_not_replace_it(self):
        with prepared_cluster(3, FLAGS) as (cluster, kvctl):
            victim, *others = cluster.servers
            for server in others:
                server.flags += ("--replace-lost-members=false",)
            serve(*cluster.servers)
            fill(cluster, kvctl)
            damage(victim, "CURRENT of the log")
            victim.wait_for_log("the replacement of lost members is disabled")
            self.assertTrue(has_values(victim))
            self.assertNotIn("event=repair-started", victim.log())

    def test_a_part_that_is_absent_or_foreign_is_no_damage(self):
        with filled_cluster() as (cluster, _):
            victim, other, _ = cluster.servers
            victim.terminate()
            for part, foreign in ((victim.log_dir, None), (victim.states_dir, None), (victim.log_dir, other.log_dir)):
                saved = part.rename(cluster.directory / "saved")
                shutil.copytree(foreign, part) if foreign else part.mkdir()
                self.assertIn(victim.start().wait_exit(), (DATA, 78))
                shutil.rmtree(part)
                saved.rename(part)
            serve(victim)
            self.assertNotIn("event=repair-started", victim.log())

    def test_a_watch_of_damaged_history_may_resume_elsewhere_until_it_is_clear_that_no_repair_follows(self):
        def end_of_watch():
            with grpc.insecure_channel(victim.endpoint) as channel, WatchStream(channel) as stream, self.assertRaises(Ended) as end:
                stream.create(b"big/", b"big0", start=1)
                while True:
                    stream.next()
            return end.exception.code

        with filled_cluster() as (cluster, _):
            victim = cluster.servers[0]
            kill(victim)
            serve(victim)
            kill(*cluster.servers[1:])
            damage(victim, "table")
            self.assertEqual(end_of_watch(), grpc.StatusCode.UNAVAILABLE)
            wait_until(lambda: end_of_watch() == grpc.StatusCode.DATA_LOSS, victim.log_tail, SECONDS)

    def test_what_may_not_be_read_is_no_damage_and_lost_and_found_prevents_no_repair(self):
        with filled_cluster() as (cluster, kvctl):
            victim = cluster.follower()
            victim.terminate()
            unprivileged = ["setpriv", "--bounding-set=-dac_override,-dac_read_search", "--inh-caps=-all"] * (os.geteuid() == 0)
            command = victim.command()
            victim.command = lambda: [*unprivileged, *command]
            files = [pattern for kind, pattern in FILES.items() if kind != "guard"]
            for pattern in sorted({*files, *map(os.path.dirname, files), "member", "member/snap"}):
                with self.subTest(pattern):
                    modes = {path: path.stat().st_mode for path in victim.data_dir.glob(pattern)}
                    for path in modes:
                        path.chmod(0)
                    try:
                        before = len(victim.log())
                        self.assertNotIn(victim.start().wait_exit(), (0, DATA), victim.log_tail())
                        checked = subprocess.run([*unprivileged, testenv.binary("kvsnap"), "verify", victim.data_dir],
                                                 capture_output=True, text=True, check=False)
                    finally:
                        victim.kill()
                        for path, mode in modes.items():
                            path.chmod(mode)
                    self.assertRegex(victim.log()[before:], "Permission denied|chown")
                    self.assertNotEqual(checked.returncode, DATA, checked.stderr)
                    self.assertFalse((victim.home / "repairs").exists())
            damage(victim, "MANIFEST of the root", "beginning")
            (victim.log_dir / "lost+found").mkdir(0)
            start(victim)
            await_repair(victim, kvctl)
            (victim.log_dir / "lost+found").rmdir()

    def test_a_database_on_another_disk_is_not_moved(self):
        with filled_cluster() as (cluster, _):
            victim = cluster.follower()
            victim.terminate()
            victim.states_dir.symlink_to(victim.states_dir.rename(cluster.directory / "other disk"))
            damage(victim, "MANIFEST of the root", "beginning")
            self.assertEqual(victim.start().wait_exit(SECONDS), DATA)
            self.assertIn("is a link or a mount point", victim.log())
            self.assertFalse((victim.home / "repairs").exists())


class Settings(unittest.TestCase):
    def test_a_lower_quota_of_one_member_stops_nobody_but_that_of_a_majority_does(self):
        with filled_cluster() as (cluster, kvctl):
            first, second, _ = cluster.servers
            first.flags += ("--quota-backend-bytes=100000",)
            restart(first)
            first.wait_for_log("event=space-low")
            kvctl("move-leader", identity(first)["member"])
            with Api(first.endpoint) as api:
                api.put(b"k", b"v")
            self.assertEqual(kvctl("alarm", "list"), "")
            second.flags = first.flags
            second.terminate()
            start(second)
            wait_until(lambda: "NOSPACE" in kvctl("alarm", "list", endpoints=first.endpoint), first.log_tail)

    def test_no_other_limit_or_timeout_of_one_member_stops_the_clients_of_the_others(self):
        limits = ("--max-request-bytes=1024", "--max-txn-ops=1", "--max-client-connections=8", "--max-concurrent-streams=1",
                  "--snapshot-count=1", "--snapshot-catchup-entries=1", "--auto-compaction-mode=revision", "--auto-compaction-retention=1")
        hasty = ("--heartbeat-interval=10", "--election-timeout=50", "--pre-vote=false")
        slow = ("--heartbeat-interval=5000", "--election-timeout=50000")
        with prepared_cluster(3) as (cluster, kvctl):
            serve(*cluster.servers)
            odd, other, _ = cluster.servers
            usual = odd.flags
            for flags in (limits, hasty, slow):
                with self.subTest(flags):
                    odd.flags = (*usual, *flags, "--election-priority=9")
                    restart(odd)
                    kvctl.run("move-leader", identity(odd)["member"], endpoints=other.endpoint)
                    for number in range(6):
                        value = random.Random(number).randbytes(20_000).hex()
                        kvctl("put", "key", value, "--command-timeout=20s", endpoints=other.endpoint)
                        self.assertIn(value, kvctl("get", "key", "--command-timeout=20s", endpoints=other.endpoint))
                        time.sleep(0.4 * number)  # the last pauses are longer than the election timeout of the others


class PageCache(unittest.TestCase):
    def test_the_check_does_not_fill_it(self):
        def is_cached(path):
            """Asks the kernel. A read would fetch the page itself, even one that may not wait for it."""
            middle = path.stat().st_size // 2 // mmap.PAGESIZE * mmap.PAGESIZE
            with path.open("rb") as file, mmap.mmap(file.fileno(), mmap.PAGESIZE, access=mmap.ACCESS_COPY, offset=middle) as page:
                address, state = ctypes.c_void_p(ctypes.addressof(ctypes.c_char.from_buffer(page))), ctypes.c_ubyte()
                self.assertEqual(ctypes.CDLL(None).mincore(address, ctypes.c_size_t(mmap.PAGESIZE), ctypes.byref(state)), 0)
                return bool(state.value & 1)

        def evict(path):
            with path.open("rb") as file:
                os.fsync(file.fileno())  # pages that are still to be written would stay
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

        with prepared_cluster(1) as (cluster, kvctl), tempfile.TemporaryDirectory(dir=testenv.bin_dir()) as disk:  # not in memory
            server = cluster.servers[0]
            server.directory = Path(disk)
            serve(server)
            fill(cluster, kvctl)
            table = max(server.data_dir.glob(FILES["table"]), key=os.path.getsize)
            descriptor = os.open(table, os.O_WRONLY | os.O_DIRECT)
            self.addCleanup(os.close, descriptor)
            os.pwrite(descriptor, mmap.mmap(-1, 4096), table.stat().st_size // 4096 * 4096 - 8192)
            evict(table)
            server.wait_for_log("condition=damaged")
            server.kill()
            self.assertFalse(is_cached(table))
            table.read_bytes()
            self.assertTrue(is_cached(table))


class Load(threading.Thread):
    """Writes new keys through all members in turn, and remembers those that were acknowledged."""

    def __init__(self, servers):
        super().__init__(daemon=True)
        self.servers, self.acknowledged, self.is_over = servers, {}, threading.Event()

    def run(self):
        for number, server in enumerate(itertools.cycle(self.servers)):
            if self.is_over.wait(0.02):
                return
            with contextlib.suppress(grpc.RpcError), Api(server.endpoint) as api:
                api.put(b"load/%d" % number, b"%d" % number, timeout=1)
                self.acknowledged[b"load/%d" % number] = b"%d" % number


class Sweep(unittest.TestCase):
    def try_case(self, case):
        kind, way, role, moment = case
        with filled_cluster() as (cluster, kvctl):
            victim = getattr(cluster, role)()
            load = Load(cluster.servers)
            load.start()
            self.addCleanup(load.is_over.set)
            wait_until(lambda: len(load.acknowledged) > 5)
            late = [one for one in cluster.servers if one is not victim and moment == "booted first"]
            if moment != "running":
                victim.terminate()
            kill(*late)
            damage(victim, kind, way)
            if moment == "running":  # until the periodic check has run; what it leaves is for the next start
                deadline = stopwatch.now() + 12 * testenv.time_scale()
                wait_until(lambda: "event=repair-" in victim.log() or stopwatch.now() > deadline or not victim.is_running(),
                           seconds=SECONDS)
                self.assertTrue(victim.is_running(), victim.log_tail())
                victim.terminate()
            start(victim)
            if late:  # until its first attempt to find the others has failed
                deadline = stopwatch.now() + 12 * testenv.time_scale()
                wait_until(lambda: "waiting for other members, to repair" in victim.log() or stopwatch.now() > deadline, seconds=SECONDS)
                start(*late)

            def is_sound():
                self.assertTrue(victim.is_running(), victim.log_tail())
                page = victim.http("/metrics", timeout=30)[1] if has_values(victim) and victim.is_healthy() else ""
                return "kvd_repair_in_progress 0" in page and 'condition="damaged"' not in page

            wait_until(is_sound, victim.log_tail, SECONDS)
            load.is_over.set()
            load.join()
            for server in cluster.servers:
                wait_until(lambda one=server: load.acknowledged.items() <= (own_values(one, b"load/") or {}).items(), server.log_tail)
            wait_until(is_sound, victim.log_tail, SECONDS)
            wait_for_voters(kvctl, 3)
            victim.terminate()
            checked = subprocess.run([testenv.binary("kvsnap"), "verify", victim.data_dir], capture_output=True, text=True, check=False)
            self.assertEqual(checked.returncode, 0, checked.stderr)
            return re.findall(r"event=repair-started part=(\w+)", victim.log())

    def test_any_file_of_one_member_may_be_damaged(self):
        cases = list(itertools.product(FILES, WAYS, ("leader", "follower"), MOMENTS))
        wanted = os.environ.get("KVD_SWEEP", "6")
        random.Random(os.environ.get("KVD_SWEEP_SEED", "1")).shuffle(cases)
        with ThreadPoolExecutor(int(os.environ.get("KVD_SWEEP_JOBS", "3"))) as pool:
            runs = {case: pool.submit(self.try_case, case) for case in (cases if wanted == "all" else cases[:int(wanted)])}
            for case, run in runs.items():
                with self.subTest(case):
                    print(case, "repaired:", run.result(), flush=True)


if __name__ == "__main__":
    unittest.main(verbosity=2)
