#!/usr/bin/env python3
"""Which certificates are accepted: chains, pinned certificates, purposes and names, as in Go.

With KVD_TEST_SERVER=etcd, the tests run against etcd and etcdctl.
"""

import base64
import http.client
import os
import shutil
import ssl
import subprocess
import sys
import tempfile
import textwrap
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from certificates import LOOPBACK, Authority
from ports import free_port
from server import Server

KIND = os.environ.get("KVD_TEST_SERVER", "kvd")
CONFIG = 78
AUTHORITY = "basicConstraints=critical,CA:TRUE"
NO_KEY_IDS = ("authorityKeyIdentifier=none", "subjectKeyIdentifier=none")


class CertificateRules(unittest.TestCase):
    def setUp(self):
        self.directory = Path(tempfile.mkdtemp(prefix="kvd-certificate-rules-"))
        self.addCleanup(shutil.rmtree, self.directory, ignore_errors=True)
        self.make("root", None, AUTHORITY)
        self.make("server", "root", f"subjectAltName={LOOPBACK}")

    def path(self, file: str) -> str:
        return str(self.directory / file)

    def make(self, name: str, issuer: str | None, *extensions: str, subject: str = "", key_of: str = "") -> str:
        """Creates NAME.pem, which has only these extensions besides key identifiers, and NAME.key."""
        key = self.path(f"{name}.key")
        if key_of:
            shutil.copy(self.path(f"{key_of}.key"), key)
        else:
            Authority.openssl("genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-out", key)
        signer = ("-CA", self.path(f"{issuer}.pem"), "-CAkey", self.path(f"{issuer}.key")) if issuer else ()
        Authority.openssl("req", "-x509", "-config", os.devnull, "-key", key, "-subj", f"/CN={subject or name}", "-days", "2",
                          "-out", self.path(f"{name}.pem"), *signer,
                          *(word for one in ("nsComment=version 3", *extensions) for word in ("-addext", one)))
        return name

    def bundle(self, *names: str) -> str:
        path = self.directory / f"{'+'.join(names)}.bundle"
        path.write_text("".join((self.directory / f"{name}.pem").read_text() for name in names))
        return str(path)

    def server(self, *flags: str, certificate: str = "server") -> Server:
        """Returns a server that uses TLS at `tls_port`."""
        port = free_port()
        server = Server(kind=KIND, name="a", directory=self.directory / str(port), client_port=port, peer_port=free_port(),
                        tls_port=free_port())
        server.flags = (f"--listen-client-urls=http://{server.endpoint},https://127.0.0.1:{server.tls_port}",
                        f"--cert-file={self.path(certificate)}.pem", f"--key-file={self.path(certificate)}.key", *flags)
        self.addCleanup(server.kill)
        return server

    def admits(self, server: Server, *chain: str) -> bool:
        context = ssl.create_default_context()
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        context.load_cert_chain(self.bundle(*chain), self.path(f"{chain[0]}.key"))
        connection = http.client.HTTPSConnection("127.0.0.1", server.tls_port, context=context, timeout=20 * testenv.time_scale())
        try:
            connection.request("GET", "/version")
            return connection.getresponse().status == 200
        except (ssl.SSLError, ConnectionError):
            return False
        finally:
            connection.close()

    def check_clients(self, trusted: tuple, admitted: list, refused: list, *flags: str) -> Server:
        """Each client is the name of a certificate, followed by those of the authorities that it sends."""
        server = self.server(f"--trusted-ca-file={self.bundle(*trusted)}", *flags).start().wait_healthy()
        self.assertEqual([client for client in admitted + refused if self.admits(server, *client.split())], admitted)
        return server

    def test_every_trusted_certificate_ends_a_chain(self):
        make = self.make
        for name, issuer in (("issuer", "root"), ("below", "issuer"), ("sibling", "root")):
            make(name, issuer, AUTHORITY)
        make("pinned", "root")
        make("own", None, "keyUsage=digitalSignature")
        make("no-authority", None, "keyUsage=keyCertSign")
        server = self.check_clients(
            ("issuer", "pinned", "own", "no-authority"),
            [make("user", "issuer"), "user issuer root", make("deep", "below") + " below", "pinned", "own"],
            ["deep", make("stranger", "root"), "stranger root", make("cousin", "sibling") + " sibling root", "root",
             make("child", "pinned"), make("grandchild", "user") + " user", make("twin", "root", subject="pinned"),
             make("orphan", "no-authority")])
        shown = subprocess.run([testenv.tool("openssl", "openssl"), "s_client", "-connect", f"127.0.0.1:{server.tls_port}"],
                               input="", capture_output=True, text=True, check=False, timeout=60).stdout
        self.assertRegex(shown, r"Acceptable client certificate CA names\nCN ?= ?issuer\n")

    def test_authorities_can_be_replaced_and_renewed(self):
        make = self.make
        for name in ("old", "new", "forged"):
            make(name, None, AUTHORITY, subject="authority")
        make("expiring", None, AUTHORITY)
        make("renewed", None, AUTHORITY, subject="expiring", key_of="expiring")
        self.check_clients(
            ("old", "new", "renewed"),
            [make("of-old", "old", *NO_KEY_IDS), make("of-new", "new", *NO_KEY_IDS),
             make("by-serial", "expiring", "authorityKeyIdentifier=keyid,issuer:always")],
            [make("of-forged", "forged", *NO_KEY_IDS), "of-forged forged"])

    def test_only_extended_key_usages_limit_the_purpose(self):
        make = self.make
        make("for-servers", "root", AUTHORITY, "extendedKeyUsage=serverAuth")
        self.check_clients(
            ("root",),
            [make("any", "root", "extendedKeyUsage=anyExtendedKeyUsage"), make("encrypts", "root", "keyUsage=keyEncipherment"),
             make("netscape", "root", "nsCertType=server"), make("client", "root", "extendedKeyUsage=clientAuth")],
            [make("serves", "root", "extendedKeyUsage=serverAuth"), make("unknown", "root", "extendedKeyUsage=1.2.3.4"),
             make("nested", "for-servers", "extendedKeyUsage=clientAuth") + " for-servers"])

    @unittest.skipIf(KIND == "etcd" and testenv.etcd_is("3.4", "3.5"), "it takes only one name")
    def test_allowed_names_match_as_in_go(self):
        def named(host: str) -> str:
            return self.make(host.replace("*", "star"), "root", f"subjectAltName=DNS:{host}")

        self.check_clients(
            ("root",), [named("*.svc"), named("A_1.SVC"), named("b.example.com")],
            [named("a*.svc"), named("*.com"), named("*"), named("c.example.org"), self.make("a_1.svc", "root")],
            "--client-cert-allowed-hostname=a_1.svc,b.example.com.,.example.org")

    def test_what_clients_accept_of_a_server(self):
        program = testenv.binary("kvctl") if KIND == "kvd" else testenv.tool("etcdctl", "etcd-client")
        names = f"subjectAltName={LOOPBACK}"
        self.make("issuer", "root", AUTHORITY)
        for certificate, trusted, accepted in (
            (self.make("issued", "issuer", names, "extendedKeyUsage=anyExtendedKeyUsage"), "issuer", True),
            ("server", "server", True),
            ("server", "issuer", False),
            (self.make("localhost", "root"), "root", False),
            (self.make("client", "root", names, "extendedKeyUsage=clientAuth"), "root", False),
        ):
            server = self.server(certificate=certificate).start().wait_healthy()
            limit = f"{20 * testenv.time_scale() if accepted else 1:g}s"
            done = subprocess.run([program, f"--endpoints=https://localhost:{server.tls_port}", f"--cacert={self.bundle(trusted)}",
                                   f"--dial-timeout={limit}", f"--command-timeout={limit}", "put", "k", "v"],
                                  capture_output=True, text=True, check=False, env=testenv.environment())
            self.assertEqual(done.returncode == 0, accepted, f"{certificate}, trusting {trusted}: {done.stderr}")
            server.kill()

    def test_a_key_of_another_type_is_refused(self):
        Authority.openssl("genpkey", "-algorithm", "ED25519", "-out", self.path("server.key"))
        server = self.server().start()
        self.assertEqual(server.wait_exit(), CONFIG if KIND == "kvd" else 1)
        self.assertRegex(server.log(), "server.key: is not the key of the certificate in|key type does not match")

    def run_tool(self, program: str, *words: str) -> subprocess.CompletedProcess:
        return subprocess.run([testenv.binary(program), *words], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False,
                              start_new_session=True, cwd=self.directory, env=testenv.environment(), timeout=120 * testenv.time_scale())

    @unittest.skipIf(KIND == "etcd", "it has other messages")
    def test_the_mistake_with_a_file_is_named(self):
        key, pem = self.path("server.key"), Path(self.path("server.pem")).read_text()
        Authority.openssl("pkey", "-in", key, "-outform", "der", "-out", self.path("der"))
        Authority.openssl("pkey", "-in", key, "-aes256", "-passout", "pass:secret", "-out", self.path("encrypted"))
        Authority.openssl("pkey", "-in", key, "-pubout", "-out", self.path("public"))
        Authority.openssl("pkcs12", "-export", "-in", self.path("server.pem"), "-inkey", key, "-passout", "pass:", "-out", self.path("p12"))
        for name, content in {"empty": b"", "cut": pem[:200].encode(), "quoted": textwrap.indent(pem, "> ").encode(),
                              "wide": pem.encode("utf-16-le"), "encoded": base64.b64encode(pem.encode()), "text": b"hello"}.items():
            (self.directory / name).write_bytes(content)
        certificates = {"server.key": "a private key, but no certificate", "p12": "PKCS#12", "empty": "is empty", "cut": "incomplete",
                        "quoted": "line 1 is damaged", "wide": "UTF-16", "encoded": "base64", "text": "no certificate in PEM format"}
        keys = {"server.pem": "a certificate, but no private key", "der": "DER", "encrypted": "passphrase", "public": "a public key",
                "root.key": "is not the key of the certificate"}
        for option, mistakes in (("cert-file", certificates), ("trusted-ca-file", certificates), ("key-file", keys)):
            for file, words in mistakes.items():
                done = self.run_tool("kvd", "config", "check", *self.server(f"--{option}={file}").command()[1:])
                self.assertEqual(done.returncode, CONFIG, (option, file, done.stderr))
                self.assertRegex(done.stderr.splitlines()[-1], f"^kvd: {file}: .*{words}")
                self.assertNotRegex(done.stderr, "routines|Enter PEM")

    @unittest.skipIf(KIND == "etcd", "it says nothing")
    def test_an_indented_authority_is_trusted(self):
        self.make("second", None, AUTHORITY)
        first, second = ((self.directory / f"{name}.pem").read_text() for name in ("root", "second"))
        bundle = self.directory / "bundle"
        bundle.write_text(first + textwrap.indent(second, "  "))
        server = self.server(f"--trusted-ca-file={bundle}").start().wait_healthy()
        self.assertEqual([self.admits(server, self.make(f"of-{name}", name)) for name in ("root", "second")], [True, True])


if __name__ == "__main__":
    unittest.main(verbosity=2)
