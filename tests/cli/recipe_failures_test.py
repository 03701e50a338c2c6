#!/usr/bin/env python3
"""Every script of man/guides/shell-recipes.md, as it is printed, against every kind of failure.

A class is a recipe, and its methods are the failures. Each cell has its own server. Arguments select cells: Queue, hangs, Queue.hangs.
"""

import base64
import contextlib
import json
import os
import signal
import subprocess
import sys
import time
import traceback
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from shell_recipes_test import RECIPES
from shell_test import is_running

import stopwatch
import testenv
from cluster import Cluster

# The slowest first.
FAILURES = ("hangs", "outage", "machine_dies", "fails", "is_killed", "unusual_data", "crowd")
CROWD = [f"m{number}" for number in range(100)]
UNUSUAL = (b"", b"\xff\x01\xfe", b"-h", b"--debug", b"--", b"-", b"@file", b"two\nlines\n\n", b"$(exit) *'\"\\", b"x" * 100_000)
LONGER_THAN_THE_TTL = 13
PATIENCE = 120 * testenv.time_scale()
# Stands for every program of the reader. It notes its call, and exits with the code in a file, or waits to be told one.
PROGRAM = """#!/bin/sh
read -r code <../exit-code
printf %s "$1" >"../argument.$$"
if [ "$code" = wait ]; then mkfifo "../gate.$$"; exec 3<>"../gate.$$"; fi
echo "${PWD##*/} $$" >>../calls
if [ "$code" = wait ]; then read -r code <&3; fi
exit "$code"
"""
expect = unittest.TestCase()


class Call(NamedTuple):
    machine: str
    pid: int


def eventually(read, wanted):
    for _ in stopwatch.attempts(PATIENCE, pause=0.25):
        if (found := read()) == wanted:
            return
    expect.assertEqual(found, wanted)


class Recipe:
    """A server, and machines that run one recipe. Each machine is a directory and a process group."""

    title = program = ""

    def __init__(self, cluster):
        self.server, self.directory, self.scripts = cluster.servers[0], cluster.directory, {}
        self.environment = testenv.environment(PATH=testenv.shell_path(), KVCTL_ENDPOINTS=cluster.endpoints, KVCTL_TIMEOUT=f"{PATIENCE}s")
        # Another process writes it: a file cannot be run while a child of another thread still has it open.
        subprocess.run(["sh", "-c", "cat >program; chmod +x program; : >calls"], input=PROGRAM, text=True, cwd=self.directory, check=True)
        self.programs_exit_with("wait")

    def programs_exit_with(self, code):
        (self.directory / "next-code").write_text(f"{code}\n")
        (self.directory / "next-code").replace(self.directory / "exit-code")

    def start(self, *machines, **variables):
        for machine in machines:
            home = self.directory / machine
            if not home.exists():
                home.mkdir()
                (home / self.program).symlink_to("../program")
                (home / "is-healthy").symlink_to(testenv.tool("true", "coreutils"))
            with (home / "errors").open("w") as errors:
                self.scripts[machine] = subprocess.Popen(
                    ["bash", "-euo", "pipefail", "-c", RECIPES[self.title]], cwd=home, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                    stderr=errors, env=self.environment | {"HOSTNAME": machine, "JOB": machine} | variables, start_new_session=True)

    def begin(self, machine, **variables):
        """Starts the script, and returns the call of its program."""
        number = len(self.calls())
        self.start(machine, **variables)
        return self.call(number)

    def exits(self, *machines):
        return [self.scripts[machine].wait(PATIENCE) for machine in machines]

    def run(self, machine, **variables):
        self.start(machine, **variables)
        return self.exits(machine)[0]

    def errors(self, machine):
        return (self.directory / machine / "errors").read_text(errors="replace")

    def calls(self):
        return [Call(machine, int(pid)) for machine, pid in map(str.split, (self.directory / "calls").read_text().splitlines())]

    def call(self, number):
        eventually(lambda: len(self.calls()) > number, True)
        return self.calls()[number]

    def arguments(self):
        return [(self.directory / f"argument.{call.pid}").read_bytes() for call in self.calls()]

    def finish(self, call, code=0):
        with (self.directory / f"gate.{call.pid}").open("r+b", buffering=0) as gate:
            gate.write(b"%d\n" % code)

    def power_off(self, *machines):
        for machine in machines:
            if self.scripts[machine].poll() is None:
                os.killpg(self.scripts[machine].pid, signal.SIGKILL)
                self.scripts[machine].wait()

    def kvctl(self, *words, value=None, codes=(0,)):
        if value == b"":  # put refuses an empty input
            words = (*words, "")
        done = subprocess.run([testenv.binary("kvctl"), *words], input=value or b"", capture_output=True, env=self.environment,
                              check=False)
        expect.assertIn(done.returncode, codes, done.stderr)
        return done.stdout

    def values(self, prefix):
        found = json.loads(self.kvctl("get", prefix, "--prefix", "--sort-by=CREATE", "--allow-missing", "-w", "json"))
        return [base64.b64decode(kv.get("value", "")) for kv in found.get("kvs", [])]

    @contextlib.contextmanager
    def cluster_down(self):
        self.server.kill()
        yield
        time.sleep(LONGER_THAN_THE_TTL)
        self.server.start().wait_healthy(PATIENCE)

    def fails(self):
        self.ends_badly(lambda call: self.finish(call, 7), 7)

    def is_killed(self):
        self.ends_badly(lambda call: os.kill(call.pid, signal.SIGKILL), 137)


