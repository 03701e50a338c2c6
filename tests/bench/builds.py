#!/usr/bin/env python3
"""Compares the rate and the processor time of small requests of this build with that of another build of kvd.

The speed of a machine can change more within seconds than two builds differ. So both clusters keep running, and take short turns.
Two clusters of the same build also differ as long as they run, so each round has new ones.
"""

import argparse
import statistics
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

from cluster import Cluster
from load import bench, fill

KEYS = 20000
FIGURES = {"calls_per_second": "per second", "cpu_us": "us of processor time"}
PAUSE_SECONDS = 0.7  # after a turn, so that the work that it leaves behind does not slow down the other cluster


def one_round(programs: tuple[str, str], members: int, operation: str, turns: int) -> dict:
    """Returns each of the FIGURES for both programs; an empty one is this build."""
    with Cluster("kvd", members, program=programs[0]) as before, Cluster("kvd", members, program=programs[1]) as now:
        found = {before: [], now: []}
        for cluster in found:
            fill(cluster, KEYS)
        for turn in range(turns):
            for cluster in (before, now) if turn % 2 else (now, before):
                found[cluster].append(bench(cluster, operation, connections=8, streams=32, key_space=KEYS, duration="2s", warm_up="0.1s"))
                time.sleep(PAUSE_SECONDS)
    return {name: tuple(statistics.mean(turn[name] for turn in one) for one in found.values()) for name in FIGURES}


def both_orders(other: str, members: int, operation: str, turns: int) -> dict:
    """The order of the clusters changes the result by up to a quarter, so each build takes each place."""
    first, second = (one_round(programs, members, operation, turns) for programs in ((other, ""), ("", other)))
    return {name: tuple(map(statistics.geometric_mean, zip(first[name], reversed(second[name]), strict=True))) for name in FIGURES}


def compare(rounds: list[tuple[float, float]], unit: str) -> str:
    ratios = [new / old for old, new in rounds]
    other, own = map(statistics.mean, zip(*rounds, strict=True))
    return (f"{own:,.1f} instead of {other:,.1f} {unit}: {100 * (own / other - 1):+.1f} %, "
            f"standard error {100 * statistics.stdev(ratios) / len(ratios) ** 0.5:.1f} %")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("other", help="the kvd of the other build")
    parser.add_argument("--operation", default="put", choices=("put", "get"))
    parser.add_argument("--rounds", type=int, default=4)
    parser.add_argument("--turns", type=int, default=2, help="of each round")
    parser.add_argument("--members", type=int, nargs="+", default=(1, 3))
    options = parser.parse_args()
    for size in options.members:
        results = [both_orders(options.other, size, options.operation, options.turns) for _ in range(options.rounds)]
        for name, unit in FIGURES.items():
            print(f"{options.operation}, members: {size}: {compare([result[name] for result in results], unit)}", flush=True)
