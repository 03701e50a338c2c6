#!/usr/bin/env python3
"""The libraries survive a lack of descriptors, threads or disk space at every call that needs them (README.md)."""

import os
import random
import subprocess
import sys
import tempfile
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from certificates import Authority
from cluster import Cluster
from ports import free_port
from thread_limit import as_user_without_processes

SAMPLES = int(os.environ.get("KVD_SHORTAGE_SAMPLES", "2"))  # of each series; 0: all
JOBS = int(os.environ.get("KVD_SHORTAGE_JOBS", "8"))
JOURNAL = Path(os.environ.get("KVD_SHORTAGE_JOURNAL", os.devnull))
SPARE_MAX = 80  # no scenario has more descriptors or threads at a time
TIMEOUTS_MS = (300, 2000, 20000)
MODES = {"threads": ("once", "lasting", "limit"), "descriptors": ("once", "lasting", "waiting", "limit"), "space": ("once", "lasting")}


def sample(count):
    if SAMPLES:
        return sorted({1 + count * (2 * i + 1) // (2 * SAMPLES) for i in range(SAMPLES)})
    return random.Random(count).sample(range(1, count + 1), count)  # neighbours tend to fail alike


class Sweep(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cluster = cls.enterClassContext(Cluster("kvd", 1, tls=True))
        cls.certificates = cluster.directory / "certificates"
        Authority(cls.certificates).issue("server")
        cls.server = f"https://localhost:{cluster.servers[0].tls_port}"
        cls.pool = cls.enterClassContext(ThreadPoolExecutor(JOBS))
        cls.journal = cls.enterClassContext(JOURNAL.open("a", buffering=1))
        cls.passed = dict(line.split(": ") for line in JOURNAL.read_text().splitlines())
        cls.environment = testenv.environment(SSL_CERT_FILE=str(cls.certificates / "ca.pem"))  # the system's CAs are slow to load
        cls.of_thread = threading.local()

    def trial(self, scenario, resource, mode, number):
        """Returns the number of calls that needed the resource."""
        name = f"{scenario} {resource} {mode} {number}"
        if name in self.passed:
            return int(self.passed[name])
        for timeout in TIMEOUTS_MS:
            calls, is_complete = self.run_process(name, timeout, (resource, mode) == ("threads", "limit"))
            if is_complete or calls >= number or mode == "limit":
                self.journal.write(f"{name}: {calls}\n")
                return calls
        raise AssertionError(f"{name}: fails before any call is refused")

    def run_process(self, name, timeout, needs_user):
        if not hasattr(self.of_thread, "ports"):
            self.of_thread.ports = [str(free_port()) for _ in range(3)]
        user = as_user_without_processes() if needs_user else []
        with tempfile.TemporaryDirectory(prefix="shortage-") as directory:
            done = subprocess.run(["timeout", "--verbose", "150", *user, testenv.binary("shortage_trial"), *name.split(), directory,
                                   self.certificates, self.server, str(timeout), *self.of_thread.ports],
                                  text=True, capture_output=True, env=self.environment, check=False)
        if done.returncode != 0:  # at once, because a whole sweep takes minutes
            print(f"failed: {name}: {done.stderr!r}", flush=True)
        self.assertEqual(done.returncode, 0, done.stderr)
        return map(int, done.stdout.split())

    def sweep(self, scenario, resources=tuple(MODES), can_wait=True):
        trials = {}
        counts = list(self.pool.map(lambda resource: self.trial(scenario, resource, "once", 0), resources))
        for resource, calls in zip(resources, counts, strict=True):
            self.assertGreater(calls, 0, f"no call for {resource} was intercepted")
            for mode in MODES[resource]:
                if mode == "waiting" and not can_wait:
                    continue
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
        self.sweep("log", can_wait=False)  # the caller of append() is the thread that waits

    def test_transport(self):
        self.sweep("transport", ("threads", "descriptors"), can_wait=False)

    def test_driver(self):
        self.sweep("driver")

    def test_node(self):
        self.sweep("node")

    def test_nodes_that_bootstrap(self):
        self.sweep("bootstrap")

    def test_node_that_joins(self):
        self.sweep("growth")

    def test_leadership_transfer(self):
        self.sweep("transfer", ("descriptors", "space"))

    def test_node_that_has_lost_its_disk(self):
        self.sweep("lost_disk")

    def test_client(self):
        self.sweep("client", ("threads", "descriptors"), can_wait=False)

    def test_login(self):
        self.sweep("login")

    def test_first_start_of_a_member(self):
        self.sweep("embed")

    def test_member_without_client(self):
        self.sweep("member")

    def test_requests_and_views_of_a_server(self):
        self.sweep("server")

    def test_member_that_joins(self):
        self.sweep("join")

    def test_restart_and_maintenance_of_a_member(self):
        self.sweep("restart")

    def test_recovery_of_a_member(self):
        self.sweep("recovery")


if __name__ == "__main__":
    unittest.main()
