"""A machine: addresses, a disk, a server, and the tools that run beside it."""

import os
import shutil
import signal
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

import testenv
from disk import Ballast, LoopDisk
from ports import free_port
from retrying import go_channel
from server import Server
from user_api import UserApi

ROOT, PASSWORD = "root", "rootpw"
DISK_ERROR_EXIT = 74
# A child is killed when the thread that started it ends, so this one starts them all.
LAUNCHER = ThreadPoolExecutor(1, "launcher")


def launch(command: list, stdin=subprocess.DEVNULL, **options) -> subprocess.Popen:
    """Starts a program in a process group of its own. It ends with the test."""
    guarded = [testenv.tool("setpriv", "util-linux"), "--pdeathsig", "KILL", "--", *map(str, command)]
    return LAUNCHER.submit(subprocess.Popen, guarded, stdin=stdin, env=testenv.environment(), start_new_session=True, **options).result()


def end(process: subprocess.Popen) -> None:
    """Kills a program of launch() with its children."""
    if process.poll() is None:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
    process.wait()


class MemberHost(Server):
    """The machine of one member. Only the operation that has claimed it (World.claim) starts, stops or pauses it, or changes its data."""

    retries = False  # its `api` does not, unlike a RetryingClient

    def __init__(self, directory: Path, flags: tuple = (), has_loop_disk: bool = False):
        flags = ("--bcrypt-cost=4", "--max-txn-ops=1000", *flags)
        super().__init__("kvd", directory.name, directory, free_port(), free_port(), flags=flags)
        self.api = UserApi(self.endpoint, ROOT, PASSWORD)
        self.go_channel = go_channel(self.endpoint)
        self.has_loop_disk, self.disk = has_loop_disk, None
        self.joins = False  # whether it was added to a running cluster
        self.scheme, self.certificates = "http", None  # for peers
        self.votes = False
        self.is_settled = False  # it has the cluster's state, and is neither joining nor leaving
        self.is_on = False  # its server is expected to run
        self.is_held = False  # an operation has stopped or paused its server
        self.started = 0.0
        self.disks = 0  # counts how often the data was replaced
        self.lock = threading.RLock()  # guards is_on, is_held, process, _tools and _ballast
        self._tools, self._has_faked_time = [], False
        self._ballast, self._was_full = None, False  # since the start of its server

    def __str__(self) -> str:
        return f"{self.name} on {self.directory.name}"

    @property
    def data_dir(self) -> Path:
        return self.directory / "disk" / "data"

    @property
    def peer_url(self) -> str:
        return f"{self.scheme}://127.0.0.1:{self.peer_port}"

    def command(self) -> list:
        words = [word.replace("-peer-urls=http:", f"-peer-urls={self.scheme}:") for word in super().command()]
        return [*words, f"--initial-cluster-state={'existing' if self.joins else 'new'}"]

    def start(self) -> MemberHost:
        with self.lock:
            self._attach_disk()
            self._clean_up()
            LAUNCHER.submit(super().start).result()
            self.is_on, self._has_faked_time = True, "FAKETIME" in self.environment
            self.is_held, self.started = False, time.monotonic()
            self._was_full = self._is_filled() and self._ballast.free == 0
        return self

    def stop(self, number: int = signal.SIGKILL) -> None:
        """Sends a signal that ends the server, and waits for the end if it is SIGKILL."""
        with self.lock:
            self.is_on, self.is_held = False, True
            if self.process:
                self.process.send_signal(number)
                if number == signal.SIGKILL:
                    self.process.wait()

    def pause(self) -> None:
        with self.lock, suppress(ChildProcessError, ProcessLookupError):  # it has ended, which the run reports
            self.is_held = True
            if self.is_running():
                super().pause()

    def resume(self) -> None:
        self.process.send_signal(signal.SIGCONT)
        self.is_held = False

    def fill_disk(self, free: int) -> Ballast | None:
        """Leaves so many bytes free, unless the disk is filled already. Hold the lock to use the result."""
        with self.lock:
            if self._is_filled() or not self.disk:
                return None
            self._was_full |= free == 0
            self._ballast = Ballast(self.disk, free)
            return self._ballast

    def has_run_out_of_space(self) -> bool:
        """Whether its server has ended because the disk was really full, and has said so."""
        return (self._was_full and self.exit_status() == DISK_ERROR_EXIT
                and "No space left on device" in self.log().rpartition("---- start")[2])

    def installed_snapshots(self) -> int:
        return self.log().count("event=snapshot-installed")

    def launch(self, command: list, **options) -> subprocess.Popen:
        """Starts a tool that uses the disk. It is killed when the machine is switched off."""
        with self.lock:
            self._tools = [*(tool for tool in self._tools if tool.poll() is None), launch(command, **options)]
            return self._tools[-1]

    def end_tools(self) -> None:
        with self.lock:
            for tool in self._tools:
                end(tool)

    def switch_off(self) -> None:
        with self.lock:
            self.stop()
            self.end_tools()

    def cut_power(self) -> None:
        with self.lock:
            self.pause()  # no program may see errors of the disk
            self.end_tools()
            self.disk.cut_power()
            self.stop()
            self.disk.unmount()
            self.disk.mount()

    def copy_data(self, target: Path) -> None:
        """Copies the directory of a running server as it is at one moment, like a snapshot of its virtual machine."""
        with self.lock:
            self.pause()
            try:
                self.end_tools()
                copy(self.data_dir, target)
            finally:
                self.resume()

    def replace_data(self, source: Path | None = None) -> None:
        """Switches the machine off and empties its disk. Then it gets the content of `source`, as if that were the same disk."""
        with self.lock:
            self.switch_off()
            self.disks += 1
            self._attach_disk()
            if self._ballast:
                self._ballast.remove()
            shutil.rmtree(self.data_dir, ignore_errors=True)
            if source:
                copy(source, self.data_dir)
                self.hide_copy()
            if self.disk:
                subprocess.run(["sync", "--file-system", self.disk.path], check=True)

    def close(self) -> None:
        self.switch_off()
        self._clean_up()
        self.api.close()
        self.go_channel.close()
        if self.disk:
            self.disk.unmount()

    def _is_filled(self) -> bool:
        return bool(self._ballast and self._ballast.exists)

    def _clean_up(self) -> None:
        """libfaketime leaves these files if a signal ends its process."""
        if self._has_faked_time:
            for name in ("faketime_shm", "sem.faketime_sem"):
                Path(f"/dev/shm/{name}_{self.process.pid}").unlink(missing_ok=True)
        self._has_faked_time = False

    def _attach_disk(self) -> None:
        self.data_dir.parent.mkdir(parents=True, exist_ok=True)
        if self.has_loop_disk and not self.disk:
            self.disk = LoopDisk(self.directory / "image", self.data_dir.parent)


def copy(source: Path, target: Path) -> None:
    subprocess.run(["cp", "--archive", source, target], check=True)
