#!/usr/bin/env python3
"""The folder `member` is the member, and a start converts the directories of older releases.

The sweeps try a sample of the crash points, or all with KVD_CRASH_STEP=1. The class PowerCuts needs root and loop devices.
"""

import collections
import os
import re
import shutil
import subprocess
import sys
import unittest
from contextlib import contextmanager
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))
sys.path.append(str(Path(__file__).resolve().parents[1] / "soak"))

import testenv
from disk import LoopDisk
from first_start_test import CONFIG, prepared_cluster, serve
from lost_data_test import DATA, remove, wait_for_voters
from mounts import enter_namespace, mount_volume
from waiting import wait_until

CANT_CREATE = 73
CHANGES = "/^(mkdir|rmdir|unlink|symlink|link|rename|sendfile|copy_file_range|fsync)"
STEP = int(os.environ.get("KVD_CRASH_STEP", "17"))


def shell(*words) -> None:
    subprocess.run(words, check=True)


@contextmanager
def conversion_prevented(data: Path):
    """Lets a member write to a flat directory, as an older release would."""
    obstacle = data / "member/migrating.new"
    obstacle.mkdir()
    yield
    obstacle.rmdir()


def empty(directory: Path) -> None:
    for path in directory.iterdir():
        if path.is_mount():
            empty(path)
        elif path.name != "lost+found":
            shell("rm", "-r", path)


class Base(unittest.TestCase):
    def setUp(self):
        self.cluster, self.kvctl = self.enterContext(prepared_cluster(2))
        self.server, self.other = self.cluster.servers
        self.server.initial_cluster = self.other.initial_cluster = ""
        self.server.flags = ("--heartbeat-interval=20", "--election-timeout=500")
        self.data, self.work = self.server.data_dir, self.cluster.directory
        self.member = self.data / "member"
        self.data.mkdir(parents=True)

    def tool(self, name: str, *arguments, code: int = 0) -> str:
        done = subprocess.run([testenv.binary(name), *map(str, arguments)], capture_output=True, text=True, check=False,
                              env=testenv.environment())
        self.assertEqual(done.returncode, code, f"{name} {arguments}: {done.stderr}")
        return done.stdout + done.stderr

    def ask(self, *arguments) -> str:
        return self.kvctl(*arguments, endpoints=self.server.endpoint)

    def store(self, value: str) -> None:
        serve(self.server)
        self.ask("put", "k", value)
        self.server.terminate()

    def assert_serves(self, value: str) -> None:
        serve(self.server)
        self.assertEqual(self.ask("get", "k"), f"k\n{value}\n")
        self.server.terminate()

    def assert_refused(self, words: str) -> None:
        self.assertEqual(self.server.start().wait_exit(), CONFIG, self.server.log_tail())
        self.server.wait_for_log(words)

    def restore(self, source: Path, *options, code: int = 0) -> str:
        return self.tool("kvsnap", "restore", source, "--data-dir", self.data, "--name=n1",
                         f"--initial-cluster=n1=http://127.0.0.1:{self.server.peer_port}", *options, code=code)

    def unpack_release(self) -> None:
        shell("tar", "-xf", testenv.ROOT / "tests/compatibility/releases/4c9a7d4.tar.xz", "--no-same-owner", "-C", self.data,
              "--strip-components=2", "./stopped")

    def assert_only_in_member(self, value: str) -> None:
        self.assertEqual({path.name for path in self.data.iterdir()} - {"lost+found"}, {"identity", "member"})
        self.assertEqual({path.name for path in self.member.iterdir()} - {"lost+found"}, {"snap", "wal"})
        self.assertIn(value, self.tool("kvsnap", "get", self.member, "k"))


