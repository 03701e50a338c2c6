#!/usr/bin/env python3
"""kvctl with authentication: users, roles, passwords, and commands that run longer than their token is valid.

With KVD_TEST_SERVER=etcd, the tests run against Debian's etcd.
"""

import json
import os
import re
import select
import signal
import subprocess
import time
import unittest

from cli_test import CONFLICT, NO, OK, SERVER_KIND, USAGE
from long_running_test import LongRunningTestCase

import stopwatch
import testenv
from cluster import Cluster
from server import flags_for_users
from terminal import Terminal
from waiting import wait_until

NO_PERMISSION = 77
FLAGS = ("--bcrypt-cost=4", *flags_for_users(SERVER_KIND))
NO_USER = {"KVCTL_USER": "", "KVCTL_PASSWORD": ""}


class KvctlTerminal(Terminal):
    """Runs kvctl in a terminal. Standard output and error are read from pipes."""

    def __init__(self, environment: dict, arguments: tuple):
        super().__init__([testenv.binary("kvctl"), *arguments], stdout=subprocess.PIPE, stderr=subprocess.PIPE, env=environment)

    def answer(self, prompt: bytes, line: bytes) -> None:
        """Types `line` when `prompt` has appeared."""
        self.wait_for(re.escape(prompt) + b"$")
        self.type(line)

    def end(self) -> tuple:
        out, err = self.process.communicate(timeout=30 * testenv.time_scale())
        while select.select([self.terminal], [], [], 0)[0]:
            try:
                self.read()
            except OSError:  # the terminal has no process any more
                break
        os.close(self.terminal)
        return self.process.returncode, out, err.decode()


