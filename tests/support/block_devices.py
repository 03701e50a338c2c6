"""Block devices with the speed and the faults of disk_model.py, and a cluster whose members each have ext4 on one.

They need root, /dev/fuse, loop devices, and a private mount namespace. However the process ends, nothing stays behind: the mounts end with
the namespace, a loop device with its last user, and a model with its input.
"""

import ctypes
import errno
import fcntl
import os
import struct
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from stat import S_IFREG
from typing import Any

import disk_model
import testenv
from cluster import Cluster
from server import Server

DEVICE_BYTES = 2 << 30  # only what has been written takes memory
HANG_SECONDS = 60  # every hang ends, because the kernel waits for the disk when it removes the mounts of a killed test
ATTACH_ATTEMPTS = 20
# From linux/loop.h, sys/mount.h and linux/fs.h.
LOOP_CTL_GET_FREE, LOOP_CONFIGURE, LO_FLAGS_AUTOCLEAR, LO_FLAGS_DIRECT_IO = 0x4C82, 0x4C0A, 4, 16
LOOP_CONFIG = struct.Struct("=II52xI240x")  # file, block size, flags
MNT_DETACH, BLKFLSBUF = 2, 0x1261


@dataclass(frozen=True)
class Speed:
    latency_seconds: float = 0.001
    requests_per_second: float = 3000
    bytes_per_second: float = 125e6


CLOUD_VOLUME = Speed()


def require() -> None:
    """Raises MissingTool if this machine cannot have such devices."""
    testenv.tool("mkfs.ext4", "e2fsprogs")
    if os.geteuid() != 0 or not all(os.access(path, os.W_OK) for path in ("/dev/fuse", "/dev/loop-control")):
        raise testenv.MissingTool("the models of disks need root, /dev/fuse and loop devices")


def call_libc(name: str, *arguments: object) -> None:
    if getattr(ctypes.CDLL(None, use_errno=True), name)(*arguments) != 0:
        raise OSError(ctypes.get_errno(), f"{name}{arguments}: {os.strerror(ctypes.get_errno())}")


def attach(image: Path) -> tuple[str, int]:
    """Returns the path and a descriptor of a new loop device, which goes away once it is neither open nor mounted."""
    with open(image, "r+b", buffering=0) as file, open("/dev/loop-control", "rb", buffering=0) as control:
        config = LOOP_CONFIG.pack(file.fileno(), disk_model.BLOCK_BYTES, LO_FLAGS_AUTOCLEAR | LO_FLAGS_DIRECT_IO)
        for _ in range(ATTACH_ATTEMPTS):
            path = f"/dev/loop{fcntl.ioctl(control, LOOP_CTL_GET_FREE)}"
            loop = os.open(path, os.O_RDWR)
            try:
                fcntl.ioctl(loop, LOOP_CONFIGURE, config)
                return path, loop
            except OSError as error:
                os.close(loop)
                if error.errno != errno.EBUSY:  # which means that another process was quicker
                    raise
    raise OSError(errno.EBUSY, f"no free loop device in {ATTACH_ATTEMPTS} attempts")


