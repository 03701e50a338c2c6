#!/usr/bin/env python3
"""Users that are identified by a client certificate, and clients that send a password over TLS.

With KVD_TEST_SERVER=etcd, the tests run against Debian's etcd.
"""

import http.client
import json
import os
import shutil
import socket
import ssl
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import etcd3_clients  # noqa: E402
import testenv  # noqa: E402
from api import grpc, rpc_pb2 as pb  # noqa: E402
from certificates import Authority  # noqa: E402
from ports import free_port  # noqa: E402
from server import Server, flags_for_users  # noqa: E402

KIND = os.environ.get("KVD_TEST_SERVER", "kvd")
NO_PERMISSION = 77
SUITE, OPENSSL_SUITE = "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", "ECDHE-ECDSA-AES128-GCM-SHA256"
DENIED = ("PERMISSION_DENIED", "etcdserver: permission denied")


class TlsServer(Server):
    """Uses TLS for clients and peers, and requires client certificates."""

    authority: Authority = None

    def command(self) -> list:
        path = self.authority.path
        files = {"cert-file": path("server.pem"), "key-file": path("server.key"), "trusted-ca-file": path("ca.pem")}
        return [*(word.replace("http:", "https:") for word in super().command()), "--client-cert-auth",
                *(f"--{prefix}{option}={file}" for prefix in ("", "peer-") for option, file in files.items())]

    def client_context(self) -> ssl.SSLContext:
        """Returns a TLS context with alice's certificate."""
        context = ssl.create_default_context(cafile=self.authority.path("ca.pem"))
        context.load_cert_chain(self.authority.path("alice.pem"), self.authority.path("alice.key"))
        return context

    def ask(self, method: str, page: str, body=None, headers: dict | None = None) -> tuple:
        """Sends an HTTP request with alice's certificate. Returns (status, body)."""
        connection = http.client.HTTPSConnection("127.0.0.1", self.client_port, context=self.client_context(),
                                                 timeout=10 * testenv.time_scale())
        try:
            connection.request(method, page, body, headers or {})
            answer = connection.getresponse()
            return answer.status, answer.read().decode()
        finally:
            connection.close()

    def is_healthy(self) -> bool:
        try:
            return self.ask("GET", "/health")[0] == 200
        except (OSError, http.client.HTTPException):
            return False


