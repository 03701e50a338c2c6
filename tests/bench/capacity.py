"""The table `capacity` of `tools/dev bench`: Kubernetes' nodes renew their leases at a fixed rate, watched and compacted.

Each stream of `kvctl bench update` is a node with a key of its own. The streams take turns, so the warm-up creates all keys.
"""

import json
import math
import shlex
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import testenv
from api import Api
from cluster import Cluster
from load import Figure, bench, cpu_seconds, resident_mib
from neighbours import FLAGS
from objects import peak_mib
from single import LEASE_BYTES

# The seconds that are added to each sync, and whether the watcher asks for previous values, as Kubernetes does before 1.38.
CASES = {"local disk": (0, True), "no previous values": (0, False), "syncs of 5 ms": (0.005, True)}
OVERLOAD = "twice the highest rate"  # each server's own, with syncs of 5 ms
CASES[OVERLOAD] = (0.005, True)
OVERLOAD_NODES = 120_000
HIGHEST_RATE_SECONDS = 30
PREFIX = "/registry/leases/kube-node-lease/"
RENEWAL_SECONDS = 10
COMPACTION_SECONDS = 60  # at most
STREAMS_MAX = 10000  # of a connection of kvctl
PATIENCE = 60  # seconds


def delay_syncs(cluster: Cluster, seconds: float) -> None:
    """Must be called before the cluster starts."""
    words = [sys.executable, "-B", str(Path(__file__).with_name("slow_syncs.py")), str(seconds), cluster.servers[0].command()[0]]
    script = cluster.directory / "slow-server"
    script.write_text(f'#!/bin/sh\nexec {shlex.join(words)} "$@"\n')
    script.chmod(0o700)
    for server in cluster.servers:
        server.program = str(script)


def kvctl(cluster: Cluster, *words: str) -> list:
    return [testenv.binary("kvctl"), f"--endpoints={cluster.endpoints}", f"--command-timeout={PATIENCE}s", *words]


def succeeds(command: list) -> bool:
    return subprocess.run(command, stdout=subprocess.DEVNULL, env=testenv.environment(), check=False).returncode == 0


@contextmanager
def watched(cluster: Cluster, with_previous: bool) -> Iterator[Callable[[], float]]:
    """Watches the leases. Yields a function that returns the seconds until the watcher has all events, or 0 if it never has."""
    marker = PREFIX + "last"
    command = kvctl(cluster, "watch", PREFIX, "--prefix", "--rev=1", *["--prev-kv"] * with_previous)
    with subprocess.Popen(command, stdout=subprocess.PIPE, env=testenv.environment()) as watcher, \
            subprocess.Popen(["grep", "-aqF", marker], stdin=watcher.stdout) as reader:

        def catch_up() -> float:
            began = time.monotonic()
            with suppress(subprocess.TimeoutExpired):
                if succeeds(kvctl(cluster, "put", marker, "end")) and reader.wait(PATIENCE) == 0:
                    return time.monotonic() - began
            return 0

        try:
            yield catch_up
        finally:
            watcher.kill()