class Counter(Recipe):
    title, program = "Counter", "write-invoice"

    def the_next_gets_another_number(self):
        self.finish(self.begin("next"))
        expect.assertEqual((self.exits("next"), self.arguments()), ([0], [b"1", b"2"]))

    def ends_badly(self, end, code):
        end(self.begin("a"))
        expect.assertIn(self.exits("a")[0], (code, 128 - code))  # bash may have replaced itself with its last command
        self.the_next_gets_another_number()

    def hangs(self):
        self.begin("a")
        self.the_next_gets_another_number()

    def machine_dies(self):
        self.begin("a")
        self.power_off("a")
        self.the_next_gets_another_number()

    def outage(self):
        with self.cluster_down():
            self.start("patient")
            expect.assertEqual(self.run("hasty", KVCTL_TIMEOUT="1s"), 69)
        expect.assertEqual(self.call(0).machine, "patient")
        self.the_next_gets_another_number()

    def unusual_data(self):
        for value in (*UNUSUAL, b"1\0", b"%d" % (2**63 - 1)):
            self.kvctl("put", "invoice-number", value=value)
            expect.assertEqual((self.run("a"), self.values("invoice-number"), self.calls()), (65, [value], []))

    def crowd(self):
        self.programs_exit_with(0)
        self.server.pause()  # so that all begin together
        self.start(*CROWD)
        self.server.resume()
        expect.assertEqual(set(self.exits(*CROWD)), {0})
        expect.assertEqual(sorted(map(int, self.arguments())), list(range(1, len(CROWD) + 1)))


