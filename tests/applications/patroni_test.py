#!/usr/bin/env python3
"""Patroni keeps its primary when it has to ask a member that still has the previous owner of the leader lock.

Needs Debian's postgresql, and the Patroni that `tools/dev python` installs. As root, it runs both as the user nobody.
KVD_TEST_SERVER=etcd runs the test against etcd.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
import urllib.request
from contextlib import suppress
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from api import Api
from cluster import Cluster
from lagging import fall_behind
from lossy_proxy import LossyProxy
from peer_network import PeerNetwork
from ports import free_port
from waiting import wait_until

LOCK = b"/service/test/leader"


class Patroni:
    """Runs Patroni and its PostgreSQL."""

    def __init__(self, name, endpoint):
        self.name, self.port, self.sql_port = name, free_port(), free_port()
        self.directory = Path(tempfile.mkdtemp(prefix="patroni-test-"))
        self.programs = max(Path("/usr/lib/postgresql").glob("*/bin"))
        self.configure(endpoint)
        user = "nobody" if os.geteuid() == 0 else None  # PostgreSQL refuses root
        if user:
            shutil.chown(self.directory, user)
        with open(self.directory / "log", "wb") as log:
            self.process = subprocess.Popen([sys.executable, "-m", "patroni", "patroni.yml"], cwd=self.directory, user=user, stdout=log,
                                            stderr=log, env=testenv.environment())

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.terminate()
        self.process.wait()
        shutil.rmtree(self.directory)

    def configure(self, endpoints):
        def at(port):
            return dict.fromkeys(("listen", "connect_address"), f"127.0.0.2:{port}")  # Patroni does not advertise 127.0.0.1

        (self.directory / "patroni.yml").write_text(json.dumps({
            "scope": "test", "name": self.name, "restapi": at(self.port), "watchdog": {"mode": "off"},
            "etcd3": {"hosts": endpoints, "use_proxies": True},
            "bootstrap": {"dcs": {"ttl": 90, "loop_wait": 1, "retry_timeout": 30}, "initdb": ["no-sync"]},
            "postgresql": at(self.sql_port) | {
                "data_dir": str(self.directory / "data"), "bin_dir": str(self.programs), "pgpass": str(self.directory / "pgpass"),
                "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "replicator"}},
                "pg_hba": [f"host {database} all 127.0.0.0/8 trust" for database in ("all", "replication")],
                "basebackup": {"checkpoint": "fast"}, "parameters": {"unix_socket_directories": ""}}}))

    def log(self):
        return (self.directory / "log").read_text()

    def answers(self, path, body=None):
        request = urllib.request.Request(f"http://127.0.0.2:{self.port}/{path}", body and json.dumps(body).encode())
        with suppress(OSError), urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60):
            return True
        return False

    def wait(self, condition):
        wait_until(condition, self.log, 120)

    def wait_for_log(self, pattern, times):
        before = len(self.log())
        self.wait(lambda: len(re.findall(pattern, self.log()[before:])) >= times or "Demoting" in self.log())

    def sql(self, statement):
        return subprocess.check_output([self.programs / "psql", f"host=127.0.0.2 port={self.sql_port} user=postgres", "-Atc", statement])


class StaleMember(unittest.TestCase):
    def test_patroni_keeps_its_primary(self):
        cluster = Cluster(os.environ.get("KVD_TEST_SERVER", "kvd"), 3)
        network = self.enterContext(PeerNetwork(cluster))
        current, _, stale = self.enterContext(cluster).servers
        behind = self.enterContext(Api(stale.endpoint))
        balancer = self.enterContext(LossyProxy(current.client_port, loss=0, seed=0))

        old = self.enterContext(Patroni("old", current.endpoint))
        old.wait(lambda: old.answers("primary"))
        new = self.enterContext(Patroni("new", balancer.endpoint))
        new.wait(lambda: new.answers("replica"))
        with fall_behind(cluster, network):
            old.wait(lambda: new.answers("primary") or old.answers("switchover", {"leader": "old", "candidate": "new"}))
            new.wait(lambda: new.answers("primary"))
        started = new.sql("SELECT pg_postmaster_start_time()")
        new.wait_for_log("the leader with the lock", 3)  # so it has seen the new term

        balancer.redirect(stale.client_port)
        new.wait_for_log("Connected to Etcd node with term", 3)
        self.assertEqual(behind.range(LOCK, serializable=True).kvs[0].value, b"old")
        balancer.redirect(current.client_port)
        new.wait_for_log("the leader with the lock", 3)
        self.assertNotIn("Demoting", new.log())
        new.sql("CREATE TABLE writable ()")
        self.assertEqual(new.sql("SELECT pg_postmaster_start_time()"), started)


if __name__ == "__main__":
    unittest.main()
