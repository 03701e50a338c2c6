"""A virtual machine without KVM. It reaches no network; this machine reaches its shell and its API server through ports on loopback."""

import os
import signal
import socket
import subprocess
import time
from pathlib import Path

import machines
import testenv
from ports import free_port

TIME_LIMIT_SECONDS = 1800  # for one command or condition; the machine is slow, and slower on a busy host
KERNEL_OPTIONS = ("root=/dev/nvme0n1 rw console=ttyS0 quiet panic=-1 net.ifnames=0 mitigations=off norandmaps init_on_alloc=0 "
                  "tsc=reliable no_timer_check cryptomgr.notests audit=0 apparmor=0")
NETWORK = "restrict=on,ipv6=off,net=10.0.0.0/24,host=10.0.0.254,dns=10.0.0.253,dhcpstart=10.0.0.100"


def copy_disk(source: Path, target: Path) -> None:
    machines.run("cp", "--sparse=always", source, target)


class VirtualMachine:
    """`logs` is a directory. It gets the console, and all commands with their output."""

    def __init__(self, disk: Path, kernel: Path, logs: Path):
        self._disk, self._kernel, self._logs = disk, kernel, logs
        self._shell_port, self.api_port = free_port(), free_port()
        self._process: subprocess.Popen | None = None

    def boot(self) -> None:
        console = self._logs / "console.log"
        console.write_text("")
        forwarded = f"hostfwd=tcp:127.0.0.1:{self._shell_port}-10.0.0.1:23,hostfwd=tcp:127.0.0.1:{self.api_port}-10.0.0.1:6443"
        self._process = subprocess.Popen([
            "setpriv", "--pdeathsig=KILL", testenv.tool("qemu-system-x86_64", "qemu-system-x86"),
            "-nodefaults", "-no-reboot", "-display", "none", "-serial", f"file:{console}",
            "-machine", "q35", "-accel", "tcg,tb-size=1024", "-cpu", "qemu64", "-smp", "1", "-m", "4G",
            # The clock counts instructions, so a busy host lets no time limit in the machine expire. It falls behind the host's clock.
            "-icount", "shift=0,sleep=on",
            "-kernel", self._kernel, "-append", KERNEL_OPTIONS,
            # The host does not crash, so its cache can stand for the disk.
            "-drive", f"file={self._disk},format=raw,if=none,id=disk,cache=unsafe", "-device", "nvme,drive=disk,serial=1",
            "-netdev", f"user,id=lan,{NETWORK},{forwarded}", "-device", "virtio-net-pci,netdev=lan,romfile="], stdin=subprocess.DEVNULL)
        self.eventually(lambda: b"the network is up" in console.read_bytes(), "the machine boots")

    def cut_power(self) -> None:
        """The machine loses its memory, and so all that its kernel has not yet written. The disk keeps every write, flushed or not."""
        if self._process:
            self._process.kill()
            self._process.wait()

    def is_running(self) -> bool:
        return self._process is not None and self._process.poll() is None

    def save_disk(self, copy: Path) -> None:
        self.run("sync")
        self._process.send_signal(signal.SIGSTOP)
        copy_disk(self._disk, copy)
        self._process.send_signal(signal.SIGCONT)

    def cpu_seconds(self) -> float:
        """Returns the CPU time of this program and of all that it has started."""
        ticks = sum(map(int, Path(f"/proc/{self._process.pid}/stat").read_text().split()[13:15])) if self.is_running() else 0
        return sum(os.times()[:4]) + ticks / os.sysconf("SC_CLK_TCK")

    def log(self, text: str) -> None:
        with open(self._logs / "commands.log", "a", encoding="utf-8") as file:
            print(time.strftime("[%T]"), text.rstrip(), file=file)

    def run(self, script: str, seconds: float = TIME_LIMIT_SECONDS) -> str:
        """Runs a script with `bash -e` as root. It must succeed. Returns its output and its error messages."""
        self.log(f"machine# {script}")
        with socket.create_connection(("127.0.0.1", self._shell_port), timeout=seconds) as shell:
            shell.sendall(script.encode() + b"\0")
            output, _, code = shell.makefile(encoding="utf-8", errors="replace").read().removesuffix("\n").rpartition("\n")
        self.log(output)
        if code != "0":
            raise AssertionError(f"{script}\nended with {code}:\n{output[-3000:]}")
        return output

    def eventually(self, function, what: str, errors: tuple = ()):
        """Returns the first result of the function that is true. It is called rarely, because each request is work for the machine."""
        deadline, problem = time.monotonic() + TIME_LIMIT_SECONDS, ""
        self.log(f"waiting until {what}")
        while self.is_running() and time.monotonic() < deadline:
            try:
                if result := function():
                    return result
            except errors as error:
                problem = f" ({error})"
            time.sleep(3)
        raise AssertionError(f"waited in vain until {what}{problem}" if self.is_running() else f"qemu has ended before {what}")
