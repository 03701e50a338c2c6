#!/usr/bin/env python3
"""A slip in a command that changes or saves data causes a warning, and the printed command undoes the change."""

import base64
import json
import os
import pty
import re
import signal
import subprocess
import unittest

from cli_test import DATA, OK, USAGE
from screen_test import AtTerminal

import testenv
from api import Api
from terminal import Terminal

CANNOT_CREATE = 73
HOSTILE = b"db/$(touch ran) '\" !x"
KEYS = (b"-dash", b"app/a", b"app/b", HOSTILE, b"db/\0\xff", b"web/a", b"web/b")


class SlipTestCase(AtTerminal):
    def setUp(self):
        self.kvctl("del", "", "--prefix", "--all")
        with Api(self.server.endpoint) as api:
            for key in KEYS:
                api.put(key, b"was " + key)

    def stored(self):
        found = json.loads(self.kvctl("get", "", "--prefix", "--allow-missing", "-w", "json")).get("kvs", [])
        return {base64.b64decode(one["key"]): base64.b64decode(one.get("value", "")) for one in found}

    def in_script(self, line):
        """Returns standard output and standard error of a line that succeeds without a terminal."""
        done = self.run_raw(["/bin/bash", "-c", line])
        self.assertEqual(done.returncode, OK, (line, done.stderr))
        return done.stdout.decode(), done.stderr.decode()


