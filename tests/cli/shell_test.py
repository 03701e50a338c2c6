#!/usr/bin/env python3
"""kvctl as a Unix program: how it treats the commands that it runs, signals, terminals and pipes. flock is the control."""

import contextlib
import itertools
import json
import os
import re
import shlex
import signal
import subprocess
import termios
import unittest
from pathlib import Path

from cli_test import NO, OK, TIMEOUT, USAGE
from long_running_test import LOST, LongRunningTestCase

import testenv
from terminal import Terminal
from waiting import wait_until

NAMES = (f"name{number}" for number in itertools.count())
SECONDS = 30 * testenv.time_scale()


def is_running(pid) -> bool:
    try:
        return Path(f"/proc/{int(pid)}/stat").read_text().rpartition(") ")[2][0] != "Z"
    except OSError:
        return False


class ShellTestCase(LongRunningTestCase):
    def runners(self, with_flock=False) -> dict:
        """The beginnings of command lines that run a command."""
        kvctl, name = testenv.binary("kvctl"), next(NAMES)
        revision = self.kvctl("put", name, "x", "--print-rev").decode().strip()
        runners = {"lock": [kvctl, "lock", name], "elect": [kvctl, "elect", f"{name}e", "me"], "lease run": [kvctl, "lease", "run"],
                   "register": [kvctl, "register", f"{name}r", "me"], "rollout": [kvctl, "rollout", "run", f"{name}o"],
                   "watch": [kvctl, "watch", name, "--rev", revision, "--once", "--"]}
        return runners | ({"flock": [testenv.tool("flock", "util-linux"), "-o", str(self.directory / name)]} if with_flock else {})

    def terminal(self, command: list) -> Terminal:
        terminal = Terminal(command, env=self.environment(PS1="prompt> ", HISTFILE="/dev/null"))
        self.addCleanup(os.close, terminal.terminal)
        self.addCleanup(lambda: (terminal.process.kill(), terminal.process.wait()))
        return terminal

    def service(self, command: list, **options) -> subprocess.Popen:
        """Starts a command without a terminal, as systemd and cron do."""
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, env=self.environment(),
                                   start_new_session=True, **options)
        self.addCleanup(lambda: (process.kill(), process.wait(), process.stdout.close()))
        return process


