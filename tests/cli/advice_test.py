#!/usr/bin/env python3
"""Advice is pasted into interactive shells. It is about a staging cluster, while the saved context is production."""

import itertools
import json
import os
import re
import shlex
import shutil
import subprocess
import unittest

from cli_test import CONFLICT, NO, NO_INPUT, NO_PERMISSION, OK, USAGE
from screen_test import AtTerminal

import testenv
from cluster import Cluster
from ports import free_port
from waiting import wait_until

SHELLS = {"bash": ("--norc", "--noediting", "-i"), "zsh": ("-f", "-i"), "dash": ("-i",)}
SOURCES = ("terminal", "pipe", "next", "commands")
HOSTILE = "$(touch ran)`touch ran`;touch ran;'\" !x #"
CONTROLS = "\x1b[8m\x7f\x9b\u202e"
TIMEOUT = f"{round(2000 * testenv.time_scale())}ms"
TIMED_OUT = 124
REFUSED = "this command is for the cluster"


class Pasting(AtTerminal):
    def setUp(self):
        cluster = Cluster("kvd", 1, ("--quota-backend-bytes=1000000",))
        cluster.servers[0].name, cluster.servers[0].initial_cluster = HOSTILE, ""
        self.staging = self.enterContext(cluster).servers[0].endpoint
        (self.directory / "kvctl.conf").write_text(f"endpoints = {self.server.endpoint}\n[staging]\nendpoints = {self.staging}\n")

    def environment(self, **extra):
        saved = {"KVCTL_ENDPOINTS": None, "KVCTL_CONFIG": str(self.directory / "kvctl.conf"), "HOME": str(self.directory), "ENV": None}
        return super().environment(**saved | extra)

    def paste(self, shell, text):
        """Returns what the shell has printed, which includes the exit code of the last command as exit=N."""
        done = subprocess.run([testenv.tool(shell, shell), *SHELLS[shell]], input=f"{text}\necho exit=$?\n".encode(),
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, env=self.environment(), cwd=self.directory,
                              start_new_session=True, timeout=120 * testenv.time_scale(), check=False)
        self.assertFalse((self.directory / "ran").exists(), (shell, text))
        return done.stdout.decode(errors="replace")

    def advice_of(self, doctor, source, wanted):
        """Returns the commands of the first finding that has `wanted` in them."""
        if source in ("terminal", "pipe"):
            report = self.screen(doctor, (NO,)) if source == "terminal" else self.shell(doctor, NO)
            self.assertNotRegex(report, "[\x1b\x7f\x9b\u202e]")
            texts = re.findall(r"(?m)(?:^ {10}\S.*\n)+", report)
        else:
            findings = json.loads(self.shell(f"{doctor} -w json", NO))["findings"]
            texts = [one["next"] if source == "next" else "\n".join(map(shlex.join, one["commands"])) for one in findings]
        return next(text for text in texts if wanted in text)

    def fill_staging(self):
        put = [testenv.binary("kvctl"), "--context=staging", "put", f"app{HOSTILE}{CONTROLS}/x", "-"]
        while self.run_raw(put, os.urandom(200_000)).returncode == OK:
            pass

    def test_a_compaction_does_not_reach_another_cluster(self):
        first = self.put("k")
        self.put(*["k"] * 30)
        self.fill_staging()
        for source in SOURCES:
            advice = self.advice_of(f"KVCTL_ENDPOINTS={self.staging} kvctl doctor", source, "kvctl compaction")
            for shell in SHELLS:
                self.assertRegex(self.paste(shell, advice), f"(?s){REFUSED}.*exit={os.EX_CONFIG}", (source, shell))
        self.kvctl("get", "k", f"--rev={first}")
        self.assertRegex(self.shell("kvctl --context=staging doctor -w table", NO), "deletes the history.*kvctl compaction")

    def test_a_compaction_works_as_it_is_printed(self):
        choices = itertools.cycle((f"--endpoints {self.staging}", "--context staging"))
        for source, shell, choice in zip(SOURCES, itertools.cycle(SHELLS), choices, strict=False):
            self.fill_staging()
            advice = self.advice_of(f"kvctl {choice} doctor", source, "kvctl compaction")
            self.assertRegex(self.paste(shell, advice), "(?s)compacted revision.*Finished defragmenting.*exit=0", (source, shell))
            self.kvctl("--context=staging", "put", "k", "v")

    def test_a_member_is_removed_only_from_its_cluster(self):
        for source, shell in itertools.product(("terminal", "pipe", "commands"), SHELLS):
            self.kvctl("--context=staging", "member", "add", HOSTILE, "--learner", f"--peer-urls=http://127.0.0.1:{free_port()}")
            self.assertRegex(self.advice_of("kvctl --context=staging doctor", "next", "member remove"), "^start it")
            self.assertIn(REFUSED, self.paste(shell, self.advice_of("KVCTL_CONTEXT=staging kvctl doctor", source, "member remove")))
            self.assertIn("removed", self.paste(shell, self.advice_of("kvctl --context=staging doctor", source, "member remove")))

    def test_commands_in_messages_keep_their_arguments_and_their_cluster(self):
        editor = self.directory / "empty"
        editor.write_text('#!/bin/sh\n: >"$1"\n')
        editor.chmod(0o755)
        for shell, key in itertools.product(SHELLS, (f"-{HOSTILE}", "=ls")):
            self.kvctl("--context=staging", "put", "--", key, "v")
            for words, code in ((("edit", "--", key), NO), (("check", "perf", f"--prefix={key}"), CONFLICT),
                                (("rollout", "run", "r", f"--machine={key}", "--", "false"), NO)):
                self.kvctl(*words, code=code, KVCTL_CONTEXT="staging", KVCTL_EDITOR=str(editor))
                (command,) = re.findall(r"(?m)^  kvctl .*", self.stderr)
                self.assertIn(REFUSED, self.paste(shell, command))
                self.assertIn("exit=0", self.paste(shell, f"export KVCTL_CONTEXT=staging\n{command}"), (shell, command))
            self.assertEqual(self.kvctl("--context=staging", "export"), b"", shell)

    def test_the_other_programs_name_the_cluster_too(self):
        with Cluster("kvd", 3) as cluster:
            damaged, there = cluster.servers[-1], f"KVCTL_ENDPOINTS={cluster.servers[0].endpoint}"
            identity = json.loads(self.shell(f"{there} kvctl member list --hex -w json"))["header"]["cluster_id"]
            damaged.terminate()
            shutil.copytree(damaged.data_dir, self.directory / "recovered")
        printed = (self.screen("kvd recover --data-dir recovered"),
                   self.screen("kvctl cert create --initial-cluster a=https://127.0.0.1:1 >/dev/null; "
                               f"kvctl cert create --initial-cluster b=https://127.0.0.1:2 --client root --expect-cluster {identity}"))
        for text, shell in itertools.product(printed, SHELLS):
            commands = re.findall(r"(?m)^ +kvctl .*", text)
            self.assertTrue(commands, text)
            self.assertEqual(self.paste(shell, "\n".join(commands)).count(REFUSED), len(commands), (shell, commands))

    def test_every_endpoint_that_responds_must_belong_to_the_cluster(self):
        header = json.loads(self.kvctl("--context=staging", "member", "list", "--hex", "-w", "json"))["header"]
        expect, closed = f"--expect-cluster={header['cluster_id']}", f"127.0.0.1:{free_port()}"
        self.kvctl("put", "guarded", "v", expect, f"--endpoints={self.staging},{self.server.endpoint}", code=os.EX_CONFIG)
        self.kvctl("--context=staging", "get", "guarded", code=NO)
        self.kvctl("put", "guarded", "v", expect, f"--endpoints={closed},{self.staging}", "--dial-timeout=2s")
        self.kvctl("endpoint", "health", expect, f"--endpoints={closed},{self.staging}", "--dial-timeout=2s", code=NO)


