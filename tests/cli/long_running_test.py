#!/usr/bin/env python3
"""kvctl's long-running commands: watch, lock, elect, lease run, make-mirror and top, alone and together with etcdctl; and doctor.

With KVD_TEST_SERVER=etcd, the tests run against Debian's etcd.
"""

import itertools
import json
import os
import re
import signal
import subprocess
import threading
import time
import unittest

from cli_test import LIMIT, NO, OK, SERVER_KIND, TIMEOUT, UNAVAILABLE, USAGE, KvctlTestCase

import testenv
from api import Api, grpc
from cluster import Cluster
from terminal import Terminal
from waiting import wait_until

LOST, CANNOT_RUN, NOT_FOUND = 122, 126, 127


def running_processes_of_group(group: int) -> list:
    """Returns the processes of a process group, without zombies."""
    listed = subprocess.run(["ps", "-e", "-o", "pgid=,pid=,stat="], capture_output=True, text=True, check=True).stdout
    rows = [line.split() for line in listed.splitlines()]
    return [pid for pgid, pid, stat in rows if int(pgid) == group and not stat.startswith("Z")]


class Command:
    """A command that runs in the background. A test can wait for its output."""

    def __init__(self, command: list, environment: dict, stdin=subprocess.DEVNULL):
        guard = [testenv.tool("setpriv", "util-linux"), "--pdeathsig", "KILL", "--"]
        self.process = subprocess.Popen(guard + command, stdin=stdin, stdout=subprocess.PIPE,
                                        stderr=subprocess.PIPE, env=environment)
        self.said = {"out": b"", "err": b""}
        self.changed = threading.Condition()
        self.readers = [threading.Thread(target=self.read, args=(name, pipe), daemon=True)
                        for name, pipe in (("out", self.process.stdout), ("err", self.process.stderr))]
        for reader in self.readers:
            reader.start()

    def read(self, name: str, pipe) -> None:
        while chunk := os.read(pipe.fileno(), 65536):
            with self.changed:
                self.said[name] += chunk
                self.changed.notify_all()

    def wait_for(self, wanted, name: str = "out", seconds: float = 30) -> bytes:
        """Waits until the output contains `wanted`, or until `wanted(output)` is true. Returns the output so far."""
        holds = wanted if callable(wanted) else lambda said: wanted in said
        with self.changed:
            came = self.changed.wait_for(lambda: holds(self.said[name]), seconds * testenv.time_scale())
            if not came:
                raise AssertionError(f"waited in vain for {wanted}: {self.said}")
            return self.said[name]

    def write_line(self, line: str) -> None:
        """Writes a line to its standard input, which must be a pipe."""
        self.process.stdin.write(line.encode() + b"\n")
        self.process.stdin.flush()

    def end(self, number: int | None = None, seconds: float = 30) -> int:
        """Waits for the end, after a signal if there is one. Returns the exit code."""
        if number is not None:
            self.process.send_signal(number)
        try:
            code = self.process.wait(seconds * testenv.time_scale())
        except subprocess.TimeoutExpired:
            raise AssertionError(f"it does not end: {self.said}") from None
        for reader in self.readers:
            reader.join()
        self.process.stdout.close()
        self.process.stderr.close()
        return code

    @property
    def out(self) -> bytes:
        return self.said["out"]

    @property
    def err(self) -> str:
        return self.said["err"].decode()


class LongRunningTestCase(KvctlTestCase):
    """Base class for tests of long-running commands. Those that are still running after a test are killed."""

    def setUp(self):
        self.started = []

    def tearDown(self):
        for running in self.started:
            if running.process.poll() is None:
                running.end(signal.SIGKILL)

    def start(self, *arguments, tool="kvctl", stdin=subprocess.DEVNULL, **environment) -> Command:
        program = testenv.binary("kvctl") if tool == "kvctl" else testenv.tool(tool, "etcd-client")
        extra = {"ETCDCTL_ENDPOINTS": self.server.endpoint} if tool != "kvctl" else {}
        running = Command([program, *arguments], self.environment(**extra, **environment), stdin)
        self.started.append(running)
        return running

    def etcdctl(self, *arguments) -> bytes:
        done = self.run_raw([testenv.tool("etcdctl", "etcd-client"), *arguments],
                            ETCDCTL_ENDPOINTS=self.server.endpoint)
        self.assertEqual(done.returncode, 0, done.stderr.decode())
        return done.stdout

    def revision(self) -> int:
        return json.loads(self.kvctl("get", "no such key", "-w", "json", "--allow-missing"))["header"]["revision"]

    def waiters(self, name: str) -> int:
        return int(self.kvctl("get", f"{name}/", "--prefix", "--count-only", "--allow-missing"))


