#!/usr/bin/env python3
"""Floods and slow readers do not slow down other clients.

The latency of another client is measured twice: while the load is on its server, and while the same load is on a second server
of the same machine. The second measurement is the control: it shows what the load costs the machine itself.
"""

import json
import subprocess
import sys
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv  # noqa: E402
from api import Api  # noqa: E402
from cluster import Cluster  # noqa: E402
from raw_grpc import WATCH, Client, create_watch  # noqa: E402
from watch_stream import WatchStream  # noqa: E402

PATIENCE = 30 * testenv.time_scale()
CLOSE_SECONDS = 10
ENHANCE_YOUR_CALM = 11
SLOWER = 2.0  # the p99 latency may be at most this multiple of the control's
FLOOR = 0.003  # seconds; lower latencies are noise
ROUNDS = 8  # one of them must pass: other load on the machine can only make latencies worse
PUTS = 300
SLOW_READERS = 100


def percentile(values: list, share: float) -> float:
    return sorted(values)[min(len(values) - 1, int(len(values) * share))]


class Attack:
    """Runs flood.py during a `with` block. Afterwards `seen` has its report."""

    def __init__(self, kind: str, port: int):
        self.command = [sys.executable, "-B", str(Path(__file__).with_name("flood.py")), kind, str(port)]
        self.seen = None

    def __enter__(self) -> "Attack":
        self.process = subprocess.Popen(self.command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.process.stdout.readline()  # its connections are open
        return self

    def __exit__(self, *_) -> None:
        output, _ = self.process.communicate(timeout=60)
        self.seen = json.loads(output)


class Interference(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.clusters = [Cluster("kvd", 1), Cluster("kvd", 1)]
        for cluster in cls.clusters:
            cluster.start()
        cls.server, cls.decoy = (cluster.servers[0] for cluster in cls.clusters)
        cls.api = Api(cls.server.endpoint)

    @classmethod
    def tearDownClass(cls):
        cls.api.channel.close()
        for cluster in cls.clusters:
            cluster.__exit__(None, None, None)

    def p99_of_puts(self) -> float:
        """Returns the p99 latency in seconds of a client that takes no part in the attack."""
        taken = []
        for number in range(PUTS):
            began = time.monotonic()
            self.api.put(b"good/%d" % (number % 10), b"x", timeout=PATIENCE)
            taken.append(time.monotonic() - began)
        return percentile(taken, 0.99)

    def assert_not_slower(self, what: str, control, measured) -> None:
        """In one of several rounds, `measured()` must be below twice `control()`."""
        seen = []
        for _ in range(ROUNDS):
            seen.append((control(), measured()))
            if seen[-1][1] < SLOWER * max(seen[-1][0], FLOOR):
                break
        text = ", ".join(f"{1000 * alone:.1f} ms and {1000 * beside:.1f} ms" for alone, beside in seen)
        print(f"{what}: p99 of others without and with it: {text}", flush=True)
        if testenv.time_scale() == 1:
            self.assertLess(seen[-1][1], SLOWER * max(seen[-1][0], FLOOR), what)

    def assert_not_slowed_by(self, kind: str) -> dict:
        """Returns the report of the attack."""
        attacks = []

        def p99_under_attack(server) -> float:
            with Attack(kind, server.client_port) as attack:
                taken = self.p99_of_puts()
            if server is self.server:
                attacks.append(attack.seen)
            return taken

        self.assert_not_slower(kind, lambda: p99_under_attack(self.decoy), lambda: p99_under_attack(self.server))
        return attacks[-1]

    def assert_floods_are_stopped(self, kind: str, codes: set) -> None:
        seen = self.assert_not_slowed_by(kind)
        print(f"{kind}: {seen}", flush=True)
        self.assertGreater(seen["connections"], 0, "no flood was ended")
        self.assertLess(seen["longest"], (CLOSE_SECONDS + 2) * testenv.time_scale())
        self.assertEqual(set(seen["codes"]), codes)

    def test_streams_reset_as_soon_as_they_are_opened(self):
        self.assert_floods_are_stopped("resets", {ENHANCE_YOUR_CALM})

    def test_floods_of_pings(self):
        self.assert_floods_are_stopped("pings", {ENHANCE_YOUR_CALM})

    def test_floods_of_settings(self):
        self.assert_floods_are_stopped("settings", {ENHANCE_YOUR_CALM})

    def test_headers_that_never_end(self):
        self.assert_floods_are_stopped("continuations", {ENHANCE_YOUR_CALM})

    def test_requests_a_byte_at_a_time(self):
        """They are only closed when their descriptors are needed: see slow_clients_test.py."""
        self.assertEqual(self.assert_not_slowed_by("slowly")["connections"], 0)

    def test_slow_watchers_delay_neither_an_apply_nor_another_watcher(self):
        value = b"x" * 10_000

        def p99_of_put_and_event(server) -> float:
            """The slow watchers are connected to `server`. Both servers get the same puts."""
            slow = []
            for _ in range(SLOW_READERS):
                slow.append(Client(server.client_port, None))
                slow[-1].call(WATCH, create_watch(b"w/", b"w0"), ends=False)
            taken = []
            with Api(self.decoy.endpoint) as decoy, WatchStream(self.api.channel) as prompt:
                prompt.create(b"w/", b"w0")
                prompt.next(PATIENCE)
                for number in range(PUTS):
                    decoy.put(b"w/%d" % (number % 10), value, timeout=PATIENCE)
                    began = time.monotonic()
                    self.api.put(b"w/%d" % (number % 10), value, timeout=PATIENCE)
                    prompt.next(PATIENCE)
                    taken.append(time.monotonic() - began)
            for client in slow:
                client.close()
            return percentile(taken, 0.99)

        self.assert_not_slower(f"{SLOW_READERS} watchers that read nothing", lambda: p99_of_put_and_event(self.decoy),
                            lambda: p99_of_put_and_event(self.server))


if __name__ == "__main__":
    unittest.main(verbosity=1)