class Cron(Recipe):
    title, program = "A cron job that runs once", "report"

    def __init__(self, cluster):
        super().__init__(cluster)
        self.environment["BASH_FUNC_date%%"] = "() { echo 2030-01-01; }"  # the test may run at midnight

    def nobody_repeats_it(self):
        expect.assertEqual((self.run("next"), len(self.calls()), self.values("done/")), (0, 1, [b"a"]))

    def ends_badly(self, end, code):
        end(self.begin("a"))
        expect.assertEqual(self.exits("a"), [code])
        self.nobody_repeats_it()
        self.kvctl("del", "done/report/2030-01-01")
        self.begin("a")

    def hangs(self):
        self.begin("a")
        self.nobody_repeats_it()

    def machine_dies(self):
        self.begin("a")
        self.power_off("a")
        time.sleep(LONGER_THAN_THE_TTL)
        self.nobody_repeats_it()

    def outage(self):
        job = self.begin("a")
        with self.cluster_down():
            self.start("patient")
            expect.assertEqual(self.run("hasty", KVCTL_TIMEOUT="1s"), 69)
        expect.assertIn("no endpoint could be reached", self.errors("hasty"))
        self.finish(job)
        expect.assertEqual(self.exits("a", "patient"), [0, 0])
        self.nobody_repeats_it()

    def unusual_data(self):
        self.programs_exit_with(0)
        for name in UNUSUAL:
            expect.assertEqual((self.run("a", HOSTNAME=name), self.values("done/")), (0, [name]))
            self.kvctl("del", "done/", "--prefix")
        expect.assertEqual(len(self.calls()), len(UNUSUAL))

    def crowd(self):
        self.programs_exit_with(0)
        self.server.pause()
        self.start(*CROWD)
        self.server.resume()
        expect.assertEqual((set(self.exits(*CROWD)), len(self.calls()), set(map(self.errors, CROWD))), ({0}, 1, {""}))


class Leader(Recipe):
    title, program = "Leader", "serve"

    def elect_one_of_two(self):
        service = self.begin("a")
        self.start("b")
        eventually(lambda: self.values("primary/"), [b"a", b"b"])
        return service

    def the_other_takes_over(self, candidates):
        expect.assertEqual(self.call(1).machine, "b")
        eventually(lambda: self.values("primary/"), candidates)
        expect.assertEqual([is_running(call.pid) for call in self.calls()], [False, True])

    def ends_badly(self, end, _):
        end(self.elect_one_of_two())
        self.the_other_takes_over([b"b", b"a"])

    def hangs(self):
        service = self.elect_one_of_two()
        time.sleep(LONGER_THAN_THE_TTL)
        expect.assertEqual(self.calls(), [service])
        self.kvctl("del", self.kvctl("get", "primary/", "--prefix", "--sort-by=CREATE", "--limit=1", "--keys-only").strip())
        self.the_other_takes_over([b"b", b"a"])

    def machine_dies(self):
        self.elect_one_of_two()
        self.power_off("a")
        self.the_other_takes_over([b"b"])

    def outage(self):
        service = self.elect_one_of_two()
        with self.cluster_down():
            eventually(lambda: is_running(service.pid), False)
        self.the_other_takes_over([b"b", b"a"])
        expect.assertNotIn("Error", self.errors("b"))

    def unusual_data(self):
        for name in UNUSUAL:
            service = self.begin("a", HOSTNAME=name)
            expect.assertEqual(self.values("primary/"), [name])
            self.finish(service)
            expect.assertEqual(self.exits("a"), [0])

    def crowd(self):
        self.start(*CROWD)
        first = self.call(0)
        eventually(lambda: len(self.values("primary/")), len(CROWD))
        queue = self.values("primary/")
        expect.assertEqual(self.calls(), [first])
        self.programs_exit_with(0)
        self.finish(first)
        expect.assertEqual((set(self.exits(*CROWD)), [call.machine.encode() for call in self.calls()]), ({0}, queue))