class AuthCommands(LongRunningTestCase):
    """The commands about users and roles. Authentication is off, so no command needs a login."""

    flags = FLAGS

    def run_both(self, *arguments, stdin=b"") -> tuple:
        """Runs a command with etcdctl and with kvctl, and returns both outputs.

        X in the arguments stands for a name, which differs between the two. In the outputs it is replaced by X again.
        """
        outputs = []
        for tool, name in (("etcdctl", "et"), ("kvctl", "kv")):
            program = testenv.binary("kvctl") if tool == "kvctl" else testenv.tool(tool, "etcd-client")
            done = self.run_raw([program, *(a.replace("X", name) for a in arguments)], stdin,
                                ETCDCTL_ENDPOINTS=self.server.endpoint)
            self.assertEqual(done.returncode, OK, done.stderr.decode())
            outputs.append(re.sub(r"\b(et|kv)\b", "X", done.stdout.decode()).replace("/et/", "/X/").replace("/kv/", "/X/"))
        return tuple(outputs)

    def assert_same_output(self, *arguments, stdin=b"") -> None:
        theirs, ours = self.run_both(*arguments, stdin=stdin)
        self.assertEqual(ours, theirs, arguments)
        self.assertNotEqual(ours, "")

    def test_outputs_equal_those_of_etcdctl(self):
        for form in ("simple", "json", "fields"):
            with self.subTest(form=form):
                out = ("-w", form)
                self.assert_same_output("user", "add", "X:secret", *out)
                self.assert_same_output("user", "passwd", "X", "--interactive=false", *out, stdin=b"other\n")
                self.assert_same_output("role", "add", "X", *out)
                self.assert_same_output("role", "get", "X", *out)
                self.assert_same_output("role", "grant-permission", "X", "readwrite", "a", *out)
                self.assert_same_output("role", "grant-permission", "X", "READ", "b", "c", *out)
                self.assert_same_output("role", "grant-permission", "X", "write", "p/", "--prefix", *out)
                self.assert_same_output("role", "grant-permission", "X", "read", "z", "--from-key", *out)
                for role in ("et", "kv"):
                    self.kvctl("role", "grant-permission", role, "write", "", "--prefix", "--all")
                self.assert_same_output("role", "get", "X", *(out if form == "fields" else ()))
                self.assert_same_output("user", "grant-role", "X", "X", *out)
                self.assert_same_output("user", "get", "X", *(out if form != "fields" else ()))
                self.assert_same_output("user", "get", "X", "--detail", *out)
                for rest in (("a",), ("b", "c"), ("p/", "--prefix"), ("z", "--from-key"), ("", "--from-key")):
                    self.assert_same_output("role", "revoke-permission", "X", *rest, *out)
                self.assert_same_output("user", "revoke-role", "X", "X", *out)
                self.assertEqual(self.kvctl("user", "list", "-w", "simple"), self.etcdctl("user", "list"))
                self.assertEqual(self.kvctl("role", "list", "-w", form), self.etcdctl("role", "list", "-w", form))
                self.assertEqual(self.kvctl("user", "list", "-w", "json"), self.etcdctl("user", "list", "-w", "json"))
                self.assert_same_output("role", "delete", "X", *out)
                self.assert_same_output("user", "delete", "X", *out)

    def test_json_of_a_role(self):
        self.kvctl("role", "add", "json")
        self.kvctl("role", "grant-permission", "json", "write", "k", "--prefix")
        self.assertEqual(self.kvctl("role", "get", "json", "-w", "json"), self.etcdctl("role", "get", "json", "-w", "json"))
        self.assertEqual(json.loads(self.kvctl("role", "get", "json", "-w", "json"))["perm"],
                         [{"permType": 1, "key": "aw==", "range_end": "bA=="}])

    def test_exit_codes_say_what_was_wrong(self):
        self.kvctl("user", "add", "twice:x")
        self.kvctl("role", "add", "twice")
        for code, words in ((CONFLICT, "user add twice:x"), (CONFLICT, "role add twice"), (NO, "user get nobody"),
                            (NO, "role get nothing"), (NO, "user delete nobody"), (NO, "user grant-role twice nothing"),
                            (NO, "user revoke-role twice twice"), (NO, "role revoke-permission twice k"),
                            (CONFLICT, "auth enable"), (USAGE, "role grant-permission twice execute k"),
                            (USAGE, "role grant-permission twice read k l --prefix"), (USAGE, "user add :x"),
                            (USAGE, "user add empty:"), (USAGE, "user list -w table"), (USAGE, "user add x:y -w raw"),
                            (USAGE, "user"), (USAGE, "user add")):
            self.kvctl(*words.split(), code=code)
        self.assertNotIn(b"x\n", self.kvctl("user", "list"))

    def test_where_a_new_password_comes_from(self):
        self.kvctl("user", "add", "flag", "--new-user-password", "a:b")
        self.kvctl("user", "add", "piped", "--interactive=false", stdin=b"two words\nand no more")
        self.kvctl("user", "add", "none", "--no-password")
        self.kvctl("user", "add", "nothing", "--interactive=false", code=USAGE)
        self.kvctl("user", "add", "nothing", "--interactive=false", stdin=b"\n", code=USAGE)
        self.kvctl("user", "add", "both", "--no-password", "--new-user-password=x", code=USAGE)
        self.assertEqual({b"flag", b"piped", b"none"} - set(self.kvctl("user", "list").split()), set())

    def test_a_new_password_is_asked_for_twice_and_not_shown(self):
        first, again = b"Password of typist: ", b"Type password of typist again for confirmation: "
        terminal = KvctlTerminal(self.environment(), ("user", "add", "typist"))
        terminal.answer(first, b"hidden\n")
        terminal.answer(again, b"hidden\n")
        self.assertEqual(terminal.end(), (OK, b"User typist created\n", ""))
        self.assertNotIn(b"hidden", terminal.shown)
        terminal = KvctlTerminal(self.environment(), ("user", "passwd", "typist"))
        terminal.answer(first, b"one\n")
        terminal.answer(again, b"another\n")
        self.assertEqual(terminal.end(), (USAGE, b"", "Error: the passwords do not match\n"))

    def test_a_signal_ends_the_password_prompt(self):
        terminal = KvctlTerminal(self.environment(), ("user", "add", "typist2"))
        terminal.answer(b"Password of typist2: ", b"half\x03")
        self.assertEqual(terminal.end()[0], -2)


