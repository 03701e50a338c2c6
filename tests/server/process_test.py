#!/usr/bin/env python3
"""kvd as a process: notifications to systemd, signals, the configuration file, and errors at the start."""

import contextlib
import http.client
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import textwrap
import threading
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import stopwatch  # noqa: E402
import testenv  # noqa: E402
from api import Api, rpc_pb2  # noqa: E402
from cluster import Cluster  # noqa: E402
from join_test import add, new_server  # noqa: E402
from lossy_proxy import LossyProxy  # noqa: E402
from member_test import started_cluster  # noqa: E402
from ports import free_port  # noqa: E402
from server import Server  # noqa: E402
from waiting import wait_until  # noqa: E402

NO_INPUT, NO_PERMISSION, NOBODY = 66, 77, 65534


class Process(unittest.TestCase):
    def setUp(self):
        self.directory = Path(tempfile.mkdtemp(prefix="kvd-process-"))
        self.addCleanup(shutil.rmtree, self.directory, ignore_errors=True)

    def server(self, **more) -> Server:
        server = Server(kind="kvd", name="n1", directory=self.directory / "n1", client_port=free_port(),
                        peer_port=free_port(), **more)
        self.addCleanup(server.kill)
        return server

    def assert_ends_soon(self, server: Server):
        with stopwatch.within(1 * testenv.time_scale(), "shutdown"):
            self.assertEqual(server.terminate(), -signal.SIGTERM)


def accepts(port: int) -> bool:
    with socket.socket() as one:
        return one.connect_ex(("127.0.0.1", port)) == 0


class BlockingSocket:
    """Forwards 3 MiB, which is more than a window of a snapshot, and the rest when `released` is set."""

    def __init__(self, to: socket.socket, released: threading.Event):
        self.to, self.released, self.sent = to, released, 0

    def sendall(self, piece: bytes) -> None:
        self.sent += len(piece)
        if self.sent > 3 << 20:
            self.released.wait(20 * testenv.time_scale())
        self.to.sendall(piece)


class BlockingProxy(LossyProxy):
    """A proxy that loses nothing, but holds back connections that send much to the server until `released` is set."""

    def __init__(self, target_port: int, port: int):
        super().__init__(target_port, loss=0, seed=0, port=port)
        self.released = threading.Event()

    def _forward(self, connection: tuple, source: socket.socket, to: socket.socket, lossy: bool) -> None:
        super()._forward(connection, source, to if lossy else BlockingSocket(to, self.released), lossy)