class Registration(Recipe):
    title, program = "Service registration", "serve"

    def are_registered(self, *names):
        eventually(lambda: sorted(self.values("services/web/")), sorted(os.fsencode(name) + b":8080" for name in names))

    def register(self, name="a"):
        service = self.begin("a", HOSTNAME=name)
        self.are_registered(name)
        return service

    def ends_badly(self, end, code):
        end(self.register())
        expect.assertEqual((self.exits("a"), self.values("services/")), ([code], []))

    def hangs(self):
        self.register()
        time.sleep(LONGER_THAN_THE_TTL)
        self.are_registered("a")

    def machine_dies(self):
        self.register()
        self.power_off("a")
        self.are_registered()

    def outage(self):
        self.register()
        with self.cluster_down():
            self.begin("b")
        time.sleep(LONGER_THAN_THE_TTL)  # a key that nobody renews has expired by now
        self.are_registered("a", "b")
        expect.assertEqual([is_running(call.pid) for call in self.calls()], [True, True])

    def unusual_data(self):
        refused = (b"", b"two\nlines\n\n")  # the key would end with a slash, or with white space
        for name in refused:
            expect.assertEqual((self.run("a", HOSTNAME=name), self.calls()), (64, []))
        for name in (one for one in UNUSUAL if one not in refused):
            self.finish(self.register(name))
            expect.assertEqual(self.exits("a"), [0])

    def crowd(self):
        self.start(*CROWD)
        self.are_registered(*CROWD)
        for number in range(len(CROWD)):
            self.finish(self.call(number))
        expect.assertEqual(set(self.exits(*CROWD)), {0})
        self.are_registered()


class Configuration(Recipe):
    title, program = "Configuration on change", "reload"

    def file(self, machine="a", name="app.conf"):
        path = self.directory / machine / name
        return path.read_bytes() if path.exists() else None

    def port(self, machine, name):
        text = self.file(machine, name)
        return text and subprocess.run(["sh"], input=text + b'printf %s "$port"', capture_output=True, check=True).stdout

    def arrives(self, value, machines=("a",)):
        self.programs_exit_with(0)
        self.kvctl("put", "config/port", value=value)
        eventually(lambda: {self.port(one, name) for one in machines for name in ("app.conf", "app.conf.good")}, {value})

    def begin_with_a_good_file(self, machines=("a",)):
        self.programs_exit_with(0)
        self.kvctl("put", "config/port", "80")
        self.start(*machines)
        eventually(lambda: {self.file(one, "app.conf.good") for one in machines}, {b"port=80\n"})

    def reload_a_typo(self):
        self.begin_with_a_good_file()
        self.programs_exit_with("wait")
        self.kvctl("put", "config/port", "typo")
        return self.call(1)

    def ends_badly(self, end, _):
        end(self.reload_a_typo())
        eventually(lambda: "the command failed" in self.errors("a"), True)
        expect.assertEqual(self.file(), b"port=80\n")
        self.arrives(b"90")

    def hangs(self):
        self.ends_badly(lambda call: eventually(lambda: is_running(call.pid), False), None)

    def machine_dies(self):
        reload = self.reload_a_typo()
        self.power_off("a")
        eventually(lambda: is_running(reload.pid), False)
        self.kvctl("put", "config/port", "90")
        self.begin("a")
        expect.assertEqual((self.file(), self.file(name="app.conf.good")), (b"port=90\n", b"port=80\n"))

    def outage(self):
        self.begin_with_a_good_file()
        with self.cluster_down():
            self.start("b", KVCTL_TIMEOUT="1s")
        expect.assertEqual(self.file(), b"port=80\n")
        self.arrives(b"90", "ab")

    def unusual_data(self):
        self.begin_with_a_good_file()
        (self.directory / "a/app.conf").chmod(0o600)
        unfit = (b"\xff\x01\xfe", b"a\0b")
        for value in UNUSUAL:
            if value not in unfit:
                self.arrives(value)
        before = self.file()
        for count, value in enumerate(unfit, 1):
            self.kvctl("put", "config/bad", value=value)
            eventually(lambda: self.errors("a").count("the command failed"), count)
            expect.assertEqual((self.file(), self.errors("a").count('"config/bad": the value')), (before, count))
        self.kvctl("del", "config/bad")
        self.arrives(b"90")
        expect.assertEqual({(self.directory / "a" / name).stat().st_mode & 0o777 for name in ("app.conf", "app.conf.good")}, {0o600})

    def crowd(self):
        self.begin_with_a_good_file(CROWD)
        self.arrives(b"90", CROWD)


