#!/usr/bin/env python3
"""The libraries survive a lack of descriptors, threads or disk space at every call that needs them (README.md)."""

import os
import subprocess
import sys
import tempfile
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv  # noqa: E402
from certificates import Authority  # noqa: E402
from cluster import Cluster  # noqa: E402
from ports import free_port  # noqa: E402
from thread_limit import as_user_without_processes  # noqa: E402

SAMPLES = int(os.environ.get("KVD_SHORTAGE_SAMPLES", "2"))  # of each series; 0: all
SPARE_MAX = 40  # no scenario has more descriptors or threads at a time
MODES = {"threads": ("once", "lasting", "limit"), "descriptors": ("once", "lasting", "limit"), "space": ("once", "lasting")}


def sample(count):
    return sorted({1 + count * (2 * i + 1) // (2 * SAMPLES) for i in range(SAMPLES)}) if SAMPLES else range(1, count + 1)


class Sweep(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cluster = cls.enterClassContext(Cluster("kvd", 1, tls=True))
        cls.certificates = cluster.directory / "certificates"
        Authority(cls.certificates).issue("server")
        cls.server = f"https://localhost:{cluster.servers[0].tls_port}"
        cls.pool = cls.enterClassContext(ThreadPoolExecutor(6))
        cls.of_thread = threading.local()

    def trial(self, scenario, resource, mode, number):
        """Returns the number of calls that needed the resource."""
        if not hasattr(self.of_thread, "ports"):
            self.of_thread.ports = [str(free_port()) for _ in range(3)]
        user = as_user_without_processes() if (resource, mode) == ("threads", "limit") else []
        with tempfile.TemporaryDirectory(prefix="shortage-") as directory:
            done = subprocess.run([*user, testenv.binary("shortage_trial"), scenario, resource, mode, str(number), directory,
                                   self.certificates, self.server, *self.of_thread.ports],
                                  text=True, capture_output=True, env=testenv.environment(), timeout=150, check=False)
        if done.returncode != 0:  # at once, because a whole sweep takes minutes
            print(f"failed: {scenario} {resource} {mode} {number}: {done.stderr!r}", flush=True)
        self.assertEqual(done.returncode, 0, done.stderr)
        return int(done.stdout)

    def sweep(self, scenario, resources=tuple(MODES), stops_waiting=False):
        trials = {}
        counts = list(self.pool.map(lambda resource: self.trial(scenario, resource, "once", 0), resources))
        for resource, calls in zip(resources, counts, strict=True):
            self.assertGreater(calls, 0, f"no call for {resource} was intercepted")
            for mode in MODES[resource] + (("waiting",) if stops_waiting and resource == "descriptors" else ()):
                if (resource, mode) == ("threads", "limit") and not as_user_without_processes():
                    continue
                # The number of calls varies with the timing, and only a shortage lets the client wait for a renewal.
                for number in sample(min(calls + 2, SPARE_MAX) if mode == "limit" else calls + min(calls, 12)):
                    trials[resource, mode, number] = self.pool.submit(self.trial, scenario, resource, mode, number)
        for name, trial in trials.items():
            with self.subTest(name):
                trial.result()
        print(f"{scenario}: {len(trials)} trials", flush=True)

    def test_log_store(self):
        self.sweep("log")

    def test_transport(self):
        self.sweep("transport", ("threads", "descriptors"))

    def test_node(self):
        self.sweep("node", stops_waiting=True)

    def test_nodes_that_bootstrap(self):
        self.sweep("bootstrap", stops_waiting=True)

    def test_node_that_joins(self):
        self.sweep("growth", stops_waiting=True)

    def test_client(self):
        self.sweep("client", ("threads", "descriptors"))

    def test_first_start_of_a_member(self):
        self.sweep("embed", stops_waiting=True)

    def test_member_without_client(self):
        self.sweep("member")  # it calls tick(), which waits like any thread of a running member

    def test_restart_and_maintenance_of_a_member(self):
        self.sweep("restart", stops_waiting=True)

    def test_recovery_of_a_member(self):
        self.sweep("recovery", stops_waiting=True)


if __name__ == "__main__":
    unittest.main()