class Systemd(Process):
    def listen(self) -> str:
        path = str(self.directory / "notify")
        self.notifications = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.addCleanup(self.notifications.close)
        self.notifications.bind(path)
        self.notifications.settimeout(20 * testenv.time_scale())
        return path

    def wait_for_notice(self, word: str) -> str:
        while True:
            notice = self.notifications.recv(4096).decode()
            if word in notice:
                return notice

    @contextlib.contextmanager
    def member_without_a_majority(self):
        """A member that has not been restarted yet. The other one of two is down."""
        with Cluster("kvd", 2) as cluster:
            for server in cluster.servers:
                server.kill()
            cluster.servers[0].environment = {"NOTIFY_SOCKET": self.listen()}
            yield cluster.servers[0]

    def test_ready_when_it_serves_and_stopping_when_it_stops(self):
        server = self.server(environment={"NOTIFY_SOCKET": self.listen()})
        server.start()
        self.assertIn("STATUS=leader", self.wait_for_notice("READY=1"))
        self.assertTrue(server.is_healthy(), "it said that it is ready")
        os.kill(server.process.pid, signal.SIGTERM)
        self.wait_for_notice("STOPPING=1")
        self.assertEqual(server.wait_exit(), -signal.SIGTERM)

    def test_the_first_member_list_of_a_new_member_has_its_name(self):
        """Otherwise a member that is added at once is refused, because too few members seem to have started."""
        for _ in range(5):
            server = self.server(environment={"NOTIFY_SOCKET": self.listen()})
            server.start()
            wait_until(lambda: accepts(server.client_port), "it does not listen")
            with Api(server.endpoint) as api:
                first = api.cluster.MemberList(rpc_pb2.MemberListRequest(), timeout=20 * testenv.time_scale())
                self.assertEqual([(m.name, list(m.clientURLs)) for m in first.members],
                                 [("n1", [f"http://{server.endpoint}"])])
                added = api.cluster.MemberAdd(rpc_pb2.MemberAddRequest(peerURLs=["http://127.0.0.1:9"]),
                                              timeout=20 * testenv.time_scale())
                self.assertEqual(len(added.members), 2)
            self.wait_for_notice("READY=1")
            server.kill()
            self.notifications.close()
            shutil.rmtree(self.directory)
            self.directory.mkdir()

    def test_not_ready_without_a_leader(self):
        """It still serves requests after some seconds, as etcd does, so that its status can be read."""
        with self.member_without_a_majority() as server:
            server.start()
            wait_until(lambda: server.log().count("event=serving") == 2, "it does not serve")
            self.notifications.settimeout(1.5)
            with self.assertRaises(TimeoutError):
                self.wait_for_notice("READY=1")
            self.assert_ends_soon(server)

    def test_a_slow_start_reports_its_status_and_extends_the_timeout(self):
        with self.member_without_a_majority() as server:
            server.start()
            self.wait_for_notice("EXTEND_TIMEOUT_USEC=")
            self.wait_for_notice("STATUS=waiting for a majority of the members: 1 of 2 connected")
            self.wait_for_notice("EXTEND_TIMEOUT_USEC=")

    def test_a_member_that_waits_for_the_others_to_found_the_cluster_says_so(self):
        server = self.server(environment={"NOTIFY_SOCKET": self.listen()})
        other = free_port()
        server.initial_cluster = f"n1=http://127.0.0.1:{server.peer_port},n2=http://127.0.0.1:{other}"
        server.start()
        self.wait_for_notice("EXTEND_TIMEOUT_USEC=")
        self.wait_for_notice(f"STATUS=waiting for n2 at http://127.0.0.1:{other}")
        self.assert_ends_soon(server)

    def test_a_new_member_reports_how_much_it_has_received(self):
        with started_cluster(1) as (cluster, kvctl):
            with Api(cluster.servers[0].endpoint) as api:
                for number in range(5):
                    api.put(b"%d" % number, os.urandom(1 << 20), timeout=30)
            server = new_server(cluster, "n2")
            add(kvctl, server)  # the cluster learns the port of the proxy
            listens = free_port()
            server.flags = (f"--listen-peer-urls=http://127.0.0.1:{listens}",)
            server.environment = {"NOTIFY_SOCKET": self.listen()}
            server.start()
            wait_until(lambda: accepts(listens), "it does not listen")
            with BlockingProxy(listens, server.peer_port) as proxy:
                self.assertRegex(self.wait_for_notice("STATUS=receiving"), r"receiving a snapshot from n1: \d.*B so far")
                proxy.released.set()
                self.wait_for_notice("READY=1")

    def test_watchdog_notifications(self):
        server = self.server(environment={"NOTIFY_SOCKET": self.listen(), "WATCHDOG_USEC": "600000"})
        server.start()
        for _ in range(3):
            self.wait_for_notice("WATCHDOG=1")

    def test_an_inherited_journal_stream_is_ignored(self):
        """JOURNAL_STREAM may be inherited from another process.

        Here standard error is a file, so the lines need timestamps.
        """
        server = self.server(environment={"JOURNAL_STREAM": "8:1"}, flags=("--max-wals=3",))
        server.start().wait_healthy()
        server.wait_for_log("event=serving")
        lines = server.log().splitlines()[1:]
        self.assertTrue(lines and all(re.match(r"\d{4}-\d\d-\d\dT\S+Z (info|warning) ", line) for line in lines), lines)


