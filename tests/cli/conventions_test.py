#!/usr/bin/env python3
"""kvd, kvctl, kvsnap and kvwal have one command line. Commands and options come from their tables, so new ones are checked too."""

import contextlib
import functools
import json
import os
import re
import subprocess
import unittest

from cli_test import LIMIT, NO, OK, USAGE, KvctlTestCase

import testenv
from cluster import Cluster
from ports import free_port
from terminal import Terminal
from waiting import wait_until

TOOLS = ("kvd", "kvctl", "kvsnap", "kvwal")
COLUMNS = 80
# The commands that report data, with arguments. One that is neither here nor in ACTIONS fails the test.
REPORTS = {
    "kvctl": "get cfg/a; ls; du; log cfg/a; diff cfg/ other/; watch cfg/a --rev=1 --once; lease list; lease timetolive {lease}; status;"
             "endpoint status; endpoint health; endpoint hashkv; doctor; member list; upgrade status; alarm list;"
             "snapshot status {snap}; auth status; user get alice; user list; role get staff; role list; rollout status r",
    "kvsnap": "info {snap}; verify {snap}; ls {snap}; get {snap} cfg/a; dump {snap}; du {snap}; diff {empty} {snap}; hash {snap};"
              "status {backups}",
    "kvwal": "ls {data}; dump {data}; grep cfg {data}; stat {data}; verify {data}",
}
# The last words of commands that change something, wait, or draw.
ACTIONS = re.compile(
    "put|del|cas|incr|edit|txn|tree|restore-keys|compaction|export|import|make-mirror|key|lock|elect|grant.*|revoke.*|keep-alive|run|top|"
    "add|remove|update|promote|replace|move-leader|confirm|cancel|quorum|leader|member|create|save|disarm|defrag|bench|perf|enable|"
    "disable|delete|passwd|completion|version|help|convert|salvage|restore|backup|prune|test|upload|repair|archive|serve|setup|"
    "apply|register|consume|release")
# The commands that read a value themselves, with arguments: for these, the parser of options does not show whether it is valid.
READERS = {"kvctl put": "k v", "kvctl cas": "k v v", "kvctl register": "r v -- true", "kvctl consume": "no-jobs/ -- true",
           "kvctl lock": "l -- true", "kvctl elect": "e v -- true", "kvctl lease run": "-- true", "kvctl import": "",
           "kvctl tree": "", "kvctl export": "", "kvctl restore-keys": "cfg/ --dry-run", "kvsnap restore": "{snap} --data-dir={new}"}


def output(*words):
    return subprocess.run([testenv.binary(words[0]), *words[1:]], capture_output=True, text=True, check=True,
                          env=testenv.environment()).stdout


@functools.cache
def commands():
    """All commands with the name of their program, as the completion offers them. A group has no description."""
    def below(tool, *words):
        for line in output(tool, "__complete", *words, "").splitlines()[1:]:
            word, summary = line.split("\t")
            yield from [" ".join((tool, *words, word))] if summary else below(tool, word)
    return [command for tool in TOOLS for command in below(tool)]


@functools.cache
def help_of(command):
    return output(*command.split(), "--help")


def options():
    """Yields the command, name, placeholder and description of each option with a value. Common ones come with ls."""
    for command in (*TOOLS[1:], *commands()):
        for option in re.findall(r"(?m)^  (?:-\w, )?--(\S+) (\S+)  +(.*)", help_of(command)):
            yield (f"{command} ls" if command in TOOLS else command, *option)


class Base(KvctlTestCase):
    kind = "kvd"

    def environment(self, **extra):
        return super().environment(**{"KVCTL_TIMEOUT": "60s", "NO_COLOR": "1"} | extra)

    def at_terminal(self, line, codes=(OK,)):
        terminal = Terminal(line.split(), env=self.environment())
        with contextlib.suppress(OSError):  # the command has closed the terminal
            while True:
                terminal.read()
        self.assertIn(terminal.process.wait(), codes, (line, terminal.shown))
        os.close(terminal.terminal)
        return terminal.shown.decode()

    def assert_fits(self, text):
        self.assertEqual([line for line in text.splitlines() if len(line) > COLUMNS], [])


