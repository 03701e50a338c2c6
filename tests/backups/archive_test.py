#!/usr/bin/env python3
"""Point-in-time recovery: kvwal archives the log of a server, and kvsnap restores any moment from a backup and the archive."""

import json
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv  # noqa: E402
from api import Api, rpc_pb2  # noqa: E402
from cluster import Cluster  # noqa: E402
from waiting import wait_until  # noqa: E402

OK, NO, USAGE, DATA, NO_INPUT, LIMIT = 0, 1, 64, 65, 66, 79


def run(name: str, *arguments, code: int = OK, **environment) -> str:
    done = subprocess.run([testenv.binary(name), *map(str, arguments)], capture_output=True, check=False, text=True,
                          env=testenv.environment(**environment), timeout=60 * testenv.time_scale())
    if done.returncode != code:
        raise AssertionError(f"{name} {arguments}: exit {done.returncode}, not {code}: {done.stdout}{done.stderr}")
    return done.stdout + done.stderr


def lines(text: str) -> list:
    return [json.loads(line) for line in text.splitlines() if line.startswith("{")]


class Archive(unittest.TestCase):
    def setUp(self):
        kept = 10 if "gap" in self.id() else 100
        self.cluster = Cluster("kvd", 1, flags=("--snapshot-count=100", f"--snapshot-catchup-entries={kept}"))
        self.cluster.__enter__()
        self.addCleanup(self.cluster.__exit__, None, None, None)
        self.server = self.cluster.servers[0]
        temporary = tempfile.TemporaryDirectory(prefix="kvd-archive-")
        self.addCleanup(temporary.cleanup)
        self.directory = Path(temporary.name)
        self.archive = self.directory / "log"
        self.backup = self.directory / "base.snap"
        self.restores = 0

    def restore(self, source, *arguments, code: int = OK) -> dict:
        """Restores a state, and returns its keys with their values, revisions and versions."""
        self.restores += 1
        directory = self.directory / f"restored-{self.restores}"
        self.said = run("kvsnap", "restore", source, "--data-dir", directory, *arguments, code=code)
        self.assertEqual(directory.exists(), code == OK)
        return self.keys_in(directory) if code == OK else {}

    def keys_in(self, source) -> dict:
        found = lines(run("kvsnap", "dump", source, "-w", "jsonl"))
        return {key["key"]: (key["value"], key["create_revision"], key["mod_revision"], key["version"]) for key in found}

    def archived(self) -> int:
        try:
            return lines(run("kvwal", "stat", self.archive, "-w", "jsonl"))[0]["last"]
        except AssertionError:  # nothing was archived yet
            return 0

    def wait_for_archive(self) -> None:
        """The last writes are archived although nothing follows them."""
        last = lines(run("kvsnap", "info", self.server.data_dir, "-w", "jsonl"))[0]["index"]
        wait_until(lambda: self.archived() >= last, f"entry {last} in the archive")

    def test_the_second_before_a_prefix_was_deleted(self):
        with Api(self.server.endpoint) as api:
            for n in range(50):
                api.put(b"app/%02d" % n, b"old")
            follower = subprocess.Popen(
                [testenv.binary("kvwal"), "archive", self.server.data_dir, "--to", self.archive, "--follow"],
                env=testenv.environment())
            self.addCleanup(follower.wait)
            self.addCleanup(follower.kill)
            run("kvctl", "snapshot", "save", self.backup, KVCTL_ENDPOINTS=self.server.endpoint)
            self.wait_for_archive()
            # More than the server keeps in its log, but not at once.
            for part in range(3):
                for n in range(60):
                    api.put(b"app/%02d" % n, b"new %d" % part)
                self.wait_for_archive()
            before = api.put(b"app/last", b"x").header.revision
            expected = self.keys_in(self.server.data_dir)
            moment = time.time_ns() // 1_000_000
            while time.time_ns() // 1_000_000 <= moment + 1:
                pass
            api.kv.DeleteRange(rpc_pb2.DeleteRangeRequest(key=b"app/", range_end=b"app0"))
            after = api.put(b"other", b"1").header.revision
            self.wait_for_archive()
        self.assertEqual(len(expected), 61)
        follower.kill()
        follower.wait()

        at = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(moment // 1000)) + f".{moment % 1000:03}Z"
        self.assertEqual(self.restore(self.backup, "--archive", self.archive, "--at", at), expected)
        self.assertEqual(self.restore(self.backup, "--archive", self.archive, "--rev", before), expected)
        self.assertEqual(list(self.restore(self.backup, "--archive", self.archive)), ["other"])
        # Without an archive, the history of the keys is enough, as long as it is not compacted.
        self.assertEqual(self.restore(self.server.data_dir, "--rev", before), expected)
        self.assertEqual(self.restore(self.server.data_dir, "--at", at), expected)
        self.restore(self.backup, "--rev", before, code=LIMIT)
        self.assertIn("--archive DIR", self.said)
        self.restore(self.backup, "--archive", self.archive, "--rev", after + 1, code=LIMIT)

        # A later archive continues where the interrupted one has stopped.
        with Api(self.server.endpoint) as api:
            api.put(b"more", b"1")
        self.server.terminate()
        run("kvwal", "archive", self.server.data_dir, "--to", self.archive)
        self.assertIn(": 0 new entries", run("kvwal", "archive", self.server.data_dir, "--to", self.archive))
        self.assertIn("continues to entry", run("kvsnap", "verify", self.backup, "--archive", self.archive))
        self.assertEqual(sorted(self.restore(self.backup, "--archive", self.archive)), ["more", "other"])

        # The log says who has deleted the keys, and when.
        found = lines(run("kvwal", "grep", "app/07", self.archive, "--type", "delete", "-w", "jsonl"))
        self.assertEqual([entry["key"] for entry in found], ["app/"])
        run("kvwal", "verify", self.archive)

    def test_all_tools_read_values_that_need_the_dictionary(self):
        wait_until(lambda: self.server.metric("kvd_command_version") >= 8, "the dictionary is used")
        tail = "/dev/termination-log" * 2000
        objects = {key: f'{{"apiVersion":"v1","{key}":"{tail}"}}' for key in ("saved", "archived")}
        with Api(self.server.endpoint) as api:
            api.put(b"saved", objects["saved"].encode())
            run("kvctl", "snapshot", "save", self.backup, KVCTL_ENDPOINTS=self.server.endpoint)
            api.put(b"archived", objects["archived"].encode())
        self.server.terminate()
        run("kvwal", "archive", self.server.data_dir, "--to", self.archive)
        exported, imported, salvaged = (self.directory / name for name in ("etcd.db", "imported.snap", "salvaged.snap"))
        run("kvsnap", "convert", self.server.data_dir, exported, "--format", "etcd")
        run("kvsnap", "convert", exported, imported, "--format", "kvd")
        run("kvsnap", "salvage", self.server.data_dir, salvaged)
        restored = self.restore(self.backup, "--archive", self.archive)
        for found in (restored, *map(self.keys_in, (self.server.data_dir, imported, salvaged))):
            self.assertEqual({key: fields[0] for key, fields in found.items()}, objects)
        for log in (self.server.data_dir, self.archive):
            self.assertIn(tail, run("kvwal", "grep", "archived", log, "-w", "jsonl"))
        sizes = [lines(run("kvsnap", "info", file, "-w", "jsonl"))[0]["row_bytes"] for file in (salvaged, imported)]
        self.assertLess(sizes[0], 2 * len(tail) / 6, "LZ4 would leave a quarter")
        self.assertGreater(sizes[1], 2 * len(tail), "members convert etcd's data independently, and must get the same bytes")

    def test_a_gap_is_named(self):
        with Api(self.server.endpoint) as api:
            api.put(b"a", b"1")
            run("kvctl", "snapshot", "save", self.backup, KVCTL_ENDPOINTS=self.server.endpoint)
            wait_until(lambda: "0 new" not in run("kvwal", "archive", self.server.data_dir, "--to", self.archive),
                       "a committed entry")
            for n in range(400):
                api.put(b"b", b"%d" % n)
        wait_until(lambda: lines(run("kvwal", "stat", self.server.data_dir, "-w", "jsonl"))[0]["first"] > 100, "a compacted log")
        said = run("kvwal", "archive", self.server.data_dir, "--to", self.archive, code=LIMIT)
        self.assertRegex(said, r"entries \d+ to \d+: deleted by the server .* kvctl snapshot save")
        self.restore(self.backup, "--archive", self.archive, code=DATA)
        self.assertRegex(self.said, r"entries \d+ to \d+ are missing; .* use a backup that was made after entry \d+; .* --rev \d+")
        run("kvsnap", "verify", self.backup, "--archive", self.archive, code=DATA)
        run("kvctl", "snapshot", "save", self.backup, KVCTL_ENDPOINTS=self.server.endpoint)
        self.assertEqual(self.restore(self.backup, "--archive", self.archive)["b"][0], "399")


if __name__ == "__main__":
    unittest.main(verbosity=1)
