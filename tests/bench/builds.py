#!/usr/bin/env python3
"""Compares the rate of small requests of this build with that of another build of kvd.

The speed of a machine can change more within seconds than two builds differ. So both clusters keep running, and take many short turns.
"""

import argparse
import statistics
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

from cluster import Cluster
from load import bench, fill

KEYS = 20000


def compare(other: str, members: int, operation: str, turns: int) -> str:
    with Cluster("kvd", members, program=other) as before, Cluster("kvd", members) as now:
        rates = {before: [], now: []}
        for cluster in rates:
            fill(cluster, KEYS)
        for turn in range(turns):
            for cluster in (before, now) if turn % 2 else (now, before):
                found = bench(cluster, operation, connections=8, streams=32, key_space=KEYS, duration="0.6s", warm_up="0.1s")
                rates[cluster].append(found["calls_per_second"])
    ratios = [new / old for old, new in zip(rates[before], rates[now], strict=True)]
    other_rate, own_rate = (statistics.mean(rates[cluster]) for cluster in (before, now))
    return (f"{own_rate:,.0f} instead of {other_rate:,.0f} per second: {100 * (own_rate / other_rate - 1):+.1f} %, "
            f"standard error {100 * statistics.stdev(ratios) / len(ratios) ** 0.5:.1f} %")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("other", help="the kvd of the other build")
    parser.add_argument("--operation", default="put", choices=("put", "get"))
    parser.add_argument("--turns", type=int, default=30)
    options = parser.parse_args()
    for size in (1, 3):
        print(f"{options.operation}, members: {size}: {compare(options.other, size, options.operation, options.turns)}", flush=True)
