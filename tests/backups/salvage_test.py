#!/usr/bin/env python3
"""A single server with a damaged file gets back everything that still exists, by the commands that are printed.

The sweep damages one file at a time. It takes a few files, or with KVD_STEPS=all every file in every way.
"""

import os
import random
import re
import shutil
import subprocess
import sys
import unittest
from contextlib import contextmanager
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import grpc
import testenv
from api import Api
from api import rpc_pb2 as pb
from backups import CONFIG, DATA, BackupTest, end
from ports import free_port
from waiting import wait_until

IS_WHOLE = os.environ.get("KVD_STEPS") == "all"
SECONDS = 60 * testenv.time_scale()
FAST = ("--heartbeat-interval=20", "--election-timeout=200", "--bcrypt-cost=4")
SHORT_LOG = ("--snapshot-count=10", "--snapshot-catchup-entries=2")
NOTHING_LOST = "Nothing was lost."
TABLE, LOG = "generation-*/*.ldb", "segment-*/*.log"


def flip(path: Path, offset: int | None = None) -> None:
    content = bytearray(path.read_bytes())
    content[len(content.rstrip(b"\0")) // 2 if offset is None else offset] ^= 4
    path.write_bytes(content)


def truncate(path: Path) -> None:
    os.truncate(path, len(path.read_bytes().rstrip(b"\0")) // 2)


def remove(path: Path) -> None:
    path.unlink()


def files_in(directory: Path) -> dict:
    return {path: path.read_bytes() for path in directory.rglob("*") if path.is_file()}


def put_back(copy: Path, path: Path) -> None:
    shutil.rmtree(path)
    subprocess.run(["cp", "-a", "--sparse=always", copy, path], check=True)


class SingleServer(BackupTest):
    def setUp(self):
        super().setUp()
        [self.server] = self.members("a", *FAST)
        self.data = self.server.data_dir
        self.values = {}  # as they were acknowledged; None if the key was deleted
        self.random = random.Random(1)
        settings = self.directory / "settings"
        settings.write_text(f"DATA_DIR={self.data}\nBACKUP_DIR={self.backups}\n")
        self.backups.mkdir()
        self.environment["KVSNAP_CONFIG"] = str(settings)

    def start(self, *flags: str) -> None:
        self.server.flags = (*FAST, *flags)
        self.server.start().wait_healthy(SECONDS)

    def kvctl(self, *words, code=0) -> str:
        return self.run_tool("kvctl", f"--endpoints={self.server.endpoint}", "--timeout=60s", *words, code=code)

    def write(self, prefix: str, count: int = 12) -> None:
        """Also overwrites the first key, and deletes the second one."""
        with Api(self.server.endpoint) as api:
            for number in (*range(count), 0):
                key = f"{prefix}/{number:02}".encode()
                self.values[key] = self.random.randbytes(5000)
                api.put(key, self.values[key], timeout=SECONDS)
            self.delete(f"{prefix}/01".encode())

    def delete(self, key: bytes) -> None:
        with Api(self.server.endpoint) as api:
            api.kv.DeleteRange(pb.DeleteRangeRequest(key=key), timeout=SECONDS)
        self.values[key] = None

    def make_tables(self) -> None:
        wait_until(lambda: self.kvctl("defrag") and "Warning" not in self.said, "the newest command version")

    def compact_log(self, beyond: str) -> None:
        def is_compacted() -> bool:
            self.write("filler", 3)
            return not self.run_tool("kvwal", "grep", beyond, self.data, code=None)

        wait_until(is_compacted, "the log is compacted")

    def save_nightly(self) -> None:
        self.run_tool("kvsnap", "backup", self.data, "--to", self.backups, "--timeout=60s")

    def copy(self, path: Path) -> Path:
        copy = self.unused_path()
        subprocess.run(["cp", "-a", "--sparse=always", path, copy], check=True)
        return copy

    @contextmanager
    def only_in_log(self):
        """Runs the server, and then kills it as a power cut does that leaves the database without the writes."""
        self.start()
        self.server.terminate()
        [state] = self.server.states_dir.glob("0*")
        synced = self.copy(state)
        self.start()
        yield
        self.server.kill()
        put_back(synced, state)

    def log_with(self, key: bytes) -> Path:
        [log] = (one for one in self.server.log_dir.rglob("*.log") if key in one.read_bytes())
        return log

    def flip_value(self, key: bytes) -> None:
        """Damages the table that has the current value of a key."""
        [table] = (one for one in self.server.states_dir.glob(f"*/{TABLE}") if self.values[key] in one.read_bytes())
        flip(table, table.read_bytes().index(self.values[key]) + 100)

    def wrong_keys(self) -> set:
        """Reads the keys without a login."""
        with Api(self.server.endpoint) as api:
            found = {one.key: one.value for one in api.range(b"\0", range_end=b"\0", timeout=SECONDS).kvs}
        return {key for key in {*found, *self.values} if found.get(key) != self.values.get(key)}

    def paste(self, commands: str) -> str:
        done = subprocess.run(["sh", "-ec", commands], cwd=self.directory, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              env=testenv.environment(PATH=testenv.shell_path(), **self.environment), timeout=2 * SECONDS, check=False)
        self.assertEqual(done.returncode, 0, f"{commands}\n{done.stdout}")
        return done.stdout

    def salvage(self, command: str = "") -> str:
        """Runs the salvage and the commands that it prints, starts the server, and returns the report."""
        for old in (*self.directory.glob("salvaged.snap*"), *self.data.parent.glob("*.damaged-*")):
            shutil.rmtree(old) if old.is_dir() else old.unlink()
        before = files_in(self.data)
        report = self.paste(command or f"kvsnap salvage {self.data} salvaged.snap")
        self.assertTrue(files_in(self.data) == before, "the salvage has changed the directory")
        self.paste(report.partition("stop kvd and run:\n")[2].partition("Then start kvd")[0] or "false")
        [kept] = self.data.parent.glob("*.damaged-*")
        self.assertEqual(len(files_in(kept)), len(before))
        self.start()
        return report


class Sweep(SingleServer):
    def prepare(self, backups: str, is_compacted: bool) -> None:
        """Writes early keys, which a nightly backup has; middle ones; and late ones, which a power cut leaves only in the log."""
        self.start(*(SHORT_LOG if is_compacted else ()))
        self.make_tables()
        self.write("early")
        if backups == "nightly":
            self.save_nightly()
        if backups == "service":
            service = self.launch(testenv.binary("kvsnap"), "serve")
            wait_until(lambda: self.run_tool("kvsnap", "ls", self.backups, code=None), service.log.read_text, SECONDS)
        self.write("middle")
        if is_compacted:
            self.compact_log("middle/")
        self.make_tables()
        self.write("unflushed", 3)
        self.server.terminate()
        [state] = self.server.states_dir.glob("0*")
        synced = self.copy(state)
        self.start()
        self.write("late")
        self.kvctl("put", "late/last", "v")
        self.values[b"late/last"] = b"v"
        if backups == "service":
            wait_until(lambda: self.run_tool("kvwal", "grep", "late/last", self.backups / "log", code=None), service.log.read_text, SECONDS)
            end(service)
        self.server.kill()
        put_back(synced, state)

    def first_advice(self, is_small_file: bool) -> str:
        """Returns the command that kvd advises, or nothing if it runs, or has a remedy for this file alone."""
        said = []
        for program in ("kvsnap", "kvwal"):
            self.run_tool(program, "verify", self.data, code=None)
            said.append(self.said)
        self.server.start()
        wait_until(lambda: not self.server.is_running() or self.server.is_healthy(), self.server.log_tail, SECONDS)
        try:
            if self.server.is_running():
                self.assertEqual(self.wrong_keys(), set(), "the server runs with wrong data")
                self.server.terminate()
                return ""
        except grpc.RpcError:
            pass  # it has found the damage while it read
        self.assertIn(self.server.wait_exit(SECONDS), (DATA, CONFIG) if is_small_file else (DATA,), self.server.log_tail())
        said.append(self.server.log().splitlines()[-1])
        command = f"kvsnap salvage {self.data} salvaged.snap"
        for text in filter(None, said):
            advised = set(re.findall(r"run: (kv[^;\n]*)", text))
            self.assertTrue(advised == {command} or (is_small_file and not advised), text)
        return command

    def check(self, backups: str, is_compacted: bool, path: Path) -> None:
        is_small_file = path.name in ("owner", "lineage", ".lineage", "inodes", "TERMS")
        in_log = self.server.log_dir in path.parents and not is_small_file
        in_database = self.server.states_dir in path.parents and not is_small_file
        report = self.salvage(self.first_advice(not in_log and not in_database))
        wrong = self.wrong_keys()
        if backups == "service" or not (in_log or (in_database and is_compacted)):
            may_be_lost = set()
        elif in_log:
            may_be_lost = {key for key in self.values if key.startswith(b"late/")}
        else:
            may_be_lost = {key for key in self.values if backups == "none" or not key.startswith(b"early/")}
        self.assertEqual(wrong - may_be_lost, set(), report)
        if wrong:
            self.assertNotIn(NOTHING_LOST, report)
            self.assertRegex(report, r"revisions? \d+ .*missing|are lost|writes may be lost")
        if not in_log and not may_be_lost:
            self.assertIn(NOTHING_LOST, report)

    def sweep(self, backups: str, is_compacted: bool, *sample) -> None:
        """Each item of `sample` has a pattern, of which the largest file is taken, and a damage."""
        self.prepare(backups, is_compacted)
        intact = self.copy(self.data)
        trials = [(max(self.data.rglob(pattern), key=lambda one: len(one.read_bytes().rstrip(b"\0"))), how) for pattern, how in sample]
        if IS_WHOLE:
            trials = [(path, how) for path, content in sorted(files_in(self.data).items()) for how in (flip, truncate, remove)
                      if content.strip(b"\0") or how is remove]
        for path, damage in trials:
            with self.subTest(f"{damage.__name__} {path.relative_to(self.data)}"):
                self.server.kill()
                put_back(intact, self.data)
                damage(path)
                self.check(backups, is_compacted, path)
        print(f"{len(trials)} trials", end=" ", file=sys.stderr)

    def test_without_backups(self):
        self.sweep("none", False, (TABLE, flip), (LOG, flip))

    def test_nightly_backup_and_compacted_log(self):
        self.sweep("nightly", True, (TABLE, remove))

    def test_backup_service_and_compacted_log(self):
        self.sweep("service", True, (LOG, truncate), (TABLE, truncate))

    if IS_WHOLE:
        def test_compacted_log_without_backups(self):
            self.sweep("none", True)

        def test_nightly_backup(self):
            self.sweep("nightly", False)

        def test_backup_service(self):
            self.sweep("service", False)


class Cases(SingleServer):
    def test_a_damaged_block_is_named_and_leaves_the_users_and_the_other_keys_alone(self):
        self.start(*SHORT_LOG)
        self.make_tables()
        self.write("old")
        self.compact_log("old/")
        self.kvctl("user", "add", "root:secret")
        self.kvctl("user", "add", "alice:secret")
        self.kvctl("auth", "enable")
        self.kvctl("defrag", "--user=root:secret")
        self.server.terminate()
        self.flip_value(b"old/05")
        self.run_tool("kvsnap", "get", self.data, "old/05", code=DATA)
        next(self.server.states_dir.glob("*/index")).unlink()
        self.run_tool("kvsnap", "get", self.data, "old/08", code=DATA)  # without the index, a later write of it may be lost
        self.assertIn("kvsnap salvage", self.said)
        self.run_tool("kvsnap", "get", self.data, "old/05", code=DATA)
        self.run_tool("kvsnap", "ls", self.data, code=DATA)
        report = self.salvage()
        self.assertRegex(report, r"revision 7 is missing.*(\n.*)* concerns writes from 20\S+ until 20")
        self.assertEqual(self.kvctl("user", "list", "--user=root:secret").split(), ["alice", "root"])
        self.kvctl("auth", "disable", "--user=root:secret")
        self.assertEqual(self.wrong_keys(), {b"old/05"})

    def test_a_nightly_backup_and_the_log_fill_holes_without_bringing_deleted_keys_back(self):
        self.start(*SHORT_LOG)
        self.make_tables()
        self.write("saved")
        self.save_nightly()
        self.delete(b"saved/09")
        self.kvctl("compaction", "--physical", self.kvctl("put", "gone", "v", "--print-rev").split()[-1])
        self.delete(b"gone")
        self.compact_log("gone")
        self.server.terminate()
        self.start()
        self.write("logged")
        self.make_tables()
        self.server.terminate()
        self.flip_value(b"saved/05")
        self.flip_value(b"logged/05")
        report = self.salvage()
        self.assertEqual(self.wrong_keys(), set(), report)

    def test_backups_of_an_abandoned_history_are_not_mixed_in(self):
        self.start()
        self.write("common")
        self.server.terminate()
        older = self.copy(self.data)
        self.start()
        common = dict(self.values)
        self.write("abandoned", 30)
        self.save_nightly()
        self.archive_keys(self.server, "abandoned/last")
        self.server.terminate()
        put_back(older, self.data)
        self.values = common
        self.start()
        self.write("current")
        self.make_tables()
        self.server.terminate()
        self.flip_value(b"current/05")
        report = self.salvage()
        self.assertIn("another history", report)
        self.assertEqual(self.wrong_keys(), set(), report)

    def test_a_lost_change_of_authentication_locks_the_result(self):
        with self.only_in_log():
            self.write("key")
            self.kvctl("user", "add", "root:secret")
            self.kvctl("auth", "enable")
        log = self.log_with(b"key/03")
        flip(log, log.read_bytes().index(b"key/03"))
        report = self.salvage()
        self.assertRegex(report, r"they change .*key/11")
        self.assertIn("the only user is root", report)

    def test_an_incomplete_last_write_is_reported(self):
        with self.only_in_log():
            self.write("key")
        log = self.log_with(b"key/03")
        content = log.read_bytes()
        log.write_bytes(content.rstrip(b"\0")[:-20].ljust(len(content), b"\0"))
        report = self.salvage()
        self.assertNotIn(NOTHING_LOST, report)
        self.assertIn("is incomplete", report)

    def test_a_member_that_has_a_peer_is_not_told_to_replace_its_data(self):
        self.start()
        self.kvctl("member", "add", "b", "--learner", f"--peer-urls=http://127.0.0.1:{free_port()}")
        self.server.terminate()
        report = self.paste(f"kvsnap salvage {self.data} salvaged.snap")
        self.assertIn("saved and verified", report)
        self.assertNotIn("To bring this server back", report)

    def test_the_backups_replace_a_database_whose_whole_folder_is_gone(self):
        self.start()
        self.write("saved")
        self.save_nightly()
        self.write("logged")
        self.server.terminate()
        shutil.rmtree(self.data / "member/snap")
        report = self.salvage()
        self.assertEqual(self.wrong_keys(), set(), report)

    def test_another_path_than_that_of_the_data_directory_misleads_nobody(self):
        self.start()
        self.write("key")
        self.save_nightly()
        self.server.terminate()
        log = self.log_with(b"key/03")
        flip(log, log.read_bytes().index(b"key/03"))
        self.run_tool("kvwal", "verify", self.server.log_dir, code=DATA)
        self.assertIn(f"run: kvsnap salvage {self.data} salvaged.snap", self.said)
        elsewhere = self.copy(self.server.log_dir)
        self.run_tool("kvwal", "verify", elsewhere, code=DATA)
        self.assertIn(f"run: kvsnap salvage DATA_DIR --wal-dir {elsewhere} salvaged.snap", self.said)
        self.assertIn("are not used", self.paste(f"kvsnap salvage {self.copy(self.data)} copy.snap"))
        self.assertIn("name its whole data directory", self.paste(f"kvsnap salvage {self.data}/member part.snap"))
        self.assertIn("outside of", self.paste(f"kvsnap salvage {self.data} {self.data}/inside.snap"))

    def test_users_stay_if_the_backups_have_every_revision_of_a_damaged_database(self):
        self.start()
        self.make_tables()
        self.write("key")
        self.kvctl("user", "add", "root:secret")
        self.kvctl("user", "add", "alice:secret")
        self.kvctl("auth", "enable")
        self.save_nightly()
        self.kvctl("defrag", "--user=root:secret")
        self.kvctl("lease", "grant", "600", "--user=root:secret")
        self.server.terminate()
        for table in self.server.states_dir.glob("*/*.ldb"):  # these have the users
            flip(table, 100)
        for log in self.server.log_dir.glob(LOG):
            remove(log)
        report = self.salvage()
        self.assertIn("are lost", report)
        self.assertEqual(self.kvctl("user", "list", "--user=root:secret").split(), ["alice", "root"])

    def test_the_tools_read_beside_a_damaged_database(self):
        self.start()
        self.make_tables()
        self.write("key")
        self.make_tables()
        self.assertNotIn(NOTHING_LOST, self.run_tool("kvsnap", "salvage", self.data, self.unused_path()), "the member runs")
        self.server.terminate()
        commands = (("kvwal", "dump"), ("kvsnap", "ls"))
        intact = [self.run_tool(*command, self.data) for command in commands]
        self.assertIn("-> revision 15", intact[0])
        for damage in (lambda: self.flip_value(b"key/05"), lambda: remove(next(self.server.states_dir.glob("*/CURRENT")))):
            damage()
            self.assertEqual([self.run_tool(*command, self.data) for command in commands], intact)


if __name__ == "__main__":
    unittest.main(verbosity=2)
