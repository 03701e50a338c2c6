#!/usr/bin/env python3
"""Certificates that are renewed, revoked or not allowed, for clients and for members.

With KVD_TEST_SERVER=etcd, the tests of etcd's options run against Debian's etcd.
"""

import http.client
import os
import re
import shutil
import socket
import ssl
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv  # noqa: E402
from api import Api  # noqa: E402
from certificates import Authority  # noqa: E402
from ports import free_port  # noqa: E402
from server import Server  # noqa: E402
from waiting import wait_until  # noqa: E402

KIND = os.environ.get("KVD_TEST_SERVER", "kvd")
# The request for the list of members, in the format of libraft/net/FORMAT.md.
MEMBER_LIST_REQUEST = bytes.fromhex("4b5652500400000000000000832d0ff15d5311bb")


class TlsServer(Server):
    host = "127.0.0.1"  # where it listens for peers

    @property
    def peer_url(self) -> str:
        return f"https://{self.host}:{self.peer_port}"

    def command(self) -> list:
        clients = f"http://127.0.0.1:{self.client_port},https://127.0.0.1:{self.tls_port}"
        return [*super().command(), f"--listen-client-urls={clients}", f"--listen-peer-urls={self.peer_url}",
                f"--initial-advertise-peer-urls={self.peer_url}", f"--initial-cluster={self.initial_cluster}", *self.flags]


def start_cluster(servers: list) -> None:
    for server in servers:
        server.initial_cluster = ",".join(f"{one.name}={one.peer_url}" for one in servers)
        server.start()
    for server in servers:
        server.wait_healthy(30)


class TlsTest(unittest.TestCase):
    def setUp(self):
        self.directory = Path(tempfile.mkdtemp(prefix="tls-test-"))
        self.addCleanup(shutil.rmtree, self.directory, ignore_errors=True)
        self.authority = Authority(self.directory / "certificates")
        self.path = self.authority.path
        self.servers = []

    def tearDown(self):
        for server in self.servers:
            server.kill()
            self.assertEqual(server.sanitizer_reports(), "")

    def files(self, name: str, prefix: str = "", ca: bool = True) -> tuple:
        """Returns the options for a certificate of the authority and, unless `ca` is false, those that require others to have one."""
        options = (f"--{prefix}cert-file={self.path(name + '.pem')}", f"--{prefix}key-file={self.path(name + '.key')}")
        return (*options, f"--{prefix}trusted-ca-file={self.path('ca.pem')}", f"--{prefix}client-cert-auth") if ca else options

    def server(self, name: str, *flags: str, host: str = "127.0.0.1") -> TlsServer:
        """Returns a server that uses TLS for peers, and for clients on a port beside the one without TLS."""
        server = TlsServer(KIND, name, self.directory / name, free_port(), free_port(), tls_port=free_port(), flags=flags)
        server.host = host
        server.initial_cluster = f"{name}={server.peer_url}"
        self.servers.append(server)
        return server

    def started(self, *flags: str) -> Server:
        """Returns a server that has the certificate "server" unless `flags` name another one. Its peers may have any name."""
        self.authority.issue("server")
        return self.server("n1", *self.files("server"), *self.files("server", "peer-"),
                           testenv.experimental("peer-skip-client-san-verification"), *flags).start().wait_healthy()

    def context(self, certificate: str = "") -> ssl.SSLContext:
        context = ssl.create_default_context(cafile=self.path("ca.pem"))
        if certificate:
            context.load_cert_chain(self.path(f"{certificate}.pem"), self.path(f"{certificate}.key"))
        return context

    def is_served(self, port: int, certificate: str = "") -> bool:
        connection = http.client.HTTPSConnection("127.0.0.1", port, context=self.context(certificate), timeout=30)
        try:
            connection.request("GET", "/version")
            return connection.getresponse().status == 200
        except OSError:
            return False
        finally:
            connection.close()

    def is_member(self, port: int, certificate: str) -> bool:
        """Returns whether a peer port answers a client with this certificate."""
        if KIND == "etcd":
            return self.is_served(port, certificate)
        try:
            with self.context(certificate).wrap_socket(socket.create_connection(("127.0.0.1", port), timeout=30),
                                                       server_hostname="127.0.0.1") as connection:
                connection.sendall(MEMBER_LIST_REQUEST)
                return connection.recv(1000) != b""
        except OSError:
            return False

    def kvctl(self, server: Server, *words: str) -> str:
        done = subprocess.run([testenv.binary("kvctl"), f"--endpoints={server.endpoint}", "--timeout=20s", *words], capture_output=True,
                              text=True, check=False, env=testenv.environment())
        self.assertEqual(done.returncode, 0, f"{words}: {done.stderr}\n{server.log_tail()}")
        return done.stdout


