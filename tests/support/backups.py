"""What the tests of backups have in common."""

import json
import os
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

import testenv
from ports import free_port
from server import SANITIZER_REPORT, Server
from waiting import wait_until

OK, NO, USAGE, DATA, NO_INPUT, UNAVAILABLE, CANT_CREATE, NO_PERMISSION, CONFIG, LIMIT = 0, 1, 64, 65, 66, 69, 73, 77, 78, 79


def moment() -> str:
    """Returns a time after everything that has been written, and before everything that will be."""
    time.sleep(0.002)
    now = time.time_ns() // 1_000_000
    time.sleep(0.002)
    return time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(now // 1000)) + f".{now % 1000:03}Z"


class BackupTest(unittest.TestCase):
    def setUp(self):
        temporary = tempfile.TemporaryDirectory(prefix="kvd-backup-")
        self.addCleanup(temporary.cleanup)
        self.directory = Path(temporary.name)
        self.backups = self.directory / "backups"
        self.environment = {}
        self.said = ""
        self.count = 0

    def run_tool(self, name: str, *arguments, code: int | None = OK) -> str:
        """Returns the standard output, and keeps the standard error in `said`."""
        done = subprocess.run([testenv.binary(name), *map(str, arguments)], capture_output=True, check=False, text=True,
                              env=testenv.environment(**self.environment), timeout=120 * testenv.time_scale())
        self.said = done.stderr
        if code is not None:
            self.assertEqual(done.returncode, code, f"{name} {arguments}: {done.stdout}{done.stderr}")
        return done.stdout

    def launch(self, *command) -> subprocess.Popen:
        """Starts a program that ends with the test. Its output is in `process.log`."""
        log = self.unused_path()
        with open(log, "wb") as output:
            process = subprocess.Popen([testenv.tool("setpriv", "util-linux"), "--pdeathsig", "KILL", "--", *map(str, command)],
                                       stdout=output, stderr=output, env=testenv.environment(**self.environment))
        process.log = log
        self.addCleanup(lambda: self.assertNotRegex(log.read_text(), SANITIZER_REPORT))
        self.addCleanup(end, process)
        return process

    def unused_path(self) -> Path:
        self.count += 1
        return self.directory / f"file-{self.count}"

    def members(self, names: str, *flags: str) -> list:
        """Returns the members of a cluster, which are not started yet."""
        servers = [Server(kind="kvd", name=name, directory=self.directory / name, client_port=free_port(), peer_port=free_port(),
                          flags=flags) for name in names]
        for server in servers:
            server.initial_cluster = ",".join(f"{one.name}=http://127.0.0.1:{one.peer_port}" for one in servers)
            self.addCleanup(lambda one=server: self.assertEqual(one.sanitizer_reports(), ""))
            self.addCleanup(server.kill)
        return servers

    def follow(self, server: Server, backups: Path | None = None) -> subprocess.Popen:
        archive = (backups or self.backups) / "log"
        return self.launch(testenv.binary("kvwal"), "archive", server.data_dir, "--to", archive, "--follow")

    def make_key(self, path: Path) -> str:
        """Creates a private key of age, and returns the public one."""
        keygen = testenv.tool("age-keygen", "age")
        subprocess.run([keygen, "-o", path], check=True, capture_output=True)
        return subprocess.check_output([keygen, "-y", path], text=True).strip()

    def archive_keys(self, server: Server, *keys: str) -> None:
        """Writes the keys, and returns when they are in the archive."""
        for key in keys:
            self.run_tool("kvctl", "put", key, "v", "--endpoints", server.endpoint, "--timeout=60s")
        wait_until(lambda: self.run_tool("kvwal", "archive", server.data_dir, "--to", self.backups / "log") and
                   self.run_tool("kvwal", "grep", keys[-1], self.backups / "log", code=None), "the write")

    def wrap(self, program: str, script: str) -> None:
        """Makes the tools run a script before each call of a program, which is $real there."""
        path = self.directory / "bin" / program
        path.parent.mkdir(exist_ok=True)
        path.write_text(f'#!/bin/sh\nreal={testenv.tool(program, program)}\n{script}\nexec "$real" "$@"\n')
        path.chmod(0o700)
        self.environment["PATH"] = f"{path.parent}:{os.environ['PATH']}"

    def status(self, location=None, *options) -> dict:
        return json.loads(self.run_tool("kvsnap", "status", location or self.backups, "-w", "json", *options, code=None) or "{}")

    def wait_until_restorable(self, when: str, location=None) -> None:
        def is_restorable() -> bool:
            # A time without milliseconds sorts after those of the same second that have some.
            ends = [period["until"] for period in self.status(location).get("periods", [])]
            return any((until if "." in until else until.replace("Z", ".000Z")) >= when for until in ends) or time.sleep(0.3)

        wait_until(is_restorable, lambda: f"{when} in {self.status(location)}: {self.said}")

    def keys_in(self, source) -> dict:
        found = json.loads(self.run_tool("kvsnap", "dump", source, "-w", "json", code=None) or self.fail(self.said))
        return {key["key"]: key["value"] for key in found}

    def restored(self, source, *options, code: int | None = OK) -> dict:
        """Restores a state, and returns its keys. Without a `code`, the restore may fail."""
        target = self.unused_path()
        self.run_tool("kvsnap", "restore", source, "--data-dir", target, *options, code=code)
        if code is not None:
            self.assertEqual(target.exists(), code == OK)
        said, keys = self.said, self.keys_in(target) if target.exists() else {}
        self.said = said
        return keys


def start(servers: list) -> None:
    for server in servers:
        server.start()
    for server in servers:
        server.wait_healthy(30)


def end(process: subprocess.Popen) -> None:
    process.kill()
    process.wait()
