#!/usr/bin/env python3
"""A database is used only with its own log, by kvd and by the tools, and on ordinary machines."""

import os
import re
import shlex
import shutil
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from api import Api, grpc
from first_start_test import prepared_cluster, serve
from lost_data_test import DATA, remove
from mounts import enter_namespace
from salvage import salvage_and_restore
from waiting import wait_until

USAGE, NO_INPUT, IO, NO_PERMISSION = 64, 66, 74, 77
SERVICE = 4321
OFTEN_NEW_FILES = ("--snapshot-count=10", "--snapshot-catchup-entries=2")


class Base(unittest.TestCase):
    def setUp(self):
        self.cluster, _ = self.enterContext(prepared_cluster(2))
        self.server, self.stranger = self.cluster.servers
        self.work, self.data = self.cluster.directory, self.server.data_dir
        self.log = self.work / "log"
        for server, log in ((self.server, self.log), (self.stranger, self.work / "other-log")):
            server.initial_cluster = ""
            server.flags = ("--heartbeat-interval=20", "--election-timeout=200", f"--wal-dir={log}")
        self.prefix = []  # of the commands of the tools

    def tool(self, name: str, *arguments, code: int = 0, given: bytes | None = None) -> str:
        done = subprocess.run([*self.prefix, testenv.binary(name), *map(str, arguments)], capture_output=True, check=False,
                              env=testenv.environment(), input=given)
        self.said = done.stderr.decode()
        self.assertEqual(done.returncode, code, f"{name} {arguments}: {self.said}")
        return done.stdout.decode()

    def write(self, *keys: str, server=None) -> None:
        with Api((server or self.server).endpoint) as api:
            for key in keys:
                api.put(key.encode(), b"v")

    def run_and_write(self, *keys: str, server=None) -> None:
        serve(server or self.server)
        self.write(*keys, server=server)
        (server or self.server).terminate()

    def assert_serves(self, *keys: str) -> None:
        serve(self.server)
        with Api(self.server.endpoint) as api:
            self.assertEqual([kv.key.decode() for kv in api.range(b"\0", range_end=b"\0").kvs], sorted(keys))
        self.server.terminate()

    def refusal(self, code: int = DATA) -> str:
        self.assertEqual(self.server.start().wait_exit(), code, self.server.log_tail())
        return self.server.log_tail(1)

    def copy(self, path: Path, name: str) -> Path:
        return shutil.copytree(path, self.work / name)

    def put_back(self, copy: Path, path: Path) -> None:
        remove(path)
        shutil.copytree(copy, path)

    def use_log(self, path: Path | None) -> None:
        self.server.flags = (*self.server.flags[:2], *([f"--wal-dir={path}"] if path else []))

    def run_under(self, *words: str) -> None:
        """Starts kvd and the tools through another program."""
        script = self.work / "kvd"
        script.write_text(f'#!/bin/sh\nexec {shlex.join([*words, testenv.binary("kvd")])} "$@"\n')
        script.chmod(0o755)
        self.server.program, self.prefix = str(script), list(words)