class OptionsOfEtcd(TlsTest):
    def presented(self, port: int) -> str:
        """Returns the serial number of the certificate that a server presents."""
        context = self.context("client")
        with context.wrap_socket(socket.create_connection(("127.0.0.1", port), timeout=30), server_hostname="127.0.0.1") as connection:
            return connection.getpeercert()["serialNumber"]

    def test_renewed_certificates_are_used_without_a_restart(self):
        self.authority.issue("client")
        metrics = free_port()
        server = self.started(f"--listen-metrics-urls=https://127.0.0.1:{metrics}")
        ports = (server.tls_port, server.peer_port, metrics)
        before = {self.presented(port) for port in ports}
        self.assertEqual(len(before), 1)
        self.authority.issue("server")
        for port in ports:
            wait_until(lambda port=port: self.presented(port) not in before, f"port {port} presents the new certificate")

    def test_revoked_certificates_are_refused(self):
        if KIND == "etcd" and testenv.etcd_is("3.7"):
            self.skipTest("this etcd refuses all clients with the kind of list that the test creates")
        for name in ("client", "lost"):
            self.authority.issue(name)
        self.authority.revoke()
        crl = self.path("ca.crl")
        server = self.started(f"--client-crl-file={crl}", f"--peer-crl-file={crl}")
        self.assertTrue(self.is_served(server.tls_port, "lost"))
        self.assertTrue(self.is_member(server.peer_port, "lost"))
        self.authority.revoke("lost")
        wait_until(lambda: not self.is_served(server.tls_port, "lost"), "the client is refused")
        wait_until(lambda: not self.is_member(server.peer_port, "lost"), "the peer is refused")
        self.assertTrue(self.is_served(server.tls_port, "client"))
        self.assertTrue(self.is_member(server.peer_port, "client"))

    @unittest.skipIf(KIND == "etcd", "etcd checks the list only when it accepts a connection")
    def test_a_revocation_ends_open_connections_even_while_another_file_is_empty(self):
        server = self.started(f"--client-crl-file={self.authority.revoke()}")

        def connect(name: str) -> http.client.HTTPSConnection:
            self.authority.issue(name)
            connection = http.client.HTTPSConnection("127.0.0.1", server.tls_port, context=self.context(name), timeout=60)
            self.addCleanup(connection.close)
            return connection

        def put(connection: http.client.HTTPSConnection, key: str) -> None:
            connection.request("POST", "/v3/kv/put", f'{{"key":{list(key.encode())}}}')
            self.assertIn(b"revision", connection.getresponse().read())

        kept, lost, watching = connect("client"), connect("lost"), connect("watcher")
        put(kept, "before")
        put(lost, "before")
        watching.request("POST", "/v3/watch", f'{{"create_request":{{"key":{list(b"kept")}}}}}')
        events = watching.getresponse()
        self.assertIn(b"created", events.readline())
        Path(self.path("server.key")).write_text("")
        self.authority.revoke("lost", "watcher")
        wait_until(lambda: not self.is_served(server.tls_port, "lost"), "the list is loaded")
        self.assertRaises(OSError, put, lost, "lost")
        put(kept, "kept")
        self.assertRaises((http.client.IncompleteRead, ssl.SSLError, ConnectionError), events.read, 1)
        self.assertEqual(self.kvctl(server, "get", "", "--prefix", "--keys-only").split(), ["before", "kept"])

    def test_expired_certificates_are_refused(self):
        self.authority.issue("client")
        server = self.started()
        self.assertTrue(self.is_served(server.tls_port, "client"))
        self.assertTrue(self.is_member(server.peer_port, "client"))
        self.authority.set_expiry("client", -60)
        self.assertFalse(self.is_served(server.tls_port, "client"))
        self.assertFalse(self.is_member(server.peer_port, "client"))

    def test_clients_need_an_allowed_host_name(self):
        self.authority.issue("inside", "DNS:a.inside.example,IP:127.0.0.1")
        self.authority.issue("outside", "DNS:a.outside.example,IP:127.0.0.1")
        server = self.started("--client-cert-allowed-hostname=a.inside.example")
        self.assertTrue(self.is_served(server.tls_port, "inside"))
        self.assertFalse(self.is_served(server.tls_port, "outside"))

    def test_members_need_an_allowed_name(self):
        self.authority.issue("member", "DNS:member.example,IP:127.0.0.1")
        self.authority.issue("client")
        for rule in ("--peer-cert-allowed-cn=member", "--peer-cert-allowed-hostname=member.example"):
            with self.subTest(rule):
                server = self.started(*self.files("member", "peer-"), rule)
                self.assertTrue(self.is_member(server.peer_port, "member"))
                self.assertFalse(self.is_member(server.peer_port, "client"))
                server.kill()
                shutil.rmtree(server.directory)

    def test_http_and_https_on_the_same_port(self):
        self.authority.issue("client")
        server = self.started()
        server.kill()
        port = server.tls_port
        server.flags += (f"--listen-client-urls=http://127.0.0.1:{server.client_port},http://127.0.0.1:{port},https://127.0.0.1:{port}",)
        server.start().wait_healthy()
        self.assertTrue(self.is_served(port, "client"))
        self.assertFalse(self.is_served(port))
        plain = http.client.HTTPConnection("127.0.0.1", port, timeout=30)
        plain.request("GET", "/version")
        self.assertEqual(plain.getresponse().status, 200)
        plain.close()

    def test_members_with_self_signed_certificates(self):
        servers = [self.server(name, "--auto-tls", "--peer-auto-tls") for name in ("n1", "n2", "n3")]
        start_cluster(servers)
        unverified = ssl._create_unverified_context()  # noqa: SLF001
        connection = http.client.HTTPSConnection("127.0.0.1", servers[0].tls_port, context=unverified, timeout=30)
        connection.request("GET", "/version")
        self.assertEqual(connection.getresponse().status, 200)
        connection.close()
        self.kvctl(servers[0], "put", "k", "v")
        self.assertEqual(self.kvctl(servers[1], "get", "k"), "k\nv\n")


