#!/usr/bin/env python3
"""Interrupts the commands that write backups and data directories, and then repeats them.

A step is a system call of the main thread that changes or syncs a file, or a run of rclone or age. KVD_STEPS=all tries each
with a signal that can be caught, SIGKILL and a power cut. A number tries so many of these for each command, chosen by KVD_SEED, without
the steps inside databases that are being built. Power cuts need loop devices.
"""

import os
import random
import re
import shutil
import signal
import subprocess
import sys
import unittest
from collections import Counter
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "soak"))
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from backups import CANT_CREATE, NO_INPUT, OK, BackupTest, end
from disk import LoopDisk, has_loop_devices
from mounts import enter_namespace
from waiting import wait_until

CALLS = "/^(mkdir|rename|link|unlink|rmdir|fsync|fdatasync|flock|ftruncate)(at|at2)?$"
STEPS, SEED = os.environ.get("KVD_STEPS", "2"), os.environ.get("KVD_SEED", "1")
KEYS = {"saved": "v", "archived": "v"}
IN_DATABASE = re.compile(r"(\.partial|-kvd-scratch-).*/(snap/db|state|first|wal|\d+)[/>]|/(\d+\.\w+|MANIFEST-\d+|CURRENT)>")
TEMPORARY = re.compile(r"\.part$|\.partial|-kvd-scratch-|unfinished-restore")