class Commands(ShellTestCase):
    def test_the_arguments_belong_to_the_command(self):
        words = ["-q", "-d", "prod", "--help", "--", "--ttl", "x"]
        for name, runner in self.runners(with_flock=True).items():
            with self.subTest(name):
                done = self.run_raw([*runner, "sh", "-c", 'echo "$*"', "sh", *words])
                self.assertEqual((done.returncode, done.stdout.decode().splitlines()[-1]), (OK, " ".join(words)))
        self.assertEqual(self.kvctl("--ttl", "5", "lock", "-qw", "json", "args", "--wait", "9s", "echo", "-h"), b"-h\n")

    def test_it_inherits_what_kvctl_has_inherited_and_nothing_else(self):
        show = ["sh", "-c", "exec >&2; ls /proc/$$/fd; exec grep -E 'Sig(Ign|Blk)' /proc/self/status"]
        seen = {name: self.run_raw(["bash", "-c", 'trap "" HUP PIPE; exec "$@" 7</dev/null', "bash", *runner, *show]).stderr
                for name, runner in self.runners(with_flock=True).items()}
        self.assertIn(b"\n7\n", seen["flock"])
        self.assertEqual(seen, dict.fromkeys(seen, seen["flock"]))

    def test_it_can_ask_at_the_terminal_while_its_input_is_a_pipe(self):
        ask = ["sh", "-c", "printf Password: >/dev/tty; read -r answer </dev/tty; echo got $answer"]
        for name, runner in self.runners(with_flock=True).items():
            with self.subTest(name):
                terminal = self.terminal(["bash", "-c", 'echo data | "$@"', "bash", *runner, *ask])
                terminal.wait_for(b"Password:")
                terminal.type(b"secret\n")
                terminal.wait_for(b"got secret")
                self.assertEqual(terminal.process.wait(SECONDS), OK)

    def test_ctrl_c_ends_the_script(self):
        for name, runner in self.runners(with_flock=True).items():
            with self.subTest(name):
                script = ["env", "--default-signal", "bash", "-c", '"$@"; exit 0', "bash"]
                terminal = self.terminal([*script, *runner, "sh", "-c", "echo began; exec sleep 99"])
                terminal.wait_for(b"began")
                terminal.type(b"\x03")
                self.assertEqual(terminal.process.wait(SECONDS), -signal.SIGINT)

    def test_ctrl_z_suspends_the_whole_job(self):
        shell = self.terminal(["bash", "--norc", "-i"])
        shell.type(b"kvctl lock job --ttl 600 sh -c 'echo pid=$$.; read -r line; echo got $line'\n")
        shell.wait_for(rb"pid=\d+\.")
        shell.type(b"\x1a")
        shell.wait_for(rb"Stopped(?s:.*)prompt> ")
        # The shell only waits for kvctl. Until the command has stopped too, it could read what is typed.
        status = Path("/proc", re.search(rb"pid=(\d+)", shell.shown)[1].decode(), "status")
        wait_until(lambda: "(stopped)" in status.read_text(), "the command has stopped")
        shell.type(b"fg\n")
        shell.wait_for(rb"fg\n(?s:.*)kvctl lock")
        shell.type(b"more\n")
        shell.wait_for(rb"got more(?s:.*)prompt> ")
        self.assertEqual(self.waiters("job"), 0)

    def test_nothing_outlives_kvctl(self):
        family = ["bash", "-c", "(setsid sleep 99 & echo pid=$!); env --default-signal sleep 99 & echo pid=$! pid=$$ all; wait"]
        signals = (signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGUSR1, signal.SIGKILL)
        for name, number, where in itertools.product(("lock", "watch"), signals, ("terminal", "process", "group")):
            with self.subTest(name, signal=number.name, where=where):
                command = ["env", "--default-signal", *self.runners()[name], *family]
                if where == "terminal":
                    terminal = self.terminal(command)
                    terminal.wait_for(b" all")
                    process, said = terminal.process, terminal.shown
                else:
                    process, said = self.service(command), b""
                    while b" all" not in said:
                        said += process.stdout.readline()
                (os.killpg if where == "group" else os.kill)(process.pid, number)
                self.assertEqual(process.wait(SECONDS), -number)
                pids = [word[4:] for word in said.split() if word.startswith(b"pid=")]
                self.assertEqual(len(pids), 3)
                if number == signal.SIGKILL:
                    wait_until(lambda pids=pids: not any(map(is_running, pids)), "the command has ended with its descendants")
                self.assertFalse(any(map(is_running, pids)))

    def test_nothing_outlives_a_lost_lock(self):
        family = "(setsid sleep 99 & echo pid=$!); sleep 99 & echo pid=$! pid=$$ all; kvctl lease revoke $KV_LEASE; wait"
        for name, start in itertools.product(("lock", "elect"), ('exec "$@"', 'echo data | "$@"')):
            with self.subTest(name, start=start):
                terminal = self.terminal(["bash", "-c", f'({start}); echo "exit=$?."; exec sleep 99', "bash", *self.runners()[name],
                                          "bash", "-c", family])
                terminal.wait_for(b"exit=%d\\." % LOST)
                pids = [word[4:] for word in terminal.shown.split() if word.startswith(b"pid=")]
                self.assertEqual([is_running(pid) for pid in pids], [False] * 3)

    def test_the_command_ends_before_the_lock_of_a_stopped_kvctl_expires(self):
        holder = self.service([testenv.binary("kvctl"), "lock", "frozen", "--ttl", "3", "sh", "-c", 'trap "" TERM; echo $$; exec sleep 99'])
        pid = holder.stdout.readline()
        holder.send_signal(signal.SIGSTOP)
        self.kvctl("lock", "frozen", "true")
        wait_until(lambda: not is_running(pid), "the command has ended")
        holder.send_signal(signal.SIGCONT)
        self.assertEqual(holder.wait(SECONDS), LOST)

    def test_killing_kvctl_by_its_command_line_spares_the_supervisor(self):
        holder = self.service([testenv.binary("kvctl"), "lock", "named", "sh", "-c", "echo $PPID; exec sleep 99"])
        supervisor = Path(f"/proc/{int(holder.stdout.readline())}")
        self.assertEqual([(supervisor / name).read_text().strip("\0\n") for name in ("comm", "cmdline")], ["kv-supervisor"] * 2)

    def test_what_a_successful_command_has_started_goes_on(self):
        pid = int(self.kvctl("lock", "daemon", "sh", "-c", "sleep 99 >/dev/null 2>&1 & echo $!"))
        self.assertTrue(is_running(pid))
        os.kill(pid, signal.SIGKILL)

    def test_a_waiter_ends_by_its_signal_unless_that_is_ignored(self):
        self.start("lock", "held").wait_for(b"held/")
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGQUIT, signal.SIGUSR1, signal.SIGUSR2, signal.SIGALRM):
            waiter = self.service(["prlimit", "--core=0", "env", "--default-signal", "--ignore-signal=HUP", testenv.binary("kvctl"),
                                   "lock", "held", "true"])
            wait_until(lambda: self.waiters("held") == 2, "it is in the queue")
            waiter.send_signal(signal.SIGHUP)
            waiter.send_signal(number)
            self.assertEqual((waiter.wait(SECONDS), self.waiters("held")), (-number, 1))


