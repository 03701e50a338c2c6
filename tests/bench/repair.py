#!/usr/bin/env python3
"""Measures how long a leader with a damaged table takes to be sound again, beside a member that has lost its disk.

Meanwhile a client writes one key after the other, and goes to the next member after an error. Its pause is the longest time between two
writes that succeeded. The disk needs room for four copies of the data.
"""

import argparse
import itertools
import os
import shutil
import statistics
import subprocess
import sys
import threading
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from api import Api, grpc
from cluster import Cluster
from waiting import wait_until

VALUE_BYTES = 128 << 10
SECONDS_MAX = 600


def write_until(is_over, servers, times):
    for server in itertools.cycle(servers):
        with Api(server.endpoint) as api:
            try:
                while not is_over.wait(0.005):
                    api.put(b"pause", b"v", timeout=5)
                    times.append(time.monotonic())
                return
            except grpc.RpcError:
                continue


def measure(cluster, victim, event, work):
    """Returns the seconds from the return of `work` until the member logs the event, and the client's pause."""
    is_over, times, before = threading.Event(), [time.monotonic()], victim.log().count(event)
    writer = threading.Thread(target=write_until, args=(is_over, sorted(cluster.servers, key=lambda one: one is not victim), times))
    writer.start()
    try:
        work()
        began = time.monotonic()
        wait_until(lambda: time.sleep(0.05) or victim.log().count(event) > before, victim.log_tail, SECONDS_MAX)
        seconds = time.monotonic() - began
    finally:
        is_over.set()
        writer.join()
    return seconds, max(later - earlier for earlier, later in itertools.pairwise([*times, time.monotonic()]))


def repair(cluster):
    victim = cluster.leader()
    (victim.home / "repairs").unlink(missing_ok=True)
    before = victim.log().count("event=repair-started")

    def damage():
        table = min(victim.states_dir.glob("*/generation-*/*.ldb"), key=lambda path: (path.stat().st_size < 1 << 20, path))
        with table.open("r+b") as file:
            os.pwrite(file.fileno(), b"damaged", 1 << 19)
        subprocess.run([testenv.binary("kvctl"), "--endpoints", victim.endpoint, "endpoint", "hashkv"], capture_output=True, check=False)
        wait_until(lambda: victim.log().count("event=repair-started") > before, victim.log_tail)

    return measure(cluster, victim, "event=repair-completed", damage)


def replace(cluster):
    victim = cluster.follower()
    victim.kill()
    shutil.rmtree(victim.data_dir)
    return measure(cluster, victim, "event=serving", victim.start)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--gigabytes", type=float, default=2, help="of random values (default: %(default)s)")
    parser.add_argument("--rounds", type=int, default=3, help="default: %(default)s")
    options = parser.parse_args()
    with Cluster("kvd", 3, ("--quota-backend-bytes=-1",)) as cluster:
        with Api(cluster.leader().endpoint) as api:
            for number in range(int(options.gigabytes * 1e9) // VALUE_BYTES):
                api.put(b"key/%d" % number, os.urandom(VALUE_BYTES), timeout=60)
        results = {replace: [], repair: []}
        for _, (case, found) in itertools.product(range(options.rounds), results.items()):
            os.sync()
            time.sleep(6)  # a leader only replaces a member when the others have been connected for some seconds
            found.append(case(cluster))
        for case, found in results.items():
            seconds, pauses = zip(*found, strict=True)
            print(f"{case.__name__}: median {statistics.median(seconds):.1f} s ({min(seconds):.1f} to {max(seconds):.1f}), "
                  f"pause: median {statistics.median(pauses):.2f} s, at most {max(pauses):.2f} s")


if __name__ == "__main__":
    main()