class Reload(Process):
    """SIGHUP reloads the settings, and never ends the server."""

    def setUp(self):
        super().setUp()
        self.file = self.directory / "kvd.conf"
        self.file.write_text("log-level: info\n")
        self.kvd = self.server(flags=(f"--config-file={self.file}",))
        self.kvd.start().wait_healthy()

    def reload(self, settings: str, expected: str):
        self.file.write_text(settings)
        os.kill(self.kvd.process.pid, signal.SIGHUP)
        wait_until(lambda: expected in self.kvd.log(), f"not logged: {expected}")

    def test_a_reload_names_the_settings_that_need_a_restart(self):
        self.reload("log-level: error\nio-threads: 2\nheartbeat-interval: 50\n",
                    "event=settings-reloaded changed=log-level needs_restart=heartbeat-interval,io-threads")
        self.reload("log-level: debug\n", "event=settings-reloaded changed=log-level needs_restart=none")
        self.assertTrue(self.kvd.is_healthy())

    def test_a_broken_file_changes_nothing(self):
        for number, (settings, fault) in enumerate([
            ("log-level: loud\n", f"{self.file} line 1: log-level is 'loud'"),
            ("no-such-option: 1\n", f"{self.file} line 1: 'no-such-option'"),
            ("cert-file: /no/cert\nlog-level: debug\n", "/no/cert: "),
        ]):
            self.reload(settings, fault)
            self.assertEqual(self.kvd.log().count("event=settings-not-reloaded"), number + 1)
        self.reload("log-level: info\n", "event=settings-reloaded changed=none needs_restart=none")
        self.assertTrue(self.kvd.is_healthy())


class Signals(Process):
    def test_the_exit_status_names_the_signal(self):
        for number in (signal.SIGTERM, signal.SIGINT):
            with self.subTest(signal=number):
                server = self.server()
                server.start().wait_healthy()
                os.kill(server.process.pid, number)
                self.assertEqual(server.wait_exit(), -number)
                self.assertIn("event=stopped", server.log())
                shutil.rmtree(server.directory)

    def test_a_signal_ends_a_start_that_waits_for_peers(self):
        """The peers accept connections and never respond. Each of them is tried for two seconds."""
        server = self.server()
        server.initial_cluster = f"n1=http://127.0.0.1:{server.peer_port}"
        silent = [socket.create_server(("127.0.0.1", free_port())) for _ in range(9)]
        for number, one in enumerate(silent):
            self.addCleanup(one.close)
            server.initial_cluster += f",p{number}=http://127.0.0.1:{one.getsockname()[1]}"
        server.start()
        silent[0].settimeout(20 * testenv.time_scale())
        with silent[0].accept()[0]:
            os.kill(server.process.pid, signal.SIGHUP)  # does not end it
            self.assert_ends_soon(server)

    def test_a_leader_transfers_its_leadership_before_it_ends(self):
        with Cluster("kvd", 3) as cluster:
            with Api(cluster.servers[0].endpoint) as api:
                api.put(b"k", b"v", timeout=30)
            leader = next(s for s in cluster.servers if "etcd_server_is_leader 1" in s.http("/metrics", timeout=30)[1])
            rest = [s for s in cluster.servers if s is not leader]
            self.assertEqual(leader.terminate(), -signal.SIGTERM)
            # The others have a new leader already, so no election timeout has to pass.
            self.assertTrue(any("etcd_server_is_leader 1" in s.http("/metrics", timeout=30)[1] for s in rest))

    def test_a_second_signal_ends_the_server_at_once(self):
        """The other members are paused, so the leader waits for a successor until the second signal."""
        with Cluster("kvd", 3) as cluster:
            leader = next(s for s in cluster.servers if "etcd_server_is_leader 1" in s.http("/metrics", timeout=30)[1])
            for other in cluster.servers:
                if other is not leader:
                    other.pause()
            try:
                os.kill(leader.process.pid, signal.SIGTERM)
                wait_until(lambda: "event=stopping" in leader.log(), "it has not heard the first")
                self.assert_ends_soon(leader)
                self.assertNotIn("event=stopped", leader.log())
            finally:
                for other in cluster.servers:
                    if other.is_running():
                        other.resume()