class Watching(LongRunningTestCase):
    def history(self, prefix: str) -> str:
        """Changes two keys, four times in total. Returns the revision of the first change."""
        first = self.kvctl("put", f"{prefix}a", "1", "--print-rev").decode().strip()
        self.kvctl("put", f"{prefix}a", "2")
        self.kvctl("del", f"{prefix}a")
        self.kvctl("put", f"{prefix}b", "x\ny")
        return first

    def test_all_formats_equal_those_of_etcdctl(self):
        first = self.history("same/")
        for form in ("simple", "fields", "json"):
            with self.subTest(form=form):
                theirs = self.start("watch", "same/", "--prefix", "--prev-kv", "--rev", first, "-w", form, tool="etcdctl")
                ours = self.kvctl("watch", "same/", "--prefix", "--prev-kv", "--rev", first, "-w", form, "--count", "4")
                added = b',"CancelReason":""'  # by etcdctl 3.7
                theirs.wait_for(lambda said: len(said.replace(added, b"")) >= len(ours))
                theirs.end(signal.SIGTERM)
                self.assertEqual(ours, theirs.out.replace(added, b""))

    def test_events_as_json_lines(self):
        first = self.history("lines/")
        out = self.kvctl("watch", "lines/", "--prefix", "--prev-kv", "--rev", first, "-w", "jsonl", "--count", "4")
        events = [json.loads(line) for line in out.splitlines()]
        self.assertEqual([(e["type"], e["key"], e.get("value")) for e in events],
                         [("PUT", "lines/a", "1"), ("PUT", "lines/a", "2"), ("DELETE", "lines/a", None), ("PUT", "lines/b", "x\ny")])
        self.assertNotIn("prev", events[0])
        self.assertEqual((events[1]["prev"]["value"], events[2]["prev"]["value"]), ("1", "2"))
        self.assertEqual(self.kvctl("watch", "lines/b", "--rev", first, "-w", "raw", "--once"), b"x\ny")

    def test_filters_and_ranges(self):
        first = self.history("spans/")
        kinds = self.kvctl("watch", "spans/", "--prefix", "--rev", first, "--filter", "noput", "--once", "-w", "jsonl")
        self.assertEqual(json.loads(kinds)["type"], "DELETE")
        out = self.kvctl("watch", "spans/a", "--from-key", "--rev", first, "--filter", "nodelete", "--count", "3", "-w", "jsonl")
        self.assertEqual([json.loads(line)["type"] for line in out.splitlines()], ["PUT"] * 3)
        out = self.kvctl("watch", "spans/a", "spans/b", "--rev", first, "--count", "3", "-w", "jsonl")
        self.assertEqual({json.loads(line)["key"] for line in out.splitlines()}, {"spans/a"})

    def test_new_events_are_printed(self):
        watch = self.start("watch", "live", "--rev", str(self.revision() + 1), "-w", "jsonl", "--count", "3")
        for value in ("1", "2", "3"):
            self.kvctl("put", "live", value)
        self.assertEqual(watch.end(), OK)
        self.assertEqual([json.loads(line)["value"] for line in watch.out.splitlines()], ["1", "2", "3"])

    def test_a_future_revision_is_waited_for(self):
        at = self.revision()
        watch = self.start("watch", "future", "--rev", str(at + 3), "-w", "raw", "--once")
        for value in ("1", "2", "3"):
            self.kvctl("put", "future", value)
        self.assertEqual((watch.end(), watch.out), (OK, b"3"))

    def test_a_command_for_each_event(self):
        first = self.history("run/")
        out = self.shell(f"""kvctl watch run/ --prefix --prev-kv --rev {first} --count 4 -w raw -- \\
            sh -c 'echo "$KV_TYPE $KV_KEY <$KV_VALUE> <$KV_PREV_VALUE> $KV_REV $ETCD_WATCH_KEY $ETCD_WATCH_EVENT_TYPE"' """)
        rev = int(first)
        self.assertEqual(out.removeprefix("12x\ny"),
                         f'PUT run/a <1> <> {rev} "run/a" "PUT"\nPUT run/a <2> <1> {rev + 1} "run/a" "PUT"\n'
                         f'DELETE run/a <> <2> {rev + 2} "run/a" "DELETE"\nPUT run/b <x\ny> <> {rev + 3} "run/b" "PUT"\n')

    def test_the_command_has_the_same_environment_as_with_etcdctl(self):
        first = self.history("env/")
        command = ["--", "sh", "-c", "env | grep ^ETCD_WATCH_ | sort"]
        words = ["watch", "env/", "--prefix", "--rev", first]
        theirs = self.start(*words, *command, tool="etcdctl")
        ours = self.kvctl(*words, "--count", "4", *command)
        theirs.wait_for(lambda said: len(said) >= len(ours))
        theirs.end(signal.SIGTERM)
        self.assertEqual(ours, theirs.out)

    def test_the_event_on_standard_input_is_exact(self):
        at = self.kvctl("put", "exact", "-", "--print-rev", stdin=bytes(range(256))).decode().strip()
        out = self.shell(f"""kvctl watch exact --rev {at} --once -w raw -- sh -c 'echo; echo "${{KV_VALUE-none}}"; cat' | tail -n 2""")
        none, line = out.splitlines()
        self.assertEqual(none, "none", "no environment can hold a zero byte")
        self.assertIn("value_b64", json.loads(line))
        at = self.kvctl("put", "large", "-", "--print-rev", stdin=b"x" * 500_000).decode().strip()
        out = self.shell(f"""kvctl watch large --rev {at} --once -w raw -- sh -c 'echo; wc -c' | tail -n 1""")
        self.assertGreater(int(out.split()[-1]), 500_000)

    def test_a_command_that_fails_ends_it(self):
        first = self.history("fail/")
        watch = ["watch", "fail/", "--prefix", "--rev", first, "--"]
        self.kvctl(*watch, "sh", "-c", "exit 7", code=7)
        self.kvctl(*watch, "sh", "-c", "kill -9 $$", code=137)
        self.kvctl(*watch, "no-such-command", code=NOT_FOUND)
        self.kvctl(*watch, "/etc/passwd", code=CANNOT_RUN)

    def test_exit_codes_of_watch(self):
        first = self.history("ends/")
        self.kvctl("watch", "ends/none", "--once", "--timeout", "200ms", code=TIMEOUT)
        self.kvctl("watch", "b", "a", code=USAGE)
        self.kvctl("watch", "a", "--once", "--count", "2", code=USAGE)
        self.kvctl("watch", code=USAGE)
        self.kvctl("watch", "x", KVCTL_ENDPOINTS="127.0.0.1:1", code=UNAVAILABLE)
        at = self.revision()
        self.kvctl("compaction", str(at))
        self.kvctl("watch", "ends/a", "--rev", first, code=LIMIT)
        self.assertIn(f"the oldest available revision is {at}", self.stderr)

    def test_the_key_may_come_from_the_environment(self):
        at = self.kvctl("put", "environment", "v", "--print-rev").decode().strip()
        self.assertEqual(self.kvctl("watch", "--rev", at, "--once", "-w", "raw", ETCDCTL_WATCH_KEY="environment"), b"v")

    def test_progress(self):
        cluster = Cluster(self.kind, 1, flags=(testenv.experimental("watch-progress-notify-interval=200ms"),))
        with cluster:
            endpoint = cluster.servers[0].endpoint
            watch = self.start("watch", "p", "--progress-notify", "-w", "jsonl", KVCTL_ENDPOINTS=endpoint)
            watch.wait_for(b'{"progress":1}')
            self.kvctl("put", "other", "x", KVCTL_ENDPOINTS=endpoint)
            watch.wait_for(b'{"progress":2}')


