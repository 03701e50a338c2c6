#!/usr/bin/env python3
"""kvctl's commands for browsing and editing: ls, tree, du, diff, log, edit, incr, wait key."""

import json
import re
import subprocess
import threading
import unittest
from datetime import datetime
from pathlib import Path

from cli_test import CONFLICT, DATA, EVERY_BYTE, LIMIT, NO, NO_INPUT, OK, TIMEOUT, USAGE, KvctlTestCase

import testenv
from waiting import wait_until

# From this command version on (libkv/machine/command_version.h), the times of changes are stored.
TIMES_VERSION = 5


def moment() -> str:
    """Returns the current time, as soon as it has passed, so that later writes have a later time."""

    def now() -> str:
        return datetime.now().astimezone().isoformat(timespec="milliseconds")

    then = now()
    while now() == then:
        pass
    return then


class Browsing(KvctlTestCase):
    def fill(self, prefix: str, names) -> None:
        for name in names:
            self.kvctl("put", f"{prefix}{name}", f"value of {name}")

    def test_ls_prints_names_and_directories(self):
        self.fill("ls/", ("a", "b/1", "b/2", "b-1", "c/x/y", "d"))
        self.assertEqual(self.kvctl("ls", "ls/").decode().split(), ["a", "b-1", "b/", "c/", "d"])
        self.assertEqual(self.kvctl("ls", "ls/b/").decode().split(), ["1", "2"])
        lines = [json.loads(line) for line in self.kvctl("ls", "ls/", "-w", "jsonl").splitlines()]
        self.assertEqual(lines[2], {"name": "b/", "directory": True})
        self.assertEqual(json.loads(self.kvctl("ls", "ls/b/", "-w", "json"))[0], {"name": "1", "directory": False})
        self.assertEqual(self.kvctl("ls", "ls-none/", code=NO), b"")
        self.kvctl("ls", "ls/", "--delim", "", code=USAGE)
        self.kvctl("ls", "ls/", "-w", "fields", code=USAGE)

    def test_ls_skips_the_content_of_directories(self):
        lines = "".join(json.dumps({"key": f"wide/{d}/{i:04}", "value": "x"}) + "\n" for d in "ab" for i in range(400))
        self.kvctl("import", stdin=lines.encode())
        self.kvctl("put", "wide/c", "x")
        self.assertEqual(self.kvctl("ls", "wide/").decode().split(), ["a/", "b/", "c"])
        self.assertEqual(len(self.kvctl("ls", "wide/a/").split()), 400)

    def test_another_delimiter(self):
        self.fill("dots.", ("a.b", "a.c", "d"))
        self.assertEqual(self.kvctl("ls", "dots.", "--delim", ".").decode().split(), ["a.", "d"])

    def test_tree(self):
        self.fill("tree/", ("a", "b/1", "b/c/2"))
        drawn = self.kvctl("tree", "tree/").decode()
        self.assertEqual(drawn.splitlines(), ["tree/", "├── a", "└── b/", "    ├── 1", "    └── c/", "        └── 2"])
        self.assertIn("2 directories, 3 keys", self.stderr)
        self.assertEqual(len(self.kvctl("tree", "tree/", "--depth", "1").splitlines()), 3)
        self.kvctl("tree", "tree-none/", code=NO)

    def test_du(self):
        self.kvctl("put", "du/a", "12345")
        self.kvctl("put", "du/b/c", "1")
        self.kvctl("put", "du/b/c", "123")
        lines = {line["name"]: line for line in map(json.loads, self.kvctl("du", "du/", "-w", "jsonl").splitlines())}
        self.assertEqual(lines["du/"], {"name": "du/", "bytes": 4 + 5 + 6 + 3, "keys": 2, "changes": 3})
        self.assertEqual(lines["du/b/"], {"name": "du/b/", "bytes": 9, "keys": 1, "changes": 2})
        self.assertEqual(self.kvctl("du", "du/", "--depth", "1").decode().splitlines()[0], "18\t2\t3\tdu/")
        self.assertIn(b"BYTES", self.kvctl("du", "du/", "-w", "table"))
        self.kvctl("du", "du-none/", code=NO)

    def test_ls_at_an_old_revision(self):
        revision = self.kvctl("put", "then/a", "1", "--print-rev").decode().strip()
        self.kvctl("put", "then/b", "1")
        self.assertEqual(self.kvctl("ls", "then/", "--rev", revision).decode().split(), ["a"])

    def test_log(self):
        for value in ("one", "two", "three"):
            self.kvctl("put", "log/a", value)
        lines = [json.loads(line) for line in self.kvctl("log", "log/a", "-w", "jsonl").splitlines()]
        self.assertEqual([(line["value"], line["version"]) for line in lines], [("three", 3), ("two", 2), ("one", 1)])
        self.assertEqual(len(self.kvctl("log", "log/a", "--limit", "2").splitlines()), 4)
        self.kvctl("log", "log/none", code=NO)
        self.kvctl("del", "log/a")
        self.kvctl("log", "log/a", code=NO)
        back = str(lines[0]["mod_revision"])
        self.assertEqual(len(self.kvctl("log", "log/a", "--rev", back, "-w", "jsonl").splitlines()), 3)


