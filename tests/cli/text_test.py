#!/usr/bin/env python3
"""Text that people read and write: output on terminals, commands for pasting, and input from editors."""

import json
import re
import shlex
import unittest

from cli_test import DATA, NO, NO_INPUT, KvctlTestCase

import testenv
from terminal import Terminal

HOSTILE = "one\x1b[8m\n+ two"
ESCAPED = rb"one\x1b[8m\n+ two"


class Output(KvctlTestCase):
    def on_terminal(self, command: str) -> bytes:
        terminal = Terminal(["/bin/bash", "-c", command + "; echo finished"], env=self.environment())
        terminal.wait_for(b"finished\n")
        terminal.process.wait(timeout=60 * testenv.time_scale())
        return terminal.shown

    def test_names_are_escaped_on_a_terminal_and_exact_in_a_pipe(self):
        revision = self.kvctl("put", "app/first", "v", "--print-rev").decode().strip()
        lease = self.kvctl("lease", "grant", "600").decode().split()[1]
        self.kvctl("put", f"app/{HOSTILE}/x", "v", "--lease", lease)
        self.kvctl("role", "add", HOSTILE)
        self.kvctl("role", "add", "plain")
        self.kvctl("role", "grant-permission", "plain", "read", HOSTILE)
        backup = self.directory / "backup"
        self.kvctl("snapshot", "save", str(backup))
        for command in ("kvctl ls app/", "kvctl tree", "kvctl du", "kvctl get app/ --prefix", "kvctl role list", "kvctl role get plain",
                        f"kvctl lease timetolive {lease} --keys", f"kvctl diff --rev {revision}",
                        f"kvctl restore-keys app/ --rev {revision} --delete-new --dry-run",
                        f"kvsnap ls {backup}", f"kvsnap dump {backup}", f"kvsnap du {backup}"):
            with self.subTest(command):
                shown = self.on_terminal(command)
                self.assertIn(ESCAPED, shown)
                self.assertNotIn(b"\x1b[8m", shown)
                self.assertIn(HOSTILE, self.shell(command, code=NO if " diff " in command else 0))
        self.assertIn(ESCAPED, self.kvctl("du", "-w", "table"))

    def test_no_format_for_text_passes_control_characters_to_a_terminal(self):
        text = "c/\x1b\x7f\x9b\u202e\u2066"
        self.kvctl("put", text, text)
        self.kvctl("role", "add", text)
        for command in ("get c/ --prefix", "ls c/", "du c/", "log c/ --prefix", "export c/", "role list"):
            for name in ("simple", "json", "jsonl", "fields", "table"):
                shown = self.on_terminal(f"kvctl -q {command} -w {name}").decode()
                self.assertNotRegex(shown, "[\x1b\x7f\x9b\u202e\u2066]", (command, name))
        self.assertEqual(json.loads(self.kvctl("export", "c/")), {"key": text, "value": text})
        self.kvctl("del", text)
        self.kvctl("role", "delete", text)

    def test_values_keep_their_lines_on_a_terminal(self):
        self.kvctl("put", "value", "a\tb\nc\x1b[2J")
        self.assertIn(b"a\tb\nc\\x1b[2J\n", self.on_terminal("kvctl get value"))
        self.assertIn(b"c\x1b[2J", self.on_terminal("kvctl get value -w raw"))

    def test_a_shell_reads_the_settings_of_a_new_member_as_they_are(self):
        for port, name in enumerate(("$(echo x) `echo y` \\ it's", HOSTILE), 1):
            printed = self.kvctl("member", "add", name, "--learner", "--peer-urls", f"http://127.0.0.1:{port}").decode()
            self.kvctl("member", "remove", printed.split()[1])
            self.assertNotIn("\x1b", printed)
            self.assertEqual(self.shell(printed.split("\n", 1)[1] + 'printf %s "$ETCD_NAME"'), name)

    def test_a_shell_reads_the_paths_of_certificates_as_they_are(self):
        directory = self.directory / "my $certs; it's"
        printed = self.kvctl("cert", "create", "--initial-cluster", "a b=https://[::1]:2380", "--output-dir", str(directory)).decode()
        commands = "\n".join(line for line in printed.splitlines() if line.startswith(("  scp", "  export")))
        words = self.shell(f'scp() {{ printf "%s\\n" "$@"; }}\n{commands}\necho "$KVCTL_KEY"').splitlines()
        self.assertIn(f"{directory}/a b/member.crt", words)
        self.assertEqual(words[-2:], ["root@[::1]:/etc/kvd/", f"{directory}/client/client.key"])

    def test_the_log_shows_what_a_transaction_compared(self):
        self.kvctl("txn", stdin=b'mod("k") > "987"\nvalue("k") != "secret"\n\nput k v\n\n\n')
        dump = f"kvwal dump {shlex.quote(str(self.server.data_dir))} --type txn"
        self.assertEqual(json.loads(self.shell(dump + " -w jsonl").splitlines()[-1])["compares"],
                         [{"key": "k", "target": "mod", "operator": ">", "operand": "987"},
                          {"key": "k", "target": "value", "operator": "!=", "value": "secret", "value_bytes": 6}])
        self.assertIn('compare=[mod > 987; value != "secret"]', self.shell(dump))
        self.assertNotIn("secret", self.shell(f"{dump} --values none; {dump} --values none -w jsonl"))


