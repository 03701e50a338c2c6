"""A machine of `debian.sh --bare` with the packages, a backup disk, and a WebDAV server as the remote."""

import json
import os
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

from container import PATIENCE, Container
from live_files import files_now

SETTINGS = "/etc/default/kvd-backup"
DISK, STORAGE = "/mnt/backup", "/srv/storage"
STORAGE_UNIT = f"""[Service]
ExecStart=/usr/bin/rclone serve webdav {STORAGE} --addr 127.0.0.1:8080 --dir-cache-time 0 --config "" --quiet
KillSignal=SIGKILL
"""
STORAGE_REMOTE = "type = webdav\nurl = http://127.0.0.1:8080\n"


class BackupMachine(Container):
    """`directory`, `remote` and `key` are what the operator has configured. They are never taken from the service's report."""

    def __init__(self, packages: Path, configuration: str = ""):
        super().__init__("a")
        self.directory, self.remote, self.key = f"{DISK}/kvd", "far:bucket/kvd", "key"
        self.written = {}  # when the write of each key was acknowledged
        self.copy_rclone_and_age()
        self.install(packages)
        if configuration:
            self.configure(configuration)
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
