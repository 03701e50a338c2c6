#!/usr/bin/env python3
"""ETCD_ variables that etcd does not know do not stop kvd."""

import os
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))
sys.path.append(str(Path(__file__).resolve().parents[1] / "server"))

import testenv
from cluster import Cluster
from etcd_snapshot_test import run
from join_test import add, new_server
from member_test import started_cluster

CONFIG = 78
OF_OTHERS = {
    # Kubernetes, for the services etcd and etcd-peer
    "ETCD_PORT": "tcp://127.0.0.1:2379", "ETCD_SERVICE_HOST": "127.0.0.1", "ETCD_PEER_PORT_2380_TCP_PROTO": "tcp",
    # images and installers
    "ETCD_ROOT_PASSWORD": "secret", "ETCD_CONF_FILE": "/missing", "ETCD_ON_K8S": "yes", "ETCD_VERSION": "3.5", "ETCD_PROXY": "off",
    "ETCD_ENABLE_V2": "False", "ETCD_BASE_DIR": "/opt/bitnami/etcd",
    # scripts
    "ETCD_TOKEN": "secret", "ETCD_PEER": "http://127.0.0.1:1", "ETCD_AUDIT_LOG": "/var/log/audit", "ETCD_BOOTSTRAP_EXPECT": "3",
    "ETCD_HELP": "true",
}


class Variables(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def check(self, *options, **variables) -> str:
        return run("kvd", "config", "check", "--data-dir", self.directory / "data", *options, **variables)

    def test_a_member_starts_and_restarts_with_the_variables_of_other_programs(self):
        cluster = Cluster("kvd", 1)
        [server] = cluster.servers
        server.environment = OF_OTHERS
        with cluster:
            server.kill()
            server.start().wait_healthy().wait_for_log("ETCD_TOKEN is ignored")
            self.assertNotIn("secret", server.log())

    def test_no_value_is_an_error_for_an_option_that_etcd_lacks(self):
        if not testenv.etcd_is("3.7"):
            self.skipTest("older versions lack options that 3.7 has")

        def etcd_lacks(option: str) -> bool:
            done = subprocess.run([testenv.tool("etcd", "etcd-server"), f"--{option}=1", "--version"], capture_output=True, text=True,
                                  check=False, env=testenv.environment())
            return "not defined" in done.stderr

        options = set(re.findall(r"^ +--([a-z0-9-]+)", run("kvd", "--help"), re.MULTILINE)) | {"discovery", "experimental-max-learners"}
        own = [option for option in options if etcd_lacks(option) and "-cert-" not in option]
        self.assertIn("token", own)
        for value in ("yes", "true", "-1", "3", "/var/log/audit", "tcp://127.0.0.1:1"):
            self.check("--log-level=warn", **{"ETCD_" + option.upper().replace("-", "_"): value for option in own})

    def test_valid_values_are_used_beside_those_that_are_ignored(self):
        with started_cluster(1) as (cluster, kvctl):
            server = new_server(cluster, "n2")
            add(kvctl, server, "--learner")
            _, peer, _, token = server.joining
            server.joining = ()
            server.environment = {"ETCD_PEER": peer, "ETCD_TOKEN": token, "ETCD_IO_THREADS": "all"}
            server.start().wait_for_log("event=serving")
            self.assertEqual(re.findall(r"(ETCD_\w+) is ignored", server.log()), ["ETCD_IO_THREADS"])
            self.assertEqual(self.check(ETCD_LEASE_READS="True", ETCD_AUDIT_LOG="keys", ETCD_EXPERIMENTAL_MAX_LEARNERS="2"), "")
            self.assertIn("mistyped", self.check(code=CONFIG, ETCD_PEER=peer, ETCD_TOKEN=token[:-3]))

    def test_what_is_meant_for_kvd_is_still_checked(self):
        self.assertIn("KVD_IO_THREADS", self.check(code=CONFIG, KVD_IO_THREADS="all"))
        for name, value in (("ETCD_AUDIT_LOG", "key"), ("ETCD_CLIENT_CERT_ALLOWED_URI", "spiffe"), ("ETCD_TRUSTED_CAFILE", "ca.crt")):
            self.assertIn(name, self.check(code=CONFIG, **{name: value}))
        (self.directory / "kvd.conf").write_text("io-threads = some\n")
        self.assertIn("line 1", self.check("--config-file", self.directory / "kvd.conf", code=CONFIG, ETCD_IO_THREADS="all"))

    def test_a_discovery_url_only_counts_where_nothing_else_names_the_cluster(self):
        self.check(code=CONFIG, ETCD_DISCOVERY="http://127.0.0.1:1/a")
        self.assertIn("is ignored", self.check("--initial-cluster=default=http://localhost:2380", ETCD_DISCOVERY="http://127.0.0.1:1/a"))


if __name__ == "__main__":
    os.environ.setdefault("KVD_TEST_TOOLS", str(testenv.ROOT / "build/deps/etcd/bin"))
    unittest.main(verbosity=2)
