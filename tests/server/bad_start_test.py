#!/usr/bin/env python3
"""Starts that must fail: kvd names the cause, exits with the documented code, and changes nothing."""

import hashlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv  # noqa: E402
from api import Api  # noqa: E402
from cluster import Cluster  # noqa: E402
from ports import free_port  # noqa: E402
from salvage import salvage_and_restore  # noqa: E402
from server import Server  # noqa: E402
from waiting import wait_until  # noqa: E402

USAGE, DATA, NO_INPUT, UNAVAILABLE, OS, IO, NO_PERMISSION, CONFIG = 64, 65, 66, 69, 71, 74, 77, 78


def fingerprint(directory: Path) -> str:
    """Returns a hash of all files in a directory, except LevelDB's own LOG files."""
    digest = hashlib.sha256()
    for path in sorted(directory.rglob("*")):
        if path.is_file() and not path.name.startswith("LOG"):
            digest.update(str(path.relative_to(directory)).encode() + b"\0" + path.read_bytes())
    return digest.hexdigest()


class WrongOptions(unittest.TestCase):
    def setUp(self):
        self.directory = Path(tempfile.mkdtemp(prefix="kvd-options-"))
        self.addCleanup(shutil.rmtree, self.directory, ignore_errors=True)

    def start(self, *options, environment=None):
        return subprocess.run(
            [testenv.binary("kvd"), *options], capture_output=True, text=True, cwd=self.directory,
            env=testenv.environment(**(environment or {})), timeout=30 * testenv.time_scale(), check=False,
        )

    def refused(self, code, *options, names, environment=None):
        done = self.start(*options, environment=environment)
        self.assertEqual(done.returncode, code, done.stderr)
        self.assertEqual(done.stdout, "")
        for name in names:
            self.assertIn(name, done.stderr)
        self.assertEqual(list(self.directory.iterdir()), [], "it has left files behind")

    def test_unknown_option(self):
        self.refused(USAGE, "--no-such-option=1", names=["--no-such-option"])

    def test_too_few_open_files(self):
        command = ["prlimit", "--nofile=500", testenv.binary("kvd"), "--data-dir", str(self.directory / "data")]
        done = subprocess.run(command, capture_output=True, text=True, env=testenv.environment(), check=False,
                              timeout=30 * testenv.time_scale())
        self.assertEqual(done.returncode, OS, done.stderr)
        self.assertIn("may open only 500 files, but kvd needs at least 512", done.stderr)

    def test_unknown_argument(self):
        self.refused(USAGE, "start", names=["start"])

    def test_option_without_its_value(self):
        self.refused(USAGE, "--name", names=["--name"])

    def test_invalid_values(self):
        for option, value in (("--heartbeat-interval", "soon"), ("--heartbeat-interval", "0"),
                              ("--election-timeout", "99"), ("--election-timeout", "60000"),
                              ("--max-request-bytes", "-1"), ("--max-txn-ops", "many"), ("--log-level", "loud"),
                              ("--log-format", "xml"), ("--grpc-keepalive-interval", "2 fortnights"),
                              ("--pre-vote", "maybe"), ("--listen-client-urls", "ftp://127.0.0.1:1"),
                              ("--listen-peer-urls", "http://127.0.0.1"), ("--listen-peer-urls", "http://127.0.0.1:99999"),
                              ("--initial-cluster", "other=http://127.0.0.1:2380"),
                              ("--initial-cluster-state", "old")):
            with self.subTest(option=option, value=value):
                self.refused(CONFIG, f"{option}={value}", names=[option, value])

    def test_errors_name_the_environment_variable(self):
        self.refused(CONFIG, names=["KVD_HEARTBEAT_INTERVAL", "abc"], environment={"KVD_HEARTBEAT_INTERVAL": "abc"})
        self.refused(CONFIG, names=["ETCD_ELECTION_TIMEOUT", "xyz"], environment={"ETCD_ELECTION_TIMEOUT": "xyz"})

    def test_fsync_cannot_be_disabled(self):
        self.refused(CONFIG, "--unsafe-no-fsync", names=["--unsafe-no-fsync"])

    def test_config_file_that_is_missing(self):
        self.refused(NO_INPUT, "--config-file=/no/such/file", names=["/no/such/file"])
        self.refused(NO_INPUT, "--config-file=/tmp", names=["/tmp"])

    def test_the_unit_tries_again_while_a_certificate_is_missing(self):
        self.refused(NO_INPUT, "--cert-file=late.crt", "--key-file=late.key", f"--listen-client-urls=https://127.0.0.1:{free_port()}",
                     "--advertise-client-urls=https://127.0.0.1:2379", names=["late."])
        unit = (testenv.ROOT / "tools/systemd/kvd.service").read_text()
        final = re.search(r"(?m)^RestartPreventExitStatus=(.*)", unit)[1].split()
        self.assertEqual([str(code) in final for code in (NO_INPUT, NO_PERMISSION, CONFIG, DATA)], [False, False, True, True])

    def test_config_file_that_is_too_large(self):
        self.refused(CONFIG, "--config-file=/dev/zero", names=["/dev/zero", "1 MiB"])

    def test_config_file_with_a_bad_line(self):
        with tempfile.NamedTemporaryFile("w", suffix=".conf") as file:
            file.write("name = n1\n# a comment\nheartbeet-interval = 100\n")
            file.flush()
            self.refused(CONFIG, f"--config-file={file.name}", names=[file.name, "3", "heartbeet-interval"])