class BlockDevice:
    """A loop device at `path`, on a file that a model serves. Create it with block_devices()."""

    def __init__(self, image: Path, speed: Speed, cleanup: ExitStack):
        self._mount_point: Path | None = None
        image.touch()
        fuse = os.open("/dev/fuse", os.O_RDWR | os.O_NONBLOCK)
        try:
            # The last process of a mount namespace unmounts its file systems, and so waits for their disks. It must not be a model, which
            # would wait for itself. So each model has its own namespace, and starts before any file system is mounted on a device.
            command = [testenv.tool("unshare", "util-linux"), "--mount", sys.executable, "-B", disk_model.__file__,
                       *map(str, (fuse, DEVICE_BYTES, speed.latency_seconds, speed.requests_per_second, speed.bytes_per_second))]
            call_libc("mount", b"disk", bytes(image), b"fuse", 0, f"fd={fuse},rootmode={S_IFREG:o},user_id=0,group_id=0".encode())
            cleanup.callback(call_libc, "umount2", bytes(image), MNT_DETACH)
            self._model = cleanup.enter_context(
                subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, pass_fds=[fuse]))
        finally:
            os.close(fuse)
        self.path, self._loop = attach(image)
        cleanup.callback(self._remove)

    def format_and_mount(self, mount_point: Path) -> None:
        # Otherwise the kernel would zero the inode tables in the background, during the measurement.
        subprocess.run([testenv.tool("mkfs.ext4", "e2fsprogs"), "-q", "-E", "nodiscard,assume_storage_prezeroed=1", self.path], check=True)
        mount_point.mkdir(parents=True, exist_ok=True)
        self._mount(mount_point)

    def delay(self, seconds: float) -> None:
        """From now on, each request takes this much longer than the speed of the device says."""
        self._command(f"delay {seconds}")

    def hang(self, seconds: float = HANG_SECONDS) -> None:
        """No request completes for this long; 0 ends a hang."""
        self._command(f"hang {seconds}")

    def cut_power(self) -> None:
        """All requests fail, and nothing more reaches the medium."""
        self._command("off")

    def reboot(self) -> None:
        """After a power cut, drops all that the kernel has cached, and mounts what is on the medium. No file may be open."""
        mount_point = self._unmount()
        fcntl.ioctl(self._loop, BLKFLSBUF)  # the device has a page cache of its own
        self._command("on")
        if mount_point:
            self._mount(mount_point)

    def _mount(self, mount_point: Path) -> None:
        call_libc("mount", self.path.encode(), bytes(mount_point), b"ext4", 0, None)
        self._mount_point = mount_point

    def _unmount(self, flags: int = 0) -> Path | None:
        mount_point, self._mount_point = self._mount_point, None
        if mount_point:
            call_libc("umount2", bytes(mount_point), flags)
        return mount_point

    def _remove(self) -> None:
        try:
            if self._model.poll() is None:
                self._command("on")
            self._unmount(MNT_DETACH)
        finally:
            os.close(self._loop)

    def _command(self, line: str) -> None:
        assert self._model.stdin and self._model.stdout
        print(line, file=self._model.stdin, flush=True)
        if not self._model.stdout.readline():
            raise OSError(f"the model of {self.path} has ended with {self._model.wait()}")


@contextmanager
def block_devices(count: int, speed: Speed = CLOUD_VOLUME) -> Iterator[list[BlockDevice]]:
    """Yields empty devices. A process can have only one such set at a time."""
    require()
    with tempfile.TemporaryDirectory(prefix="kvd-disks-") as directory, ExitStack() as cleanup:
        yield [BlockDevice(Path(directory, str(number)), speed, cleanup) for number in range(count)]


class ClusterOnDisks(Cluster):
    """The data directory of each member is the root of an ext4 on its device in `disks`."""

    def __init__(self, kind: str, size: int, **options: Any):
        super().__init__(kind, size, **options)
        self.disks: dict[Server, BlockDevice] = {}
        self._devices = ExitStack()

    def start(self) -> None:
        self.disks = dict(zip(self.servers, self._devices.enter_context(block_devices(len(self.servers))), strict=True))
        for server, disk in self.disks.items():
            disk.format_and_mount(server.data_dir)
        super().start()

    def cut_power(self, servers: list[Server]) -> None:
        """Stops these machines, and boots them without starting the members. No member lives to see an error of its disk."""
        for server in servers:
            self.disks[server].hang()
        for server in servers:
            if server.process:
                server.process.kill()  # a thread that waits for its disk ends only with the request
        for server in servers:
            self.disks[server].cut_power()
        for server in servers:
            server.kill()
            self.disks[server].reboot()

    def __exit__(self, *exception: Any) -> None:
        try:
            with self._devices:
                for server, disk in self.disks.items():
                    if server.process:
                        server.process.kill()
                    disk.delay(0)
                    disk.hang(0)
                for server in self.servers:
                    server.kill()
        finally:
            super().__exit__(*exception)
