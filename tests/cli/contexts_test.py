#!/usr/bin/env python3
"""Contexts in all commands that reach a cluster. Both clusters have the same password, so a login shows that it was sent."""

import os
import subprocess
import unittest
from pathlib import Path

from cli_test import NO, NO_PERMISSION, OK, USAGE, KvctlTestCase

import testenv
from cluster import Cluster
from waiting import wait_until


class TwoClusters(KvctlTestCase):
    flags = ("--bcrypt-cost=4",)

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.other = cls.enterClassContext(Cluster("kvd", 1, cls.flags)).servers[0]
        cls.file = cls.directory / "kvctl.conf"
        text = "context = first\n"
        for name, server in (("first", cls.server), ("second", cls.other)):
            text += f"[{name}]\nendpoints = {server.endpoint}\nuser = root:same\n"
            for line in (f"put name {name}", "user add root:same", "user add guest:guest", "auth enable"):
                subprocess.run([testenv.binary("kvctl"), "--endpoints", server.endpoint, "--timeout=60s", *line.split()],
                               env=testenv.environment(), capture_output=True, check=True)
        cls.file.write_text(f"{text}[guest]\nendpoints = {cls.server.endpoint}\nuser = guest:guest\n")
        cls.file.chmod(0o600)

    def environment(self, **extra):
        return testenv.environment(**{"KVCTL_CONFIG": str(self.file), "KVCTL_TIMEOUT": "60s"} | extra)

    def kvsnap(self, *words, code=OK, **variables):
        done = self.run_raw([testenv.binary("kvsnap"), *words], **variables)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stdout

    def test_no_command_sends_the_password_to_the_other_cluster(self):
        url = f"http://{self.other.endpoint}"
        for source in ({}, {"KVCTL_CONTEXT": "first"}, {"KVCTL_ENDPOINTS": self.server.endpoint, "KVCTL_USER": "root:same"}):
            self.assertEqual(self.kvctl("get", "name", "-w", "raw", **source), b"first")
            self.kvctl("get", "name", "--endpoints", url, code=NO_PERMISSION, **source)
            self.assertIn("not used", self.stderr)
            self.kvsnap("info", url, code=NO_PERMISSION, **source)
            for words in (("diff", "--to-endpoints"), ("make-mirror",), ("restore-keys", "name", "--snapshot")):
                for context in ((), ("--context=first",)):
                    self.kvctl(*words, url, *context, code=NO_PERMISSION, **source)

    def test_a_password_can_come_from_a_file_in_any_source(self):
        url, file, settings = f"http://{self.server.endpoint}", self.directory / "password", self.directory / "with-file.conf"
        file.write_bytes("same\r\n".encode("utf-16"))
        settings.write_text(f"endpoints = {url}\nuser = root\npassword-file = ~/password\n", encoding="utf-16")
        variables = {"KVCTL_ENDPOINTS": url, "KVCTL_USER": "root"}
        for source in (variables | {"KVCTL_PASSWORD_FILE": str(file)}, {"KVCTL_CONFIG": str(settings), "HOME": str(self.directory)}):
            self.assertEqual(self.kvctl("get", "name", "-w", "raw", **source), b"first")
            self.kvsnap("info", url, **source)
            self.kvctl("get", "name", "--endpoints", self.other.endpoint, code=NO_PERMISSION, **source)
        self.kvctl("get", "name", f"--password-file={file}", KVCTL_PASSWORD="wrong", **variables)
        self.kvctl("get", "name", "--password=same", KVCTL_PASSWORD_FILE="missing", **variables)
        self.kvsnap("info", url, f"--password-file={file}", **variables)
        self.kvctl("get", "name", "--password-file=", code=os.EX_NOINPUT, **variables)
        self.kvctl("get", "name", code=os.EX_CONFIG, KVCTL_CONFIG=str(settings), HOME="")
        self.assertIn("only ~/ is expanded", self.stderr)
        for content, cause in ((b"", "first line"), (b"same\nmore\n", "nothing else"), (b"s\xe4me", "not UTF-8"), (b"s\0a\0", "UTF-16")):
            file.write_bytes(content)
            self.kvctl("get", "name", f"--password-file={file}", code=os.EX_DATAERR, **variables)
            self.assertIn(cause, self.stderr)

    def test_a_new_password_is_the_one_that_its_file_shows(self):
        for encoding in ("utf-8-sig", "utf-16"):
            self.kvctl("user", "add", encoding, "--interactive=false", stdin="sécret\r\n".encode(encoding))
            self.kvctl("user", "get", encoding, f"--user={encoding}:sécret")

    def test_no_password_stays_in_the_process_list(self):
        child = ["sh", "-c", "echo $1; read line", "--password", "kept"]
        for login in (["--user", "root:same"], ["--user=root:same"], ["--user=root", "--password", "same"],
                      ["--password=same", "--user", "root"]):
            with subprocess.Popen([testenv.binary("kvctl"), *login, "lock", "listed", "--ttl=600", "--", *child], env=self.environment(),
                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
                self.assertEqual(holder.stdout.readline(), b"kept\n")
                listed = Path(f"/proc/{holder.pid}/cmdline").read_bytes()
            self.assertIn(b"root", listed)
            self.assertNotIn(b"same", listed)

    def test_a_user_in_the_environment_does_not_replace_that_of_a_context(self):
        self.kvctl("del", "name", "--context=guest", code=NO_PERMISSION, ETCDCTL_USER="root:same")
        self.kvsnap("info", "context:guest", code=NO_PERMISSION, KVCTL_USER="root:same")

    def test_a_command_under_a_lock_does_not_silently_use_another_cluster(self):
        words = ("lock", "l", "--ttl=600", "--", testenv.binary("kvctl"), "get", "name", "-w", "raw")
        self.assertEqual((self.kvctl(*words, KVCTL_CONTEXT="second"), self.stderr), (b"second", ""))
        self.assertEqual((self.kvctl("--context=first", *words), self.stderr), (b"first", ""))
        for source in ({}, {"KVCTL_CONTEXT": "first"}, {"KVCTL_ENDPOINTS": self.server.endpoint, "KVCTL_USER": "guest:guest"}):
            self.assertEqual((self.kvctl("--context=second", *words, **source), self.stderr), (b"second", ""), source)
        self.assertEqual(self.kvctl("--context=second", *words, "--context=first"), b"first")
        self.kvctl("--context=second", *words, code=os.EX_CONFIG, ETCDCTL_ENDPOINTS=self.server.endpoint)
        self.kvctl("--context=first", "--endpoints", self.other.endpoint, *words)
        self.assertIn("does not inherit --endpoints", self.stderr)
        self.kvctl("--endpoints", self.other.endpoint, "--user=root:same", *words)
        self.assertIn("does not inherit", self.stderr)

    def test_every_command_that_runs_one_passes_its_context_on(self):
        self.kvctl("--context=second", "put", "jobs/1", "x")
        child = ("--", "/bin/sh", "-c", '"$0" get name -w raw | sed "s/^/in:/"', testenv.binary("kvctl"))
        for line in ("elect e me --ttl=600", "lease run --ttl=600", "register r v --ttl=600", "watch name --rev=1 --once",
                     "consume jobs/"):
            self.assertIn(b"in:second", self.kvctl("--context=second", *line.split(), *child), line)

    def test_kvsnap_uses_contexts_but_only_for_clusters(self):
        self.assertEqual(self.kvsnap("get", f"http://{self.server.endpoint}", "name", "-w", "raw"), b"first")
        self.assertEqual(self.kvsnap("--context=second", "get", f"http://{self.other.endpoint}", "name", "-w", "raw"), b"second")
        self.assertIn(b"~ name", self.kvsnap("diff", "context:first", "context:second", code=NO))
        self.kvsnap("info", "context:", code=USAGE)
        self.kvsnap("backup", str(self.server.data_dir), "--to", str(self.directory / "backups"), "--timeout=60s", KVCTL_CONTEXT="missing")

    def test_the_second_cluster_of_a_command_has_its_own_context(self):
        self.assertIn(b"~ name", self.kvctl("diff", "--to-context=second", code=NO))
        command = [testenv.binary("kvctl"), "make-mirror", "-q", "--dest-context=second", "--dest-prefix=copy/"]
        mirror = self.enterContext(subprocess.Popen(command, env=self.environment()))
        self.addCleanup(mirror.kill)
        wait_until(lambda: b"first" in self.kvctl("export", "--context=second"), "the key is copied")


if __name__ == "__main__":
    unittest.main()