class Waiting(ShellTestCase):
    def test_a_waiter_says_who_holds_the_lock(self):
        holder = self.start("lock", "who")
        holder.wait_for(b"who/")
        self.terminal([testenv.binary("kvctl"), "lock", "who", "true"]).wait_for(b"waiting for process %d on " % holder.process.pid)
        self.kvctl("lock", "who", "--no-wait", "-E", "75", "false", code=75)
        self.kvctl("lock", "who", "--wait", "100ms", "-E", "0", "false")
        self.assertEqual(self.stderr, "")
        self.kvctl("lock", "who", "-E", "256", "true", code=USAGE)

    def test_an_ordinary_key_in_the_way_is_named(self):
        self.kvctl("put", "deploy/version", "1")
        self.start("lock", "deploy").wait_for(b'"deploy/version", which has no lease', "err")
        self.kvctl("lock", "deploy", "--wait", "100ms", "true", code=TIMEOUT)
        self.assertIn("deploy/version", self.stderr.splitlines()[-1])

    def test_a_semaphore_is_held_by_as_many_as_it_has_slots(self):
        holders = []
        for _ in range(2):
            holders.append(self.start("lock", "slots", "--slots", "2"))
            holders[-1].wait_for(b"slots/")
        for slots in "123":
            self.kvctl("lock", "slots", "--slots", slots, "--no-wait", "true", code=NO)
        third = self.start("lock", "slots", "--slots", "2")
        wait_until(lambda: self.waiters("slots") == 3, "the third is in the queue")
        self.assertEqual(third.out, b"")
        holders[0].end(signal.SIGTERM)
        third.wait_for(b"slots/")

    def test_an_explicit_limit_covers_a_restart(self):
        lease = self.kvctl("lease", "grant", "600", "--print-id").decode().strip()
        self.server.terminate()
        limit = f"{SECONDS}s"
        waiting = [self.start(*words) for words in (
            ("put", "restart", "1", "--timeout", limit), ("lock", "restart", "--wait", limit, "--dial-timeout", "100ms", "true"),
            ("watch", "restart", "--rev", "1", "--once", "--timeout", limit),
            ("snapshot", "save", str(self.directory / "s"), "--timeout", limit))]
        waiting += [self.start(*line.split(), "--timeout", limit) for line in (
            f"lease keep-alive {lease} --once", "bench put --total 1 --connections 1 --streams 1 --warm-up 0s",
            "top --count 1 --interval 100ms", f"endpoint hashkv --endpoints {self.server.endpoint},{self.server.endpoint}")]
        with contextlib.suppress(subprocess.TimeoutExpired):
            waiting[0].process.wait(2.5)  # longer than the default of --dial-timeout
        self.server.start()
        self.assertEqual([one.end() for one in waiting], [OK] * len(waiting), [one.err for one in waiting])