@unittest.skipIf(KIND == "etcd", "etcd has nothing like this")
class OnlyKvd(TlsTest):
    def test_a_refused_client_leaves_one_line_in_the_log(self):
        self.authority.issue("client")
        self.authority.set_expiry("client", -60)
        server = self.started()
        for _ in range(5):
            self.assertFalse(self.is_served(server.tls_port, "client"))
            self.assertFalse(self.is_member(server.peer_port, "client"))
        reason = r'address=127\.0\.0\.1:\d+ reason="TLS handshake failed: .*CN=client,O=tests: certificate has expired"'
        for event in ("client-refused", "peer-connection-closed"):
            self.assertEqual(len(server.wait_for_log(re.compile(f"event={event} {reason}"))), 1, server.log_tail())

    def test_a_client_without_tls_is_logged_as_such(self):
        server = self.started()
        with socket.create_connection(("127.0.0.1", server.tls_port)) as connection:
            connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
            server.wait_for_log("event=client-refused", "the client does not use TLS")

    def test_a_self_signed_certificate_is_valid_for_the_advertised_host(self):
        server = self.server("n1", "--auto-tls", "--peer-auto-tls", "--advertise-client-urls=https://kvd.example:2379").start().wait_healthy()
        (certificate,) = self.directory.glob("**/fixtures/client/cert.pem")
        context = ssl.create_default_context(cafile=certificate)
        for host in ("kvd.example", "127.0.0.1"):
            with socket.create_connection(("127.0.0.1", server.tls_port)) as connection:
                context.wrap_socket(connection, server_hostname=host).close()

    def test_a_member_warns_of_a_certificate_that_lacks_its_host(self):
        self.authority.issue("client")
        server = self.started()
        self.authority.issue("server", "DNS:elsewhere.example")
        reason = "other members would refuse it as a server: it is not valid for 127.0.0.1"
        server.wait_for_log("event=peer-certificate-unusable", reason)
        done = subprocess.run([testenv.binary("kvd"), "config", "check", *server.command()[1:]], capture_output=True, text=True,
                              check=False, env=testenv.environment())
        self.assertEqual((done.returncode, reason in done.stderr), (0, True), done.stderr)

    def test_a_self_signed_certificate_is_replaced_if_its_key_is_damaged(self):
        server = self.server("n1", "--auto-tls", "--peer-auto-tls").start().wait_healthy()
        server.kill()
        damaged, intact = sorted(self.directory.glob("**/fixtures/*/key.pem"))
        damaged.write_text("")
        before = intact.read_text()
        server.start().wait_healthy()
        self.assertIn("PRIVATE KEY", damaged.read_text())
        self.assertEqual(intact.read_text(), before)

    def test_files_that_expire_soon_are_reported(self):
        server = self.started()
        file, metric = self.path("server.pem"), "kvd_certificate_expiry_timestamp_seconds"
        check = [testenv.binary("kvd"), "config", "check", *server.command()[1:]]
        for seconds, words in ((86400, "expires on"), (-60, "has expired on")):
            self.authority.set_expiry("server", seconds)
            done = subprocess.run(check, capture_output=True, text=True, check=False, env=testenv.environment())
            self.assertEqual(done.returncode, 0, done.stderr)
            for option in ("cert-file", "peer-cert-file"):
                self.assertIn(f"kvd: warning: --{option}: {file} {words} 20", done.stderr)
            wait_until(lambda words=words: f"option=--cert-file file={file} reason=\"it {words}" in server.log(), server.log_tail)
            if words == "expires on":
                self.assert_doctor_warns(server, f"its certificate file {file} (--cert-file) expires in 23h")
        expiry = ssl.cert_time_to_seconds(ssl._ssl._test_decode_cert(file)["notAfter"])  # noqa: SLF001
        page = server.http("/metrics", timeout=30)[1]
        value = re.search(rf'^{metric}{{option="cert-file",file="{re.escape(file)}"}} (\S+)$', page, re.MULTILINE)
        self.assertEqual(float(value[1]), expiry)

    def test_files_that_can_no_longer_be_read_are_reported(self):
        crl, certificate = Path(self.authority.revoke()), Path(self.path("server.pem"))
        server = self.started(f"--client-crl-file={crl}")

        def wait_for_metric(option: str, file: Path, value: int) -> None:
            line = f'kvd_certificate_file_readable{{option="{option}",file="{file}"}} {value}'
            wait_until(lambda: line in server.http("/metrics", timeout=30)[1], line, 60)

        wait_for_metric("client-crl-file", crl, 1)
        lists = crl.read_bytes()
        crl.write_bytes(b"")
        wait_for_metric("client-crl-file", crl, 0)
        self.assert_doctor_warns(server, f"its file {crl} (--client-crl-file) is empty")
        crl.write_bytes(lists)
        certificate.unlink()
        wait_for_metric("client-crl-file", crl, 1)
        wait_for_metric("cert-file", certificate, 0)

    def assert_doctor_warns(self, server, text: str) -> None:
        """Runs kvctl doctor over TLS."""
        self.authority.issue("client")
        options = (f"--endpoints=https://127.0.0.1:{server.tls_port}", f"--cacert={self.path('ca.pem')}",
                   f"--cert={self.path('client.pem')}", f"--key={self.path('client.key')}")
        done = subprocess.run([testenv.binary("kvctl"), "doctor", *options], capture_output=True, text=True, check=False,
                              env=testenv.environment(KVCTL_TIMEOUT="60s", KVCTL_DIAL_TIMEOUT="60s"))
        self.assertEqual(done.returncode, 1, done.stderr)
        self.assertIn(f"warning: n1: {text}", done.stdout)

    def test_all_certificates_and_their_authority_are_replaced(self):
        """The members first trust both authorities, then get new certificates, and then only trust the new one."""
        shared = self.directory / "shared"
        shared.mkdir()
        bundle = shared / "ca.pem"
        new = Authority(self.directory / "new")

        def trust(*authorities: Authority) -> None:
            (shared / "ca.new").write_text("".join(Path(one.path("ca.pem")).read_text() for one in authorities))
            (shared / "ca.new").rename(bundle)

        def install(authority: Authority, name: str) -> None:
            files = authority.issue(name)
            for source, target in ((files.certificate, f"{name}.pem"), (files.key, f"{name}.key")):
                shutil.copy(source, shared / "new")
                (shared / "new").rename(shared / target)

        trust(self.authority)
        names = ("n1", "n2", "n3")
        servers = []
        for name in names:
            install(self.authority, name)
            servers.append(self.server(name, f"--peer-cert-file={shared / name}.pem", f"--peer-key-file={shared / name}.key",
                                       f"--peer-trusted-ca-file={bundle}", f"--cert-file={shared / name}.pem",
                                       f"--key-file={shared / name}.key"))
        start_cluster(servers)
        trust(self.authority, new)
        for step in (lambda: [install(new, name) for name in names], lambda: trust(new)):
            step()
            servers[0].kill()  # it makes new connections to the others, which run on, and gets new ones from them
            servers[0].start().wait_healthy(30)
            self.kvctl(servers[0], "wait", "member", "n1", "synced")
        self.assertFalse(self.is_member(servers[1].peer_port, "n1"), "the old authority is still trusted")


