#!/usr/bin/env python3
"""No port bypasses a login or client certificates.

The tests run in a network namespace of their own, where members can listen beyond loopback.
"""

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import loopback
import testenv
from certificates import LOOPBACK, Authority
from ports import free_port
from server import Server

CONFIG, INSIDE, ADDRESS = 78, "--inside", "10.0.0.1"
TRUST, ADVICE = "--trusted-network", "echo KVD_TRUSTED_NETWORK=true >>/etc/default/kvd\n"


def run(*words, **variables) -> subprocess.CompletedProcess:
    return subprocess.run([str(word) for word in words], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False,
                          env=testenv.environment(**variables), timeout=120 * testenv.time_scale())


class WithMembers(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.authority = Authority(self.directory / "pki")
        self.files = self.authority.issue("root", f"IP:{ADDRESS},{LOOPBACK}")

    def member(self, name: str = "a", *flags: str, kind: str = "kvd") -> Server:
        flags = ("--bcrypt-cost=4", "--initial-cluster-state=new", *flags)
        server = Server(kind, name, self.directory / name, free_port(), free_port(), flags=flags, ip_address=ADDRESS)
        self.addCleanup(server.kill)
        return server

    def cluster(self, *flags: tuple) -> list:
        servers = [self.member(name, *own) for name, own in zip("abc", flags, strict=False)]
        for server in servers:
            server.initial_cluster = ",".join(f"{one.name}=http://{ADDRESS}:{one.peer_port}" for one in servers)
            server.start()
        return [server.wait_healthy(60) for server in servers]

    def ctl(self, server: Server, *words: str) -> subprocess.CompletedProcess:
        return run(testenv.binary("kvctl"), f"--endpoints={server.endpoint}", f"--timeout={30 * testenv.time_scale():g}s", *words)

    def succeeds(self, server: Server, *words: str) -> str:
        done = self.ctl(server, *words)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def require_login(self, server: Server) -> None:
        self.succeeds(server, "user", "add", "root:secret")
        self.succeeds(server, "auth", "enable")

    def check(self, server: Server, *flags: str, **variables) -> subprocess.CompletedProcess:
        return run(testenv.binary("kvd"), "config", "check", *server.command()[1:], *flags, **variables)

    def assert_start_is_refused(self, server: Server) -> None:
        self.assertEqual(server.start().wait_exit(60), CONFIG, server.log_tail())
        self.assertIn(ADVICE, server.log().rpartition("---- start")[2])

    def settings(self, server: Server) -> list:
        """Returns options, and whether they are refused without and with a login."""
        def clients(*urls: str) -> tuple:
            return (f"--listen-client-urls={','.join(urls)}",)

        def peers(url: str) -> tuple:
            return (f"--listen-peer-urls={url}:{server.peer_port}",)

        plain, secure, local = f"http://{server.endpoint}", f"https://{ADDRESS}:1", "http://127.0.0.1:2"
        metrics = (f"--listen-metrics-urls=http://{server.endpoint}",)
        certificates, verified = self.files.flags(), (*peers(f"https://{ADDRESS}"), *self.files.flags("peer-"))
        return [
            ((), False, False),
            (peers("http://0.0.0.0"), False, False),
            (peers("http://[::]"), False, False),
            (peers("http://127.0.0.1"), False, False),
            (peers("http://localhost"), False, False),
            (verified, False, False),
            (verified[:3], False, False),
            ((*verified[:1], "--peer-auto-tls"), False, False),
            ((*verified, f"--listen-peer-urls=https://{ADDRESS}:3,http://{ADDRESS}:4"), False, False),
            (self.files.flags("peer-"), False, False),  # the first step of a change to https
            ((*clients(secure), *certificates), False, False),
            ((*clients(secure), *certificates[:3]), False, False),
            ((*clients(secure, local), *certificates, *verified, *metrics), False, False),  # as kubeadm and Kubespray have it
            ((*clients(secure, plain), *certificates, *verified), True, False),
            ((*clients(secure), f"--listen-client-http-urls={plain}", *certificates, *verified), True, False),
            ((*clients(secure, plain), *certificates[:2], *verified), False, False),
            ((*certificates, *verified), True, True),
            ((*clients(local), *certificates, *verified), True, True),
            ((*certificates[:2], *verified), True, True),
            ((*clients(local), *certificates[:2], *verified), False, False),
        ]


class Ports(WithMembers):
    def test_only_the_ports_for_clients_can_prevent_a_start(self):
        server = self.member().start().wait_healthy()
        for has_login in (False, True):
            if has_login:
                self.require_login(server)
                server.terminate()
            for flags, *verdicts in self.settings(server):
                with self.subTest(flags=flags, has_login=has_login):
                    done = self.check(server, *flags)
                    expected = (CONFIG, True) if verdicts[has_login] else (0, False)
                    self.assertEqual((done.returncode, ADVICE in done.stderr), expected, done.stderr)
                    self.assertEqual(self.check(server, *flags, KVD_TRUSTED_NETWORK="true").returncode, 0)

    def test_a_single_server_with_the_packaged_settings_can_require_a_login(self):
        server = Server("kvd", "default", self.directory, 2379, 2380)
        packaged = testenv.ROOT / "tools/packaging/kvd.conf"
        server.command = lambda: [testenv.binary("kvd"), f"--config-file={packaged}", f"--data-dir={server.data_dir}"]
        self.addCleanup(server.kill)
        self.require_login(server.start().wait_healthy())
        server.terminate()
        self.succeeds(server.start().wait_healthy(), "--user=root:secret", "put", "a", "b")

    def test_a_new_cluster_does_not_ignore_the_authority_of_its_peers(self):
        server = self.member("a", *self.files.flags("peer-"))
        self.assert_start_is_refused(server)
        self.assertFalse(server.data_dir.exists())

    def test_the_password_of_root_is_recovered_with_a_certificate(self):
        server = self.member()
        server.flags += (f"--listen-peer-urls=http://127.0.0.1:{server.peer_port}",)
        self.require_login(server.start().wait_healthy())
        server.terminate()
        url = f"https://{ADDRESS}:{free_port()}"
        server.flags += (f"--listen-client-urls=http://{server.endpoint},{url}", *self.files.flags())
        server.start().wait_healthy()
        done = run(testenv.binary("kvctl"), f"--endpoints={url}", f"--cacert={self.files.authority}", f"--cert={self.files.certificate}",
                   f"--key={self.files.key}", "--timeout=60s", "user", "list")
        self.assertEqual(done.stdout, "root\n", done.stderr)

    def test_a_running_etcd_with_logins_and_plain_peers_can_be_moved(self):
        etcd = self.member(kind="etcd").start().wait_healthy()
        self.require_login(etcd)
        done = run(testenv.binary("kvd"), "move", f"--pid={etcd.process.pid}")
        self.assertEqual(done.returncode, 0, done.stderr)
        etcd.terminate()
        etcd.kind = "kvd"
        self.succeeds(etcd.start().wait_healthy(), "--user=root:secret", "put", "a", "b")


def enter_namespace() -> None:
    """Runs the script again in a new network namespace, which has ADDRESS."""
    if INSIDE not in sys.argv:
        unshare = testenv.tool("unshare", "util-linux")
        os.execv(unshare, [unshare, "--net", sys.executable, "-B", sys.argv[0], INSIDE, *sys.argv[1:]])
    sys.argv.remove(INSIDE)
    loopback.bring_up()
    subprocess.run([testenv.tool("ip", "iproute2"), "address", "add", f"{ADDRESS}/32", "dev", "lo"], check=True)


if __name__ == "__main__":
    enter_namespace()
    unittest.main()
