#!/usr/bin/env python3
"""When kvd ends a watch, applications with etcd's Go client, python-etcd3 and jetcd get an error, or their library resumes it.

Each application takes an endpoint, a user and keys. It watches these from revision 1, and prints "event KEY VALUE" and "error KEY TEXT".
jetcd takes part if KVD_TEST_JAVA is set; that needs Maven and a JDK.
"""

import os
import queue
import re
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import etcd3_clients
import testenv
from api import Api
from cluster import Cluster
from waiting import wait_until

HERE = Path(__file__).resolve().parent
BUILT = testenv.ROOT / "build" / "applications"
PROGRAMS = {"go": [BUILT / "watcher"], "python": [sys.executable, HERE / "watcher.py"]}
DENIED = "error a .*permission denied"


def setUpModule():
    subprocess.run([testenv.tool("go", "golang"), "build", "-buildvcs=false", "-o", BUILT / "watcher", "./watcher"],
                   cwd=HERE.parent / "twin" / "clients" / "go", check=True)
    if os.environ.get("KVD_TEST_JAVA"):
        subprocess.run([testenv.tool("mvn", "maven"), "-q", "-B", "-f", HERE / "jetcd", "dependency:copy-dependencies",
                        f"-DoutputDirectory={BUILT}"], check=True)
        subprocess.run([testenv.tool("javac", "default-jdk"), "-cp", f"{BUILT}/*", "-d", BUILT, HERE / "jetcd/watcher.java"], check=True)
        PROGRAMS["java"] = [testenv.tool("java", "default-jdk"), "-XX:TieredStopAtLevel=1", "-cp", f"{BUILT}:{BUILT}/*", "Watcher"]


class EndedWatches(unittest.TestCase):
    def start(self, members=1):
        self.cluster = self.enterContext(Cluster("kvd", members, ("--bcrypt-cost=4",)))
        self.server, self.login = self.cluster.servers[0], []
        self.kvctl("put a first", "put b first")

    def kvctl(self, *commands):
        for command in commands:
            subprocess.run([testenv.binary("kvctl"), "--endpoints", self.server.endpoint, "--timeout=60s", *self.login, *command.split()],
                           check=True, stdout=subprocess.DEVNULL, env=testenv.environment())

    def enable_authentication(self):
        self.kvctl("user add root:root", "user grant-role root root", "user add app:app", "role add app", "user grant-role app app",
                   "role grant-permission app read a", "role grant-permission app read b", "auth enable")
        self.login = ["--user=root:root"]

    def watch(self, *keys, are_served=True):
        for name, program in PROGRAMS.items():
            with open(self.cluster.directory / name, "wb") as output:
                command = [*program, self.server.endpoint, "app" if self.login else "", *keys]
                self.addCleanup(self.enterContext(subprocess.Popen(command, stdout=output, stderr=output)).kill)
        for key in keys if are_served else ():
            self.expect(f"event {key} first")

    def expect(self, pattern, **exceptions):
        for name in PROGRAMS:
            self.expect_of(name, exceptions.get(name, pattern))

    def expect_of(self, name, pattern):
        read = (self.cluster.directory / name).read_text
        wait_until(lambda: re.search(pattern, read()), lambda: f"{name} prints {pattern!r}: {read()}", 60)
        self.assertNotIn("secret", read())

    def test_a_role_is_revoked_while_events_are_unread(self):
        self.start()
        self.enable_authentication()
        self.watch("a")
        self.kvctl(*["put a more"] * 4, "user revoke-role app app", "put a secret")
        self.expect(DENIED)

    def test_a_permission_is_revoked_and_other_watches_continue_until_the_user_is_deleted(self):
        self.start()
        self.enable_authentication()
        self.watch("a", "b")
        self.kvctl("role revoke-permission app a", "put a secret", "put b second")
        self.expect(DENIED, python="error a RevisionCompactedError")
        self.expect("event b second")
        self.kvctl("user delete app", "put b secret")
        self.expect("error b .*permission denied")

    def test_authentication_is_enabled(self):
        self.start()
        self.watch("a")
        self.enable_authentication()
        self.expect("error a .*(permission denied|user name is empty)")

    def test_the_events_were_compacted(self):
        self.start()
        self.kvctl("compaction 3")
        self.watch("a", are_served=False)
        self.expect("error a .*[Cc]ompacted")

    def test_the_leader_is_lost(self):
        self.start(members=2)
        self.watch("a")
        self.cluster.servers[1].kill()
        self.expect("error a .*no leader")

    def test_the_member_restarts(self):
        self.start()
        self.watch("a")
        self.server.terminate()
        self.server.start().wait_healthy()
        self.kvctl("put a second")
        self.expect("event a second", python="error a .*UNAVAILABLE")

    def test_the_history_cannot_be_read(self):
        self.start()
        value = os.urandom(100_000)
        with Api(self.server.endpoint) as api:
            api.put(b"c", value)
        self.server.terminate()
        self.server.start().wait_healthy()
        self.server.pause()
        for table in self.server.data_dir.rglob("*.ldb"):
            if (at := table.read_bytes().find(value[5000:5016])) >= 0:
                with open(table, "r+b") as file:
                    os.pwrite(file.fileno(), bytes(16), at)
        self.server.resume()
        self.watch("a", are_served=False)
        self.expect("error a .*cannot be read")

    def test_python_is_told_of_the_limit_of_a_stream(self):
        """The other libraries report every watch that is refused."""
        self.start()
        client, news = etcd3_clients.connect(self.server.client_port), queue.Queue()
        self.addCleanup(etcd3_clients.close_all)
        ids = [client.add_watch_callback(bytes(1 << 20), news.put) for _ in range(65)]
        self.assertEqual(ids, [*range(64), -1])
        self.assertIsInstance(news.get(timeout=60), Exception)


if __name__ == "__main__":
    unittest.main()
