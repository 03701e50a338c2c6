#!/usr/bin/env python3
"""Kills, pauses and stops the members of a cluster under load: no acknowledged write is lost.

Usage: three_nodes_test.py [--kind kvd|etcd] [--kills N]

The operations of all clients must be linearizable, and watches must miss nothing. KVD_BIN_DIR is the directory of the binaries,
KVD_CHAOS_KILLS the default of --kills. KVD_TIME_SCALE multiplies all time limits, for slow builds.
"""

import argparse
import contextlib
import os
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import checks  # noqa: E402
import testenv  # noqa: E402
import watch_checks  # noqa: E402
from api import Api, grpc  # noqa: E402
from cluster import Cluster  # noqa: E402
from watchers import PairWriter, Watcher  # noqa: E402
from workload import Client  # noqa: E402

CLIENTS = 8
KEYS = [b"chaos/%02d" % number for number in range(12)]
PAIR = (b"chaos/pair/a", b"chaos/pair/b")
# The range of all keys that the test uses.
SPAN = (b"chaos/", b"chaos0")
# After a leader was killed, a write must be acknowledged within this time.
RECOVERY_SECONDS = 3.0
# Clients pause between operations, so that the history stays short enough to be read back version by version.
PAUSE_SECONDS = 0.004
PAIR_PAUSE_SECONDS = 0.05
PROBE_PAUSE_SECONDS = 0.005


class ChaosRun:
    """A cluster with its clients and watches, and the faults that were found."""

    def __init__(self, cluster: Cluster):
        self.cluster = cluster
        self.scale = testenv.time_scale()
        endpoints = [server.endpoint for server in cluster.servers]
        self.apis = {server.name: Api(server.endpoint) for server in cluster.servers}
        self.clients = [Client(n, endpoints, KEYS, PAUSE_SECONDS * self.scale) for n in range(CLIENTS)]
        self.pairs = PairWriter(endpoints, PAIR, PAIR_PAUSE_SECONDS * self.scale)
        self.watchers = [Watcher(f"watch at {server.name}", [server.endpoint], *SPAN) for server in cluster.servers]
        self.watchers += [
            Watcher("watch that moves on", endpoints, *SPAN),
            Watcher("watch that needs a leader", endpoints, *SPAN, needs_leader=True),
            Watcher("watch of one key", endpoints, KEYS[3], b""),
        ]
        self.probes = 0
        self.faults = []

    def begin(self) -> None:
        for thread in (*self.watchers, self.pairs, *self.clients):
            thread.start()
        self.run_for(0.5)

    def end(self) -> list:
        for thread in (self.pairs, *self.clients):
            thread.stop()
        self.pairs.join(30 * self.scale)
        for client in self.clients:
            client.join(30 * self.scale)
            client.close()
            if client.fault:
                raise client.fault
        return [operation for client in self.clients for operation in client.operations]

    def run_for(self, seconds: float) -> None:
        time.sleep(seconds)

    def seconds_to_write(self, limit: float, among: list | None = None) -> float:
        """Returns the time until a running member acknowledges a write, or at least `limit` if none does.

        A call counts for no more than its timeout. If it takes longer, this process has stalled, and not the cluster.
        """
        timeout, took = 0.3 * self.scale, 0.0
        while took < limit:
            for server in among or self.cluster.running():
                self.probes += 1
                began, response = time.monotonic(), None
                with contextlib.suppress(grpc.RpcError):
                    response = self.apis[server.name].put(b"probe", b"%d" % self.probes, timeout=timeout)
                took += min(time.monotonic() - began, timeout)
                if response is not None:
                    return took
            time.sleep(PROBE_PAUSE_SECONDS)
            took += PROBE_PAUSE_SECONDS
        return took

    def expect_writes(self, what: str, limit: float = RECOVERY_SECONDS, among: list | None = None) -> None:
        limit *= self.scale
        took = self.seconds_to_write(limit * 3, among)
        print(f"  {what}: a write is answered after {took * 1000:.0f} ms", flush=True)
        if took > limit:
            self.faults.append(f"{what}: no write was answered within {limit:g} s")


def kill_the_leader(chaos_run: ChaosRun) -> None:
    leader = chaos_run.cluster.leader()
    leader.kill()
    chaos_run.expect_writes(f"leader {leader.name} killed")
    chaos_run.run_for(0.3 * chaos_run.scale)
    leader.start().wait_healthy(30)


def kill_a_follower(chaos_run: ChaosRun) -> None:
    follower = chaos_run.cluster.follower()
    follower.kill()
    chaos_run.expect_writes(f"follower {follower.name} killed")
    follower.start().wait_healthy(30)


def kill_all(chaos_run: ChaosRun) -> None:
    for server in chaos_run.cluster.servers:
        os.kill(server.process.pid, 9)
    for server in chaos_run.cluster.servers:
        server.kill()
    for server in chaos_run.cluster.servers:
        server.start()
    # The time to recover from the loss of a leader, and the time in which three processes start.
    chaos_run.expect_writes("all three killed at once", limit=RECOVERY_SECONDS + 2)
    for server in chaos_run.cluster.servers:
        server.wait_healthy(30)


