#!/usr/bin/env python3
"""The addresses at which kvd listens: host names with several addresses, IPv6, and unix sockets.

The test needs root: it runs in mount and network namespaces of its own, with its own /etc/hosts.
"""

import os
import shutil
import socket
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import loopback  # noqa: E402
import testenv  # noqa: E402
from certificates import Authority  # noqa: E402
from ports import free_port  # noqa: E402
from server import Server  # noqa: E402

UNAVAILABLE = 69
INSIDE = "--inside"

HOSTS = """\
127.0.0.1 localhost
::1 localhost ip6-localhost ip6-loopback
# Twice the same, and an address that no interface has.
127.0.0.1 localhost
192.0.2.1 localhost
"""


def enter_namespaces() -> None:
    unshare = testenv.tool("unshare", "util-linux")
    os.execv(unshare, [unshare, "--mount", "--net", sys.executable, "-B", __file__, INSIDE, *sys.argv[1:]])


def arrange_namespaces() -> None:
    """Installs the test's /etc/hosts, and brings up the loopback interface."""
    with tempfile.NamedTemporaryFile("w", suffix=".hosts") as hosts:
        hosts.write(HOSTS)
        hosts.flush()
        subprocess.run([testenv.tool("mount", "mount"), "--bind", hosts.name, "/etc/hosts"], check=True)
    loopback.bring_up()


def accepts(host: str, port: int) -> bool:
    with socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET) as one:
        return one.connect_ex((host, port)) == 0


