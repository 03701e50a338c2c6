#!/usr/bin/env python3
"""A member whose settings ask for a login, as ETCD_ROOT_PASSWORD does, runs only in a store that needs one."""

import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from cluster import Cluster
from server import Server
from waiting import wait_until

CONFIG, DENIED = 78, 77
PASSWORD = {"ETCD_ROOT_PASSWORD": "secret"}
REFUSAL = "but this store would serve clients without one"


def run(program: str, *arguments, **variables) -> subprocess.CompletedProcess:
    return subprocess.run([testenv.binary(program), *arguments], capture_output=True, text=True, check=False,
                          env=testenv.environment(**variables), timeout=60 * testenv.time_scale())


class LoginSettings(unittest.TestCase):
    def kvctl(self, server: Server, command: str, code: int = 0) -> None:
        done = run("kvctl", f"--endpoints={server.endpoint}", "--timeout=30s", *command.split())
        self.assertEqual(done.returncode, code, done.stderr)

    def enable_login(self, server: Server) -> None:
        self.kvctl(server, "user add root:secret")
        self.kvctl(server, "auth enable")

    def assert_refused(self, server: Server) -> None:
        self.assertEqual(server.wait_exit(), CONFIG)
        self.assertIn(REFUSAL, server.log())
        self.assertNotIn("secret", server.log())

    def test_a_new_store_is_refused_before_anything_is_created(self):
        directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (directory / "etcd.yml").write_text("root-password: secret\n")
        for variables in (PASSWORD, {"ALLOW_NONE_AUTHENTICATION": "no"}, {"ALLOW_NONE_AUTHENTICATION": "no", **PASSWORD}):
            done = run("kvd", "--data-dir", directory / "data", **variables)
            self.assertEqual((done.returncode, REFUSAL in done.stderr), (CONFIG, True), done.stderr)
            self.assertIn(f"({', '.join(variables)})", done.stderr)
        done = run("kvd", "--data-dir", directory / "data", "--config-file", directory / "etcd.yml", KVD_AS_ETCD="true")
        self.assertEqual((done.returncode, REFUSAL in done.stderr), (1, True), done.stderr)
        self.assertFalse((directory / "data").exists())

    def test_an_existing_store_starts_only_with_a_login(self):
        with Cluster("kvd", 1) as cluster:
            [server] = cluster.servers
            self.kvctl(server, "put a b")
            wait_until(lambda: run("kvd", "config", "check", *server.command()[1:], **PASSWORD).returncode == CONFIG,
                       "the check beside the running member fails")
            server.terminate()
            server.environment = PASSWORD
            self.assert_refused(server.start())
            server.environment = {}
            self.enable_login(server.start().wait_healthy())
            server.terminate()
            server.environment = PASSWORD
            self.kvctl(server.start().wait_healthy(), "get a", DENIED)

    def test_an_entry_point_that_sets_the_password_itself_works(self):
        with Cluster("kvd", 1, environment={**PASSWORD, "ETCD_BASE_DIR": "/opt/bitnami/etcd"}) as cluster:
            self.enable_login(cluster.servers[0])
            self.kvctl(cluster.servers[0], "get a", DENIED)

    def test_a_member_without_data_follows_its_cluster(self):
        for has_login in (True, False):
            with self.subTest(has_login=has_login), Cluster("kvd", 3) as cluster:
                server = cluster.follower()
                if has_login:
                    self.enable_login(server)
                server.kill()
                shutil.rmtree(server.data_dir)
                server.environment = PASSWORD
                server.start()
                if has_login:
                    server.wait_healthy(60)
                    self.kvctl(server, "--user=root:secret put a b")
                    self.kvctl(server, "get a", DENIED)
                else:
                    self.assert_refused(server)

    def test_a_new_cluster_stops(self):
        cluster = Cluster("kvd", 3, environment=PASSWORD)
        self.addCleanup(shutil.rmtree, cluster.directory)
        for server in cluster.servers:
            self.addCleanup(server.kill)
            server.start()
        wait_until(lambda: len(cluster.running()) <= 1, "the cluster has no quorum")
        for server in cluster.servers:
            if not server.is_running():
                self.assert_refused(server)


if __name__ == "__main__":
    unittest.main(verbosity=2)
