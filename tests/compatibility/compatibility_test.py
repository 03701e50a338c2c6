#!/usr/bin/env python3
"""All that a released build has stored opens whole."""

import json
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

from content import content, run
from ports import free_port
from server import Server
from waiting import wait_until

RELEASES = Path(__file__).resolve().parent / "releases"


class Of290e736(unittest.TestCase):
    commit = "290e736"
    command_version = 3

    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        subprocess.run(["tar", "-xf", RELEASES / f"{self.commit}.tar.xz", "-C", self.directory], check=True)
        self.expected = json.loads((self.directory / "content.json").read_text())
        self.server = Server("kvd", "n1", self.directory, free_port(), free_port())
        self.addCleanup(self.server.kill)

    def do(self, line):
        done = run(line, self.server)
        self.assertEqual(done.returncode, 0, f"{line}: {done.stderr}")
        return done.stdout

    def assert_serves_everything(self):
        """Also after the upgrade has been confirmed, and from the folder `member` alone after a crash."""
        self.server.start().wait_healthy()
        self.assertEqual(content(self.server), self.expected)
        segments = self.server.data_dir / "member/wal/SEGMENTS"
        run("kvctl downgrade cancel", self.server)  # refused if there is nothing to confirm
        wait_until(lambda: self.do("kvctl del absent") and segments.exists(), "the log has segments")
        self.do("kvctl put new 1")
        wait_until((self.server.data_dir / "member/snap/db/identity").exists, "the data is in the folder member")
        self.server.kill()
        old = self.server.data_dir.rename(self.directory / "old")
        self.server.data_dir.mkdir()
        (old / "member").rename(self.server.data_dir / "member")
        self.server.start().wait_healthy()
        self.assertEqual(content(self.server)["history"][:-1], self.expected["history"])
        self.do("kvctl auth enable")
        self.assertEqual(self.do("kvctl --user alice:secret get a"), "a\n3\n")

    def assert_opens(self, name):
        self.do(f"kvwal verify {name}")
        self.do(f"kvsnap verify {name}")
        self.assertEqual(self.do(f"kvsnap dump {name} -w jsonl"), self.do("kvsnap dump backup.kvd -w jsonl"))
        (self.directory / name).rename(self.server.data_dir)
        self.assert_serves_everything()

    def assert_restores(self, source):
        self.do(f"kvsnap restore {source} --bump-revision 0 --data-dir data --name n1"
                f" --initial-cluster n1=http://127.0.0.1:{self.server.peer_port}")
        self.assert_serves_everything()

    def test_the_directory_of_a_stopped_member(self):
        self.assert_opens("stopped")

    def test_the_directory_of_a_killed_member(self):
        self.assert_opens("killed")

    def test_the_commands_keep_their_version_until_the_upgrade_is_confirmed(self):
        (self.directory / "stopped").rename(self.server.data_dir)
        for _ in range(2):
            self.server.start().wait_healthy()
            self.do("kvctl put new 1")
            self.assertEqual(self.server.metric("kvd_command_version"), self.command_version)
            self.server.terminate()

    def test_a_backup(self):
        self.assert_restores("backup.kvd")

    def test_an_export(self):
        self.server.start().wait_healthy()
        self.do("kvctl import export")
        self.assertEqual(self.do("kvctl export"), (self.directory / "export").read_text())


class Of588fb1c(Of290e736):
    commit = "588fb1c"
    command_version = 5

    def test_an_emptied_log_is_not_taken_for_a_new_one(self):
        for path in self.directory.glob("stopped/wal/*.log"):
            path.write_bytes(b"")
        self.assertIn("ends with change 0", run("kvwal verify stopped", self.server).stderr)

    def test_a_backup_in_the_format_of_etcd(self):
        self.assert_restores("backup.etcd")

    def test_an_archive(self):
        self.assert_restores("base --archive archive")


class OfFead8ac(Of588fb1c):
    commit = "fead8ac"
    command_version = 6

    def test_an_emptied_log_is_not_taken_for_a_new_one(self):
        for path in self.directory.glob("stopped/**/wal/segment-*/*.log"):
            path.write_bytes(b"")
        self.assertEqual(run("kvwal verify stopped", self.server).returncode, 65)


class Of4c9a7d4(OfFead8ac):
    commit = "4c9a7d4"
    command_version = 7


class Of019a5f7(Of4c9a7d4):
    commit = "019a5f7"
    command_version = 8


class Of2d813b5(Of019a5f7):
    commit = "2d813b5"


class OfC385ed5(Of2d813b5):
    commit = "c385ed5"


class Of215d890(OfC385ed5):
    commit = "215d890"


class OfBaa06ca(Of215d890):
    commit = "baa06ca"


if __name__ == "__main__":
    unittest.main()
