#!/usr/bin/env python3
"""For each way in which a connection or a TLS handshake fails, the error has the advice for that cause, and no other."""

import contextlib
import re
import shlex
import socket
import socketserver
import ssl
import subprocess
import sys
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from cli_test import NO_PERMISSION, UNAVAILABLE, KvctlTestCase

import loopback
import testenv
from certificates import LOOPBACK, Authority, utc
from cluster import Cluster
from ports import free_port

ADVICE = {
    "http": "use http://",
    "https": "use https://",
    "port": "client port",
    "limit": "limit of connections",
    "no CA": "use --cacert to specify",
    "other CA": "has signed it",
    "host": "that the server's certificate lists",
    "URI": "to verify the server by its URI",
    "other URI": "check --server-cert-allowed-uri",
    "expired": "CERTIFICATES EXPIRED",
    "own expired": "the client's certificate has expired",
    "clock": "check the clock",
    "serverAuth": "usage serverAuth",
    "clientAuth": "usage clientAuth",
    "no certificate": "to specify a client certificate",
    "untrusted": "does not trust the CA of",
    "revoked": "has been revoked",
    "name": "does not allow the name",
    "refused": "its log says why",
    "ciphers": "cipher suite",
    "version": "no version of TLS in common",
    "endpoints": "use --endpoints",
}
SILENCE = "did not respond in time"


