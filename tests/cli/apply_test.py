#!/usr/bin/env python3
"""Configuration as files: kvctl apply, export --format dir and env, and the changed lines that diff shows.

KVD_SEEDS is the number of random cases in each test that has them.
"""

import base64
import contextlib
import ctypes
import difflib
import json
import os
import random
import re
import subprocess
import threading
import unittest
from pathlib import Path

from cli_test import CONFLICT, DATA, LIMIT, NO, NO_INPUT, OK, SERVER_KIND, USAGE, KvctlTestCase

import testenv
from cluster import Cluster
from lossy_proxy import LossyProxy
from waiting import wait_until

UNKNOWN, CANT_CREATE, TEMPORARY = 3, 73, 75
SEEDS = range(int(os.environ.get("KVD_SEEDS", "3")))
PATIENCE = 60 * testenv.time_scale()
PIECES = (*"'\"\\$`#= \t\n\r~!*;&\x01\x7fa\u00e4\u20ac\u00a0\U0001f600", "\r\n", "\\\n", "\\n",
          "$(touch ran)", "`touch ran`", "${HOME}", " # ")


def write_tree(directory, files):
    directory.mkdir(exist_ok=True)
    for name, content in files.items():
        path = directory / os.fsdecode(name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)
    return directory


def read_tree(directory):
    """What a program finds by the visible names."""
    files = {}
    for parent, directories, names in os.walk(directory, followlinks=True):
        directories[:] = [name for name in directories if not name.startswith("..") and name != "lost+found"]
        files |= {os.fsencode(path.relative_to(directory)): path.read_bytes() for name in names if (path := Path(parent, name)).exists()}
    return files


def random_tree(rng, depth=3):
    files = {}
    for _ in range(rng.randint(1, 6)):
        name = rng.choice((b"a", b"a-", b"b", b".c", b"x" + rng.randbytes(rng.choice((1, 8, 254))).translate(None, b"/\0")))
        if any(known.split(b"/")[0] == name for known in files):
            continue
        if depth and rng.random() < 0.4:
            files |= {name + b"/" + inner: content for inner, content in random_tree(rng, depth - 1).items()}
        else:
            files[name] = rng.randbytes(rng.choice((0, 1, 300)))
    return files


def random_variables(rng):
    values = [*PIECES, *("".join(rng.choices(PIECES, k=rng.randrange(12))) for _ in range(100))]
    return {b"v_%d" % number: value.encode() for number, value in enumerate(values)}


class Gate(LossyProxy):
    """Holds back the first data that contains `marker`, until `opened` is set."""

    def __init__(self, server, marker):
        super().__init__(server.client_port, loss=0, seed=0)
        self.marker, self.reached, self.opened = marker, threading.Event(), threading.Event()

    def _forward(self, connection, source, to, lossy):
        last = b""
        with contextlib.suppress(OSError):
            while piece := source.recv(65536):
                if self.marker in last + piece:
                    self.reached.set()
                    self.opened.wait(PATIENCE)
                last = (last + piece)[-len(self.marker):]
                if lossy and self._must_drop():
                    break
                to.sendall(piece)
        self._close(connection)