class InteractiveWatch(LongRunningTestCase):
    """`watch -i`, which reads its commands from standard input."""

    def begin(self, tool="kvctl") -> Command:
        return self.start("watch", "-i", tool=tool, stdin=subprocess.PIPE)

    def test_commands_work_as_in_etcdctl(self):
        seen = {}
        for tool in ("etcdctl", "kvctl"):
            first = self.kvctl("put", f"{tool}/a", "1", "--print-rev").decode().strip()
            self.kvctl("put", f'{tool}/"b c"', "2")
            dialogue = self.begin(tool)
            dialogue.write_line(f"watch {tool}/ --prefix --rev {first}")
            dialogue.wait_for(f'PUT\n{tool}/a\n1\nPUT\n{tool}/"b c"\n2\n'.encode())
            dialogue.write_line("progress")
            dialogue.wait_for(f"progress notify: {self.revision()}\n".encode())
            for line in ("nonsense", "watch", ""):
                dialogue.write_line(line)
                dialogue.wait_for(f"Invalid command{' ' + line if line else ''}".encode(), "err")
            dialogue.write_line(f'watch --rev={first} "{tool}/\\"b c\\"" -- sh -c "echo $ETCD_WATCH_VALUE"')
            dialogue.wait_for(b'2\n"2"\n')
            self.kvctl("put", f"{tool}/z", "3")
            dialogue.wait_for(f"{tool}/z\n3\n".encode())
            dialogue.write_line("progress")  # one response for each of the two watches
            dialogue.wait_for(lambda said: said.count(f"progress notify: {self.revision()}\n".encode()) == 2)
            dialogue.end(signal.SIGKILL)
            seen[tool] = re.sub(rb"notify: \d+", b"notify: REVISION", dialogue.out.replace(tool.encode(), b"TOOL"))
        self.assertEqual(seen["kvctl"], seen["etcdctl"])

    def test_the_end_of_the_input_ends_all(self):
        dialogue = self.begin()
        dialogue.write_line("watch forever")
        dialogue.write_line("progress")
        dialogue.wait_for(b"progress notify: ")
        dialogue.process.stdin.close()
        self.assertEqual((dialogue.end(), dialogue.err), (OK, ""))

    def test_watches_end_one_by_one(self):
        first = self.history("single/")
        dialogue = self.begin()
        dialogue.write_line(f"watch single/a --rev {first} --once --filter noput")
        dialogue.wait_for(b"DELETE\nsingle/a\n\n")
        self.kvctl("compaction", str(self.revision()))
        dialogue.write_line(f"watch single/a --rev {first}")
        dialogue.wait_for(b"has been compacted", "err")
        dialogue.write_line(f"watch single/b --rev {self.revision()} -- false")
        dialogue.wait_for(b"single/b\n")
        for line in ("watch a b c", "watch b a", "watch --nonsense a", "watch 'a", "progress"):
            dialogue.write_line(line)
        dialogue.wait_for(lambda said: said.count(b"Invalid command") == 4, "err")
        dialogue.write_line("watch single/c")
        dialogue.write_line("progress")
        dialogue.wait_for(b"progress notify: ")
        dialogue.process.stdin.close()
        self.assertEqual(dialogue.end(), 1, "that of the last one that failed")

    def test_interactive_mode_takes_no_key(self):
        self.kvctl("watch", "-i", "key", code=USAGE)

    def history(self, prefix: str) -> str:
        first = self.kvctl("put", f"{prefix}a", "1", "--print-rev").decode().strip()
        self.kvctl("del", f"{prefix}a")
        self.kvctl("put", f"{prefix}b", "1")
        return first