class Undo(SlipTestCase):
    def assert_undone(self, said, before):
        """Pastes the commands in `said`. They must not touch a key that another client has changed in the meantime."""
        commands = re.findall(r"(?m)^  kvctl .*--expect-cluster=.*$", said)
        self.assertTrue(commands, said)
        self.assertNotEqual(self.stored(), before, said)
        bystander = next((key for key, value in self.stored().items() if before.get(key) == value and key.isalpha()), None)
        if bystander:
            self.kvctl("put", bystander.decode(), before[bystander].decode() + "!")
            before = before | {bystander: before[bystander] + b"!"}
        done = subprocess.run([testenv.tool("dash", "dash"), "-e"], input="\n".join(commands).encode(), env=self.environment(),
                              cwd=self.directory, capture_output=True, check=False)
        self.assertEqual((done.returncode, self.stored()), (OK, before), (commands, done.stderr))
        self.assertFalse((self.directory / "ran").exists())

    def test_a_slip_in_a_script_keeps_its_output_and_is_undone_by_the_printed_command(self):
        self.put("a", "webz")
        (self.directory / "empty").touch()
        for line, output, warning in (
                ("kvctl del app/b web/b", "4\n", 'all keys from "app/b" up to, but not including, "web/b"'),
                ("kvctl del -q -- -dash a", "1\n", "add --range"),
                ("kvctl del app/ prefix", "4\n", "write --prefix"),
                ("kvctl del --key-hex 64622f00 64622f01", "1\n", "add --range"),
                ('kvctl del app/a "$UNSET"', "1\n", "RANGE_END is empty"),
                ("(exec -a etcdctl kvctl del app/ b)", "2\n", "add --range"),
                ("(exec -a etcdctl kvctl put app/a two words)", "OK\n", 'ignores the argument "words"'),
                ("false | kvctl put app/a", "OK\n", "standard input is empty"),
                ("false | kvctl put -q app/a -", "OK\n", "standard input is empty"),
                ("kvctl put $UNSET value </dev/null", "OK\n", "standard input is empty"),
                (f"kvctl put app/a @{self.directory}/empty", "OK\n", "empty is empty"),
                ("false | kvctl cas app/a 'was app/a' -", "OK\n", "standard input is empty"),
                ("kvctl put app/a ignore-value", "OK\n", "write --ignore-value"),
                ("echo v | kvctl put app/a \u2013if-present", "OK\n", "write --if-present"),
                ("kvctl incr 'count '", "1\n", "white space"),
                ("VISUAL='echo edited >' kvctl edit 'app/a '", "OK\n", "white space"),
                (r"""printf 'version("app/a ") = "0"\n\nput app/a v\n\n\n' | kvctl txn""", "SUCCESS\n\nOK\n", "white space"),
                ("kvctl put 'app/a ' v", "OK\n", "white space"),
                ("kvctl put $'app/a\\r' v", "OK\n", "white space"),
                (r"printf '\ndel app/b web/b\nput zone 1\n\n\n' | kvctl txn", "SUCCESS\n\n4\n\nOK\n", "add --range"),
                (r"""printf '\nput "app/a " v\n\n\n' | kvctl txn""", "SUCCESS\n\nOK\n", "white space"),
                (r"printf '\nput app/a ignore-value\n\n\n' | kvctl txn", "SUCCESS\n\nOK\n", "write --ignore-value"),
                (r"printf '\ndel app/ prefix\n\n\n' | kvctl txn", "SUCCESS\n\n4\n", "write --prefix"),
                (r"printf '\ndel app/ --prefix\n' | kvctl txn", "SUCCESS\n\n2\n", "ends too early")):
            with self.subTest(line):
                before = self.stored()
                printed, said = self.in_script(line)
                self.assertEqual(printed, output)
                self.assertRegex(said, f"(?m)^warning: .*{re.escape(warning)}")
                self.assert_undone(said, before)

    def test_what_was_meant_is_silent_in_a_script(self):
        for line in ("kvctl put app/a ''", "kvctl put -- 'app/a ' prev-kv", "kvctl put mode lease", "kvctl del prefix",
                     "kvctl del --range app/ db/", "kvctl del web/ --prefix", r"printf '\ndel db/ e --range\n\n\n' | kvctl txn",
                     r"""printf '\nput -- "app/a " prev-kv\nput mode lease\ndel prefix\nget "a "\n\n\n' | kvctl txn"""):
            self.assertEqual(self.in_script(line)[1], "", line)

    def test_a_slip_that_changes_nothing_has_only_the_warning(self):
        for line, warning in (("kvctl del web/a app/a", "nothing is deleted"), ("false | kvctl txn", "ends too early"),
                              ('kvctl --cacert "$UNSET" del nothing', "--cacert is empty"),
                              ("kvctl role add 'r '", "white space"), ("kvctl lock 'l ' -- true", "white space"),
                              ("kvctl user add 'bob :secret '", '"bob " begins'),
                              ("kvctl role add q >/dev/null; kvctl role grant-permission q read 'app/ ' --prefix", "white space"),
                              ("kvctl export file.json 2> >(grep -v ^exported >&2); wait $!", "redirect the output"),
                              ("kvctl role add r >/dev/null; kvctl role grant-permission r read app/ prefix", "write --prefix")):
            self.assertRegex(self.in_script(line)[1], rf"\Awarning: .*{warning}.*\n\Z")
        self.assertEqual(set(self.stored()), set(KEYS))

    def test_a_deletion_of_several_keys_at_a_terminal_can_be_undone(self):
        for line in ("kvctl del app/ --prefix", "kvctl del db/ --prefix -w json", "kvctl del db/ --from-key",
                     "kvctl del --range app/b web/b", "kvctl del '' --prefix --all",
                     r"printf '\ndel app/a\ndel web/a\n\n\n' | kvctl txn"):
            with self.subTest(line):
                before = self.stored()
                said = self.screen(line)
                self.assertNotIn("warning", said)
                self.assert_undone(said, before)
        self.assertEqual(self.screen("kvctl del app/a; kvctl del -q web/ --prefix"), "1\n2\n")

    def test_the_keys_of_a_revoked_lease_come_back_with_that_lease(self):
        for count in (2, 101):
            lease = self.kvctl("lease", "grant", "1h", "--print-id").decode().strip()
            puts = "".join(f"put leased/{count}/{number} v --lease {lease}\n" for number in range(count))
            self.kvctl("txn", stdin=f"\n{puts}\n\n".encode())
            before = self.stored()
            self.assert_undone(self.screen(f"kvctl lease revoke {lease}"), before)
            self.assertIn(b'"ttl":3600', self.kvctl("export", f"leased/{count}/1"))
            self.assertEqual(self.lease_of(f"leased/{count}/1"), int(lease, 16))

    def test_a_slip_that_changes_only_a_lease_is_undone(self):
        lease = self.kvctl("lease", "grant", "1h", "--print-id").decode().strip()
        for held, line in ((lease, "false | kvctl put lock"), ("0", "false | kvctl put lock --ttl 1h"),
                           (lease, r"""printf '\nput lock ""\n' | kvctl txn""")):
            self.kvctl("put", "lock", "", "--lease", held)
            said = self.in_script(line)[1]
            self.assertNotEqual(self.lease_of("lock"), int(held, 16))
            self.in_script(" && ".join(re.findall(r"(?m)^  kvctl .*--expect-cluster=.*$", said)))
            self.assertEqual((self.lease_of("lock"), self.stored()[b"lock"]), (int(held, 16), b""), said)

    def lease_of(self, key):
        return json.loads(self.kvctl("get", key, "-w", "json"))["kvs"][0].get("lease", 0)

    def test_one_ctrl_d_ends_a_transaction(self):
        terminal = Terminal([testenv.binary("kvctl"), "txn"], env=self.environment())
        terminal.wait_for(b"Ctrl-D")
        terminal.type(b"\nput app/a typed\n\x04")
        terminal.wait_for(b"SUCCESS")
        self.assertEqual((terminal.process.wait(), self.stored()[b"app/a"]), (OK, b"typed"))

    def test_a_restore_that_was_not_meant_is_undone(self):
        self.put("a")
        past = self.put("web/b")
        self.kvctl("del", "app/a")
        self.put("app/b", "app/new", "app/newer", value=b"new")
        before = self.stored()
        self.assert_undone(self.in_script(f"kvctl restore-keys app/ dry-run --rev {past}")[1], before)
        before = self.stored()
        self.assert_undone(self.screen(f"kvctl restore-keys --glob 'app/*' --delete-new --rev {past}"), before)

    def test_a_range_is_restored_from_a_snapshot_too(self):
        self.kvctl("snapshot", "save", str(self.directory / "range.snap"))
        self.kvctl("del", "", "--prefix", "--all")
        self.kvctl("restore-keys", "--range", "app/b", "web/b", "--snapshot", str(self.directory / "range.snap"))
        self.assertEqual(set(self.stored()), set(KEYS[2:-1]))
        for words in (("--range", "a"), ("--range", "a", ""), ("--from-key", "a", "b"), ("--range", "--exact", "a", "b")):
            self.kvctl("restore-keys", "--rev=2", *words, code=USAGE)

    def test_ctrl_c_after_the_warning_keeps_the_keys(self):
        terminal = Terminal([testenv.binary("kvctl"), "del", "app/a", "web/a"], env=self.environment())
        terminal.wait_for(b"Ctrl-C")
        terminal.type(b"\x03")
        self.assertEqual((terminal.process.wait(), set(self.stored())), (-signal.SIGINT, set(KEYS)))