class Queue(Recipe):
    title, program = "Queue", "process"

    def jobs(self):
        found = map(json.loads, self.kvctl("get", "jobs/", "--prefix", "-w", "jsonl").splitlines())
        return [one["value"].encode() for one in found if not one["key"].endswith(".kvctl-claim")]

    def begin_one_of_two(self):
        job = self.begin("a")
        self.programs_exit_with(0)
        self.start("b")
        eventually(lambda: len(self.values("worker/")), 2)
        return job

    def is_drained(self, workers, processed, failed=()):
        expect.assertEqual(set(self.exits(*workers)), {0})
        expect.assertEqual((self.arguments(), self.values("jobs/"), self.values("failed-jobs/")), (processed, [], list(failed)))

    def ends_badly(self, end, code):
        end(self.begin_one_of_two())
        self.is_drained("ab", [b"a", b"b"], [b"a"])
        expect.assertIn(f"exit code {code}; moved to", self.errors("a"))

    def hangs(self):
        job = self.begin_one_of_two()
        time.sleep(LONGER_THAN_THE_TTL)
        expect.assertEqual((self.calls(), self.jobs()), ([job], [b"a", b"b"]))
        os.kill(job.pid, signal.SIGTERM)
        self.is_drained("ab", [b"a", b"b"], [b"a"])

    def machine_dies(self):
        self.begin_one_of_two()
        self.power_off("a")
        self.is_drained("b", [b"a", b"a", b"b"])

    def outage(self):
        job = self.begin_one_of_two()
        with self.cluster_down():
            expect.assertEqual(self.run("hasty", KVCTL_TIMEOUT="1s"), 69)
            eventually(lambda: is_running(job.pid), False)
        self.is_drained("ab", [b"a", b"a", b"b"])

    def unusual_data(self):
        self.programs_exit_with(0)
        unfit = (b"a\0b", b"x" * 1_000_000)
        for number, job in enumerate(unfit):
            self.kvctl("put", f"jobs/{number}", value=job)
        expect.assertEqual({self.run("a", JOB=job) for job in UNUSUAL}, {0})
        self.is_drained("a", list(UNUSUAL), unfit)

    def crowd(self):
        self.start(*CROWD)
        first = self.call(0)
        eventually(lambda: len(self.values("worker/")), len(CROWD))
        jobs = self.jobs()
        expect.assertEqual((self.calls(), len(jobs)), ([first], len(CROWD)))
        begun = self.arguments()
        self.programs_exit_with(0)
        self.finish(first)
        self.is_drained(CROWD, begun + [job for job in jobs if job not in begun])