class Folder(Base):
    def test_it_is_moved_removed_swapped_and_linked(self):
        self.store("first")
        self.assert_only_in_member("first")
        saved = self.member.rename(self.work / "member.bak")
        self.tool("kvwal", "verify", saved)
        shutil.copytree(saved, self.member / "member")
        self.assert_refused("one level too deep")
        remove(self.member)
        self.assert_refused("a member has run here")
        remove(self.data / "identity")
        serve(self.server)
        self.assertEqual(self.server.metric("etcd_debugging_mvcc_keys_total"), 0)
        self.server.terminate()
        remove(self.member)
        self.restore(saved)
        self.store("second")
        remove(self.member)
        self.member.symlink_to(saved)
        self.assert_serves("first")
        remove(saved)
        self.assertNotEqual(self.server.start().wait_exit(), 0)
        self.server.wait_for_log("check that its disk is mounted")

    def test_an_empty_mount_point_is_refused_and_left_empty(self):
        self.store("saved")
        disk = self.member.rename(self.work / "disk")
        self.member.mkdir()
        for environment in ({}, {"KVD_INITIAL_CLUSTER_STATE": "new"}, {"KVD_AS_ETCD": "true"}):
            self.server.environment = environment
            self.assertNotEqual(self.server.start().wait_exit(), 0, environment)
        self.assertIn("check that its disk is mounted", self.tool("kvd", "config", "check", *self.server.command()[1:], code=CONFIG))
        self.member.rmdir()
        disk.rename(self.member)
        self.assert_serves("saved")
        remove(self.member)  # as scripts for etcd do to reset it
        self.store("new")

    def test_a_copy_of_the_database_fails_or_is_a_backup(self):
        self.store("saved")
        database, backup = self.member / "snap/db", self.work / "backup.db"
        self.assertRaises(OSError, shutil.copy, database, backup)
        self.assertNotIn("warning", self.tool("kvsnap", "verify", database), "the log beside it is found")
        shutil.copytree(database, backup)
        (database / "snapshot.db").touch()
        self.assert_refused("does not restore it")
        self.restore(backup, code=CANT_CREATE)
        empty(self.member)
        self.assertIn("the log cannot be used", self.restore(backup, code=DATA))
        self.tool("kvsnap", "salvage", backup, self.work / "salvaged", "--auth=off")
        self.restore(self.work / "salvaged")
        self.assert_serves("saved")
        shutil.rmtree(self.member / "wal")
        whole = shutil.move(self.member, self.work / "member")
        self.assertIn("the log cannot be used", self.restore(whole, "--skip-hash-check", code=DATA))
        self.restore(backup, "--skip-hash-check")
        self.assert_serves("saved")

    def test_a_volume_in_a_read_only_directory_is_moved_from_etcd_and_back_and_restored(self):
        mount_volume(self, self.data)
        mount_volume(self, self.member)
        mount_volume(self, self.member / "snap")
        self.server.kind = "etcd"
        self.store("of etcd")
        for _ in range(2):
            shell("mount", "-o", "remount,bind,ro", self.data)
            self.server.kind = "kvd"
            self.tool("kvd", "move", *self.server.command()[1:])
            self.assert_serves("of etcd")
            self.store("of kvd")
            said = self.tool("kvd", "move", "--back", "--discard-writes", "--data-dir", self.data)
            self.assert_refused("etcd has run here")
            shell("mount", "-o", "remount,bind,rw", self.data)  # etcd needs that
            self.server.kind = "etcd"
            self.assert_serves("of etcd")
        self.tool("kvsnap", "restore", re.search(r"stays in (\S+),", said)[1], "--data-dir", self.work / "saved")
        mount_volume(self, self.member)
        shell("mount", "-o", "remount,bind,ro", self.data)
        self.restore(self.work / "saved")
        self.server.kind = "kvd"
        self.assert_serves("of kvd")

    def test_a_log_beside_it_is_restored_and_not_taken_over_by_a_new_member(self):
        option = f"--wal-dir={self.data}/wal"
        self.server.flags += (option,)
        self.store("saved")
        self.assertIn(f"had one in {self.data}/wal;", self.tool("kvd", *self.server.command()[1:-1], code=DATA))
        self.tool("kvsnap", "restore", self.data, "--data-dir", self.work / "saved")
        remove(self.member)
        self.assert_refused("belongs to no member")
        remove(self.data)
        self.restore(self.work / "saved", option)
        self.tool("kvwal", "verify", self.data)
        self.assert_serves("saved")

    def test_a_restart_resolves_the_layout_once(self):
        self.store("saved")
        trace = self.work / "trace"
        command = [testenv.tool("strace", "strace"), "-Df", f"-o{trace}", "--trace=%file", *self.server.command()]
        self.server.command = lambda: command
        serve(self.server)
        self.server.kill()
        wait_until(lambda: "+++ killed" in trace.read_text(), "the trace is complete")
        # Each tick of a running member reads the file again.
        until_open, found, _ = trace.read_text().partition('/lease-reads"')
        self.assertTrue(found)
        self.assertLess(until_open.count('/identity"'), 50)

    def test_a_restore_that_is_copied_over_it_is_refused(self):
        self.store("saved")
        self.tool("kvsnap", "restore", self.data, "--data-dir", self.work / "restored")
        shell("cp", "-a", self.work / "restored/member", self.data)
        self.assert_refused("their files are mixed")

    def test_k0s_finds_a_database_that_is_no_directory(self):
        self.store("saved")
        self.server.environment = {"_K0S_MANAGED": "yes"}
        self.assert_serves("saved")
        self.assertTrue((self.member / "snap/db").is_socket())
        self.assertTrue((self.member / "wal").is_dir())
        (self.member / "snap/db").unlink()  # tar leaves it out
        self.server.environment = {}
        self.assert_serves("saved")


