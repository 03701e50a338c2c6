#!/usr/bin/env python3
"""The IDs that the tools print can be given back to them."""

import json
import re
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from cluster import Cluster

FORMATS = (("-w", "json"), ("-w", "json", "--hex"), ("-w", "fields"))


class Ids(unittest.TestCase):
    def setUp(self):
        self.server = self.enterContext(Cluster("kvd", 1)).servers[0]

    def tool(self, program, *words, text=""):
        done = subprocess.run([testenv.binary(program), *words], input=text, capture_output=True, text=True, check=False,
                              cwd=self.server.directory, env=testenv.environment())
        self.assertEqual(done.returncode, 0, (words, done.stderr))
        return done.stdout

    def kvctl(self, *words, text=""):
        return self.tool("kvctl", "--endpoints", self.server.endpoint, "--timeout=60s", *words, text=text)

    def printed(self, name, *words):
        return {re.search(f'(?i)"{name}" ?: ?"?([-\\w]+)', self.kvctl(*words, *options))[1] for options in FORMATS}

    def lease_of_key(self):
        return json.loads(self.kvctl("get", "k", "-w", "json"))["kvs"][0]["lease"]

    def test_leases(self):
        for lease in (-5, -2**63, 0x1234567812345678):
            granted = self.kvctl("lease", "grant", "600", f"--id=dec:{lease}", "--print-id").strip()
            self.kvctl("put", "k", "v", "--lease", granted)
            self.assertEqual(self.lease_of_key(), lease)
            for form in {granted, f"{lease:016x}", *self.printed("lease", "get", "k")}:
                self.assertIn(f"{granted} granted with TTL(600s)", self.kvctl("lease", "timetolive", "--", form))
                self.assertEqual(self.kvctl("txn", text=f'lease("k") = "{form}"\n\n\n\n'), "SUCCESS\n")
            for options in ((), ("--hex",)):
                exported = self.kvctl("export", *options)
                self.kvctl("lease", "revoke", "--", str(json.loads(exported.splitlines()[0])["lease"]))
                self.kvctl("import", text=exported)
                self.assertEqual(self.lease_of_key(), lease, exported)

    def test_a_short_or_rounded_decimal_id_is_not_guessed_but_explained(self):
        for lease, given, advice in ((100, "100", "write dec:100"), (2**62 + 1, "4611686018427388000", "4000000000000001, rounded")):
            self.kvctl("lease", "grant", "600", f"--id=dec:{lease}")
            for command in ("revoke", "timetolive", "keep-alive"):
                done = subprocess.run([testenv.binary("kvctl"), "--endpoints", self.server.endpoint, "lease", command, given],
                                      capture_output=True, text=True, check=False, env=testenv.environment())
                self.assertIn(advice, done.stderr)
            self.assertIn("revoked", self.kvctl("lease", "revoke", f"dec:{lease}"))

    def test_members(self):
        member = int(self.kvctl("member", "list").split(",")[0], 16)
        for form in (*self.printed("ID", "member", "list"), hex(member), f"dec:{member}"):
            self.assertIn("updated", self.kvctl("member", "update", form, f"--peer-urls=http://127.0.0.1:{self.server.peer_port}"))

    def test_clusters(self):
        self.kvctl("snapshot", "save", "saved")
        cluster = 0xfedcba9876543210
        for form in (str(cluster), f"{cluster:x}"):
            self.assertIn(f"{cluster:x}", self.tool("kvsnap", "restore", "saved", f"--data-dir=to-{len(form)}", "--cluster-id", form))


if __name__ == "__main__":
    unittest.main()