class Interruptions(BackupTest):
    def setUp(self):
        super().setUp()
        self.volume, self.disk = self.directory / "volume", None
        if has_loop_devices():
            self.disk = LoopDisk(self.directory / "image", self.volume)
            self.addCleanup(self.disk.unmount)
        else:
            print("power cuts are left out: there are no loop devices", file=sys.stderr)
        self.place = self.volume / "place"
        self.environment = {"TMPDIR": str(self.place), "RCLONE_CONFIG": ""}
        self.server = self.members("a")[0].start().wait_healthy(60)
        self.archive_keys(self.server, "saved")
        self.run_tool("kvsnap", "backup", self.server.data_dir, "--to", self.backups)
        self.archive_keys(self.server, "archived")
        self.file, self.key = self.directory / "whole.snap", self.directory / "key.txt"
        self.run_tool("kvsnap", "convert", self.server.data_dir, self.file)
        self.pid, self.runs, self.trace = (self.directory / name for name in ("pid", "runs", "trace"))
        for program in ("rclone", "age"):
            self.wrap(program, f'echo >>{self.runs}\n[ "$(wc -l <{self.runs})" != "$RUN" ] || '
                               f'{{ "$real" "$@"; kill -s "$SIGNAL" "$(cat {self.pid})"; exec sleep 60; }}')

    def traced(self, command, *options, **variables):
        self.runs.write_text("")
        words = ["sh", "-c", f'echo $$ >{self.pid}; exec env --default-signal "$@"', "sh", testenv.tool("strace", "strace"), "-D",
                 "-o", self.trace, f"--trace={CALLS}", *options, testenv.binary(command[0]), *command[1:]]
        return subprocess.run(words, env=testenv.environment(**self.environment, **variables), capture_output=True, text=True,
                              check=False, timeout=120)

    def temporary_files(self):
        return [path for path in self.place.rglob("*") if TEMPORARY.search(str(path.relative_to(self.place)))]

    def sweep(self, command, check, prepare=lambda: None, is_finished=lambda: False):
        """`is_finished` examines what an interruption has left. If it returns true, the command must refuse to run again."""
        def reset():
            shutil.rmtree(self.place, ignore_errors=True)
            self.place.mkdir(parents=True)
            prepare()
            subprocess.run(["sync", "--file-system", self.place], check=True)

        def cut_power():
            self.disk.cut_power()
            self.disk.unmount()
            self.disk.mount()

        reset()
        whole = self.traced(command, "--decode-fds")
        self.assertEqual(whole.returncode, OK, whole.stderr)
        counts, steps = Counter(), [("run", number + 1) for number in range(len(self.runs.read_text()))]
        for call, arguments in re.findall(r"^(\w+)\((.*)", self.trace.read_text(), re.MULTILINE):
            counts[call] += 1
            if STEPS == "all" or not IN_DATABASE.search(arguments):
                steps.append((call, counts[call]))
        if self.disk:
            cut_power()
        check()
        numbers = random.Random(SEED)
        cases = [(call, number, way) for call, number in steps
                 for way in (numbers.choice(("INT", "TERM", "HUP")), "KILL", *["power"] * bool(self.disk))]
        hits = 0
        for call, number, way in numbers.sample(cases, len(cases)):
            if str(hits) == STEPS:
                break
            with self.subTest(f"{way} at {call} {number}"):
                reset()
                name = "KILL" if way == "power" else way
                done = (self.traced(command, RUN=str(number), SIGNAL=name) if call == "run" else
                        self.traced(command, f"--inject={call}:signal={name}:when={number}"))
                hits += done.returncode != OK
                # The number of steps can differ a little between runs.
                self.assertIn(done.returncode, (OK, -signal.Signals[f"SIG{name}"]), done.stderr)
                if way == "power":
                    cut_power()
                if name != "KILL":
                    self.assertEqual([one for one in self.temporary_files() if one.is_file() and one.name != "unfinished-restore"], [])
                self.run_tool(*command, code=CANT_CREATE if is_finished() else OK)
                self.assertEqual(self.temporary_files(), [])
                check()
        print(f"{self.id()}: seed {SEED}, {hits} of {len(cases)} interruptions", file=sys.stderr)
        self.assertGreater(hits, 0)

    def has_keys(self, source):
        self.assertEqual((self.keys_in(source), self.said), (KEYS, ""))

    def kvd_refuses(self, directory, *flags):
        server = self.members("z", f"--data-dir={directory}", *flags)[0]
        server.log_path.unlink(missing_ok=True)
        self.assertNotEqual(server.start().wait_exit(60), OK)
        self.assertIn("run kvsnap restore again", server.log())

    def sweep_restore(self, *flags, source=None, folders=(), members=("data",)):
        def is_finished():
            missing = [name for name in members if not (self.place / name / "member/snap/db/identity").exists()]
            # Until its marker is written, the restore has not begun.
            if missing and any(path.stat().st_size or path.parent.name == "data.partial"
                               for path in self.place.glob("data*/**/unfinished-restore")):
                self.kvd_refuses(self.place / missing[0], *(flag for flag in flags if flag.startswith("--wal-dir")))
            elif missing:
                self.assertEqual([path for path in self.place.rglob("*") if path.is_file() and path.name != "unfinished-restore"], [])
            return not missing

        target = "--data-dir" if len(members) == 1 else "--output-dir"
        self.sweep(("kvsnap", "restore", source or self.file, target, self.place / "data", *flags),
                   lambda: [self.has_keys(self.place / name) for name in members],
                   lambda: [(self.place / name).mkdir() for name in folders], is_finished)

    def uploaded(self):
        self.run_tool("kvsnap", "upload", self.backups, "--remote", self.directory / "remote", "--encrypt-to", self.make_key(self.key))
        return self.directory / "remote"

    def test_restore_from_a_remote(self):
        self.sweep_restore(f"--identity={self.key}", source=self.uploaded())

    def test_restore_with_a_separate_log(self):
        self.sweep_restore(f"--wal-dir={self.place}/log", folders=["data"])

    def test_restore_to_the_folder_member(self):
        self.sweep_restore(folders=["data", "data/member"])

    def test_restore_of_all_members(self):
        self.sweep_restore("--initial-cluster=x=http://127.0.0.1:1,y=http://127.0.0.1:2", folders=["data"], members=["data/x", "data/y"])

    def test_a_restore_excludes_others_and_its_marker_outlasts_a_failed_attempt(self):
        data, pipe = self.place / "data", self.directory / "pipe"
        os.mkfifo(pipe)
        first = self.launch(testenv.binary("kvsnap"), "restore", pipe, "--data-dir", data)
        marker = self.place / "data.partial/unfinished-restore"
        wait_until(lambda: marker.exists() and f" {first.pid} " in Path("/proc/locks").read_text(), "the lock")
        self.run_tool("kvsnap", "restore", self.file, "--data-dir", data, code=CANT_CREATE)
        end(first)
        data.mkdir()
        self.kvd_refuses(data)
        self.run_tool("kvsnap", "restore", self.directory / "misspelt", "--data-dir", data, code=NO_INPUT)
        self.kvd_refuses(data)
        self.run_tool("kvsnap", "restore", self.file, "--data-dir", data)
        self.assertEqual(self.temporary_files(), [])
        self.members("z", f"--data-dir={data}")[0].start().wait_healthy(60)

    def test_a_link_in_place_of_the_working_directory_is_not_followed(self):
        pipe, partial = self.directory / "pipe", self.place / "data.partial"
        os.mkfifo(pipe)
        process = self.launch(testenv.binary("kvsnap"), "restore", pipe, "--data-dir", self.place / "data")
        self.enterContext(open(pipe, "r+b", buffering=0))
        wait_until(lambda: f" {process.pid} " in Path("/proc/locks").read_text(), "the lock")
        partial.rename(self.place / "moved")
        partial.symlink_to(self.backups)
        process.terminate()
        process.wait(60)
        self.assertEqual(self.restored(self.backups), KEYS)

    def test_test(self):
        self.sweep(("kvsnap", "test", self.uploaded(), "--identity", self.key, "--max-loss=24h"), lambda: None)

    def has_backups(self, name="backups", *options):
        self.assertEqual(self.restored(self.place / name, *options), KEYS)

    def copy_backups(self):
        shutil.copytree(self.backups, self.place / "backups")

    def test_backup_and_prune(self):
        self.sweep(("kvsnap", "backup", self.server.data_dir, "--to", self.place / "backups", "--keep-days=0"),
                   self.has_backups, self.copy_backups)

    def test_archive(self):
        self.sweep(("kvwal", "archive", self.server.data_dir, "--to", self.place / "backups/log"), self.has_backups,
                   lambda: shutil.copytree(self.backups, self.place / "backups", ignore=shutil.ignore_patterns("log")))

    def test_upload(self):
        self.sweep(("kvsnap", "upload", self.place / "backups", "--remote", self.place / "remote", "--encrypt-to", self.make_key(self.key)),
                   lambda: self.has_backups("remote", "--identity", self.key), self.copy_backups)

    def test_commands_that_write_one_file(self):
        output = self.place / "new.snap"
        for command in (("kvsnap", "convert", self.file), ("kvctl", "snapshot", "save", "--endpoints", self.server.endpoint)):
            self.sweep((*command, output), lambda: self.has_keys(output), is_finished=lambda: output.exists() and self.has_keys(output))
        self.server.terminate()
        for path in self.server.states_dir.glob("*/MANIFEST-*"):
            path.write_bytes(b"damaged")
        self.sweep(("kvsnap", "salvage", "--auth=off", self.server.data_dir, output), lambda: self.has_keys(output),
                   is_finished=output.exists)


if __name__ == "__main__":
    enter_namespace()
    unittest.main(verbosity=1)
