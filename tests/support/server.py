"""A real server, kvd or etcd, as a child process that ends with the test."""

import http.client
import os
import re
import signal
import subprocess
from dataclasses import dataclass, field
from pathlib import Path

import stopwatch
import testenv
from certificates import Certificates
from waiting import wait_until

SANITIZER_REPORT = re.compile(
    r"ERROR: (Address|Leak)Sanitizer|WARNING: ThreadSanitizer|check failed", re.IGNORECASE
)
KINDS = ("kvd", "etcd")


def flags_for_users(kind: str) -> tuple:
    """Returns the options for a server whose users or roles a test changes.

    Until its next commit, etcd 3.5 may read an older version of one that has changed twice, so it must commit each change.
    """
    return ("--backend-batch-limit=1",) if kind == "etcd" and testenv.etcd_is("3.5") else ()


def home_of(data_dir: Path) -> Path:
    """Returns the directory with everything but the log (libkv/directory/FORMAT.md)."""
    database = data_dir / "member/snap/db"
    if (data_dir / "snap").exists() and not any(data_dir.glob("member/snap/*/identity")):
        return data_dir
    return database if database.is_dir() or not database.exists() else database.with_name("kvd")


class ServerFailed(Exception):
    """A server did not behave as expected. The message contains the end of its log."""


