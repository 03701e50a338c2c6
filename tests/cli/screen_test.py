#!/usr/bin/env python3
"""What a person sees in a real terminal once a command has ended, and whether the commands that it suggests work."""

import contextlib
import json
import os
import re
import shutil
import unittest

from cli_test import CONFLICT, DATA, NO, NO_PERMISSION, OK, USAGE
from conventions_test import REPORTS, Base

import testenv
from api import Api
from cluster import Cluster
from ports import free_port
from terminal import Terminal

TWO_SCREENS = 48
COLOUR = r"\x1b\[\d+m"
PROGRESS = r"\[[#.]{24}\]|\b[a-z]+ing [\d.]+ (keys|k?B|entries|calls)"


def screen_of(output):
    """Returns the text that stays on the screen: without the second buffer, colours, and what was overwritten or erased."""
    lines, column = [""], 0
    for part in re.split(r"(\r|\n|\x1b\[K)", re.sub(rf"(?s)\x1b\[\?1049h.*?\x1b\[\?1049l|{COLOUR}", "", output)):
        if part == "\n":
            lines.append("")
        elif part == "\r":
            column = 0
        elif part == "\x1b[K":
            lines[-1] = lines[-1][:column]
        else:
            lines[-1] = lines[-1][:column] + part + lines[-1][column + len(part):]
            column += len(part)
    return "\n".join(lines)


class AtTerminal(Base):
    def output(self, line, codes=(OK,), **variables):
        environment = self.environment(**{"TERM": "xterm", "NO_COLOR": None, "CLICOLOR": None} | variables)
        terminal = Terminal(["/bin/bash", "-ec", line], env=environment, cwd=self.directory)
        output = b""
        with contextlib.suppress(OSError):  # the command has closed the terminal
            while more := os.read(terminal.terminal, 1 << 16):
                output += more
        code = terminal.process.wait()
        os.close(terminal.terminal)
        self.assertIn(code, codes, (line, output))
        return output.decode()

    def screen(self, line, codes=(OK,), **variables):
        return screen_of(self.output(line, codes, **variables))

    def put(self, *keys, value=b"old"):
        """Returns the revision of the last write."""
        with Api(self.server.endpoint) as api:
            return [api.put(key.encode(), value) for key in keys][-1].header.revision

    def suggestion(self, line, codes, start, **variables):
        """Returns the rest of the line on the screen, from `start` on."""
        screen = self.screen(line, codes, **variables)
        self.assertIn(start, screen)
        return screen[screen.index(start):].splitlines()[0]


class NewServer(AtTerminal):
    def test_the_first_example_of_the_readme_has_its_output(self):
        example = re.search(r"```console\n(.*?)```", (testenv.ROOT / "README.md").read_text(), re.DOTALL)[1]
        steps = re.findall(r"^\$ (kvctl .*)\n((?:[^$.].*\n)+)", example, re.MULTILINE)
        self.assertEqual(len(steps), example.count("$ kvctl"))
        for command, output in steps:
            self.assertIn(output.replace("default", self.server.name), self.screen(command, (OK, CONFLICT)))


