#!/usr/bin/env python3
"""A time limit holds when the test's own process is stopped, and is exceeded when the server is stopped."""

import os
import signal
import subprocess
import sys
import threading
import time
import unittest
from pathlib import Path

import stopwatch
import testenv
from api import Api, grpc
from cluster import Cluster
from waiting import wait_until

LIMIT = 1 * testenv.time_scale()
STALL = 1.5 * LIMIT
# Stops itself while its request is under way.
STALLING_TEST = f"""
import os, signal, sys, threading, time
import stopwatch
from api import Api

with Api(sys.argv[1]) as api, stopwatch.within({LIMIT}):
    began = time.monotonic()
    threading.Timer(0.05, os.kill, (os.getpid(), signal.SIGSTOP)).start()
    api.status(timeout={LIMIT})
assert time.monotonic() - began > {LIMIT}
"""


class StoppedServer(unittest.TestCase):
    def setUp(self):
        self.server = self.enterContext(Cluster("kvd", 1)).servers[0]
        self.api = self.enterContext(Api(self.server.endpoint))
        self.server.pause()

    def test_a_test_that_is_stopped_too_passes(self):
        with subprocess.Popen([sys.executable, "-Bc", STALLING_TEST, self.server.endpoint], cwd=Path(__file__).parent) as test:
            os.waitid(os.P_PID, test.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
            time.sleep(STALL)
            self.server.resume()
            test.send_signal(signal.SIGCONT)
        self.assertEqual(test.returncode, 0)

    def test_a_test_that_runs_fails(self):
        with self.assertRaisesRegex(AssertionError, "the request took"):
            for _ in range(3):  # this process may stall in one round
                self.server.pause()
                threading.Timer(STALL, self.server.resume).start()
                with stopwatch.within(LIMIT, "the request"):
                    self.api.status(timeout=60)

    def test_a_request_times_out(self):
        with self.assertRaises(grpc.RpcError) as ended:
            self.api.status(timeout=0.2)
        self.assertEqual(ended.exception.code(), grpc.StatusCode.DEADLINE_EXCEEDED)


class Repeating(unittest.TestCase):
    def runs_of(self, *stalls: bool) -> int:
        """Returns how often a failing test has run, if its process stalls in these runs."""
        runs = []

        @stopwatch.repeated_after_stall
        def test():
            runs.append(stalls[len(runs)])
            if runs[-1]:
                subprocess.run(["sh", "-c", "kill -STOP $PPID; sleep 1; kill -CONT $PPID"], check=True)
            raise AssertionError("the lease has expired")

        with self.assertRaisesRegex(AssertionError, "the lease has expired"):
            test()
        return len(runs)

    def test_a_failure_without_a_stall_stands(self):
        self.assertEqual(self.runs_of(False, False, False), 1)

    def test_a_failure_with_a_stall_is_repeated_but_not_for_ever(self):
        self.assertEqual(self.runs_of(True, False, False), 2)
        self.assertEqual(self.runs_of(True, True, True), 3)


class Waiting(unittest.TestCase):
    def test_it_looks_once_more_after_the_deadline(self):
        results = [True, False]

        def slow_condition() -> bool:
            time.sleep(0.1 * testenv.time_scale())
            return results.pop()

        wait_until(slow_condition, seconds=0.05)

    def test_it_gives_up(self):
        with self.assertRaisesRegex(AssertionError, "not within 0.05 s: never"):
            wait_until(lambda: False, "never", 0.05)


if __name__ == "__main__":
    unittest.main()