class Conventions(Base):
    places = None

    def setUp(self):
        if self.places:
            return
        places = {name: self.directory / name for name in ("snap", "empty", "backups", "new")} | {"data": self.server.data_dir}
        self.shell("set -e; kvctl snapshot save {empty}; kvctl put cfg/a 1; kvctl put cfg/db/url $(printf %02000d 1); kvctl put cfg2 1;"
                   "kvctl user add alice:a; kvctl role add staff; ! kvctl rollout run r -- false;"
                   "kvctl snapshot save {snap}; kvsnap backup {data} --to {backups} --timeout 1m"
                   .format(**places))
        Conventions.places = places | {"lease": self.kvctl("lease", "grant", "7d", "--print-id").decode().strip()}

    def reports(self):
        lines = [f"{tool} {line.strip()} ".format(**self.places) for tool, text in REPORTS.items() for line in text.split(";")]
        return {command: line for command in commands() for line in lines if line.startswith(command + " ")}

    def accepts(self, command, option):
        """Tries an option. If the parser checks its value, an invalid option after it keeps the command from running."""
        def error_of(given):
            return self.run_raw([*command.split(), given, "--help=maybe"]).stderr.decode()
        if "for --help" not in error_of(option.split("=")[0] + "=nonsense"):
            return "for --help" in error_of(option)
        line = self.reports().get(command) or f"{command} {READERS[command].format(**self.places)}"
        tool, *words = line.split()
        return self.run_raw([tool, option, *words]).returncode != USAGE

    def test_every_command_and_group_has_help_that_fits(self):
        self.assertGreater(len(commands()), 80)
        groups = {command.rsplit(" ", 1)[0] for command in commands()}
        for command in sorted({*groups, *commands()}):
            with self.subTest(command):
                tool, *words = command.split()
                self.assertRegex(help_of(command), rf"Usage:\s+{command}\b")
                self.assertEqual(output(tool, *words, "-h"), help_of(command))
                shown = self.at_terminal(" ".join([tool, "help", *words]))
                self.assertEqual(shown.split(), help_of(command).split())
                self.assert_fits(re.sub(r"Examples:\n(  .*\n)+", "", shown))
                for inner in commands():
                    if inner.startswith(command + " "):
                        self.assertIn(inner.removeprefix(tool), shown)

    def test_every_program_tells_its_version(self):
        for tool in TOOLS:
            self.assertEqual(output(tool, "version"), output(tool, "--version"))

    def test_durations_sizes_times_and_ids_are_written_alike(self):
        lease = int(self.places["lease"], 16)
        kinds = (  # by the name and the placeholder of the option
            (r"(.*-)?(at|since|until) .*", ("0.5s", "7d", "5 minutes ago", "2020-01-02T03:04Z", "@1600000000")),
            (r".*days .*", ("14", "2w", "48h")),
            (r".* (TIME|SECONDS)|.*(ttl|timeout|interval) .*", ("90", "1.5h", "7d", "5 minutes")),
            (r".* BYTES|.*-(bytes|size) .*", ("4096", "20 kB", "1.5MiB")),
            (r"lease ID", (f"{lease:x}", hex(lease), str(lease))),
        )
        tried = set()
        for command, name, placeholder, _ in options():
            values = next((values for pattern, values in kinds if re.fullmatch(pattern, f"{name} {placeholder}")), ())
            tried.add(values)
            for value in (*values, "7parsecs") if values else ():
                with self.subTest(command=command, option=name, value=value):
                    self.assertEqual(self.accepts(command, f"--{name}={value}"), value in values)
        self.assertEqual(len(tried), len(kinds) + 1)
        self.assertIn(b"TTL(604800s)", self.kvctl("lease", "timetolive", str(lease)))

    def test_the_server_takes_the_same_durations_and_sizes(self):
        for pattern, value in ((r"in bytes", "1.5MiB"), (r"in seconds|\[\d+(?:ms|s|m|h)\]", "7d"), (r"in ms", "2 seconds")):
            names = re.findall(rf"(?m)^  (--\S+) .*(?:{pattern})", help_of("kvd"))
            self.assertGreater(len(names), 1)
            output("kvd", "config", "check", *(f"{name}={value}" for name in names), "--election-timeout=10s")
        with Cluster("kvd", 1, ("--quota-backend-bytes=3GiB", "--election-timeout=2s")) as cluster:
            self.assertEqual(cluster.servers[0].metric("etcd_server_quota_backend_bytes"), 3 << 30)
            self.assertEqual(cluster.servers[0].metric("kvd_election_timeout_seconds"), 2)

    def test_revision_0_is_the_latest(self):
        lines = self.reports() | {"kvctl tree": "kvctl tree", "kvctl export": "kvctl export --prefix cfg"}
        for command in {command for command, name, *_ in options() if name == "rev"}:
            with self.subTest(command):
                self.assertTrue(self.accepts(command, "--rev=0"))
                if command in lines and command != "kvctl watch":
                    without, given = (self.run_raw(lines[command].split() + more) for more in ([], ["--rev=0"]))
                    self.assertEqual((given.returncode, given.stdout), (without.returncode, without.stdout))
        self.assertIn("cfg2", self.shell("kvsnap restore {snap} --rev 0 --data-dir {new}0 && kvsnap ls {new}0".format(**self.places)))

    def test_every_report_has_the_same_formats(self):
        for command in commands():
            if not command.startswith("kvd ") and not ACTIONS.fullmatch(command.split()[-1]):
                self.assertIn(command, self.reports())
        for command, line in self.reports().items():
            with self.subTest(command):
                simple, whole, lines = (self.run_raw([*line.split(), "-w", name]) for name in ("simple", "json", "jsonl"))
                self.assertLessEqual({simple.returncode, whole.returncode, lines.returncode}, {OK, NO}, whole.stderr)
                self.assertTrue(json.loads(whole.stdout))
                for one in lines.stdout.splitlines():
                    self.assertIsInstance(json.loads(one), dict)

    def test_no_report_is_a_row_of_bare_values_at_a_terminal(self):
        for command, line in self.reports().items():
            with self.subTest(command):
                self.assertNotRegex(self.at_terminal(line, (OK, NO)), r"(?m)^\S+, \S+, |^\d+\t|\d{4} bytes")
                if command.startswith("kvctl") and self.run_raw([*line.split(), "-w", "table"]).returncode != USAGE:
                    self.assert_fits(self.at_terminal(line + "-w table", (OK, NO)))

    def test_du_has_headings_and_units_at_a_terminal(self):
        for command in ("kvctl -q du", f"kvsnap du {self.places['snap']}"):
            after_progress = self.at_terminal(command + " cfg/db/").split("\x1b[K")[-1]
            self.assertEqual(after_progress, "  SIZE  KEYS  CHANGES  NAME\n2.0 kB     1        1  cfg/db/\n")

    def test_scripts_and_etcdctl_get_the_plain_output(self):
        etcdctl = self.directory / "etcdctl"
        etcdctl.symlink_to(testenv.binary("kvctl"))
        for words, plain in (("ls cfg", r"cfg/\ncfg2\n"), ("du cfg/db/", r"2010\t1\t1\tcfg/db/\n"), ("alarm list", ""),
                             ("member list", r"\w+, started, n1, \S+, \S+, false\n"), ("endpoint status", r"([^,]*, ){15}false\n")):
            for text in (self.shell(f"kvctl {words}"), self.at_terminal(f"kvctl {words} -w simple"),
                         self.at_terminal(f"{etcdctl} {words}")):
                self.assertRegex(text, rf"\A{plain}\Z")

    def test_names_and_paths_are_completed(self):
        config = self.directory / "kvctl.conf"
        config.write_text(f"[staging]\nendpoints = {self.server.endpoint}\n")
        lease = self.places["lease"]
        known = {".*context NAME": "staging", "lease ID": lease, "user NAME.*": "alice", ".* ROLE": "staff", ".* MEMBER": "n1",
                 r".* (\S*DIR|ARCHIVE|BACKUPS)": "directories", r".* (\S*FILE|SNAPSHOT\d?)": "files"}
        spots = [([*command.split(), f"--{name}"], f"{name} {placeholder}") for command, name, placeholder, _ in options()]
        for command in commands():
            if not command.startswith("kvd ") and not command.endswith(" add"):
                usage = re.search(f"Usage:\n  {command}(.*)", help_of(command))[1].replace("[OPTIONS]", "")
                spots += [(command.split() + ["x"] * i, f"{command.split()[1]} {name.strip('[]')}")
                          for i, name in enumerate(usage.split()) if "|" not in name]

        def offers(words, wanted):
            done = self.run_raw([words[0], "__complete", *words[1:], ""], KVCTL_CONFIG=str(config))
            return wanted in done.stdout.decode().split()

        for pattern, wanted in known.items():
            matching = [words for words, kind in spots if re.fullmatch(pattern, kind)]
            self.assertTrue(matching, pattern)
            for words in matching:  # completion gives up on a slow server
                wait_until(functools.partial(offers, words, wanted), f"{words} offers {wanted}")


