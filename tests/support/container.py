"""A machine of tests/documents/debian.sh: a container with a clean Debian and its own systemd."""

import contextlib
import os
import shutil
import subprocess
from pathlib import Path

import stopwatch
import testenv

PATIENCE = round(300 * testenv.time_scale())  # seconds, for all that has no promised time
ENVIRONMENT = {"PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root", "LANG": "C.UTF-8",
               "DEBIAN_FRONTEND": "noninteractive"}


class Container:
    """Runs commands as root in /root, and installs packages. `root` is where the test finds the machine's files."""

    def __init__(self, name: str):
        self.name, self.root = name, Path(os.environ["MACHINES"]) / name

    def path(self, name: str) -> Path:
        return self.root / name.lstrip("/")

    def systemd(self) -> int | None:
        """Returns its process ID, or None while the machine is off."""
        with contextlib.suppress(FileNotFoundError, ValueError):
            return int(self.root.with_suffix(".pid").read_text())
        return None

    def enter(self) -> list:
        """Returns the prefix of a command that runs on the machine."""
        return ["nsenter", "--target", str(self.systemd()), "--all"]

    def _shell(self, command: str) -> list:
        return [*self.enter(), "bash", "-c", f"cd /root; umask 022; {command}"]

    def start(self, command: str) -> subprocess.Popen:
        """Standard error goes to the same pipe as standard output."""
        return subprocess.Popen(self._shell(command), env=ENVIRONMENT, text=True, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                stderr=subprocess.STDOUT)

    def console(self, command: str, code: int | None = 0) -> str:
        """Returns both outputs, as a console shows them. Only the last command must exit with `code`; None allows any."""
        process = self.start(command)
        output = process.communicate(timeout=2 * PATIENCE)[0]
        assert code in (process.returncode, None), f"{self.name}# {command}: exit code {process.returncode}, not {code}\n{output}"
        return output

    def attempt(self, script: str) -> subprocess.CompletedProcess:
        """The script ends at the first command that fails."""
        return subprocess.run(self._shell(f"set -e; {script}"), env=ENVIRONMENT, text=True, check=False, timeout=2 * PATIENCE,
                              stdin=subprocess.DEVNULL, capture_output=True)

    def run(self, script: str, code: int = 0) -> str:
        """Returns the standard output, or the standard error of a script that is expected to fail with `code`."""
        done = self.attempt(script)
        assert done.returncode == code, f"{self.name}# {script}: exit code {done.returncode}, not {code}\n{done.stdout}{done.stderr}"
        return done.stderr if code else done.stdout

    def wait_for(self, script: str) -> None:
        for _ in stopwatch.attempts(PATIENCE, pause=1):
            if (done := self.attempt(script)).returncode == 0:
                return
        raise AssertionError(f"{self.name}# {script}: still fails\n{done.stdout}{done.stderr}{self.journal()}")

    def configure(self, settings: str) -> None:
        self.path("/etc/kvd/kvd.conf").write_text(settings)

    def show(self, name: str) -> str:
        """Returns a property of kvd.service."""
        return self.run(f"systemctl show --value --property {name} kvd").strip()

    def journal(self) -> str:
        """Returns the last lines that the server and the backup service have logged."""
        return self.attempt("journalctl --lines 15 --unit kvd; journalctl --lines 15 --unit 'kvd-*'").stdout

    def install(self, packages: Path) -> None:
        """Takes a directory with Debian packages, or the archive."""
        if packages.is_file():
            shutil.copy(packages, self.root / "root")
            self.run("tar -xf kvd-v*.tar.gz; kvd-v*/install.sh; rm -r kvd-v*")
            return
        self.copy_packages(packages, "root/packages")
        self.run("apt-get --yes --allow-downgrades -o Dpkg::Use-Pty=0 install ./packages/*.deb; rm -r packages")

    def copy_packages(self, packages: Path, directory: str) -> None:
        shutil.copytree(packages, self.root / directory, ignore=shutil.ignore_patterns("*-dev_*", "*dbgsym*", "*.tar.gz", "*.rpm"))

    def let_apt_assume_yes(self) -> None:
        self.path("/etc/apt/apt.conf.d/yes").write_text('APT::Get::Assume-Yes "true";\n')

    def copy_rclone_and_age(self) -> None:
        """The machine's apt does not have them."""
        for program, package in (("rclone", "rclone"), ("age", "age"), ("age-keygen", "age")):
            shutil.copy(testenv.tool(program, package), self.root / "usr/bin")
