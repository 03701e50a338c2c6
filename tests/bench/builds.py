#!/usr/bin/env python3
"""Compares the rate of small requests of this build with that of another build of kvd.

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
PAUSE_SECONDS = 0.7  # after a turn, so that the work that it leaves behind does not slow down the other cluster


def one_round(other: str, members: int, operation: str, turns: int) -> tuple[float, float]:
    """Returns the rates of the other build and of this one."""
    with Cluster("kvd", members, program=other) as before, Cluster("kvd", members) as now:
        rates = {before: [], now: []}
        for cluster in rates:
            fill(cluster, KEYS)
        for turn in range(turns):
            for cluster in (before, now) if turn % 2 else (now, before):
                found = bench(cluster, operation, connections=8, streams=32, key_space=KEYS, duration="2s", warm_up="0.1s")
                rates[cluster].append(found["calls_per_second"])
                time.sleep(PAUSE_SECONDS)
    return statistics.mean(rates[before]), statistics.mean(rates[now])


def compare(rounds: list[tuple[float, float]]) -> str:
    ratios = [new / old for old, new in rounds]
    other_rate, own_rate = map(statistics.mean, zip(*rounds, strict=True))
    return (f"{own_rate:,.0f} instead of {other_rate:,.0f} per second: {100 * (own_rate / other_rate - 1):+.1f} %, "
            f"standard error {100 * statistics.stdev(ratios) / len(ratios) ** 0.5:.1f} %")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("other", help="the kvd of the other build")
    parser.add_argument("--operation", default="put", choices=("put", "get"))
    parser.add_argument("--rounds", type=int, default=6)
    parser.add_argument("--turns", type=int, default=2, help="of each round")
    options = parser.parse_args()
    for size in (1, 3):
        results = [one_round(options.other, size, options.operation, options.turns) for _ in range(options.rounds)]
        print(f"{options.operation}, members: {size}: {compare(results)}", flush=True)