class StoredText(AtTerminal):
    def test_no_program_passes_its_control_characters_to_a_terminal(self):
        text, controls = f"h{CONTROLS}", "\x1b\\[8m|[\x7f\x9b\u202e]"
        cluster = Cluster("kvd", 1)
        server = cluster.servers[0]
        server.name, server.initial_cluster = text, ""
        self.enterContext(cluster)
        there = {"KVCTL_ENDPOINTS": server.endpoint, "T": text, "D": str(server.data_dir)}
        shown = self.output('kvctl lease grant 1h --id 7; kvctl put "$T" "$T" --lease 7; kvctl user add "$T" --no-password; '
                            'kvctl role add "$T"; kvctl user grant-role "$T" "$T"; kvctl role grant-permission "$T" read "$T"; '
                            '! kvctl rollout run r --machine "$T" -- false; kvctl snapshot save snap', **there)
        self.assertNotRegex(shown + server.log(), controls)
        for command in ("kvctl status", "kvctl member list", "kvctl lease timetolive 7 --keys", 'kvctl user get "$T" --detail',
                        "kvctl rollout status r", 'kvctl watch "$T" --rev 1 --once', "kvsnap info snap", "kvsnap dump snap",
                        "kvsnap du snap", 'kvwal dump "$D"'):
            shown = self.output(f"for w in simple json jsonl fields table; do {command} -w $w || true; done", **there)
            self.assertNotRegex(shown, controls, command)