class WatchFailover(unittest.TestCase):
    """A watch of a cluster whose members are killed one after the other."""

    kind = SERVER_KIND
    ROUNDS = 4
    EVENTS_BETWEEN = 40

    def kvctl(self, *arguments) -> bytes:
        return subprocess.run([testenv.binary("kvctl"), *arguments], env=self.environment, capture_output=True, check=True,
                              timeout=120 * testenv.time_scale()).stdout

    def test_a_watch_misses_and_repeats_nothing(self):
        with Cluster(self.kind, 3) as cluster:
            self.environment = testenv.environment(KVCTL_ENDPOINTS=cluster.endpoints)
            watch = Command([testenv.binary("kvctl"), "watch", "r/", "--prefix", "--rev", "1", "-w", "jsonl"], self.environment)
            with Writers(cluster) as writers:
                for number in range(self.ROUNDS):
                    self.see_more(watch)
                    # In turns the leader, and the member to which the watch is connected.
                    doomed = cluster.leader() if number % 2 == 0 else self.watched(cluster, watch)
                    doomed.kill()
                    self.see_more(watch)
                    doomed.start().wait_healthy()
            self.kvctl("put", "r/end", "the last")
            watch.wait_for(b'"the last"', seconds=60)
            watch.end(signal.SIGTERM)
            self.assertIn("continuing at", watch.err)
            seen = watch.out.splitlines()
            whole = self.kvctl("watch", "r/", "--prefix", "--rev", "1", "-w", "jsonl", "--count", str(len(seen)))
            self.assertEqual(seen, whole.splitlines())
            keys = [json.loads(line)["key"].encode() for line in seen]
            self.assertEqual(len(keys), len(set(keys)))
            self.assertEqual(writers.acknowledged - set(keys), set())
            self.assertGreater(len(keys), 2 * self.ROUNDS * self.EVENTS_BETWEEN)

    def see_more(self, watch: Command) -> None:
        before = watch.out.count(b"\n")
        watch.wait_for(lambda said: said.count(b"\n") >= before + self.EVENTS_BETWEEN, seconds=60)

    def watched(self, cluster: Cluster, watch: Command):
        went_on = [line for line in watch.err.splitlines() if "continuing at" in line]
        endpoint = went_on[-1].split()[3] if went_on else cluster.servers[0].endpoint
        return next(server for server in cluster.servers if server.endpoint == endpoint)