@dataclass(eq=False)
class Server:
    """Addresses and directory stay the same when the process ends: start() after kill() is a restart."""

    kind: str
    name: str
    directory: Path
    client_port: int
    peer_port: int
    initial_cluster: str = ""
    token: str = "kvd-test"
    flags: tuple = ()
    environment: dict = field(default_factory=dict)
    tls: Certificates | None = None  # for peers, and for a second client port
    tls_port: int = 0
    program: str = ""  # path of another build of kvd, instead of the one under test
    ip_address: str = "127.0.0.1"
    namespace: str = ""  # the network namespace of the process, if it has its own
    process: subprocess.Popen | None = None
    starts: int = 0
    has_pipes: bool = False  # for standard input and output

    @property
    def endpoint(self) -> str:
        return f"{self.ip_address}:{self.client_port}"

    @property
    def data_dir(self) -> Path:
        return self.directory / "data"

    @property
    def home(self) -> Path:
        return home_of(self.data_dir)

    @property
    def states_dir(self) -> Path:
        return self.home / "snap"

    @property
    def log_dir(self) -> Path:
        """The default directory of the Raft log."""
        return self.data_dir / ("wal" if self.home == self.data_dir else "member/wal")

    @property
    def log_path(self) -> Path:
        return self.directory / "log"

    def hide_copy(self) -> None:
        """Removes the signs that the log was copied. The member then starts as on a disk that was reverted to a snapshot."""
        (self.log_dir / "inodes").unlink(missing_ok=True)
        for path in self.log_dir.rglob("*"):
            path.touch()

    def command(self) -> list:
        program = self.program or (
            testenv.binary("kvd") if self.kind == "kvd" else testenv.tool("etcd", "etcd-server")
        )
        peer_url = f"{'https' if self.tls else 'http'}://{self.ip_address}:{self.peer_port}"
        client_url = f"http://{self.endpoint}"
        tls_url = f"https://{self.ip_address}:{self.tls_port}"
        tls_flags = self.tls.flags() + self.tls.flags("peer-") if self.tls else ()
        return [
            program,
            f"--name={self.name}",
            f"--data-dir={self.data_dir}",
            f"--listen-client-urls={client_url}{',' + tls_url if self.tls else ''}",
            f"--advertise-client-urls={tls_url if self.tls else client_url}",
            f"--listen-peer-urls={peer_url}",
            f"--initial-advertise-peer-urls={peer_url}",
            f"--initial-cluster={self.initial_cluster or f'{self.name}={peer_url}'}",
            f"--initial-cluster-token={self.token}",
            *tls_flags,
            *self.flags,
        ]

    def start(self) -> "Server":
        """Starts the server. Must be called from the main thread, because the server is killed when the calling thread ends."""
        self.directory.mkdir(parents=True, exist_ok=True)
        guard = [testenv.tool("setpriv", "util-linux"), "--pdeathsig", "KILL", "--"]
        if self.namespace:
            guard += [testenv.tool("ip", "iproute2"), "netns", "exec", self.namespace]
        trust = {"KVD_TRUSTED_NETWORK": "true"} if self.namespace else {}  # there is always an http URL for clients
        with open(self.log_path, "ab") as log:
            log.write(f"---- start {self.starts + 1}\n".encode())
            log.flush()  # before the lines of the server
            self.process = subprocess.Popen(
                guard + self.command(),
                stdin=subprocess.PIPE if self.has_pipes else subprocess.DEVNULL,
                stdout=subprocess.PIPE if self.has_pipes else log,
                stderr=log,
                cwd=self.directory,
                env=testenv.environment(**{**trust, **self.environment}),
            )
        self.starts += 1
        return self

    def is_running(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def http(self, path: str, timeout: float = 2.0) -> tuple:
        """Sends a GET request to the client port, and returns the status and the body."""
        connection = http.client.HTTPConnection(self.ip_address, self.client_port, timeout=timeout)
        try:
            connection.request("GET", path)
            response = connection.getresponse()
            return response.status, response.read().decode("utf-8", "replace")
        finally:
            connection.close()

    def metric(self, name: str) -> int:
        """Returns the value of a metric without labels."""
        return int(float(re.search(rf"^{name} (\S+)$", self.http("/metrics", timeout=30)[1], re.MULTILINE)[1]))

    def is_healthy(self) -> bool:
        try:
            return self.http("/health")[0] == 200
        except (OSError, http.client.HTTPException):
            return False

    def wait_healthy(self, seconds: float = 20.0) -> "Server":
        for _ in stopwatch.attempts(seconds * testenv.time_scale()):
            if self.is_healthy():
                return self
            if not self.is_running():
                raise ServerFailed(f"{self.name} ended with {self.exit_status()}\n{self.log_tail()}")
        raise ServerFailed(f"{self.name} is not healthy after {seconds} s\n{self.log_tail()}")

    def exit_status(self) -> int | None:
        return None if self.process is None else self.process.poll()

    def wait_exit(self, seconds: float = 20.0) -> int:
        """Waits until the process has ended, and returns its exit status, which is negative for a signal."""
        try:
            return self.process.wait(seconds * testenv.time_scale())
        except subprocess.TimeoutExpired:
            raise ServerFailed(f"{self.name} has not ended after {seconds} s\n{self.log_tail()}") from None

    def kill(self) -> None:
        """Sends SIGKILL, and waits until the process has ended."""
        if self.process is None:
            return
        if self.is_running():
            os.kill(self.process.pid, signal.SIGKILL)
        self.process.wait()

    def terminate(self, seconds: float = 20.0) -> int:
        """Sends SIGTERM, and returns the exit status."""
        os.kill(self.process.pid, signal.SIGTERM)
        return self.wait_exit(seconds)

    def pause(self) -> None:
        """Returns when all its threads have stopped: on a busy machine, some run on for a while after the signal."""
        os.kill(self.process.pid, signal.SIGSTOP)
        os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def resume(self) -> None:
        os.kill(self.process.pid, signal.SIGCONT)

    def log(self) -> str:
        """Returns what was logged so far. A line may follow the response that it is about, so see wait_for_log()."""
        try:
            return self.log_path.read_text(encoding="utf-8", errors="replace")
        except FileNotFoundError:
            return ""

    def wait_for_log(self, *wanted: str | re.Pattern) -> list:
        """Waits until a line since the last start contains all these texts and patterns. Returns all such lines."""
        def lines() -> list:
            return [line for line in self.log().rpartition("---- start")[2].splitlines()
                    if all(one in line if isinstance(one, str) else one.search(line) for one in wanted)]

        wait_until(lines, lambda: f"{self.name} logs {wanted}\n{self.log_tail()}")
        return lines()

    def log_tail(self, lines: int = 40) -> str:
        tail = self.log().splitlines()[-lines:]
        return "\n".join(f"  {self.name}| {line}" for line in tail)

    def sanitizer_reports(self) -> str:
        """Returns the report of a sanitizer or of a failed check in kvd, or an empty string if there is none."""
        text = self.log()
        found = SANITIZER_REPORT.search(text)
        return "" if found is None else text[max(0, found.start() - 200) : found.start() + 6000]