def pause_a_follower(chaos_run: ChaosRun) -> None:
    follower = chaos_run.cluster.follower()
    others = [server for server in chaos_run.cluster.servers if server is not follower]
    follower.pause()
    try:
        chaos_run.run_for(2.5)  # longer than an election timeout
        chaos_run.expect_writes(f"follower {follower.name} paused", limit=1, among=others)
    finally:
        follower.resume()
    chaos_run.expect_writes(f"follower {follower.name} resumed", limit=2, among=[follower])


def pause_the_leader(chaos_run: ChaosRun) -> None:
    leader = chaos_run.cluster.leader()
    others = [server for server in chaos_run.cluster.servers if server is not leader]
    leader.pause()
    try:
        chaos_run.expect_writes(f"leader {leader.name} paused", among=others)
        chaos_run.run_for(0.5)
    finally:
        leader.resume()
    chaos_run.expect_writes(f"old leader {leader.name} resumed", limit=2, among=[leader])


def stop_the_leader(chaos_run: ChaosRun) -> None:
    leader = chaos_run.cluster.leader()
    status = leader.terminate(30)
    print(f"  leader {leader.name} asked to stop: it ended with {status}", flush=True)
    if status not in (0, -15):
        chaos_run.faults.append(f"SIGTERM: the leader ended with {status}")
    # A leader transfers its leadership before it ends, so no election timeout has to pass.
    chaos_run.expect_writes(f"leader {leader.name} stopped", limit=0.5)
    leader.start().wait_healthy(30)


def check_results(chaos_run: ChaosRun, operations: list) -> list:
    writes = [o for o in operations if o.kind != "get" and o.done is not None and o.applied]
    unknown = [o for o in operations if o.done is None]
    reads = [o for o in operations if o.kind == "get"]
    print(f"  {len(writes)} acknowledged writes, {len(unknown)} without an answer, {len(reads)} reads", flush=True)
    if not writes or not reads:
        chaos_run.faults.append("the clients did nothing: this test has shown nothing")
    apis = list(chaos_run.apis.values())
    history = checks.read_history(apis[0], KEYS)
    chaos_run.faults += checks.check_versions(history)
    chaos_run.faults += checks.check_writes(history, operations)
    chaos_run.faults += checks.check_reads(history, operations)
    chaos_run.faults += checks.check_order(history, operations)
    chaos_run.faults += checks.check_members_agree(apis, *SPAN)
    chaos_run.faults += check_watches(chaos_run, history | checks.read_history(apis[0], list(PAIR)))
    return chaos_run.faults


def exit_on(faults: list) -> None:
    """The faults are printed last, after the logs of the servers, because CI shows only the end of the output."""
    if faults:
        raise SystemExit("\n".join([*faults[:20], f"{len(faults)} faults"]))


def check_watches(chaos_run: ChaosRun, history: dict) -> list:
    """Checks that every watch delivered exactly the changes in the history."""
    faults, changes = [], watch_checks.changes_of(history)
    last = changes[-1].revision
    for watcher in chaos_run.watchers:
        if not watcher.wait(last, 30 * chaos_run.scale):
            faults.append(f"{watcher.name}: reached revision {watcher.reached}, but not {last}")
        watcher.stop()
    for watcher in chaos_run.watchers:
        watcher.join(30 * chaos_run.scale)
        if watcher.fault:
            raise watcher.fault
        covered = [c for c in changes if c.key == watcher.begin or watcher.begin <= c.key < watcher.end]
        faults += watch_checks.check_watch(watcher.name, watcher.streams, covered, last)
    streams = sum(len(watcher.streams) for watcher in chaos_run.watchers)
    print(f"  {len(chaos_run.watchers)} watches, {streams} streams, {len(changes)} changes", flush=True)
    return faults


def run(kind: str, kills: int) -> int:
    with Cluster(kind, 3) as cluster:
        chaos_run = ChaosRun(cluster)
        chaos_run.begin()
        try:
            for number in range(kills):
                kill_the_leader(chaos_run)
                if number % 4 == 3:
                    kill_a_follower(chaos_run)
            pause_a_follower(chaos_run)
            pause_the_leader(chaos_run)
            stop_the_leader(chaos_run)
            kill_all(chaos_run)
            kill_the_leader(chaos_run)
            chaos_run.run_for(0.5)
        finally:
            operations = chaos_run.end()
        exit_on(check_results(chaos_run, operations))
    return 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--kind", choices=("kvd", "etcd"), default="kvd")
    parser.add_argument("--kills", type=int, default=int(os.environ.get("KVD_CHAOS_KILLS", "12")))
    options = parser.parse_args()
    began = time.monotonic()
    status = run(options.kind, options.kills)
    print(f"{options.kills + 1} leaders killed in {time.monotonic() - began:.0f} s", flush=True)
    return status


if __name__ == "__main__":
    sys.exit(main())
