"""Runs raft::Node on directories that release 4c9a7d4 has written, and upgrades its nodes one at a time.

tests/chaos/baseline.sh builds node_program with that release. `NodeUpgrade.record` as the argument writes those directories anew.
"""

import shutil
import subprocess
import sys
import tarfile
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))
import testenv
from ports import free_port
from waiting import wait_until

ARCHIVE = Path(__file__).with_name("nodes_of_4c9a7d4.tar.xz")
OLD = testenv.ROOT / "build/baseline-4c9a7d4/node_program"


class NodeUpgrade(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.ports = [str(free_port()) for _ in range(4)]
        self.nodes = {}
        self.addCleanup(self.stop, 1, 2, 3, 4)

    def start(self, *ids, program=None, listed=3):
        for node in ids:
            self.stop(node)
            command = [program or testenv.binary("node_program"), self.root / str(node), str(node), *self.ports[:max(node, listed)]]
            with (self.root / f"{node}.log").open("a") as log:
                self.nodes[node] = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True)

    def stop(self, *ids):
        for node in ids:
            if process := self.nodes.pop(node, None):
                process.kill()
                process.communicate()

    def logs(self):
        return "".join(f"\n{path.name}:\n{path.read_text()}" for path in sorted(self.root.glob("*.log")))

    def expect(self, node, request, response="done"):
        def responds():
            print(request, file=self.nodes[node].stdin, flush=True)
            return self.nodes[node].stdout.readline().strip() == response
        wait_until(responds, lambda: f"{response!r} for {request!r} from node {node}{self.logs()}", 90)

    def lose_disk(self, node, **options):
        self.stop(node)
        shutil.rmtree(self.root / str(node))
        self.start(node, **options)

    def test_recorded_directories_serve_and_a_lost_one_is_replaced(self):
        shutil.unpack_archive(ARCHIVE, self.root)
        self.start(1, 2, 4, listed=4)  # so that the recorded ports are not used
        for node in (1, 2, 4):
            self.expect(node, "get -", "abcdef")
        self.expect(1, f"add 5:{free_port()}")  # a member that never runs does not prevent a replacement
        self.lose_disk(2, listed=4)
        self.expect(2, "put g", "abcdefg")
        self.expect(2, "remove 5")
        self.expect(2, "voters -", "3")
        self.expect(2, "put h", "abcdefgh")
        self.stop(1)
        self.expect(4, "put i", "abcdefghi")

    def record(self):
        self.start(1, 2, 3, 4, program=OLD)
        self.expect(1, f"add 4:{self.ports[3]}")
        self.expect(4, "voters -", "4")
        self.expect(1, "remove 3")
        for count, letter in enumerate("abcdef", 1):
            self.expect(1, f"put {letter}", "abcdef"[:count])
        self.stop(1, 2, 3, 4)
        with tarfile.open(ARCHIVE, "w:xz") as archive:
            for name in "124":
                archive.add(self.root / name, name)

    def test_rolling_upgrade_and_rollback(self):
        self.start(1, 2, 3, program=OLD)
        for node in (1, 2, 3):
            self.expect(node, "put a", "a")
        self.start(1)
        self.expect(1, f"add 4:{self.ports[3]}")
        self.start(4)
        self.expect(4, "voters -", "4")
        text = "a"
        steps = [(2, None), (3, None), (1, OLD), (2, OLD), (3, OLD), (4, OLD), (1, None), (2, None)]
        for letter, (node, program) in zip("bcdefghi", steps, strict=True):
            self.start(node, program=program)
            text += letter
            self.expect(node, f"put {letter}", text)

        self.lose_disk(3)  # node 4 could not read the command that replaces it
        wait_until(lambda: "waiting to replace" in self.logs(), self.logs)
        self.expect(4, "put j", text + "j")
        self.assertNotIn("member-lost", self.logs())
        self.start(4)
        self.expect(3, "get -", text + "j")


if __name__ == "__main__":
    unittest.main()
