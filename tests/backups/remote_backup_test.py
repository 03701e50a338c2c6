#!/usr/bin/env python3
"""Backups leave the machine encrypted, and clusters come back from the remote alone, onto volumes.

The remote is rclone's WebDAV server on loopback. The volumes are mounted in the test's own mount namespace.
"""

import itertools
import os
import shutil
import socket
import subprocess
import sys
import threading
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from api import Api
from backups import CANT_CREATE, CONFIG, DATA, LIMIT, NO_PERMISSION, USAGE, BackupTest, end, moment, start
from mounts import enter_namespace, mount_volume
from ports import free_port
from salvage import salvage_and_restore
from terminal import Terminal
from waiting import wait_until

REMOTE = "far:kvd"
SECRET = "only-for-the-owner"
WRITES_PER_PHASE = 150


class Clients:
    """Write as fast as they can, each its own keys, and record what was acknowledged."""

    def __init__(self, servers: list, record: dict):
        self.servers, self.record = servers, record
        self.numbers = itertools.count()
        self.errors = []

    def write(self, endpoint: str, stop: threading.Event, counts: list) -> None:
        try:
            with Api(endpoint) as api:
                while not stop.is_set():
                    number = next(self.numbers)
                    key, value = f"{endpoint}/{number % 100}", f"{SECRET} {number} {time.time_ns()}"
                    api.put(key.encode(), value.encode())
                    self.record[key] = value
                    counts.append(number)
        except Exception as error:  # raised again by the main thread
            self.errors.append(error)

    def during(self, action) -> None:
        """Runs the action while the clients write. They write more than the members keep in their logs."""
        stop, counts = threading.Event(), []
        threads = [threading.Thread(target=self.write, args=(server.endpoint, stop, counts)) for server in self.servers]
        for thread in threads:
            thread.start()
        try:
            action()
            goal = len(counts) + WRITES_PER_PHASE
            wait_until(lambda: len(counts) > goal or self.errors, "writes")
        finally:
            stop.set()
            for thread in threads:
                thread.join()
        if self.errors:
            raise self.errors[0]