class Rollout(Recipe):
    title, program = "Rolling restart", "restart"

    def states(self):
        return {one["machine"]: one["state"] for one in json.loads(self.kvctl("rollout", "status", "restart", "-w", "json", codes=(0, 1)))}

    def two_are(self, state):
        eventually(self.states, {"a": state, "b": state, "c": "waiting", "d": "waiting"})
        expect.assertEqual(len(self.calls()), 2)

    def begin_two_of_four(self):
        restarts = [self.begin("a"), self.begin("b")]
        self.programs_exit_with(0)
        self.start("c", "d")
        self.two_are("running")
        return restarts

    def is_stopped_and_can_be_resumed(self, state):
        eventually(lambda: f"a ({state}" in self.errors("c"), True)
        self.two_are(state)
        self.kvctl("rollout", "status", "restart", codes=(1,))
        self.start("a")
        expect.assertEqual((self.exits(*"acd"), self.states()), ([0, 0, 0], {"b": state}))
        self.kvctl("rollout", "release", "restart", "b")
        expect.assertEqual(self.values("restart/"), [])

    def ends_badly(self, end, code):
        for restart in self.begin_two_of_four():
            end(restart)
        expect.assertEqual(self.exits("a", "b"), [code, code])
        self.is_stopped_and_can_be_resumed("failed")

    def hangs(self):
        self.begin_two_of_four()
        time.sleep(LONGER_THAN_THE_TTL)
        self.two_are("running")
        self.kvctl("rollout", "release", "restart", "a")
        expect.assertEqual(self.exits("c", "d"), [0, 0])

    def machine_dies(self):
        self.begin_two_of_four()
        self.power_off("a", "b")
        self.is_stopped_and_can_be_resumed("lost")

    def outage(self):
        first, second = self.begin_two_of_four()
        with self.cluster_down():
            self.finish(first)
            expect.assertEqual(self.run("hasty", KVCTL_TIMEOUT="1s"), 69)
        expect.assertEqual((self.exits(*"acd"), self.states()), ([0, 0, 0], {"b": "running"}))
        self.finish(second)
        expect.assertEqual((self.exits("b"), len(self.calls())), ([0], 4))

    def unusual_data(self):
        self.programs_exit_with(7)
        expect.assertEqual([self.run("a", HOSTNAME=name) for name in ("", "a/b")], [64, 64])
        for name in filter(None, UNUSUAL):
            expect.assertEqual((self.run("a", HOSTNAME=name), list(self.states().values())), (7, ["failed"]))
            self.kvctl("rollout", "release", "--", "restart", name)
        self.programs_exit_with("wait")
        restart = self.begin("a")
        self.start("clone", HOSTNAME="a")
        eventually(lambda: "waiting for another run" in self.errors("clone"), True)
        self.finish(restart, 7)
        expect.assertEqual(self.exits("a", "clone"), [7, 2])

    def crowd(self):
        self.start(*CROWD)
        eventually(lambda: len(self.states()), len(CROWD))
        for number in range(5):
            self.call(number + 1)
            expect.assertEqual((list(self.states().values()).count("running"), len(self.calls())), (2, number + 2))
            self.finish(self.call(number))
        last = [self.call(5), self.call(6)]
        self.programs_exit_with(0)
        for restart in last:
            self.finish(restart)
        expect.assertEqual((set(self.exits(*CROWD)), sorted(call.machine for call in self.calls())), ({0}, sorted(CROWD)))


def run_cell(kind, failure):
    began = time.monotonic()
    try:
        with Cluster("kvd", 1) as cluster:
            recipe = kind(cluster)
            try:
                getattr(recipe, failure)()
            except Exception as error:
                error.add_note(str({machine: recipe.errors(machine)[-500:] for machine in recipe.scripts if recipe.errors(machine)}))
                raise
            finally:
                recipe.power_off(*recipe.scripts)
    except Exception:
        print(f"{kind.__name__}.{failure}: {traceback.format_exc()}", flush=True)
        return "FAILED"
    return f"ok {time.monotonic() - began:.0f}s"


def main():
    testenv.tool("jq", "jq")
    kinds = Recipe.__subclasses__()
    expect.assertEqual([kind.title for kind in kinds], list(RECIPES))
    chosen = [(kind, failure) for failure in FAILURES for kind in kinds
              if not sys.argv[1:] or {kind.__name__, failure, f"{kind.__name__}.{failure}"} & set(sys.argv[1:])]
    # Crowds need the CPU, so they take turns. The other cells mostly wait.
    with ThreadPoolExecutor(14) as waiting, ThreadPoolExecutor(1) as busy:
        cells = {cell: (busy if cell[1] == "crowd" else waiting).submit(run_cell, *cell) for cell in chosen}
    results = {cell: future.result() for cell, future in cells.items()}
    for row in [("", *FAILURES), *((kind.__name__, *(results.get((kind, failure), "-") for failure in FAILURES)) for kind in kinds)]:
        print("".join(f"{text:15}" for text in row).rstrip())
    return 1 if not results or "FAILED" in results.values() else 0


if __name__ == "__main__":
    sys.exit(main())
