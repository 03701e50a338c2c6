"""Runs raft::Node on directories that a release has written: of nodes 1, 2 and 4, after node 3 was removed."""

import shutil
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

from nodes import Nodes
from ports import free_port

RELEASES = Path(__file__).resolve().parent / "releases"


class Of4c9a7d4(unittest.TestCase):
    commit = "4c9a7d4"

    def test_recorded_directories_serve_and_a_lost_one_is_replaced(self):
        nodes = self.enterContext(Nodes(Path(self.enterContext(tempfile.TemporaryDirectory())), 4))
        shutil.unpack_archive(RELEASES / f"{self.commit}-nodes.tar.xz", nodes.root)
        nodes.start(1, 2, 4)  # with other ports than the recorded ones
        for node in (1, 2, 4):
            nodes.expect(node, "get -", "abcdef")
        nodes.expect(1, f"add 5:{free_port()}")  # a member that never runs does not prevent a replacement
        nodes.lose_disk(2)
        nodes.expect(2, "put g", "abcdefg")
        nodes.expect(2, "remove 5")
        nodes.expect(2, "voters -", "3")
        nodes.expect(2, "put h", "abcdefgh")
        nodes.stop(1)
        nodes.expect(4, "put i", "abcdefghi")


class OfBaa06ca(Of4c9a7d4):
    commit = "baa06ca"


if __name__ == "__main__":
    unittest.main()