class RemoteBackups(BackupTest):
    def setUp(self):
        super().setUp()
        self.storage, self.key, self.port = self.directory / "storage", self.directory / "key.txt", free_port()
        self.storage.mkdir()
        self.environment = {"RCLONE_CONFIG": "", "RCLONE_CONFIG_FAR_TYPE": "webdav", "RCLONE_CONFIG_FAR_VENDOR": "other",
                            "RCLONE_CONFIG_FAR_URL": f"http://127.0.0.1:{self.port}", "NO_PROXY": "127.0.0.1"}
        self.public_key = self.make_key(self.key)

    def serve(self) -> subprocess.Popen:
        def listens() -> bool:
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", self.port)) == 0

        server = self.launch(testenv.tool("rclone", "rclone"), "serve", "webdav", self.storage, "--addr", f"127.0.0.1:{self.port}")
        wait_until(listens, "the remote")
        return server

    def upload(self, backups: Path) -> subprocess.Popen:
        return self.launch(testenv.binary("kvsnap"), "upload", backups, "--remote", REMOTE, "--encrypt-to", self.public_key,
                           "--follow", "--interval", "1s")

    def stored(self) -> list:
        return sorted(path for path in self.storage.rglob("*") if path.is_file())

    def new_volumes(self, server) -> None:
        """The machine is replaced. Its data directory and its log are on two empty disks."""
        server.kill()
        mount_volume(self, server.data_dir)
        server.flags = (*server.flags[:2], f"--wal-dir={mount_volume(self, server.directory / 'wal')}")

    def live_through_a_disaster(self, servers: list, record: dict) -> dict:
        """Returns the clients' record at the moment to which the cluster was restored."""
        first, backups = servers[0], self.unused_path()
        backups.mkdir()
        clients = Clients(servers, record)
        running = {"remote": self.serve(), "archiver": self.follow(first, backups), "uploader": self.upload(backups)}
        begin = moment()
        # Nothing is uploaded for an idle cluster, so only a later entry proves this time on the remote.
        self.run_tool("kvctl", "del", "absent", "--endpoints", first.endpoint, "--timeout", f"{60 * testenv.time_scale():.0f}s")
        self.wait_until_restorable(begin, f"rclone:{REMOTE}")
        end(running["remote"])
        clients.during(lambda: wait_until(lambda: "tried again" in running["uploader"].log.read_text(), "a warning"))
        clients.during(lambda: end(running["archiver"]))
        chosen, expected = moment(), dict(record)
        clients.during(lambda: running.update(remote=self.serve(), archiver=self.follow(first, backups)))
        self.wait_until_restorable(chosen, f"rclone:{REMOTE}")
        self.assertNotIn("deleted by the server", running["archiver"].log.read_text())
        end(running["archiver"])
        end(running["uploader"])
        backups.rename(self.unused_path())  # a child of the uploader may still write there
        for server in servers:
            self.new_volumes(server)

        history = ()
        if len({period["cluster"] for period in self.status(f"rclone:{REMOTE}")["periods"]}) > 1:
            # The remote does not show that the first cluster is lost, and not just idle.
            self.restored(f"rclone:{REMOTE}", "--identity", self.key, "--at", chosen, code=USAGE)
            history = ("--history", self.status(f"rclone:{REMOTE}")["history"])
        self.run_tool("kvsnap", "restore", f"rclone:{REMOTE}", "--identity", self.key, "--at", chosen, "--data-dir", first.data_dir,
                      "--wal-dir", first.directory / "wal", "--name", first.name, *history,
                      "--initial-cluster", first.initial_cluster.split(",")[0])
        end(running["remote"])
        self.assertEqual(self.keys_in(first.data_dir), expected)
        start([first])
        for server in servers[1:]:
            admin = ("--endpoints", first.endpoint, "--timeout", f"{60 * testenv.time_scale():.0f}s")
            self.run_tool("kvctl", "member", "add", server.name, "--peer-urls", f"http://127.0.0.1:{server.peer_port}", *admin)
            start([server])
            self.run_tool("kvctl", "wait", "member", server.name, "voter", *admin)
        with Api(servers[2].endpoint) as api:
            found = api.range(b"\0", range_end=b"\0", timeout=20 * testenv.time_scale()).kvs
        self.assertEqual({kv.key.decode(): kv.value.decode() for kv in found}, expected)
        return expected

    def test_a_cluster_is_destroyed_twice_and_comes_back_from_the_remote(self):
        servers = self.members("abc", "--snapshot-count=50", "--snapshot-catchup-entries=20")
        for server in servers:
            self.new_volumes(server)
        start(servers)
        self.live_through_a_disaster(servers, self.live_through_a_disaster(servers, {}))
        for path in self.stored():
            self.assertEqual(path.suffix, ".age", path)
            self.assertEqual([plain for plain in (b"kvd-snap", b"kvd-arch", SECRET.encode()) if plain in path.read_bytes()], [], path)

    def test_uploads_are_complete_or_do_not_count(self):
        remote = f"rclone:{self.storage}"
        server = self.members("a")[0].start().wait_healthy(30)
        self.run_tool("kvsnap", "backup", server.data_dir, "--to", self.backups)

        def upload(*keys: str) -> str:
            for key in keys:
                self.run_tool("kvctl", "put", key, "v", "--endpoints", server.endpoint)
                wait_until(lambda one=key: self.run_tool("kvwal", "archive", server.data_dir, "--to", self.backups / "log") and
                           self.run_tool("kvwal", "grep", one, self.backups / "log", code=None), "the write")
            return self.run_tool("kvsnap", "upload", self.backups, "--remote", self.storage, "--encrypt-to", self.public_key,
                                 "--keep-days", "14")

        self.assertIn("3 new files", upload("first"), "the backup, and the entries after and before it")
        before = self.stored()
        self.assertIn("1 new files", upload("second"))
        self.assertIn("0 new files", upload())
        [newest] = set(self.stored()) - set(before)
        os.truncate(newest, newest.stat().st_size - 1)
        self.assertEqual(set(self.restored(remote, "--identity", self.key)), {"first"})
        self.restored(remote, "--identity", self.key, "--rev", "3", code=LIMIT)
        self.assertIn("1 new files", upload())
        self.assertIn("2 keys were restored", self.run_tool("kvsnap", "test", remote, "--identity", self.key, "--max-loss", "1h"))

        self.restored(remote, code=USAGE)
        self.make_key(self.directory / "other.txt")
        self.restored(remote, "--identity", self.directory / "other.txt", code=NO_PERMISSION)
        self.run_tool("kvsnap", "upload", self.backups, "--remote", self.storage, "--encrypt-to", "age1wrong", code=CONFIG)
        for path in set(self.stored()) - set(before):
            path.write_bytes(bytes(path.stat().st_size))
        self.restored(remote, "--identity", self.key, code=DATA)

    def test_the_remote_follows_a_new_key_a_loss_and_a_machine_that_is_put_back(self):
        remote = f"rclone:{self.storage}"
        server = self.members("a")[0].start().wait_healthy(30)
        self.run_tool("kvsnap", "backup", server.data_dir, "--to", self.backups)

        def upload(*keys: str) -> None:
            for key in keys:
                self.run_tool("kvctl", "put", key, "v", "--endpoints", server.endpoint)
            wait_until(lambda: self.run_tool("kvwal", "archive", server.data_dir, "--to", self.backups / "log") and
                       self.run_tool("kvwal", "grep", keys[-1], self.backups / "log", code=None), "the write")
            self.run_tool("kvsnap", "upload", self.backups, "--remote", self.storage, "--encrypt-to", self.public_key)

        upload("common")
        server.terminate()
        copies = {path: shutil.copytree(path, self.unused_path()) for path in (server.data_dir, self.backups)}
        start([server])
        key = self.directory / "new.txt"
        self.public_key = self.make_key(key)
        upload("abandoned", "too")
        self.assertEqual(set(self.restored(remote, "--identity", key)), {"common", "abandoned", "too"})

        server.kill()
        for path, copy in copies.items():
            shutil.rmtree(path)
            copy.rename(path)
        start([server])
        upload("new")
        self.assertIn("put back to an older copy", self.said)
        self.restored(remote, "--identity", key, code=USAGE)
        old, new = (period["history"] for period in self.status(remote)["periods"])
        self.assertEqual(set(self.restored(remote, "--identity", key, "--history", new)), {"common", "new"})
        self.assertEqual(set(self.restored(remote, "--identity", key, "--history", old)), {"common", "abandoned", "too"})

        uploader = self.launch(testenv.binary("kvsnap"), "upload", self.backups, "--remote", self.storage, "--follow",
                               "--interval", "200ms", "--encrypt-to=none")
        for _ in range(2):
            wait_until(lambda: [path for path in self.storage.glob("*.snap.*") if path.suffix[1:].isdigit()], "the backup")
            for path in (*self.storage.glob("*.snap.*"), *self.backups.glob(".upload-*/lock")):
                path.unlink(missing_ok=True)
        wait_until(lambda: "have disappeared" in uploader.log.read_text() or
                   any(path.unlink(missing_ok=True) for path in self.storage.glob("*.snap.*[0-9]")), "a warning")

    def test_entries_that_are_uploaded_before_a_rollback_is_noticed_do_not_hide_the_abandoned_ones(self):
        remote = f"rclone:{self.storage}"
        server = self.members("a")[0].start().wait_healthy(30)
        self.run_tool("kvsnap", "backup", server.data_dir, "--to", self.backups)

        def archive(*keys: str) -> None:
            for key in keys:
                self.run_tool("kvctl", "put", key, "v", "--endpoints", server.endpoint)
            wait_until(lambda: self.run_tool("kvwal", "archive", server.data_dir, "--to", self.backups / "log") and
                       self.run_tool("kvwal", "grep", keys[-1], self.backups / "log", code=None), "the write")

        upload = ("upload", self.backups, "--remote", self.storage, "--encrypt-to=none")
        server.terminate()
        copies = {path: shutil.copytree(path, self.unused_path()) for path in (server.data_dir, self.backups)}
        start([server])
        archive("a")
        self.run_tool("kvsnap", *upload)
        between = moment()
        archive(*"bcdefgh")
        self.run_tool("kvsnap", *upload)
        server.kill()
        for path, copy in copies.items():
            shutil.rmtree(path)
            copy.rename(path)
        start([server])
        archive(*"xyz")

        rclone = self.directory / "rclone"
        rclone.write_text(f"""#!/bin/sh
case "$*" in *" lsf "*) exit 1 ;; esac
exec {testenv.tool("rclone", "rclone")} "$@"
""")
        rclone.chmod(0o700)
        self.environment["PATH"] = f"{self.directory}:{os.environ['PATH']}"
        uploader = self.launch(testenv.binary("kvsnap"), *upload, "--follow", "--interval", "500ms")
        wait_until(lambda: list(self.backups.glob(".upload-*/sent")), "an upload without a listing")
        rclone.unlink()
        wait_until(lambda: "put back to an older copy" in uploader.log.read_text(), "a listing")
        wait_until(lambda: len(self.status(remote)["periods"]) == 2, "the new history")
        cluster = self.status(remote)["cluster"]
        self.assertEqual(set(self.restored(remote, "--history", f"{cluster}.1", "--at", between)), {"a"})
        self.assertEqual(set(self.restored(remote, "--history", f"{cluster}.1")), set("abcdefgh"))
        self.assertEqual(set(self.restored(remote, "--history", f"{cluster}.2")), set("xyz"))

    def test_a_key_may_be_unable_to_delete_files_and_to_create_buckets(self):
        server = self.members("a")[0].start().wait_healthy(30)
        rclone = self.directory / "rclone"
        rclone.write_text(f"""#!/bin/sh
case "$*" in *copyto*--s3-no-check-bucket*) ;; *" copyto "* | *" delete "*) echo AccessDenied >&2; exit 1 ;; esac
exec {testenv.tool("rclone", "rclone")} "$@"
""")
        rclone.chmod(0o700)
        self.environment["PATH"] = f"{self.directory}:{os.environ['PATH']}"
        for key in ("first", "second"):
            self.run_tool("kvctl", "put", key, "v", "--endpoints", server.endpoint)
            self.run_tool("kvsnap", "backup", server.data_dir, "--to", self.backups)
            self.run_tool("kvsnap", "upload", self.backups, "--remote", self.storage, "--keep-days", "0", "--encrypt-to=none")
        self.assertIn("cannot be deleted", self.said)
        self.assertEqual(len(self.stored()), 2)
        self.assertEqual(set(self.restored(f"rclone:{self.storage}")), {"first", "second"})

    def test_the_passphrase_of_a_key_is_asked_for_once(self):
        server = self.members("a")[0].start().wait_healthy(30)
        self.run_tool("kvsnap", "backup", server.data_dir, "--to", self.backups)
        self.run_tool("kvctl", "put", "k", "v", "--endpoints", server.endpoint)
        wait_until(lambda: self.run_tool("kvwal", "archive", server.data_dir, "--to", self.backups / "log") and
                   self.run_tool("kvwal", "grep", "k", self.backups / "log", code=None), "the write")
        key, target = self.directory / "id_ed25519", self.unused_path()
        keygen = testenv.tool("ssh-keygen", "openssh-client")
        subprocess.run([keygen, "-q", "-t", "ed25519", "-a", "1", "-N", SECRET, "-f", key], check=True)
        locked = key.read_bytes()
        self.run_tool("kvsnap", "upload", self.backups, "--remote", self.storage, "--encrypt-to", f"{key}.pub")
        restore = [testenv.binary("kvsnap"), "restore", f"rclone:{self.storage}", "--identity", key, "--data-dir", target]
        terminal = Terminal(restore, env=testenv.environment(**self.environment))
        self.addCleanup(os.close, terminal.terminal)
        self.addCleanup(end, terminal.process)
        terminal.wait_for(b"passphrase.*: ")
        terminal.type(f"{SECRET}\n".encode())
        terminal.wait_for(b"member .* of a new cluster")
        self.assertEqual((self.keys_in(target), key.read_bytes()), ({"k": "v"}, locked))

    def test_a_restore_through_a_link_onto_a_volume_can_be_repeated(self):
        server = self.members("a")[0].start().wait_healthy(30)
        self.run_tool("kvctl", "put", "k", "v", "--endpoints", server.endpoint)
        self.run_tool("kvsnap", "backup", server.data_dir, "--to", self.backups)
        volume, link = self.directory / "volume", self.directory / "link"
        link.symlink_to(volume)
        restore = ("kvsnap", "restore", self.backups, "--data-dir", link)
        self.run_tool(*restore, code=CANT_CREATE)
        mount_volume(self, volume)
        self.run_tool(*restore)
        self.run_tool(*restore, code=CANT_CREATE)
        # It was interrupted before it had moved the last file.
        (volume / "restore.partial").mkdir()
        (volume / "restore.partial/unfinished-restore").touch()
        self.run_tool(*restore, code=CANT_CREATE)
        (volume / "member").rename(volume / "restore.partial/member")
        self.run_tool(*restore)
        self.assertTrue(link.is_symlink())
        self.assertEqual({path.name for path in volume.iterdir()}, {"identity", "lost+found", "member"})
        self.assertEqual(self.keys_in(link), {"k": "v"})

    def test_a_member_with_its_log_on_a_volume_is_replaced_recovered_and_repaired(self):
        a, b, c = servers = self.members("abc", "--snapshot-count=1000", "--snapshot-catchup-entries=100")
        for server in servers:
            self.new_volumes(server)
        start(servers)
        self.run_tool("kvctl", "put", "k", "v", "--endpoints", a.endpoint)
        # b runs without its volumes for a while, and is then started with the old ones.
        b.kill()
        flags = b.flags
        b.flags = (f"--data-dir={b.directory}/elsewhere",)
        start([b])
        wait_until(lambda: self.run_tool("kvctl", "member", "list", "--endpoints", a.endpoint).count("\n") == 3, "the replacement")
        b.wait_for_log("event=member-replaced")
        b.kill()
        b.flags = flags
        b.start()
        wait_until(lambda: b.log().count("event=member-replaced") == 2 or not b.is_running(), b.log_tail, seconds=60)
        b.wait_healthy(30)
        self.assertIn("event=old-data-set-aside", b.log())

        for server in servers:
            server.kill()
        self.run_tool("kvd", "recover", *a.command()[1:])
        start([a])
        self.assertEqual(self.run_tool("kvctl", "get", "k", "--endpoints", a.endpoint), "k\nv\n")
        self.run_tool("kvwal", "verify", a.data_dir)

        self.run_tool("kvctl", "put", "marker", SECRET, "--endpoints", a.endpoint)
        self.run_tool("kvctl", "put", "later", "v", "--endpoints", a.endpoint)
        a.terminate()
        for path in (a.directory / "wal").rglob("*"):
            if path.is_file() and SECRET.encode() in (content := path.read_bytes()):
                path.write_bytes(content.replace(SECRET.encode(), SECRET.upper().encode()))
        self.run_tool("kvwal", "verify", a.data_dir, code=DATA)
        salvage_and_restore(a.data_dir)
        start([a])
        self.assertEqual(self.run_tool("kvctl", "get", "k", "--endpoints", a.endpoint), "k\nv\n")
        self.assertEqual(self.keys_in(c.data_dir), {"k": "v"})


if __name__ == "__main__":
    enter_namespace()
    unittest.main(verbosity=1)
