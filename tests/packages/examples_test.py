#!/usr/bin/python3
"""The examples of the released builds compile against the unpacked Debian packages, and run.

usage: examples_test.py DIRECTORY COMMIT...

DIRECTORY contains the packages. Each COMMIT is a released build.
"""

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

from cluster import Cluster
from ports import free_port
from testenv import ROOT, environment

PACKAGES, COMMITS = Path(sys.argv[1]), sys.argv[2:]


class Examples(unittest.TestCase):
    work: Path  # has a folder with the sources of each commit

    def output(self, *command, stdin=""):
        done = subprocess.run(list(map(str, command)), input=stdin, capture_output=True, text=True, timeout=600, check=False,
                              env=environment())
        self.assertEqual(done.returncode, 0, f"{command}\n{done.stdout}{done.stderr}")
        return done.stdout

    def check_counter(self, program):
        printed = self.output(program, program.with_name("data"), *(free_port() for _ in range(3)))
        self.assertEqual(printed.splitlines()[-1], "the old leader is back and reads 200")

    def check_member(self, program):
        url = f"http://127.0.0.1:{free_port()}"
        for start in (1, 2):
            self.assertEqual(self.output(program, program.with_name("data"), url), f"start {start} is revision {start + 1}\n")

    def check_client(self, program):
        with Cluster("kvd", 1) as cluster:
            self.assertEqual(self.output(program, cluster.servers[0].endpoint, stdin="once upon"), "once\nonce upon\n")

    def test_they_compile_and_run(self):
        prefix = self.work / "root/usr"
        for package in PACKAGES.glob("*.deb"):
            self.output("dpkg-deb", "--extract", package, prefix.parent)
        os.environ.update(KVD_BIN_DIR=str(prefix / "bin"), LD_LIBRARY_PATH=str(next(prefix.rglob("libkv.so.*")).parent))

        # An example that several releases have is built once.
        examples = {tuple(path.read_text() for path in sorted(folder.iterdir())): folder for folder in self.work.glob("*/lib*/example")}
        checks, checked = {"counter": self.check_counter, "member": self.check_member, "client": self.check_client}, set()
        for folder in examples.values():
            build = folder / "build"
            self.output("cmake", "-S", folder, "-B", build, "-G", "Ninja", f"-DCMAKE_PREFIX_PATH={prefix}")
            self.output("cmake", "--build", build, "--parallel", 1)
            for source in folder.glob("*.cc"):
                with self.subTest(str(source.relative_to(self.work))):
                    checked.add(source.stem)
                    checks[source.stem](build / source.stem)
        self.assertEqual(checked, set(checks))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="kvd-examples-") as work:
        Examples.work = Path(work)
        for commit in COMMITS:
            if code := subprocess.call([ROOT / "tests/support/sources_of.sh", commit, Examples.work / commit[:7]]):
                sys.exit(code)
        unittest.main(argv=sys.argv[:1])
