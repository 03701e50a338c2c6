#!/usr/bin/env python3
"""No compiled source calls a function that the oldest supported glibc lacks, so it also compiles with conda-forge's toolchain.

usage: old_glibc_test.py BUILD...
The system's glibc tells in which version each of its functions first appeared, so this needs no second toolchain.
"""

import os
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
COMPILER = os.environ.get("CXX", "c++")
# With an older glibc, its headers or support/heap.h choose other functions, and the resolver has other symbols.
CHOSEN_BY_HEADERS = re.compile(r"__\w+|[fl]?stat(at)?(64)?|mknod(at)?|(pthread_\w+|sem)_clock\w+|mallinfo2|(res|dn)_\w+")


def version_of(text):
    return tuple(map(int, text.split(".")))


def newer_functions():
    oldest = version_of(re.search(r"sysroot_linux-64=([\d.]+)", (ROOT / "tools/devkit/environment.yml").read_text())[1])
    versions = {}
    for library in ("libc.so.6", "libm.so.6"):
        path = subprocess.check_output([COMPILER, f"-print-file-name={library}"], text=True).strip()
        for name, version in re.findall(r" (\w+)@+GLIBC_([\d.]+)", subprocess.check_output(["nm", "-D", path], text=True)):
            versions.setdefault(name, []).append(version_of(version))
    return {name for name, all_of_it in versions.items() if min(all_of_it) > oldest and not CHOSEN_BY_HEADERS.fullmatch(name)}


def calls_of_newer_functions(objects):
    listed = subprocess.check_output(["nm", "--undefined-only", "--print-file-name", *objects], text=True)
    newer = newer_functions()
    return [(path, name) for path, name in re.findall(r"(?m)^(.*):\s+U (\w+)$", listed) if name in newer]


class OldGlibc(unittest.TestCase):
    def test_a_newer_function_is_noticed(self):
        with tempfile.TemporaryDirectory() as directory:
            source = "#include <unistd.h>\nint f() { return gettid() + getpid(); }"
            subprocess.run([COMPILER, "-c", "-x", "c++", "-", "-o", f"{directory}/f.o"], input=source, text=True, check=True)
            self.assertEqual(calls_of_newer_functions([f"{directory}/f.o"]), [(f"{directory}/f.o", "gettid")])

    def test_the_builds_call_none(self):
        objects = [path for build in BUILDS for path in Path(build).rglob("*.o")]
        self.assertGreater(len(objects), 20)
        self.assertEqual(calls_of_newer_functions(objects), [])

    def test_the_libraries_need_no_newer_libgcc_than_that_of_debian_12(self):
        """The packages bring the compiler's libstdc++ along, but not its libgcc_s."""
        libraries = [path for build in BUILDS for path in Path(build).glob("lib/*.so")]
        listed = subprocess.check_output(["nm", "--dynamic", "--undefined-only", *libraries], text=True)
        needed = re.findall(r"U (\w+)@GCC_(\d+)", listed)
        self.assertIn(("_Unwind_Resume", "3"), needed)
        self.assertEqual([name for name, version in needed if int(version) > 12], [])


if __name__ == "__main__":
    BUILDS = sys.argv[1:]
    unittest.main(argv=sys.argv[:1])