class ConnectionAdvice(KvctlTestCase):
    kind = "kvd"

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        ca = cls.ca = Authority(cls.directory / "ca")
        cls.other_ca = Authority(cls.directory / "other")
        cls.other_ca.issue("client")
        cls.good = ca.issue("server")
        for name in ("client", "expired", "future", "revoked"):
            ca.issue(name)
        ca.set_expiry("expired", -60)
        ca.set_expiry("future", 60)
        ca.run_authority("", "-batch", "-notext", "-startdate", utc(86400), "-enddate", utc(2 * 86400), "-in", ca.path("future.csr"),
                         "-out", ca.path("future.pem"))
        ca.issue("elsewhere", "DNS:elsewhere.example")
        ca.issue_for_uris("workload", "spiffe://test/a")
        ca.create("self-signed", "-addext", f"subjectAltName={LOOPBACK}")
        for usage in ("serverAuth", "clientAuth"):
            ca.create(usage, "-CA", ca.path("ca.pem"), "-CAkey", ca.path("ca.key"), "-addext", f"subjectAltName={LOOPBACK}",
                      "-addext", f"extendedKeyUsage={usage}")
        cls.trust = f"--cacert={ca.path('ca.pem')}"

    def identity(self, name, authority=None):
        path = (authority or self.ca).path(name)
        return f"{self.trust} --cert={path}.pem --key={path}.key"

    def serve(self, respond):
        """Returns the address of a server that calls `respond` with each connection."""
        def handle(connection, *_):
            with contextlib.suppress(OSError):
                respond(connection)
        server = self.enterContext(socketserver.ThreadingTCPServer(("127.0.0.1", free_port()), handle))
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        self.addCleanup(server.shutdown)
        return f"127.0.0.1:{server.server_address[1]}"

    def serve_tls(self, name, protocol="h2"):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.ca.path(f"{name}.pem"), self.ca.path(f"{name}.key"))
        context.set_alpn_protocols([protocol])

        def respond(connection):
            with context.wrap_socket(connection, server_side=True) as encrypted:
                encrypted.recv(4096)
        return "https://" + self.serve(respond)

    def start(self, kind, *flags):
        """Returns the address of a member that wants client certificates."""
        port = free_port()
        cluster = Cluster(kind, 1)
        server = cluster.servers[0]
        server.flags += (f"--listen-client-urls=http://{server.endpoint},https://127.0.0.1:{port}", *self.good.flags(), *flags)
        self.enterContext(cluster)
        return f"127.0.0.1:{port}"

    def answered(self, command_with, seconds=1, is_silent=False, **environment):
        """Runs `command_with(limit)`, and again with a longer time limit if that has ended before the server's answer."""
        too_early = "Connection timed out|no response within|name server does not" + ("" if is_silent else f"|{SILENCE}")
        for factor in (1, 4, 10):
            done = self.run_raw(command_with(f"{round(1000 * factor * seconds * testenv.time_scale())}ms"), **environment)
            if not re.search(too_early, done.stderr.decode()):
                break
        return done

    def check(self, rows, command="kvctl get k --endpoints={}"):
        """A row has the address with further options, the reason in the error, and the keys of ADVICE."""
        def run(row):
            return self.answered(lambda limit: [*command.format(row[0]).split(), f"--dial-timeout={limit}"], is_silent=row[1] == SILENCE)
        with ThreadPoolExecutor(4) as pool:
            for (target, reason, *advice), done in zip(rows, pool.map(run, rows), strict=True):
                said = done.stderr.decode()
                with self.subTest(command=command, target=target, said=said):
                    self.assertIn(done.returncode, (UNAVAILABLE, NO_PERMISSION))
                    self.assertRegex(said, reason)
                    self.assertEqual({key for key, text in ADVICE.items() if text in said}, set(advice))

    def test_nothing_or_something_else_is_at_the_address(self):
        silent = self.enterContext(socket.create_server(("127.0.0.1", free_port())))
        closes = self.serve(lambda connection: connection.recv(4096))
        web = self.serve(lambda connection: connection.recv(4096) and connection.sendall(b"HTTP/1.1 400 Bad Request\r\n\r\n"))
        self.check((
            (f"127.0.0.1:{free_port()}", "Connection refused"),
            (f"https://127.0.0.1:{free_port()} {self.trust}", "Connection refused"),
            (f"unix://{self.directory}/absent", "No such file"),
            (f"127.0.0.1:{silent.getsockname()[1]}", SILENCE),
            (closes, "closed by the peer", "https", "port"),
            (f"https://{closes}", "closed by the peer", "limit", "http", "port"),
            (web, "not an HTTP/2 server", "port"),
            (f"https://{web}", "wrong version number", "http"),
            (f"{self.serve_tls('server', 'http/1.1')} {self.trust}", "ALPN", "port"),
            (f"127.0.0.1:{self.server.peer_port}", "connect", "https", "port"),
            (f"https://{self.server.endpoint}", "wrong version number", "http"),
            (f"{self.server.endpoint} {self.trust}", "wrong version number", "http"),
            (self.start("kvd"), "connect", "https", "port"),
        ))

    def test_the_client_refuses_the_server(self):
        good, workload, elsewhere = self.serve_tls("server"), self.serve_tls("workload"), self.serve_tls("elsewhere")
        self.check((
            (good, "verify failed", "no CA"),
            (self.serve_tls("self-signed"), "self.signed", "no CA"),
            (f"{good} --cacert={self.other_ca.path('ca.pem')}", "other/ca.pem", "other CA"),
            (f"{elsewhere} {self.trust}", "IP address mismatch", "host"),
            (f"{elsewhere.replace('127.0.0.1', 'localhost')} {self.trust}", "ostname mismatch", "host"),
            (f"{workload} {self.trust}", "mismatch", "URI"),
            (f"{workload} {self.trust} --server-cert-allowed-uri=spiffe://test/b", "allowed names", "other URI"),
            (f"{self.serve_tls('expired')} {self.trust}", "has expired", "expired"),
            (f"{self.serve_tls('future')} {self.trust}", "not yet valid", "clock"),
            (f"{self.serve_tls('clientAuth')} {self.trust}", "purpose", "serverAuth"),
        ))

    def test_kvd_refuses_the_client(self):
        server = self.start("kvd", f"--client-crl-file={self.ca.revoke('revoked')}")
        old = self.start("kvd", "--tls-max-version=TLS1.2", "--client-cert-allowed-hostname=localhost")
        self.check((
            (f"{server} {self.trust}", "certificate required", "no certificate"),
            (f"{old} {self.trust}", "handshake failure", "no certificate", "ciphers"),
            (f"{server} {self.identity('client', self.other_ca)}", "other/client.pem", "untrusted"),
            (f"{server} {self.identity('self-signed')}", "unknown ca", "untrusted"),
            (f"{server} {self.identity('expired')}", "alert", "own expired", "expired"),
            (f"{server} {self.identity('future')}", "bad certificate", "refused"),
            (f"{server} {self.identity('revoked')}", "revoked.pem", "revoked"),
            (f"{server} {self.identity('serverAuth')}", "serverAuth.pem", "clientAuth"),
            (f"{old} {self.identity('elsewhere')}", "elsewhere.pem", "name", "ciphers"),
        ))

    def test_advice_does_not_end_the_wait_for_a_server_that_may_get_a_new_ca(self):
        unknown_ca = bytes((21, 3, 3, 0, 2, 2, 48))  # RFC 8446 section 6
        server = self.serve(lambda connection: connection.recv(4096) and connection.sendall(unknown_ca))
        for command in ("get k", "watch k", "snapshot save -"):
            began = time.monotonic()
            line = f"kvctl {command} --endpoints=https://{server} {self.identity('client')}"
            done = self.answered(lambda limit, line=line: [*line.split(), f"--timeout={limit}"], seconds=4)
            self.assertIn(ADVICE["untrusted"], done.stderr.decode())
            self.assertGreater(time.monotonic() - began, 2.5, command)

    def test_an_alert_about_the_version_is_explained(self):
        protocol_version = bytes((21, 3, 3, 0, 2, 2, 70))  # RFC 8446 section 6
        server = self.serve(lambda connection: connection.recv(4096) and connection.sendall(protocol_version))
        self.check(((f"https://{server}", "protocol version", "version"),))

    def test_a_file_of_the_client_is_named_and_not_blamed_on_the_server(self):
        url, path = f"https://{self.server.endpoint}", self.ca.path
        rows = ((f"{url} --cacert={path('absent')}", "absent: No such file"),
                (f"{url} --cacert={path('ca.key')}", "ca.key: "),
                (f"{url} --cert={path('client.pem')} --key={path('server.key')}", "server.key: is not the key"))
        for command in ("get k", "watch k", "bench put", "snapshot save -"):
            self.check(rows, f"kvctl {command} --endpoints={{}}")

    def test_commands_with_connections_of_their_own_give_the_same_advice(self):
        rows = ((self.serve_tls("server"), "verify failed", "no CA"), (f"https://{self.server.endpoint}", "version", "http"))
        for command in ("watch k", "lease keep-alive 1", "lock l", "bench put", "snapshot save -", "status", "doctor"):
            self.check(rows, f"kvctl {command} --endpoints={{}}")

    def test_the_advice_names_the_setting_of_the_connection_that_has_failed(self):
        url, contexts = self.serve_tls("server"), self.directory / "kvctl.conf"
        contexts.write_text(f"[second]\nendpoints = {url}\n")
        self.kvctl("put", "k", "v")
        for line, setting in ((f"kvsnap info {url}", "KVCTL_CACERT"), ("kvsnap info context:second", "cacert in the context"),
                              ("kvctl diff k --to-context=second --dial-timeout=LIMIT", "cacert in the context"),
                              (f"kvctl make-mirror {url} --dial-timeout=LIMIT", "--dest-cacert")):
            with self.subTest(line):
                done = self.answered(lambda limit, line=line: line.replace("LIMIT", limit).split(), KVCTL_CONFIG=str(contexts))
                self.assertIn(f"(use {setting} to specify", done.stderr.decode())

    def test_a_second_cluster_that_wants_a_user_is_not_answered_with_the_option_for_the_first(self):
        with Cluster("kvd", 1, ("--bcrypt-cost=4",)) as second:
            self.shell(f"kvctl put k v; export KVCTL_ENDPOINTS={second.endpoints}; kvctl user add root:r; kvctl auth enable")
            for line, option in ((f"diff k --to-endpoints={second.endpoints}", "--to-context"),
                                 (f"make-mirror {second.endpoints}", "--dest-user")):
                self.kvctl(*line.split(), code=NO_PERMISSION)
                self.assertIn(option, self.stderr)

    def test_other_endpoints_are_advised_only_if_no_server_is_at_the_default_one(self):
        """The default address is that of a network namespace which nothing else uses."""
        isolated = [testenv.tool("unshare", "util-linux"), "--user", "--map-root-user", "--net"]
        if self.run_raw([*isolated, "true"]).returncode != 0:
            self.skipTest("needs network namespaces")
        script = (f"{shlex.join([sys.executable, loopback.__file__])} || exit; kvctl get k --dial-timeout=$1;"
                  f"kvd --data-dir={self.directory}/default >/dev/null 2>&1 & kvctl wait leader -q --timeout=60s >/dev/null;"
                  f"kvctl get k {self.trust} --dial-timeout=$1; kill $!; wait")
        done = self.answered(lambda limit: [*isolated, "sh", "-c", script, "sh", limit], KVCTL_ENDPOINTS=None)
        absent, present = done.stderr.decode().splitlines()
        self.assertRegex(absent, "Connection refused; use --endpoints")
        self.assertRegex(present, r"use http://\)$")

    def test_the_server_ends_tls_with_close_notify(self):
        server, path = self.start("kvd"), self.ca.path
        for request in (b"GET /version HTTP/1.0\r\n\r\n", b"GET /version HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n"):
            for version in ("-tls1_2", "-tls1_3"):
                done = subprocess.run([testenv.tool("openssl", "openssl"), "s_client", "-quiet", version, "-connect", server, "-CAfile",
                                       path("ca.pem"), "-cert", path("client.pem"), "-key", path("client.key")],
                                      input=request, capture_output=True, timeout=60, check=False)
                self.assertEqual((done.returncode, b"etcdserver" in done.stdout), (0, True), done.stderr)


if __name__ == "__main__":
    unittest.main()