class Screens(AtTerminal):
    def test_commands_leave_their_result_and_no_progress(self):
        self.screen("kvctl snapshot save empty")
        revision = self.put("cfg/a", "cfg/b", "cfg/c")
        places = {"snap": "snap", "empty": "empty", "backups": "backups", "data": self.server.data_dir, "lease": "7"}
        actions = (
            "kvctl lease grant 7d --id 7; kvctl user add alice:a; kvctl role add staff; kvctl user grant-role alice staff; kvctl incr n;"
            "kvctl put cfg/a 1; kvctl cas cfg/b old 2; kvctl del cfg/c; kvctl tree; kvctl export cfg/; kvctl export cfg/ >keys;"
            "kvctl import keys --dry-run; kvctl import keys; kvctl restore-keys cfg/ --rev {0} --dry-run;"
            "kvctl restore-keys cfg/ --rev {0}; kvctl lock l --ttl 600 -- echo held; kvctl rollout run r -- sh -c 'echo x && false';"
            "kvctl snapshot save snap; kvsnap backup {data} --to backups --timeout 1m; kvsnap restore snap --data-dir restored;"
            "head -c -3 snap >cut && kvsnap salvage cut salvaged"
        ).format(revision, **places).split(";")
        reports = [f"{tool} {line}".format(**places) for tool, text in REPORTS.items() for line in text.split(";")]
        for line in actions + reports:
            with self.subTest(line):
                screen = self.screen(line, (OK, NO))
                self.assertTrue(screen.strip())
                self.assertNotRegex(screen, rf"\x1b|{PROGRESS}")

    def test_top_leaves_its_last_update(self):
        self.assertEqual(len(re.findall(r"(?m)^n1 ", self.screen("kvctl top --count 2 --interval 100ms"))), 1)

    def test_help_is_short_and_names_the_command_for_the_rest(self):
        for tool in ("kvctl", "kvd"):
            screen = self.screen(f"{tool} --help")
            self.assert_fits(screen)
            self.assertLessEqual(len(screen.splitlines()), TWO_SCREENS)
            self.assertEqual(self.screen(re.search('Run "(.*?)"', screen)[1]).split(), self.shell(f"{tool} --help").split())

    def test_config_check_confirms_and_shows_the_sources(self):
        (self.directory / "kvd.conf").write_text("name = overridden\nquota-backend-bytes = 1MiB\n")
        check = "ETCD_NAME=a kvd config check --config-file kvd.conf --log-level warn"
        self.assertRegex(self.screen(check), "valid; --show")
        self.assertEqual(self.shell("kvd config check 2>&1"), "")
        screen = self.screen(check + " --show")
        for line in ("name = a # ETCD_NAME", "quota-backend-bytes = 1048576 # kvd.conf line 2", "log-level = warn # command line",
                     "data-dir = a.etcd # from other settings", "election-timeout = 1000 # default"):
            self.assertIn(line, re.sub(" +", " ", screen).splitlines())

    def test_reports_have_colours_and_results_only_on_request(self):
        self.put("left/a", "right/b")
        for line, wish in (("kvctl status", {}), ("kvctl doctor", {}), ("kvctl diff left/ right/", {"CLICOLOR": "1"})):
            self.assertRegex(self.output(line, (OK, NO), **wish), COLOUR)
            for plain in (f"NO_COLOR=1 {line}", f"TERM=dumb {line}", f"{line} | cat", f"{line} -w json"):
                self.assertNotIn("\x1b", self.output(plain, (OK, NO), **wish), plain)
        self.assertEqual(self.output("kvctl diff left/ right/", (NO,)), "- a\r\n+ b\r\n")

    def test_the_hint_for_an_empty_result_finds_the_keys(self):
        self.put("my dir/found")
        for command, key in (("get", "my dir/"), ("get", "my dir"), ("get", "my dir/*"), ("get", "/my dir/found"), ("log", "my dir/"),
                             ("ls", "/my dir/"), ("tree", "my*"), ("export", "my dir/*"), ("del --prev-kv", "my dir")):
            hint = self.suggestion(f"kvctl {command} '{key}'", (OK, NO), "write: ")
            self.assertIn("found", self.screen(f"kvctl {command} {hint.removeprefix('write: ')}"))
        self.assertEqual(self.screen("kvctl get 'my dir/'", (NO,)), "")

    def test_a_count_of_zero_gets_the_hint_too(self):
        self.put("counted/a")
        self.assertRegex(self.screen("kvctl get counted/ --count-only"), "^0\nhint: .*write: counted/ --prefix\n$")

    def test_a_script_gets_a_hint_only_for_a_final_slash(self):
        self.put("script/a")
        for words, has_hint in ((["script/"], True), (["script"], False), (["script/", "-q"], False)):
            self.assertEqual((self.kvctl("get", *words, code=NO), bool(self.stderr)), (b"", has_hint))

    def test_a_prefix_that_reaches_beyond_its_directory_is_pointed_out(self):
        revision = self.put("app/db", "app-prod/db")
        self.put("app/db", "app-prod/db", value=b"new")
        for line in ("export app", f"diff app --rev {revision}"):
            self.assertIn("write: app/", self.screen(f"kvctl {line}", (OK, NO)))

    def test_a_revision_or_a_permission_that_was_probably_not_meant_gets_a_hint(self):
        mistake = self.put("undo/a", "undo/a")
        self.assertIn(f"use --rev {mistake - 1}", self.screen(f"kvctl restore-keys undo/ --rev {mistake}"))
        self.assertIn("add --prefix", self.screen("kvctl role add narrow; kvctl role grant-permission narrow read undo/"))

    def test_import_names_the_fields_that_it_ignores(self):
        line = {"key": "ignored", "value": "dg=="}
        self.kvctl("import", "-q", stdin=json.dumps(line | {"owner": "me"}).encode())
        self.assertIn('ignored: "owner"', self.stderr)
        self.kvctl("import", stdin=json.dumps(line | {"TTL": 60}).encode(), code=os.EX_DATAERR)
        self.assertIn('"TTL" would be ignored; write "ttl"', self.stderr)

    def test_import_does_not_decode_only_some_values(self):
        first, second = {"key": "db/host", "flags": 0, "value": "ZGIx"}, {"key": "db/port", "value": "NTQzMg=="}
        for text in (json.dumps([first, second]), json.dumps(second | {"flags": "0"}) + "\n" + json.dumps(first)):
            for option in ("--dry-run", "--quiet"):
                self.kvctl("import", option, stdin=text.encode(), code=os.EX_DATAERR)
                self.assertIn("--format consul", self.stderr)
        self.kvctl("import", "-q", stdin=json.dumps([first, {"key": "db/port", "value_b64": "NTQzMg=="}]).encode())
        self.assertEqual((self.stderr, self.kvctl("get", "db/port", "-w", "raw")), ("", b"5432"))

    def test_ls_shows_size_ttl_and_revision(self):
        revision = self.put("long/dir/a", "long/key", value=b"x" * 2000)
        self.kvctl("put", "long/leased", "v", "--ttl=10h")
        self.assertRegex(self.screen("kvctl ls -l long/"),
                         rf"\A +SIZE +TTL +REVISION  NAME\n +- +- +-  dir/\n +2.0 kB +- +{revision}  key\n +1 B +\d+h\S* +\d+  leased\n\Z")
        self.assertRegex(self.shell("kvctl ls -l long/"), rf"\A-\t-\t-\tdir/\n2000\t-\t{revision}\tkey\n1\t3\d{{4}}\t\d+\tleased\n\Z")
        _, key, leased = json.loads(self.kvctl("ls", "-l", "long/", "-w", "json"))
        self.assertEqual(key, {"name": "key", "directory": False, "bytes": 2000, "mod_revision": revision})
        self.assertGreater(leased["ttl"], 30_000)

    def test_a_dry_run_of_del_lists_the_keys_and_checks_conditions(self):
        self.put("dry/a", "dry/b", "dry0")
        self.assertEqual(self.screen("kvctl del dry/ --prefix --dry-run"), "dry/a\ndry/b\ndry run: would delete 2 keys\n")
        self.assertEqual(self.kvctl("del", "dry/a", "--dry-run", "--if-version=1", "--prev-kv"), b"dry/a\nold\n")
        self.kvctl("del", "dry/a", "--dry-run", "--if-version=2", code=CONFLICT)
        self.assertEqual(self.kvctl("del", "dry/", "--prefix"), b"2\n")


