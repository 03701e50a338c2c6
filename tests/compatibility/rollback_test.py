#!/usr/bin/env python3
"""The data of a release before 0.3.0, which today's kvd has converted, still works with the release in KVD_RELEASE_DIR."""

import json
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

from content import content, run
from ports import free_port
from server import Server

RELEASES = Path(__file__).resolve().parent / "releases"
COMMAND_VERSIONS = {"290e736": 3, "588fb1c": 5, "fead8ac": 6, "4c9a7d4": 7}


class Rollback(unittest.TestCase):
    def take_turns(self, commit: str, directory: Path) -> None:
        subprocess.run(["tar", "-xf", RELEASES / f"{commit}.tar.xz", "-C", directory], check=True)
        expected = json.loads((directory / "content.json").read_text())["history"]
        server = Server("kvd", "n1", directory, free_port(), free_port())
        self.addCleanup(server.kill)
        (directory / "killed").rename(server.data_dir)
        older = str(Path(os.environ["KVD_RELEASE_DIR"]) / "kvd")
        for turn, program in enumerate(("", older, "", older), 1):
            server.program = program
            server.start().wait_healthy()
            self.assertEqual(server.home, server.data_dir / "member/snap/db")
            self.assertEqual(server.metric("kvd_command_version"), COMMAND_VERSIONS[commit])
            self.assertEqual(content(server)["history"][: len(expected)], expected)
            self.assertEqual(run("kvctl incr turns", server).stdout.strip(), str(turn))
            server.kill()

    def test_a_member_that_was_converted_before_the_confirmation(self) -> None:
        for commit in COMMAND_VERSIONS:
            with self.subTest(commit), tempfile.TemporaryDirectory() as directory:
                self.take_turns(commit, Path(directory))


if __name__ == "__main__":
    unittest.main()