@unittest.skipIf(KIND == "etcd", "etcd accepts certificates without names, and those of their own address")
class MembersOnly(TlsTest):
    """Every member has an address of its own, for which its certificate is valid."""

    def member(self, name: str, host: str, *flags: str) -> TlsServer:
        self.authority.issue(name, f"IP:{host}")
        return self.server(name, *self.files(name, "peer-"), *self.files(name, ca=False), "--strict-reconfig-check=false", *flags, host=host)

    def test_a_client_is_refused_at_the_peer_port(self):
        self.authority.issue("client", "IP:127.0.0.9")
        self.authority.issue("member", "IP:127.0.0.1,IP:127.0.0.2")
        servers = [self.server(f"n{i}", *self.files("member", "peer-"), *self.files("member", ca=False), host=f"127.0.0.{i}") for i in (1, 2)]
        start_cluster(servers)
        self.assertTrue(self.is_member(servers[0].peer_port, "member"))
        self.assertFalse(self.is_member(servers[0].peer_port, "client"))
        servers[0].wait_for_log(re.compile(
            r'event=peer-connection-closed address=127\.0\.0\.1:\d+ '
            r'reason="the certificate of CN=client,O=tests is not valid for the host of any member\'s peer URL"'))

    def test_a_member_that_was_down_accepts_a_leader_that_it_does_not_know(self):
        servers = [self.member(f"n{i}", f"127.0.0.{i}") for i in (1, 2, 3)]
        start_cluster(servers)
        first, _, late = servers
        late.terminate()
        new = self.member("n4", "127.0.0.4", "--initial-cluster-state=existing")
        self.kvctl(first, "member", "add", "n4", "--promote", f"--peer-urls={new.peer_url}")
        new.initial_cluster = f"{first.initial_cluster},{new.initial_cluster}"
        new.start().wait_healthy(30)
        self.kvctl(first, "wait", "member", "n4", "synced")
        self.kvctl(first, "move-leader", "n4")
        with Api(new.endpoint) as api:
            wait_until(api.is_leader, new.log_tail)
        late.start().wait_healthy(30)
        self.kvctl(first, "put", "k", "v")
        self.assertEqual(self.kvctl(late, "get", "k"), "k\nv\n")

    def test_a_member_moves_to_another_address(self):
        servers = [self.member(f"n{i}", f"127.0.0.{i}") for i in (1, 2, 3)]
        start_cluster(servers)
        moving = servers[2]
        moving.terminate()
        moving.host = "127.0.0.5"
        self.authority.issue(moving.name, f"IP:{moving.host}")
        self.kvctl(servers[0], "member", "update", moving.name, f"--peer-urls={moving.peer_url}")
        moving.start().wait_healthy(30)
        self.kvctl(servers[0], "wait", "member", moving.name, "synced")

        # With a certificate that is also valid for the old address, it announces the new one itself.
        moving.terminate()
        moving.host = "127.0.0.6"
        self.authority.issue(moving.name, f"IP:127.0.0.5,IP:{moving.host}")
        moving.start().wait_healthy(30)
        wait_until(lambda: moving.peer_url in self.kvctl(servers[0], "member", "list"), moving.log_tail)
        self.kvctl(servers[0], "wait", "member", moving.name, "synced")


if __name__ == "__main__":
    unittest.main(verbosity=2)