class Addresses(unittest.TestCase):
    def setUp(self):
        self.directory = Path(tempfile.mkdtemp(prefix="kvd-addresses-"))
        self.addCleanup(shutil.rmtree, self.directory, ignore_errors=True)

    def server(self, name: str = "a", **more) -> Server:
        server = Server(kind="kvd", name=name, directory=self.directory / name, client_port=free_port(),
                        peer_port=free_port(), **more)
        self.addCleanup(server.kill)
        return server

    def kvctl(self, endpoints: str, *arguments: str) -> str:
        done = subprocess.run([testenv.binary("kvctl"), "--endpoints", endpoints, *arguments], capture_output=True,
                              text=True, cwd=self.directory, env=testenv.environment(), check=False)
        self.assertEqual(done.returncode, 0, f"{endpoints}: {done.stderr}")
        return done.stdout

    def test_localhost_is_served_on_all_its_addresses(self):
        a, b = self.server("a"), self.server("b")
        metrics = free_port()
        cluster = f"a=http://localhost:{a.peer_port}, b=http://[::1]:{b.peer_port}"
        for server, host in ((a, "localhost"), (b, "[::1]")):
            client, peer = f"http://{host}:{server.client_port}", f"http://{host}:{server.peer_port}"
            server.flags = (f"--listen-client-urls={client}", f"--advertise-client-urls={client}",
                            f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}",
                            f"--initial-cluster={cluster}")
        a.flags += (f"--listen-metrics-urls=http://localhost:{metrics}",)
        b.start()
        a.start().wait_healthy()
        for port in (a.client_port, a.peer_port, metrics):
            for host in ("127.0.0.1", "::1"):
                self.assertTrue(accepts(host, port), f"nobody listens at {host}, port {port}\n{a.log_tail()}")
        a.wait_for_log("address=192.0.2.1")
        for host in ("127.0.0.1", "[::1]", "localhost", "http://localhost"):
            self.assertEqual(self.kvctl(f"{host}:{a.client_port}", "put", "k", host), "OK\n")
        self.assertEqual(self.kvctl(f" http://[::1]:{b.client_port} , http://localhost:{a.client_port}", "get", "k"),
                         "k\nhttp://localhost\n")

    def test_a_peer_address_may_be_spelled_in_any_way(self):
        a, b = self.server("a"), self.server("b")
        added, advertised, listed = (f"http://[{host}]:{b.peer_port}" for host in ("0::01", "::1", "0:0:0:0:0:0:0:1"))
        a.start().wait_healthy()
        self.kvctl(a.endpoint, "member", "add", "b", "--learner", f"--peer-urls={added}")
        with self.assertRaisesRegex(AssertionError, "(?i)peer URLs already exist"):
            self.kvctl(a.endpoint, "member", "add", "c", f"--peer-urls={listed}")
        b.initial_cluster = f"a=http://127.0.0.1:{a.peer_port},b={listed}"
        b.flags = (f"--listen-peer-urls={advertised},{listed}", f"--initial-advertise-peer-urls={advertised}",
                   "--initial-cluster-state=existing")
        b.start()
        a.wait_for_log("event=peer-identified")
        b.kill()
        shutil.rmtree(b.data_dir)
        b.start().wait_for_log("event=member-replaced")
        self.assertIn(added, self.kvctl(a.endpoint, "member", "list"))

    def test_the_wildcard_of_ipv4_includes_ipv6(self):
        server = self.server()
        server.flags = (f"--listen-client-urls=http://0.0.0.0:{server.client_port}",
                        f"--listen-peer-urls=http://0.0.0.0:{server.peer_port},http://[::1]:{server.peer_port}")
        server.start().wait_healthy()
        for port in (server.client_port, server.peer_port):
            self.assertTrue(accepts("127.0.0.1", port) and accepts("::1", port), server.log_tail())

    def test_a_member_keeps_its_host_name_if_it_advertises_its_address(self):
        server = self.server()
        url = f"http://localhost:{server.peer_port}"
        server.initial_cluster = f"a={url}"
        for _ in range(2):
            server.start().wait_healthy()
            self.kvctl(server.endpoint, "put", "k", "v")
            self.assertIn(url, self.kvctl(server.endpoint, "member", "list"))
            server.terminate()
        self.assertNotIn("peer-urls-announced", server.log())

    def test_a_port_that_is_taken_on_one_address_is_an_error(self):
        for option, port in (("client", "client_port"), ("peer", "peer_port")):
            server = self.server(option)
            url = f"http://localhost:{getattr(server, port)}"
            server.flags = (f"--listen-{option}-urls={url}",)
            with socket.socket(socket.AF_INET6) as other:
                other.bind(("::1", getattr(server, port)))
                other.listen()
                self.assertEqual(server.start().wait_exit(), UNAVAILABLE, server.log_tail())
            self.assertIn(f"--listen-{option}-urls: [::1]:{getattr(server, port)}: cannot listen: Address already in use",
                          server.log())

    def listen_without_accepting(self, port: int) -> None:
        """Listens on ::1, the address of localhost that clients try first, and never accepts a connection."""
        first = socket.getaddrinfo("localhost", port, type=socket.SOCK_STREAM)[0][4][0]
        self.assertEqual(first, "::1", "the silent address is not tried first: this shows nothing")
        listener = socket.socket(socket.AF_INET6)
        self.addCleanup(listener.close)
        listener.bind(("::1", port))
        listener.listen(0)

    def fill_queue(self, port: int) -> None:
        """Fills the queue of the listener. Further attempts to connect get no response at all."""
        for _ in range(1000):
            client = socket.socket(socket.AF_INET6)
            self.addCleanup(client.close)
            client.settimeout(0.1)
            try:
                client.connect(("::1", port))
            except TimeoutError:
                return
        self.fail("the queue of a listener has no end")

    def test_an_unresponsive_address_leaves_time_to_try_the_next(self):
        a, b = self.server("a"), self.server("b")
        self.listen_without_accepting(b.peer_port)
        self.fill_queue(b.peer_port)
        a.initial_cluster = b.initial_cluster = (
            f"a=http://127.0.0.1:{a.peer_port},b=http://localhost:{b.peer_port}")
        b.flags = (f"--initial-advertise-peer-urls=http://localhost:{b.peer_port}",)
        b.start()
        a.start().wait_healthy()
        self.listen_without_accepting(a.client_port)
        self.assertEqual(self.kvctl(f"localhost:{a.client_port}", "put", "k", "v"), "OK\n")

    def test_a_unix_socket(self):
        server = self.server()
        path = self.directory / "kvd.sock"
        certificates = Authority(self.directory).issue("kvd-test")
        urls = f"http://127.0.0.1:{server.client_port},unix://{path},unixs://relative:1"
        server.flags = (f"--listen-client-urls={urls}", f"--cert-file={certificates.certificate}",
                        f"--key-file={certificates.key}")
        server.start().wait_healthy()
        self.assertEqual(self.kvctl(f"unix://{path}", "put", "k", "v"), "OK\n")
        self.assertEqual(self.kvctl("unixs://a/relative:1", "--cacert", str(certificates.authority), "get", "k"), "k\nv\n")
        with socket.socket(socket.AF_UNIX) as plain:
            plain.connect(str(path))
            plain.sendall(b"GET /health HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
            self.assertIn(b"200 OK", plain.recv(4096))

        server.kill()
        self.assertTrue(path.is_socket())
        server.start().wait_healthy()
        self.assertEqual(self.kvctl(f"unix://{path}", "get", "k"), "k\nv\n", "what a killed server left is in the way")
        server.terminate()
        self.assertFalse(path.exists())


if __name__ == "__main__":
    if INSIDE not in sys.argv:
        enter_namespaces()
    sys.argv.remove(INSIDE)
    arrange_namespaces()
    unittest.main(verbosity=2)