class BrokenClusters(AtTerminal):
    def test_doctor_reports_without_a_login_and_without_a_quorum(self):
        with Cluster("kvd", 2, ("--bcrypt-cost=4",)) as cluster:
            left, lost = cluster.servers
            there = {"KVCTL_ENDPOINTS": left.endpoint}
            self.kvctl("user", "add", "root:right", **there)
            self.kvctl("auth", "enable", **there)
            lost.kill()
            wait_until(lambda: left.metric("etcd_server_has_leader") == 0, "the leader is missed")
            login = ("--user=root:right", f"--timeout={TIMEOUT}", f"--dial-timeout={TIMEOUT}")
            for options, codes in ((login, (TIMED_OUT, os.EX_TEMPFAIL)), ((), (NO_PERMISSION,))):
                done = self.run_raw([testenv.binary("kvctl"), "doctor", *options], **there)
                self.assertIn(done.returncode, codes, done.stderr)
                self.assertIn(b"it runs, but knows no leader", done.stdout)

    def test_doctor_reports_an_alarm_to_everybody_and_its_commands_to_root(self):
        with Cluster("kvd", 1, ("--bcrypt-cost=4", "--quota-backend-bytes=1000000")) as cluster:
            there = {"KVCTL_ENDPOINTS": cluster.servers[0].endpoint}
            for line in ("user add root:r", "user add bob:b", "auth enable"):
                self.kvctl(*line.split(), **there)
            # The values are small, so that the store ends up too full for the alarm to end by itself.
            kvctl, number = testenv.binary("kvctl"), 0
            while self.run_raw([kvctl, "put", f"k{number}", "-", "--user=root:r"], os.urandom(40_000), **there).returncode == OK:
                number += 1
            for login, code in (((), NO_PERMISSION), (("--user=bob:b",), NO)):
                wait_until(lambda login=login: b"alarm NOSPACE" in self.run_raw([kvctl, "doctor", *login], **there).stdout, "the alarm")
                report = self.kvctl("doctor", *login, code=code, **there)
                self.assertRegex(report, b"could not be checked.*needs the role root")
                self.assertNotIn(b"--expect-cluster", report)
            self.assertIn(b"kvctl du", self.kvctl("doctor", "--user=root:r", code=NO, **there))

    def test_a_stale_address_is_named_but_does_not_make_the_cluster_unhealthy(self):
        endpoints = f"--endpoints={self.server.endpoint},127.0.0.1:{free_port()} --dial-timeout={TIMEOUT}"
        self.assertIn("gives no status", self.screen(f"kvctl status {endpoints}", (NO,)))
        # A busy machine may cause other findings.
        done = self.run_raw([testenv.binary("kvctl"), "doctor", *endpoints.split()])
        self.assertRegex(done.stderr, rb"note: the endpoint .* gives no status; check --endpoints")
        self.assertNotIn(b"gives no status", done.stdout)


class Hints(AtTerminal):
    flags = ("--bcrypt-cost=4",)

    def test_a_denied_user_is_told_what_is_missing(self):
        self.put("app/x", "app/x")
        self.screen("kvctl user add root:r; kvctl user add a:a; kvctl role add narrow; kvctl user grant-role a narrow; "
                    "kvctl role grant-permission narrow read app/; kvctl auth enable")
        self.assertRegex(self.screen("kvctl --user a:a get app/x", (NO_PERMISSION,)), '"narrow" .* --prefix')
        self.assertNotIn("hint", self.screen("kvctl --user a:a get other", (NO_PERMISSION,)))


class SettingsFiles(AtTerminal):
    def test_one_that_cannot_be_read_is_not_an_absent_one(self):
        file = self.directory / "kvd/kvctl.conf"
        file.parent.mkdir()
        file.symlink_to(file)  # which root cannot read either
        saved = {"XDG_CONFIG_HOME": str(self.directory)}
        # These commands lack their arguments, so that none of them reaches the default endpoint.
        self.kvctl("put", code=NO_INPUT, KVCTL_ENDPOINTS=None, **saved)
        self.assertIn(f"Error: {file} cannot be read", self.stderr)
        self.kvctl("del", "--dry-run", code=NO_INPUT, KVCTL_ENDPOINTS=None, **saved)
        for reader in (("get",), ("role", "get")):
            self.kvctl(*reader, code=USAGE, KVCTL_ENDPOINTS=None, **saved)
            self.assertIn(f"warning: {file} cannot be read", self.stderr)
        self.kvctl("put", "k", "v", **saved)
        self.assertIn(f"warning: {file} cannot be read", self.stderr)
        file.unlink()
        file.symlink_to("gone")
        for variables in (saved, {"KVCTL_CONFIG": str(file)}):
            self.kvctl("put", code=NO_INPUT, KVCTL_ENDPOINTS=None, **variables)
            self.assertIn('it is a broken symbolic link to "gone"', self.stderr)

    def test_a_semicolon_begins_no_comment(self):
        file = self.directory / "settings"
        file.write_text("name = a ; me\n")
        self.assertIn("comments begin with #", self.screen("kvd config check --config-file settings", (os.EX_CONFIG,)))
        self.assertIn("no file was read", self.screen("kvd config check"))
        file.write_text(f"endpoints = {self.server.endpoint}\nuser = a:b ; me\n")
        file.chmod(0o600)
        self.assertIn("the text from ; on", self.screen("KVCTL_CONFIG=settings kvctl put k v", KVCTL_ENDPOINTS=None))

    def test_a_second_choice_of_the_context_is_refused(self):
        (self.directory / "choices").write_text(f"context = a\ncontext = b\n[b]\nendpoints = {self.server.endpoint}\n")
        self.assertIn("line 2: the context is chosen again",
                      self.screen("KVCTL_CONFIG=choices kvctl put k v", (os.EX_CONFIG,), KVCTL_ENDPOINTS=None))


if __name__ == "__main__":
    unittest.main()
