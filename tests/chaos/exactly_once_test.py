#!/usr/bin/env python3
"""Loses responses and kills leaders while kvctl writes: every write is applied exactly once.

Usage: exactly_once_test.py [--kills N]

kvctl must always learn the outcome of a write. KVD_BIN_DIR is the directory of the binaries. KVD_TIME_SCALE multiplies all time
limits, for slow builds.
"""

import argparse
import contextlib
import json
import subprocess
import sys
import threading
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import stopwatch  # noqa: E402
import testenv  # noqa: E402
from cluster import Cluster  # noqa: E402
from lossy_proxy import LossyProxy  # noqa: E402
from waiting import wait_until  # noqa: E402

WRITERS = 4
LOSS_PROBABILITY = 0.2
# The timeout of each command. While a majority of the members runs, a retry learns the outcome much sooner.
TIMEOUT_SECONDS = 40
# kvctl's exit code if it could not reach any member. It promises that nothing was written, so the test repeats the command. A
# write that had been applied after all would show in the counter and the versions that are checked at the end.
UNAVAILABLE = 69
# From this command version on (libkv/machine/command_version.h), writes can belong to a session.
SESSIONS_VERSION = 2


class Writer(threading.Thread):
    """Runs kvctl commands one after the other. Each of them has its own session."""

    def __init__(self, number: int, endpoints: str):
        super().__init__(name=f"writer-{number}", daemon=True)
        self.endpoints, self.own = endpoints, f"own/{number}"
        self.stopping = threading.Event()
        self.faults, self.counts = [], []
        self.version = 0

    def run(self) -> None:
        while not self.stopping.is_set() and not self.faults:
            self._increment_shared_counter()
            self._put_own_key()
            self._import_keys()

    def _kvctl(self, *words: str) -> str:
        until = stopwatch.now() + TIMEOUT_SECONDS * testenv.time_scale()
        done = self._run(words)
        while done.returncode == UNAVAILABLE and stopwatch.now() < until:
            done = self._run(words)
        return self._check_exit_code(words, done)

    def _check_exit_code(self, words: tuple, done: subprocess.CompletedProcess) -> str:
        if done.returncode != 0:
            self.faults.append(f"kvctl {' '.join(words)}: exit {done.returncode}: {done.stdout}{done.stderr}")
        return done.stdout

    def _run(self, words: tuple, stdin: str = "") -> subprocess.CompletedProcess:
        timeout = TIMEOUT_SECONDS * testenv.time_scale()
        command = [testenv.binary("kvctl"), f"--endpoints={self.endpoints}", f"--timeout={timeout:.0f}s", *words]
        pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
        with subprocess.Popen(command, text=True, env=testenv.environment(), **pipes) as process:
            for _ in stopwatch.attempts(2 * timeout, pause=0):
                try:
                    output = process.communicate(stdin, timeout=1)
                    break
                except subprocess.TimeoutExpired:
                    stdin = None  # it may be passed only once
            else:
                process.kill()
                output = process.communicate()
        return subprocess.CompletedProcess(command, process.returncode, *output)

    def _increment_shared_counter(self) -> None:
        """Increments a counter that all writers share. No number may be returned twice, and none may be skipped."""
        self.counts.append(self._kvctl("incr", "counter").strip())

    def _put_own_key(self) -> None:
        """Writes a key that only this writer uses, on condition of its version.

        Only a retry of the same command could conflict.
        """
        self._kvctl("put", self.own, str(self.version), f"--if-version={self.version}")
        self.version += 1

    def _import_keys(self) -> None:
        """Imports many keys with concurrent writes in one session. Each key must be written once.

        If no member could be reached, some of the keys may exist already. Another import would write them again, so it is not
        repeated.
        """
        lines = "".join(f'{{"key":"{self.own}/{self.version}/{n}","value":"v"}}\n' for n in range(120))
        done = self._run(("import",), lines)
        if done.returncode != UNAVAILABLE:
            self._check_exit_code(("import",), done)


def wait_for_sessions(servers: list) -> None:
    """Waits until all members support sessions. Before that, kvctl writes without a session."""
    for server in servers:
        wait_until(lambda: server.metric("kvd_command_version") >= SESSIONS_VERSION, "the members have agreed on sessions")


def check(writers: list, endpoint: str) -> list:
    faults = [fault for writer in writers for fault in writer.faults]
    counts = sorted(int(count) for writer in writers for count in writer.counts if count)
    if counts != list(range(1, len(counts) + 1)):
        faults.append(f"the returned numbers are not 1 to {len(counts)}: {counts}")
    listed = subprocess.run(
        [testenv.binary("kvctl"), f"--endpoints={endpoint}", f"--timeout={TIMEOUT_SECONDS * testenv.time_scale():.0f}s",
         "get", "", "--prefix", "-w", "jsonl"],
        capture_output=True,
        text=True,
        env=testenv.environment(),
        check=True,
    )
    versions = {row["key"]: row["version"] for row in map(json.loads, listed.stdout.splitlines())}
    if versions.get("counter") != len(counts):
        faults.append(f"the counter has version {versions.get('counter')} after {len(counts)} increments")
    for writer in writers:
        if versions.get(writer.own) != writer.version:
            faults.append(f"{writer.own} has version {versions.get(writer.own)}, not {writer.version}")
    doubled = {key: version for key, version in versions.items() if key.count("/") == 3 and version != 1}
    if doubled:
        faults.append(f"written more than once: {doubled}")
    return faults


def run(kills: int) -> int:
    with Cluster("kvd", 3) as cluster, contextlib.ExitStack() as stack:
        wait_for_sessions(cluster.servers)
        proxies = [
            stack.enter_context(LossyProxy(server.client_port, LOSS_PROBABILITY, seed))
            for seed, server in enumerate(cluster.servers)
        ]
        endpoints = [proxy.endpoint for proxy in proxies]
        writers = [Writer(n, ",".join(endpoints[n % 3 :] + endpoints[: n % 3])) for n in range(WRITERS)]
        for writer in writers:
            writer.start()
        for number in range(kills):
            time.sleep(1.5 * testenv.time_scale())
            leader = cluster.leader()
            leader.kill()
            print(f"  leader {leader.name} killed", flush=True)
            time.sleep(1.0 * testenv.time_scale())
            leader.start().wait_healthy(30)
            if number % 2:
                paused = cluster.leader()
                paused.pause()
                time.sleep(2.5 * testenv.time_scale())
                paused.resume()
                print(f"  leader {paused.name} paused and resumed", flush=True)
        for writer in writers:
            writer.stopping.set()
        for writer in writers:
            writer.join()  # each of its commands has a time limit
        lost = sum(proxy.lost for proxy in proxies)
        made = sum(len(writer.counts) for writer in writers)
        print(f"  {made} rounds of {WRITERS} writers, {lost} answers lost", flush=True)
        faults = check(writers, cluster.servers[0].endpoint)
        if made < kills or lost < made / 2:
            faults.append("too little was written or lost: this test has shown nothing")
        for fault in faults[:20]:
            print(fault, flush=True)
        if faults:
            raise SystemExit(f"{len(faults)} faults")
    return 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--kills", type=int, default=4)
    return run(parser.parse_args().kills)


if __name__ == "__main__":
    sys.exit(main())
