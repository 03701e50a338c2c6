#!/usr/bin/env python3
"""What kvd, kvctl and kvsnap do for scripts that call them etcd, etcdctl and etcdutl."""

import json
import subprocess
import unittest

from cli_test import OK, KvctlTestCase, testenv

PROGRAMS = {"etcd": "kvd", "etcdctl": "kvctl", "etcdutl": "kvsnap"}


class Names(KvctlTestCase):
    def call(self, line, code=OK):
        """Returns the output, or the errors if a failure is expected."""
        words = line.split()
        done = subprocess.run(words, executable=testenv.binary(PROGRAMS[words[0]]), cwd=self.directory, capture_output=True, text=True,
                              env=testenv.environment(ETCDCTL_ENDPOINTS=self.server.endpoint, ETCDCTL_COMMAND_TIMEOUT="60s"),
                              timeout=120 * testenv.time_scale())
        self.assertEqual(done.returncode, code, done)
        return done.stdout if code == OK else done.stderr

    def put(self):
        return json.loads(self.call("etcdctl put k v -w json"))["header"]["revision"]

    def test_an_endpoint_can_be_a_port_alone(self):
        self.put()
        self.assertEqual(self.call(f"etcdctl get k --endpoints=:{self.server.client_port}"), "k\nv\n")

    def test_errors_contain_the_words_of_etcd(self):
        old = self.put()
        self.call(f"etcdctl compact {self.put()}")
        self.assertIn("mvcc: required revision has been compacted", self.call(f"etcdctl watch k --rev {old}", 5))
        self.assertIn("etcdserver: member not found", self.call("etcdctl member remove abc", 1))

    def test_all_report_the_same_version_first(self):
        version = self.call("etcd --version").split()[2]
        for name in ("etcdctl", "etcdutl"):
            self.assertEqual(self.call(f"{name} version").splitlines()[0], f"{name} version: {version}")

    def test_etcdutl_inspects_and_restores_a_snapshot_with_the_defaults_of_etcd(self):
        revision = self.put()
        self.call("etcdctl snapshot save b.db")
        self.assertEqual(json.loads(self.call("etcdutl snapshot -w json status b.db"))["revision"], revision)
        live = json.loads(self.call("etcdctl endpoint hashkv -w json"))[0]["HashKV"]
        self.call("etcdutl snapshot restore b.db --name one --initial-memory-map-size 1 --bump-revision 0")
        self.assertEqual([path.name for path in (self.directory / "one.etcd").iterdir()], ["member"])
        for source in ("b.db", "one.etcd"):
            self.assertEqual(json.loads(self.call(f"etcdutl hashkv {source} -w json")),
                             {"hash": live["hash"], "hashRevision": revision, "compactRevision": live["compact_revision"]})
        self.call("etcdutl snapshot restore b.db")
        jumped = json.loads(self.call("etcdutl hashkv default.etcd -w json"))
        self.assertGreater(jumped["compactRevision"], revision + 10**9)
        self.call("etcdutl --data-dir two snapshot restore b.db --bump-revision 10 --mark-compacted")
        self.assertEqual(self.call("etcdutl hashkv two").strip().split(", ")[1:], 2 * [str(revision + 10)])

    def test_refusals_name_what_to_use_instead(self):
        for line, advice, code in (("etcdutl defrag --data-dir d", "etcdctl defrag", 128),
                                   ("etcdutl snapshot restor b.db", "snapshot restore", 1),
                                   ("etcdutl migrate --data-dir d --target-version 3.6", "kvsnap convert", 128),
                                   ("etcdctl downgrade enable 3.6", "kvctl snapshot save", 128),
                                   ("etcd gateway start", "etcd's own program", 1)):
            self.assertIn(advice, self.call(line, code))


if __name__ == "__main__":
    unittest.main()
