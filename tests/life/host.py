"""A machine of debian.sh on which an operator works, and which can reboot or be lost."""

import os
import shlex
import signal
import subprocess

from container import PATIENCE, Container
from document_test import LoginShell
from waiting import wait_until

REBOOT = signal.SIGRTMIN + 5  # see SIGNALS in systemd(1)


class Host(Container):
    """The operator's commands go through `type`, and the test's own through `run`."""

    def __init__(self, name: str, address: str = ""):
        super().__init__(name)
        self.address = address
        self.settings = {}  # the content that the operator has left in each file
        self._terminal = None

    def type(self, command: str, exits: int | None = 0) -> str:
        """Runs a command in root's terminal, which answers prompts for a password. Returns what it shows."""
        if self._terminal is None:
            self._terminal = LoginShell(self, "root")
            self.type("cd; umask 022; stty cols 300; export NO_COLOR=1 PAGER=cat DEBIAN_FRONTEND=noninteractive; . .profile")
        self._terminal.type(command)
        code = self._terminal.exit_code()
        assert exits in (code, None), f"{self.name}# {command}\nexit code {code}, not {exits}\n{self._terminal.seen}"
        return self._terminal.seen

    def log_out(self) -> None:
        if self._terminal is not None:
            self._terminal.log_out()
            self._terminal = None

    def export(self, command: str) -> None:
        """Sets variables in the terminal, also for later logins."""
        self.type(command)
        self.append("/root/.profile", command)

    def append(self, name: str, line: str) -> None:
        with self.path(name).open("a") as file:
            print(line, file=file)

    def remember(self, name: str) -> None:
        self.settings[name] = self.path(name).read_text()

    def scp(self, command: str, target: Host) -> None:
        """The machines have no SSH. Like scp, cp gives a new file the mode of the original, and keeps the owner of an existing one."""
        print(f"{self.name}$ {command}", flush=True)
        _, *patterns, destination = shlex.split(command)
        files = [file for pattern in patterns for file in self.root.glob(pattern.lstrip("/"))]
        subprocess.run(["cp", *files, target.path(destination.partition(":")[2])], check=True)

    def begin_reboot(self) -> None:
        print(f"{self.name} reboots", flush=True)
        self.log_out()  # systemd would stop the shell, and then wait for ever for nsenter, which stops with it
        os.kill(self.systemd(), REBOOT)

    def lose(self) -> None:
        """Ends all processes at once, and for good."""
        print(f"{self.name} is lost", flush=True)
        self.log_out()
        os.kill(self.systemd(), signal.SIGKILL)
        wait_until(lambda: self.systemd() is None, f"{self.name} is off", PATIENCE)


def reboot(hosts: list) -> None:
    """Reboots the machines at the same time."""
    earlier = {host: host.systemd() for host in hosts}
    for host in hosts:
        host.begin_reboot()
    wait_until(lambda: all(host.systemd() not in (earlier[host], None) for host in hosts), "the machines boot", PATIENCE)
    for host in hosts:
        host.wait_for("systemctl is-active basic.target")
