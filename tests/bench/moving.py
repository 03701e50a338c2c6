#!/usr/bin/env python3
"""Measures for how long writes pause while three members of etcd move to kvd, as man/guides/moving-from-etcd.md describes it."""

import argparse
import os
import subprocess
import sys
import threading
import time
from itertools import pairwise
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import objects
import testenv
from api import Api, grpc
from cluster import Cluster
from server import Server
from waiting import wait_until

OBJECT_BYTES = 4096


def write(server: Server, acknowledged: list, stopped: threading.Event) -> None:
    with Api(server.endpoint) as api:
        while not stopped.wait(0.01):
            try:
                api.put(server.name.encode(), b"", timeout=0.5)
                acknowledged.append(time.monotonic())
            except grpc.RpcError:
                continue


def move(server: Server) -> None:
    subprocess.run([testenv.binary("kvd"), "move", "--pid", str(server.process.pid)], capture_output=True, check=True)
    server.terminate()
    server.kind = "kvd"
    server.start()
    wait_until(lambda: (server.home / "founding").exists(), "the conversion", 120)


def longest_pause(megabytes: int) -> float:
    acknowledged, stopped = [], threading.Event()
    with Cluster("etcd", 3, tls=True) as cluster:
        objects.run(cluster, "create", objects=megabytes * 10**6 // OBJECT_BYTES, size=OBJECT_BYTES)
        os.sync()
        writers = [threading.Thread(target=write, args=(server, acknowledged, stopped)) for server in cluster.servers]
        for writer in writers:
            writer.start()
        try:
            for number, server in enumerate(cluster.servers):
                count = len(acknowledged) + 50
                wait_until(lambda count=count: len(acknowledged) > count, f"writes after {number} moves", 120)
                move(server)
            cluster.servers[-1].wait_healthy(120)
        finally:
            stopped.set()
            for writer in writers:
                writer.join()
    return max(later - earlier for earlier, later in pairwise(sorted(acknowledged)))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--megabytes", type=int, default=100, help="of the values (default: %(default)s)")
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    print(f"etcd {testenv.etcd_version()}")
    for _ in range(options.rounds):
        print(f"longest pause: {longest_pause(options.megabytes):.1f} s", flush=True)
