#!/usr/bin/env python3
"""Upgrades a cluster under load from the last release and rolls it back, one member at a time. Then it does both again.

Usage: upgrade_test.py --from KVD

KVD is the binary of the older build. KVD_BIN_DIR is the directory of the new one. KVD_TIME_SCALE multiplies all time limits,
for slow builds.

No acknowledged write may be lost or applied twice, and no watch may miss an event. The clients run all the time.
"""

import argparse
import random
import sys
import time
from pathlib import Path

sys.path += [str(Path(__file__).resolve().parents[1] / folder) for folder in ("support", "soak")]

import testenv  # noqa: E402
from calls import read, write  # noqa: E402
from cluster import Cluster  # noqa: E402
from history import below  # noqa: E402
from three_nodes_test import ChaosRun, check_results, exit_on  # noqa: E402
from waiting import wait_until  # noqa: E402

# The log is compacted so often that a member needs a snapshot after it has missed that many writes. It also gets one from
# members with the other build.
FLAGS = ("--snapshot-count=100", "--snapshot-catchup-entries=10")
MISSED_WRITES = 300
VERSION = "kvd_command_version"  # the metric with the version that the cluster uses (libkv/machine/command_version.h)


def revision(chaos_run: ChaosRun, server) -> int:
    return chaos_run.workload.until(lambda: chaos_run.workload.revision_at(chaos_run.workload.at(server)), f"{server.name} serves")


def pod(value: bytes) -> bytes:
    """Returns a value that is compressed with the dictionary for the objects of Kubernetes."""
    return b"k8s\0" + value + b"/dev/termination-log/pods/" * 80


def exchange_pods(chaos_run: ChaosRun, what: str) -> None:
    """Each member proposes such a value, and reads all that were written so far. The responses are checked at the end."""
    load = chaos_run.workload
    for member in load.members:
        key = f"/pods/{what}/{member}".encode()
        load.until(lambda one=member, key=key: write(load, one, {key: pod(load.value(random))}), f"{member} writes a pod")
    for member in load.members:
        load.until(lambda one=member: read(load, one, below(b"/pods/")), f"{member} reads the pods")


def replace(chaos_run: ChaosRun, server, program: str, what: str) -> None:
    """Restarts a member with another build on the same data directory, as the upgrade of its package does."""
    status = server.terminate(30)
    if status not in (0, -15):
        chaos_run.faults.append(f"{what}: {server.name} ended with {status}")
    # The member transfers its leadership before it ends, so no election timeout has to pass.
    chaos_run.expect_writes(f"{what}: {server.name} stopped", limit=1)
    other = chaos_run.cluster.running()[0]
    missed = revision(chaos_run, other) + MISSED_WRITES
    wait_until(lambda: revision(chaos_run, other) > missed, "the writers go on")
    server.program = program
    server.start().wait_healthy(30)
    server.wait_for_log("event=snapshot-installed")
    exchange_pods(chaos_run, f"{what} of {server.name}")


def replace_all(chaos_run: ChaosRun, program: str, version: int, what: str) -> None:
    """Replaces the build of all members.

    The leader is first, so that members of both builds lead while the builds are mixed.
    """
    for server in (chaos_run.cluster.leader(), *chaos_run.cluster.servers):
        if server.program != program:
            replace(chaos_run, server, program, what)
    # The command version must not change before the upgrade is confirmed. Otherwise the members could not be rolled back.
    versions = {server.metric(VERSION) for server in chaos_run.cluster.servers}
    if versions != {version}:
        chaos_run.faults.append(f"{what}: not confirmed, and the cluster uses commands of version {versions}, not {version}")


def agreed_version(cluster: Cluster) -> int:
    wait_until(lambda: cluster.servers[0].metric(VERSION) > 1, "the members agree on a version", 10)
    return cluster.servers[0].metric(VERSION)


def run(old: str) -> None:
    new = testenv.binary("kvd")
    with Cluster("kvd", 3, flags=FLAGS, program=old) as cluster:
        chaos_run = ChaosRun(cluster)
        chaos_run.begin()
        try:
            version = agreed_version(cluster)
            replace_all(chaos_run, new, version, "upgrade")
            replace_all(chaos_run, old, version, "rollback")
            replace_all(chaos_run, new, version, "second upgrade")
            replace_all(chaos_run, old, version, "second rollback")
        finally:
            chaos_run.end()
        exit_on(check_results(chaos_run))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--from", dest="old", required=True, help="the binary of the older build")
    began = time.monotonic()
    run(str(Path(parser.parse_args().old).resolve()))
    print(f"passed in {time.monotonic() - began:.0f} s", flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
