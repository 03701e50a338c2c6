#!/usr/bin/env python3
"""The C++ examples of the last release compile against the unpacked Debian packages, and run.

usage: examples_test.py DIRECTORY

DIRECTORY contains the packages. The examples get the upgrade steps of tests/compatibility/departures.py.
"""

import os
import re
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "compatibility"))

from cluster import Cluster
from manual import released_manual
from ports import free_port
from testenv import environment

PACKAGES = Path(sys.argv[1])
# What the reader adds to the lines of C++ in libkv/README.md.
SURROUNDINGS = """#include <iostream>
#include "libkv/client/client.h"
#include "libkv/client/lease.h"
#include "libkv/client/txn.h"
using namespace kv::client;
Result<void> example(Client& client, Lease& lease) {{
{}return {{}};
}}
"""


class Examples(unittest.TestCase):
    work: Path  # the sources of the release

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
        prefix = self.work / "unpacked/usr"
        for package in PACKAGES.glob("*.deb"):
            self.output("dpkg-deb", "--extract", package, prefix.parent)
        os.environ.update(KVD_BIN_DIR=str(prefix / "bin"), LD_LIBRARY_PATH=str(next(prefix.rglob("libkv.so.*")).parent))

        [lines] = re.findall(r"(?ms)^```cpp\n(.*?)^```", (self.work / "libkv/README.md").read_text())
        self.output("c++", "-std=c++23", "-fsyntax-only", f"-I{prefix}/include/kvd", "-xc++", "-", stdin=SURROUNDINGS.format(lines))
        checks, checked = {"counter": self.check_counter, "member": self.check_member, "client": self.check_client}, set()
        for folder in self.work.glob("lib*/example"):
            build = folder / "build"
            self.output("cmake", "-S", folder, "-B", build, "-G", "Ninja", f"-DCMAKE_PREFIX_PATH={prefix}")
            self.output("cmake", "--build", build, "--parallel", 1)
            for source in folder.glob("*.cc"):
                with self.subTest(str(source.relative_to(self.work))):
                    checked.add(source.stem)
                    checks[source.stem](build / source.stem)
        self.assertEqual(checked, set(checks))


if __name__ == "__main__":
    with released_manual() as Examples.work:
        unittest.main(argv=sys.argv[:1])
