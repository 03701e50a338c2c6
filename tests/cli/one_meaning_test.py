#!/usr/bin/env python3
"""A command means the same at a terminal and in a pipe, and an option the same in kvctl and kvsnap."""

import json
import re
import unittest

from cli_test import CONFLICT, NO, NO_PERMISSION, OK, USAGE
from conventions_test import REPORTS, commands, help_of
from screen_test import AtTerminal

from ports import free_port

KEYS = ("cfg/a", "cfg/db/url", "cfg-old/b", "cfg2", "other/c")
# The commands of kvsnap that read keys, and those of kvctl that do the same with a cluster.
COUNTERPARTS = {"ls": "ls", "du": "du", "get": "get", "dump": "export", "diff": "diff", "convert": "snapshot save",
                "restore": "restore-keys", "hash": "endpoint hashkv"}


def forms(command):
    """Returns for each option its letter, and whether it takes a value."""
    return {name: (letter, bool(value)) for letter, name, value in re.findall(r"(?m)^  (?:-(\w), )?--(\S+)( \S)?", help_of(command))}


class WithKeys(AtTerminal):
    def setUp(self):
        if not (self.directory / "snap").exists():
            self.kvctl("snapshot", "save", str(self.directory / "empty"))
            self.put("cfg/a", "cfg/gone")
            self.kvctl("del", "cfg/", "--prefix")
            self.put(*KEYS)
            self.kvctl("snapshot", "save", str(self.directory / "snap"))

    def piped(self, line, codes=(OK,)):
        done = self.run_raw(["/bin/bash", "-c", f"cd '{self.directory}'; {line}"])
        self.stderr = done.stderr.decode()
        self.assertIn(done.returncode, codes, (line, self.stderr))
        return done.stdout.decode()


class TerminalAndPipe(WithKeys):
    def both(self, line):
        """Returns standard output and the exit code, first at a terminal and then without any."""
        line = f"{line} 2>/dev/null && echo exit 0 || echo exit $?"
        return self.screen(line), self.piped(line)

    def test_every_report_has_the_same_fields_and_exit_code(self):
        self.piped("kvctl lease grant 1h --id 7; kvctl user add alice --no-password; kvctl role add staff")
        places = {"snap": "snap", "empty": "empty", "data": self.server.data_dir, "lease": 7}
        lines = [f"{tool} {line}" for tool, text in REPORTS.items() for line in text.split(";")]
        for line in lines:
            if "{backups}" not in line and line.split()[1:] not in (["doctor"], ["status"]):  # vary with the load
                with self.subTest(line):
                    outputs = self.both(line.format(**places) + " -w json")
                    self.assertEqual(*({*re.findall(r'"[a-zA-Z_]+":|exit \d+', text)} for text in outputs))

    def test_the_same_keys_and_versions_are_listed(self):
        for command in ("kvctl ls", "kvctl ls -l", "kvctl tree", "kvctl du", "kvctl du -w table", "kvctl log", "kvctl log --prefix",
                        "kvsnap ls snap -l", "kvsnap du snap", "kvsnap dump snap"):
            for argument in ("cfg", "cfg/", "cfg/a", "missing"):
                with self.subTest(command=command, argument=argument):
                    names = r"\b(?:cfg\S*|a|db/|url|deleted|revision \d+|\d{4}-\d\d-\S+|exit \d+)(?=[\s,])"
                    self.assertEqual(*(re.findall(names, text) for text in self.both(f"{command} {argument}")))
        self.assertEqual(self.piped("kvctl ls cfg"), "cfg-old/\ncfg/\ncfg2\n")
        self.assertEqual(self.piped("kvctl ls cfg/d"), "db/\n")
        self.assertIn("deleted", self.piped("kvctl log cfg/a"))

    def test_status_and_top_show_the_same_and_fail_alike(self):
        for text in self.both("kvctl status"):
            self.assertRegex(text, rf"(?s)\AHealth .*\nLeader   n1 .*\nn1 +leader .* {self.server.endpoint}\n")
        for text in self.both("kvctl endpoint status"):
            self.assertNotIn("Health", text)
        for text in self.both("kvctl top --count 1 --interval 100ms"):
            self.assertRegex(text, r"(?s)\nMEMBER .*\nCLIENT .*exit 0\n")
        for text in self.both("kvctl top --count 2 --interval 100ms --prefixes -w json"):
            first, second = map(json.loads, text.splitlines()[:-1])
            self.assertEqual((first["leader"], second["members"][0]["role"], second["prefixes"]), ("n1", "leader", []))
            self.assertIn("clients", second)
        for command in ("status", "endpoint status", "top --count 1"):
            self.assertEqual(self.both(f"kvctl {command} --endpoints 127.0.0.1:{free_port()} --dial-timeout 100ms"), ("exit 69\n",) * 2)


