#!/usr/bin/env python3
"""A hint is given only if it can help: to a person at a terminal, and for the mistake that was made."""

import json
import socket
import unittest

from cli_test import NO, OK, USAGE
from conventions_test import REPORTS
from screen_test import AtTerminal

from cluster import Cluster
from lossy_proxy import LossyProxy
from ports import free_port

# Commands that succeed, what their hint says, and the notice that they print in any case.
HINTS = (
    ("kvctl get app/ --count-only", "write: app/ --prefix", ""),
    ("kvctl del app/", "write: app/ --prefix", ""),
    ("kvctl del 'app/*'", r"write: 'app/\*' --glob", ""),
    ("kvctl del app/ --dry-run", "write: app/ --prefix", "dry run: .*"),
    ("kvctl log app/ --prefix --limit 1", "continue with --rev", ""),
    ("kvctl export app", "write: app/", "exported .*"),
    ("kvctl restore-keys app/ --rev {revision}", "use --rev", "restored .*"),
    ("kvctl role grant-permission staff read app/", "add --prefix", ""),
)

# Command lines with an unknown option, and the end of the error.
OPTIONS = (
    ("kvctl get k -o json", "-o; did you mean --write-out?"),
    ("kvctl -o json get k", "-o; did you mean --write-out?"),
    ("kvctl get k -ojson", "did you mean --write-out?"),
    ("kvctl member list --output=json", "--output; did you mean --write-out?"),
    ("kvctl get k -u root:secret", "-u; did you mean --user?"),
    ("kvctl get k -prefix", "-prefix; did you mean --prefix?"),
    ("kvctl get k -quiet", "-quiet; did you mean --quiet?"),
    ("kvctl get k -limit=1", "-limit; did you mean --limit?"),
    ("kvctl get k -prefx", "did you mean --prefix? If not, write -- before an argument that starts with -"),
    ("kvctl get k --prefx", "did you mean --prefix?"),
    ("kvctl get k --server=a", "did you mean --endpoints?"),
    ("kvctl get k --certificate-authority=a", "did you mean --cacert?"),
    ("kvctl get k --client-certificate=a", "did you mean --cert?"),
    ("kvctl get k --request-timeout=1s", "did you mean --timeout?"),
    ("kvctl get k --ignore-not-found", "did you mean --allow-missing?"),
    ("kvctl get k --watch", "run kvctl watch"),
    ("kvctl get k -n default", "select all such keys with --prefix"),
    ("kvctl -n default get k", "select all such keys with --prefix"),
    ("kvctl get -recurse k", "did you mean --prefix?"),
    ("kvctl del -recurse k", "did you mean --prefix?"),
    ("kvctl get -keys k", "did you mean --keys-only?"),
    ("kvctl get -stale k", "did you mean --consistency=s?"),
    ("kvctl ls -separator=:", "did you mean --delim?"),
    ("kvctl get -http-addr=a k", "-http-addr; did you mean --endpoints?"),
    ("kvctl get -ca-file=a k", "did you mean --cacert?"),
    ("kvctl put -cas -modify-index=1 k v", "did you mean --if-mod-rev? If not, write -- before an argument that starts with -"),
    ("kvctl put k -n", "write -- before an argument that starts with -"),
    ("kvctl -uroot:secret get k", "-u; did you mean --user?"),
    ("kvctl get k -psecret", "-p; write -- before an argument that starts with -"),
    ("kvctl lock -n 2 l true", "did you mean --slots?"),
    ("kvctl put k -5", "write -- before an argument that starts with -"),
    ("kvctl put k v -recurse", "write -- before an argument that starts with -"),
    ("kvctl status -x", 'run "kvctl status --help" for a list of options'),
    ("kvctl get k --zebra", 'run "kvctl get --help" for a list of options'),
    ("kvctl du --history", "did you mean --all-revisions?"),
    ("kvsnap du snap --history", "as kvsnap status lists it)"),
    ("kvsnap info snap -o json", "did you mean --write-out?"),
    ("kvsnap -o json info snap", "did you mean --write-out?"),
    ("kvsnap dump snap -prefix a", "did you mean --prefix?"),
    ("kvsnap info snap --cacert a", "or with --context"),
    ("kvwal ls data --format json", "did you mean --write-out?"),
    ("kvd config check -c a", "did you mean --config-file?"),
    ("kvd config check -node=a", "did you mean --name?"),
    ("kvd config check -x", "see kvd --help"),
)


