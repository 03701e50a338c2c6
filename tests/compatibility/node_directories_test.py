"""Runs raft::Node on directories that release 4c9a7d4 has written: of nodes 1, 2 and 4, after node 3 was removed."""

import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))
import testenv
from ports import free_port
from waiting import wait_until

ARCHIVE = Path(__file__).with_name("nodes_of_4c9a7d4.tar.xz")


class NodeDirectories(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.ports = [str(free_port()) for _ in range(4)]
        self.nodes = {}
        self.addCleanup(self.stop, 1, 2, 3, 4)

    def start(self, *ids):
        for node in ids:
            self.stop(node)
            command = [testenv.binary("node_program"), self.root / str(node), str(node), *self.ports]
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

    def lose_disk(self, node):
        self.stop(node)
        shutil.rmtree(self.root / str(node))
        self.start(node)

    def test_recorded_directories_serve_and_a_lost_one_is_replaced(self):
        shutil.unpack_archive(ARCHIVE, self.root)
        self.start(1, 2, 4)  # with other ports than the recorded ones
        for node in (1, 2, 4):
            self.expect(node, "get -", "abcdef")
        self.expect(1, f"add 5:{free_port()}")  # a member that never runs does not prevent a replacement
        self.lose_disk(2)
        self.expect(2, "put g", "abcdefg")
        self.expect(2, "remove 5")
        self.expect(2, "voters -", "3")
        self.expect(2, "put h", "abcdefgh")
        self.stop(1)
        self.expect(4, "put i", "abcdefghi")


if __name__ == "__main__":
    unittest.main()
