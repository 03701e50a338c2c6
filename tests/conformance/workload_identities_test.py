#!/usr/bin/env python3
"""Members and clients whose certificates have only a URI, and the rotation of all certificates and of their CA."""

import queue
import shutil
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from certificates import Authority, Certificates, ManagedFiles
from ports import free_port
from server import Server
from steady_writer import SteadyWriter, kvctl
from waiting import wait_until

MEMBERS, APP = "spiffe://test/kvd/*", "spiffe://test/apps/shop"
FLAGS = (f"--peer-cert-allowed-uri={MEMBERS}", "--client-cert-allowed-uri=spiffe://test/apps/*", "--client-cert-user=uri",
         "--client-cert-allowed-hostname=app.test")


def options(server: Server, files: Certificates, allowed: str = MEMBERS) -> list:
    return [f"--endpoints=https://127.0.0.1:{server.tls_port}", f"--cacert={files.authority}", f"--cert={files.certificate}",
            f"--key={files.key}", f"--server-cert-allowed-uri={allowed}"]


def presented(port: int, client: Certificates) -> bytes | None:
    """Returns the certificate at a port if it accepts that of the client. With TLS 1.2, the handshake shows that."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode, context.maximum_version = False, ssl.CERT_NONE, ssl.TLSVersion.TLSv1_2
    context.load_cert_chain(client.certificate, client.key)
    try:
        with context.wrap_socket(socket.create_connection(("127.0.0.1", port), timeout=60)) as connection:
            return connection.getpeercert(binary_form=True)
    except (ssl.SSLError, ConnectionError):
        return None


class WorkloadIdentities(unittest.TestCase):
    def setUp(self):
        self.directory = Path(tempfile.mkdtemp(prefix="identities-test-"))
        self.addCleanup(shutil.rmtree, self.directory, ignore_errors=True)
        self.authority = Authority(self.directory / "first")
        self.app = ManagedFiles(self.directory / "app", self.authority.issue_for_uris("app", APP), in_place=True)
        self.files = {}  # for each server

    def tearDown(self):
        for server in self.files:
            server.kill()
        self.assertEqual("".join(server.sanitizer_reports() for server in self.files), "")

    def start(self, *names: str, flags: tuple = FLAGS) -> list:
        for name in names:
            first = self.authority.issue_for_uris(name, f"spiffe://test/kvd/{name}")
            files = ManagedFiles(self.directory / f"{name}-files", first, in_place=name != "b")
            self.files[Server("kvd", name, self.directory / name, free_port(), free_port(), flags=flags, tls=files.paths,
                              tls_port=free_port())] = files
        for server in self.files:
            server.initial_cluster = ",".join(f"{one.name}=https://127.0.0.1:{one.peer_port}" for one in self.files)
            server.start()
        return [server.wait_healthy(60) for server in self.files]

    def ask(self, server: Server, *words: str) -> str:
        done = kvctl(*options(server, self.app.paths), *words)
        self.assertEqual(done.returncode, 0, f"{words}: {done.stderr}\n{server.log_tail()}")
        return done.stdout

    def test_each_port_and_each_client_accepts_only_its_uris(self):
        (server,) = self.start("a")
        accepted = [[bool(presented(port, files)) for files in (self.app.paths, server.tls, self.authority.issue("host"))]
                    for port in (server.tls_port, server.peer_port)]
        self.assertEqual(accepted, [[True, False, False], [False, True, False]])
        server.wait_for_log(f"URI:{APP}: it has none of the allowed names")
        for allowed, advice in (("", "use --server-cert-allowed-uri"), (APP, "check --server-cert-allowed-uri"), ("kvd", "must have URIs")):
            self.assertIn(advice, kvctl(*options(server, self.app.paths, allowed), "get", "k").stderr)

    def test_the_uri_is_the_user(self):
        (server,) = self.start("a")
        self.assertIn("add --no-password", kvctl(*options(server, self.app.paths), "user", "add", APP).stderr)
        for command in (f"user add {APP} --no-password", "role add shop", "role grant-permission shop readwrite cart",
                        f"user grant-role {APP} shop", "user add root --no-password", "user grant-role root root", "auth enable",
                        "put cart 1"):
            self.ask(server, *command.split())
        named_root = self.authority.issue("root", f"URI:{APP}")
        self.assertIn("permission denied", kvctl(*options(server, named_root), "put", "other", "1").stderr)
        ambiguous = self.authority.issue("two", f"DNS:app.test,URI:{APP},URI:spiffe://test/apps/other")
        signing = self.authority.issue("signing", f"DNS:app.test,URI:{APP}", "-addext", "keyUsage=digitalSignature,cRLSign")
        for files in (ambiguous, signing):
            self.assertIn("user name is empty", kvctl(*options(server, files), "put", "cart", "2").stderr)

    def test_an_invalid_svid_is_refused(self):
        (server,) = self.start("a")
        authority = self.authority
        for port, uri in ((server.tls_port, APP), (server.peer_port, "spiffe://test/kvd/b")):
            signing = authority.issue_for_uris("signing", uri)
            self.assertTrue(presented(port, signing))
            authority.create("signing", "-CA", authority.path("ca.pem"), "-CAkey", authority.path("ca.key"),
                             "-addext", f"subjectAltName=URI:{uri}", "-addext", "basicConstraints=critical,CA:TRUE")
            for files in (signing, authority.issue_for_uris("two", uri, "urn:a:b"), authority.issue_for_uris("dots", f"{uri}/../../x"),
                          authority.issue("usage", f"URI:{uri}", "-addext", "keyUsage=digitalSignature,keyCertSign")):
                self.assertIsNone(presented(port, files), files.certificate)
        server.wait_for_log("is not a valid SVID: it is a signing certificate")

    def test_an_unusual_id_is_only_admitted_if_it_is_listed_in_full(self):
        listed = ("spiffe://test", "spiffe://test:1/a", "spiffe://test/kvd/a%20b")
        (server,) = self.start("a", flags=(f"--peer-cert-allowed-uri={MEMBERS},{','.join(listed)}",))
        for uri in (*listed, "spiffe://test/kvd/a%2fb"):
            self.assertEqual(bool(presented(server.peer_port, self.authority.issue_for_uris("unusual", uri))), uri in listed, uri)

    def test_files_are_loaded_while_nobody_connects(self):
        (server,) = self.start("a")
        new = self.authority.issue_for_uris("a", "spiffe://test/kvd/a")
        self.files[server].renew(new, lambda: server.wait_for_log("event=certificates-not-reloaded"))
        server.wait_for_log("event=certificates-reloaded")

    def test_a_client_reconnects_while_its_new_certificate_has_no_key(self):
        (server,) = self.start("a")
        self.ask(server, "put", "k", "before")
        command = [testenv.binary("kvctl"), *options(server, self.app.paths), "--timeout=300s", "watch", "k", "--rev=1"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=testenv.environment()) as watch:
            lines = queue.Queue()
            reader = threading.Thread(target=lambda: [lines.put(line.strip()) for line in watch.stdout])
            reader.start()

            def next_event() -> list:
                return [lines.get(timeout=60 * testenv.time_scale()) for _ in range(3)]

            try:
                self.assertEqual(next_event(), ["PUT", "k", "before"])
                self.app.write(certificate=self.authority.issue_for_uris("app", APP).certificate.read_bytes())
                server.kill()
                server.start().wait_healthy(60)
                kvctl(f"--endpoints={server.endpoint}", "put", "k", "after").check_returncode()
                self.assertEqual(next_event(), ["PUT", "k", "after"])
            finally:
                watch.kill()
                reader.join()

    def test_all_certificates_and_the_ca_are_replaced_under_load(self):
        servers = self.start("a", "b", "c")
        second = Authority(self.directory / "second")  # with the same name
        ports = {port: server for server in servers for port in (server.tls_port, server.peer_port)}
        old, new = ({port: one.issue_for_uris(f"probe-{port}", APP if port == server.tls_port else "spiffe://test/kvd/probe")
                     for port, server in ports.items()} for one in (self.authority, second))
        everyone = (*self.files.values(), self.app)
        # Each write has a new connection, and reads the files of the client anew.
        with SteadyWriter(lambda number: self.ask(servers[number % 3], "put", f"k{number}", "v")) as writer:
            for files in everyone:
                files.trust(self.authority, second)
            wait_until(lambda: all(presented(port, new[port]) for port in ports), "the new CA is trusted")
            for server, files in self.files.items():
                files.renew(second.issue_for_uris(server.name, f"spiffe://test/kvd/{server.name}"), writer.await_writes)
            self.app.renew(second.issue_for_uris("app", APP), lambda: None)
            wait_until(lambda: all(presented(port, new[port]) == ssl.PEM_cert_to_DER_cert(server.tls.certificate.read_text())
                                   for port, server in ports.items()), "the new certificates are in use")
            writer.await_writes()
            for files in everyone:
                files.trust(second)
            wait_until(lambda: not any(presented(port, old[port]) for port in ports), "the old CA is no longer trusted")
            writer.await_writes()
        # Only a new connection shows that the running members also dial with the new files.
        servers[0].kill()
        servers[0].start().wait_healthy(60)
        self.assertEqual(len(self.ask(servers[0], "get", "k", "--prefix", "--keys-only").split()), writer.count)


if __name__ == "__main__":
    unittest.main(verbosity=2)
