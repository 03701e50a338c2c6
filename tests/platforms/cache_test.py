#!/usr/bin/env python3
"""Clones at different paths share objects through tools/devkit/cached.sh, and no change is missed because of that."""

import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PROJECT = """cmake_minimum_required(VERSION 3.25)
project(sum CXX)
set(CMAKE_UNITY_BUILD ON)
add_executable(sum main.cc)
target_include_directories(sum PRIVATE ${PROJECT_SOURCE_DIR})
target_precompile_headers(sum PRIVATE <precompiled.h>)
"""


class WithGcc(unittest.TestCase):
    compiler = "g++"

    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.environment = {**os.environ, "KVD_CACHE": str(self.work / "cache"), "CXX": self.compiler}

    def build(self, precompiled=1, included=2, source=4, option=8):
        """Builds a program in a new clone, and deletes that. Returns the sum that it computes, and whether main.cc was compiled."""
        with tempfile.TemporaryDirectory(dir=self.work) as name:
            clone = Path(name)
            (clone / "tools/devkit").mkdir(parents=True)
            launcher = shutil.copy(ROOT / "tools/devkit/cached.sh", clone / "tools/devkit")
            (clone / "CMakeLists.txt").write_text(PROJECT)
            (clone / "precompiled.h").write_text(f"#define PRECOMPILED {precompiled}\n")
            (clone / "included.h").write_text(f"constexpr int kIncluded = {included};\n")
            (clone / "main.cc").write_text(f"""#include "included.h"
                const char* file = __FILE__;
                int main() {{ return PRECOMPILED + kIncluded + {source} + OPTION; }}\n""")
            options = [f"-DCMAKE_CXX_COMPILER_LAUNCHER={launcher}", f"-DCMAKE_CXX_FLAGS=-g1 -Werror -DOPTION={option}"]
            subprocess.run(["cmake", "-GNinja", "-S", clone, "-B", clone / "build", *options], env=self.environment, check=True)
            log = clone / "ccache.log"
            subprocess.run(["ninja", "-C", clone / "build"], env={**self.environment, "CCACHE_STATSLOG": log}, check=True)
            hit = log.exists() and "cache_hit" in log.read_text().partition("unity_0")[2]
            return subprocess.run([clone / "build/sum"], check=False).returncode, not hit

    def test_another_clone_compiles_only_after_a_change(self):
        self.assertEqual(self.build(), (15, True))
        self.assertEqual(self.build(), (15, False))
        self.assertEqual(self.build(precompiled=0), (14, True))
        self.assertEqual(self.build(included=0), (13, True))
        self.assertEqual(self.build(source=0), (11, True))
        self.assertEqual(self.build(option=0), (7, True))

    def test_nothing_is_kept_without_a_directory(self):
        self.environment["KVD_CACHE"] = ""
        self.assertEqual([self.build(), self.build()], [(15, True), (15, True)])


class WithClang(WithGcc):
    compiler = "clang++-22"


if __name__ == "__main__":
    unittest.main()