class Writers:
    """Clients that write new keys until the end of the `with` block."""

    CLIENTS = 3

    def __init__(self, cluster: Cluster):
        self.endpoints = [server.endpoint for server in cluster.servers]
        self.acknowledged = set()
        self.stop = threading.Event()
        self.threads = [threading.Thread(target=self.write, args=(n,)) for n in range(self.CLIENTS)]

    def __enter__(self) -> "Writers":
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_) -> None:
        self.stop.set()
        for thread in self.threads:
            thread.join()

    def write(self, name: int) -> None:
        apis = [Api(endpoint) for endpoint in self.endpoints]
        for number in itertools.count():
            if self.stop.wait(0.005):
                break
            key = b"r/%d/%d" % (name, number)
            try:
                apis[(name + number) % len(apis)].put(key, b"v", timeout=2.0)
                self.acknowledged.add(key)
            except grpc.RpcError:
                pass  # it may have been written or not, so nothing is expected
        for api in apis:
            api.channel.close()


class Locks(LongRunningTestCase):
    def test_a_command_under_a_lock(self):
        out = self.shell("""kvctl lock l1 -- sh -c 'kvctl get "$KV_LOCK_KEY" -w jsonl; echo $KV_LOCK_REV $ETCD_LOCK_KEY $KV_LEASE'""")
        kv, words = out.splitlines()
        kv, (revision, key, lease) = json.loads(kv), words.split()
        self.assertEqual(kv["key"], f"l1/{int(lease, 16):x}")
        self.assertEqual((kv["create_revision"], kv["key"]), (int(revision), key))
        self.assertEqual(self.waiters("l1"), 0, "the lock is given back")
        self.kvctl("lock", "l1", "--", "sh", "-c", "exit 9", code=9)
        self.kvctl("lock", "l1", "false", code=1)
        self.kvctl("lock", "l1", "--", "no-such-command", code=NOT_FOUND)
        self.assertEqual(self.waiters("l1"), 0)

    def test_held_until_a_signal(self):
        lock = self.start("lock", "l2")
        lock.wait_for(b"l2/")
        self.assertRegex(lock.out.decode(), r"^l2/[0-9a-f]+\n\n$")
        self.kvctl("lock", "l2", "--no-wait", "--", "true", code=NO)
        self.kvctl("lock", "l2", "--wait", "200ms", "--", "true", code=TIMEOUT)
        self.assertEqual(self.waiters("l2"), 1, "who gives up leaves the line")
        self.assertEqual(lock.end(signal.SIGINT), -signal.SIGINT)
        self.assertEqual(self.waiters("l2"), 0)

    def test_lock_revisions_increase(self):
        holders = [self.start("lock", "l3", "--", "sh", "-c", "echo $KV_LOCK_REV >&2; kvctl incr l3-count") for _ in range(5)]
        self.assertEqual([holder.end() for holder in holders], [OK] * 5)
        seen = sorted((int(holder.out), int(holder.err)) for holder in holders)
        self.assertEqual([count for count, _ in seen], [1, 2, 3, 4, 5])
        self.assertEqual(seen, sorted(seen, key=lambda one: one[1]))

    def test_etcdctl_holds_and_kvctl_waits(self):
        theirs = self.start("lock", "l4", tool="etcdctl")
        theirs.wait_for(b"l4/")
        ours = self.start("lock", "l4")
        wait_until(lambda: self.waiters("l4") == 2, "both are in the queue")
        self.assertEqual(ours.out, b"")
        theirs.end(signal.SIGINT)
        ours.wait_for(b"l4/")
        again = self.start("lock", "l4", tool="etcdctl")
        wait_until(lambda: self.waiters("l4") == 2, "both are in the queue")
        self.assertEqual(again.out, b"")
        ours.end(signal.SIGTERM)
        again.wait_for(b"l4/")
        again.end(signal.SIGINT)

    def test_the_command_ends_when_the_lock_is_lost(self):
        script = 'trap "echo ended; exit 0" TERM; echo "$KV_LOCK_KEY"; while :; do sleep 0.05; done'
        lock = self.start("lock", "l5", "--", "sh", "-c", script)
        key = lock.wait_for(b"\n").decode().strip()
        self.kvctl("del", key)
        self.assertEqual(lock.end(), LOST)
        self.assertIn(b"ended", lock.out)
        self.assertIn("lock lost", lock.err)

    def test_a_command_that_ignores_sigterm_is_killed_with_its_children(self):
        script = 'trap "" TERM; echo $$ "$KV_LEASE"; sleep 1000; sleep 1000'
        lock = self.start("lock", "l6", "--ttl", "2", "--", "sh", "-c", script)
        pid, lease = lock.wait_for(b"\n").decode().split()
        self.kvctl("lease", "revoke", lease)
        self.assertEqual(lock.end(), LOST)
        wait_until(lambda: not running_processes_of_group(int(pid)), "all of the group are dead")

    def test_children_that_outlive_the_command_are_killed(self):
        script = '(trap "" TERM; sleep 1000) & echo $$ "$KV_LEASE"; wait'
        lock = self.start("lock", "l10", "--", "sh", "-c", script)
        pid, lease = lock.wait_for(b"\n").decode().split()
        self.kvctl("lease", "revoke", lease)
        self.assertEqual(lock.end(), LOST)
        wait_until(lambda: not running_processes_of_group(int(pid)), "all of the group are dead")

    def test_signals_reach_the_command(self):
        script = 'trap "echo interrupted; exit 5" INT; echo ready; while :; do sleep 0.05; done'
        lock = self.start("lock", "l7", "--", "sh", "-c", script)
        lock.wait_for(b"ready")
        self.assertEqual(lock.end(signal.SIGINT), 5)
        self.assertIn(b"interrupted", lock.out)
        self.assertEqual(self.waiters("l7"), 0)

    def test_a_signal_after_the_end_of_the_command_does_not_keep_the_lock(self):
        lock = self.start("lock", "l10", "--ttl", "600", "--", "sh", "-c", "echo $$; read -r line", stdin=subprocess.PIPE)
        command = int(lock.wait_for(b"\n"))
        self.server.pause()
        try:
            lock.write_line("end")
            wait_until(lambda: not os.path.exists(f"/proc/{command}"), "the command ends")
            time.sleep(0.3)  # kvctl now waits for the server
            lock.process.send_signal(signal.SIGTERM)
            time.sleep(0.3)
        finally:
            self.server.resume()
        lock.end()
        self.assertNotIn("could not revoke", lock.err)
        self.assertEqual(self.waiters("l10"), 0)

    def test_a_lock_is_kept_for_longer_than_its_ttl(self):
        self.assertEqual(self.kvctl("lock", "l8", "--ttl", "2s", "--", "sh", "-c", "sleep 5; kvctl get $KV_LOCK_KEY --count-only"), b"1\n")
        self.kvctl("lock", "l8", "--ttl", "0", "--", "true", code=USAGE)

    def test_a_waiter_whose_key_is_deleted_does_not_hold_the_lock(self):
        holder = self.start("lock", "l9")
        holder.wait_for(b"l9/")
        waiter = self.start("lock", "l9", "--", "echo", "mine")
        wait_until(lambda: self.waiters("l9") == 2, "both are in the queue")
        self.kvctl("del", "l9/", "--prefix")
        self.assertEqual(holder.end(), LOST)
        self.assertEqual((waiter.end(), waiter.out), (LOST, b""))