class Upgrade(Base):
    def test_placeholders_alone_are_lost_data(self):
        self.unpack_release()
        for path in set(self.data.iterdir()) - {self.member}:
            remove(path)
        self.assert_refused("has only placeholders")
        empty(self.member)
        (self.member / "migrating").touch()
        self.assert_refused("the data of this member is missing")
        empty(self.member)
        self.store("new")

    def test_the_first_start_announces_the_conversion_and_copies_nothing(self):
        self.unpack_release()
        tables = {path.stat().st_ino for path in self.data.rglob("wal/*.ldb")}
        self.store("converted")
        self.assert_only_in_member("converted")
        self.assertRegex(self.server.log_path.read_text(), r"(?s)releases before 0\.3\.0 cannot use it.*event=data-directory-migrated")
        self.assertTrue(tables & {path.stat().st_ino for path in self.member.rglob("wal/*.ldb")})

    def test_the_folder_is_removed_or_replaced_before_the_conversion(self):
        self.store("swapped in")
        saved = self.member.rename(self.work / "saved")
        self.unpack_release()
        placeholders = self.member.rename(self.work / "placeholders")
        self.assertIn("beside member/", self.restore(saved, code=CANT_CREATE))
        saved.rename(self.member)
        self.assert_serves("swapped in")
        self.server.wait_for_log("event=old-data-ignored")
        remove(self.member)
        placeholders.rename(self.member)
        self.assert_refused("rename identity.ignored to identity")
        (self.data / "identity.ignored").rename(self.data / "identity")
        remove(self.member)
        self.store("old")
        self.assert_only_in_member("old")
        self.assertIn("3", self.tool("kvsnap", "get", self.member, "a"))

    def test_a_migration_that_an_earlier_release_has_begun_is_completed(self):
        """It has exchanged the database with a link."""
        self.unpack_release()
        (self.member / "migrating").touch()
        (self.member / "snap/db").unlink()
        (self.member / "snap/db").mkdir()
        (self.data / "snap").rename(self.member / "snap/db/snap")
        (self.data / "snap").symlink_to("member/snap/db/snap")
        self.store("later")
        self.assert_only_in_member("later")
        self.assertIn("3", self.tool("kvsnap", "get", self.member, "a"))

    def test_an_archiver_goes_on(self):
        self.unpack_release()
        with conversion_prevented(self.data):
            serve(self.server)
        archive = self.work / "archive"
        archiver = self.enterContext(subprocess.Popen([testenv.binary("kvwal"), "archive", self.data, "--to", archive, "--follow"],
                                                      stdout=subprocess.DEVNULL, env=testenv.environment()))
        self.addCleanup(archiver.kill)
        wait_until(lambda: any(self.data.glob("archiver-*[0-9]")) and any(archive.iterdir()), "the archiver runs")
        self.server.terminate()
        serve(self.server)
        self.server.wait_for_log("event=data-directory-migrated")
        self.ask("put", "after-the-migration", "v")
        dump = [testenv.binary("kvwal"), "dump", archive]
        wait_until(lambda: b"after-the-migration" in subprocess.run(dump, capture_output=True, check=False).stdout, "it is archived")

    def test_a_volume_gets_the_data_at_the_first_start_at_which_it_has_room(self):
        mount_volume(self, self.member)
        self.unpack_release()
        shell("mount", "-o", "remount,size=8m", self.member)
        serve(self.server)
        self.server.wait_for_log("event=migration-postponed")
        self.assertIn("is confirmed", self.ask("upgrade", "confirm"))
        wait_until(lambda: "is postponed on n1" in self.ask("upgrade", "status"), "the member tells kvctl")
        self.assertTrue((self.member / "snap/db").is_file())
        self.ask("put", "k", "later")
        shell("mount", "-o", "remount,size=2g", self.member)
        self.server.terminate()
        self.assert_serves("later")
        self.assert_only_in_member("later")

    def test_a_log_on_its_own_volume_stays_there(self):
        mount_volume(self, self.data / "wal")
        self.unpack_release()
        serve(self.server)
        self.ask("put", "k", "later")
        self.server.kill()
        self.assert_serves("later")
        self.assertTrue((self.member / "wal").samefile(self.data / "wal"))
        self.assertFalse((self.member / "wal").readlink().is_absolute(), "a copy would use the log of the original")

    def unpack_release_with_separate_log(self) -> Path:
        """The log has no owner, and its place is not recorded, as before fead8ac."""
        self.unpack_release()
        log = (self.data / "wal").rename(self.work / "log")
        (log / "owner").unlink()
        self.server.flags += (f"--wal-dir={log}",)
        return log

    def test_a_separate_log_that_could_not_be_recorded_at_the_start_is_still_its_own(self):
        obstacle = self.unpack_release_with_separate_log() / "owner.new"
        obstacle.mkdir()
        serve(self.server)
        self.server.wait_for_log("event=marker-write-failed")
        obstacle.rmdir()
        self.ask("put", "k", "later")
        self.server.kill()
        self.assert_serves("later")
        self.assertEqual(self.server.home, self.member / "snap/db")

    def test_an_outdated_log_is_not_adopted_by_the_conversion(self):
        log = self.unpack_release_with_separate_log()
        shutil.copytree(log, self.data / "wal")
        with conversion_prevented(self.data):
            self.store("own")
        for lineage in (log / "lineage", self.data / "snap/.lineage"):
            lineage.unlink()  # release 0.2 writes none
        (self.data / "wal/owner").write_bytes((log / "owner").read_bytes())
        self.tool("kvd", *self.server.command()[1:-1], code=DATA)
        self.assertIn(str(log), (self.data / "wal-dir").read_text())
        self.assert_serves("own")

    def test_an_unknown_log_is_refused_before_the_confirmation(self):
        log, unknown = self.unpack_release_with_separate_log(), self.work / "unknown"
        self.store("own")
        (log.rename(unknown) / "owner").unlink()
        (unknown / "lineage").unlink()
        self.server.flags = (*self.server.flags[:-1], f"--wal-dir={unknown}")
        self.assert_refused(f"the log of this member was last in {log}")

    def test_other_files_in_the_place_of_the_log_are_kept(self):
        self.unpack_release()
        notes = self.member / "wal/notes.log"
        notes.touch()
        serve(self.server)
        self.assertIn("not confirmed", self.ask("upgrade", "status"))
        self.assertIn("is confirmed", self.ask("upgrade", "confirm"))
        wait_until(lambda: "No upgrade" in self.ask("upgrade", "confirm"), "the confirmation is applied")
        self.ask("put", "k", "later")
        self.server.terminate()
        self.assert_only_in_member("later")
        self.assertTrue(notes.exists())

    def test_a_member_that_joins_before_the_confirmation_has_the_current_layout(self):
        self.unpack_release()
        self.server.flags = ()
        serve(self.server)
        own, url = (f"http://127.0.0.1:{server.peer_port}" for server in self.cluster.servers)
        wait_until(lambda: own in self.ask("member", "list"), "the cluster knows the new port")
        self.ask("member", "add", "n2", f"--peer-urls={url}")
        self.other.initial_cluster, self.other.flags = f"n1={own},n2={url}", ("--initial-cluster-state=existing",)
        serve(self.other)
        wait_for_voters(self.kvctl, 2)
        self.assertEqual(self.other.home, self.other.data_dir / "member/snap/db")
        self.assertTrue((self.other.log_dir / "SEGMENTS").exists())


