"""A cluster of real servers on loopback, in a temporary directory."""

import shutil
import tempfile
from pathlib import Path

import stopwatch
import testenv
from certificates import Authority
from ports import free_port
from server import Server, ServerFailed


class Cluster:
    """Use it as a context manager. If the code inside it fails, the servers' logs are kept, and the end of each is printed."""

    def __init__(self, kind: str, size: int, flags: tuple = (), environment: dict | None = None,
                 tls: bool = False, program: str = "", hosts: dict | None = None):
        """`hosts`: the network namespaces in which the servers run, and their addresses."""
        self.directory = Path(tempfile.mkdtemp(prefix=f"{kind}-test-"))
        ports = [(free_port(), free_port()) for _ in range(size)]
        names = [f"n{i + 1}" for i in range(size)]
        scheme = "https" if tls else "http"
        places = list((hosts or {}).items()) or [("", "127.0.0.1")] * size
        members = ",".join(f"{n}={scheme}://{host}:{peer}" for n, (_, peer), (_, host) in zip(names, ports, places))
        files = Authority(self.directory / "certificates").issue("kvd-test") if tls else None
        self.servers = [
            Server(
                kind=kind,
                name=name,
                directory=self.directory / name,
                client_port=client,
                peer_port=peer,
                initial_cluster=members,
                flags=flags,
                environment=environment or {},
                tls=files,
                tls_port=free_port() if tls else 0,
                program=program,
                ip_address=host,
                namespace=namespace,
            )
            for name, (client, peer), (namespace, host) in zip(names, ports, places)
        ]

    def __enter__(self) -> "Cluster":
        try:
            self.start()
        except BaseException:
            self.__exit__(ServerFailed, None, None)
            raise
        return self

    def __exit__(self, kind, error, trace) -> None:
        for server in self.servers:
            server.kill()
        reports = [report for report in (s.sanitizer_reports() for s in self.servers) if report]
        if kind is None and not reports:
            shutil.rmtree(self.directory, ignore_errors=True)
            return
        print(f"the servers' logs stay in {self.directory}", flush=True)
        for server in self.servers:
            print(server.log_tail(), flush=True)
        if reports:
            raise ServerFailed("a sanitizer or a check reported:\n" + "\n".join(reports))

    def start(self) -> None:
        for server in self.servers:
            server.start()
        for server in self.servers:
            server.wait_healthy(30)

    @property
    def endpoints(self) -> str:
        return ",".join(server.endpoint for server in self.servers)

    def running(self) -> list:
        return [server for server in self.servers if server.is_running()]

    def leader(self, seconds: float = 10.0, connect=None) -> Server:
        """Returns the server that reports to be the leader. `connect(endpoint)` creates the Api, e.g. with authentication."""
        from api import Api  # only tests that need the leader require grpc

        for _ in stopwatch.attempts(seconds * testenv.time_scale()):
            for server in self.running():
                with (connect or Api)(server.endpoint) as api:
                    if api.is_leader():
                        return server
        raise ServerFailed(f"no leader after {seconds} s")

    def follower(self) -> Server:
        leader = self.leader()
        return next(server for server in self.running() if server is not leader)
