#!/usr/bin/env python3
"""The scripts for developers on machines that lack something, and the linters on files with faults."""

import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv

ROOT = testenv.ROOT


def steps_in(output):
    """Returns the names in the summary of a run of tests."""
    return re.findall(r"(?m)^(\w[a-z ]*\w) {9,}\d+ s$", output)


class Scripts(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory(dir=ROOT / "build")))
        for name in ("bash", "dirname", "awk", "sort", "sed", "grep", "ls"):
            (self.work / name).symlink_to(shutil.which(name))

    def imitate(self, name, script):
        (self.work / name).write_text(f"#!/bin/sh\n{script}\n")
        (self.work / name).chmod(0o755)

    def imitate_toolchain(self, gcc=16, cmake="4.4.0"):
        """The compiler's real preprocessor judges its version."""
        self.imitate("c++", f'PATH="{os.environ["PATH"]}" exec c++ -undef -D__GNUC__={gcc} "$@"')
        self.imitate("cmake", f'[ "$1" != --version ] || echo "cmake version {cmake}"')

    def run_script(self, script, *words, **environment):
        """Runs it with only those programs that the test has provided."""
        done = subprocess.run([ROOT / script, *words], env={"PATH": str(self.work), **environment}, text=True, check=False,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        return done.returncode, done.stdout

    def test_without_apt_only_what_is_missing_is_named(self):
        self.imitate_toolchain()
        self.imitate("c++", "! grep -q leveldb")
        code, said = self.run_script("tools/dev", "build", KVD_TOOLCHAIN="system")
        self.assertEqual(code, 1)
        self.assertRegex(said, "(?s)leveldb/db.h.*ninja")
        self.assertNotRegex(said, "cmake|zstd")

    def test_a_skip_is_noticed_unless_its_reason_is_declared(self):
        (self.work / "skips.py").write_text(
            f"import sys, unittest\nsys.path.append('{ROOT}/tests/support')\nimport testenv\nclass T(unittest.TestCase):\n"
            "    def test_a(self): self.skipTest('3.4 has no AuthStatus')\n    def test_b(self): self.skipTest('needs a program')\n"
            "unittest.main()")
        (self.work / "CTestTestfile.cmake").write_text(f"add_test(some {sys.executable} -B skips.py)\n"
                                                       'add_test(silent /bin/echo "OK (skipped=1)")\n')
        subprocess.run(["ctest", "--test-dir", self.work], check=True, capture_output=True)
        script = f'ROOT={ROOT}; source "$ROOT/tools/devkit/test.sh"; skipped_tests {self.work.name} | undeclared_skips'
        found = subprocess.check_output(["bash", "-c", script], text=True)
        self.assertRegex(found, r"^ +some +needs a program\n +silent +no reason was printed.*\n$")

    def bare_tree(self):
        """Returns tools/dev in a tree in which nothing has been built."""
        tree = self.work / "tree"
        for name in ("tools/devkit", "tests/platforms"):
            shutil.copytree(ROOT / name, tree / name)
        for name in ("cat", "rm", "mkdir", "env", "timeout", "tail"):
            (self.work / name).symlink_to(shutil.which(name))
        return shutil.copy(ROOT / "tools/dev", tree / "tools")

    def test_without_apt_and_conda_one_line_says_what_to_get(self):
        code, said = self.run_script(self.bare_tree(), "run")
        self.assertEqual(code, 1)
        self.assertRegex(said, r"\Atools/dev: install micromamba .*\n\Z")

    def test_one_line_names_a_compiler_or_a_cmake_that_is_too_old(self):
        dev = self.bare_tree()
        for gcc, cmake, needed in ((15, "4.10.0", "GCC 16 or clang 22 as c++"), (17, "4.3.9", "CMake 4.4"),
                                   (12, "3.25.1", "GCC 16 or clang 22 as c++, and CMake 4.4")):
            self.imitate_toolchain(gcc, cmake)
            for words, environment in ((["build"], {"KVD_TOOLCHAIN": "system"}), (["test", "asan"], {})):
                self.assertEqual(self.run_script(dev, *words, **environment),
                                 (1, f"tools/dev: this command needs at least {needed} on the PATH\n"))

    def test_conda_replaces_a_compiler_that_is_too_old(self):
        dev = self.bare_tree()
        self.imitate("id", "echo 0")
        self.imitate("dpkg-query", 'echo "ii "')
        for name in ("dpkg", "apt-get", "apt-cache"):
            self.imitate(name, "")
        self.imitate("mamba", 'mkdir "$4"')
        for gcc in (16, 15):
            self.imitate_toolchain(gcc)
            code, said = self.run_script(dev, "build", HOME=str(self.work))
            self.assertEqual((code, "fetching from conda-forge" in said), (0, gcc == 15), said)
        self.assertFalse((self.work / "tree/build/deps/python").exists())

    def test_one_line_names_a_python_that_is_missing_or_too_old(self):
        dev = self.bare_tree()
        expected = (1, "tools/dev: this command needs Python 3.15 or newer, as python3 or python3.15 on the PATH\n")
        self.assertEqual(self.run_script(dev, "python"), expected)
        self.imitate("python3", f'exec {sys.executable} -c "import sys; sys.version_info = (3, 14, 9); $3"')
        self.assertEqual(self.run_script(dev, "python"), expected)

    def test_without_root_the_toolchain_is_fetched_once_into_the_build_directory(self):
        dev, conda = self.bare_tree(), self.work / "tree/build/conda"
        self.imitate("id", "echo 1000")
        for name in ("sudo", "dpkg", "dpkg-query", "apt-get"):
            self.imitate(name, "exit 1")
        self.imitate("mamba", 'mkdir "$4"; echo fetched >>"$HOME/calls"')
        self.imitate("cmake", 'echo "compiler $CXX" >&2')
        for _ in range(2):
            code, said = self.run_script(dev, "build", HOME=str(self.work))
            self.assertEqual((code, (conda / "cache/calls").read_text()), (0, "fetched\n"), said)
            self.assertIn(f"compiler {conda}/env/bin/g++", said)

    def test_a_failed_download_shows_its_cause(self):
        self.imitate("mamba", "echo no route; exit 1")
        code, said = self.run_script(self.bare_tree(), "build", HOME=str(self.work))
        self.assertEqual((code, said.count("no route")), (1, 1), said)

    def test_apt_takes_the_headers_that_match_an_installed_library(self):
        self.imitate("id", "echo 0")
        self.imitate_toolchain()
        for name in ("find", "comm", "chmod", "rm"):
            self.imitate(name, "")
        self.imitate("tee", "sed d")
        self.imitate("env", 'echo "$*" >&2')
        self.imitate("dpkg", "exit 1")
        self.imitate("dpkg-query", 'case $4 in libssl-dev) ;; *) echo "ii " ;; esac')
        self.imitate("apt-get", 'echo "Inst libssl3 [3.1] (3.2 Debian)"; echo "Inst libssl-dev (3.2 Debian)"')
        for offered, expected in (("3.1", "libssl-dev=3.1"), ("3.2", "libssl-dev")):
            self.imitate("apt-cache", f'echo "libssl-dev | {offered} | main"')
            self.assertIn(f"Use-Pty=0 {expected}\n", self.run_script("tools/dev", "build", KVD_TOOLCHAIN="system")[1])

    def test_a_source_that_compiles_only_in_a_unity_build_is_found(self):
        unit = self.work / "build/Unity/all.cxx"
        unit.parent.mkdir(parents=True)
        (self.work / "a.cc").write_text("#include <cstddef>\n")
        (self.work / "b.cc").write_text("std::size_t size;\n")
        unit.write_text(f'#include "{self.work}/a.cc"\n#include "{self.work}/b.cc"\n')
        (self.work / "build/compile_commands.json").write_text(f'[{{"file": "{unit}", "command": "c++ -o all.o -c {unit}"}}]')
        code, said = self.run_script("tests/platforms/single_sources.py", self.work / "build", PATH=os.environ["PATH"])
        self.assertEqual(code, 1)
        self.assertRegex(said, "(?s)b.cc:1.*1 of 2 sources")

    def test_nothing_is_installed_if_apt_would_remove_a_package(self):
        self.imitate_toolchain()
        self.imitate("id", "echo 0")
        self.imitate("dpkg", "exit 1")
        self.imitate("dpkg-query", 'case $4 in libssl-dev) ;; *) echo "ii " ;; esac')
        self.imitate("apt-get", 'case $* in *--simulate*) echo "Remv precious [1]" ;; install*) echo changed >&2 ;; esac')
        code, said = self.run_script("tools/dev", "build")
        self.assertEqual(code, 1)
        self.assertIn("would remove precious", said)
        self.assertNotIn("changed", said)

    def test_a_skip_has_a_reason_and_is_a_failure_in_continuous_integration(self):
        self.imitate("unshare", "echo not permitted; exit 1")
        for user, what, reason in ((1000, "root", "needs root"), (0, "mounts", "not permitted"), (0, "machines", "needs dpkg"),
                                   (0, "twin", "needs Go")):
            self.imitate("id", f"echo {user}")
            for environment, expected in (({}, 77), ({"CI": "true"}, 1)):
                code, said = self.run_script("tests/support/needs.sh", what, "ls", **environment)
                self.assertEqual(code, expected)
                self.assertIn(reason, said)

    def test_without_kubernetes_the_skip_says_what_to_install(self):
        copy = self.work / "tests" / "support" / "needs.sh"  # in a tree without build/deps
        copy.parent.mkdir(parents=True)
        shutil.copy(ROOT / "tests/support/needs.sh", copy)
        for environment, expected in (({}, 77), ({"CI": "true"}, 1)):
            code, said = self.run_script(copy, "kubernetes", "ls", **environment)
            self.assertEqual(code, expected)
            self.assertRegex(said, "needs kube-apiserver: install micromamba.*KVD_KUBERNETES")

    def run_in_a_copy(self, script, *words):
        """Runs a script of a tree in which all packages are there, builds do nothing, and each build has three tests.

        The file FAILS has patterns for the calls of ninja, ctest and clang-format that fail. Also returns what was built and tested."""
        tree = Path(self.enterContext(tempfile.TemporaryDirectory(dir=self.work)))
        for name in (".ci", "tools/devkit", "tests/platforms", "tests/conformance/npm"):
            shutil.copytree(ROOT / name, tree / name)
        shutil.copy(ROOT / "tools/dev", tree / "tools")
        for name in ("libraft", "libkv", "tests/tidy"):
            (tree / name).mkdir()
        (tree / "libraft/source.cc").touch()
        (tree / "tests/tidy/tidy.py").touch()
        (tree / "tools/devkit/lint.py").write_text(f"print('lint', file=open('{tree}/calls', 'a'))")
        python = shutil.copytree(ROOT / "tools/devkit/requirements", tree / "build/deps/python")
        (python / "made").touch()
        (python / "bin").mkdir()
        (python / "bin/python3").symlink_to(Path(sys.executable).resolve())
        unpacked = re.findall(r"(?m)^\w+ (\S+) .* unpack$", (ROOT / "tools/devkit/packages").read_text())
        for package in unpacked:
            (tree / "build/deps/unpacked" / package).mkdir(parents=True)
        fails = f'! echo "${{0##*/}} ${{2##*/}} $*" | grep -qsf {self.work}/FAILS'
        note = f'echo "${{0##*/}} ${{2##*/}}" >>{tree}/calls'
        self.imitate_toolchain()
        for name in ("apt-get", "apt-cache", "node", "go"):
            self.imitate(name, "")
        self.imitate("dpkg-query", 'echo "ii "')
        self.imitate("npm", f"echo npm >>{tree}/calls; mkdir node_modules")
        self.imitate("ninja", f"{note}; {fails}")
        self.imitate("clang-format-19", fails)
        self.imitate("ctest", f"""{note}; mkdir -p $2/Testing/Temporary; touch $2/Testing/Temporary/LastTest.log
            printf '%s\\n' ' 1/3 Test  #1: a ...   Passed  1 sec' ' 2/3 Test  #2: b ...***Skipped  1 sec'
            {fails} || {{ echo ' 3/3 Test  #3: c ...***Failed  1 sec'; echo 'the reason'; exit 8; }}
            echo ' 3/3 Test  #3: c ...   Passed  1 sec'""")
        code, said = self.run_script(tree / script, *words, PATH=f"{self.work}:{os.defpath}", KVD_KUBERNETES="/", TMPDIR=str(tree),
                                     HOME=str(tree))
        return code, said, (tree / "calls").read_text().splitlines()

    def test_all_tests_under_asan_get_the_etcd_with_which_they_compare(self):
        code, said, _ = self.run_in_a_copy("tools/dev", "test", "--all", "asan")
        self.assertEqual(code, 0, said)
        self.assertIn("building etcd", said)

    def test_the_quick_tests_need_one_build_and_no_downloads(self):
        code, said, calls = self.run_in_a_copy("tools/dev", "test")
        self.assertEqual((code, said.splitlines()[-1]), (0, "2 passed, 0 failed, 1 skipped"), said)
        self.assertEqual(calls, ["ninja release", "ctest release"])

    def test_the_full_tests_run_each_part_once_and_print_its_time(self):
        code, said, calls = self.run_in_a_copy("tools/dev", "test", "full")
        self.assertEqual((code, said.splitlines()[-1]), (0, "8 passed, 0 failed, 4 skipped"), said)
        builds = ("asan", "release", "release", "tsan")
        self.assertEqual(sorted(calls), [f"{program} {build}" for program in ("ctest", "ninja") for build in builds] + ["npm"])
        steps = [f"{part} {step}" for part in ("twin", "asan", "tsan", "release") for step in ("build", "tests")]
        self.assertEqual(steps_in(said)[-10:], ["packages and programs", *steps, "in all"], said)

    def test_continuous_integration_makes_two_builds_and_begins_with_the_linters_and_the_quick_tests(self):
        code, said, calls = self.run_in_a_copy(".ci/run")
        self.assertEqual((code, said.splitlines()[-1]), (0, "6 passed, 0 failed, 3 skipped"), said)
        self.assertEqual([call for call in calls if not call.startswith("ninja")], ["lint", "ctest release", "ctest asan", "ctest release"])
        self.assertEqual({call for call in calls if call.startswith("ninja")}, {"ninja release", "ninja asan"})
        self.assertEqual(steps_in(said)[-9:], ["packages", "linters", "quick build", "quick tests", "asan build", "asan tests",
                                               "release build", "release tests", "in all"], said)

    def test_continuous_integration_reports_every_failure(self):
        one_test = "5 passed, 1 failed, 3 skipped"
        for failure, totals in (("ctest asan", one_test), ("ctest .* -L unit|quick", one_test), ("ctest release .* -L sample", one_test),
                                ("ninja asan", "4 passed, 1 failed, 2 skipped"),
                                ("ninja .*core_random_test", "4 passed, 1 failed, 2 skipped"),
                                ("clang-format", "6 passed, 1 failed, 3 skipped")):
            with self.subTest(failure):
                (self.work / "FAILS").write_text(f"{failure}\n")
                code, said, _ = self.run_in_a_copy(".ci/run")
                self.assertEqual((code, said.splitlines()[-1]), (1, totals), said)
                self.assertRegex(said, r"(?m)^release tests .*\d s")

    def test_the_sample_has_only_two_parts(self):
        code, said, calls = self.run_in_a_copy("tools/dev", "test", "--sample")
        self.assertEqual((code, sorted(calls)), (0, ["ctest asan", "ctest release", "ninja asan", "ninja release"]), said)
        code, said = self.run_script("tools/dev", "test", "--sample", "tsan")
        self.assertEqual(code, 64, said)

    def names_in(self, extent, *parts):
        """Returns the names of the tests that the parts would run."""
        (self.work / "CTestTestfile.cmake").write_text(f'subdirs("{testenv.bin_dir().parent}/tests")\n')
        script = 'source tools/dev; EXTENT=$2; for part in "${@:3}"; do ctest --test-dir "$1" -N $(selection $part); done'
        listed = subprocess.check_output(["bash", "-c", script, "bash", self.work, extent, *parts], cwd=ROOT, text=True)
        return set(re.findall(r"(?m)^ *Test +#\d+: (\S+)", listed))

    def test_every_test_belongs_to_a_part(self):
        in_parts = self.names_in("usual", "quick", "twin", "asan", "tsan", "release", "kubernetes")
        self.assertEqual(in_parts, self.names_in("usual", "everything"))  # which has no selection

    def test_the_sample_repeats_no_quick_test_and_needs_no_third_build(self):
        sample = self.names_in("sample", "release")
        self.assertEqual(sample & self.names_in("usual", "quick"), set())
        self.assertEqual((sample | self.names_in("sample", "asan")) & self.names_in("usual", "upgrade"), set())
        self.assertLessEqual({"man_pages", "soak_tls"}, sample)
        self.assertLessEqual({"fuzz_test", "members"}, self.names_in("sample", "asan"))

    def test_each_linter_finds_a_fault(self):
        faults = {"a.cc": "int* p = 0;\n", "e.cc": "int* r = nullptr;\n",
                  "b.h": "int* q = 0;\n", "c.py": "import os\ndef f(x): return x\n", "d": "#!/bin/sh\nls $1\n",
                  "f.go": 'package main\nimport "fmt"\nfunc main() { fmt.Printf("%d") }\n'}
        for name, text in faults.items():
            (self.work / name).write_text(text)
        done = subprocess.run([sys.executable, "-B", ROOT / "tools/devkit/lint.py", ".", *faults], cwd=self.work,
                              capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 1)
        for finding in ("a.cc:1", "b.h:1", "imported but unused", "no-untyped-def", "SC2086", *["f.go:3"] * bool(shutil.which("go"))):
            self.assertIn(finding, done.stdout)


if __name__ == "__main__":
    unittest.main()
