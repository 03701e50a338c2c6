#!/usr/bin/env python3
"""export --format dir and env leave the old state or the new one: when kvctl is killed, a call fails, or the disk is full."""

import re
import signal
import subprocess
import unittest
from collections import Counter

from apply_test import CANT_CREATE, FilesTestCase, read_tree
from cli_test import OK

import mounts
import testenv

IO = 74
# The calls that change a file system, or make that durable.
CHANGES = "/^(mkdir|symlink|rename|unlink|rmdir|fchmod|fsync|ftruncate)"
STATES = {"dir": ({b"same": b"1", b"gone": b"1", b"turns": b"1"}, {b"same": b"2", b"added": b"2", b"turns/inner": b"2"}),
          "env": ({b"A": b"1", b"B": b"1"}, {b"A": b"2", b"C": b"2"})}


class Faults(FilesTestCase):
    def words(self, kind, state):
        return "export", f"{self.prefix}{kind}{state}/", "--format", kind, "--to", self.out

    def prepare(self, kind, place):
        self.out = place / kind
        for number, keys in enumerate(STATES[kind]):
            self.store(keys, self.words(kind, number)[1])

    def found(self):
        return read_tree(self.out) if self.out.is_dir() else dict(line.split(b"=") for line in self.out.read_bytes().splitlines())

    def traced(self, kind, *options):
        command = [testenv.tool("strace", "strace"), "-o", self.home / "trace", f"--trace={CHANGES}", *options, testenv.binary("kvctl")]
        return self.run_raw([*command, *self.words(kind, 1)], LSAN_OPTIONS="detect_leaks=0")  # the search for leaks needs ptrace itself

    def test_every_step_is_killed_and_fails(self):
        for kind, states in STATES.items():
            self.prepare(kind, self.home)
            self.kvctl(*self.words(kind, 0))
            entries = len(list(self.home.rglob(f"{kind}*/*")))
            self.assertEqual(self.traced(kind).returncode, OK)
            calls = Counter(re.findall(r"(?m)^(\w+)\(", (self.home / "trace").read_text()))
            seen = set()
            for fault in (f"{call}:{way}:when={number + 1}" for call in calls for number in range(calls[call])
                          for way in ("signal=KILL", "error=ENOSPC")):
                with self.subTest(kind=kind, fault=fault):
                    self.kvctl(*self.words(kind, 0))
                    self.assertEqual((self.found(), len(list(self.home.rglob(f"{kind}*/*")))), (states[0], entries))
                    done = self.traced(kind, f"--inject={fault}")
                    self.assertIn(done.returncode, (-signal.SIGKILL,) if "KILL" in fault else (OK, CANT_CREATE, IO), done.stderr)
                    self.assertIn(self.found(), states[1:] if done.returncode == OK else states)
                    seen.add(states.index(self.found()))
            self.assertEqual(seen, {0, 1})

    def test_a_mount_point_that_becomes_full(self):
        volume = mounts.mount_volume(self, self.home / "dir")
        subprocess.run([testenv.tool("mount", "mount"), "-o", "remount,size=256k", volume], check=True)
        for kind, place in (("dir", self.home), ("env", volume)):
            self.prepare(kind, place)
            self.kvctl(*self.words(kind, 0))
            before = sorted(volume.iterdir())
            self.store({b"large%d" % number: b"x" * 100_000 for number in range(3)}, self.words(kind, 1)[1])
            self.kvctl(*self.words(kind, 1), code=IO)
            self.assertIn("No space left", self.stderr)
            self.assertEqual((self.found(), sorted(volume.iterdir())), (STATES[kind][0], before))


if __name__ == "__main__":
    mounts.enter_namespace()
    unittest.main()