class DifferencesAndRestores(KvctlTestCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        wait_until(lambda: cls.server.metric("kvd_command_version") >= TIMES_VERSION, "the times of changes are stored")

    def test_diff_of_prefixes(self):
        for key, value in (("p/a", "1"), ("p/b", "1"), ("p/c", "1"), ("q/b", "1"), ("q/c", "2"), ("q/d", "1")):
            self.kvctl("put", key, value)
        self.assertEqual(self.kvctl("diff", "p/", "q/", code=NO).decode().splitlines(), ["- a", "~ c", "+ d"])
        self.assertEqual(self.kvctl("diff", "p/", "q/", "--values", code=NO).decode().splitlines(),
                         ["- a", "  - 1", "~ c", "  - 1", "  + 2", "+ d", "  + 1"])
        lines = [json.loads(line) for line in self.kvctl("diff", "p/", "q/", "-w", "jsonl", code=NO).splitlines()]
        self.assertEqual(lines[1], {"change": "changed", "key": "c", "before": "1", "after": "2"})
        self.assertEqual(self.kvctl("diff", "p/", "p/", code=OK), b"")
        self.kvctl("diff", "p/", code=USAGE)

    def test_diff_of_revisions_and_clusters(self):
        before = self.kvctl("put", "times/a", "1", "--print-rev").decode().strip()
        self.kvctl("put", "times/a", "2")
        self.kvctl("put", "times/b", "1")
        self.assertEqual(self.kvctl("diff", "times/", "--from-rev", before, code=NO).decode().split(), ["~", "a", "+", "b"])
        self.kvctl("diff", "times/", "--from-rev", before, "--to-rev", before, code=OK)
        self.kvctl("diff", "times/", "--to-endpoints", self.server.endpoint, code=OK)

    def test_past_states_by_time(self):
        self.kvctl("put", "past/a", "1")
        self.kvctl("put", "past/b", "1")
        then = moment()
        self.kvctl("put", "past/a", "2")
        self.kvctl("del", "past/b")
        self.assertEqual(self.kvctl("get", "past/a", "--at", then, "-w", "raw"), b"1")
        self.assertEqual(self.kvctl("get", "past/a", "--at", then, "-w", "raw", "--consistency", "s"), b"1")
        self.assertEqual(self.kvctl("ls", "past/", "--at", then).decode().split(), ["a", "b"])
        self.assertEqual(len(self.kvctl("export", "--prefix", "past/", "--at", then).splitlines()), 2)
        self.assertEqual(self.kvctl("log", "past/b", "--at", then, "-w", "raw", code=USAGE), b"")
        self.assertEqual(len(self.kvctl("log", "past/b", "--at", then).splitlines()), 2)
        self.assertEqual(self.kvctl("diff", "past/", "--at", then, code=NO), b"~ a\n- b\n")
        self.assertEqual(self.kvctl("diff", "past/", "--at", then, "--to-at", "now", code=NO), b"~ a\n- b\n")
        self.kvctl("get", "past/a", "--at", "100 days ago", code=LIMIT)
        self.assertIn("is not available: the oldest one is that of 20", self.stderr)
        for words in (("1s", "ago"), ("2026-01-10", "05:18:24"), ("0:00", "UTC")):
            self.kvctl("get", "past/a", "--at", *words, code=USAGE)
            self.assertIn(f'needs quotes: --at "{" ".join(words)}"', self.stderr)
        for spelling in (then, f"{then}.snap"):
            self.assertEqual(self.kvctl("get", "past/", "pasz", "--at", spelling, "--print-value-only").split(), [b"1", b"1"])

    def test_diff_of_a_snapshot(self):
        self.kvctl("put", "snap/a", "1")
        revision = self.kvctl("put", "snap/gone", "1", "--print-rev").decode().strip()
        then = moment()
        self.kvctl("del", "snap/gone")
        file = self.directory / "diff.kvsnap"
        self.kvctl("snapshot", "save", str(file))
        self.kvctl("diff", "snap/", "--snapshot", str(file), code=OK)
        for option in (("--at", then), ("--rev", revision)):
            self.assertEqual(self.kvctl("diff", "snap/", "--snapshot", str(file), *option, code=NO), b"- gone\n")
        self.kvctl("put", "snap/a", "2")
        self.assertEqual(self.kvctl("diff", "snap/", "--snapshot", str(file), code=NO), b"~ a\n")
        self.kvctl("diff", "snap/", "--snapshot", str(self.directory / "none"), code=NO_INPUT)
        file.write_bytes(file.read_bytes()[:-10])
        self.kvctl("diff", "snap/", "--snapshot", str(file), code=DATA)

    def test_restore_keys(self):
        lease = self.kvctl("lease", "grant", "600").decode().split()[1]
        lost = self.kvctl("lease", "grant", "600").decode().split()[1]
        lines = "".join(json.dumps({"key": f"back/{i:04}", "value": "x" * 3000}) + "\n" for i in range(500))
        self.kvctl("import", stdin=lines.encode())
        self.kvctl("put", "back/leased", "1", "--lease", lease)
        self.kvctl("put", "back/lost", "1", "--lease", lost)
        self.kvctl("put", "back/changed", "1")
        revision = self.kvctl("put", "back/same", "1", "--print-rev").decode().strip()
        before = self.kvctl("export", "--prefix", "back/")

        self.kvctl("lease", "revoke", lost)
        self.kvctl("del", "back/", "--prefix")
        self.kvctl("put", "back/same", "1")
        self.kvctl("put", "back/changed", "2")
        self.kvctl("put", "back/new", "1")
        self.kvctl("put", "backup", "1")
        current = self.kvctl("get", "back", "--prefix")
        plan = self.kvctl("restore-keys", "back/", "--rev", revision, "--dry-run", "--delete-new").decode().splitlines()
        self.assertEqual(plan[-4:], ["+ back/0499", "~ back/changed", "+ back/leased", "- back/new"])
        self.assertEqual(len(plan), 503)
        self.assertEqual(self.kvctl("get", "back", "--prefix"), current, "a dry run writes nothing")

        self.kvctl("restore-keys", "back/", "--rev", revision)
        self.assertIn(f"restored the keys as of revision {revision}: 501 created, 1 changed, 0 deleted", self.stderr)
        self.assertIn("stay without --delete-new: 1", self.stderr)
        self.assertIn("are left out without --ttl or --permanent: 1", self.stderr)
        self.kvctl("get", "back/lost", code=NO)
        self.kvctl("restore-keys", "back/", "--rev", revision, "--ttl", "10m")
        fresh = json.loads(self.kvctl("get", "back/lost", "-w", "jsonl"))["lease"]
        self.assertIn(b"granted with TTL(600s)", self.kvctl("lease", "timetolive", f"{fresh:x}"))
        self.kvctl("lease", "revoke", f"{fresh:x}")
        self.kvctl("restore-keys", "back/", "--rev", revision, "--ttl", "10m", "--permanent", code=USAGE)
        self.kvctl("restore-keys", "back/", "--rev", revision, "--permanent")
        leased = {line["key"]: line.get("lease", 0) for line in map(json.loads, self.kvctl(
            "get", "back/l", "--prefix", "-w", "jsonl").splitlines())}
        self.assertEqual(leased, {"back/leased": int(lease, 16), "back/lost": 0})
        self.kvctl("restore-keys", "back/", "--rev", revision, "--delete-new")
        self.assertIn(": 0 created, 0 changed, 1 deleted", self.stderr)
        permanent = re.sub(rb'("back/lost","value":"1"),.*}', rb"\1}", before)
        self.assertEqual(self.kvctl("export", "--prefix", "back/"), permanent)
        self.assertEqual(self.kvctl("get", "backup", "-w", "raw"), b"1")

    def test_restore_keys_takes_prefixes_keys_and_patterns(self):
        keys = ["r/ns/shop", "r/ns/shop2", "r/pods/shop/a", "r/pods/shop/b\0c", "r/pods/shop2/a", "r/x/y/shop/a"]
        self.kvctl("import", stdin="".join(json.dumps({"key": key, "value": "1"}) + "\n" for key in keys).encode())
        revision = self.kvctl("put", "r0", "1", "--print-rev").decode().strip()
        self.kvctl("del", "r/", "--prefix")
        for arguments, expected in ((("r/pods/shop/", "r/ns/", "r/pods/", "r/ns/"), keys[:5]),
                                    (("--exact", "r/pods/shop/a", "r/ns/shop", "r/ns/shop"), [keys[0], keys[2]]),
                                    (("--glob", "r/*/shop/*", "r/ns/shop"), [keys[0], keys[2], keys[3], keys[5]]),
                                    (("--glob", "r/ns/sho[o-q]?", "r/pods/*c"), [keys[1], keys[3]])):
            self.kvctl("put", "r/ns/shop3" if arguments[0].startswith("--exact") else "r/other", "new")
            self.kvctl("restore-keys", *arguments, "--rev", revision, "--delete-new")
            found = [json.loads(line) for line in self.kvctl("export", "--prefix", "r/").splitlines()]
            self.assertEqual([line["key"] for line in found if line["value"] == "1"], expected, arguments)
            self.assertEqual(len(found), len(expected) + 1, "a new key that is not selected stays")
            self.kvctl("del", "r/", "--prefix")
        self.kvctl("restore-keys", "--glob", "r/ns/*", "r/typo*", "--rev", revision, code=NO)
        self.assertIn('no key matched "r/typo*"', self.stderr)
        self.kvctl("restore-keys", "--exact", "r/ns/", "--rev", revision, code=NO)
        self.kvctl("restore-keys", "--exact", "--glob", "r/", "--rev", revision, code=USAGE)

    def test_restore_keys_by_time(self):
        self.kvctl("put", "undo/a", "1")
        then = moment()
        self.kvctl("del", "undo/a")
        self.kvctl("restore-keys", "undo/", "--at", then)
        self.assertRegex(self.stderr, r"restored the keys as of revision \d+ \(20\S+Z\): 1 created")
        self.assertEqual(self.kvctl("get", "undo/a", "-w", "raw"), b"1")
        self.kvctl("restore-keys", "undo/none", "--at", then, code=NO)
        self.kvctl("restore-keys", "undo/", code=USAGE)


class RestoresFromBackups(KvctlTestCase):
    def test_keys_come_back_after_a_compaction(self):
        wait_until(lambda: self.server.metric("kvd_command_version") >= TIMES_VERSION, "the times of changes are stored")
        backup, archive, scratch = (str(self.directory / name) for name in ("a backup", "log", "tmp"))
        Path(scratch).mkdir()
        self.kvctl("put", "app/a", "-", stdin=EVERY_BYTE)
        self.kvctl("put", "other", "old")
        self.kvctl("snapshot", "save", backup)
        lease = self.kvctl("lease", "grant", "600").decode().split()[1]
        self.kvctl("put", "app/leased", "1", "--lease", lease)
        revision = self.kvctl("put", "app/b", "later", "--print-rev").decode().strip()
        then = moment()
        self.kvctl("lease", "revoke", lease)
        self.kvctl("del", "app/", "--prefix")
        self.kvctl("compaction", self.kvctl("put", "other", "new", "--print-rev").decode().strip())
        self.kvctl("restore-keys", "app/", "--rev", revision, code=LIMIT)
        last = json.loads(self.shell(f"kvsnap info {self.server.data_dir} -w jsonl"))["index"]
        command = f"kvwal archive {self.server.data_dir} --to {archive} >&2 && kvwal stat {archive} -w jsonl"
        wait_until(lambda: json.loads(self.shell(command))["last"] >= last, "the archive has the last write")

        def restore(*arguments, code=OK) -> list:
            self.kvctl("restore-keys", "app/", "--snapshot", backup, *arguments, code=code, TMPDIR=scratch)
            self.assertEqual(list(Path(scratch).iterdir()), [])
            return self.kvctl("get", "app/", "--prefix", "--keys-only", "--allow-missing").decode().split()

        self.assertEqual(restore("--archive", archive, "--rev", "1000000", "--delete-new", code=LIMIT), [])
        self.assertEqual(restore(), ["app/a"])
        self.assertEqual(self.kvctl("get", "app/a", "-w", "raw"), EVERY_BYTE)
        self.assertEqual(restore("--archive", archive, "--at", then), ["app/a", "app/b"])
        self.assertEqual(restore("--archive", archive, "--rev", revision, "--permanent"), ["app/a", "app/b", "app/leased"])
        self.assertEqual(self.kvctl("get", "other", "-w", "raw"), b"new")
        self.shell(f"kvsnap backup {self.server.data_dir} --to {self.directory}/backups")
        self.kvctl("del", "app/b")
        self.kvctl("restore-keys", "app/", "--snapshot", str(self.directory / "backups"))
        self.assertEqual(self.kvctl("get", "app/b", "-w", "raw"), b"later")
        self.kvctl("restore-keys", "app/", "--snapshot", backup + "x", "--delete-new", code=NO_INPUT)
        self.kvctl("restore-keys", "app/", "--archive", archive, code=USAGE)


class Changing(KvctlTestCase):
    def test_incr(self):
        self.assertEqual(self.kvctl("incr", "n"), b"1\n")
        self.assertEqual(self.kvctl("incr", "n", "41"), b"42\n")
        self.assertEqual(self.kvctl("incr", "n", "--", "-2"), b"40\n")
        self.assertEqual(self.kvctl("get", "n", "-w", "raw"), b"40")
        self.kvctl("incr", "n", "x", code=USAGE)
        self.kvctl("incr", "n", "9223372036854775807", code=DATA)
        self.kvctl("put", "word", "word")
        self.kvctl("incr", "word", code=DATA)

    def test_incr_returns_no_number_twice(self):
        seen = []
        threads = [threading.Thread(target=lambda: seen.extend(self.shell(
            "for i in $(seq 10); do kvctl incr shared; done").split())) for _ in range(4)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        self.assertEqual(sorted(map(int, seen)), list(range(1, 41)))

    def test_edit(self):
        self.kvctl("put", "e", "before\n")
        self.kvctl("edit", "e", KVCTL_EDITOR="sed -i s/before/after/")
        self.assertEqual(self.kvctl("get", "e", "-w", "raw"), b"after\n")
        self.kvctl("edit", "e", KVCTL_EDITOR="true")
        self.assertIn("no changes were made", self.stderr)
        self.kvctl("edit", "e", KVCTL_EDITOR="false", code=NO)
        self.kvctl("edit", "fresh", KVCTL_EDITOR="echo new >")
        self.assertEqual(self.kvctl("get", "fresh", "-w", "raw"), b"new")

    def test_edit_changes_only_what_its_user_changes(self):
        ends_last_line = "sed -i '$a\\'"  # adds a missing newline at the end, as vi does
        for value in (b"v1", b"v1\n", b"", b"\n", EVERY_BYTE):
            self.kvctl("put", "same", "-" if value else "", stdin=value)
            self.kvctl("edit", "same", KVCTL_EDITOR=ends_last_line)
            self.assertEqual(self.stderr, "no changes were made\n")
            self.assertEqual(self.kvctl("get", "same", "-w", "raw"), value)
        self.kvctl("edit", "never", KVCTL_EDITOR="true")
        self.kvctl("get", "never", code=NO)

    def test_edit_loses_nothing(self):
        self.kvctl("put", "kept", "value")
        self.kvctl("edit", "kept", KVCTL_EDITOR="truncate -s 0", code=NO)
        self.assertIn("the file is empty", self.stderr)
        self.kvctl("edit", "kept", KVCTL_EDITOR="f() { echo typed > \"$1\"; return 1; }; f", code=NO,
                   TMPDIR=str(self.directory))
        self.assertEqual(Path(self.stderr.split()[-1]).read_text(encoding="utf-8"), "typed\n")
        self.assertEqual(self.kvctl("get", "kept", "-w", "raw"), b"value")
        self.kvctl("edit", "kept", KVCTL_EDITOR="no-such-editor", code=NO)
        self.assertIn("set EDITOR", self.stderr)

    def test_edit_never_overwrites(self):
        self.kvctl("put", "race", "1")
        self.kvctl("edit", "race", KVCTL_EDITOR="kvctl put race 2; echo mine >", code=CONFLICT)
        kept = self.stderr.rsplit(" ", 1)[1].strip()
        self.assertEqual(self.kvctl("get", "race", "-w", "raw"), b"2")
        with open(kept, encoding="utf-8") as file:
            self.assertEqual(file.read(), "mine\n")
        subprocess.run(["rm", "-r", kept.removesuffix("/value")], check=True)

    def test_wait_key(self):
        waiting = subprocess.Popen(
            [testenv.binary("kvctl"), "wait", "key", "w", "--value", "2", "--timeout", "60s"],
            stdout=subprocess.PIPE, env=self.environment())
        patient = subprocess.Popen([testenv.binary("kvctl"), "wait", "key", "late"], stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                                   env=self.environment())
        self.assertIn(b"waiting: ", patient.stderr.readline())  # it has no time limit, and says what it waits for
        self.kvctl("put", "late", "1")
        self.assertEqual(patient.communicate(timeout=60 * testenv.time_scale())[0], b"late\n1\n")
        self.kvctl("put", "w", "1")
        self.kvctl("wait", "key", "w", "-w", "raw")
        self.kvctl("put", "w", "2")
        self.assertEqual(waiting.communicate(timeout=60 * testenv.time_scale())[0], b"w\n2\n")
        self.kvctl("wait", "key", "w", "--absent", "--timeout", "500ms", code=TIMEOUT)
        self.kvctl("del", "w")
        self.assertEqual(self.kvctl("wait", "key", "w", "--absent"), b"")
        self.kvctl("wait", "key", "w", "--absent", "--value", "x", code=USAGE)


if __name__ == "__main__":
    unittest.main()