class Counters(LongRunningTestCase):
    def test_concurrent_additions_are_each_applied_once(self):
        for first, increments in ((985, [1] * 30), (20, [-3] * 20), (0, [1, 5, 1000] * 7)):
            self.kvctl("put", "sum", f"{first}\n", "--ttl=10m")
            revision = self.revision()
            self.server.pause()  # so that all begin together
            callers = [self.start("incr", "sum", "--timeout=5m", "--", str(increment)) for increment in increments]
            self.server.resume()
            self.assertEqual({caller.end() for caller in callers}, {OK}, [caller.err for caller in callers])
            steps = [(int(caller.out) - increment, int(caller.out)) for caller, increment in zip(callers, increments)]
            history = self.kvctl("watch", "sum", f"--rev={revision}", f"--count={self.revision() - revision + 1}", "-w", "jsonl")
            events = [json.loads(line) for line in history.splitlines()]
            self.assertEqual(sorted(steps), sorted(itertools.pairwise(int(event["value"]) for event in events)))
            self.assertEqual(len({event["lease"] for event in events}), 1)


class CountersWithSmallTransactions(Counters):
    flags = ("--max-txn-ops=2",)


class Elections(LongRunningTestCase):
    def test_one_is_elected_and_the_next_follows(self):
        first = self.start("elect", "e1", "one")
        first.wait_for(b"one\n")
        second = self.start("elect", "e1", "two", "--", "sh", "-c", "echo $KV_ELECTION_KEY; sleep 1000")
        listener = self.start("elect", "e1", "--listen", "-w", "raw")
        listener.wait_for(b"one")
        theirs = self.start("elect", "e1", "-l", tool="etcdctl")
        theirs.wait_for(b"one\n")
        wait_until(lambda: self.waiters("e1") == 2, "both stand for it")
        self.assertEqual(first.end(signal.SIGTERM), -signal.SIGTERM)
        second.wait_for(b"two\ne1/")
        listener.wait_for(b"two")
        theirs.wait_for(b"two\n")
        self.assertEqual(second.end(signal.SIGTERM), -signal.SIGTERM)
        self.assertEqual(self.waiters("e1"), 0)
        third = self.start("elect", "e1", "three", tool="etcdctl")
        listener.wait_for(b"three")
        fourth = self.start("elect", "e1", "four")
        wait_until(lambda: self.waiters("e1") == 2, "both stand for it")
        third.end(signal.SIGINT)
        fourth.wait_for(b"four")
        self.kvctl("put", fourth.out.split()[0].decode(), "four again", "--ignore-lease")
        listener.wait_for(b"four again")
        self.kvctl("elect", "e1", code=USAGE)