class Crashes(Base):
    def traced_start(self, *options) -> None:
        """Only the main thread is traced. It makes the same calls in each run."""
        command = [testenv.tool("strace", "strace"), "-D", f"-o{self.work}/trace", f"--trace={CHANGES}", *options, *self.server.command()]
        self.server.command = lambda: command
        self.server.start()
        del self.server.command

    def crash_points(self) -> list:
        """Returns the calls from the first to the last one of the conversion, each with its number among those of its name."""
        self.traced_start()
        self.server.wait_healthy().kill()
        trace = self.work / "trace"
        wait_until(lambda: "+++ killed" in trace.read_text(), "the trace is complete")
        lines = trace.read_text().splitlines()
        first = next(i for i, line in enumerate(lines) if re.search(r'member/(migrating|snap/db)"', line))
        last = max(i for i, line in enumerate(lines) if 'member/migrating"' in line)
        counts, points = collections.Counter(), []
        for line in lines[: last + 2]:
            name = line.partition("(")[0]
            counts[name] += 1
            points.append((name, counts[name]))
        return points[first:]

    def mount(self, path: Path) -> None:
        mount_volume(self, path)

    def after_kill(self) -> None:
        pass

    def sweep(self) -> None:
        self.unpack_release()
        with conversion_prevented(self.data):
            self.store("acknowledged")
        self.assertEqual(self.server.home, self.data)
        expected = self.tool("kvsnap", "dump", self.data, "-w", "jsonl")
        shell("tar", "-cSf", self.work / "before.tar", "--exclude=lost+found", "-C", self.data, ".")

        def put_back() -> None:
            empty(self.data)
            shell("tar", "-xf", self.work / "before.tar", "-C", self.data)
            shell("sync", "--file-system", self.data, self.member)

        put_back()
        points = self.crash_points()
        self.assertGreater(len(points), 30)
        print(f"{len(points)} crash points", flush=True)
        for name, number in points[STEP // 2 :: STEP]:
            with self.subTest(call=name, number=number):
                self.server.kill()
                put_back()
                self.traced_start(f"--inject={name}:signal=KILL:when={number}")
                self.assertEqual(self.server.wait_exit(), -9)
                self.after_kill()
                self.assertEqual(self.tool("kvsnap", "dump", self.data, "-w", "jsonl"), expected)
                self.assert_serves("acknowledged")
                self.assert_only_in_member("acknowledged")

    def test_on_one_file_system(self):
        self.mount(self.data)
        self.sweep()

    def test_across_a_mount_point(self):
        self.mount(self.data)
        self.mount(self.member)
        self.sweep()


class PowerCuts(Crashes):
    disks = ()

    def mount(self, path: Path) -> None:
        self.disks += (LoopDisk(self.work / f"{path.name}.image", path),)
        self.addCleanup(self.disks[-1].unmount)
        self.addCleanup(self.server.kill)

    def after_kill(self) -> None:
        for disk in reversed(self.disks):
            disk.cut_power()
            disk.unmount()
        for disk in self.disks:
            disk.mount()


if __name__ == "__main__":
    enter_namespace()
    unittest.main(verbosity=2)
