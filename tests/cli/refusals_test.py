#!/usr/bin/env python3
"""Gives each command that changes something an empty argument, an empty input, a cut-off input and a surplus word."""

import json
import re
import shlex
import unittest
from dataclasses import dataclass

from cli_test import OK, KvctlTestCase

import testenv

TRANSACTION = 'value("a") = "1"\n\nput a 0\ndel dir/a\n\nput b 0\n\n'
SOFTWARE = 70


@dataclass(frozen=True)
class Row:
    command: str
    arguments: str = ""
    options: str = ""  # and the command to run
    input: str = ""
    may_be_empty: tuple = ()  # positions of values: an empty one is stored
    may_be_cut: bool = False  # nothing marks the end of its input
    may_do_nothing: bool = False  # and succeed, if its input is empty
    more: str = "surplus"  # its surplus words


ROWS = (
    Row("put", "a 2", may_be_empty=(1,)),
    Row("put", "a", input="2", may_be_cut=True, more="2 more"),
    Row("put", "a -", input="2", may_be_cut=True, may_be_empty=(1,)),
    Row("put", "a", "--value-file=/dev/stdin", "2", may_be_cut=True),
    Row("cas", "a 1 2", may_be_empty=(2,)),
    Row("cas", "a 1", "--new-file=/dev/stdin", "2", may_be_cut=True),
    Row("incr", "a 1"),
    Row("edit", "a"),
    Row("del", "a"),
    Row("del", "dir/", "--prefix"),
    Row("del", "dir/", "--from-key"),
    Row("del", "a z", "--range"),
    Row("del", "dir/*", "--glob"),
    Row("txn", input=TRANSACTION),
    Row("consume", "dir/", "-- true"),
    Row("restore-keys", "a", "--rev=2"),
    Row("restore-keys", "a z", "--rev=2 --range"),
    Row("compaction", "2"),
    Row("import", "-", input='{"key":"a","value":"2"}', may_do_nothing=True),
    Row("apply", "- dir/", "--format=env --prune", 'a="value"'),
    Row("apply", "copy/", "--from-prefix=dir/"),
    Row("make-mirror", "{endpoint}", "--prefix=dir/ --dest-prefix=copy/"),
    Row("lock", "name", "--no-wait -- true"),
    Row("elect", "name me", "-- true"),
    Row("register", "name me", "-- true"),
    Row("rollout run", "name", "-- true"),
    Row("rollout release", "name machine"),
    Row("lease grant", "600"),
    Row("lease revoke", "7"),
    Row("lease keep-alive", "7", "--once"),
    Row("lease run", "", "-- true"),
    Row("member add", "new", "--learner --peer-urls=http://127.0.0.1:1"),
    Row("member remove", "{learner}"),
    Row("member update", "{learner}", "--peer-urls=http://127.0.0.1:1"),
    Row("member promote", "{learner}"),
    Row("member replace", "{learner} new", "--peer-urls=http://127.0.0.1:1"),
    Row("move-leader", "{learner}"),
    Row("upgrade confirm"),
    Row("downgrade cancel"),
    Row("alarm disarm"),
    Row("defrag"),
    Row("bench", "put", "--total=1"),
    Row("check perf", "", "--duration=1s"),
    Row("auth enable"),
    Row("auth disable"),
    Row("user add", "bob", "--interactive=false", "secret\n", may_be_cut=True),
    Row("user delete", "root"),
    Row("user passwd", "root", "--interactive=false", "secret\n", may_be_cut=True),
    Row("user grant-role", "root staff"),
    Row("user revoke-role", "root root"),
    Row("role add", "new"),
    Row("role delete", "staff"),
    Row("role grant-permission", "staff read a", "--prefix"),
    Row("role grant-permission", "staff read a z"),
    Row("role revoke-permission", "staff dir/ dir0"),
)
# These change nothing in a cluster.
OTHERS = re.compile(r"get|ls|tree|du|log|diff|export|watch|doctor|top|version|help|completion|(wait|endpoint|snapshot|cert) .*|"
                    r".*(status|list|timetolive| get)")


def slips_of(row, places):
    """Yields the arguments and the input."""
    arguments = row.arguments.format(**places).split()
    for i in range(len(arguments)):
        if i not in row.may_be_empty:
            yield [*arguments[:i], "", *arguments[i + 1:]], row.input
    yield [*arguments, *row.more.split()], row.input
    if row.input:
        # Before and after each newline, and in the middle.
        at_newlines = (end for found in re.finditer("\n", row.input) for end in found.span())
        ends = {0} if row.may_be_cut else {0, len(row.input) // 2, *at_newlines}
        yield from ((arguments, row.input[:end]) for end in sorted(ends - {len(row.input)}))


class Refusals(KvctlTestCase):
    kind, flags = "kvd", ("--bcrypt-cost=4",)

    def environment(self, **extra):
        return super().environment(**{"KVCTL_TIMEOUT": "60s", "KVCTL_EDITOR": "echo edited >"} | extra)

    def state(self):
        """The revisions of the keys and of the users, the leases, the members, and the oldest value."""
        return self.shell("set -e; kvctl auth status -w json | grep -oE '\"\\w*[rR]evision\":[0-9]+'; kvctl lease list; "
                          "kvctl member list; kvctl get a --rev 1 --allow-missing")

    def test_the_table_has_every_command_that_changes_something(self):
        commands = re.findall(r"(?m)^  ([a-z][a-z-]*(?: [a-z-]+)?)  ", self.kvctl("help").decode())
        self.assertEqual({name for name in commands if not OTHERS.fullmatch(name)}, {row.command for row in ROWS})

    def test_a_slip_fails_and_changes_nothing(self):
        self.shell("set -e; kvctl put a 0; kvctl put a 1; kvctl put dir/a 1; kvctl lease grant 1d --id 7; kvctl user add root:r; "
                   "kvctl user grant-role root root; kvctl role add staff; kvctl role grant-permission staff read dir/ --prefix")
        added = json.loads(self.kvctl("member", "add", "learner", "--learner", "--peer-urls=http://127.0.0.1:2", "-w", "json"))
        places = {"endpoint": self.server.endpoint, "learner": f"{added['member']['ID']:x}"}
        before = self.state()
        for row in ROWS:
            with self.subTest(row):
                for arguments, text in slips_of(row, places):
                    words = [*row.command.split(), *arguments, *shlex.split(row.options)]
                    done = self.run_raw([testenv.binary("kvctl"), *words], text.encode())
                    if row.may_do_nothing and not text and done.returncode == OK:
                        continue
                    self.assertTrue(0 < done.returncode < 100 and done.returncode != SOFTWARE, (words, text, done))
                    self.assertIn(b"Error: ", done.stderr, words)
                was, before = before, self.state()
                self.assertEqual(before, was)


if __name__ == "__main__":
    unittest.main()
