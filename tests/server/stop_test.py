#!/usr/bin/env python3
"""A stop needs a limited number of flushes, so that it ends within the timeout of the systemd unit even on a very slow disk."""

import os
import re
import signal
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from api import Api, rpc_pb2
from cluster import Cluster
from waiting import wait_until

SECONDS = 60 * testenv.time_scale()
UNIT = Path(__file__).resolve().parents[2] / "tools/systemd/kvd.service"
FLUSH_SECONDS, SECONDS_FOR_CLIENTS = 0.6, 5
FLUSH = re.compile(r"^\d+ +f(?:data)?sync\(\d+<(.*?)>", re.MULTILINE)


class Stop(unittest.TestCase):
    def test_a_stop_during_the_release_of_space_needs_few_flushes(self):
        with Cluster("kvd", 1) as cluster, Api(cluster.servers[0].endpoint) as api:
            server, trace = cluster.servers[0], cluster.directory / "flushes"

            def generations() -> list:
                return sorted(server.states_dir.glob("*/generation-*"))

            while len(generations()) < 2:
                api.put(b"large", os.urandom(1 << 20), timeout=SECONDS)
            api.maintenance.Defragment(rpc_pb2.DefragmentRequest(), timeout=SECONDS)
            # Nothing writes to those with large values any more.
            sealed = [path.resolve() for path in generations() if any(table.stat().st_size > 1 << 20 for table in path.glob("*.ldb"))]
            revision = api.put(b"large", b"small", timeout=SECONDS).header.revision

            command = [testenv.tool("strace", "strace"), "-f", "-y", "-o", trace, "-p", str(server.process.pid), "--trace=fsync,fdatasync"]
            with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as strace:
                self.addCleanup(strace.kill)
                if "attached" not in (line := strace.stderr.readline()):
                    raise testenv.MissingTool(f"strace cannot count the flushes: {line}")
                try:
                    api.kv.Compact(rpc_pb2.CompactionRequest(revision=revision, physical=True), timeout=SECONDS)
                    defragmentation = api.maintenance.Defragment.future(rpc_pb2.DefragmentRequest(), timeout=SECONDS)
                    wait_until(lambda: not all((path / "CURRENT").exists() for path in sealed), "a generation is removed", SECONDS)
                    before_stop = trace.stat().st_size
                finally:
                    server.process.send_signal(signal.SIGTERM)
                    server.wait_exit(SECONDS)
                defragmentation.cancel()
                strace.communicate(timeout=SECONDS)

            text = trace.read_text()
            self.assertEqual([path for path in FLUSH.findall(text) if Path(path) in sealed], [], "files are removed without flushes")
            timeout = int(re.search(r"TimeoutStopSec=(\d+)", UNIT.read_text())[1])
            self.assertIn(len(FLUSH.findall(text[before_stop:])), range(1, int((timeout - SECONDS_FOR_CLIENTS) / FLUSH_SECONDS)))

            server.start().wait_healthy()
            with Api(server.endpoint) as again:
                self.assertEqual(again.range(b"large", timeout=SECONDS).kvs[0].value, b"small")


if __name__ == "__main__":
    unittest.main()
