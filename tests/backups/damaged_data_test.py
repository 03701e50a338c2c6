#!/usr/bin/env python3
"""Backups, compactions and defrag at the same time, and the steps of DAMAGED DATA in kvd-recovery(7)."""

import os
import shutil
import subprocess
import sys
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from api import Api
from api import rpc_pb2 as pb
from cluster import Cluster
from waiting import wait_until

SECONDS = int(60 * testenv.time_scale())
MEGABYTE = 1_000_000


class OneMember(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster("kvd", 1))
        self.server = self.cluster.servers[0]
        self.api = self.enterContext(Api(self.server.endpoint))
        self.backup = self.cluster.directory / "backup"
        wait_until(lambda: "Warning" not in self.kvctl("defrag").stderr, "the newest command version")

    def run_program(self, *words, exits=0):
        done = subprocess.run([testenv.binary(words[0]), *map(str, words[1:])], capture_output=True, text=True,
                              timeout=2 * SECONDS, env=testenv.environment(), check=False)
        if exits is not None:
            self.assertEqual(done.returncode, exits, f"{words}: {done.stdout}{done.stderr}")
        return done

    def kvctl(self, *words, exits=0):
        return self.run_program("kvctl", f"--endpoints={self.server.endpoint}", f"--timeout={SECONDS}s", *words, exits=exits)

    def compact(self):
        self.kvctl("compaction", "--physical", self.kvctl("put", "last", "1", "--print-rev").stdout.split()[-1])

    def state(self):
        return max(self.server.states_dir.iterdir())


class Defrag(OneMember):
    def files_with(self, text):
        def has_it(path):
            try:
                return text in path.read_bytes()
            except FileNotFoundError:
                return False
        return [path.name for path in (Path(folder, name) for folder, _, names in os.walk(self.state()) for name in names) if has_it(path)]

    def test_removes_deleted_values_also_from_results_of_sessions_and_old_password_hashes(self):
        self.kvctl("put", "shown", "SECRET")
        self.kvctl("del", "shown", "--prev-kv")
        self.kvctl("user", "add", "alice:password")
        self.kvctl("user", "delete", "alice")
        self.assertTrue(self.files_with(b"SECRET") and self.files_with(b"$2"))
        self.compact()
        self.assertIn("Finished", self.kvctl("defrag", "--strict").stdout)
        self.assertEqual(self.files_with(b"SECRET") + self.files_with(b"$2a$") + self.files_with(b"$2b$"), [])

    def test_says_what_a_backup_keeps_which_is_removed_afterwards_and_does_not_count(self):
        self.kvctl("put", "secret", "SECRET")
        for _ in range(30):  # more than the connection and the pipe take
            self.api.kv.Put(pb.PutRequest(key=b"large", value=os.urandom(MEGABYTE)), timeout=SECONDS)
        self.kvctl("defrag")
        command = [testenv.binary("kvctl"), f"--endpoints={self.server.endpoint}", f"--timeout={SECONDS}s", "snapshot", "save", "-"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, env=testenv.environment()) as saving:
            beginning = saving.stdout.read(1000)
            self.kvctl("del", "secret")
            self.compact()
            partly = self.kvctl("defrag")
            self.assertEqual(partly.stdout, "")
            self.assertIn("a snapshot that is being read keeps", partly.stderr)
            self.kvctl("defrag", "--strict", exits=75)
            self.assertLess(self.server.metric("etcd_mvcc_db_total_size_in_bytes"), 3 * MEGABYTE)
            self.backup.write_bytes(beginning + saving.stdout.read())
        self.assertEqual(saving.returncode, 0)
        self.assertIn("SECRET", self.run_program("kvsnap", "get", self.backup, "secret").stdout)
        wait_until(lambda: not self.files_with(b"SECRET"), "the old files are removed")


