#!/usr/bin/env python3
"""kvctl for workers and services: consume, register, and the limits of waits.

With KVD_TEST_SERVER=etcd, the tests run against Debian's etcd.
"""

import json
import signal
import time
import unittest

from cli_test import NO, OK, TIMEOUT, USAGE
from kvctl_users_test import FLAGS, NO_PERMISSION
from long_running_test import LOST, Command, LongRunningTestCase
from shell_test import is_running

import testenv
from waiting import wait_until

ECHO = ("--", "echo")
# Prints its job, and then waits for the key go/JOB.
GATED = ("--", "sh", "-c", 'echo "$0"; exec kvctl wait key "go/$0" >/dev/null')


class WorkersTestCase(LongRunningTestCase):
    def environment(self, **extra):
        return super().environment(**{"KVCTL_TIMEOUT": "60s"} | extra)

    def add(self, prefix, *jobs):
        self.kvctl("txn", stdin=("\n" + "".join(f"put {prefix}{job} {job}\n" for job in jobs) + "\n\n").encode())

    def keys(self, prefix):
        return self.kvctl("get", prefix, "--prefix", "--keys-only", "--allow-missing").decode().split()

    def lease_of(self, key):
        return f"{json.loads(self.kvctl('get', key, '-w', 'json'))['kvs'][0]['lease']:016x}"


class Consume(WorkersTestCase):
    def test_workers_run_different_jobs_and_end_only_when_none_is_left(self):
        self.add("share/", "s1", "s2")
        first = self.start("consume", "share/", "--ttl=600", *GATED)
        first.wait_for(b"s1")
        second = self.start("consume", "share", "--prefix", "--ttl=600", *GATED)
        second.wait_for(b"s2")
        self.assertEqual(self.kvctl("consume", "share/", "--wait=200ms", *ECHO, code=TIMEOUT), b"")
        self.add("go/", "s2")
        wait_until(lambda: self.keys("share/") == ["share/s1", "share/s1.kvctl-claim"], "the second job is done")
        self.assertIsNone(second.process.poll())
        self.add("go/", "s1")
        self.assertEqual([(one.end(), one.out) for one in (first, second)], [(OK, b"s1\n"), (OK, b"s2\n")])
        self.assertEqual(self.keys("share/"), [])

    def test_each_job_runs_once_among_many_workers(self):
        jobs = [f"{number:02}" for number in range(40)]
        self.add("many/", *jobs)
        workers = [self.start("consume", "many/", "--ttl=600", *ECHO) for _ in range(4)]
        self.assertEqual([one.end() for one in workers], [OK] * 4)
        self.assertEqual(sorted(b"".join(one.out for one in workers).decode().split()), jobs)
        self.assertEqual(self.keys("many/"), [])

    def test_the_successor_of_a_dead_worker_keeps_the_order(self):
        self.add("order/", "o1", "o2", "o3")
        dead = self.start("consume", "order/", "--ttl=600", *GATED)
        dead.wait_for(b"o1")
        dead.end(signal.SIGKILL)
        successor = self.start("consume", "order/", "--ttl=600", *ECHO)
        self.kvctl("wait", "key", "order/o1.kvctl-claim", "--value=", "--timeout=60s")
        self.kvctl("lease", "revoke", self.lease_of("order/o1.kvctl-claim"))
        self.assertEqual((successor.end(), successor.out), (OK, b"o1\no2\no3\n"))

    def test_a_job_that_was_added_meanwhile_takes_its_place_in_the_order(self):
        self.add("rank/", "5", "7")
        self.kvctl("put", "rank/5.kvctl-claim", "a copy without a lease")
        spawn = 'echo "$0"; case $0 in 5) kvctl put rank/1 1 ;; 7) kvctl put rank/9 9 ;; esac >&2'
        self.assertEqual(self.kvctl("consume", "rank/", "--ttl=600", "--", "sh", "-c", spawn), b"5\n1\n7\n9\n")

    def test_a_follower_takes_new_jobs_and_leaves_an_interrupted_one(self):
        worker = self.start("consume", "follow/", "--follow", "--ttl=600", *GATED)
        self.add("go/", "f1")
        self.add("follow/", "f1")
        wait_until(lambda: not self.keys("follow/"), "the queue is empty")
        self.add("follow/", "f2")
        worker.wait_for(b"f1\nf2\n")
        self.assertEqual((worker.end(signal.SIGTERM), self.keys("follow/")), (-signal.SIGTERM, ["follow/f2"]))

    def test_a_lost_claim_ends_the_command_and_is_no_failure_of_the_job(self):
        self.add("lost/", "l1")
        worker = self.start("consume", "lost/", "--ttl=3", "--failed=lost-failed/", "--",
                            "sh", "-c", 'kvctl lease revoke "$(kvctl get "$KV_KEY.kvctl-claim" -w jsonl --hex | jq -r .lease)"; sleep 600')
        self.assertEqual(worker.end(), LOST)
        self.assertEqual([key for key in self.keys("lost") if not key.endswith("claim")], ["lost/l1"])


