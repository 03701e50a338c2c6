#!/usr/bin/env python3
"""The run of operations.py passes with a few MB, and its clients notice losses."""

import json
import subprocess
import sys
import unittest
from pathlib import Path
from unittest import mock

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import failover
import objects
import operations
import testenv
from api import Api, rpc_pb2
from waiting import wait_until


def setUpModule():
    """Builds the client in the module of the twin test, whose dependencies are compiled already."""
    program = failover.BUILT / "objects-for-tests"
    subprocess.run([testenv.tool("go", "golang"), "build", "-buildvcs=false", "-o", program, *failover.CLIENTS.glob("objects/*.go")],
                   cwd=testenv.ROOT / "tests/twin/clients/go", check=True)
    unittest.enterModuleContext(mock.patch("objects.program", return_value=program))


class Operations(unittest.TestCase):
    def test_nothing_is_lost(self):
        self.assertEqual(operations.main(["--gigabytes=0.02", "--size=4096", "--rate=20", "--ttl=300"]), 0)

    def test_a_deleted_object_and_a_revoked_lease_are_noticed(self):
        pods = {"key": b"/registry/pods/", "range_end": b"/registry/pods0"}
        with objects.cluster_of("kvd", 1, None) as cluster, Api(cluster.endpoints) as api:
            objects.fill(cluster, objects=10000, size=10)
            later = api.range(b"any", 60).header.revision + 1
            command = objects.command_line(cluster, "survive", objects=10000, size=10, rate=10, ttl=300)
            with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as clients:
                wait_until(lambda: api.range(**pods, min_mod_revision=later, timeout=60).kvs, "an update", 120)
                api.lease.LeaseRevoke(rpc_pb2.LeaseRevokeRequest(ID=api.range(b"/held/000000", 60).kvs[0].lease))
                api.kv.DeleteRange(rpc_pb2.DeleteRangeRequest(**pods))
                found = json.loads(clients.communicate()[0])
        self.assertGreater(found["lost_writes"], 0)
        self.assertGreater(found["missing_objects"], 0)
        self.assertEqual(found["missing_leased_keys"], 1)


if __name__ == "__main__":
    unittest.main()