class Damage(OneMember):
    def bring_back_deleted_records(self):
        """Stops the member, and does to its state what a released build could do."""
        for key in ("kept", "replaced", "deleted"):
            self.kvctl("put", key, "1")
        self.server.terminate()
        old = shutil.copytree(self.state(), self.cluster.directory / "old")
        self.server.start().wait_healthy()
        self.kvctl("put", "replaced", "2")
        self.kvctl("del", "deleted")
        self.compact()
        self.server.terminate()
        self.run_program("alter_state", self.state(), old)

    def test_a_member_that_was_stopped_in_order_deletes_returned_records_again(self):
        self.bring_back_deleted_records()
        self.server.start().wait_healthy()
        wait_until(lambda: "event=returned-records-deleted records=2" in self.server.log(), self.server.log_tail)
        self.kvctl("snapshot", "save", self.backup)
        self.assertEqual(self.run_program("kvsnap", "ls", self.backup).stdout.split(), ["kept", "last", "replaced"])
        self.server.kill()
        (self.state() / "index").unlink()
        self.server.start().wait_healthy()

    def test_otherwise_it_names_the_manual_and_salvage_says_what_is_in_doubt(self):
        self.bring_back_deleted_records()
        (self.state() / "index").unlink()
        self.assertEqual(self.server.start().wait_exit(), 65)
        self.assertIn("DAMAGED DATA", self.server.log())
        exact = self.cluster.directory / "exact"
        self.assertIn("Nothing was lost", self.run_program("kvsnap", "salvage", self.server.data_dir, exact).stderr)
        self.assertEqual(self.run_program("kvsnap", "ls", exact).stdout.split(), ["kept", "last", "replaced"])
        (self.server.home / "founding").unlink()  # so that the log cannot be replayed from its beginning
        report = self.run_program("kvsnap", "salvage", self.server.data_dir, self.backup).stdout
        self.assertIn("1 deleted keys have come back", report)
        shutil.rmtree(self.server.data_dir)
        self.run_program("kvsnap", "restore", self.backup, "--data-dir", self.server.data_dir, "--name", self.server.name,
                         "--initial-cluster", self.server.initial_cluster)
        self.server.start().wait_healthy()
        self.assertEqual(self.kvctl("get", "replaced", "--print-value-only").stdout, "2\n")

    def wait_for_doctor(self, is_damaged):
        def has_noticed():
            time.sleep(0.2)
            return ('condition="damaged"' in self.server.http("/metrics", SECONDS)[1]) == is_damaged
        wait_until(has_noticed, self.server.log_tail, 120)
        said = self.kvctl("doctor", exits=None).stdout
        self.assertEqual(("is damaged" in said, "kvsnap salvage" in said), (is_damaged, is_damaged))

    def test_a_running_member_notices_a_damaged_table_and_gives_no_backup(self):
        self.kvctl("put", "k", "old value")
        self.kvctl("put", "k", "new value")
        self.kvctl("defrag")
        table = next(path for path in self.state().glob("generation-*/*.ldb") if b"old value" in path.read_bytes())
        with table.open("r+b") as file:
            file.seek(table.read_bytes().index(b"old value"))
            file.write(b"bad")
        self.wait_for_doctor(True)
        for name in ("kvd", "etcd"):
            self.assertNotEqual(self.kvctl("snapshot", "save", "--format", name, self.backup, exits=None).returncode, 0)
            self.assertFalse(self.backup.exists())
        self.assertTrue(self.server.is_running())

    def test_a_running_member_notices_a_missing_file_of_its_log_and_its_return(self):
        def files_in_use():
            self.kvctl("put", "k", "the last entry")
            return [one for one in self.server.log_dir.glob("segment-*/*.log") if b"the last entry" in one.read_bytes()]

        wait_until(files_in_use, "the first segment is in use")  # a member stops if it loses a file that it is just creating
        file = max(files_in_use())
        file.rename(self.backup)
        self.wait_for_doctor(True)
        self.backup.rename(file)
        self.wait_for_doctor(False)

    def test_a_running_member_notices_damage_in_what_it_reads_only_at_its_start(self):
        self.kvctl("put", "k", "v")
        self.kvctl("defrag")
        self.kvctl("put", "k", "the last entry")
        table, segment = min(self.state().glob("generation-*/*.ldb")), max(self.server.log_dir.glob("segment-*/*.log"))
        last_entry = segment.read_bytes().rindex(b"the last entry")
        places = ((table, table.stat().st_size - 8, 8), (segment, last_entry, 4096), (self.server.home / "identity", 0, 8))
        for path, offset, count in places:
            with self.subTest(path.name), path.open("r+b", buffering=0) as file:
                intact = os.pread(file.fileno(), count, offset)
                os.pwrite(file.fileno(), bytes(len(intact)), offset)
                self.wait_for_doctor(True)
                os.pwrite(file.fileno(), intact, offset)
                self.wait_for_doctor(False)


if __name__ == "__main__":
    unittest.main()