class Register(WorkersTestCase):
    def test_the_key_exists_only_while_the_check_succeeds(self):
        check = self.directory / "check"

        def becomes(script, keys):
            (self.directory / "next").write_text(script)
            (self.directory / "next").replace(check)
            wait_until(lambda: self.keys("checked") == keys, script)

        becomes("echo not yet; exit 3", [])
        service = self.start("register", "checked", "up", "--ttl=600", f"--check=sh {check}", "--check-interval=50ms",
                             "--check-timeout=10m", "--", "sh", "-c", "echo began; exec sleep 600")
        service.wait_for(b"began")
        service.wait_for(b"the check fails: exit code 3: not yet", "err")
        self.assertEqual(self.keys("checked"), [])
        for script, keys in (("true", ["checked"]), ("false", []), ("true", ["checked"])):
            becomes(script, keys)
        becomes(f"touch {check}.hangs; sleep 600", ["checked"])
        wait_until((self.directory / "check.hangs").exists, "a check hangs")
        self.assertEqual((service.end(signal.SIGTERM), self.keys("checked")), (-signal.SIGTERM, []))

    def test_a_check_that_hangs_is_killed_and_fails(self):
        hangs = self.directory / "hangs"
        self.start("register", "hung", "up", "--ttl=600", "--check-interval=50ms", f"--check-timeout={0.5 * testenv.time_scale()}s",
                   f"--check=[ ! -e {hangs} ] || {{ trap '' TERM; sleep 600 & echo $! >>{hangs}; wait; }}")
        wait_until(lambda: self.keys("hung"), "it is registered")
        hangs.touch()
        wait_until(lambda: not self.keys("hung") and hangs.read_text(), "the key is deleted")
        wait_until(lambda: not is_running(hangs.read_text().split()[0]), "the child of the check has ended")


class Limits(WorkersTestCase):
    def test_only_the_command_line_limits_a_wait(self):
        self.add("busy/", "holder")
        self.kvctl("rollout", "run", "stuck", "--machine=a", "--", "false", code=NO)
        lines = ("lock busy {} -- true", "elect busy me {} -- true", "rollout run stuck --machine=b {} -- true", "wait key later {}",
                 "watch later --once {}", "consume none/ --follow {} -- true")
        limited = [self.start(*line.format("--timeout=300ms").split()) for line in lines]
        for command in limited:
            self.assertIn(command.end(), (TIMEOUT, 69, 75), command.err)  # on a slow machine, the first request can time out
        since = f"--rev={self.revision() + 1}"
        saved = self.directory / "kvctl.conf"
        saved.write_text(f"endpoints = {self.server.endpoint}\ntimeout = 1ms\n")
        patient = [self.start("wait", "key", "later", KVCTL_CONFIG=str(saved), KVCTL_TIMEOUT="", KVCTL_ENDPOINTS=None),
                   self.start("wait", "key", "later", KVCTL_TIMEOUT="1ms"), self.start("wait", "key", "later", "--command-timeout=1ms"),
                   self.start("watch", "later", "--once", "--keep-going", since, KVCTL_TIMEOUT="1s")]
        time.sleep(1.5)
        self.assertEqual([one.process.poll() for one in patient], [None] * 4)
        self.kvctl("put", "later", "1")
        self.assertEqual([one.end() for one in patient], [OK] * 4)

    def test_elect_gives_up_like_lock(self):
        self.add("led/", "leader")
        for options, code in (("--no-wait", NO), ("--wait=100ms", TIMEOUT), ("--no-wait -E 9", 9), ("--no-wait --wait=1s", USAGE)):
            self.assertEqual(self.kvctl("elect", "led", "me", *options.split(), "--", "echo", "ran", code=code), b"")
        self.assertEqual(self.keys("led/"), ["led/leader"])

    def test_the_ttl_of_an_election_is_that_of_a_lock_except_for_etcdctl(self):
        (self.directory / "etcdctl").symlink_to(testenv.binary("kvctl"))
        for program, ttl in ((testenv.binary("kvctl"), b"TTL(10s)"), (self.directory / "etcdctl", b"TTL(60s)")):
            self.started.append(Command([program, "elect", "ttl", "me"], self.environment()))
            key = self.started[-1].wait_for(b"\nme\n").split()[0]
            self.assertIn(ttl, self.kvctl("lease", "timetolive", key.removeprefix(b"ttl/")))
            self.started[-1].end(signal.SIGTERM)


