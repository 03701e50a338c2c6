#!/usr/bin/env python3
"""Builds the example of the client against the installed libraries, and runs it while the leader is killed."""

import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))
from cluster import Cluster
from install_test import run
from testenv import ROOT, bin_dir, binary, environment, time_scale
from waiting import wait_until

EXAMPLE = ROOT / "libkv" / "example"


class ClientExample(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="kvd-client-")))
        prefix, build = self.work / "usr", self.work / "build"
        for component in ("libraft", "libraft-dev", "libkv", "libkv-dev"):
            run("cmake", "--install", bin_dir().parent, "--prefix", prefix, "--component", component)
        run("cmake", "-S", EXAMPLE, "-B", build, "-G", "Ninja", f"-DCMAKE_PREFIX_PATH={prefix}")
        run("cmake", "--build", build, "--target", "client")
        self.lib = next(prefix.rglob("libkv.so.*")).parent

    def start(self, name: str, endpoints: str, words: list) -> subprocess.Popen:
        with (self.work / name).open("w") as output:
            process = subprocess.Popen([self.work / "build" / "client", endpoints], stdin=subprocess.PIPE, stdout=output,
                                       text=True, env=environment(LD_LIBRARY_PATH=str(self.lib)))
        self.enterContext(process)
        self.addCleanup(process.kill)
        print(*words, file=process.stdin, flush=True)
        return process

    def lines(self, name: str) -> list:
        return (self.work / name).read_text().splitlines()

    def test_writes_a_watch_and_a_lock_survive_the_leader(self):
        self.assertLess(len((EXAMPLE / "client.cc").read_text().splitlines()), 100)
        words = [str(number) for number in range(500)]
        with Cluster("kvd", 3) as cluster:
            leader = cluster.leader()
            endpoints = ",".join(server.endpoint for server in sorted(cluster.servers, key=lambda one: one is not leader))

            def queue() -> list:
                return run(binary("kvctl"), "--endpoints", endpoints, "get", "author/", "--prefix", "--sort-by=CREATE",
                           "--print-value-only", "--allow-missing").splitlines()

            first = self.start("first", endpoints, words[:1])
            wait_until(lambda: self.lines("first"), "the first word")
            second = self.start("second", endpoints, ["end"])
            wait_until(lambda: queue() == ["writing", ""], "a holder and a waiter")
            print(*words[1:-10], file=first.stdin, flush=True)
            wait_until(lambda: len(self.lines("first")) > 1, "more words")
            leader.kill()
            for process, rest in ((first, words[-10:]), (second, [])):
                process.communicate(" ".join(rest), timeout=60 * time_scale())
                self.assertEqual(process.returncode, 0)
            self.assertEqual(self.lines("first"), [" ".join(words[:count + 1]) for count in range(len(words))])
            self.assertEqual(self.lines("second"), [" ".join([*words, "end"])])
            self.assertEqual(queue(), [])


if __name__ == "__main__":
    unittest.main()
