#!/usr/bin/env python3
"""A small run of memory.py: commands need less memory than the store has data, and endless input is refused."""

import subprocess
import unittest

import memory
import testenv

STORE_MB = 100
PEAK_MB_MAX = 80
SAMPLE = ("kvctl export", "kvctl get --stream -w json", "kvctl del --dry-run --prev-kv", "kvctl watch --on-change",
          "kvctl diff --snapshot", "kvsnap dump")


class PeakMemory(unittest.TestCase):
    def test_commands_need_less_than_the_size_of_the_store(self) -> None:
        with memory.filled_store("kvd", STORE_MB) as store:
            for name in SAMPLE:
                with self.subTest(name):
                    self.check(store.measure(name, testenv.bin_dir()))
            with self.subTest("kvctl import of an array"):
                whole = store.directory / "whole"
                with store.paths["lines"].open("rb") as lines, whole.open("wb") as array:
                    array.writelines((b"," if number else b"[") + line for number, line in enumerate(lines))
                    array.write(b"]")
                self.check(memory.run_measured([testenv.binary("kvctl"), "import", "--dry-run", str(whole),
                                                "--endpoints", store.server.endpoint], store.directory))

    def check(self, usage: memory.Usage) -> None:
        self.assertEqual(usage.error, "")
        self.assertGreater(usage.peak_mb, 1)
        self.assertLess(usage.peak_mb, PEAK_MB_MAX)


class EndlessInput(unittest.TestCase):
    def test_it_is_refused_with_its_limit_within_1_gb(self) -> None:
        cases = {
            "echo; yes 'put a 1'": ("txn", 79, "1048576 comparisons or requests"),
            "echo; yes put a $(printf %0300d 1)": ("txn", 79, "268435456 bytes"),
            "echo; printf put; yes ' a' | head -n 8000000 | tr -d '\\n'": ("txn", 65, "10000 words"),
            "echo '[['; yes 1,1,1,1,1,1,1,1,": ("import", 65, "134217728 bytes"),
            "echo '{'; yes '\"a\":[],'": ("import", 65, "134217728 bytes"),
        }
        with memory.new_cluster("kvd", 0) as cluster:
            for source, (command, code, limit) in cases.items():
                with self.subTest(source):
                    script = f"ulimit -v 1000000; ({source}) | kvctl --endpoints {cluster.endpoints} {command}"
                    done = subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=False,
                                          timeout=60 * testenv.time_scale(), env=testenv.environment(PATH=testenv.shell_path()))
                    self.assertEqual(done.returncode, code, done.stderr[:300])
                    self.assertIn(limit, done.stderr[:300])


if __name__ == "__main__":
    unittest.main()
