#!/usr/bin/env python3
"""Compares this build with another build of kvd: the rate and the processor time of small requests, or the time of a start.

The speed of a machine can change more within seconds than two builds differ. So both clusters keep running, and take short turns.
Two clusters of the same build also differ as long as they run, so each round has new ones. With --together, both are loaded at the
same time, and everything runs on one core. The rates are then low, but differences of one percent show.
"""

import argparse
import os
import socket
import statistics
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

from cluster import Cluster
from load import bench, fill

KEYS = 20000
STARTS = 11
FIGURES = {"calls_per_second": "per second", "cpu_us": "us of processor time"}
PAUSE_SECONDS = 0.7  # after a turn, so that the work that it leaves behind does not slow down the other cluster


def one_round(programs: tuple[str, str], members: int, options: argparse.Namespace) -> dict:
    """Returns each of the FIGURES for both programs; an empty one is this build."""
    with Cluster("kvd", members, program=programs[0]) as before, Cluster("kvd", members, program=programs[1]) as now:
        found = {before: [], now: []}

        def take_turn(cluster: Cluster) -> None:
            result = bench(cluster, options.operation, connections=8, streams=32, key_space=KEYS, duration="2s", warm_up="0.1s")
            found[cluster].append(result)
            time.sleep(PAUSE_SECONDS)

        for cluster in found:
            fill(cluster, KEYS)
        with ThreadPoolExecutor(2 if options.together else 1) as threads:
            for turn in range(options.turns):
                list(threads.map(take_turn, (before, now) if turn % 2 else (now, before)))
    return {name: tuple(statistics.mean(turn[name] for turn in one) for one in found.values()) for name in FIGURES}


def both_orders(members: int, options: argparse.Namespace) -> dict:
    """The order of the clusters changes the result by up to a quarter, so each build takes each place."""
    first, second = (one_round(programs, members, options) for programs in ((options.other, ""), ("", options.other)))
    return {name: tuple(map(statistics.geometric_mean, zip(first[name], reversed(second[name]), strict=True))) for name in FIGURES}


def restart(cluster: Cluster) -> float:
    """Returns the milliseconds until the stopped member of a cluster tells systemd that it is ready."""
    server = cluster.servers[0]
    server.terminate()
    server.environment = {"NOTIFY_SOCKET": str(cluster.directory / "notify")}
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notifications:
        notifications.bind(server.environment["NOTIFY_SOCKET"])
        notifications.settimeout(60)
        began = time.perf_counter()
        server.start()
        while b"READY=1" not in notifications.recv(4096):
            pass
        took = time.perf_counter() - began
    (cluster.directory / "notify").unlink()
    return 1000 * took


def starts(programs: tuple[str, str]) -> tuple[float, float]:
    """Returns the median time of a start with each program."""
    with Cluster("kvd", 1, program=programs[0]) as before, Cluster("kvd", 1, program=programs[1]) as now:
        fill(before, KEYS)
        fill(now, KEYS)
        times = [(restart(before), restart(now)) for _ in range(STARTS)]
    return statistics.median(one[0] for one in times), statistics.median(one[1] for one in times)


def compare(rounds: list[tuple[float, float]], unit: str) -> str:
    ratios = [new / old for old, new in rounds]
    other, own = map(statistics.mean, zip(*rounds, strict=True))
    return (f"{own:,.1f} instead of {other:,.1f} {unit}: {100 * (own / other - 1):+.1f} %, "
            f"standard error {100 * statistics.stdev(ratios) / len(ratios) ** 0.5:.1f} %")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("other", help="the kvd of the other build")
    parser.add_argument("--operation", default="put", choices=("put", "get", "start"), help="start: of a single member")
    parser.add_argument("--rounds", type=int, default=4)
    parser.add_argument("--turns", type=int, default=2, help="of each round")
    parser.add_argument("--members", type=int, nargs="+", default=(1, 3))
    parser.add_argument("--together", action="store_true", help="load both clusters at the same time, on one core")
    given = parser.parse_args()
    if given.together:
        os.sched_setaffinity(0, {min(os.sched_getaffinity(0))})
    if given.operation == "start":
        medians = [starts(("", given.other))[::-1] if number % 2 else starts((given.other, "")) for number in range(given.rounds)]
        print(f"start: {compare(medians, 'ms')}")
        sys.exit()
    for size in given.members:
        results = [both_orders(size, given) for _ in range(given.rounds)]
        for name, unit in FIGURES.items():
            print(f"{given.operation}, members: {size}: {compare([result[name] for result in results], unit)}", flush=True)
