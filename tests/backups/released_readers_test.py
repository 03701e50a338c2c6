#!/usr/bin/env python3
"""The kvsnap of the last release (KVD_RELEASE_DIR) restores everything or fails, through an upgrade, a rollback and a confirmation."""

import contextlib
import os
import sys
import unittest
from pathlib import Path
from unittest import mock

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from backups import BackupTest
from waiting import wait_until


def released():
    current = testenv.binary
    return mock.patch("testenv.binary", lambda name: current(name) if name == "kvctl" else f"{os.environ['KVD_RELEASE_DIR']}/{name}")


class ReleasedReaders(BackupTest):
    def upgrade_and_roll_back(self, has_archive):
        server, key, written = self.members("a")[0], self.directory / "key.txt", set()
        remote, public_key = f"rclone:{self.directory}/remote", self.make_key(key)
        self.environment = {"RCLONE_CONFIG": "", "TMPDIR": str(self.directory)}
        for phase in ("before", "upgraded", "rolled-back", "upgraded-again", "confirmed", "saved"):
            is_old = phase in ("before", "rolled-back")
            with released() if is_old else contextlib.nullcontext():
                server.start().wait_healthy(60)
                if phase == "confirmed":
                    wait_until(lambda: self.run_tool("kvctl", "upgrade", "confirm", "--endpoints", server.endpoint, code=None),
                               "the confirmation")
                value = '{"apiVersion":"' + "x" * 5000  # gets the newest encoding that the cluster allows
                self.run_tool("kvctl", "put", f"large-{len(written)}", value, "--endpoints", server.endpoint)
                written.add(f"large-{len(written)}")
                if has_archive:
                    self.archive_keys(server, phase)
                    written.add(phase)
                if not has_archive or phase in ("before", "saved"):
                    self.run_tool("kvsnap", "backup", server.data_dir, "--to", self.backups)
                self.run_tool("kvsnap", "upload", self.backups, "--remote", remote, "--encrypt-to", public_key, "--keep-days=14")
                server.terminate()
            self.assertEqual(set(self.restored(remote, "--identity", key)), written, phase)
            self.run_tool("kvsnap", "test", remote, "--identity", key, "--max-loss=1h")
            sources = [(self.backups,), (remote,), *[(remote, "--history", self.status()["cluster"])] * has_archive]
            for source in sources:
                target = self.unused_path()
                with released():
                    self.run_tool("kvsnap", "restore", *source, "--identity", key, "--data-dir", target, code=0 if is_old else None)
                print(phase, *source, "restores" if target.exists() else self.said.splitlines()[-1])
                if target.exists():
                    self.assertEqual(set(self.keys_in(target)), written, f"{phase} {source}")

    def test_with_an_archive(self):
        self.upgrade_and_roll_back(has_archive=True)

    def test_with_backups_alone(self):
        self.upgrade_and_roll_back(has_archive=False)


if __name__ == "__main__":
    unittest.main(verbosity=1)