class Histories(Base):
    def assert_tools_leave_out_the_log(self, *keys: str) -> None:
        self.tool("kvsnap", "ls", self.data, code=DATA)
        self.assertIn("the log cannot be used", self.said)
        saved = self.work / "salvaged"
        self.assertIn("the log is left out", self.tool("kvsnap", "salvage", self.data, saved))
        self.assertEqual(self.tool("kvsnap", "ls", saved).split(), list(keys))
        saved.unlink()
        for program in ("kvsnap", "kvwal"):
            self.tool(program, "verify", self.data, code=DATA)

    def test_the_log_of_another_cluster_is_never_applied(self):
        self.run_and_write("a", "b", "c", "d", server=self.stranger)
        self.run_and_write("own")
        self.log = self.data / "member/wal"
        shutil.copytree(self.work / "other-log", self.log)
        (self.server.home / "wal-dir").unlink()
        self.assert_tools_leave_out_the_log("own")
        self.tool("kvwal", "archive", self.data, "--to", self.work / "archive", code=DATA)
        shutil.copy(self.server.home / "identity", self.log / "owner")
        self.assert_tools_leave_out_the_log("own")
        (self.server.home / "identity").write_text("damaged")
        self.tool("kvsnap", "salvage", self.data, self.work / "salvaged")
        self.assertEqual(self.tool("kvsnap", "ls", self.work / "salvaged").split(), ["own"])

    def test_parts_of_two_histories_are_refused_and_the_printed_repair_keeps_the_database(self):
        self.run_and_write("base")
        data, log = self.copy(self.data, "data-0"), self.copy(self.log, "log-0")
        self.run_and_write("one")
        first = self.copy(self.data, "data-1")
        self.put_back(data, self.data)
        self.put_back(log, self.log)
        self.run_and_write("two", "three", "four")
        self.put_back(first, self.data)
        refusal = self.refusal()
        self.assertIn("do not belong together", refusal)
        self.assert_tools_leave_out_the_log("base", "one")
        self.assertIn("do not belong together", self.tool("kvd", "recover", "--data-dir", self.data, code=DATA) + self.said)
        self.assertIn("run: kvsnap salvage", refusal)
        salvage_and_restore(self.data, f"--wal-dir={self.log}")
        self.assert_serves("base", "one")

    def test_an_old_log_is_refused_although_the_database_has_lost_all_that_followed(self):
        self.run_and_write("before")
        fast = self.copy(self.log, "fast")
        [state] = self.server.states_dir.glob("0*")
        unsynced = self.copy(state, "state")
        self.use_log(fast)
        self.run_and_write("after")
        self.put_back(unsynced, state)
        self.use_log(self.log)
        self.assertIn(f"was last in {fast};", self.refusal())
        self.tool("kvsnap", "salvage", self.data, self.work / "salvaged", "--wal-dir", self.log, code=DATA)
        self.assertIn(f"--wal-dir {fast} ", self.said)
        self.use_log(fast)
        self.assert_serves("after", "before")

    def test_one_lost_or_damaged_file_of_proof_does_no_harm(self):
        self.run_and_write("key")
        for path in (self.log / "owner", self.log / "lineage", self.server.states_dir / ".lineage"):
            for damage in (Path.unlink, lambda file: file.write_text("damaged")):
                damage(path)
                self.tool("kvsnap", "verify", self.data, code=DATA if path.exists() else 0)
                self.assert_serves("key")
                self.tool("kvsnap", "verify", self.data)

    def test_an_interrupted_start_does_no_harm_if_an_older_release_runs_next(self):
        self.run_and_write("first")
        files = (self.server.states_dir / ".lineage", self.log / "lineage")
        for number, file in enumerate(files):
            obstacle = Path(f"{file}.new")
            obstacle.mkdir()
            self.refusal(IO)
            obstacle.rmdir()
            left = [path.read_bytes() for path in files]
            self.run_and_write(str(number))
            for path, content in zip(files, left, strict=True):  # that release would not have changed them
                path.write_bytes(content)
            self.run_and_write()
        self.assert_serves("first", "0", "1")

    def test_a_file_that_cannot_be_read_is_not_taken_for_empty(self):
        self.run_and_write("key")
        for name in ("lease-reads", "set-aside", "recovery", "former-peers", "founding", "last-start", "wal-dir"):
            path, kept = self.server.home / name, self.work / "kept"
            if path.exists():
                path.rename(kept)
            path.symlink_to(name)
            self.assertIn(f"{path}: Too many levels of symbolic links", self.refusal(IO))
            path.unlink()
            if kept.exists():
                kept.rename(path)
        self.assert_serves("key")

    def test_a_forced_recovery_is_not_repeated_because_its_record_cannot_be_read(self):
        self.run_and_write("key")
        record = self.server.home / "last-recovery"
        record.symlink_to(record.name)
        self.server.flags = (*self.server.flags, "--force-new-cluster")
        self.assertIn(f"{record}: Too many levels of symbolic links", self.refusal(IO))
        record.unlink()
        self.assert_serves("key")

    def test_a_recovery_does_not_copy_its_own_copy(self):
        self.use_log(self.data)
        self.run_and_write("key")
        self.assertIn("nothing to do", self.tool("kvd", "recover", "--data-dir", self.data, "--wal-dir", self.data))
        self.assert_serves("key")

    def test_a_lost_database_is_not_blamed_on_the_options(self):
        self.run_and_write("key")
        home = self.server.home
        kept = home.rename(self.work / "kept")
        home.mkdir()
        shutil.copy(self.log / "owner", home / "identity")
        refusal = self.refusal()
        self.assertIn("contains no database that reaches entry", refusal)
        self.assertNotIn("--initial-cluster", refusal)
        self.put_back(kept, home)
        self.assert_serves("key")

    def test_a_log_is_moved_to_another_disk_and_back(self):
        usual = self.data / "member/wal"
        self.use_log(None)
        self.run_and_write("first")
        for key, source, target, option in (("second", usual, self.log, self.log), ("third", self.log, usual, None)):
            subprocess.run(["mv", source, target], check=True)
            self.use_log(option)
            self.run_and_write(key)
        usual.rename(self.log)
        usual.mkdir()  # as release 0.3 does
        subprocess.run(["mv", self.log, usual], check=True)
        self.assertIn(f"there is one in {usual}/log; move its contents up", self.refusal())
        subprocess.run(["mv", *(usual / "log").iterdir(), usual], check=True)
        self.assert_serves("first", "second", "third")

    def test_the_tools_take_the_log_of_a_directory_that_has_moved(self):
        self.run_and_write(server=self.stranger)
        self.run_and_write("first")
        older = self.copy(self.server.states_dir, "older")
        self.run_and_write("only-in-the-log")
        self.put_back(older, self.server.states_dir)
        moved, option = self.data.rename(self.work / "moved"), f"--wal-dir={self.log}"
        self.tool("kvsnap", "ls", moved, code=DATA)
        self.assertIn("name it with --wal-dir", self.said)
        self.tool("kvsnap", "salvage", moved, self.work / "salvaged", option)
        self.tool("kvsnap", "restore", moved, f"--source-wal-dir={self.log}", "--data-dir", self.work / "restored")
        for arguments in ((moved, option), (self.work / "salvaged",), (self.work / "restored",)):
            self.assertEqual(self.tool("kvsnap", "ls", *arguments).split(), ["first", "only-in-the-log"])
        self.assertIn("only-in-the-log", self.tool("kvwal", "dump", moved, option))
        self.tool("kvwal", "archive", moved, "--to", self.work / "archive", option)
        for program in ("kvsnap", "kvwal"):
            self.tool(program, "verify", moved, option)
            self.tool(program, "verify", moved, f"--wal-dir={self.work}/other-log", code=DATA)
            self.tool(program, "verify", moved, f"--wal-dir={self.work}/nothing", code=NO_INPUT)
        self.tool("kvsnap", "ls", self.work / "salvaged", option, code=USAGE)


