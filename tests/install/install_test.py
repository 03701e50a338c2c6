#!/usr/bin/env python3
"""Tests what `cmake --install` installs: programs can use libraft, and the binaries have the right dependencies and exports.

KVD_BIN_DIR selects the build."""

import collections
import os
import platform
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from support.testenv import ROOT, bin_dir, environment, tool  # noqa: E402
from support.ports import free_port  # noqa: E402

COMPONENTS = ("libraft", "libraft-dev", "libkv", "libkv-dev", "kvd", "kvctl", "kv-tools")
PROGRAMS = ("kvd", "kvctl", "kvsnap", "kvwal")
# The instructions endbr64 and paciasp.
BRANCH_PROTECTION = {"x86_64": b"\xf3\x0f\x1e\xfa", "aarch64": b"\x3f\x23\x03\xd5"}
WARNINGS = "-DCMAKE_CXX_FLAGS=-Wall -Wextra -Wpedantic -Werror"
# Variables of which each library may have its own copy, because nothing depends on their address. `loc` is a source location,
# and kName a constant of ours.
HARMLESS_COPIES = re.compile(r"^(guard variable for )?(boost::system::|boost::asio::.*::loc$|std::|(raft|kv)(::\w+)*::k[A-Z]\w*$)")


def run(*command, **extra) -> str:
    done = subprocess.run([str(word) for word in command], capture_output=True, text=True, timeout=600,
                          env=environment(**extra))
    if done.returncode != 0:
        raise AssertionError(f"{' '.join(map(str, command))} exits {done.returncode}:\n{done.stdout}{done.stderr}")
    return done.stdout


