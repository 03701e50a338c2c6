#!/usr/bin/env python3
"""The report, the test and the restore agree about a destination, and what one of them learns counts for all."""

import json
import os
import re
import shutil
import signal
import sys
import time
import unittest
from datetime import datetime
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from backups import DATA, LIMIT, NO, NO_INPUT, USAGE, BackupTest, end, start
from live_files import files_now
from waiting import wait_until

TEMPORARY = 75


def eventually(condition, what):
    wait_until(lambda: condition() or time.sleep(0.2), what, seconds=90)


def rot(path):
    """Changes a byte, but neither the size nor the time of the file."""
    before = path.stat()
    with open(path, "r+b") as file:
        file.seek(-40, os.SEEK_END)
        flipped = bytes([file.read(1)[0] ^ 1])
        file.seek(-40, os.SEEK_END)
        file.write(flipped)
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


class Judge(BackupTest):
    def setUp(self):
        super().setUp()
        self.storage, self.file = self.directory / "storage", self.directory / "settings"
        self.remote = f"rclone:{self.storage}"
        self.storage.mkdir()
        [self.server] = self.members("a")
        self.file.write_text(f"DATA_DIR={self.server.data_dir}\nBACKUP_DIR={self.backups}\nREMOTE={self.storage}\nENCRYPT_TO=none\n"
                             "UPLOAD_INTERVAL=500ms\n")
        self.environment = {"KVSNAP_CONFIG": str(self.file), "RCLONE_CONFIG": "", "TMPDIR": str(self.directory)}
        self.server.environment = dict(self.environment)
        start([self.server])
        self.put(self.server, "production")

    def put(self, server, owner):
        self.run_tool("kvctl", "put", "owner", owner, "--endpoints", server.endpoint, "--timeout=60s")

    def local_backups(self):
        return [*self.backups.glob("*.snap"), *self.backups.glob("log/*.snap")]

    def report(self):
        return json.loads(self.run_tool("kvsnap", "status", "-w", "json", code=None))

    def step(self, name):
        [found] = (one for one in self.report()["steps"] if one["step"] == name)
        return found

    def state_in_metrics(self, step):
        found = re.search(rf'^kvd_backup_step_state{{(?=.*step="{step}").*state="(.*?)"', self.server.http("/metrics", timeout=30)[1],
                          re.MULTILINE)
        return found and found[1]

    def remote_until(self):
        [until] = (one["complete_until"] for one in self.report()["destinations"] if one["place"] == "remote")
        return until

    def wait_until_well(self):
        now = time.time()

        def is_well():
            until = self.remote_until()
            return until and datetime.fromisoformat(until).timestamp() > now and {one["state"] for one in self.report()["steps"]} == {"ok"}

        eventually(is_well, self.report)

    def serve(self):
        service = self.launch(testenv.binary("kvsnap"), "serve")
        self.wait_until_well()
        return service

    def restored_elsewhere(self, *options, **expected):
        """Restores the remote on a machine that has no settings."""
        own, self.environment = self.environment, self.environment | {"KVSNAP_CONFIG": str(self.directory / "absent")}
        try:
            return self.restored(self.remote, *options, **expected)
        finally:
            self.environment = own

    def restore_member(self, server, source):
        self.run_tool("kvsnap", "restore", source, "--data-dir", server.data_dir, "--name", server.name,
                      "--initial-cluster", server.initial_cluster)
        start([server])

    def test_a_rehearsal_does_not_replace_an_idle_cluster(self):
        end(self.serve())
        cluster, other = self.report()["cluster"], self.directory / "other"
        [spare] = self.members("b")
        self.restore_member(spare, self.remote)
        self.put(spare, "rehearsal")
        self.run_tool("kvsnap", "backup", spare.data_dir, "--to", other)
        self.run_tool("kvsnap", "upload", other, "--remote", self.storage)
        during = json.loads(self.run_tool("kvsnap", "status", other, "-w", "json"))["periods"][0]["until"]
        for options in ((), ("--at", during)):
            self.restored_elsewhere(*options, code=USAGE)
            self.assertIn("--history", self.said)
        # The service tells the remote that its cluster has lived through the rehearsal.
        self.serve()
        eventually(lambda: self.restored_elsewhere("--history", cluster, "--at", during, code=None), lambda: self.said)
        self.assertEqual(self.restored_elsewhere("--history", cluster, "--at", during), {"owner": "production"})
        self.restored_elsewhere(code=USAGE)
        self.run_tool("kvsnap", "test", "--max-loss=1h")
        self.assertIn("a restore needs --history", self.said)

    def test_another_cluster_in_the_directory_is_not_uploaded(self):
        """Not even one that looks like a predecessor, because it has been quiet since this one was restored."""
        [stranger] = self.members("b")
        start([stranger])
        self.put(stranger, "stranger")
        self.run_tool("kvsnap", "backup", stranger.data_dir, "--to", self.backups)
        self.run_tool("kvsnap", "convert", self.server.data_dir, self.directory / "own.snap")
        self.server.kill()
        shutil.rmtree(self.server.data_dir)
        self.restore_member(self.server, self.directory / "own.snap")
        self.run_tool("kvsnap", "backup")
        self.run_tool("kvsnap", "upload")
        self.run_tool("kvsnap", "serve", "--once")
        self.assertEqual({period["cluster"] for period in self.status(self.remote)["periods"]}, {self.report()["cluster"]})

    def test_the_last_writes_before_a_restore_are_uploaded_afterwards(self):
        self.run_tool("kvsnap", "serve", "--once")
        earlier = self.report()["cluster"]
        self.put(self.server, "last")
        self.run_tool("kvsnap", "backup")
        self.server.kill()
        shutil.rmtree(self.server.data_dir)
        self.restore_member(self.server, self.backups)
        self.run_tool("kvsnap", "backup")
        self.run_tool("kvsnap", "upload")
        self.assertEqual(self.restored_elsewhere("--history", earlier), {"owner": "last"})

    def test_a_service_that_is_stopped_uploads_the_last_writes(self):
        self.run_tool("kvsnap", "serve", "--once")
        self.file.write_text(self.file.read_text() + "UPLOAD_INTERVAL=1h\nMAX_LOSS=2h\n")
        began = time.time()
        service = self.launch(testenv.binary("kvsnap"), "serve")

        def has_uploaded():
            last = {one["step"]: one["last_success"] for one in self.report()["steps"]}
            return all(last.get(step) and datetime.fromisoformat(last[step]).timestamp() > began for step in ("archive", "upload"))

        eventually(has_uploaded, service.log.read_text)
        self.put(self.server, "last")
        service.terminate()
        self.assertEqual(service.wait(120), -signal.SIGTERM)
        self.assertEqual(self.restored_elsewhere(), {"owner": "last"}, service.log.read_text())

    def test_a_remote_that_has_lost_its_newest_piece_fails_the_test(self):
        self.run_tool("kvsnap", "backup")
        self.archive_keys(self.server, "later")
        self.run_tool("kvsnap", "upload")
        max(self.storage.glob("log/*.kvlog.*"), key=lambda one: int(one.name.split("-")[2])).unlink()
        self.run_tool("kvsnap", "test", "--max-loss=1h", code=DATA)
        self.assertIn("can only be restored up to entry", self.said)
        self.run_tool("kvsnap", "upload")
        self.run_tool("kvsnap", "test", "--max-loss=1h")

    def test_a_remote_without_a_backup_is_not_taken_for_a_typo_or_a_later_release(self):
        self.run_tool("kvsnap", "backup")
        self.archive_keys(self.server, "later")
        self.run_tool("kvsnap", "upload")
        for backup in filter(Path.is_file, self.storage.iterdir()):
            backup.unlink()
        for source in (self.remote, self.storage):
            self.restored(source, code=NO_INPUT)
            self.assertIn("no backup", self.said)
            self.assertNotRegex(self.said, "spelling|does not understand")

    def test_the_report_promises_what_a_restore_accepts(self):
        self.serve()
        self.wait_until_well()
        until = self.remote_until()
        self.assertEqual(self.restored(self.remote, "--at", until), {"owner": "production"})
        self.restored_elsewhere("--at", until, code=LIMIT)
        self.assertIn("if the cluster was idle", self.said)

        for file in (*self.backups.glob("log/*.kvlog"), *self.backups.glob("log/*.snap")):
            shutil.copy(file, self.storage / "log")
        self.put(self.server, "later")
        self.wait_until_well()
        self.assertEqual(self.restored_elsewhere(), {"owner": "later"})
        self.assertEqual(self.restored(self.storage), {"owner": "later"})
        unknown = self.storage / "2099-01-01T000000Z-v2"
        unknown.write_text("a later format")
        self.restored_elsewhere(code=DATA)
        eventually(lambda: self.remote_until() is None and self.state_in_metrics("upload") == "failed", self.report)
        self.run_tool("kvsnap", "status", self.remote, code=DATA)
        unknown.rename(self.backups / "2099-01-01T000000Z.snap")
        eventually(lambda: self.state_in_metrics("upload") == "ok" and self.state_in_metrics("test") == "failed", self.report)
        self.run_tool("kvsnap", "status", code=DATA)

    def test_damage_that_a_command_finds_is_repaired_or_reported(self):
        service = self.serve()
        [first] = self.storage.glob("*.snap.*")
        rot(first)
        (self.directory / "link").symlink_to(self.storage)  # another spelling than that of the settings
        self.restored(self.directory / "link", code=DATA)
        eventually(lambda: not first.exists(), self.report)
        self.assertEqual(self.restored_elsewhere(), {"owner": "production"})

        [older] = self.storage.glob("*.snap.*")
        self.put(self.server, "later")
        self.run_tool("kvsnap", "backup")
        eventually(lambda: len(list(self.storage.glob("*.snap.*"))) == 2, self.report)
        rot(older)
        self.run_tool("kvsnap", "test", code=DATA)
        self.assertIn(f"{older.name} is damaged", self.said)
        eventually(lambda: not older.exists(), self.report)
        self.assertEqual(self.restored_elsewhere("--rev=2"), {"owner": "production"})

        [newest] = self.backups.glob("*.snap")
        rot(newest)
        self.run_tool("kvsnap", "status", code=DATA)
        eventually(lambda: len(self.local_backups()) == 3, "a new backup")
        newest.unlink()
        self.wait_until_well()

        [oldest, *_], [base, *_] = sorted(self.storage.glob("*.snap.*")), sorted(self.backups.glob("log/*.snap"))
        base.unlink()
        rot(oldest)
        self.run_tool("kvsnap", "test", code=DATA)
        eventually(lambda: self.state_in_metrics("upload") == "failed", self.report)
        self.run_tool("kvsnap", "status", code=NO)
        self.assertIn("cannot replace it", self.said)
        # The upload keeps the alarm, so the test of the service need not fail again and again.
        end(service)
        tested = self.step("test")["last_success"]
        self.file.write_text(self.file.read_text() + "TEST_INTERVAL=1s\n")
        self.launch(testenv.binary("kvsnap"), "serve")
        eventually(lambda: self.step("test")["last_success"] != tested and self.step("upload")["state"] == "failed", self.report)
        self.run_tool("kvsnap", "test", code=DATA)

    def test_writes_after_damage_to_the_open_segment_can_be_restored(self):
        self.serve()
        self.put(self.server, "hidden")
        self.wait_until_well()
        with open(max(self.backups.glob("log/*.kvlog")), "r+b") as segment:
            segment.seek(44)  # the head of the first run, without which no later one is found
            segment.write(b"junk")
        eventually(lambda: len(self.local_backups()) > 1, self.report)
        self.put(self.server, "later")
        eventually(lambda: self.restored_elsewhere(code=None) == {"owner": "later"}, lambda: self.said)
        self.assertEqual(self.restored(self.backups), {"owner": "later"})
        for command in ("info", "hash"):
            self.run_tool("kvsnap", command, self.backups, code=os.EX_NOINPUT)
            self.assertIn("kvsnap status", self.said)

    def test_the_service_finds_silent_damage_in_its_archive(self):
        self.serve()
        self.put(self.server, "later")
        self.wait_until_well()
        before = len(self.local_backups())
        rot(max(self.backups.glob("log/*.kvlog")))
        wait_until(lambda: len(self.local_backups()) > before or time.sleep(0.2), "a new backup", seconds=300)
        self.assertEqual(self.restored(self.backups), {"owner": "later"})

    def add_old_backups(self):
        """The first one has expired after 14 days."""
        content = max(self.local_backups()).read_bytes()
        copies = [self.backups / time.strftime("%Y-%m-%dT%H%M%SZ.snap", time.gmtime(time.time() - days * 86400)) for days in (40, 20, 1)]
        for copy in copies:
            copy.write_bytes(content)
        return copies

    def choose_once(self, days):
        """Makes a backup with this retention, and puts the settings back."""
        settings = self.file.read_text()
        self.file.write_text(f"{settings}KEEP_DAYS={days}\n")
        self.run_tool("kvsnap", "backup")
        self.file.write_text(settings)

    def test_the_trial_of_setup_leaves_the_default_retention(self):
        self.choose_once(7)
        self.run_tool("kvsnap", "setup")
        self.assertEqual(list(self.storage.glob(".keep-*")), [])
        copies = self.add_old_backups()
        self.run_tool("kvsnap", "prune")
        self.assertEqual([copy.exists() for copy in copies], [False, True, True])

    def test_the_retention_of_a_trial_ends_with_it_even_if_setup_is_killed(self):
        self.choose_once(7)
        copies = self.add_old_backups()
        for line, keeps_oldest in (("KEEP_DAYS=4294967295\n", True), ("", False)):
            self.file.write_text(f"DATA_DIR={self.server.data_dir}\nBACKUP_DIR={self.backups}\n{line}")
            self.run_tool("kvsnap", "serve", "--once")
            self.assertEqual([copy.exists() for copy in copies], [keeps_oldest, True, True])

    def test_the_retention_that_an_old_setup_has_left_is_not_recorded_on_the_remote(self):
        self.run_tool("kvsnap", "setup")
        [record] = files_now(self.server.data_dir, "**/archiver-service")
        self.assertIn('" 14\n', record.read_text())
        record.write_text(record.read_text().replace('" 14\n', '" 36500\n'))
        self.run_tool("kvsnap", "upload")
        self.assertEqual(list(self.storage.glob(".keep-*")), [])

    def test_the_default_retention_spares_the_earlier_backups_on_the_remote(self):
        self.run_tool("kvsnap", "backup")
        self.run_tool("kvsnap", "upload")
        [stored] = self.storage.glob("*.snap.*")
        cluster, index, revision, branch, key, rest = stored.name.partition("Z-")[2].split("-")
        for days in (60, 40, 1):
            then = int(time.time()) - days * 86400
            fields = (time.strftime("%Y-%m-%dT%H%M%SZ", time.gmtime(then)), cluster, index, revision, branch, key, f"{then}000")
            shutil.copy(stored, self.storage / f"{'-'.join(fields)}.{rest.partition('.')[2]}")
        earlier = set(self.storage.glob("*.snap.*"))
        for marker in self.storage.glob(".keep-*"):
            marker.unlink()
        for command in (("setup",), ("upload",), ("serve", "--once")):
            self.run_tool("kvsnap", *command)
            self.assertLessEqual(earlier, set(self.storage.glob("*.snap.*")), command)
        self.run_tool("kvsnap", "upload", "--keep-days=14")
        self.assertFalse(min(earlier).exists())

    def test_the_default_retention_spares_the_earlier_backups_in_the_directory(self):
        self.run_tool("kvsnap", "backup", self.server.data_dir, "--to", self.backups)
        copies = self.add_old_backups()
        self.file.write_text(f"DATA_DIR={self.server.data_dir}\nBACKUP_DIR={self.backups}\nKEEP_DAYS=14\n")
        for command in (("setup",), ("serve", "--once"), ("serve", "--once"), ("backup",), ("prune",)):
            printed = self.run_tool("kvsnap", *command)
            self.assertTrue(copies[0].exists(), command)
        self.run_tool(*printed.partition("run: ")[2].split())
        self.assertEqual([copy.exists() for copy in copies], [False, True, True])

    def test_a_longer_retention_outlasts_the_settings_until_a_shorter_one_is_chosen(self):
        def configure(line):
            self.file.write_text(f"DATA_DIR={self.server.data_dir}\nBACKUP_DIR={self.backups}\n{line}\n")

        configure("KEEP_DAYS=90")
        self.run_tool("kvsnap", "serve", "--once")
        copies = self.add_old_backups()
        configure("KEEP_DAYS=14")
        self.run_tool("kvsnap", "setup", code=USAGE)
        self.assertRegex(self.said, "kept for 90 days.* --keep-days")
        configure("")
        (self.server.home / "archiver-service").unlink()
        self.run_tool("kvsnap", "serve", "--once")
        self.assertTrue(copies[0].exists())
        self.run_tool("kvsnap", "setup", "--keep-days=14")
        self.run_tool("kvsnap", "serve", "--once")
        self.assertFalse(copies[0].exists())

    def test_the_backups_of_another_cluster_are_only_pruned_by_its_id(self):
        [stranger] = self.members("b")
        start([stranger])
        self.run_tool("kvsnap", "backup", stranger.data_dir, "--to", self.backups)
        cluster, copies = self.status()["cluster"], self.add_old_backups()
        self.choose_once(1)
        self.run_tool("kvsnap", "prune", "--keep-days=1")
        self.run_tool("kvsnap", "prune", self.backups, "--keep-days=14", code=USAGE)
        self.assertRegex(self.said, f"cluster {cluster}.* --history ID")
        self.assertTrue(all(copy.exists() for copy in copies))
        self.run_tool("kvsnap", "prune", self.backups, "--keep-days=14", "--history", cluster)
        self.assertEqual([copy.exists() for copy in copies], [False, True, True])

    def test_a_directory_is_pruned_as_a_whole_after_a_restore(self):
        self.run_tool("kvsnap", "backup")
        copies = self.add_old_backups()
        self.server.kill()
        shutil.rmtree(self.server.data_dir)
        self.restore_member(self.server, self.backups)
        self.run_tool("kvsnap", "backup")
        self.run_tool("kvsnap", "prune", self.backups, "--keep-days=14")
        self.assertEqual([copy.exists() for copy in copies], [False, True, True])

    def test_a_failed_setup_keeps_the_backups_of_others_in_a_directory_that_it_has_created(self):
        self.run_tool("kvsnap", "backup")
        [backup], shared = self.backups.glob("*.snap"), self.directory / "shared"
        self.wrap("rclone", f"ln {backup} {shared}/ 2>/dev/null")  # as another member would during the trial
        self.run_tool("kvsnap", "setup", "--to", shared, "--remote=nowhere:bucket", "--keep-days=14", code=None)
        self.assertIn("is unchanged", self.said)
        self.assertTrue((shared / backup.name).exists())
        self.run_tool("kvsnap", "setup", "--to", shared)

    def test_setup_without_systemd_tells_the_truth_about_the_service(self):
        self.run_tool("kvsnap", "setup")
        self.assertIn("service: stopped", self.run_tool("kvsnap", "status", code=NO))
        self.serve()
        self.run_tool("kvsnap", "setup", "--keep-days=3", code=TEMPORARY)
        self.assertIn("stop that kvsnap serve", self.said)


if __name__ == "__main__":
    unittest.main(verbosity=1)
