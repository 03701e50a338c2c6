#!/usr/bin/env python3
"""The backup service does what its settings say, or status, doctor and the metrics all complain.

The remote is a local folder. The volumes are mounted in the test's own mount namespace.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import time
import unittest
from contextlib import suppress
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from api import Api
from backups import CONFIG, DATA, NO_INPUT, USAGE, BackupTest, end, start
from mounts import enter_namespace, mount_volume
from waiting import wait_until

TEMPORARY = 75
NOBODY = 65534


def eventually(condition, what) -> None:
    wait_until(lambda: condition() or time.sleep(0.2), what, seconds=90)


class Service(BackupTest):
    def setUp(self):
        super().setUp()
        self.file, self.storage, self.key = (self.directory / name for name in ("settings", "storage", "key"))
        self.storage.mkdir()
        [self.server] = self.members("a")
        self.environment = {"KVSNAP_CONFIG": str(self.file), "RCLONE_CONFIG": ""}
        self.server.environment = dict(self.environment)
        self.configure()
        start([self.server])

    def configure(self, *lines: str) -> None:
        draft = self.unused_path()
        draft.write_text("\n".join((f"DATA_DIR={self.server.data_dir}", f"BACKUP_DIR={self.backups}", "UPLOAD_INTERVAL=1s", *lines)))
        draft.chmod(0o644)
        draft.replace(self.file)

    def remote_lines(self) -> tuple:
        keygen = testenv.tool("age-keygen", "age")
        subprocess.run([keygen, "-o", self.key], check=True, capture_output=True)
        return f"REMOTE={self.storage}", f"export ENCRYPT_TO={subprocess.check_output([keygen, '-y', self.key], text=True).strip()} # ours"

    def serve(self, *options) -> subprocess.Popen:
        return self.launch(testenv.binary("kvsnap"), "serve", *options)

    def put(self, key: str, value: bytes = b"v") -> None:
        with Api(self.server.endpoint) as api:
            api.put(key.encode(), value)

    def backup_of(self, days_ago: int) -> Path:
        return self.backups / time.strftime("%Y-%m-%dT000000Z.snap", time.gmtime(time.time() - days_ago * 86400))

    def series(self, name: str) -> list:
        found = re.findall(rf"^kvd_backup_{name}\{{(.*)\}} (\S+)$", self.server.http("/metrics", timeout=30)[1], re.MULTILINE)
        return [(dict(re.findall(r'(\w+)="(.*?)"', labels)), float(value)) for labels, value in found]

    def states(self) -> dict:
        return {labels["step"]: labels["state"] for labels, _ in self.series("step_state")}

    def places(self) -> dict:
        return {labels["place"]: value for labels, value in self.series("complete_timestamp_seconds")}

    def report(self) -> dict:
        return json.loads(self.run_tool("kvsnap", "status", "-w", "json", code=None))

    def wait_until_well(self, *places: str) -> None:
        now = time.time()
        eventually(lambda: {place: until > now for place, until in self.places().items()} == dict.fromkeys(("archive", *places), True) and
                   set(self.states().values()) == {"ok"} and self.report()["ok"], self.report)

    def wait_for_alarm(self, step: str, state: str, error: str = "") -> None:
        def shows_everywhere() -> bool:
            if self.states().get(step) != state:
                return False
            report = self.report()
            doctor = " ".join(self.run_tool("kvctl", "doctor", "--endpoints", self.server.endpoint, code=None).split())
            return (not report["ok"] and f"{step} {state.replace('-', ' ')}" in doctor and
                    any((one["step"], one["state"]) == (step, state) and error in one["error"] for one in report["steps"]))

        eventually(shows_everywhere, self.report)

    def test_the_report_follows_the_settings_and_a_mistake_never_turns_encryption_off(self):
        remote, key = self.remote_lines()
        self.file.write_text("")
        self.run_tool("kvsnap", "serve", code=CONFIG)
        self.configure(remote)
        self.wait_for_alarm("service", "never-started")
        service = self.serve()
        self.wait_for_alarm("upload", "failed", "ENCRYPT_TO is not set")
        self.configure(remote, key.replace("_TO", "_T0"))
        self.wait_for_alarm("settings", "failed", "line 5")
        self.run_tool("kvsnap", "upload", self.backups, "--remote", self.storage, code=CONFIG)
        self.assertEqual((self.places()["remote"], list(self.storage.iterdir())), (0, []))

        self.configure(remote, key)
        self.put("k")
        self.wait_until_well("remote")
        self.assertEqual(self.run_tool("kvsnap", "test", "--identity", self.key).count("1 keys were restored"), 2)
        self.run_tool("kvsnap", "upload", code=TEMPORARY)
        self.run_tool("kvsnap", "backup", "--to", self.directory / "other")
        self.run_tool("kvsnap", "upload", self.directory / "other", "--remote", self.storage)
        self.assertEqual({path.suffix for path in self.storage.glob("*.snap.*")}, {".age"})
        self.run_tool("kvwal", "archive", self.server.data_dir, "--to", self.backups / "log", "--follow", code=TEMPORARY)

        self.configure(f"BACKUP_DIR={self.directory}/larger")
        self.wait_until_well()
        self.assertEqual(len(list(self.server.home.glob("archiver-*[0-9]"))), 1)
        self.configure("BACKUP_DIR=none")
        eventually(lambda: not self.places() and not self.states(), self.states)
        self.assertIsNone(service.poll())

    def test_damage_on_an_encrypted_remote_is_found_without_the_key(self):
        self.configure(*self.remote_lines())
        self.run_tool("kvsnap", "backup")
        self.put("k")
        self.run_tool("kvsnap", "serve", "--once")
        self.run_tool("kvsnap", "upload", self.backups, "--remote", f":local:{self.storage}", code=CONFIG)
        for path in self.storage.rglob("*.age"):
            content = path.read_bytes()
            path.write_bytes(content[:-1] + bytes([content[-1] ^ 1]))
        self.run_tool("kvsnap", "test", code=DATA)
        self.assertRegex(self.said, r"\.kvlog\.\S+ is damaged")
        self.assertRegex(self.said, r"\.snap\.\S+ is damaged")

    def test_a_restore_without_paths_never_takes_the_older_copy(self):
        self.configure(f"REMOTE={self.storage}", "ENCRYPT_TO=none")
        self.run_tool("kvsnap", "backup")
        self.run_tool("kvsnap", "upload")
        older = shutil.copytree(self.backups, self.unused_path())
        self.configure(f"REMOTE={self.storage}", "ENCRYPT_TO=none", "KEEP_DAYS=90")
        self.put("k")
        self.assertIn("was read back", self.run_tool("kvsnap", "serve", "--once"))
        self.configure(f"REMOTE={self.storage}")
        for days in (40, 30):
            shutil.copy(next(older.glob("*.snap")), self.backup_of(days))
        self.assertEqual(self.run_tool("kvsnap", "prune"), "", "a missing line must not delete backups")
        self.server.kill()
        shutil.rmtree(self.server.data_dir)

        def restore(*source: str) -> None:
            self.run_tool("kvsnap", "restore", *source)
            self.assertEqual(self.keys_in(self.server.data_dir), {"k": "v"})
            shutil.rmtree(self.server.data_dir)

        restore()
        self.configure("REMOTE=unknown:kvd")
        self.run_tool("kvsnap", "restore", code=os.EX_UNAVAILABLE)
        restore(self.said.split()[-1])
        (unmounted := self.unused_path()).mkdir()
        self.configure(f"REMOTE={unmounted}")
        self.run_tool("kvsnap", "restore", code=NO_INPUT)
        restore(self.said.split()[-1])
        self.configure(f"REMOTE={self.storage}")
        shutil.rmtree(self.backups)
        self.run_tool("kvsnap", "restore", code=NO_INPUT)
        restore(self.said.split()[-1])
        older.rename(self.backups)
        self.run_tool("kvsnap", "restore", code=USAGE)
        self.assertIn("has writes that", self.said)

    def test_a_directory_that_is_replaced_unmounted_or_moved_is_noticed(self):
        self.put("first")
        self.serve()
        self.wait_until_well()
        disk = mount_volume(self, self.unused_path())
        mount = (testenv.tool("mount", "mount"), "--bind", disk, self.backups)
        unmount = (testenv.tool("umount", "mount"), "--lazy", self.backups)
        self.backups.rename(self.directory / "moved")
        self.wait_for_alarm("archive", "failed", "moved or deleted")
        shutil.copytree(self.directory / "moved", disk, dirs_exist_ok=True)
        (self.directory / "moved").rename(self.backups)
        hidden = os.open(self.backups, os.O_RDONLY)
        self.addCleanup(os.close, hidden)
        self.put("second")
        self.wait_until_well()
        subprocess.run(mount, check=True)
        self.addCleanup(subprocess.run, unmount, check=False, capture_output=True)
        self.put("third")
        self.wait_until_well()
        self.assertEqual(set(self.restored(disk)), {"first", "second", "third"})

        shutil.rmtree("log", dir_fd=hidden)
        subprocess.run(unmount, check=True)
        self.wait_for_alarm("archive", "failed", "is not mounted")
        self.run_tool("kvsnap", "backup", code=NO_INPUT)
        self.assertFalse((self.backups / "log").exists())

    def test_a_full_disk_is_freed_by_the_retention(self):
        self.put("large", os.urandom(200_000))
        mount_volume(self, self.backups)
        subprocess.run([testenv.tool("mount", "mount"), "-o", "remount,size=3m", self.backups], check=True)
        self.run_tool("kvsnap", "backup")
        [made] = self.backups.glob("*.snap")

        def fill() -> None:
            with suppress(OSError):
                for days in range(1, 99):
                    copy = self.backup_of(days)
                    shutil.copy(made, copy)
            copy.rename(self.backups / f"rest-{days}")

        self.configure("KEEP_DAYS=2")
        fill()
        self.assertRegex(self.run_tool("kvsnap", "backup"), "deleted\n.*saved and verified")
        fill()
        self.put("k")
        self.serve()
        eventually(lambda: self.places()["archive"] > 0, self.report)

    def test_backups_leave_the_space_that_the_member_needs(self):
        self.server.kill()
        disk = mount_volume(self, self.unused_path())
        subprocess.run([testenv.tool("mount", "mount"), "-o", "remount,size=400m", disk], check=True)
        self.server.flags = (f"--data-dir={disk}/data",)
        self.addCleanup(self.server.kill)
        start([self.server])
        backup = ("kvsnap", "backup", disk / "data", "--to", disk / "backups")
        self.configure(f"DATA_DIR={disk}/data")

        def leave_free(mebibytes: int) -> None:
            with open(disk / f"filler-{mebibytes}", "wb") as filler:
                os.posix_fallocate(filler.fileno(), 0, shutil.disk_usage(disk).free - (mebibytes << 20))

        [other] = self.members("b")
        start([other])
        self.run_tool("kvsnap", "backup", other.data_dir, "--to", disk / "backups")
        [foreign] = (disk / "backups").glob("*.snap")
        for days in (30, 20, 10):
            shutil.copy(foreign, foreign.with_name(self.backup_of(days).name))
        # The member refuses writes below about 28 MiB, and warns 40 MiB earlier.
        leave_free(48)
        self.run_tool(*backup)
        leave_free(42)
        kept = set((disk / "backups").glob("*.snap*"))
        self.run_tool(*backup, "--keep-days=1", code=os.EX_IOERR)
        self.assertIn("must stay free for the member", self.said)
        self.assertEqual(set((disk / "backups").glob("*.snap*")), kept)
        self.run_tool("kvwal", "archive", disk / "data", "--to", disk / "backups/log")

    def test_a_service_that_needs_its_member_ends_without_it(self):
        self.server.kill()
        self.run_tool("kvsnap", "serve", "--until-member-stops")
        self.assertIn("its member is not running", self.said)

    def test_a_test_that_fails_or_hangs_and_a_stopped_service_are_alarms(self):
        rclone, trouble = self.directory / "rclone", self.directory / "trouble"
        rclone.write_text(f'#!/bin/sh\ncase "$*" in *" copy "*) . {trouble} ;; esac\nexec {testenv.tool("rclone", "rclone")} "$@"\n')
        rclone.chmod(0o700)
        lines = (*self.remote_lines(), f"PATH='{self.directory}:{os.environ['PATH']}'")
        self.configure(*lines)
        trouble.write_text("echo InvalidObjectState >&2; exit 1")
        service = self.serve()
        self.wait_for_alarm("test", "failed", "InvalidObjectState")
        trouble.write_text("exec sleep 600")
        self.configure(*lines, f"STEP_TIMEOUT={2 * testenv.time_scale():.0f}s")
        eventually(lambda: self.states().get("test") == "hung", self.report)
        eventually(lambda: "hangs; the service starts again" in service.log.read_text(), service.log.read_text)
        end(service)
        self.configure(*lines, "MAX_LOSS=2s")
        self.wait_for_alarm("service", "stopped")

    def test_root_leaves_only_files_of_the_user_of_the_member(self):
        try:
            for path in (self.directory, self.storage, self.server.directory, self.server.data_dir, self.server.data_dir / "member"):
                os.chown(path, NOBODY, NOBODY)
        except OSError:
            self.skipTest("needs root")
        self.configure(*self.remote_lines())
        self.run_tool("kvsnap", "backup")
        self.run_tool("kvwal", "archive", self.server.data_dir, "--to", self.backups / "log")
        self.run_tool("kvsnap", "upload")
        self.assertEqual({path.stat().st_uid for path in (self.backups, *self.backups.rglob("*"), *self.storage.rglob("*"))}, {NOBODY})
        (self.directory / "own").mkdir()
        self.run_tool("kvsnap", "backup", "--to", self.directory / "own")
        self.assertEqual({path.stat().st_uid for path in (self.directory / "own").iterdir()}, {0})


if __name__ == "__main__":
    enter_namespace()
    unittest.main(verbosity=1)