def renew_leases(cluster: Cluster, name: str, rate: int, seconds: float, with_previous: bool, nodes: int) -> Iterator[Figure]:
    """Each compaction removes the history that existed at the previous one, as the API server does. The rate 0 has no limit."""
    connections = 3 * math.ceil(nodes / STREAMS_MAX / 3)  # the same number at each member
    leader = cluster.leader()
    with Api(leader.endpoint) as api, watched(cluster, with_previous) as catch_up, ThreadPoolExecutor(1) as thread:

        def revision() -> int:
            return api.status(timeout=PATIENCE).header.revision

        term = api.status().raftTerm  # connects before the server may be overloaded
        load = thread.submit(bench, cluster, "update", rate=rate, connections=connections,
                             streams=nodes // connections, prefix=PREFIX, key_size=len(PREFIX) + 12,
                             key_space=10**12, val_size=LEASE_BYTES, warm_up=f"{RENEWAL_SECONDS}s", duration=f"{seconds}s",
                             command_timeout=f"{PATIENCE}s")
        wait([load], RENEWAL_SECONDS)
        first = previous = revision()
        used, began, compactions, sizes = cpu_seconds(cluster.servers), time.monotonic(), 0, []
        while not wait([load], min(COMPACTION_SECONDS, seconds / 2.5)).done:
            sizes.append((resident_mib(leader), api.status(timeout=PATIENCE).dbSize / 1e6))
            if (newest := revision()) > previous:
                compactions += succeeds(kvctl(cluster, "compaction", str(previous)))
                previous = newest
        found, updates = load.result(), revision() - first
        # Counts revisions, because kvctl leaves out the backlog of the warm-up, on which an overloaded server spends its time.
        yield Figure(f"{name}: updates", updates / (time.monotonic() - began), "/s")
        yield Figure(f"{name}: p99", found["latency_ms"]["p99"], "ms")
        yield Figure(f"{name}: longest call", found["latency_ms"]["max"], "ms")
        yield Figure(f"{name}: CPU time per update", 1e6 * (cpu_seconds(cluster.servers) - used) / updates if updates else 0, "us")
        yield Figure(f"{name}: watcher's lag at the end", 1000 * catch_up(), "ms", is_context=True)  # mostly the start of kvctl
        yield Figure(f"{name}: peak memory of a member", peak_mib(cluster.servers), "MiB")
        for when, (memory, size) in (("the middle", sizes[len(sizes) // 2]), ("the last", sizes[-1])) if sizes else ():
            yield Figure(f"{name}: the leader's memory before {when} compaction", memory, "MiB")
            yield Figure(f"{name}: the leader's database before {when} compaction", size, "MB", is_context=True)
        refused = sum(count for error, count in found["errors"].items() if "too many requests" in error)
        yield Figure(f"{name}: refused updates", refused, "")
        yield Figure(f"{name}: other failed updates", found["failures"] - refused, "")
        yield Figure(f"{name}: updates unanswered at the end", max(0, rate * seconds - found["calls"] - found["failures"]), "")
        yield Figure(f"{name}: compactions", compactions, "")
        yield Figure(f"{name}: elections", api.status(timeout=PATIENCE).raftTerm - term, "")


def overload(cluster: Cluster, rate: int, seconds: float) -> Iterator[Figure]:
    """One client at each member keeps a lease of 5 s alive meanwhile."""
    with ExitStack() as clients:
        holders = []
        for server in cluster.servers:
            command = [testenv.binary("kvctl"), f"--endpoints={server.endpoint}", "lease"]
            lease = json.loads(subprocess.check_output([*command, "grant", "5", "-w", "json"], env=testenv.environment()))["ID"]
            keep_alive = [*command, "keep-alive", f"{int(lease):x}"]
            holders.append(clients.enter_context(subprocess.Popen(keep_alive, stdout=subprocess.DEVNULL, env=testenv.environment())))
            clients.callback(holders[-1].kill)
        yield from renew_leases(cluster, OVERLOAD, rate, seconds, True, OVERLOAD_NODES)
        yield Figure(f"{OVERLOAD}: lost leases", sum(holder.poll() is not None for holder in holders), "")


def measure(kind: str, program: str, rate: int, seconds: float, cases: Iterable[str]) -> Iterator[Figure]:
    def make_cluster(case: str, streams: int) -> Cluster:
        """Calls beyond `streams` on a connection wait in kvctl."""
        cluster = Cluster(kind, 3, flags=(*FLAGS, f"--max-concurrent-streams={streams}"), program=program)
        if CASES[case][0]:
            delay_syncs(cluster, CASES[case][0])
        return cluster

    for case in cases:
        if case == OVERLOAD:
            with make_cluster(case, 100) as cluster:  # 1,200 calls at a time fill the batches, and overload neither server
                highest, *_ = renew_leases(cluster, "highest rate", 0, HIGHEST_RATE_SECONDS, True, OVERLOAD_NODES)
            yield highest
            with make_cluster(case, STREAMS_MAX) as cluster:
                yield from overload(cluster, round(2 * highest.value), seconds)
        else:
            with make_cluster(case, max(100, rate // 10)) as cluster:  # the calls of 100 ms
                yield from renew_leases(cluster, f"{rate:,}/s, {case}", rate, seconds, CASES[case][1], rate * RENEWAL_SECONDS)
