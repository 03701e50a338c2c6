"""The table `commands` of `tools/dev bench`: a script starts kvctl or etcdctl for each request."""

import os
import statistics
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import testenv
from cluster import Cluster
from load import TURN, Figure

COMMANDS = {"put": ("put", "key", "value"), "get": ("get", "key")}
LOGIN = "root:benchmark"
TARGETS = dict.fromkeys(COMMANDS, 2) | {f"{name} with a password": 5 for name in COMMANDS}
RUNS_MIN = 5


def client_of(kind: str, etcd: str) -> str:
    """Prefers the etcdctl that belongs to `etcd`, if that is given."""
    if kind == "kvd":
        return testenv.binary("kvctl")
    beside = Path(etcd).parent / "etcdctl"
    return str(beside) if etcd and beside.exists() else testenv.tool("etcdctl", "etcd-client")


def run(command: list[str], environment: dict[str, str], output: str | Path = os.devnull) -> tuple[float, float]:
    """Returns the elapsed time and the CPU time of the process, in ms. The module subprocess would add to the former."""
    with open(output, "wb") as file:
        began = time.perf_counter()
        child = os.posix_spawn(command[0], command, environment, file_actions=[(os.POSIX_SPAWN_DUP2, file.fileno(), 1)])
        _, status, usage = os.wait4(child, 0)
        elapsed = time.perf_counter() - began
    if status != 0:
        raise subprocess.CalledProcessError(os.waitstatus_to_exitcode(status), command)
    return 1000 * elapsed, 1000 * (usage.ru_utime + usage.ru_stime)


def figures(name: str, command: list[str], cluster: Cluster, seconds: float) -> Iterator[Figure]:
    """Each member is the first endpoint equally often, so that it does not matter which one is the leader."""
    environment, endpoints = testenv.environment(), cluster.endpoints.split(",")
    orders = [",".join(endpoints[first:] + endpoints[:first]) for first in range(len(endpoints))]
    runs: list[tuple[float, float]] = []
    end = time.monotonic() + seconds
    while len(runs) < RUNS_MIN * len(orders) or time.monotonic() < end:
        runs += [run([*command, "--endpoints", order], environment) for order in orders]
    elapsed, cpu = map(statistics.median, zip(*runs, strict=True))
    yield Figure(name, elapsed, "ms")
    yield Figure(f"{name}: CPU time of the client", cpu, "ms")
    yield TURN


def measure(kind: str, etcd: str, seconds: float) -> Iterator[Figure]:
    """`seconds` is the time for all rows together."""
    client, each = client_of(kind, etcd), seconds / len(TARGETS)
    with Cluster(kind, 3, program=etcd if kind == "etcd" else "") as cluster:
        for name, words in COMMANDS.items():
            yield from figures(name, [client, *words], cluster, each)
        for step in (f"user add {LOGIN}", "role add root", "user grant-role root root", "auth enable"):
            run([client, *step.split(), "--endpoints", cluster.endpoints], testenv.environment())
        for name, words in COMMANDS.items():
            yield from figures(f"{name} with a password", [client, *words, "--user", LOGIN], cluster, each)