class WrongDirectories(unittest.TestCase):
    """Data directories that belong to another member, are damaged or in use, or cannot be written."""

    def setUp(self):
        self.cluster = Cluster("kvd", 1)
        self.addCleanup(self.cluster.__exit__, None, None, None)
        self.server = self.cluster.servers[0]
        self.server.start().wait_healthy()
        with Api(self.server.endpoint) as api:
            for number in range(100):
                api.put(b"key/%d" % number, b"value %d" % number, timeout=30)

    def other(self, **changed) -> Server:
        """Returns another server. `changed` replaces its default settings."""
        known = {"kind": "kvd", "name": "other", "directory": self.cluster.directory / "other",
                 "client_port": free_port(), "peer_port": free_port()}
        server = Server(**(known | changed))
        self.addCleanup(server.kill)
        return server

    def assert_keys_exist(self):
        with Api(self.server.endpoint) as api:
            found = api.range(b"key/", range_end=b"key0", timeout=30)
        self.assertEqual(found.count, 100)

    def assert_exits_with(self, server: Server, *codes: int, names=()):
        code = server.start().wait_exit(20)
        self.assertIn(code, codes, server.log_tail())
        for name in names:
            self.assertIn(name, server.log(), "the log does not name it")

    def test_directory_of_another_member(self):
        self.assertIn(self.server.terminate(), (0, -15))
        before = fingerprint(self.server.data_dir)
        thief = self.other(flags=(f"--data-dir={self.server.data_dir}",))
        self.assert_exits_with(thief, CONFIG, DATA, names=[str(self.server.data_dir)])
        self.assertEqual(fingerprint(self.server.data_dir), before)
        (self.server.home / "last-start").unlink()  # older versions did not write this file
        self.assert_exits_with(thief, CONFIG, DATA, names=[str(self.server.data_dir)])
        (self.server.home / "last-start.new").mkdir()  # so that the file cannot be written
        self.server.start().wait_healthy()
        self.server.wait_for_log("event=last-start-write-failed")
        self.assert_keys_exist()

    def test_directory_that_is_in_use(self):
        twin = self.other(name="n1", initial_cluster=self.server.initial_cluster,
                          flags=(f"--data-dir={self.server.data_dir}",))
        twin.directory.mkdir()
        # The same member and directory, with other ports to listen on. Only the lock shows that the directory is in use.
        twin.initial_cluster = f"n1=http://127.0.0.1:{self.server.peer_port}"
        twin.flags += (f"--initial-advertise-peer-urls=http://127.0.0.1:{self.server.peer_port}",)
        code = twin.start().wait_exit(20)
        self.assertNotEqual(code, 0)
        self.assertTrue(self.server.is_running())
        self.assert_keys_exist()

    def test_identity_of_a_future_version(self):
        self.server.terminate()
        identity = self.server.home / "identity"
        kept = identity.read_bytes()
        identity.write_bytes(b"format = 999\n" + kept)
        self.assert_exits_with(self.server, CONFIG, DATA, names=["identity"])
        identity.write_bytes(kept)
        self.server.start().wait_healthy()
        self.assert_keys_exist()

    def test_log_damaged_in_the_middle(self):
        self.server.terminate()
        logs = sorted(self.server.log_dir.rglob("*.log")) + sorted(
            self.server.log_dir.rglob("*.ldb"))
        victim = next(path for path in logs if b"value 42" in path.read_bytes())
        data = bytearray(victim.read_bytes())
        at = data.index(b"value 42")
        data[at] ^= 0x01
        victim.write_bytes(data)
        self.assert_exits_with(self.server, DATA)
        data[at] ^= 0x01
        victim.write_bytes(data)

    def test_empty_files_that_never_had_content_do_no_harm(self):
        self.server.kill()
        databases = [path.parent for path in self.server.data_dir.rglob("CURRENT")]
        unlisted = self.server.log_dir / "segment-000099"
        unlisted.mkdir()
        for database in (*databases, unlisted):
            for name in ("000099.log", "000098.ldb", "MANIFEST-000097"):
                (database / name).touch()
        (self.server.log_dir / "SEGMENTS.new").touch()
        self.server.start().wait_healthy()
        self.assert_keys_exist()

    def test_an_emptied_file_of_the_log_is_refused_with_advice_that_works(self):
        def is_segment_in_use():
            with Api(self.server.endpoint) as api:
                api.put(b"last", b"the last entry")
            return any(b"the last entry" in one.read_bytes() for one in self.server.log_dir.glob("segment-*/*.log"))

        wait_until(is_segment_in_use, "the first segment is in use")
        for pattern in ("segment-*/*.log", "CURRENT"):
            self.server.terminate()
            max(self.server.log_dir.glob(pattern)).write_bytes(b"")
            self.assert_exits_with(self.server, DATA)
            self.assertIn("kvsnap salvage", self.server.log_tail(1))
            salvage_and_restore(self.server.data_dir)
            self.server.start().wait_healthy()
            self.assert_keys_exist()

    def test_a_log_without_a_usable_current_file_is_repaired_with_the_writes_that_the_database_lacks(self):
        current, older = self.server.log_dir / "CURRENT", self.cluster.directory / "older"
        for number, damage in enumerate((current.unlink, lambda: current.write_bytes(bytes(16)))):
            self.server.terminate()
            shutil.copytree(self.server.states_dir, older)
            with Api(self.server.start().wait_healthy().endpoint) as api:
                api.put(b"late/%d" % number, b"only in the log", timeout=30)
            self.server.kill()
            shutil.rmtree(self.server.states_dir)
            older.rename(self.server.states_dir)
            damage()
            self.assert_exits_with(self.server, DATA)
            self.assertRegex(self.server.log_tail(1), "CURRENT.*run: kvsnap salvage")
            status = subprocess.run([testenv.binary("kvsnap"), "verify", self.server.data_dir], capture_output=True, text=True, check=False)
            self.assertIn("to save what is readable, run: kvsnap salvage", status.stderr)
            salvage_and_restore(self.server.data_dir)
            with Api(self.server.start().wait_healthy().endpoint) as api:
                self.assertEqual(api.range(b"late/", range_end=b"late0", timeout=30).count, number + 1)

    def test_the_identity_and_the_owner_of_the_log_replace_each_other(self):
        identity, owner = self.server.home / "identity", self.server.log_dir / "owner"

        def damage_log_of_older_release():
            owner.write_bytes(bytes(60))
            (self.server.log_dir / "lineage").unlink()

        for damage, advice, remedy in (
                (identity.unlink, f"if only {identity} is lost, replace it with a copy of {owner}", lambda: shutil.copy(owner, identity)),
                (lambda: identity.write_text(""), f"with a copy of {owner}", lambda: shutil.copy(owner, identity)),
                (damage_log_of_older_release, "delete this file", owner.unlink)):
            self.server.terminate()
            damage()
            self.assert_exits_with(self.server, CONFIG)
            self.assertIn(advice, self.server.log_tail(1))
            remedy()
            self.server.start().wait_healthy()
            self.assert_keys_exist()

    def move_log_outside(self) -> Path:
        self.server.terminate()
        log = self.server.log_dir.rename(self.cluster.directory / "log")
        self.server.flags += (f"--wal-dir={log}",)
        self.server.start().wait_healthy().terminate()
        return log

    def test_a_lost_identity_is_not_to_be_taken_from_the_log_of_a_stranger(self):
        log, stranger = self.move_log_outside(), self.other()
        stranger.start().wait_healthy().terminate()
        self.server.flags = (*self.server.flags[:-1], f"--wal-dir={stranger.log_dir}")
        identity = self.server.home / "identity"
        for damage in (lambda: identity.write_text(""), identity.unlink):
            damage()
            self.assert_exits_with(self.server, CONFIG)
            self.assertIn(f"with a copy of {log}/owner", self.server.log_tail(1))
        shutil.copy(log / "owner", identity)
        self.assert_exits_with(self.server, CONFIG, names=["is the log of another member or cluster"])

    def test_the_damaged_log_of_a_stranger_is_neither_used_nor_repaired(self):
        log, stranger = self.move_log_outside(), self.other()
        stranger.start().wait_healthy().terminate()
        self.server.flags = (*self.server.flags[:-1], f"--wal-dir={stranger.log_dir}")

        def assert_refused(text: str) -> None:
            before = fingerprint(stranger.data_dir)
            self.assert_exits_with(self.server, CONFIG)
            self.assertIn(text, self.server.log_tail(1))
            with tempfile.TemporaryDirectory() as work:
                done = subprocess.run([testenv.binary("kvsnap"), "salvage", self.server.data_dir, f"{work}/salvaged", "--wal-dir",
                                       stranger.log_dir], capture_output=True, text=True, check=False, env=testenv.environment())
            self.assertIn(text, done.stdout + done.stderr)
            self.assertNotIn("kvsnap restore", done.stderr, "these commands would move the log away")
            self.assertEqual(fingerprint(stranger.data_dir), before)

        unknown = f"has no valid file named owner, and the log of this member was last in {log}"
        owner = (stranger.log_dir / "owner").rename(stranger.directory / "owner")
        assert_refused(unknown)
        (stranger.log_dir / "owner").touch()
        assert_refused(unknown)
        log.rename(log.with_name("not-mounted"))
        assert_refused(unknown)
        self.server.directory = self.server.directory.rename(self.cluster.directory / "moved")
        assert_refused(unknown)
        (stranger.log_dir / "CURRENT").unlink()
        assert_refused(unknown)
        owner.rename(stranger.log_dir / "owner")
        self.server.log_dir.mkdir(exist_ok=True)
        assert_refused("is the log of another member or cluster")
        self.assertNotIn("replace it", self.server.log_tail(1))

    def test_a_log_without_its_owner_is_used_where_it_was_and_elsewhere_once_the_operator_has_named_it(self):
        log, moved = self.move_log_outside(), self.cluster.directory / "other-disk"
        (log / "owner").unlink()
        self.server.directory = self.server.directory.rename(self.cluster.directory / "moved")
        self.server.start().wait_healthy().terminate()
        (log.rename(moved) / "owner").unlink()
        for lineage in (moved / "lineage", self.server.states_dir / ".lineage"):  # older releases write none
            lineage.unlink()
        self.server.flags = (*self.server.flags[:-1], f"--wal-dir={moved}")
        self.assert_exits_with(self.server, CONFIG, names=[f"copy {self.server.home}/identity to {moved}/owner"])
        shutil.copy(self.server.home / "identity", moved / "owner")
        self.server.start().wait_healthy()
        self.assert_keys_exist()

    def test_a_start_with_an_outdated_copy_of_the_log_names_the_current_one_each_time(self):
        log, copy = self.move_log_outside(), self.cluster.directory / "copy"
        shutil.copytree(log, copy)
        self.server.start().wait_healthy().terminate()
        flags, self.server.flags = self.server.flags, (*self.server.flags[:-1], f"--wal-dir={copy}")
        for _ in range(2):
            self.assert_exits_with(self.server, DATA)
            self.assertIn(f"first check --wal-dir, as the log of this member was last in {log};", self.server.log_tail(1))
        original = self.server.directory
        self.server.directory = shutil.copytree(original, self.cluster.directory / "clone")
        self.assert_exits_with(self.server, DATA)
        self.assertNotIn("last in", self.server.log_tail(1), "a copy must not use the log of the original")
        self.server.directory, self.server.flags = original, flags
        self.server.start().wait_healthy()
        self.assert_keys_exist()

    def test_the_log_of_a_stranger_in_the_usual_place_is_refused(self):
        self.server.terminate()
        stranger = self.other()
        stranger.start().wait_healthy().terminate()
        shutil.rmtree(self.server.log_dir)
        shutil.copytree(stranger.log_dir, self.server.log_dir)
        self.assert_exits_with(self.server, CONFIG, names=[f"differs from {self.server.home}/identity; put back the part"])

    def test_a_damaged_record_of_the_last_start_is_written_again(self):
        self.server.terminate()
        record = self.server.home / "last-start"
        intact = record.read_bytes()
        record.write_bytes(bytes(40))
        self.server.start().wait_healthy()
        self.assertEqual(record.read_bytes(), intact)
        self.assert_keys_exist()

    def test_a_separate_log_without_its_current_file_is_found_and_repaired(self):
        log, data = self.move_log_outside(), self.server.data_dir
        (log / "CURRENT").unlink()
        self.assert_exits_with(self.server, DATA, names=[f"kvsnap salvage {data} --wal-dir {log}"])
        salvage_and_restore(data)
        self.server.start().wait_healthy()
        self.assert_keys_exist()

    def test_a_copy_of_a_damaged_log_is_repaired_and_used(self):
        log, copy = self.move_log_outside(), self.cluster.directory / "copy"
        (log / "CURRENT").unlink()
        shutil.copytree(log, copy)
        salvage_and_restore(self.server.data_dir, f"--wal-dir={copy}")
        self.server.flags = (*self.server.flags[:-1], f"--wal-dir={copy}")
        self.server.start().wait_healthy()
        self.assert_keys_exist()

    def test_a_damaged_guard_against_older_releases_is_written_again(self):
        self.server.terminate()
        guard = self.server.data_dir / "identity"
        text = guard.read_text()
        guard.write_text(text[:10])
        self.server.start().wait_healthy()
        self.assertEqual(guard.read_text(), text)
        self.assertNotIn("old-data-ignored", self.server.log())
        self.assert_keys_exist()

    def test_missing_log_directory(self):
        """The disk of the log may not be mounted. The member must neither start with an empty log nor delete its state."""
        self.server.terminate()
        before = fingerprint(self.server.data_dir)
        kept = self.server.initial_cluster, self.server.flags
        self.server.flags += (f"--wal-dir={self.cluster.directory / 'not-mounted'}",)
        self.server.initial_cluster = "other=http://127.0.0.1:9"  # only the first start reads this
        self.assert_exits_with(self.server, DATA, names=["not-mounted", "--wal-dir"])
        self.assertEqual(fingerprint(self.server.data_dir), before)
        self.server.initial_cluster, self.server.flags = kept
        self.server.start().wait_healthy()
        self.assert_keys_exist()

    def test_directory_that_is_a_file(self):
        path = self.cluster.directory / "a-file"
        path.write_text("not a directory")
        server = self.other(flags=(f"--data-dir={path}",))
        code = server.start().wait_exit(20)
        self.assertNotIn(code, (0, None))
        self.assertIn(str(path), server.log())

    def test_ports_in_use(self):
        for taken in ("client_port", "peer_port"):
            with self.subTest(taken=taken):
                server = self.other(**{taken: getattr(self.server, taken), "directory": self.cluster.directory / taken})
                self.assert_exits_with(server, UNAVAILABLE, names=[str(getattr(self.server, taken))])
        self.assert_keys_exist()


class PeerOfAnotherCluster(unittest.TestCase):
    def test_it_stays_out_and_says_why(self):
        with Cluster("kvd", 3) as cluster:
            gone = cluster.servers[2]
            with Api(cluster.servers[0].endpoint) as api:
                for number in range(20):
                    api.put(b"key/%d" % number, b"x", timeout=30)
            gone.terminate()
            stranger = Server(
                kind="kvd", name=gone.name, directory=cluster.directory / "stranger", client_port=gone.client_port,
                peer_port=gone.peer_port, initial_cluster=gone.initial_cluster, token="another-cluster",
            )
            self.addCleanup(stranger.kill)
            stranger.start()
            wait_until(lambda: "which has another --initial-cluster-token" in stranger.log(), stranger.log_tail)
            self.assertTrue(stranger.is_running())
            self.assertFalse(stranger.is_healthy(), "it serves although it has no cluster")
            with Api(cluster.servers[0].endpoint) as api:
                api.put(b"key/20", b"x", timeout=30)
            stranger.kill()
            gone.start().wait_healthy(30)
            with Api(gone.endpoint) as api:
                self.assertEqual(api.range(b"key/", range_end=b"key0", timeout=30).count, 21)


if __name__ == "__main__":
    unittest.main(verbosity=1)