class Restores(Base):
    def test_the_log_of_an_earlier_restore_does_not_undo_a_second_one(self):
        self.run_and_write("saved")
        self.tool("kvsnap", "convert", self.data, self.work / "backup")
        restore = ("restore", self.work / "backup", "--data-dir", self.data, "--cluster-id=1f", "--name=n1",
                   f"--initial-cluster=n1=http://127.0.0.1:{self.server.peer_port}")
        remove(self.data)
        remove(self.log)
        self.tool("kvsnap", *restore, "--wal-dir", self.log)
        self.assertFalse((self.data / "member/wal").exists())
        self.run_and_write("unwanted")
        remove(self.data)
        self.tool("kvsnap", *restore)
        self.assertIn("do not belong together", self.refusal())
        self.use_log(None)
        self.assert_serves("saved")

    def test_the_first_start_moves_the_log_to_an_empty_or_missing_wal_dir(self):
        self.run_and_write("saved")
        self.tool("kvsnap", "convert", self.data, self.work / "backup")
        for prepare in (self.log.mkdir, lambda: None):
            remove(self.data)
            remove(self.log)
            prepare()
            self.tool("kvsnap", "restore", self.work / "backup", "--data-dir", self.data, "--name=n1",
                      f"--initial-cluster=n1=http://127.0.0.1:{self.server.peer_port}")
            self.run_and_write("new")
            self.assertFalse((self.data / "member/wal").exists())
            self.assert_serves("new", "saved")

    def test_of_two_starts_that_move_the_log_at_once_one_serves(self):
        self.run_and_write("saved")
        self.tool("kvsnap", "convert", self.data, self.work / "backup")
        remove(self.data)
        remove(self.log)
        self.tool("kvsnap", "restore", self.work / "backup", "--data-dir", self.data, "--name=n1",
                  f"--initial-cluster=n1=http://127.0.0.1:{self.server.peer_port}")
        processes = [self.server.start().process for _ in range(2)]
        for process in processes:
            self.addCleanup(process.wait)
            self.addCleanup(process.kill)
        wait_until(lambda: any(one.poll() is not None for one in processes), self.server.log_tail)
        winner, loser = sorted(processes, key=lambda one: one.returncode is not None)
        self.assertGreater(loser.returncode, 0, self.server.log_tail())
        self.server.process = winner
        self.server.wait_healthy(60)
        self.write("new")
        self.server.terminate()
        self.assertFalse((self.data / "member/wal/CURRENT").exists())
        self.assert_serves("new", "saved")

    def test_backups_whose_values_are_encoded_differently_form_no_cluster(self):
        serve(self.server)
        wait_until(lambda: self.server.metric("kvd_command_version") >= 8, "values are compressed")
        with Api(self.server.endpoint) as api:
            api.put(b"pod", b"k8s\0" + b"".join(b"name: container-%d\n" % number for number in range(300)))
        sources = []
        for number, (form, is_piped) in enumerate((("kvd", False), ("kvd", True), ("etcd", False))):
            (self.work / "backup").unlink(missing_ok=True)
            self.tool("kvctl", "--endpoints", self.server.endpoint, "snapshot", "save", self.work / "backup", "--format", form)
            backup = (self.work / "backup").read_bytes()
            self.stranger.directory = self.work / f"restored-{number}"
            self.tool("kvsnap", "restore", "-" if is_piped else self.work / "backup", "--data-dir", self.stranger.data_dir, "--name=a",
                      "--initial-cluster=a=http://127.0.0.1:1,b=http://127.0.0.1:2", given=backup if is_piped else b"")
            sources.append(re.search(r"source (\w+)", (self.stranger.home / "founding").read_text())[1])
        self.assertEqual([source == sources[0] for source in sources], [True, True, False])


