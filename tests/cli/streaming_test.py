#!/usr/bin/env python3
"""Commands that read a store in parts print the same as if they had read it at once. KVD_TEST_SERVER=etcd runs them with etcd."""

import base64
import json
import os
import random
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from cluster import Cluster

KIND = os.environ.get("KVD_TEST_SERVER", "kvd")
SEED = 1


def make_keys() -> dict[str, str]:
    """Small values, and then more large ones than fit in a page, or in the memory that a command gives to them."""
    rng = random.Random(SEED)
    sizes = [rng.randrange(40) for _ in range(600)] + [900_000] * 30 + [rng.randrange(3000) for _ in range(200)]
    return {f"k/{number:04}": rng.randbytes(size // 2).hex() for number, size in enumerate(sizes)}


class Streaming(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(Cluster(KIND, 1))
        cls.keys = make_keys()
        lines = [json.dumps({"key": key, "value": value}, separators=(",", ":")).encode() + b"\n" for key, value in cls.keys.items()]
        cls.exported = b"".join(lines)
        random.Random(SEED).shuffle(lines)
        cls.run_program("kvctl", "import", given=b"".join(lines))
        cls.snapshot = str(cls.cluster.directory / "snapshot")
        cls.run_program("kvctl", "snapshot", "save", cls.snapshot)

    @classmethod
    def run_program(cls, program: str, *words: str, given: bytes = b"", code: int = 0, **variables: str) -> subprocess.CompletedProcess:
        environment = testenv.environment(KVCTL_ENDPOINTS=cls.cluster.endpoints, KVCTL_TIMEOUT="30s", **variables)
        done = subprocess.run([testenv.binary(program), *words], input=given, capture_output=True, env=environment, timeout=120,
                              check=False)
        if done.returncode != code:
            raise AssertionError(f"{program} {words}: exit code {done.returncode}: {done.stderr[-500:]!r}")
        return done

    def kvctl(self, *words: str) -> bytes:
        return self.run_program("kvctl", *words).stdout

    def assert_same(self, found: object, wanted: object) -> None:
        """assertEqual() would print megabytes."""
        self.assertTrue(found == wanted, f"{str(found)[:200]} is not {str(wanted)[:200]}")

    def test_get_prints_the_same_with_and_without_stream(self) -> None:
        for options in ("-w simple", "-w json", "-w jsonl", "-w fields", "-w raw", "-w protobuf", "--keys-only -w json"):
            for limit in ("1", "32", "33", "612"):
                with self.subTest(options=options, limit=limit):
                    words = ["get", "k/", "--prefix", "--limit", limit, *options.split()]
                    self.assert_same(self.kvctl(*words, "--stream"), self.kvctl(*words))
        words = ["get", "k/", "--prefix", "-w", "json"]
        self.assert_same(self.kvctl(*words, "--stream"), self.kvctl(*words))

    def test_get_with_stream_reports_a_missing_key(self) -> None:
        self.assertEqual(self.run_program("kvctl", "get", "none", "--stream", code=1).stdout, b"")
        self.assertEqual(self.kvctl("get", "none", "--stream", "--default", "x"), b"none\nx\n")

    def test_a_dry_run_of_del_prints_and_counts_all_keys(self) -> None:
        done = self.run_program("kvctl", "del", "k/", "--prefix", "--dry-run")
        self.assertEqual(done.stdout.decode().split(), list(self.keys))
        self.assertIn(f"would delete {len(self.keys)} keys", done.stderr.decode())
        self.assert_same(self.kvctl("del", "k/", "--prefix", "--dry-run", "--prev-kv", "-w", "json"),
                         self.kvctl("get", "k/", "--prefix", "-w", "json"))

    def test_a_compaction_does_not_disturb_a_slow_reader(self) -> None:
        wanted = self.kvctl("get", "k/", "--prefix")
        for words in ("get k/ --prefix --stream", "del k/ --prefix --dry-run --prev-kv"):
            with self.subTest(words), subprocess.Popen([testenv.binary("kvctl"), "--endpoints", self.cluster.endpoints, *words.split()],
                                                       stdout=subprocess.PIPE, env=testenv.environment()) as process:
                printed = process.stdout.read(1)
                self.kvctl("put", "other", "value")
                self.kvctl("del", "other")
                self.kvctl("compaction", str(json.loads(self.kvctl("get", "k/0000", "-w", "json"))["header"]["revision"]))
                self.assert_same(printed + process.stdout.read(), wanted)
                self.assertEqual(process.wait(), 0)

    def test_export_asks_again_for_a_page_that_is_too_large(self) -> None:
        done = self.run_program("kvctl", "export", "k/", "--debug")
        self.assert_same(done.stdout, self.exported)
        self.assertIn(done.stderr.count(b"larger than max"), (1, 2))

    def test_pages_keep_within_a_lower_limit_for_responses(self) -> None:
        self.assert_same(self.kvctl("export", "k/", "--max-recv-bytes=1000000"), self.exported)

    def test_the_command_of_a_watch_gets_all_keys(self) -> None:
        self.assert_same(self.kvctl("watch", "k/", "--prefix", "--on-change", "--once", "--", "cat"),
                         self.kvctl("get", "k/", "--prefix", "-w", "jsonl"))

    def test_dump_prints_all_values_with_and_without_a_temporary_file(self) -> None:
        wanted = "".join(f"{key}\n{value}\n" for key, value in self.keys.items()).encode()
        temporary = self.cluster.directory / "temporary"
        done = self.run_program("kvsnap", "dump", self.snapshot, TMPDIR=str(temporary))
        self.assert_same(done.stdout, wanted)
        self.assertIn(b"warning: temporary data stays in memory", done.stderr)
        temporary.mkdir()
        done = self.run_program("kvsnap", "dump", self.snapshot, TMPDIR=str(temporary))
        self.assert_same(done.stdout, wanted)
        self.assertEqual((done.stderr, list(temporary.iterdir())), (b"", []))

    def test_a_large_array_is_imported_whole_or_not_at_all(self) -> None:
        entries = [{"key": f"copy/{key}", "flags": 0, "value": base64.b64encode(value.encode()).decode()}
                   for key, value in self.keys.items()]
        array = json.dumps(entries).encode()
        self.assertIn(b"no key was written", self.run_program("kvctl", "import", given=array[:-1], code=65).stderr)
        self.assertEqual(self.kvctl("get", "copy/", "--prefix", "--count-only"), b"0\n")
        self.run_program("kvctl", "import", given=array)
        self.assertEqual(self.kvctl("diff", "k/", "copy/k/"), b"")


if __name__ == "__main__":
    unittest.main()