class Certificates(unittest.TestCase):
    """alice and bob may read and write a/. alice has no password: her certificate identifies her."""

    @classmethod
    def setUpClass(cls):
        cls.directory = Path(tempfile.mkdtemp(prefix="certificates-test-"))
        cls.authority = TlsServer.authority = Authority(cls.directory)
        for name in ("server", "alice", "stranger"):
            cls.authority.issue(name)
        cls.server = TlsServer(KIND, "n1", cls.directory / "n1", free_port(), free_port(),
                               flags=("--bcrypt-cost=4", f"--cipher-suites={SUITE}", *flags_for_users(KIND)))
        cls.server.start().wait_healthy(30)
        test = cls("kvctl")
        for words in ("user add root:rootpw", "user add alice --no-password", "user add bob:bobpw", "role add a",
                      "role grant-permission a readwrite a/ --prefix", "user grant-role alice a", "user grant-role bob a", "auth enable"):
            test.kvctl("stranger", *words.split())

    @classmethod
    def tearDownClass(cls):
        cls.server.kill()
        if report := cls.server.sanitizer_reports():
            raise AssertionError(report)
        shutil.rmtree(cls.directory, ignore_errors=True)

    def kvctl(self, certificate: str, *words: str, code: int = 0) -> str:
        path = self.authority.path
        done = subprocess.run([testenv.binary("kvctl"), *words], stdin=subprocess.DEVNULL, capture_output=True, check=False,
                              timeout=60 * testenv.time_scale(),
                              env=testenv.environment(KVCTL_ENDPOINTS=self.server.endpoint, KVCTL_CACERT=path("ca.pem"),
                                                     KVCTL_CERT=path(f"{certificate}.pem"), KVCTL_KEY=path(f"{certificate}.key")))
        self.assertEqual(done.returncode, code, f"{words}: {done.stderr.decode()}")
        return done.stdout.decode() + done.stderr.decode()

    def test_the_name_in_the_certificate_is_the_user(self):
        self.kvctl("alice", "put", "a/x", "1")
        self.assertEqual(self.kvctl("alice", "get", "a/x"), "a/x\n1\n")
        self.kvctl("alice", "put", "b/x", "1", code=NO_PERMISSION)
        self.kvctl("alice", "get", "", "--prefix", code=NO_PERMISSION)
        self.kvctl("alice", "user", "list", code=NO_PERMISSION)

    def test_a_certificate_of_an_unknown_user_permits_nothing(self):
        self.kvctl("stranger", "put", "a/x", "1", code=NO_PERMISSION)
        self.kvctl("stranger", "get", "a/x", code=NO_PERMISSION)
        self.assertIn("user name not found", self.kvctl("stranger", "user", "list", code=1))

    def test_a_token_takes_precedence_over_the_certificate(self):
        self.assertIn("alice", self.kvctl("alice", "user", "list", "--user=root:rootpw"))
        self.kvctl("stranger", "put", "a/x", "2", "--user=bob:bobpw")
        self.kvctl("alice", "put", "a/x", "2", "--user=alice:x", code=NO_PERMISSION)

    def channel(self, certificate: str):
        read = lambda file: (self.directory / file).read_bytes()  # noqa: E731
        return grpc.secure_channel(self.server.endpoint, grpc.ssl_channel_credentials(
            read("ca.pem"), read(f"{certificate}.key"), read(f"{certificate}.pem")))

    def test_an_invalid_token_is_refused_in_spite_of_a_certificate(self):
        with self.channel("alice") as channel:
            call = channel.unary_unary("/etcdserverpb.KV/Range", pb.RangeRequest.SerializeToString, pb.RangeResponse.FromString)
            request = pb.RangeRequest(key=b"a/x")
            self.assertEqual(call(request, timeout=30).header.revision > 0, True)
            with self.assertRaises(grpc.RpcError) as caught:
                call(request, timeout=30, metadata=(("token", "garbage"),))
            self.assertEqual(caught.exception.details(), "etcdserver: invalid auth token")

    def test_the_gateway_does_not_identify_users_by_certificate(self):
        status, text = self.server.ask("POST", "/v3/kv/range", json.dumps({"key": "YS94"}))
        self.assertEqual(status, 400, text)
        self.assertNotIn("header", text)

    def test_python_with_a_password_over_tls(self):
        path = self.authority.path
        client = etcd3_clients.connect(self.server.client_port, host="localhost", ca_cert=path("ca.pem"),
                                       cert_cert=path("stranger.pem"), cert_key=path("stranger.key"),
                                       user="bob", password="bobpw", timeout=30)
        client.put("a/python", "1")
        self.assertEqual(client.get("a/python")[0], b"1")
        with self.assertRaises(grpc.RpcError) as caught:
            client.get("b/python")
        self.assertEqual((caught.exception.code().name, caught.exception.details()), DENIED)
        client.close()

    def test_the_chosen_cipher_suite_is_used_for_clients_and_peers(self):
        context = self.server.client_context()
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        for port in (self.server.client_port, self.server.peer_port):
            with socket.create_connection(("127.0.0.1", port), timeout=30) as plain:
                with context.wrap_socket(plain, server_hostname="127.0.0.1") as connection:
                    self.assertEqual(connection.cipher()[0], OPENSSL_SUITE)

    def test_without_a_certificate_there_is_no_connection(self):
        done = subprocess.run([testenv.binary("kvctl"), "get", "a/x", "--user=root:rootpw", "--dial-timeout=1s", "--timeout=2s"],
                              capture_output=True, check=False, stdin=subprocess.DEVNULL, timeout=60 * testenv.time_scale(),
                              env=testenv.environment(KVCTL_ENDPOINTS=self.server.endpoint, KVCTL_CACERT=self.authority.path("ca.pem")))
        self.assertNotEqual(done.returncode, 0)
        self.assertEqual(done.stdout, b"")


if __name__ == "__main__":
    unittest.main(verbosity=1)
