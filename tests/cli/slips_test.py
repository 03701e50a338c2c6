#!/usr/bin/env python3
"""A slip in a command that changes or saves data is refused, and the printed command does what may have been meant."""

import base64
import json
import os
import pty
import re
import signal
import subprocess
import unittest

from cli_test import CONFLICT, DATA, LIMIT, NO, OK, USAGE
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


class Slips(SlipTestCase):
    def refusal(self, line, code=USAGE):
        """Returns the message of a line that must fail and change nothing."""
        before = self.stored()
        done = self.run_raw(["/bin/bash", "-c", f"cd {self.directory}; {line}"])
        self.assertEqual((done.returncode, self.stored()), (code, before), (line, done.stderr))
        return done.stderr.decode()

    def paste(self, said, choice=0, shell="bash"):
        """Runs a printed command. Returns the keys that it has changed, with None for those that it has deleted."""
        before, command = self.stored(), re.findall(r"(?m)^  kvctl .*--expect-cluster=.*$", said)[choice]
        done = subprocess.run([testenv.tool(shell, shell), "-c", command], stdin=subprocess.DEVNULL, env=self.environment(),
                              cwd=self.directory, capture_output=True, check=False)
        self.assertEqual(done.returncode, OK, (command, done.stderr))
        self.assertFalse((self.directory / "ran").exists())
        after = self.stored()
        return {key: after.get(key) for key in before | after if before.get(key) != after.get(key)}

    def test_register_takes_a_permanent_key_only_if_it_has_the_same_value(self):
        for options in ("", "--check=true"):
            said = self.refusal(f"kvctl register app/b x {options} -- kvctl put ran 1", CONFLICT)
        self.assertEqual(self.paste("  " + said[said.index("kvctl del"):]), {b"app/b": None})
        self.in_script("set -e; kvctl put app/b old --ttl=600; kvctl register app/b x --ttl=600 -- true;"
                       "kvctl register app/a 'was app/a' --ttl=600 -- true")

    def test_import_refuses_a_history_and_says_how_to_accept_a_part_or_empty_values(self):
        self.in_script("kvctl put app/a new; kvctl put empty ''")
        for form in ("json", "jsonl"):
            self.assertIn("older revision", self.refusal(f"kvctl log app/a --limit=2 -w {form} | kvctl import --format=kvctl", DATA))
        self.in_script("kvctl log app/a --limit=2 -w jsonl | tac | kvctl import --format=kvctl")
        self.assertEqual(self.stored()[b"app/a"], b"new")
        for key, words in (("app/a", "app/ --prefix --limit=1"), ("empty", "empty")):
            before, said = self.stored(), self.refusal(f"kvctl get {words} -w json | tee saved | kvctl import", DATA)
            advice = re.search("sed '.*'", said)[0]
            self.in_script(f"kvctl del {key}; {advice} {self.directory}/saved | kvctl import")
            self.assertEqual(self.stored(), before)

    def test_an_export_fails_if_its_prefix_selects_nothing(self):
        for words in ("none", "none/", "--prefix none", "'app/*'"):
            self.assertEqual("kvctl export >" in self.refusal(f"kvctl export {words}", NO), words == "none")
        self.refusal("kvctl export app/ --format=env --hex")

    def test_errors_name_an_empty_path_and_advise_no_salvage_of_a_pipe(self):
        self.assertIn("the path is an empty string", self.refusal("kvctl snapshot save ''", CANNOT_CREATE))
        said = self.refusal("kvctl snapshot save whole.snap; head -c 200 whole.snap | kvsnap dump -", DATA)
        self.assertIn("write it to a file, and run: kvsnap salvage FILE", said)

    def test_a_slip_is_refused_and_the_printed_command_works(self):
        (self.directory / "empty").touch()
        (self.directory / "file").write_text("content")
        (self.directory / "old").write_text("was app/a")
        for line, choice, changes in (
                ("kvctl del app/b db/!", 0, {b"app/b": None, b"db/\0\xff": None}),
                ("kvctl del -q -- -dash a", 0, {b"-dash": None}),
                ("kvctl del app/ prefix", 0, {b"app/a": None, b"app/b": None}),
                ("kvctl del --key-hex 64622f00 64622f01", 0, {b"db/\0\xff": None}),
                ("false | kvctl put app/a", 0, {b"app/a": b""}),
                ("false | kvctl put -q -- app/a -", 0, {b"app/a": b""}),
                ("kvctl put app/a --value-file empty", 0, {b"app/a": b""}),
                ("false | kvctl cas app/a --old-file old -", 0, {b"app/a": b""}),
                ("kvctl put app/a @file", 0, {b"app/a": b"content"}),
                ("kvctl put -- app/a '@@ $(touch ran)'", 1, {b"app/a": b"@@ $(touch ran)"}),
                ("kvctl cas app/a @old @file", 0, {b"app/a": b"content"}),
                ("kvctl put app/a two words --if-present", 0, {b"app/a": b"two words"}),
                ("kvctl put app/a ignore-value", 0, {}),
                ("kvctl del \u2014dry-run app/a", 0, {}),
                ("kvctl incr 'count '", 0, {b"count ": b"1"}),
                ("kvctl put $'app/a\\r' v", 0, {b"app/a\r": b"v"}),
                ("kvctl lock 'l ' kvctl put held 1", 0, {b"held": b"1"}),
                ("kvctl register 'r ' v -- kvctl put held 1", 0, {b"held": b"1"})):
            with self.subTest(line):
                self.setUp()
                self.assertEqual(self.paste(self.refusal(line), choice), changes)

    def test_a_transaction_has_the_same_rules(self):
        (self.directory / "file").write_text("content")
        for request, choice, value in (("put k @file", 0, b"content"), ('put k "@a b"', 1, b"@a b"), ("put k -", 0, b"-"),
                                       ("put k two words", 0, b"two words"), ("del k l", 0, None)):
            said = self.refusal(rf"printf '\n%s\n\n\n' '{request}' | kvctl txn", DATA)
            meant = said.split(", write: ")[1].strip().split("; or: ")[choice]
            self.in_script(rf"cd {self.directory}; printf '\n%s\n\n\n' '{meant}' | kvctl txn")
            self.assertEqual(self.stored().get(b"k"), value, meant)
        for text in (r'\nput "app/a " v', r"\nput app/a ignore-value", r"\nput app/a --value-file /dev/null",
                     r'version("app/a ") = "0"\n\nput app/a v'):
            self.refusal(rf"printf '{text}\n\n\n' | kvctl txn", DATA)

    def test_other_slips_name_their_cause(self):
        for line, cause in (("kvctl del web/a app/a", "its own del"), ("kvctl del --range web/a app/a", "range is empty"),
                            ("kvctl del --range $UNSET app/a", "two arguments"), ("kvctl put app/a \u2013ttl=5", "--ttl"),
                            ("kvctl restore-keys app/ dry-run --rev 2", "--dry-run"), ("kvctl restore-keys --glob '*' --rev 2", "--all"),
                            ('kvctl --cacert "$UNSET" get app/a', "http://"), ('kvctl --context "$UNSET" del app/a', "which cluster"),
                            ('kvctl --key "$UNSET" get app/a', "http://")):
            self.assertIn(cause, self.refusal(line), line)
        for words in ("'bob :secret'", "' bob' --new-user-password secret"):
            self.assertNotIn("secret", self.refusal(f"kvctl user add {words}"))

    def test_an_option_without_its_value_does_not_take_the_next_option(self):
        for line in ("kvctl del app/ --prefix --user root --password $UNSET --dry-run", "kvctl put k --if-value $UNSET -- v",
                     "kvctl user add carl --new-user-password $UNSET --interactive=false", "kvctl get k --default $UNSET -q",
                     "kvctl consume app/ --failed $UNSET --stdin -- false", "kvctl register svc/a --value $UNSET --ttl=10 -- true",
                     "kvctl get k --user $UNSET --password=secret", "kvsnap dump file --at $UNSET --write-out=json",
                     "kvwal dump data --user $UNSET --follow"):
            said = self.refusal(line)
            self.assertRegex(said, "the value of --[a-z-]+ is missing; .*=VALUE", line)
            self.assertNotIn("secret", said)
        self.assertEqual(self.kvctl("get", "none", "--default=--prefix", "--print-value-only"), b"--prefix\n")
        for option in ("--identity", "--history"):
            self.assertIn("--snapshot", self.refusal(f"kvctl restore-keys app/ --rev 2 {option} 1"))

    def test_a_write_that_meets_the_option_for_help_fails(self):
        for words in ("put k -h", "put --help v", "cas app/a -h new"):
            self.assertIn("write --", self.refusal(f"kvctl {words}"))
        for line in ("kvctl put --help", "kvctl get k -h", "kvctl bench put -h", "(exec -a etcdctl kvctl put k -h)"):
            self.assertIn("Usage", self.in_script(line)[0])

    def test_a_password_in_the_wrong_place_is_not_repeated(self):
        for line in ("kvctl get k --endpoints http://root:secret@$KVCTL_ENDPOINTS", "kvctl user passwd bob:secret",
                     "kvctl get k --endpoints root:secret,secret/@$KVCTL_ENDPOINTS",
                     "kvsnap ls http://root:secret@$KVCTL_ENDPOINTS"):
            self.assertNotRegex(self.refusal(line), "secret|IPv6", line)
        self.in_script("kvctl user add a:b --new-user-password old && echo new | kvctl user passwd --interactive=false -- a:b")

    def test_a_read_does_not_take_a_mistyped_option_for_the_end_of_a_range(self):
        for words in ("get app/a prefix", "get app/ \u2013prefix", "watch app/ prefix"):
            self.assertIn("--prefix", self.refusal(f"kvctl {words}"))
        self.refusal(r"printf '\nget app/ prefix\n\n\n' | kvctl txn", DATA)
        self.assertIn(b"app/b", self.kvctl("get", "--", "app/a", "prefix"))

    def test_a_dry_run_refuses_the_same_but_needs_no_confirmation(self):
        for words in ("del app/ '' --range", "del app/ db/", "del 'app/a '", "del app/a --context ''"):
            self.refusal(f"kvctl {words} --dry-run")
        for words in ("del / --from-key", "del / z --range", "del '' --prefix"):
            self.assertIn("--all", self.refusal(f"kvctl {words}"))
            self.assertIn("web/a", self.in_script(f"kvctl {words} --dry-run | grep -a web/")[0])

    def test_a_wildcard_is_not_taken_for_a_key(self):
        self.assertIn("--glob", self.refusal(f"kvctl restore-keys 'app/*' --rev {self.put('k')}", NO))
        self.kvctl("role", "add", "stars")
        said = self.refusal("kvctl role grant-permission stars write 'app/*'")
        for choice, permission in enumerate((b"(prefix app/)", b"app/*")):
            self.assertNotIn(permission, self.kvctl("role", "get", "stars"))
            self.paste(said, choice)
            self.assertIn(permission, self.kvctl("role", "get", "stars"))

    def test_a_permission_for_all_keys_needs_all(self):
        self.kvctl("role", "add", "web")
        said = self.refusal('kvctl role grant-permission web read "$UNSET" --prefix')
        self.assertNotIn(b"open ended", self.kvctl("role", "get", "web"))
        self.paste(said)
        self.assertIn(b"open ended", self.kvctl("role", "get", "web"))

    def test_what_was_meant_is_silent_in_a_script(self):
        for line in ("kvctl put app/a ''", "kvctl put -- 'app/a ' prev-kv", "kvctl put mode lease", "kvctl del prefix",
                     "kvctl put quote '\u2014 anonymous'", "kvctl cas mode lease literal", "echo @text | kvctl put k",
                     "kvctl del --range app/ db/", "kvctl del web/ --prefix", r"printf '\ndel db/ e --range\n\n\n' | kvctl txn",
                     'kvctl --cacert "" --endpoints http://$KVCTL_ENDPOINTS put k v',
                     r"""printf 'mod("a ") = "0"\n\nput -- "app/a " prev-kv\nput mode lease\ndel prefix\nget "a "\n\n\n' | kvctl txn"""):
            self.assertEqual(self.in_script(line)[1], "", line)

    def test_etcdctl_does_not_go_on_without_a_certificate_whose_variable_is_unset(self):
        for option in ("--cacert", "--cert", "--key"):
            self.assertIn(f"{option} is empty", self.refusal(f'(exec -a etcdctl kvctl {option} "$UNSET" put k v)', 128))

    def test_etcdctl_keeps_its_forms_but_drops_no_words_from_a_write(self):
        self.kvctl("role", "add", "etcd")
        for words in ("put app/a two words", "del app/ \u2013prefix", "role grant-permission etcd read a b c", "defrag elsewhere",
                      "role revoke-permission etcd a b c"):
            self.refusal(f"(exec -a etcdctl kvctl {words})", 128)
        for words in ("put 'k ' prev-kv", "role grant-permission etcd read '' --prefix"):
            self.assertEqual(self.in_script(f"(exec -a etcdctl kvctl {words})")[1], "")
        printed, said = self.in_script("(exec -a etcdctl kvctl del app/ b)")
        self.assertEqual((printed, set(self.paste(said))), ("2\n", {b"app/a", b"app/b"}))

    def test_the_undo_brings_back_only_the_deleted_keys_that_are_still_absent(self):
        for words in ("app/ --prefix", "app/ --from-key -w json", "--range app/a web/b", "'' --prefix --all", "--glob 'a*/?'",
                      "--range -- $'a\\t' z"):
            with self.subTest(words):
                self.setUp()
                before = self.stored()
                said = self.screen(f"kvctl del {words}")
                deleted = {key: before[key] for key in before.keys() - self.stored().keys() - {b"app/a"}}
                self.put("app/a", "app/new", "web/b" if b"web/b" not in deleted else "app/a", value=b"later")
                self.assertEqual(self.paste(said, shell="dash"), deleted)

    def test_only_a_del_of_several_keys_prints_an_undo(self):
        self.assertEqual(self.screen("kvctl del app/a; kvctl del -q web/ --prefix"), "1\n2\n")
        said = self.screen("kvctl lease grant 1h --id 5; kvctl put l/a v --lease 5; kvctl put l/b v --lease 5; kvctl lease revoke 5;"
                           r"printf '\ndel db/ --prefix\n\n\n' | kvctl txn")
        self.assertNotIn("undo", said)

    def test_one_ctrl_d_cancels_a_transaction(self):
        terminal = Terminal([testenv.binary("kvctl"), "txn"], env=self.environment())
        terminal.wait_for(b"Ctrl-D")
        terminal.type(b"\nput app/a typed\n\x04")
        terminal.wait_for(b"ends too early")
        self.assertEqual((terminal.process.wait(), self.stored()[b"app/a"]), (DATA, b"was app/a"))

    def test_restore_keys_takes_a_key_a_directory_or_with_the_option_a_prefix(self):
        past = self.put("db", "db/a", "db-prod")
        self.kvctl("snapshot", "save", str(self.directory / "past.snap"))
        for source in (f"--rev={past}", f"--snapshot={self.directory}/past.snap"):
            for words, restored in ((("db",), {b"db"}), (("db/",), {b"db/a"}), (("db", "db/", "db/a"), {b"db", b"db/a"}),
                                    (("db", "--prefix"), {b"db", b"db/a", b"db-prod"})):
                self.put("db", "db/a", "db-prod", value=b"new")
                self.kvctl("restore-keys", source, *words)
                self.assertEqual({key for key, value in self.stored().items() if value == b"old"}, restored, (source, words))
            self.put("db", value=b"new")
            self.assertIn("write app/", self.refusal(f"kvctl restore-keys db app {source}", NO))
        self.kvctl("compaction", str(self.put("db")))
        for source in (f"--rev={past}", "--at=1h"):
            self.assertIn("--snapshot", self.refusal(f"kvctl restore-keys db {source}", LIMIT))

    def test_a_range_is_restored_from_a_snapshot_too(self):
        self.kvctl("snapshot", "save", str(self.directory / "range.snap"))
        self.kvctl("del", "", "--prefix", "--all")
        self.kvctl("restore-keys", "--range", "app/b", "web/b", "--snapshot", str(self.directory / "range.snap"))
        self.assertEqual(set(self.stored()), set(KEYS[2:-1]))
        for words in (("--range", "a"), ("--range", "a", ""), ("--from-key", "a", "b"), ("--range", "--exact", "a", "b")):
            self.kvctl("restore-keys", "--rev=2", *words, code=USAGE)

    def test_ctrl_c_after_the_warning_of_etcdctl_keeps_the_keys(self):
        terminal = Terminal(["/bin/bash", "-c", "exec -a etcdctl kvctl del app/a web/a"], env=self.environment())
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
