#!/usr/bin/env python3
"""Builds the installed examples of the client, and runs them through a killed leader and a compaction."""

import json
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))
from cluster import Cluster
from install_test import WARNINGS, run
from testenv import ROOT, bin_dir, binary, environment, time_scale
from waiting import wait_until

EXAMPLE = ROOT / "libkv" / "example"


class ClientExample(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.work = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="kvd-client-")))
        prefix, build = cls.work / "usr", cls.work / "build"
        for component in ("libraft", "libraft-dev", "libkv", "libkv-dev"):
            run("cmake", "--install", bin_dir().parent, "--prefix", prefix, "--component", component)
        run("cmake", "-S", prefix / "share/doc/kvd/libkv/example", "-B", build, "-G", "Ninja", f"-DCMAKE_PREFIX_PATH={prefix}", WARNINGS)
        run("cmake", "--build", build)
        cls.lib = next(prefix.rglob("libkv.so.*")).parent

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

    def test_the_cache_follows_changes_and_lists_again_after_a_compaction(self):
        with Cluster("kvd", 1) as cluster, (self.work / "notices").open("w") as notices:
            def kvctl(*words) -> str:
                return run(binary("kvctl"), "--endpoints", cluster.endpoints, *words)

            def look_up(key: str) -> str:
                print(key, file=cache.stdin, flush=True)
                return cache.stdout.readline().strip()

            kvctl("put", "app/a", "listed")
            cache = subprocess.Popen([self.work / "build" / "cache", cluster.endpoints, "app/"], text=True, stderr=notices,
                                     stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment(LD_LIBRARY_PATH=str(self.lib)))
            self.enterContext(cache)
            self.addCleanup(cache.kill)
            self.assertEqual(look_up("app/a"), "listed")
            kvctl("put", "app/b", "watched")
            wait_until(lambda: look_up("app/b") == "watched", "the cache has the new key")

            cache.send_signal(signal.SIGSTOP)
            cluster.servers[0].kill()
            cluster.servers[0].start().wait_healthy()
            kvctl("del", "app/a")
            revision = json.loads(kvctl("put", "app/b", "missed", "-w", "json"))["header"]["revision"]
            kvctl("compaction", revision)
            cluster.servers[0].terminate()  # it would keep the compacted events for a few seconds
            cluster.servers[0].start().wait_healthy()
            cache.send_signal(signal.SIGCONT)
            wait_until(lambda: (look_up("app/a"), look_up("app/b")) == ("(none)", "missed"), "the cache has caught up")
            self.assertIn("has been compacted", (self.work / "notices").read_text())
            cache.stdin.close()
            self.assertEqual(cache.wait(60 * time_scale()), 0)


if __name__ == "__main__":
    unittest.main()