class InstallTest(unittest.TestCase):
    """All tests share one installation."""

    @classmethod
    def setUpClass(cls):
        cls.directory = tempfile.TemporaryDirectory(prefix="kvd-install-")
        cls.addClassCleanup(cls.directory.cleanup)
        cls.work = Path(cls.directory.name)
        cls.prefix = cls.work / "usr"
        for component in COMPONENTS:
            run("cmake", "--install", bin_dir().parent, "--prefix", cls.prefix, "--component", component)
        cls.pkgconfig, = {path.parent for path in cls.prefix.rglob("*.pc")}
        cls.lib = cls.pkgconfig.parent

    def build(self, package: str, source: Path, program: Path) -> None:
        """Compiles and links a program with the options that pkg-config prints."""
        flags = run(tool("pkg-config", "pkg-config"), "--cflags", "--libs", package, PKG_CONFIG_PATH=str(self.pkgconfig))
        run("c++", "-std=c++23", source, *flags.split(), "-o", program)

    def count(self, program: Path, ports: list) -> list:
        return run(program, self.work / "counter", *ports, LD_LIBRARY_PATH=str(self.lib)).splitlines()

    def test_the_example_works_and_continues_after_a_restart(self):
        build, program = self.work / "build", self.work / "by-pkg-config"
        example = self.prefix / "share/doc/kvd/libraft/example"
        run("cmake", "-S", example, "-B", build, "-G", "Ninja", f"-DCMAKE_PREFIX_PATH={self.prefix}", WARNINGS)
        run("cmake", "--build", build)
        self.build("kvd-raft", example / "counter.cc", program)
        ports = [free_port() for _ in range(3)]
        for first, counter in ((0, build / "counter"), (200, program)):
            self.assertEqual(self.count(counter, ports), [
                f"three nodes start at {first}",
                f"node 1 counted to {first + 100}, node 3 reads {first + 100}",
                f"without their leader, the others counted to {first + 200}",
                f"the old leader is back and reads {first + 200}",
            ])

    def test_the_readmes_of_the_libraries_are_installed_without_links_that_lead_nowhere(self):
        for library, header in (("libraft", "libraft/node/node.h"), ("libkv", "libkv/client/watcher.h")):
            text = (self.prefix / "share/doc/kvd" / library / "README.md").read_text()
            self.assertIn(header, text)
            self.assertEqual(re.findall(r"(?<!\[)\]\((?!#|https:)[^)]*\)", text), [])

    def test_all_headers_compile_and_libkv_links(self):
        include = self.prefix / "include" / "kvd"
        headers = sorted(path.relative_to(include) for path in include.rglob("*.h"))
        self.assertIn(Path("libkv/rpc/client.h"), headers)
        source = self.work / "all.cc"
        source.write_text("".join(f"#include <{header}>\n" for header in headers) + """
int main() {
  etcdserverpb::PutRequest request;
  request.set_key("k");
  return kv::rpc::ClientLoop::create() != nullptr && request.ByteSizeLong() == 3 ? 0 : 1;
}
""")
        self.build("kvd-kv", source, self.work / "all")
        run(self.work / "all", LD_LIBRARY_PATH=str(self.lib))
        self.assertIn("libssl", run("ldd", self.work / "all", LD_LIBRARY_PATH=str(self.lib)), "a client may need it later")

    def test_an_installation_deletes_and_adds_nothing_in_the_build_even_if_it_fails(self):
        staging = bin_dir().parent / "tools/packaging"
        before = sorted(staging.rglob("*"))
        blocked = self.work / "blocked/share/doc/kvd/reference"
        blocked.parent.mkdir(parents=True)
        blocked.touch()
        with next(staging.rglob("tls.md")).open() as staged:
            with self.assertRaisesRegex(AssertionError, "doc/kvd/reference"):
                run("cmake", "--install", bin_dir().parent, "--prefix", self.work / "blocked", "--component", "kvd")
            self.assertEqual(os.fstat(staged.fileno()).st_nlink, 1)
        self.assertEqual(sorted(staging.rglob("*")), before)

    def test_a_prefix_from_which_the_units_cannot_start_gets_a_warning(self):
        for name, component, warns in (("a b", "kvd", True), ("a b", "kv-tools", True), ("a-b", "kvd", False)):
            done = subprocess.run(["cmake", "--install", bin_dir().parent, "--prefix", self.work / name, "--component", component],
                                  capture_output=True, text=True, check=True)
            self.assertEqual("units will not start" in done.stderr, warns, done.stderr)

    def test_only_the_listed_headers_are_installed(self):
        listed = re.findall(r"^(\S+\.h)( documented)?$", (ROOT / "tests/install/headers.txt").read_text(), re.MULTILINE)
        include = self.prefix / "include" / "kvd"
        self.assertEqual({str(path.relative_to(include)) for path in include.rglob("*.h")}, {name for name, _ in listed},
                         "a documented header includes another one now: avoid that, or add it to tests/install/headers.txt")
        introductions = "".join((ROOT / name / "README.md").read_text().split("\n## Modules\n")[0] for name in ("libraft", "libkv"))
        tables = "".join(re.findall(r"^\|.*", introductions, re.MULTILINE))
        self.assertEqual(set(re.findall(r"`(\S+\.h)`", tables)), {name for name, documented in listed if documented})

    def libraries(self) -> dict:
        return {name: self.lib / f"lib{name}.so.0.8" for name in ("raft", "raft-base", "kv", "kv-client", "kvctl-commands")}

    def programs(self) -> list:
        return [bin_dir() / name for name in PROGRAMS]

    def test_sonames_and_dependencies(self):
        for name, path in self.libraries().items():
            self.assertIn(f"Library soname: [lib{name}.so.0.8]", run("readelf", "-d", path))
        for path in [self.libraries()["kvctl-commands"], *(path for path in self.programs() if path.name != "kvctl")]:
            self.assertIn("Shared library: [libraft.so.0.8]", run("readelf", "-d", path), path)
            self.assertIn("Shared library: [libkv.so.0.8]", run("readelf", "-d", path), path)
        self.assertIn("Shared library: [libraft.so.0.8]", run("readelf", "-d", self.libraries()["kv"]))
        self.assertIn("Shared library: [libkv-client.so.0.8]", run("readelf", "-d", bin_dir() / "kvctl"))
        self.assertRegex(re.search("Shared library: .*", run("readelf", "-d", bin_dir() / "kvctl"))[0], "libprotobuf", "it is searched first")
        # Only libkv uses nghttp2, so kvctl does not depend on it directly.
        self.assertNotIn("libnghttp2", run("readelf", "-d", bin_dir() / "kvctl"))

    def kvctl(self, prefix: Path, words: str, **variables) -> subprocess.CompletedProcess:
        """Runs it against a port on which nothing listens."""
        variables |= {"KVCTL_ENDPOINTS": f"127.0.0.1:{free_port()}", "KVCTL_DIAL_TIMEOUT": "10ms", "LD_LIBRARY_PATH": ""}
        return subprocess.run([prefix / "bin/kvctl", *words.split()], capture_output=True, text=True, env=environment(**variables),
                              check=False)

    def test_kvctl_loads_only_what_a_command_needs(self):
        tls = {"raft", "crypto", "leveldb"}
        everything = tls | {"kv", "kvctl-commands", "boost_json", "zstd"}
        for words, needed in {"get a": set(), "-w json --user a:b put bench 1": set(), "endpoint --debug health": set(),
                              f"get a --endpoints https://127.0.0.1:{free_port()}": tls,
                              "snapshot status missing": everything, "--snapshot get diff": everything, "help": everything,
                              "completion bash": everything, "mistyped": everything}.items():
            loaded = re.findall(r"calling init: .*/lib([^/]+)\.so", self.kvctl(self.prefix, words, LD_DEBUG="files").stderr)
            self.assertIn("kv-client", loaded)
            self.assertEqual(everything & set(loaded), needed, words)

    def test_kvctl_names_a_library_that_is_missing(self):
        prefix = self.work / "incomplete"
        shutil.copytree(self.prefix, prefix, symlinks=True, copy_function=os.link, ignore=shutil.ignore_patterns("libraft.so.*"))
        for words, code in (("help", 71), (f"get a --endpoints https://127.0.0.1:{free_port()}", 69)):
            done = self.kvctl(prefix, words)
            self.assertIn("cannot load a library of kvd: libraft.so.0.8", done.stderr)
            self.assertEqual(done.returncode, code)

    def test_a_plain_lkv_finds_both_parts_of_the_library(self):
        source, program = self.work / "plain.cc", self.work / "plain"
        source.write_text("#include <libkv/rpc/client.h>\n#include <libkv/server/authentication/jwt.h>\n"
                          'int main() { return kv::rpc::ClientLoop::create() && !kv::jwt_methods().empty() ? 0 : 1; }\n')
        run("c++", "-std=c++23", f"-I{self.prefix}/include/kvd", source, f"-L{self.lib}/kvd", "-lkv", "-o", program)
        run(program, LD_LIBRARY_PATH=str(self.lib))

    def test_no_file_conflicts_with_debians_libraft(self):
        """Debian's libraft-dev has files with these names."""
        for path in ("lib*/**/libraft.so", "include/raft.h", "include/raft", "lib*/**/raft.pc"):
            self.assertEqual([p for p in self.prefix.glob(path) if p.parent.name != "kvd"], [])

    def test_the_links_of_the_installed_manual_lead_to_installed_files(self):
        links = [(page, link) for page in (self.prefix / "share/doc/kvd").rglob("*.md")
                 for link in re.findall(r"\]\(([\w-]*[./][\w./-]*)[)#]", page.read_text())]
        self.assertGreater(len(links), 20)
        self.assertEqual([(page.name, link) for page, link in links if not (page.parent / link).exists()], [])

    def test_the_installed_programs_start(self):
        for name in PROGRAMS:
            self.assertIn(str(self.prefix), run("ldd", self.prefix / "bin" / name, LD_LIBRARY_PATH=""))
            run(self.prefix / "bin" / name, "--version", LD_LIBRARY_PATH="")

    def test_installed_binaries_contain_only_relative_paths(self):
        binaries = [path for path in self.prefix.rglob("*") if path.is_file() and path.read_bytes()[:4] == b"\x7fELF"]
        self.assertGreaterEqual(len(binaries), 2)
        for path in binaries:
            for directory in re.search(r"\(R(?:UN)?PATH\).*\[(.*)\]", run("readelf", "-d", path))[1].split(":"):
                self.assertRegex(directory, r"^\$ORIGIN", path)

    def test_hardening(self):
        for path in [*self.libraries().values(), *self.programs()]:
            with self.subTest(path.name):
                dynamic = run("readelf", "-d", path)
                self.assertIn("NOW", dynamic)
                self.assertEqual("PIE" in dynamic, path in self.programs())
                headers = run("readelf", "-lW", path)
                self.assertIn("GNU_RELRO", headers)
                self.assertRegex(headers, r"GNU_STACK .* RW ")
                self.assertGreater(path.read_bytes().count(BRANCH_PROTECTION[platform.machine()]), 100)
                symbols = run("nm", "-D", "--undefined-only", path)
                self.assertIn("__stack_chk_fail", symbols)
                self.assertRegex(symbols, r"__\w+_chk")

    def test_only_marked_symbols_are_exported(self):
        others = {"raft": "boost::asio::|raft_tls_factories$", "kvctl": "boost::asio::|kvctl_main$",
                  "kv": "boost::asio::|google::protobuf::Arena::|descriptor_table_libkv_|grpc::health::v1::|kvd::|"
                        "authpb::|leasepb::|mvccpb::|etcdserverpb::|v3lockpb::|v3electionpb::"}
        for library, path in self.libraries().items():
            name = library.split("-")[0]
            source = "".join(p.read_text() for p in (ROOT / f"lib{name}").rglob("*.h"))
            marked = set(re.findall(rf"{name.upper()}_EXPORT (?:[^;{{(]*?)(~?\w+)(?: final)?(?: :[^;{{(]*)? ?[({{]", source))
            listings = (run("nm", form, "--defined-only", "--no-sort", path).splitlines() for form in ("-D", "-DC"))
            for mangled, line in zip(*listings):
                if re.search(r" _Z[A-Z]+5boost4asio", mangled):
                    continue
                symbol = line.split(" ", 2)[2]
                own = re.search(rf"(?:^|for |\s)(?:{name})::((?:~?\w+::)*~?\w+)", symbol)
                if own:
                    self.assertTrue(marked & set(own[1].split("::")), f"{path.name} exports {symbol}")
                else:
                    self.assertRegex(symbol, rf"^(?:[a-z ]+ for )?(?:[\w:<>*]+ )?(?:{others[name]})", path.name)

    def test_a_process_has_one_copy_of_each_variable(self):
        """Each library and program has its own copy of a variable in a header, unless all of them export it."""
        *libraries, commands = self.libraries().values()
        for program in (bin_dir() / "kvd", commands):
            self.check_copies([*libraries, program])

    def check_copies(self, binaries: list):
        copies = collections.defaultdict(list)
        for path in binaries:
            exported = {line.split()[-1] for line in run("nm", "-D", "--defined-only", path).splitlines()}
            for line in run("nm", "--defined-only", path).splitlines():
                kind, symbol = line.split()[-2:]
                # Mangled names with an L belong to a single file.
                if kind in "bBdDVu" and symbol.startswith("_Z") and not re.match(r"_ZT|_ZL|_ZN.*\dL\d|.*_GLOBAL__N_", symbol):
                    copies[symbol].append(symbol in exported)
        self.assertTrue(any(len(found) > 1 for found in copies.values()))
        doubled = [symbol for symbol, found in copies.items() if len(found) > 1 and not all(found)]
        names = run("c++filt", *doubled).splitlines() if doubled else []
        self.assertEqual([name for name in names if not HARMLESS_COPIES.match(name)], [])


if __name__ == "__main__":
    unittest.main(verbosity=1)