class Slips(WorkersTestCase):
    def test_empty_variables_and_surplus_words_change_nothing(self):
        self.add("q/", "1")
        before = self.revision()
        for line in ("lock '' -- true", "elect '' me -- true", "elect e '' -- true", "register k '' -- true", "register k/ v -- true",
                     "lock l --", "elect e me --", "register k v --", "rollout run r -- ''", "consume q/ -- ''", "lease run -- ''",
                     "register k two words -- true", "elect e two words -- true", "rollout run two words -- true",
                     "lock two words -- true", "consume q/ r/ -- true", "consume q -- true", "consume q/ --failed bad -- false",
                     "register k v --check= -- true", "register k v --check-timeout=1s -- true",
                     "register k v --check=true --check-interval=0 -- true"):
            self.shell(f"kvctl {line}", code=USAGE)
        self.assertEqual(self.revision(), before)
        self.assertEqual(self.shell("kvctl register k --value= --ttl=600 -- kvctl wait key k --value="), "k\n\n")

    def test_a_decimal_id_is_not_reported_as_expired(self):
        self.kvctl("lease", "grant", "600", "--id=dec:100")
        self.assertEqual(self.kvctl("lease", "timetolive", "100", code=NO), b"")
        self.assertIn("write dec:100", self.stderr)


class Users(WorkersTestCase):
    flags = FLAGS

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls().shell("set -e; kvctl user add root:root; kvctl user add web:old; kvctl user add worker:w; kvctl role add own\n"
                    "kvctl role grant-permission own readwrite own/ --prefix; kvctl user grant-role web own\n"
                    "kvctl user grant-role worker own; kvctl auth enable")

    def test_a_worker_needs_no_permission_outside_of_its_prefix(self):
        self.kvctl("put", "own/jobs/1", "a", "--user=worker:w")
        self.assertEqual(self.kvctl("consume", "own/jobs/", "--ttl=600", "--user=worker:w", *ECHO), b"a\n")

    def test_a_refusal_names_the_prefix_for_failed_jobs_too(self):
        self.kvctl("put", "own/failing/1", "a", "--user=worker:w")
        self.kvctl("consume", "own/failing/", "--failed=other/", "--ttl=600", "--user=worker:w", "--", "false", code=77)
        self.assertIn('prefix "own/failing/", or prefix "other/"', self.stderr)

    def test_a_service_with_a_check_does_not_start_if_its_key_is_refused(self):
        self.assertEqual(self.kvctl("register", "other", "up", "--check=false", "--user=worker:w", *ECHO, code=NO_PERMISSION), b"")

    def test_a_user_who_may_only_write_a_key_can_register_it(self):
        self.kvctl("role", "grant-permission", "own", "write", "blind", "--user=root:root")
        self.kvctl("register", "blind", "up", "--ttl=600", "--user=worker:w", "--", "true")

    def test_a_carriage_return_in_a_refused_password_is_pointed_out(self):
        self.kvctl("get", "own/k", "--user=worker", "--password=w\r", code=NO_PERMISSION)
        self.assertIn("carriage return", self.stderr)

    def test_register_gives_up_on_a_refused_password(self):
        alone = self.start("register", "own/alone", "up", "--ttl=1", "--user=web:old")
        self.kvctl("wait", "key", "own/alone", "--user=root:root")
        self.kvctl("user", "passwd", "web", "--interactive=false", "--user=root:root", stdin=b"new\n")
        self.assertEqual(alone.end(seconds=90), NO_PERMISSION)
        self.assertIn("is no longer registered", alone.err)


if __name__ == "__main__":
    unittest.main()
