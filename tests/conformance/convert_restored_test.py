#!/usr/bin/env python3
"""--convert-restored converts what etcd's own tool has just restored, and no other directory."""

import fcntl
import shutil
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from api import Api
from cluster import Cluster
from etcd_snapshot_test import run
from move_test import CONFIG, NO_INPUT, become, files_in, move_stopped, put, state, wait_healthy

OPTION = "--convert-restored"


class ConvertRestored(unittest.TestCase):
    def setUp(self):
        cluster = self.enterContext(Cluster("etcd", 1))
        [self.server], self.backup = cluster.servers, cluster.directory / "backup.db"
        put(self.server, b"saved", 3)
        run("etcdctl", "--endpoints", self.server.endpoint, "snapshot", "save", self.backup)

    def restore(self, *more) -> None:
        self.server.kill()
        shutil.rmtree(self.server.data_dir)
        own = [word for word in self.server.command() if word.startswith(("--name", "--data-dir", "--initial-"))]
        run("etcdctl", "snapshot", "restore", self.backup, *own, *more)

    def assert_serves(self, keys: int, *flags, kind: str = "kvd") -> None:
        self.server.flags = flags
        become(kind, self.server)
        wait_healthy(self.server)
        self.assertEqual(len(state(self.server)["keys"]), keys)

    def assert_refused(self, reason: str, *flags, code: int = CONFIG) -> None:
        before = files_in(self.server.data_dir)
        for command in (("config", "check"), ()):
            self.assertIn(reason, run("kvd", *command, *self.server.command()[1:], *flags, code=code))
        self.assertEqual(files_in(self.server.data_dir), before)

    def test_the_option_can_stay_through_restarts_a_rollback_and_another_restore(self):
        self.restore()
        before = files_in(self.server.data_dir)
        run("kvd", "config", "check", *self.server.command()[1:], OPTION)
        self.assertEqual(files_in(self.server.data_dir), before)
        self.assert_serves(3, OPTION)
        put(self.server, b"later", 1)
        self.assert_serves(4, OPTION)
        self.server.kill()
        move_stopped(self.server, "--back", "--discard-writes")
        self.assertIn("etcd has run here after kvd", run("kvd", *self.server.command()[1:], code=CONFIG))
        log = f"--wal-dir={self.server.directory / 'other disk'}"
        self.restore(log)
        self.assert_serves(3, OPTION, log, "--initial-cluster-state=existing")

    def test_the_revision_jumps_unless_etcdutl_has_increased_it(self):
        def revision(*more) -> int:
            self.restore(*more)
            self.assert_serves(3, OPTION)
            with Api(self.server.endpoint) as api:
                return api.put(b"later", b"").header.revision

        first = revision()
        self.assertGreater(first, 10**9)
        self.assertGreater(revision(), first + 1)
        if testenv.etcd_is("3.7"):
            self.assertEqual(revision("--bump-revision=100", "--mark-compacted"), 105)

    def test_nothing_is_converted_beside_the_log_of_an_earlier_member(self):
        log = f"--wal-dir={self.server.directory / 'other disk'}"
        self.restore(log)
        self.assert_serves(3, OPTION, log)
        self.server.flags = ()
        self.restore()
        self.assert_refused("belongs to no member", OPTION, log)
        self.assertIn("belongs to no member", run("kvd", "move", *self.server.command()[1:], log, code=CONFIG))

    def test_the_data_of_an_earlier_move_can_be_read_after_the_next_one(self):
        self.restore()
        self.assert_serves(3, OPTION)
        put(self.server, b"later", 1)
        self.server.kill()
        move_stopped(self.server, "--back", "--discard-writes")
        self.assertIn(".replaced-N", run("kvd", "move", *self.server.command()[1:]))
        copy = self.server.directory / "earlier"
        copy.mkdir()
        for name in ("identity", "snap", "wal"):
            [part] = self.server.data_dir.rglob(f"{name}.replaced-1")
            (shutil.copytree if part.is_dir() else shutil.copy)(part, copy / name)
        self.assertIn("later", run("kvsnap", "ls", copy))

    def test_data_that_etcd_has_served_stays_as_it_is(self):
        self.server.pause()
        self.assert_refused("is in use", OPTION)
        self.server.kill()
        self.assert_refused("was not just restored", OPTION)
        self.restore()
        self.assert_serves(3, kind="etcd")
        self.server.kill()
        self.assert_refused("was not just restored", OPTION)

    def test_a_restored_directory_stays_as_it_is_unless_all_conditions_hold(self):
        self.restore()
        self.assert_refused("contains data of etcd")
        self.assert_refused("missing.pem", OPTION, f"--trusted-ca-file={self.server.directory / 'missing.pem'}", code=NO_INPUT)
        with open(self.server.data_dir / "member/snap/db", "rb") as database:
            fcntl.flock(database, fcntl.LOCK_EX)  # as etcd does before its election
            self.assert_refused("is in use", OPTION)
        move_stopped(self.server)
        move_stopped(self.server, "--back")
        self.assert_refused("has put back", OPTION)
        self.restore(f"--initial-cluster={self.server.initial_cluster},other=http://127.0.0.1:{self.server.client_port}")
        self.assert_refused("one of several members", OPTION)


if __name__ == "__main__":
    unittest.main(verbosity=2)
