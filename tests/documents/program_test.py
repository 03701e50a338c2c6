#!/usr/bin/env python3
"""The Python program of the README works, and prints what its comments say."""

import re
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from cluster import Cluster


class Readme(unittest.TestCase):
    def test_the_program_prints_what_its_comments_say(self):
        (program,) = re.findall(r"(?ms)^```python\n(.*?)^```", (testenv.ROOT / "README.md").read_text())
        self.assertIn("port=2379", program)
        with Cluster("kvd", 1) as cluster:
            program = program.replace("port=2379", f"port={cluster.servers[0].client_port}")
            done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, timeout=120, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(done.stdout.splitlines(), re.findall(r"(?m)^print\(.* # (.+)$", program))


if __name__ == "__main__":
    unittest.main()