class ConfigurationFile(Process):
    """All settings are in the file. The command line only names it."""

    ETCD_SAMPLE_SETTINGS = """
        name: 'default'
        data-dir:
        wal-dir:
        snapshot-count: 10000
        heartbeat-interval: 100
        election-timeout: 1000
        quota-backend-bytes: 0
        listen-peer-urls: http://localhost:PEER
        listen-client-urls: http://localhost:CLIENT
        max-snapshots: 5
        max-wals: 5
        cors:
        initial-advertise-peer-urls: http://localhost:PEER
        advertise-client-urls: http://localhost:CLIENT
        discovery:
        discovery-fallback: 'proxy'
        discovery-proxy:
        discovery-srv:
        initial-cluster:
        initial-cluster-token: 'etcd-cluster'
        initial-cluster-state: 'new'
        strict-reconfig-check: false
        enable-pprof: true
        proxy: 'off'
        proxy-failure-wait: 5000
        proxy-refresh-interval: 30000
        proxy-dial-timeout: 1000
        proxy-write-timeout: 5000
        proxy-read-timeout: 0
        client-transport-security:
          cert-file:
          key-file:
          client-cert-auth: false
          trusted-ca-file:
          auto-tls: false
        peer-transport-security:
          cert-file:
          key-file:
          client-cert-auth: false
          trusted-ca-file:
          auto-tls: false
          allowed-cn:
          allowed-hostname:
        self-signed-cert-validity: 1
        log-level: debug
        debug: false
        logger: zap
        log-outputs: [stderr]
        force-new-cluster: false
        auto-compaction-mode: periodic
        auto-compaction-retention: "1"
        cipher-suites: [
          TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
          TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384
        ]
        tls-min-version: 'TLS1.2'
        tls-max-version: 'TLS1.3'
        """

    def test_the_settings_of_etcds_samples_are_accepted(self):
        server = self.server()
        server.directory.mkdir()
        text = textwrap.dedent(self.ETCD_SAMPLE_SETTINGS)
        text = text.replace("PEER", str(server.peer_port)).replace("CLIENT", str(server.client_port))
        (server.directory / "etcd.conf.yml").write_text(text)
        server.command = lambda: [testenv.binary("kvd"), "--config-file=etcd.conf.yml"]
        server.start().wait_healthy()
        self.assertTrue((server.directory / "default.etcd").is_dir())


class HttpClients(Process):
    def connect(self) -> http.client.HTTPConnection:
        server = self.server()
        server.start().wait_healthy()
        return self.enterContext(contextlib.closing(http.client.HTTPConnection(server.endpoint, timeout=60)))

    def test_the_pages_answer_head_requests(self):
        connection = self.connect()
        for path in ("/health", "/livez", "/readyz", "/metrics", "/version"):
            connection.request("HEAD", path)
            response = connection.getresponse()
            self.assertEqual((response.status, response.read()), (200, b""), path)

    def test_targets_are_normalised(self):
        server = self.server(flags=("--host-whitelist=127.0.0.1",)).start().wait_healthy()
        connection = self.enterContext(contextlib.closing(http.client.HTTPConnection(server.endpoint, timeout=60)))
        for target, expected in {"//v3/kv/put?a": (307, "/v3/kv/put?a"), "/v3/kv/%70ut": (200, None),
                                 f"http://{server.endpoint}/v3/kv/put": (200, None), "http://other.example/v3/kv/put": (421, None)}.items():
            connection.request("POST", target, '{"key":"aw=="}', {"Host": server.endpoint})
            response = connection.getresponse()
            response.read()
            self.assertEqual((response.status, response.getheader("Location")), expected, target)

    def test_a_client_of_api_v2_is_told_what_to_use(self):
        connection = self.connect()
        connection.request("GET", "/v2/keys/a")
        response = connection.getresponse()
        self.assertEqual((response.status, b"API v3" in response.read()), (404, True))

    def test_a_watch_tells_nginx_not_to_buffer_it(self):
        connection = self.connect()
        connection.request("POST", "/v3/watch", '{"create_request":{"key":"aw=="}}')
        self.assertEqual(connection.getresponse().getheader("X-Accel-Buffering"), "no")


