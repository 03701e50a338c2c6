#!/usr/bin/env python3
"""Measures what archiving costs: the puts of three members with and without `kvwal archive --follow` at one of them, in turns."""

import statistics
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv  # noqa: E402
from cluster import Cluster  # noqa: E402
from load import bench  # noqa: E402

ROUNDS = 5


def puts_per_second(archives: bool) -> float:
    with Cluster("kvd", 3) as cluster:
        command = [testenv.binary("kvwal"), "archive", cluster.servers[0].data_dir, "--to", cluster.directory / "archive", "--follow"]
        archiver = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) if archives else None
        try:
            found = bench(cluster, "put", connections=8, streams=32, key_space=20000, duration="4s")
            if archiver and archiver.poll() is not None:
                raise SystemExit(f"kvwal has ended with the exit code {archiver.returncode}")
            return found["calls_per_second"]
        finally:
            if archiver:
                archiver.kill()
                archiver.wait()


def main() -> None:
    rates = {False: [], True: []}
    for number in range(ROUNDS):
        for archives in (number % 2 == 0, number % 2 != 0):
            rates[archives].append(puts_per_second(archives))
    for archives, found in rates.items():
        print(f"{'with' if archives else 'without':7} an archiver: {statistics.median(found):,.0f} puts per second"
              f" ({min(found):,.0f} to {max(found):,.0f})")


if __name__ == "__main__":
    main()