class Watching(ShellTestCase):
    def test_a_closed_pipe_ends_it_without_another_event(self):
        for words in (("watch", "quiet"), ("elect", "quiet", "--listen")):
            watch = self.service([testenv.binary("kvctl"), *words])
            watch.stdout.close()
            self.assertEqual(watch.wait(SECONDS), -signal.SIGPIPE)

    def test_a_handler_runs_at_the_start_and_once_for_a_burst(self):
        self.kvctl("put", "burst/old", "1")
        watch = self.start("watch", "burst/", "--prefix", "--on-change", "--count", "2", "--", "sh", "-c", "cat; echo end")
        watch.wait_for(b"end")
        self.kvctl("txn", stdin=b"\nput burst/a 1\nput burst/b 2\ndel burst/old\n\n\n")
        self.assertEqual(watch.end(), OK)
        runs = [[json.loads(line)["key"] for line in run.splitlines() if line] for run in watch.out.decode().split("end")[:-1]]
        self.assertEqual(runs, [["burst/old"], ["burst/a", "burst/b"]])
        self.kvctl("watch", "burst/", "--on-change", "--", "sh", "-c", "exit 7", code=7)
        self.kvctl("watch", "burst/", "--on-change", code=USAGE)


class Terminals(ShellTestCase):
    def test_interactive_commands_leave_the_terminal_as_it_was(self):
        self.kvctl("put", "edited", "1")
        cases = (("kvctl top --interval 100ms", b"MEMBER", b"q"), ("kvctl top --interval 100ms", b"MEMBER", b"\x03"),
                 ("kvctl user add somebody", b"Password", b"\x03"), ("kvctl get a --user root", b"Password", b"word\n"),
                 ("kvctl txn -i", b"compares:", b"\n\n\n"), ("kvctl put typed", b"Ctrl-D", b"text\n\x04"),
                 ("kvctl watch -i", b"", b"progress\n\x04"),
                 ("EDITOR='echo editing; read -r line; :' kvctl edit edited", b"editing", b"\n"),
                 ("kvctl lock echo sh -c 'stty -echo; echo off; read -r line; kvctl del $KV_LOCK_KEY; sleep 99'", b"off", b"\n"))
        for line, prompt, keys in cases:
            with self.subTest(line, keys=keys):
                script = f"trap : INT; read -r go; {line}; echo finished; exec sleep 99"
                terminal = self.terminal(["env", "--default-signal", "sh", "-c", script])
                before = termios.tcgetattr(terminal.terminal)
                terminal.type(b"\n")
                terminal.wait_for(prompt)
                terminal.type(keys)
                terminal.wait_for(b"finished")
                self.assertEqual(termios.tcgetattr(terminal.terminal), before)

    def test_the_terminal_is_restored_whoever_is_killed(self):
        shell = "sh -c 'PS1=inner=$$. exec bash --norc </dev/tty'"
        cases = [(f"{shlex.join(runner)} {shell}", rb"inner=(\d+)\.", "command") for runner in self.runners().values()]
        raw = "sh -c 'stty raw -echo; echo ready; exec sleep 99'"
        cases += [(f"kvctl lock lost {shell}", b"inner=", "lock"), (f"kvctl lock killed {shell}", b"inner=", "kvctl"),
                  (f'env EDITOR="{raw}" kvctl edit edited', b"ready", "kvctl"), ("kvctl top", b"MEMBER", "kvctl"),
                  ("kvctl user add somebody", b"Password", "kvctl")]
        for line, prompt, victim in cases:
            with self.subTest(line, victim=victim):
                script = f"read -r go; (echo kvctl=$BASHPID.; TMPDIR={self.directory} exec {line}); exec sleep 99"
                terminal = self.terminal(["bash", "-c", script])

                def state(terminal=terminal):
                    return termios.tcgetattr(terminal.terminal), os.tcgetpgrp(terminal.terminal)

                before = (state()[0], terminal.process.pid)
                terminal.type(b"\n")
                terminal.wait_for(prompt)
                self.assertNotEqual(state(), before)
                if victim == "lock":
                    self.kvctl("del", "lost/", "--prefix")
                else:
                    os.kill(int(re.search(prompt if victim == "command" else rb"kvctl=(\d+)", terminal.shown)[1]), signal.SIGKILL)
                wait_until(lambda before=before, state=state: state() == before, "the terminal is as it was")


if __name__ == "__main__":
    unittest.main(verbosity=1)