class StartErrors(Process):
    def run_as(self, user: int, *options):
        return subprocess.run(
            [testenv.binary("kvd"), *options], capture_output=True, text=True, cwd="/", env=testenv.environment(),
            timeout=30 * testenv.time_scale(), check=False, user=user if os.geteuid() == 0 else None,
        )

    def test_a_directory_without_write_permission(self):
        self.directory.chmod(0o755)
        data = self.directory / "data"
        data.mkdir(mode=0o500)
        done = self.run_as(NOBODY, f"--data-dir={data}")
        self.assertEqual(done.returncode, NO_PERMISSION, done.stderr)
        self.assertIn(f"{data}: Permission denied", done.stderr)
        self.assertIn("--data-dir", done.stderr)

    def test_files_of_another_user(self):
        server = self.server()
        server.start().wait_healthy()
        server.terminate()
        for path in (self.directory, *self.directory.rglob("*")):
            path.chmod(0o777 if path.is_dir() else 0)
        done = self.run_as(NOBODY, *server.command()[1:])
        server.log_path.chmod(0o600)
        self.assertEqual(done.returncode, NO_PERMISSION, done.stderr)
        self.assertIn("identity: Permission denied", done.stderr)

    def test_swapped_directories(self):
        log = self.directory / "wal"
        server = self.server(flags=(f"--wal-dir={log}",))
        server.start().wait_healthy()
        server.terminate()
        done = self.run_as(os.geteuid(), *server.command()[1:], f"--data-dir={log}", f"--wal-dir={server.data_dir}")
        self.assertIn("--data-dir and --wal-dir are swapped", done.stderr)
        server.start().wait_healthy()

    def test_a_restore_that_lacked_the_wal_dir(self):
        log, backup = self.directory / "wal", self.directory / "backup"
        server = self.server(flags=(f"--wal-dir={log}",))
        server.start().wait_healthy()
        subprocess.run([testenv.binary("kvctl"), "--endpoints", server.endpoint, "--timeout=60s", "snapshot", "save", backup],
                       env=testenv.environment(), capture_output=True, check=True)
        server.terminate()
        shutil.rmtree(log)
        shutil.rmtree(server.data_dir)
        options = [word for word in server.command() if word.startswith(("--name", "--data-dir", "--initial"))]
        subprocess.run([testenv.binary("kvsnap"), "restore", backup, *options], env=testenv.environment(), capture_output=True, check=True)
        server.start().wait_healthy()
        self.assertTrue((log / "CURRENT").exists())
        self.assertFalse((server.data_dir / "member/wal/CURRENT").exists())

    def test_a_missing_certificate(self):
        done = self.run_as(os.geteuid(), "config", "check", "--listen-client-urls=https://127.0.0.1:1",
                           "--advertise-client-urls=https://127.0.0.1:1", "--cert-file=/no/cert", "--key-file=/no/key")
        self.assertEqual(done.returncode, NO_INPUT, done.stderr)
        self.assertIn("/no/cert", done.stderr)
        self.assertIn("--cert-file", done.stderr)

    def test_the_version_has_etcds_format(self):
        done = self.run_as(os.geteuid(), "--version")
        self.assertEqual(done.stdout.splitlines()[0], "etcd Version: 3.7.1")

    def test_all_programs_and_a_member_show_the_same_version_and_commit(self):
        def printed(program, *words):
            return subprocess.check_output([testenv.binary(program), *words], env=testenv.environment(), text=True)

        version, commit = re.search(r"\nkvd Version: (.*)\nGit SHA: (.*)\n", printed("kvd", "--version")).groups()
        self.assertIn(f"appVersion: {version}\n", (testenv.ROOT / "tools/packaging/chart/Chart.yaml").read_text())
        self.assertTrue((testenv.ROOT / "tools/packaging/debian/changelog").read_text().startswith(f"kvd ({version}) "))
        self.assertRegex(commit, "^[0-9a-f]{7}$|^unknown$")
        self.assertEqual(printed("kvctl", "--version"), f"kvctl version: {version}\nAPI version: 3.7\nGit SHA: {commit}\n")
        for program in ("kvsnap", "kvwal"):
            self.assertEqual(printed(program, "--version"), f"{program} {version} ({commit})\n")
        with Cluster("kvd", 1) as cluster:
            server = cluster.servers[0]
            wait_until(lambda: re.search(f"event=serving .* version={version} commit={commit}\n", server.log()), server.log_tail)
            self.assertRegex(server.http("/metrics", timeout=60)[1], f'\nkvd_build_info{{version="{version}",commit="{commit}"}} 1\n')
            status = json.loads(printed("kvctl", "status", "--endpoints", server.endpoint, "--timeout=60s", "-w", "json"))
            self.assertRegex(status["members"][0]["version"], f"{version}.*{commit}")


if __name__ == "__main__":
    unittest.main(verbosity=1)
