"""A file system on a loop device, whose power can be cut, and which can be filled."""

import errno
import fcntl
import os
import shutil
import struct
import subprocess
import tempfile
from pathlib import Path

import testenv
from waiting import wait_until

LOOP_MAJOR = 7
SHUTDOWN, WITHOUT_FLUSH = 0x8004587D, 2  # EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH
BYTES = 4 << 30  # sparse; with less free space, a member writes its state in another way
FORMAT = ("-q", "-m", "0", "-N", "8192", "-E", "lazy_itable_init=1,lazy_journal_init=1")  # no blocks are reserved for root


class LoopDisk:
    def __init__(self, image: Path, path: Path):
        self.image, self.path = image, path
        path.mkdir(parents=True, exist_ok=True)
        with open(image, "wb") as file:
            file.truncate(BYTES)
        subprocess.run([testenv.tool("mkfs.ext4", "e2fsprogs"), *FORMAT, image], check=True, capture_output=True)
        self.mount()

    def mount(self) -> None:
        subprocess.run([testenv.tool("mount", "mount"), "-o", "loop,discard,noinit_itable", self.image, self.path],
                       check=True, capture_output=True)

    def unmount(self) -> None:
        """Waits for processes that were killed, but still have files."""
        command = [testenv.tool("umount", "mount"), self.path]
        wait_until(lambda: not self.path.is_mount() or subprocess.run(command, capture_output=True).returncode == 0,
                   f"{self.path} is unmounted", 120)

    def cut_power(self) -> None:
        """Drops all that was not flushed. Refuses every file system but the one in this disk's image."""
        descriptor = os.open(self.path, os.O_RDONLY | os.O_DIRECTORY)
        try:
            device = os.fstat(descriptor).st_dev
            backing = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/loop/backing_file")
            if os.major(device) != LOOP_MAJOR or not self.image.samefile(backing.read_text().rstrip("\n")):
                raise RuntimeError(f"{self.path} is not on the loop device of {self.image}")
            fcntl.ioctl(descriptor, SHUTDOWN, struct.pack("I", WITHOUT_FLUSH))
        finally:
            os.close(descriptor)


class Ballast:
    """A file that takes all but `free` bytes of a disk. It takes no space in the image, and survives a power cut."""

    def __init__(self, disk: LoopDisk, free: int):
        if not disk.path.is_mount():
            raise RuntimeError(f"{disk.path} is not mounted")
        self.path, self.free, self.exists, self._given = disk.path / "ballast", free, True, 0
        with open(self.path, "wb") as file:
            try:
                os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(disk.path).free - free if free else BYTES)
            except OSError as error:
                if error.errno != errno.ENOSPC:  # the file keeps what it has got
                    raise
            os.fsync(file.fileno())

    def give_way(self, most: int) -> None:
        """Shrinks until as much is free as at first, but by at most so many bytes in all."""
        if self.exists and (step := min(self.free - shutil.disk_usage(self.path).free, most - self._given)) >= 1 << 20:
            self._given += step
            self._truncate(self.path.stat().st_size - step)

    def remove(self) -> None:
        if self.exists:
            self._truncate(0)
            self.exists = False

    def _truncate(self, size: int) -> None:
        with open(self.path, "r+b") as file:
            file.truncate(size)
            os.fsync(file.fileno())


def has_loop_devices() -> bool:
    with tempfile.TemporaryDirectory(prefix="kvd-soak-") as directory:
        try:
            LoopDisk(Path(directory, "image"), Path(directory, "disk")).unmount()
        except (subprocess.CalledProcessError, testenv.MissingTool):
            return False
    return True