class Hints(AtTerminal):
    def errors(self, line, code=OK):
        """Returns the standard error of a command that has no terminal."""
        done = self.run_raw(["/bin/bash", "-c", f"cd '{self.directory}'; {line}"])
        self.assertEqual(done.returncode, code, (line, done.stderr))
        return done.stderr.decode()

    def test_a_command_that_succeeds_gives_them_only_at_a_terminal(self):
        revision = self.put("app/a", "app/a", "app/b", "app-old/a")
        self.screen("kvctl role add staff; kvctl snapshot save snap")
        for line, hint, notice in HINTS:
            with self.subTest(line):
                command = line.format(revision=revision) + " >/dev/null"
                self.assertRegex(self.screen(command), f"(?ms)^hint: .*{hint}")
                self.assertRegex(self.errors(command), rf"\A{notice}\n\Z" if notice else r"\A\Z")
                if line.startswith("kvctl"):
                    self.assertEqual(self.screen(command + " --quiet"), "")

    def test_reports_print_nothing_for_cron_to_mail(self):
        self.put("cfg/a", "other/a")
        self.screen("kvctl user add alice:a; kvctl role add reader; kvctl snapshot save snap")
        places = {"snap": "snap", "data": self.server.data_dir, "lease": self.kvctl("lease", "grant", "1h", "--print-id").decode()}
        for tool, text in REPORTS.items():
            for line in text.replace("staff", "reader").split(";"):
                if "{empty}" not in line and "{backups}" not in line and line.strip() != "doctor":
                    with self.subTest(line):
                        self.assertEqual(self.errors(f"{tool} {line}".format(**places)), "")

    def test_an_unknown_option_is_answered_with_ours(self):
        for line, advice in OPTIONS:
            with self.subTest(line):
                said = self.errors(line, USAGE)
                self.assertTrue(said.endswith(advice + "\n"), said)
                self.assertNotIn("secret", said)

    def test_a_long_option_with_one_dash_is_not_silently_read_as_a_letter(self):
        self.put("dash")
        kvctl = f"kvctl --endpoints={self.server.endpoint}"  # so that -d does not cause a lookup in DNS
        self.assertIn("did you mean --debug?", self.errors(f"{kvctl} get dash -debug", USAGE))
        self.assertIn("did you mean --wait?", self.errors("kvctl lock -wait=1s l true", USAGE))
        for spelling in ("-dry-run", "-dry-run=1", "-dry-run=false", "-dryrun", "-dry_run", "-dry"):
            self.assertIn("did you mean --dry-run?", self.errors(f"{kvctl} del dash {spelling}", USAGE))
        self.assertEqual(self.errors("kvctl get dash -wjson --default -debug"), "")

    def test_an_invalid_port_is_blamed_on_ipv6_only_in_such_an_address(self):
        for endpoint, advice in (("fd00::1:2379", "in brackets"), ("a:99999", "1 to 65535"), ("[::1]:x", "1 to 65535")):
            self.assertIn(advice, self.errors(f"kvctl get k --endpoints '{endpoint}'", USAGE))

    def test_kvctl_without_a_command_lists_some(self):
        self.assertEqual(self.kvctl(code=USAGE), b"")
        self.assertRegex(self.stderr, r"(?s)\n  get .*\n  snapshot save .*\nError: no command was given")
        self.assert_fits(self.screen("kvctl", (USAGE,)))

    def test_info_names_the_member_of_a_data_directory(self):
        member = self.kvctl("member", "list").decode().split(",")[0]
        info = f"kvsnap info '{self.server.data_dir}'"
        self.assertRegex(self.screen(info + " >/dev/null"), f"^hint: .* directory of member 0*{member} {self.server.name}\n")
        owner = json.loads(self.shell(info + " -w json"))["directory_of"]
        self.assertEqual((int(owner["id"], 16), owner["name"]), (int(member, 16), self.server.name))
        self.assertNotIn("directory of", self.screen(f"{info} 2>/dev/null; kvctl snapshot save own; kvsnap info own"))

    def test_doctor_counts_every_warning_that_it_prints(self):
        screen = self.screen(f"kvctl doctor --endpoints={self.server.endpoint},127.0.0.1:{free_port()}", (OK, NO))
        self.assertIn("note: the endpoint", screen)
        self.assertRegex(screen, f"errors?, {screen.count('warning: ')} warning")

    def test_doctor_is_not_clean_if_no_address_of_a_member_gives_its_metrics(self):
        class OnlyGrpc(LossyProxy):
            def _forward(self, connection, source, to, lossy):
                if not lossy and source.recv(3, socket.MSG_PEEK | socket.MSG_WAITALL) == b"GET":
                    self._close(connection)
                super()._forward(connection, source, to, lossy)

        port = free_port()
        with Cluster("kvd", 1, (f"--advertise-client-urls=http://127.0.0.1:{port}",)) as cluster, \
                OnlyGrpc(cluster.servers[0].client_port, 0, 0, port) as proxy:
            self.assertIn("were not checked", self.shell(f"kvctl doctor --endpoints={proxy.endpoint}", NO))
            both = self.screen(f"kvctl doctor -w json --endpoints={proxy.endpoint},{cluster.endpoints}", (OK, NO))
            self.assertIn('"members":1', both)
            self.assertNotIn("were not checked", both)

    def test_endpoints_of_two_clusters_get_a_warning(self):
        with Cluster("kvd", 1) as other:
            for command in ("health", "status", "hashkv"):
                self.assertRegex(self.errors(f"kvctl endpoint {command} --endpoints={self.server.endpoint},{other.endpoints}"),
                                 rf"^warning: the endpoints belong to 2 clusters: .*\({other.endpoints}\)")
                self.assertEqual(self.errors(f"kvctl endpoint {command} --endpoints={other.endpoints},http://{other.endpoints}"), "")


if __name__ == "__main__":
    unittest.main()