class Machines(Base):
    def test_a_copy_that_is_mounted_over_a_running_member_gets_none_of_its_files(self):
        self.server.flags += OFTEN_NEW_FILES
        keys = []
        for number, part in enumerate((self.log, self.server.states_dir, self.data)):
            serve(self.server)
            self.server.pause()
            copy = self.copy(part, f"copy-{number}")
            names = set(copy.rglob("*"))
            subprocess.run([testenv.tool("mount", "mount"), "--bind", copy, part], check=True)
            self.server.resume()
            with Api(self.server.endpoint) as api, self.assertRaises(grpc.RpcError):
                while True:
                    api.put(b"%06d" % len(keys), b"v" * 1000)
                    keys.append(f"{len(keys):06}")
            self.assertEqual(self.server.wait_exit(), DATA)
            self.assertIn("put the original back", self.server.log_tail(1))
            subprocess.run([testenv.tool("umount", "mount"), part], check=True)
            self.assertEqual(set(copy.rglob("*")), names)
        serve(self.server)
        with Api(self.server.endpoint) as api:
            self.assertLessEqual(set(keys), {kv.key.decode() for kv in api.range(b"0", range_end=b":", keys_only=True).kvs})

    def test_a_service_starts_after_root_has_run_on_its_data(self):
        self.server.flags += OFTEN_NEW_FILES
        self.work.chmod(0o755)
        programs = self.work / "programs"  # the build may be in a private directory
        for name in ("bin", "lib"):
            (programs / name).mkdir(parents=True)
        for path in (Path(testenv.binary("kvd")), *Path(testenv.binary("kvd")).parents[1].glob("lib/*.so*")):
            shutil.copy(path, programs / path.parent.name)
        service = self.work / "service"
        service.write_text(f"#!/bin/sh\nLD_LIBRARY_PATH={programs}/lib exec setpriv --reuid={SERVICE} --regid={SERVICE} --clear-groups "
                           f'{programs}/bin/kvd "$@"\n')
        service.chmod(0o755)
        for directory in (self.data, self.log):
            directory.mkdir(parents=True)
            os.chown(directory, SERVICE, SERVICE)
        self.run_and_write("first")
        self.server.program = str(service)
        self.assert_serves("first")
        self.server.program = ""
        serve(self.server)
        keys = [f"root-{number}" for number in range(50)]
        self.write(*keys)
        self.server.kill()
        self.server.program = str(service)
        self.assert_serves("first", *keys)
        for directory, option in ((self.log, "--wal-dir"), (self.server.states_dir, "--data-dir")):
            os.chown(max(directory.rglob("CURRENT")), 0, 0)  # as older releases leave it
            self.assertIn(f"owner of everything in {option}, with chown -R", self.refusal(NO_PERMISSION))
            subprocess.run(["chown", "-R", str(SERVICE), directory], check=True)
            self.assert_serves("first", *keys)

    def test_an_unreadable_record_of_the_log_is_not_taken_for_a_missing_log(self):
        self.run_and_write("key")
        (record,) = self.data.rglob("wal-dir")
        record.unlink()
        record.mkdir()
        self.tool("kvwal", "verify", self.data, code=IO)
        self.assertIn(str(record), self.said)

    def test_everything_works_on_a_share_without_modes_and_hard_links(self):
        calls = "chmod,fchmod,fchmodat,link,linkat" if os.uname().machine == "x86_64" else "fchmod,fchmodat,linkat"
        self.run_under(testenv.tool("strace", "strace"), "-D", "-f", "--seccomp-bpf", "-qq", "-o/dev/null", f"--trace={calls}",
                       f"--inject={calls}:error=EPERM")
        self.run_and_write("key")
        self.tool("kvd", "recover", "--data-dir", self.data)
        self.tool("kvsnap", "convert", self.data, self.work / "backup")
        self.tool("kvwal", "archive", self.data, "--to", self.work / "archive")
        self.tool("kvsnap", "restore", self.work / "backup", "--output-dir", self.work / "all",
                  "--initial-cluster=a=http://127.0.0.1:1,b=http://127.0.0.1:2")
        self.assertEqual(self.tool("kvsnap", "ls", self.work / "all/b").split(), ["key"])
        self.assert_serves("key")


if __name__ == "__main__":
    if "Machines" in " ".join(sys.argv) or len(sys.argv) == 1:
        enter_namespace()
    unittest.main(verbosity=2)