class KubernetesObjects(KvctlTestCase):
    def test_all_tools_decode_them_on_request(self):
        value = "k8s\0\n\t\n\x02v1\x12\x03Pod\x12\r\n\x0b\n\x03web\x1a\x04shop"
        decoded = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web", "namespace": "shop"}}
        self.kvctl("put", "text", "plain")
        self.kvctl("txn", stdin=f"\nput pod {json.dumps(value)}\n\n\n".encode())
        directory = self.server.data_dir
        for command in ("kvctl get pod", "kvctl log pod", "kvctl watch pod --rev 1 --once",
                        f"kvsnap get {directory} pod", f"kvsnap dump {directory}"):
            with self.subTest(command):
                self.assertIn("\nkind: Pod\nmetadata:\n  name: web\n  namespace: shop\n", self.shell(command + " --decode"))
                self.assertIn(value, self.shell(command))
                line = json.loads(self.shell(command + " --decode -w jsonl").splitlines()[0])
                self.assertEqual((line["value"], line["decoded"]), (value, decoded))
        self.assertEqual(self.kvctl("get", "text", "--decode"), b"text\nplain\n")
        compact = json.dumps(decoded, separators=(",", ":"))
        self.assertIn(f"  + {compact}\n", self.shell("kvctl diff --rev 1 --values --decode", code=NO))
        self.assertIn(f" value={compact}", self.shell(f"kvwal grep pod {directory} --decode"))
        self.assertEqual(json.loads(self.shell(f"kvwal grep pod {directory} --decode -w jsonl"))["success"][0]["decoded"], decoded)
        self.assertNotIn("shop", self.shell(f"kvwal grep pod {directory} --decode --values none"))


class Input(KvctlTestCase):
    def test_import_and_txn_read_what_editors_save(self):
        for command, text in (("import", '{"key": "in/a", "value": "é\u00a01"}\n\n{"key": "in/b", "value": "2"}\n'),
                              ("txn", 'version("in/a") = "0"\n\nput in/a "é\u00a01"\nput in/b 2\n\nput in/c 3\n\n')):
            for saved in (text.encode("utf-8-sig"), text.replace("\n", "\r\n").encode("utf-16"), ("\ufeff" + text).encode("utf-16-be")):
                self.kvctl(command, stdin=saved)
                self.assertEqual(self.kvctl("get", "in/", "--prefix").decode(), "in/a\né\u00a01\nin/b\n2\n", saved)
                self.kvctl("del", "in/", "--prefix")
            for saved, cause in ((text.replace("\n", "\r").encode(), "carriage return"), (text.encode("utf-16-le"), "UTF-16"),
                                 (text.replace(" ", "\u00a0").encode(), "no-break space"), (text.encode("cp1252"), "not UTF-8")):
                self.kvctl(command, stdin=saved, code=DATA)
                self.assertIn(cause, self.stderr)
                self.kvctl("get", "in/a", code=NO)

    def test_kvd_reads_back_the_names_that_it_and_cert_create_have_written(self):
        for number, name in enumerate(("null", "a #1", "'a'", "[a]", "a\\b\u00a0")):
            directory = self.directory / f"certs{number}"
            self.kvctl("cert", "create", f"--initial-cluster={name}=https://127.0.0.1:1", f"--output-dir={directory}")
            self.kvctl("cert", "create", "--client=alice", f"--output-dir={directory}")  # finds the member in its kvd.conf
            file = directory / name / "kvd.conf"
            file.write_text(file.read_text().replace("/var/lib/kvd", str(directory / "data")).replace("/etc/kvd", "../member"))
            (directory / "member").symlink_to(name)
            check = f"cd {directory}/client && kvd config check --show --config-file"
            shown = self.shell(f"{check} ../member/kvd.conf | tee ../shown")
            self.assertEqual(json.loads(re.search(r'(?m)^name = (".*") +# ', shown)[1]), name)
            self.assertEqual(*(re.sub(r"(?m)^config-file.*| +# [^#\n]*$", "", text) for text in (shown, self.shell(f"{check} ../shown"))))

    def test_a_directory_is_no_input(self):
        self.kvctl("import", str(self.directory), code=NO_INPUT)
        self.assertIn("is a directory", self.stderr)
        for command in ("import", "txn"):
            self.shell(f"kvctl {command} <{self.directory}", code=74)

    def test_a_key_with_very_many_slashes(self):
        self.kvctl("put", "deep" + "/" * 100_000, "v")
        self.assertEqual(len(self.kvctl("tree", "deep").splitlines()), 1 + 256 + 1)
        lines = self.kvctl("du", "deep").splitlines()
        self.assertEqual((len(lines), lines[-1]), (1 + 256, b"100005\t1\t1\tdeep" + b"/" * 256))
        self.assertIn("below level 256", self.stderr)


if __name__ == "__main__":
    unittest.main()
