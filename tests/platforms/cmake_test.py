#!/usr/bin/env python3
"""kvd without tools/dev: plain CMake, and as a part of other projects. Configure takes seconds, Build minutes."""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from ports import free_port
from testenv import ROOT

NOT_FOR_LIBRAFT = [f"-DCMAKE_DISABLE_FIND_PACKAGE_{name}=ON" for name in ("Protobuf", "spdlog", "prometheus-cpp", "mimalloc")]
CLIENT = """
#include <libkv/api/proto/rpc.pb.h>
#include <libkv/rpc/client.h>
int main() { return kv::rpc::ClientLoop::create() && etcdserverpb::PutRequest().ByteSizeLong() == 0 ? 0 : 1; }
"""


class Project(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.build = self.work / "build"

    def run_program(self, *command):
        environment = testenv.environment(CMAKE_PREFIX_PATH=str(testenv.UNPACKED), CMAKE_BUILD_PARALLEL_LEVEL=str(os.cpu_count()))
        done = subprocess.run([str(word) for word in command], capture_output=True, text=True, env=environment, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def configure(self, source, *options):
        self.run_program("cmake", "-S", source, "-B", self.build, "-DCMAKE_DISABLE_FIND_PACKAGE_GTest=ON",
                         "-DCMAKE_EXPORT_COMPILE_COMMANDS=ON", *options)

    def parent(self, text, *options):
        (self.work / "mine.cc").write_text("")
        (self.work / "CMakeLists.txt").write_text(
            f"cmake_minimum_required(VERSION 4.4)\nproject(app CXX)\n{text}\nadd_library(mine mine.cc)\n")
        self.configure(self.work, *options)

    def command_for(self, name):
        return next(one["command"] for one in json.loads((self.build / "compile_commands.json").read_text()) if name in one["file"])

    def fetch(self, more=""):
        """Returns the commands that fetch today's sources from a git URL."""
        origin = self.work / "origin"
        shutil.copytree(ROOT, origin, ignore=shutil.ignore_patterns("build", ".git"))
        for words in ("init -b main", "add .", "-c user.name=test -c user.email=test@localhost commit -m sources"):
            self.run_program("git", "-C", origin, *words.split())
        return (f"include(FetchContent)\nFetchContent_Declare(kvd GIT_REPOSITORY file://{origin} GIT_TAG main {more})\n"
                "FetchContent_MakeAvailable(kvd)\n")


class Configure(Project):
    def test_plain_cmake_optimises_and_tolerates_warnings(self):
        self.configure(ROOT)
        self.assertRegex(self.command_for("libraft/core/"), " -O[23] ")
        self.assertNotIn("-Werror", self.command_for("libraft/core/"))

    def test_libraft_needs_only_its_own_dependencies(self):
        self.configure(ROOT / "libraft", *NOT_FOR_LIBRAFT)
        self.assertNotRegex((self.build / "CMakeCache.txt").read_text(), "NGHTTP2|YAML|ZSTD|boost_json")

    def test_a_parent_keeps_its_settings_and_installs_nothing_of_ours(self):
        def settings():
            cache = (self.build / "CMakeCache.txt").read_text().splitlines()
            general = [line for line in cache if line.startswith(("CMAKE_", "BUILD_", "CPACK_")) and ":INTERNAL=" not in line]
            return general, self.command_for("mine.cc")

        self.parent("")
        alone = settings()
        shutil.rmtree(self.build)
        self.parent(f'add_subdirectory("{ROOT}" kvd)')
        self.assertEqual(settings(), alone)
        self.run_program("cmake", "--install", self.build, "--prefix", self.work / "prefix")
        self.assertFalse((self.work / "prefix").exists())

    def test_the_commit_is_found_in_a_clone_and_in_an_archive_but_not_in_a_parent(self):
        def commit_in(root):
            self.run_program("cmake", f"-DROOT={root}", f"-DOUTPUT={output}", "-P", root / "version/generate.cmake")
            return output.read_text().split('"')[-2]

        clone, output = self.work / "clone", self.work / "version.cc"
        shutil.copytree(ROOT / "libkv/version", clone / "version")
        shutil.copytree(clone, clone / "copy")
        if "$Format" not in (clone / "version/generate.cmake").read_text():
            self.skipTest("these sources are an archive")
        for words in ("init -b main", "add .", "-c user.name=test -c user.email=test@localhost commit -m sources",
                      "archive --prefix=archive/ -o ../archive.tar HEAD"):
            self.run_program("git", "-C", clone, *words.split())
        shutil.unpack_archive(self.work / "archive.tar", self.work)
        commit = self.run_program("git", "-C", clone, "rev-parse", "HEAD")[:7]
        self.assertEqual([commit_in(root) for root in (clone / "copy", clone)], ["unknown", commit])
        written = output.stat().st_mtime_ns
        self.assertEqual(commit_in(self.work / "archive"), commit)
        self.assertEqual(output.stat().st_mtime_ns, written, "it would be compiled again")


class Build(Project):
    def test_installed_programs_run_below_any_prefix(self):
        self.configure(ROOT, "-DCMAKE_CXX_COMPILER=clang++-22")
        self.run_program("cmake", "--build", self.build)
        self.run_program("cmake", "--install", self.build, "--prefix", self.work / "prefix")
        shutil.rmtree(self.build)
        self.run_program(ROOT / "tools/devkit/run.sh", self.work / "prefix/bin", "--size", 100)

    def test_libraft_from_a_git_url_as_a_shared_library(self):
        self.parent(self.fetch("SOURCE_SUBDIR libraft") + f'add_executable(app "{ROOT}/libraft/example/counter.cc")\n'
                    "target_link_libraries(app kvd::raft)", "-DBUILD_SHARED_LIBS=ON", *NOT_FOR_LIBRAFT)
        self.run_program("cmake", "--build", self.build)
        self.assertIn("reads 200", self.run_program(self.build / "app", self.work / "data", *(free_port() for _ in range(3))))

    def test_libkv_from_a_git_url(self):
        (self.work / "app.cc").write_text(CLIENT)
        self.parent(self.fetch() + "add_executable(app app.cc)\ntarget_link_libraries(app kvd::kv)", "-DCMAKE_CXX_COMPILER=clang++-22")
        self.run_program("cmake", "--build", self.build)
        self.run_program(self.build / "app")


if __name__ == "__main__":
    unittest.main()