class AuthEnabledTestCase(LongRunningTestCase):
    """Base class: authentication is on, with the users root and alice.

    alice may read and write keys below alice/ and locks/, and read those below shared/.
    """

    flags = FLAGS

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        test = cls("kvctl")
        for words in ("user add root:rootpw", "user add alice:alicepw", "role add alice",
                      "role grant-permission alice readwrite alice/ --prefix",
                      "role grant-permission alice readwrite locks/ --prefix",
                      "role grant-permission alice read shared/ --prefix",
                      "user grant-role alice alice", "auth enable"):
            test.kvctl(*words.split(), **NO_USER)

    def environment(self, **extra):
        return super().environment(**({"KVCTL_USER": "alice:alicepw"} | extra))

    def root(self, *arguments, **more):
        return self.kvctl(*arguments, "--user=root:rootpw", **more)

    def invalidate_tokens(self, user: str = "alice") -> None:
        """Invalidates all tokens of the user, by setting the password again."""
        self.root("user", "passwd", user, "--interactive=false", stdin=f"{user}pw\n".encode())


class Login(AuthEnabledTestCase):
    def test_name_and_password_come_from_anywhere(self):
        for words, environment in ((("--user=alice:alicepw",), {}), (("--user=alice", "--password=alicepw"), {}),
                                   ((), {"KVCTL_USER": "alice", "KVCTL_PASSWORD": "alicepw"}),
                                   ((), {"KVCTL_USER": "alice:alicepw"}),
                                   ((), {"ETCDCTL_USER": "alice:alicepw"}),
                                   (("--password=alicepw",), {"KVCTL_USER": "alice"})):
            with self.subTest(words=words, environment=environment):
                self.kvctl("put", "alice/x", "1", *words, **(NO_USER | environment))

    def test_a_missing_permission_exits_with_77_and_changes_nothing(self):
        before = self.revision()
        for words in (("put", "shared/x", "1"), ("get", "other"), ("del", "--range", "alice/", "zoo"), ("get", "", "--prefix"),
                      ("put", "alice/x", "1", "--user=alice:wrong"), ("put", "alice/x", "1", "--user=nobody:x"),
                      ("cas", "shared/x", "a", "b"), ("incr", "shared/n"), ("ls",), ("user", "list"),
                      ("auth", "disable"), ("snapshot", "save", "/dev/null"), *self.refused_only_by_kvd()):
            with self.subTest(words=words):
                self.kvctl(*words, code=NO_PERMISSION)
                self.assertNotIn("alicepw", self.stderr)
        self.kvctl("txn", stdin=b'\nput alice/x 2\nget other\n\n\n', code=NO_PERMISSION)
        self.kvctl("put", "alice/x", "1", code=NO_PERMISSION, **NO_USER)
        self.assertEqual(self.revision(), before)

    def refused_only_by_kvd(self) -> tuple:
        """Commands that only kvd refuses.

        etcd 3.4 lets every user compact, and lets a user who may read a range watch everything from its beginning on.
        """
        return () if self.kind == "etcd" else (("compaction", "1"), ("watch", "alice/", "--from-key", "--once"))

    def revision(self) -> int:
        return json.loads(self.root("get", "no such key", "-w", "json", "--allow-missing"))["header"]["revision"]

    def test_the_password_is_asked_for_on_a_terminal(self):
        terminal = KvctlTerminal(self.environment(**NO_USER), ("put", "alice/t", "1", "--user=alice"))
        terminal.answer(b"Password of alice: ", b"alicepw\n")
        self.assertEqual(terminal.end(), (OK, b"OK\n", ""))
        self.assertNotIn(b"alicepw", terminal.shown)
        done = self.run_raw([testenv.tool("setsid", "util-linux"), testenv.binary("kvctl"), "get", "x", "--user=alice"], **NO_USER)
        self.assertEqual((done.returncode, done.stdout), (USAGE, b""))

    def test_commands_without_a_server_need_no_password(self):
        terminal = KvctlTerminal(self.environment(KVCTL_USER="alice"), ("version",))
        self.assertEqual(terminal.end()[0], OK)
        self.assertEqual(terminal.shown, b"")

    def test_no_message_contains_the_password(self):
        self.kvctl("put", "alice/x", "1", "--debug")
        self.assertIn("/etcdserverpb.Auth/Authenticate", self.stderr)
        self.assertNotIn("alicepw", self.stderr)
        self.kvctl("put", "alice/x", "--passwort=alicepw", code=USAGE)
        self.assertNotIn("alicepw", self.stderr)

    def test_users_may_read_their_own_roles(self):
        self.assertEqual(self.kvctl("user", "get", "alice"), b"User: alice\nRoles: alice\n")
        self.assertIn(b"shared/", self.kvctl("user", "get", "alice", "--detail"))
        self.kvctl("user", "get", "root", code=NO_PERMISSION)
        self.assertEqual(self.root("role", "get", "root"),
                         b"Role root\nKV Read:\n\t[, <open ended>\nKV Write:\n\t[, <open ended>\n")

    @unittest.skipIf(SERVER_KIND == "etcd", "3.4 has no AuthStatus")
    def test_status(self):
        out = self.root("auth", "status")
        self.assertRegex(out.decode(), r"^Authentication Status: true\nAuthRevision: \d+\n$")
        said = json.loads(self.root("auth", "status", "-w", "json"))
        self.assertIs(said["enabled"], True)
        self.assertEqual(self.kvctl("auth", "status"), out)

    def test_looking_at_the_cluster(self):
        self.root("endpoint", "health")
        self.root("endpoint", "status")
        self.root("member", "list")
        self.kvctl("wait", "leader")

    def test_every_user_may_see_the_load_but_not_the_keys(self):
        self.kvctl("doctor")
        writer = self.start("bench", "put", "--prefix=secret/", "--duration=120s", "--user=root:rootpw")
        self.shell("until kvctl --user root:rootpw get secret/ --prefix --limit 1 >/dev/null; do :; done")
        said = self.kvctl("top", "--count=1", "--interval=500ms", "--prefixes").decode()
        writer.end(signal.SIGTERM)
        self.assertIn("n1      leader", said)
        self.assertRegex(said, "(?m)^PREFIX: .*permission denied$")