class LeaseRun(LongRunningTestCase):
    def test_a_lease_ends_with_its_command(self):
        out = self.shell("""kvctl lease run --ttl 5 -- sh -c 'kvctl put here x --lease $KV_LEASE; echo $KV_LEASE; exit 3'; [ $? -eq 3 ]""")
        lease = out.split()[-1]
        self.kvctl("get", "here", code=NO)
        self.assertIn(b"already expired", self.kvctl("lease", "timetolive", lease))
        self.kvctl("lease", "run", code=USAGE)
        self.kvctl("lease", "run", "--", "sh", "-c", "kvctl lease revoke $KV_LEASE; sleep 1000", code=LOST)


class Mirrors(LongRunningTestCase):
    def test_a_mirror_follows_its_source(self):
        with Cluster(self.kind, 1) as other:
            there = other.servers[0].endpoint
            lines = "".join(json.dumps({"key": f"m/{i:04}", "value": f"v{i}"}) + "\n" for i in range(3000))
            self.kvctl("import", stdin=lines.encode())
            mirror = self.start("make-mirror", there, "--prefix", "m/", "--dest-prefix", "copy/")
            mirror.wait_for(b"copied 3000 keys", "err")
            self.kvctl("txn", stdin=b"\nput m/a 1\nput m/b 2\ndel m/0000\n\n\n")
            self.kvctl("del", "m/1", "--prefix")
            self.kvctl("put", "other", "not in the mirror")
            self.kvctl("put", "m/last", "-", stdin=bytes(range(256)))
            self.kvctl("wait", "key", "copy/last", "--timeout", "30s", KVCTL_ENDPOINTS=there)
            self.assertEqual(mirror.end(signal.SIGTERM), -signal.SIGTERM)
            self.kvctl("diff", "m/", "copy/", "--to-endpoints", there)
            count = 3000 - 1 - 1000 + 3
            self.assertEqual(self.kvctl("get", "", "--prefix", "--count-only", KVCTL_ENDPOINTS=there), b"%d\n" % count)
            revision = mirror.err.rsplit("--rev ", 1)[1].strip()
            self.kvctl("put", "m/later", "x")
            again = self.start("make-mirror", there, "--prefix", "m/", "--dest-prefix", "copy/", "--rev", revision)
            self.kvctl("wait", "key", "copy/later", "--timeout", "30s", KVCTL_ENDPOINTS=there)
            again.end(signal.SIGTERM)
            self.assertNotIn("copied", again.err)
            self.kvctl("diff", "m/", "copy/", "--to-endpoints", there)

    def test_a_mirror_equals_that_of_etcdctl(self):
        with Cluster(self.kind, 1) as first, Cluster(self.kind, 1) as second:
            for i in range(20):
                self.kvctl("put", f"same/{i}", f"v{i}")
            options = ["--prefix", "same/", "--no-dest-prefix"]
            mirrors = [self.start("make-mirror", *options, first.servers[0].endpoint),
                       self.start("make-mirror", *options, second.servers[0].endpoint, tool="etcdctl")]
            for cluster in (first, second):
                self.kvctl("wait", "key", "19", "--timeout", "30s", KVCTL_ENDPOINTS=cluster.endpoints)
            # etcdctl starts to watch some time after its copy, but from the copied revision on, so it does not miss these
            # changes.
            self.kvctl("put", "same/x", "y")
            self.kvctl("del", "same/3")
            self.kvctl("put", "same/end", "z")
            for cluster in (first, second):
                self.kvctl("wait", "key", "end", "--timeout", "30s", KVCTL_ENDPOINTS=cluster.endpoints)
            for mirror in mirrors:
                mirror.end(signal.SIGTERM)
            self.kvctl("diff", "", "", "--to-endpoints", second.endpoints, KVCTL_ENDPOINTS=first.endpoints)

    def test_a_mirror_into_itself_is_refused(self):
        self.kvctl("make-mirror", self.server.endpoint, code=USAGE)
        self.kvctl("make-mirror", self.server.endpoint, "--prefix", "a/", "--dest-prefix", "a/b/", code=USAGE)
        self.kvctl("make-mirror", "127.0.0.1:1", code=UNAVAILABLE)

    def test_a_destination_that_stops_for_a_while_misses_nothing(self):
        with Cluster(self.kind, 1) as other:
            there = other.servers[0]
            self.kvctl("put", "gap/0", "x")
            mirror = self.start("make-mirror", there.endpoint, "--prefix", "gap/")
            mirror.wait_for(b"copied", "err")
            there.kill()
            for i in range(1, 50):
                self.kvctl("put", f"gap/{i}", "x")
            mirror.wait_for(b"retrying", "err")
            there.start().wait_healthy()
            self.kvctl("put", "gap/end", "x")
            self.kvctl("wait", "key", "gap/end", "--timeout", "30s", KVCTL_ENDPOINTS=there.endpoint)
            self.kvctl("diff", "gap/", "gap/", "--to-endpoints", there.endpoint)
            mirror.end(signal.SIGTERM)