class Status(Base):
    def test_one_screen_follows_a_cluster_that_falls_apart(self):
        with Cluster("kvd", 3, ("--quota-backend-bytes=1MB",)) as cluster:
            def shows(command, pattern):
                screen = self.at_terminal(f"kvctl --endpoints {cluster.servers[0].endpoint} --timeout 5s {command}", range(256))
                return re.search(pattern, screen) and max(map(len, screen.splitlines())) <= COLUMNS

            # A busy machine may cause warnings.
            well = r"Health .* 3 of 3 .*\nLeader   n\d .*\nStorage .* of 1.0 MB .*\nBackups  none .*\nUpgrade  none pending\n\nMEMBER"
            for command in ("status", "status -w table"):
                wait_until(functools.partial(shows, command, well), command)
            with_stranger = f"status --endpoints {cluster.servers[0].endpoint},127.0.0.1:{free_port()}"
            wait_until(lambda: shows(with_stranger, "(?s)needs attention.*gives no status"), "a wrong endpoint is named")
            cluster.servers[2].kill()
            wait_until(lambda: shows("status", r"(?s)UNHEALTHY.* 2 of 3 .*n3 +does not respond.*kvctl doctor"), "a member is missed")
            for command, code in (("endpoint status", OK), ("status", NO), ("upgrade confirm", NO)):
                self.at_terminal(f"kvctl --endpoints {cluster.servers[0].endpoint} {command}", (code,))
            put = ["kvctl", "--endpoints", cluster.servers[0].endpoint, "put", "large"]
            wait_until(lambda: self.run_raw(put, os.urandom(900_000)).returncode == LIMIT and shows("status", "NOSPACE"), "an alarm")
            cluster.servers[1].kill()
            wait_until(lambda: shows("status", r"(?s)UNAVAILABLE.*Leader   none.*no quorum.*NOSPACE"), "the quorum is missed")
            self.assertRegex(self.kvctl("status", "--timeout=5s", code=NO, KVCTL_ENDPOINTS=cluster.servers[0].endpoint), b"UNAVAILABLE")


if __name__ == "__main__":
    unittest.main()