class Snapshots(SlipTestCase):
    def test_a_terminal_that_would_damage_a_snapshot_is_refused(self):
        self.kvctl("snapshot", "save", str(self.directory / "saved"))
        for line in ("kvctl snapshot save -", "kvctl snapshot save -q /dev/stdout", "kvctl snapshot save /dev/tty >/dev/null",
                     "stty raw; kvctl snapshot save -", "kvsnap convert saved -", "kvsnap convert --format etcd saved /dev/stdout"):
            self.assertRegex(self.output(line, (CANNOT_CREATE,)), r"\A[^\n]*is a terminal.*without -t\r?\n\Z")
        for line in ("kvctl snapshot status -", "kvsnap verify -", "kvsnap restore - --data-dir restored"):
            self.assertIn("is a terminal", self.output(line, (DATA,)))

    def test_a_terminal_that_passes_the_bytes_on_is_used(self):
        script = testenv.tool("script", "bsdutils")
        for line in ("stty raw -echo; kvctl snapshot save -q -", "stty -onlcr -echo; kvctl snapshot save - 2>/dev/null"):
            self.shell(f"{script} -qec '{line}' /dev/null </dev/null | kvsnap verify -")

    def test_a_snapshot_is_read_from_a_raw_terminal(self):
        snapshot = self.kvctl("snapshot", "save", "-q", "-")
        for program, *words in (("kvsnap", "verify"), ("kvctl", "snapshot", "status")):
            ours, theirs = pty.openpty()
            self.addCleanup(os.close, ours)
            self.addCleanup(os.close, theirs)
            subprocess.run(["stty", "raw", "-echo", "min", "0", "time", "20"], stdin=theirs, check=True)  # a pause ends the input
            with subprocess.Popen([testenv.binary(program), *words, "-"], stdin=theirs, stdout=subprocess.DEVNULL,
                                  env=self.environment()) as reader:
                os.write(ours, snapshot)
            self.assertEqual(reader.returncode, OK, program)


class Import(SlipTestCase):
    WANTED = {b"app/port": b"5432", b"app/debug": b"true", b"db/user": b"root"}

    def edited(self, *decoded):
        """Returns the output of get, in which these members were decoded."""
        self.kvctl("del", "", "--prefix", "--all")
        for key, value in self.WANTED.items():
            self.kvctl("put", key.decode(), value.decode())
        document = json.loads(self.kvctl("get", "", "--prefix", "-w", "json"))
        for one in document["kvs"]:
            one |= {name: base64.b64decode(one[name]).decode() for name in decoded}
        self.kvctl("del", "", "--prefix", "--all")
        return document

    def test_decoded_lines_are_plain_text_in_any_order(self):
        objects = self.edited("key", "value")["kvs"]
        for text in ("\n".join(map(json.dumps, objects)), "\n".join(map(json.dumps, objects[1:] + objects[:1])), json.dumps(objects)):
            self.kvctl("del", "", "--prefix", "--all")
            self.kvctl("import", "-q", "--format=kvctl", stdin=text.encode())
            self.assertEqual((self.stderr, self.stored()), ("", self.WANTED))

    def test_a_file_that_is_ambiguous_or_contradicts_itself_is_refused_before_anything_is_written(self):
        document = self.edited("key", "value")
        good = '{"key": "first", "value": "1"}\n'
        for text, cause in ((good + json.dumps(document["kvs"][1]), "line 2: has revisions.*--format kvctl"),
                            (json.dumps(document), "element 1: the key is not base64"), (good + good[:-3], "line 2: not JSON"),
                            ("", "the input is empty"), ("\r\n", "the input is empty")):
            self.kvctl("import", stdin=text.encode(), code=DATA)
            self.assertRegex(self.stderr, cause)
            self.assertEqual(self.stored(), {})


if __name__ == "__main__":
    unittest.main()
