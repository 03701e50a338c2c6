#!/usr/bin/env python3
"""The faults of the model of a disk are real to a file system. tests/bench/disk_check.py measures its speed. Needs root."""

import os
import sys
import tempfile
import time
import unittest
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import mounts
from block_devices import block_devices
from waiting import wait_until

OLD, NEW = b"o" * 8192, b"n" * 8192


def write_and_sync(path: Path, data: bytes) -> None:
    with path.open("r+b" if path.exists() else "wb", buffering=0) as file:
        file.write(data)
        os.fsync(file.fileno())


class Faults(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.thread = self.enterContext(ThreadPoolExecutor(1))
        (self.disk,) = self.enterContext(block_devices(1))
        self.disk.format_and_mount(self.root)
        self.file = self.root / "file"
        write_and_sync(self.file, OLD)

    def test_a_power_cut_keeps_only_what_was_synced(self):
        with self.file.open("r+b") as file:
            file.write(NEW)
        self.disk.cut_power()
        self.disk.reboot()
        self.assertEqual(self.file.read_bytes(), OLD)
        write_and_sync(self.file, NEW)
        self.disk.cut_power()
        self.disk.reboot()
        self.assertEqual(self.file.read_bytes(), NEW)

    def test_nothing_reaches_the_medium_without_power(self):
        self.disk.cut_power()
        self.assertRaises(OSError, write_and_sync, self.file, NEW)
        self.disk.reboot()
        self.assertEqual(self.file.read_bytes(), OLD)

    def test_a_sync_waits_for_the_end_of_a_hang(self):
        self.disk.hang()
        sync = self.thread.submit(write_and_sync, self.file, NEW)
        self.assertFalse(wait([sync], timeout=0.5).done)
        self.disk.hang(0)
        sync.result(timeout=30)

    def test_a_delay_can_be_switched_on_and_off(self):
        self.disk.delay(0.3)
        began = time.monotonic()
        write_and_sync(self.file, NEW)
        self.assertGreater(time.monotonic() - began, 0.3)
        self.disk.delay(60)
        self.disk.delay(0)
        self.thread.submit(write_and_sync, self.file, OLD).result(timeout=30)


class Cleanup(unittest.TestCase):
    def test_a_failure_during_a_hang_leaves_no_mount_and_no_loop_device(self):
        def is_attached() -> bool:
            try:
                return backing_file.read_text() == image
            except OSError:
                return False

        before = Path("/proc/self/mounts").read_text()
        with tempfile.TemporaryDirectory() as root, self.assertRaises(InterruptedError), block_devices(1) as (disk,):
            backing_file = Path("/sys/block", Path(disk.path).name, "loop/backing_file")
            image = backing_file.read_text()
            disk.format_and_mount(Path(root))
            disk.hang()
            raise InterruptedError
        self.assertEqual(Path("/proc/self/mounts").read_text(), before)
        wait_until(lambda: not backing_file.exists() or not is_attached(), "the loop device is detached")


if __name__ == "__main__":
    mounts.enter_namespace()
    unittest.main()