class LatestChanges(AtTerminal):
    def revisions(self, *words):
        return [one["mod_revision"] for one in json.loads(self.kvctl("log", "--prefix", "-w", "json", *words))]

    def test_log_lists_them_newest_first_back_to_the_compaction(self):
        last = self.put("cfg/a", *["other"] * 300, "cfg/b") + 1
        self.kvctl("del", "cfg/a")
        self.assertRegex(self.screen("kvctl log cfg/ --prefix"),
                         rf"\Arevision {last}, deleted, \d.*: cfg/a\nrevision {last - 1}, version 1.*: cfg/b\nrevision 2, .*: cfg/a\n\Z")
        self.assertEqual(self.revisions(), list(range(last, last - 20, -1)))
        self.assertEqual(self.revisions(*self.stderr.split()[-2:], "--limit=0"), list(range(last - 20, 1, -1)))
        self.kvctl("compaction", "100")
        self.assertEqual(self.revisions("cfg/"), [last, last - 1])
        self.kvctl("log", "--prefix", "none/", code=NO)
        self.kvctl("log", code=USAGE)


class Suggestions(AtTerminal):
    def test_those_for_commands_of_other_programs(self):
        for word, arguments in (("members", ""), ("health", ""), ("backup", "saved")):
            self.screen("kvctl {} {}".format(self.suggestion(f"kvctl {word}", (USAGE,), "did you mean").split('"')[1], arguments))
        self.screen(self.suggestion("kvctl snapshot restore saved --data-dir 'new dir'", (USAGE,), "kvsnap restore"))
        self.assertTrue((self.directory / "new dir").is_dir())

    def test_that_of_doctor_for_a_member_that_has_not_started(self):
        self.kvctl("member", "add", "late", "--learner", f"--peer-urls=http://127.0.0.1:{free_port()}")
        self.assertIn("removed", self.screen(self.suggestion("kvctl doctor", (NO,), "kvctl member remove")))

    def test_a_misspelt_option_before_the_command_is_named_instead_of_its_value(self):
        self.assertIn("--endpoints", self.screen("kvctl --endpoint 127.0.0.1:1 get k", (USAGE,)))
        self.assertNotIn("secret", self.screen("kvctl -u root:secret get k", (USAGE,)))

    def test_those_of_kvd_for_an_option_and_a_command(self):
        option = self.suggestion("kvd config check --data-dri=d", (USAGE,), "did you mean ").split()[-1].rstrip("?")
        command = self.suggestion("kvd confg check", (USAGE,), "did you mean").split('"')[1]
        self.assertRegex(self.screen(f"kvd {command} {option}=somewhere --show"), "data-dir.*somewhere")

    def test_that_of_log_does_not_lead_back_to_a_revision_with_many_changes(self):
        self.put(*[f"many/{number}" for number in range(25)])
        self.kvctl("del", "many/", "--prefix")
        option = self.suggestion("kvctl log many/ --prefix", (OK,), "--")
        self.assertEqual(self.screen(f"kvctl log many/ --prefix {option}").count("deleted"), 25)

    def test_that_for_a_damaged_log(self):
        with Cluster("kvd", 1) as cluster:
            self.kvctl("put", "k", "v", KVCTL_ENDPOINTS=cluster.endpoints)
            cluster.servers[0].terminate()
            copy = shutil.copytree(cluster.servers[0].data_dir, self.directory / "a copy")
        for log in (copy / "member/wal").rglob("*.log"):
            log.unlink()
        command = self.suggestion(f"kvwal verify '{copy}'", (DATA,), "kvsnap salvage '")
        self.assertIn("saved and verified", self.screen(command))