class KvctlAndKvsnap(WithKeys):
    def test_an_option_has_one_form(self):
        of_kvctl = [forms(command) for command in ("kvctl", *commands()) if command.startswith("kvctl")]
        for command in ("kvsnap", *commands()):
            for name, form in forms(command).items() if command.startswith("kvsnap") else ():
                # etcdctl's make-mirror and check perf have --prefix with a value.
                others = {one[name][1] for one in of_kvctl if name in one and name != "prefix"}
                self.assertLessEqual(others, {form[1]}, (command, name))
        for ours, theirs in COUNTERPARTS.items():
            of_snapshot, of_cluster = forms(f"kvsnap {ours}"), forms(f"kvctl {theirs}")
            for name in of_snapshot.keys() & of_cluster.keys():
                self.assertEqual(of_snapshot[name], of_cluster[name], (ours, name))
        self.assertLessEqual(forms("kvctl du").keys(), forms("kvsnap du").keys())

    def test_the_same_options_give_the_same_output(self):
        for line in ("du {} cfg", "du {} cfg/ --all-revisions", "du {} --largest 2", "du {} --depth 1 --delim=- --rev 3",
                     "get {} cfg/ --prefix", "get {} cfg/a --print-value-only --rev 2", "ls {} -l cfg2", "ls {} missing -w json",
                     "du {} missing -w json", "get {} missing --prefix"):
            with self.subTest(line):
                self.assertEqual(self.piped(f"kvsnap {line.format('snap')}; echo $?"), self.piped(f"kvctl {line.format('')}; echo $?"))

    def test_prefix_stands_before_or_after_its_argument(self):
        for command in ("kvctl get", "kvctl export", "kvctl ls", "kvctl tree", "kvctl du", "kvctl log", "kvctl diff --rev 1",
                        "kvsnap get snap", "kvsnap dump snap", "kvsnap ls snap", "kvsnap du snap", "kvsnap diff empty snap"):
            with self.subTest(command):
                before, after = (self.piped(f"{command} {words}", (OK, NO)) for words in ("--prefix cfg/db/", "cfg/db/ --prefix"))
                self.assertEqual(before, after)
                self.assertRegex(after, "url|cfg/db/")
                self.assertNotIn("other", after)
        self.assertEqual(self.piped("kvsnap ls --prefix other/ snap"), "other/c\n")

    def test_nothing_found_is_an_empty_list_and_exit_code_1(self):
        for line in ("kvctl ls", "kvctl log", "kvctl log --prefix", "kvsnap ls snap", "kvsnap dump snap"):
            self.assertEqual(self.piped(f"{line} missing -w json", (NO,)), "[]\n", line)

    def test_printed_sizes_durations_and_times_are_accepted(self):
        self.piped("kvctl put sized $(printf %02000d 1) --ttl 90m; kvctl snapshot save later")
        size, unit, ttl, revision, _ = self.screen("kvsnap ls later sized -l").split()[-5:]
        time = self.piped("kvctl log sized").split()[-2]
        self.assertIn("TTL(5400s)", self.piped(f"kvctl lease grant {ttl} --max-request-bytes '{size} {unit}'"))
        for option in (f"--at {time}", f"--rev {revision}"):
            self.assertEqual(self.piped(f"kvsnap ls later sized {option}; kvctl ls sized {option}"), "sized\nsized\n")
        self.kvctl("del", "sized")


class Refusals(WithKeys):
    flags = ("--bcrypt-cost=4",)

    def test_a_slip_changes_nothing_and_gives_no_result(self):
        state = "kvctl export --metadata; kvctl member list"
        before = self.piped(state)
        for line in (f"kvctl member add '' --peer-urls http://127.0.0.1:{free_port()}", "kvctl member update n1 --peer-urls http://:1",
                     f"kvctl member replace n1 '' --peer-urls http://127.0.0.1:{free_port()}", "kvctl bench put --total 1 --prefix ''",
                     "kvctl bench put --total 1 --find-max", "kvctl export --prefix", "kvsnap dump snap --prefix",
                     "kvsnap dump snap cfg --prefix other", "kvsnap get snap ''", "kvsnap diff empty snap snap",
                     "kvsnap verify snap --archive ''"):
            self.assertEqual(self.piped(line, (USAGE,)), "", line)
        self.piped("kvctl bench kubernetes --prefix cfg/ --nodes 1 --duration 10ms", (CONFLICT,))
        self.assertEqual(self.piped(state), before)

    def test_permission_denied_names_the_user_and_the_key(self):
        self.piped("kvctl user add root:r; kvctl user add alice:secret; kvctl auth enable")
        self.addCleanup(self.kvctl, "auth", "disable", "--user=root:r")
        for line, named in (("get cfg/a", ', key "cfg/a"'), ("put k secret", ', key "k"'), ("ls cfg/", ', prefix "cfg/"'),
                            ("del cfg/ --prefix", ', prefix "cfg/"'), ("get a b", ', keys "a", "b"'), ("user add bob:secret", "")):
            self.piped(f"kvctl --user alice:secret {line}", (NO_PERMISSION,))
            self.assertIn(f'etcdserver: permission denied (user "alice"{named})', self.stderr)
            self.assertNotIn("secret", self.stderr)
        self.piped("printf '\\nput k secret\\n\\nget other\\n\\n' | kvctl --user alice:secret txn", (NO_PERMISSION,))
        self.assertIn('(user "alice"); the transaction has the keys "k", "other"', self.stderr)


if __name__ == "__main__":
    unittest.main()