class Observing(LongRunningTestCase):
    def test_a_new_member_has_no_problems(self):
        said = self.kvctl("doctor").decode()
        self.assertRegex(said, r"^note: the cluster has one voting member: .*\n  next: kvctl snapshot save FILE")
        self.assertTrue(said.endswith("1 member checked: 0 errors, 0 warnings\n"), said)
        self.assertEqual([one["severity"] for one in json.loads(self.kvctl("doctor", "-w", "json"))["findings"]], ["note"])

    def test_top_prints_lines_without_a_terminal(self):
        writer = self.start("bench", "put", "--prefix=busy/", "--connections=1", "--streams=1", "--duration=120s")
        self.shell("until kvctl get busy/ --prefix --limit 1 >/dev/null; do :; done")
        said = self.kvctl("top", "--count=2", "--interval=500ms", "--prefixes").decode()
        writer.end(signal.SIGTERM)
        for line in (r"1 member, leader n1, revision \d+, [1-9]\d* writes/s", r"n1 +leader +\d+ +[1-9]\d* ",
                     r"KV/Put +[1-9]\d* +0 .*", r'"busy/" +100%'):
            self.assertEqual(len(re.findall(f"(?m)^{line}", said)), 2, said)

    def test_top_restores_the_terminal(self):
        for end, code in ((lambda top: top.type(b"q"), 0), (lambda top: top.process.send_signal(signal.SIGTERM), -signal.SIGTERM)):
            top = Terminal([testenv.binary("kvctl"), "top", "--interval=100ms"], env=self.environment())
            top.wait_for(rb"^\x1b\[\?1049h(?s:.*)n1 +leader(?s:.*)n1 +leader")
            end(top)
            top.wait_for(rb"\x1b\[\?1049l$")
            self.assertEqual(top.process.wait(30 * testenv.time_scale()), code)
            os.close(top.terminal)


if __name__ == "__main__":
    unittest.main(verbosity=1)