class InvalidatedTokens(AuthEnabledTestCase):
    """Commands that continue after their token has become invalid."""

    def test_a_watch_continues_at_a_server_that_has_lost_its_tokens(self):
        revision = int(self.root("put", "alice/w", "before", "--print-rev"))
        watch = self.start("watch", "alice/w", "--rev", str(revision + 1), "--count", "2")
        self.root("put", "alice/w", "one")
        wait_until(lambda: b"one" in watch.out, "the watch is established")
        self.server.kill()
        self.server.start().wait_healthy(30)
        self.root("put", "alice/w", "two")
        self.assertEqual(watch.end(), OK, watch.err)
        self.assertIn(b"two", watch.out)

    def test_a_lock_is_kept_and_released(self):
        lock = self.start("lock", "locks/a", "--ttl", "2")
        lock.wait_for(b"locks/a")
        waiting = self.start("lock", "locks/a", "--ttl", "2")
        for _ in range(4):
            self.invalidate_tokens()
            time.sleep(1)  # the lease of two seconds must be kept alive in spite of this
        self.assertIsNone(lock.process.poll(), lock.err)
        self.assertEqual(waiting.out, b"")
        lock.end(15)
        waiting.wait_for(b"locks/a")
        waiting.end(15)

    def test_an_election(self):
        leader = self.start("elect", "locks/e", "me", "--ttl", "2")
        leader.wait_for(b"me")
        self.invalidate_tokens()
        observer = self.start("elect", "-l", "locks/e")
        observer.wait_for(b"me")
        self.invalidate_tokens()
        observer.process.send_signal(signal.SIGSTOP)  # the next leader is gone when the observer learns of it
        leader.end(15)
        self.kvctl("elect", "locks/e", "other", "--", "true")
        observer.process.send_signal(signal.SIGCONT)
        observer.wait_for(b"other")

    @stopwatch.repeated_after_stall
    def test_leases(self):
        lease = self.kvctl("lease", "grant", "3").split()[1].decode()
        keeper = self.start("lease", "keep-alive", lease)
        renewed = lambda count: lambda said: said.count(b"keepalived") >= count  # noqa: E731
        keeper.wait_for(renewed(1))
        self.invalidate_tokens()
        keeper.wait_for(renewed(3))
        run = self.start("lease", "run", "--ttl", "2", "--", "sh", "-c",
                         "kvctl put alice/leased x --lease $KV_LEASE && echo there && sleep 4 && kvctl get alice/leased")
        run.wait_for(b"there")
        self.invalidate_tokens()
        self.assertEqual(run.end(), OK, run.err)

    def test_a_mirror_with_users_on_both_sides(self):
        with Cluster(self.kind, 1, FLAGS) as other:
            there = {"KVCTL_ENDPOINTS": other.servers[0].endpoint}
            for words in ("user add root:rootpw", "auth enable"):
                self.kvctl(*words.split(), **NO_USER, **there)
            self.root("put", "alice/m1", "1")
            mirror = self.start("make-mirror", other.servers[0].endpoint, "--prefix=alice/m", "--dest-user=root:rootpw")

            def arrived(key):
                found = self.run_raw([testenv.binary("kvctl"), "get", key, "--user=root:rootpw"], **there)
                return found.returncode == OK

            wait_until(lambda: arrived("alice/m1"), "the first copy")
            self.invalidate_tokens()
            self.kvctl("user", "passwd", "root", "--interactive=false", "--user=root:rootpw", stdin=b"rootpw\n", **there)
            self.root("put", "alice/m2", "1")
            wait_until(lambda: arrived("alice/m2"), "what came after the tokens ended")
            mirror.end(15)

    def test_a_benchmark_loses_nothing(self):
        for words in ("put --prefix alice/b --total 300", "watch --prefix alice/c --streams 2 --duration 3s",
                      "lease-keep-alive --duration 3s"):
            with self.subTest(words=words):
                bench = self.start("bench", *words.split(), "-w", "json", "--connections", "2")
                while bench.process.poll() is None:
                    self.invalidate_tokens()
                self.assertEqual(bench.end(), OK, bench.err + bench.out.decode())

    def test_snapshots_are_for_root(self):
        if self.kind == "kvd":
            self.root("snapshot", "save", str(self.directory / "backup"))
        self.kvctl("snapshot", "save", str(self.directory / "stolen"), code=NO_PERMISSION)
        self.assertFalse((self.directory / "stolen").exists())

    def test_waiting_for_a_key(self):
        wait = self.start("wait", "key", "alice/wait", "--timeout", "20s")
        self.invalidate_tokens()
        self.root("put", "alice/wait", "1")
        self.assertEqual(wait.end(), OK, wait.err)


class ShortTokens(AuthEnabledTestCase):
    """Tokens become invalid when they are not used for a second."""

    flags = (*FLAGS, "--auth-token-ttl=1")

    def test_keepalives_continue_after_another_login(self):
        lease = self.kvctl("lease", "grant", "9").split()[1].decode()
        keeper = self.start("lease", "keep-alive", lease)  # sends a keepalive every three seconds
        keeper.wait_for(lambda said: said.count(b"keepalived") >= 3)


if __name__ == "__main__":
    unittest.main(verbosity=2)
