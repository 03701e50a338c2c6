#!/usr/bin/env python3
"""A cluster of three that a release has left stopped is upgraded as a whole, whatever protocol its members spoke.

The members have recorded their peer URLs, so this runs in a network namespace of its own: unshare --net stopped_cluster_test.py
"""

import json
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import loopback
from content import content, members, run
from record import RELEASES, cluster_on_fixed_ports
from waiting import wait_until


class Of4c9a7d4(unittest.TestCase):
    commit = "4c9a7d4"
    command_version = 7

    def do(self, line, server):
        done = run(line, server)
        self.assertEqual(done.returncode, 0, f"{line}: {done.stderr}")
        return done.stdout

    def test_all_members_serve_everything(self):
        cluster = cluster_on_fixed_ports()
        subprocess.run(["tar", "-xf", RELEASES / f"{self.commit}-cluster.tar.xz", "--no-same-owner", "-C", cluster.directory], check=True)
        expected, identities = json.loads((cluster.directory / "content.json").read_text())
        with cluster:
            first = cluster.servers[0]
            for server in cluster.servers:
                self.assertEqual(content(server), expected)
                self.assertEqual(members(server), identities)
                self.assertEqual(server.metric("kvd_command_version"), self.command_version)
            for count, server in enumerate(cluster.servers, 1):
                self.assertEqual(self.do("kvctl incr after", server).strip(), str(count))

            wait_until(lambda: run("kvctl upgrade confirm", first).returncode == 0, "the upgrade is confirmed")
            wait_until(lambda: all(server.metric("kvd_command_version") >= 8 for server in cluster.servers), "all use the new commands")
            for server in cluster.servers:
                server.kill()
            cluster.start()
            for server in cluster.servers:
                self.assertEqual(content(server)["history"][:-3], expected["history"])
                self.assertEqual(self.do("kvctl get after", server), "after\n3\n")


class Of215d890(Of4c9a7d4):
    commit = "215d890"
    command_version = 8


class OfBaa06ca(Of215d890):
    commit = "baa06ca"


if __name__ == "__main__":
    loopback.bring_up()
    unittest.main()