class FilesTestCase(KvctlTestCase):
    def setUp(self):
        self.prefix = self.id().split(".", 1)[1] + "/"
        self.home = self.directory / self.prefix
        self.home.mkdir()
        self.source, self.out = self.home / "source", self.home / "out"

    def environment(self, **extra):
        return super().environment(**dict.fromkeys(("KVCTL_TIMEOUT", "KVCTL_DIAL_TIMEOUT"), f"{PATIENCE}s") | extra)

    def store(self, keys, prefix=None):
        start = (prefix or self.prefix).encode()
        lines = (json.dumps({"key_b64": base64.b64encode(start + key).decode(), "value_b64": base64.b64encode(value).decode()})
                 for key, value in keys.items())
        self.kvctl("import", stdin="\n".join(lines).encode())

    def stored(self, field="value"):
        found = json.loads(self.kvctl("get", self.prefix, "--prefix", "--allow-missing", "-w", "json")).get("kvs", [])
        return {base64.b64decode(kv["key"])[len(self.prefix):]: base64.b64decode(kv.get("value", "")) if field == "value" else kv.get(field)
                for kv in found}

    def apply(self, *options, code=OK):
        return self.kvctl("apply", self.source, self.prefix, *options, code=code)

    def export(self, kind, *options, code=OK):
        return self.kvctl("export", self.prefix, "--format", kind, "--to", self.out, *options, code=code)

    @contextlib.contextmanager
    def held(self, marker, *words, server=None):
        """Runs kvctl up to a request or response with `marker`. Afterwards, `self.code` is its exit code."""
        with Gate(server or self.server, marker) as gate:
            with subprocess.Popen([testenv.binary("kvctl"), *words], env=self.environment(KVCTL_ENDPOINTS=gate.endpoint),
                                  stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as gate.process:
                try:
                    wait_until(lambda: gate.reached.is_set() or gate.process.poll() is not None, "kvctl gets that far")
                    yield gate
                    gate.opened.set()
                    self.stderr, self.code = gate.process.communicate(timeout=2 * PATIENCE)[1], gate.process.returncode
                finally:
                    gate.process.kill()


class Apply(FilesTestCase):
    def test_only_differences_are_written(self):
        write_tree(self.source, {b"same": b"1", b"changed": b"new\n", b"sub/added": b""})
        self.store({b"same": b"1", b"changed": b"old\n", b"surplus": b"1"})
        before = self.stored("mod_revision")
        self.assertEqual(self.apply("--dry-run", "--prune", code=NO).decode().splitlines(),
                         ["~ changed", "  @ line 1", "  - old", "  + new", "+ sub/added", "  + ", "- surplus"])
        self.assertEqual([one["key"] for one in json.loads(self.apply("--dry-run", "-w", "json", code=NO))], ["changed", "sub/added"])
        self.assertEqual(json.loads(self.apply("--dry-run", "--prune", "-w", "json", code=NO))[-1], {"change": "removed", "key": "surplus"})
        self.assertEqual(self.stored("mod_revision"), before)
        done = json.loads(self.apply("-w", "json"))
        self.assertEqual([done[name] for name in ("created", "changed", "deleted", "kept")], [1, 1, 0, 1])
        self.assertEqual(self.stored("mod_revision"), before | dict.fromkeys((b"changed", b"sub/added"), done["revision"]))
        self.assertEqual(json.loads(self.apply("-w", "json"))["revision"], done["revision"])
        self.assertEqual(self.apply("--dry-run"), b"")
        self.apply("--prune")
        self.assertEqual(self.stored(), read_tree(self.source))

    def test_thousands_of_changes_get_one_revision(self):
        for first in (0, 2500):
            text = "".join(f"V{number}={first}\n" for number in range(first, first + 5000))
            self.kvctl("apply", "-", self.prefix, "--format=env", "--prune", stdin=text.encode())
            revisions = self.stored("mod_revision")
            self.assertEqual((len(revisions), len(set(revisions.values()))), (5000, 1))

    def test_what_exceeds_a_request_is_refused(self):
        write_tree(self.source, {b"a": b"1"})
        for size in (1_700_000, 3_000_000):
            (self.source / "large").write_bytes(bytes(size))
            self.apply(code=LIMIT)
            self.assertRegex(self.stderr, "1.5 MiB.*--max-request-bytes")
        os.truncate(self.source / "large", 1 << 32)
        self.apply(code=LIMIT)
        self.assertEqual(self.stored(), {})

    def test_slips_change_nothing(self):
        self.store({b"a": b"1"})
        write_tree(self.source, {b"b": b"1"})
        empty, file = write_tree(self.home / "empty", {b".hidden": b"1"}), self.source / "b"
        for code, *words in ((USAGE, self.source, ""), (USAGE, self.source, self.prefix[:-1]), (USAGE, self.prefix),
                             (USAGE, self.source, self.prefix, "surplus/"), (USAGE, file, self.prefix),
                             (NO_INPUT, "", self.prefix), (NO_INPUT, self.home / "none", self.prefix), (NO_INPUT, empty, self.prefix),
                             (NO_INPUT, "-", self.prefix, "--format=env"), (NO_INPUT, self.source, self.prefix, "--format=env"),
                             (NO_INPUT, "--from-prefix=none/", self.prefix), (USAGE, "--from-prefix=", self.prefix),
                             (USAGE, "--from-prefix=other", self.prefix), (USAGE, "--from-prefix=other/", self.source, self.prefix),
                             (USAGE, f"--from-prefix={self.prefix}sub/", self.prefix),
                             (USAGE, f"--from-prefix={self.prefix}", self.prefix + "sub/")):
            self.kvctl("apply", "--prune", *words, code=code)
        self.assertEqual(self.stored(), {b"a": b"1"})

    def test_an_empty_variable_before_the_slash_changes_nothing(self):
        write_tree(self.source, {b"b": b"1"})
        self.kvctl("put", "/kept", "1")
        for words in (("apply", self.source, "/", "--prune"), ("apply", self.source, self.prefix + "/"), ("del", "--prefix", "/"),
                      ("del", "--glob", "/*"), ("restore-keys", "--rev=1", "/"), ("consume", "/", "--", "true")):
            self.kvctl(*words, code=USAGE)
            self.assertRegex(self.stderr, "add --all|add --prefix")
        self.kvctl("apply", self.source, "/", "--all")
        self.assertEqual(self.kvctl("del", "--prefix", "/", "--all"), b"2\n")

    def test_skipped_files_keep_their_keys(self):
        write_tree(self.source, {b"a": b"1", b".env": b"new", b"sub/.d/x": b"new", b".git/config": b"token"})
        os.mkfifo(self.source / "pipe")
        spared = {b".env": b"old", b"sub/.d/y": b"old", b"pipe": b"old"}
        self.store(spared | {b".gone": b"old", b"pipe2": b"old"})
        self.apply("--prune")
        self.assertIn('".env", "pipe", "sub/.d"', self.stderr)
        self.assertEqual(self.stored(), spared | {b"a": b"1"})
        self.apply("--prune", "--hidden")
        self.assertEqual(self.stored(), {b"a": b"1", b".env": b"new", b"sub/.d/x": b"new", b"pipe": b"old"})

    def test_links_stay_inside(self):
        write_tree(self.source, {b"sub/a": b"1", b".git/config": b"token"})
        write_tree(self.home / "source2", {b"secret": b"outside"})
        for target in ("../source2/secret", self.home / "source2", ".git/config", "..", ".", "none", "link"):
            (self.source / "link").symlink_to(target)
            self.apply(code=NO_INPUT)
            (self.source / "link").unlink()
        self.assertEqual(self.stored(), {})
        (self.source / "link").symlink_to(self.source / "sub")
        self.apply()
        (self.source / "outer").symlink_to("../source2/secret")
        self.apply("--follow-links")
        self.assertEqual(self.stored(), {b"sub/a": b"1", b"link/a": b"1", b"outer": b"outside"})

    def test_a_mounted_config_map(self):
        files = {b"a": b"1", b"sub/b": b"2", b".c": b"3"}
        self.source.mkdir()
        (self.source / "..data").symlink_to(write_tree(self.source / "..2030_01_01_00_00_00.1", files).name)
        for name in ("a", "sub", ".c", "removed"):
            (self.source / name).symlink_to(f"..data/{name}")
        self.apply("--hidden")
        self.assertEqual(self.stored(), files)
        self.kvctl("export", self.prefix, "--format=dir", "--to", self.source, code=CANT_CREATE)
        self.store({b"a": b"held-value"})
        with self.held(b"held-value", "apply", self.source, self.prefix):
            (self.source / "..data").unlink()
            (self.source / "..data").symlink_to(write_tree(self.source / "..2030_01_01_00_00_00.2", files).name)
        self.assertIn("was updated while it was read", self.stderr)

    def test_keys_with_a_lease_are_left_alone(self):
        staging = "staging-" + self.prefix
        self.store({b"a": b"1", b"alive": b"1"}, staging)
        self.store({b"session": b"old", b"surplus": b"1"})
        for key in (staging + "session", self.prefix + "lock", self.prefix + "alive"):
            self.kvctl("put", key, "1", "--ttl=1h")
        self.kvctl("apply", "--from-prefix", staging, self.prefix, "--prune")
        wanted = {b"a": b"1", b"alive": b"1", b"lock": b"1", b"session": b"old"}
        self.assertEqual(self.stored(), wanted)
        self.store({b"a": b"2", b"alive": b"2"}, staging)
        self.kvctl("apply", "--from-prefix", staging, self.prefix, code=CONFLICT)
        self.assertEqual(self.stored(), wanted)
        self.assertEqual([key for key, lease in self.stored("lease").items() if lease], [b"alive", b"lock"])

    def test_writes_of_others_are_noticed(self):
        self.store({b"same": b"1"})
        files = {b"same": b"1"} | {b"%d" % number: b"held-value" for number in range(200)}
        words = ("apply", write_tree(self.source, files), self.prefix)
        for key in (b"same", b"new"):
            with self.held(b"held-value", *words):
                self.store({key: b"1"})
            self.assertEqual((self.code, set(self.stored().values())), (CONFLICT, {b"1"}), self.stderr)
        with self.held(b"held-value", *words):
            self.kvctl("del", self.prefix + "same")
        self.assertIn("deleted 1 key", self.stderr)
        self.assertEqual((self.code, len(self.stored())), (CONFLICT, 201))
        with self.held(self.prefix.encode() + b"same", *words):
            self.store({b"-neighbour/a": b"1"}, self.prefix[:-1])
        self.assertEqual((self.code, self.stored()), (OK, files | {b"new": b"1"}), self.stderr)

    def test_a_killed_kvctl_or_a_lost_response_leaves_no_half(self):
        for way in (b"killed", b"unanswered"):
            self.prefix = f"{way.hex()}/"
            files = {b"%d" % number: way for number in range(300)}
            with self.held(way, "apply", write_tree(self.source, files), self.prefix) as gate:
                if way == b"killed":
                    gate.process.kill()
                else:
                    gate._must_drop = iter([True, *[False] * 1000]).__next__
            self.assertIn(self.code, (-9,) if way == b"killed" else (OK,) if self.kind == "kvd" else (OK, UNKNOWN), self.stderr)
            self.assertIn(self.stored(), (files,) if self.code == OK else (files, {}))


class Directories(FilesTestCase):
    def test_random_trees_go_there_and_back(self):
        for seed in SEEDS:
            with self.subTest(seed=seed):
                files = random_tree(random.Random(seed))
                self.kvctl("apply", write_tree(self.home / str(seed), files), self.prefix, "--hidden", "--prune")
                self.assertEqual(self.stored(), files)
                self.export("dir")
                self.assertEqual(read_tree(self.out), files)
                self.assertEqual(len(os.listdir(self.out)), len({name.split(b"/")[0] for name in files}) + 2)
                self.kvctl("apply", self.out, self.prefix, "--hidden", "--prune", "--dry-run")

    def test_unfit_keys_are_named_and_nothing_changes(self):
        self.export("dir", code=NO)
        self.assertFalse(self.out.exists())
        self.store({b"a": b"1"})
        self.export("dir")
        before = sorted(self.home.rglob("*"))
        unfit = (b"", b"a/b", b"../up", b"b/../../up", b"/root", b"c/", b"d//e", b"./f", b"..data", b".git/config", b"g\0", b"h" * 256,
                 b"i/" * 600 + b"j")
        self.store(dict.fromkeys(unfit, b"x") | {b"a": b"2", b"a-": b"2"})
        self.export("dir", code=DATA)
        self.assertEqual(self.stderr.count(f'\n  "{self.prefix}'), len(unfit))
        self.kvctl("del", self.prefix, "--prefix")
        self.export("dir", code=NO)
        self.assertEqual((sorted(self.home.rglob("*")), read_tree(self.out)), (before, {b"a": b"1"}))

    def test_files_of_others_are_not_replaced(self):
        self.store({b"sub/a": b"1"})
        self.export("dir")
        for name in ("mine", ".mine", "sub/mine"):
            (self.out / name).write_text("mine")
            self.export("dir", code=CANT_CREATE)
            self.assertIn(f'"{name}"', self.stderr)
            (self.out / name).unlink()
        self.export("dir")

    def test_owner_and_mode_stay_and_new_files_are_private(self):
        def access(path):
            return path.stat().st_mode & 0o7777, path.stat().st_uid, path.stat().st_gid

        self.store({b"a": b"1"}, "flat-" + self.prefix)
        self.store({b"a": b"1", b"sub/b": b"1"})
        env = ("export", "flat-" + self.prefix, "--format=env", "--to", self.home / "env")
        self.kvctl(*env)
        self.export("dir")
        paths = [self.out, self.out / "sub", self.out / "sub/b", self.out / "a", self.home / "env"]
        self.assertEqual([access(path)[0] for path in paths], [0o700, 0o700, 0o600, 0o600, 0o600])
        for path, mode in zip(paths, (0o755, 0o550, 0o440, 0o755, 0o640), strict=True):
            path.chmod(mode)
            with contextlib.suppress(OSError):  # only root may
                os.chown(path, 12345, 54321)
        before = list(map(access, paths))
        self.store({b"sub/new": b"1"})
        self.kvctl(*env)
        self.export("dir")
        self.assertEqual((list(map(access, paths)), access(self.out / "sub/new")), (before, (0o600, *before[0][1:])))
        self.assertEqual(len(os.listdir(self.out)), 4)
        (self.out / "sub").chmod(0o700)

    def test_a_second_export_into_the_same_place_is_refused(self):
        self.store({b"a": b"held-value"})
        for kind in ("env", "dir"):
            self.out = self.home / kind
            with self.held(b"held-value", "export", self.prefix, "--format", kind, "--to", self.out):
                self.export(kind, code=TEMPORARY)
            self.assertEqual(self.code, OK, self.stderr)

    def test_slips_are_refused(self):
        self.store({b"a": b"1"})
        for words in ((self.prefix, "--format=dir"), (self.prefix, "--format=dir", "--to="), (self.prefix, "--format=env", "--to="),
                      ("--format=env",), (self.prefix[:-1], "--format=env"), (self.prefix, "--to", self.out)):
            self.assertEqual(self.kvctl("export", *words, code=USAGE), b"")
        self.kvctl("export", "backup.json", code=NO)
        self.assertIn("kvctl export > backup.json", self.stderr)


class Variables(FilesTestCase):
    def read_by(self, shell):
        done = subprocess.run([shell, "-c", "set -a; . ./out; env -0"], cwd=self.home, env={"PATH": testenv.shell_path()},
                              capture_output=True, check=True)
        self.assertEqual((done.stderr, (self.home / "ran").exists()), (b"", False))
        return dict(one.split(b"=", 1) for one in done.stdout.split(b"\0")[:-1])

    def random_exports(self):
        for seed in SEEDS:
            variables = random_variables(random.Random(seed))
            self.store(variables)
            self.export("env")
            yield seed, variables

    def test_shells_and_apply_read_the_same_values(self):
        for seed, variables in self.random_exports():
            with self.subTest(seed=seed):
                for shell in ("sh", "bash"):
                    self.assertEqual({name: value for name, value in self.read_by(shell).items() if name.startswith(b"v_")}, variables)
                self.assertEqual(self.kvctl("export", self.prefix, "--format=env"), self.out.read_bytes())
                self.kvctl("apply", self.out, self.prefix, "--format=env", "--prune", "--dry-run")

    def test_systemd_reads_the_same_values(self):
        """load_env_file() is what systemd calls for EnvironmentFile=."""
        libraries = [path for pattern in ("lib*", "lib/*") for path in Path("/usr").glob(pattern + "/systemd/libsystemd-shared-*.so")]
        if not libraries:
            self.skipTest("systemd is not installed")
        systemd = ctypes.CDLL(libraries[0])
        for seed, variables in self.random_exports():
            found = ctypes.POINTER(ctypes.c_char_p)()
            self.assertGreaterEqual(systemd.load_env_file(None, os.fsencode(self.out), ctypes.byref(found)), 0)
            self.assertEqual(dict(one.split(b"=", 1) for one in found[:len(variables)]), variables, f"seed {seed}")

    def test_unfit_keys_are_named_and_nothing_changes(self):
        self.out.write_text("old")
        self.export("env", code=NO)
        unfit = dict.fromkeys((b"", b"1a", b"a-b", b"a/b", b"a=b", b"a\n", b"\xe4", b"BASH_ENV", b"LD_PRELOAD", b"PATH", b"RANDOM"), b"")
        unfit |= {b"nul": b"a\0", b"latin": b"\xe4", b"mark": "\ufeff".encode(), b"last": "\U0010ffff".encode(), b"long": b"x" * 131_067}
        self.store(unfit | {b"A": b"1"})
        self.export("env", code=DATA)
        self.assertEqual(self.stderr.count(f'\n  "{self.prefix}'), len(unfit))
        self.assertEqual(self.kvctl("export", self.prefix, "--format=env", "--allow=PATH,RANDOM,nul", code=DATA), b"")
        self.assertEqual(self.stderr.count(f'\n  "{self.prefix}'), len(unfit) - 2)
        self.assertEqual((os.listdir(self.home), self.out.read_text()), (["out"], "old"))

    def test_no_variable_of_the_shell_runs_or_changes_a_value(self):
        value = b"a[$(touch ran)]"
        names = set(self.run_raw(["env", "-i", testenv.tool("bash", "bash"), "-c", "true | true; compgen -v"]).stdout.split())
        self.store(dict.fromkeys(names, value))
        self.export("env", code=DATA)
        names -= {name.encode() for name in re.findall(r'/(\w+)":', self.stderr)}
        self.kvctl("apply", "-", self.prefix, "--format=env", "--prune", stdin=b"".join(b"%s='%s'\n" % (name, value) for name in names))
        self.export("env")
        for shell in ("sh", "bash"):
            self.assertEqual(set(map(self.read_by(shell).get, names)), {value})

    def test_files_as_people_write_them(self):
        lines = {"# it's a comment": None, "; another": None, "": None, "A=1": "1", "export B=two words  ": "two words",
                 "  C = 3 # why": "3", "D=": "", "E= # none": "", "F=#fff": "#fff", "G=a=b#c": "a=b#c",
                 'H="a # \\"b\\" \\$c C:\\dir" # why': 'a # "b" $c C:\\dir',
                 "I='$a \\n'": "$a \\n", "J='two\nlines'": "two\nlines", "K='it'\\''s'": "it's", 'L={"a": 1}': '{"a": 1}', "M=5$": "5$",
                 "N=a\\\nb": "ab", "o.p-q=\u00e4": "\u00e4", "export=1": "1", "R=first": None, "R=last": "last"}
        wanted = {line.split("=")[0].split()[-1].encode(): value.encode() for line, value in lines.items() if value is not None}
        for encoding, newline in (("utf-8", "\n"), ("utf-8-sig", "\r\n"), ("utf-16", "\r\n")):
            self.source.write_text("\n".join(lines), encoding, newline=newline)
            self.apply("--format=env", "--prune")
            self.assertEqual(self.stored(), wanted, encoding)

    def test_what_programs_read_differently_is_refused_with_its_line(self):
        for line in (b"B=$secret", b'B="${secret}"', b"B=`secret`", b'B="secret\\n"', b"B=C:\\secret", b"B='secret\nC=1", b'B="a" secret',
                     b"secret", b"B: secret", b"=secret", b"B\xc2\xa0=secret", b"B=secret\xe4", b"B=secret\0", b"B=secret\rC=1"):
            self.kvctl("apply", "-", self.prefix, "--format=env", stdin=b"A=1\n" + line + b"\n", code=DATA)
            self.assertIn("line 2: ", self.stderr)
            self.assertNotIn("secret", self.stderr)
        self.assertEqual(self.stored(), {})


class ChangedLines(FilesTestCase):
    def diff(self, before, after):
        self.store({b"old/" + key: value for key, value in before.items()} | {b"new/" + key: value for key, value in after.items()})
        return self.kvctl("diff", self.prefix + "old/", self.prefix + "new/", "--values", code=NO).decode()

    def test_text_has_lines_and_binary_data_has_none(self):
        self.assertEqual(self.diff({b"a": b"- x\n- y\n- z\n", b"b": b"1\n", b"c": b"\xff\n\0"},
                                   {b"a": b"- x\n- Y\n- z\n", b"b": b"1", b"d": b"- x\n\n"}).splitlines(),
                         ["~ a", "  @ line 2", "  - - y", "  + - Y", "~ b", "  @ line 1", "  - 1", "  + 1", "  \\ no newline at the end",
                          "- c", "  - \\xff\\x0a\\x00", "+ d", "  + - x", "  + "])

    def test_the_hunks_of_random_texts_lead_from_one_to_the_other(self):
        rng = random.Random(1)
        pairs = [[rng.choices("abc", k=rng.randint(1, 14)) for _ in "12"] for _ in range(100 * len(SEEDS))]
        pairs = [pair for pair in pairs if pair[0] != pair[1]] + [[["a", *letter * 600, "b"] for letter in "xy"]]
        sides = [{b"%06d" % number: "".join(line + "\n" for line in pair[side]).encode() for number, pair in enumerate(pairs)}
                 for side in (0, 1)]
        for (before, after), shown in zip(pairs, re.split(r"(?m)^~ .*\n", self.diff(*sides))[1:], strict=True):
            text = list(before)
            for first, lines in re.findall(r"  @ line (\d+)\n((?:  [-+] .*\n)+)", shown):
                removed, at = re.findall("  - (.*)", lines), int(first) - 1
                self.assertEqual(text[at:at + len(removed)], removed)
                text[at:at + len(removed)] = re.findall(r"  \+ (.*)", lines)
            self.assertEqual(text, after)
            common = sum(block.size for block in difflib.SequenceMatcher(None, before, after).get_matching_blocks())
            self.assertLessEqual(shown.count("  - "), len(before) - common)


class KilledLeader(FilesTestCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.three = cls.enterClassContext(Cluster(SERVER_KIND, 3))

    def environment(self, **extra):
        return super().environment(**{"KVCTL_ENDPOINTS": self.three.endpoints} | extra)

    def test_apply_and_export_give_one_revision(self):
        files = {b"%04d" % number: b"value-%04d" % number for number in range(1500)}
        write_tree(self.source, files)
        leader = self.three.leader(30)
        with self.held(b"value-0700", "apply", self.source, self.prefix, server=leader) as gate:
            leader.kill()
            gate.redirect(self.three.leader(30).client_port)
        self.assertIn(self.code, (OK,) if self.kind == "kvd" else (OK, UNKNOWN), self.stderr)
        self.assertIn(self.stored(), (files,) if self.code == OK else (files, {}))
        self.apply()
        self.assertEqual(set(self.stored("version").values()), {1})

        leader.start().wait_healthy(PATIENCE)
        leader = self.three.leader(30)
        with self.held(b"value-1499", "export", self.prefix, "--format=dir", "--to", self.out, server=leader) as gate:
            self.store({b"0000": b"later", b"1499": b"later"})
            leader.kill()
            gate.redirect(self.three.leader(30).client_port)
        self.assertEqual(self.code, OK, self.stderr)
        self.assertIn(read_tree(self.out), (files, files | {b"0000": b"later", b"1499": b"later"}))


if __name__ == "__main__":
    unittest.main()