class Logins(AtTerminal):
    flags = ("--bcrypt-cost=4",)

    def test_an_error_names_the_variable_or_the_context(self):
        self.screen("kvctl user add 'root:a #b'; kvctl auth enable")
        self.assertIn("comes from ETCDCTL_USER", self.screen("ETCDCTL_USER=root:wrong kvctl ls", (NO_PERMISSION,)))
        file = self.directory / "my contexts"
        file.write_text("".join(f"[{name}] # lab\nendpoints = {self.server.endpoint} # lab\nuser = root\npassword = {password}\n"
                                for name, password in (("right", "a #b"), ("wrong", "a #b # new"))))
        file.chmod(0o644)
        saved = {"KVCTL_CONFIG": str(file)}
        self.screen(self.suggestion("kvctl --context right user list", (os.EX_CONFIG,), "chmod", **saved))
        self.assertEqual(self.kvctl("--context=right", "user", "list", **saved), b"root\n")
        self.assertRegex(self.screen("kvctl --context wrong ls", (NO_PERMISSION,), **saved), 'contexts line 8: .*\n.*the context "wrong"')
        self.assertIn("contexts line 8: ", self.screen("kvsnap info context:wrong", (NO_PERMISSION,), **saved))
        for line, code in (("kvctl contexts", USAGE), ("kvctl --context other ls", os.EX_CONFIG)):
            self.assertIn("right, wrong", self.screen(line, (code,), **saved))

    def test_an_error_names_the_certificate_and_one_for_root_replaces_a_lost_password(self):
        self.screen("kvctl cert create --initial-cluster a=https://127.0.0.1:2380")
        certs, url = self.directory / "certs", f"https://127.0.0.1:{free_port()}"
        with Cluster("kvd", 1, self.flags) as cluster:
            server = cluster.servers[0]
            self.screen("kvctl user add root:lost; kvctl auth enable", KVCTL_ENDPOINTS=server.endpoint)
            server.terminate()
            server.flags += (f"--listen-client-urls=http://{server.endpoint},{url}", f"--advertise-client-urls={url}", "--client-cert-auth",
                             f"--cert-file={certs}/a/member.crt", f"--key-file={certs}/a/member.key", f"--trusted-ca-file={certs}/ca.crt")
            server.start().wait_healthy()
            kvctl = f"kvctl --endpoints {url} --cacert certs/ca.crt --cert certs/{{0}}/client.crt --key certs/{{0}}/client.key "
            without = f"kvctl --endpoints {url} --cacert certs/ca.crt get k"
            self.assertIn("--cert and --key", self.screen(without, (os.EX_UNAVAILABLE, NO_PERMISSION)))
            for command in ("doctor", "status", "user list", "get k"):
                self.assertRegex(self.screen(kvctl.format("client") + command, (NO, NO_PERMISSION)), "certificate certs/client/.*--user")
            self.screen("kvctl cert create --client root")
            self.screen("echo new | KVCTL_CONFIG=certs/client-root/kvctl.conf kvctl user passwd root --interactive=false "
                        f"--context default --endpoints {url}")
            self.assertIn("root", self.screen(kvctl.format("client") + "--user root:new user list"))


if __name__ == "__main__":
    unittest.main()
