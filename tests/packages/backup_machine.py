"""A machine of `debian.sh --bare` with the packages, a backup disk, and a WebDAV server as the remote."""

import json
import os
import shutil
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from live_files import files_now

SETTINGS = "/etc/default/kvd-backup"
DISK, STORAGE = "/mnt/backup", "/srv/storage"
PATIENCE = 300  # seconds, for all that has no promised time
STORAGE_UNIT = f"""[Service]
ExecStart=/usr/bin/rclone serve webdav {STORAGE} --addr 127.0.0.1:8080 --dir-cache-time 0 --config "" --quiet
KillSignal=SIGKILL
"""
STORAGE_REMOTE = "type = webdav\nurl = http://127.0.0.1:8080\n"


class Machine:
    """Runs commands as root, and installs packages."""

    def __init__(self, name: str):
        self.root = Path(os.environ["MACHINES"]) / name

    def attempt(self, command: str) -> subprocess.CompletedProcess:
        enter = ["nsenter", "--target", self.root.with_suffix(".pid").read_text().strip(), "--all"]
        environment = {"PATH": "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root", "DEBIAN_FRONTEND": "noninteractive"}
        return subprocess.run([*enter, "bash", "-ec", f"cd /root; umask 022; {command}"], env=environment, text=True, check=False,
                              timeout=2 * PATIENCE, stdin=subprocess.DEVNULL, capture_output=True)

    def run(self, command: str, code: int = 0) -> str:
        done = self.attempt(command)
        assert done.returncode == code, f"{command}: exit code {done.returncode}, not {code}\n{done.stdout}{done.stderr}"
        return done.stderr if code else done.stdout

    def wait_for(self, command: str) -> None:
        deadline = time.monotonic() + PATIENCE
        while (done := self.attempt(command)).returncode != 0:
            assert time.monotonic() < deadline, f"{command}: still fails\n{done.stdout}{done.stderr}{self.journal()}"
            time.sleep(1)

    def journal(self) -> str:
        return self.run("journalctl --lines 15 --unit 'kvd-*'")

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
        (self.root / "etc/apt/apt.conf.d/yes").write_text('APT::Get::Assume-Yes "true";\n')

    def copy_rclone_and_age(self) -> None:
        """The machine's apt does not have them."""
        for program, package in (("rclone", "rclone"), ("age", "age"), ("age-keygen", "age")):
            shutil.copy(testenv.tool(program, package), self.root / "usr/bin")


class BackupMachine(Machine):
    """`directory`, `remote` and `key` are what the operator has configured. They are never taken from the service's report."""

    def __init__(self, packages: Path, configuration: str = ""):
        super().__init__("a")
        self.directory, self.remote, self.key = f"{DISK}/kvd", "far:bucket/kvd", "key"
        self.written = {}  # when the write of each key was acknowledged
        self.copy_rclone_and_age()
        self.install(packages)
        if configuration:
            (self.root / "etc/kvd/kvd.conf").write_text(configuration)
        (self.root / "etc/systemd/system/storage.service").write_text(STORAGE_UNIT)
        (self.root / "etc/kvd/rclone.conf").write_text(f"[far]\n{STORAGE_REMOTE}")
        # Outside of containers, systemd shares the mounts itself, so that services see later ones.
        self.run(f"""mount --make-rshared /; mkdir -p {DISK} {STORAGE}/bucket /srv/disk
            mount -t tmpfs -o size=64m,mode=755 disk /srv/disk; mount --bind /srv/disk {DISK}; mount --make-private /srv/disk
            age-keygen -o key; systemctl daemon-reload; systemctl start storage; systemctl enable --now kvd""")
        self.wait_for("rclone --config /etc/kvd/rclone.conf lsf far:bucket")
        self.write()

    def write(self) -> str:
        """Writes a new key, whose value needs new blocks on a disk, and returns it."""
        key = f"key-{len(self.written)}"
        self.run(f"kvctl --timeout {PATIENCE}s put {key} {os.urandom(5000).hex()}")
        self.written[key] = time.time()
        return key

    def destinations(self) -> dict:
        """Returns the arguments with which each is restored, by its name in the report."""
        return {"archive": self.directory} | ({"remote": f"rclone:{self.remote} --identity {self.key}"} if self.remote else {})

    def restore_command(self, place: str) -> str:
        """It creates /root/restored, and does not depend on the machine's settings, which may be broken."""
        return ("rm -rf restored; KVSNAP_CONFIG=/dev/null RCLONE_CONFIG= RCLONE_CONFIG_FAR_TYPE=alias"
                f" RCLONE_CONFIG_FAR_REMOTE={STORAGE} kvsnap restore {self.destinations()[place]} --data-dir restored >&2")

    def lack(self, place: str, until: float) -> str:
        """Returns what a restore lacks of the writes before `until`, or why it fails."""
        done = self.attempt(f"{self.restore_command(place)}; kvsnap dump restored -w jsonl || test $? = 1")
        if done.returncode != 0:
            return f"{place}: {done.stderr}"
        keys = {json.loads(line)["key"] for line in done.stdout.splitlines()}
        missing = [key for key, at in self.written.items() if at < until and key not in keys]
        return f"{place} lacks {missing}" if missing else ""

    def unencrypted_files(self) -> list:
        return [path.name for path in files_now(self.root / STORAGE[1:], "*/**/*")
                if (".snap" in path.name or ".kvlog" in path.name) and ".age" not in path.name]
