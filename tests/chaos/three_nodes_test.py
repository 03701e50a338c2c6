#!/usr/bin/env python3
"""Kills, pauses and stops the members of a cluster under load: no acknowledged write is lost.

Usage: three_nodes_test.py [--kind kvd|etcd] [--kills N]

The operations of all clients must be linearizable, and watches must miss nothing. KVD_BIN_DIR is the directory of the binaries,
KVD_CHAOS_KILLS the default of --kills. KVD_TIME_SCALE multiplies all time limits, for slow builds.
"""

import argparse
import contextlib
import os
import random
import sys
import time
from pathlib import Path

sys.path += [str(Path(__file__).resolve().parents[1] / folder) for folder in ("support", "soak")]

import stopwatch  # noqa: E402
import testenv  # noqa: E402
from api import grpc  # noqa: E402
from calls import write  # noqa: E402
from cluster import Cluster  # noqa: E402
from workload import Workload  # noqa: E402

# After a leader was killed, a write must be acknowledged within this time.
RECOVERY_SECONDS = 3.0
PROBE_PAUSE_SECONDS = 0.005


class ChaosRun:
    """A cluster with its clients and watches, and the faults that were found."""

    def __init__(self, cluster: Cluster):
        self.cluster = cluster
        self.scale = testenv.time_scale()
        self.workload = Workload(cluster.servers)
        self.faults = []

    def begin(self) -> None:
        self.workload.begin()
        self.run_for(0.5)

    def end(self) -> None:
        self.workload.stop_writers()

    def run_for(self, seconds: float) -> None:
        time.sleep(seconds)

    def seconds_to_write(self, limit: float, among: list | None = None) -> float:
        """Returns the time until a running member acknowledges a write, or at least `limit` if none does.

        Stalls of this process do not count, and a call counts for no more than its timeout.
        """
        timeout, took = 0.3 * self.scale, 0.0
        while took < limit:
            for server in among or self.cluster.running():
                began, response = stopwatch.now(), None
                with contextlib.suppress(grpc.RpcError):
                    response = write(self.workload, self.workload.at(server), {b"probe": self.workload.value(random)}, seconds=timeout)
                took += min(stopwatch.now() - began, timeout)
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


def check_results(chaos_run: ChaosRun) -> list:
    return chaos_run.faults + chaos_run.workload.check()


def exit_on(faults: list) -> None:
    """The faults are printed last, after the logs of the servers, because CI shows only the end of the output."""
    if faults:
        raise SystemExit("\n".join([*faults[:20], f"{len(faults)} faults"]))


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
            chaos_run.end()
        exit_on(check_results(chaos_run))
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
