"""The table `leases` of `tools/dev bench`: one client of etcd's Go library keeps many leases of 20 s alive while members fail."""

import json
import subprocess
import time
from collections.abc import Iterator

import objects
from cluster import Cluster
from load import Figure
from server import Server

HANG_SECONDS = 5
EXPIRY_SECONDS = 22  # after this time, a lease that a fault has kept from being renewed has ended


def hang(*servers: Server) -> None:
    for server in servers:
        server.pause()
    time.sleep(HANG_SECONDS)
    for server in servers:
        server.resume()


def crash_leader(cluster: Cluster) -> None:
    leader = cluster.leader()
    leader.kill()
    time.sleep(HANG_SECONDS)
    leader.start()


def hang_followers(cluster: Cluster) -> None:
    leader = cluster.leader()
    hang(*(server for server in cluster.servers if server is not leader))


FAULTS = {"the leader crashes": crash_leader,
          "the leader hangs for 5 s": lambda cluster: hang(cluster.leader()),
          "both followers hang for 5 s": hang_followers}


def measure(kind: str, settings) -> Iterator[Figure]:
    """The client has a tenth of `settings.keys` leases, and the endpoints of all three members."""
    count = settings.keys // 10
    with objects.cluster_of(kind, 3, settings) as cluster, subprocess.Popen(
            objects.command_line(cluster, "leases", objects=count), stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as client:
        lost = int(client.stdout.readline())
        yield Figure(f"lost while {count:,} are granted", lost, "")
        for name, fault in FAULTS.items():
            fault(cluster)
            time.sleep(EXPIRY_SECONDS - HANG_SECONDS)
            client.stdin.write(b"\n")
            before, lost = lost, int(client.stdout.readline())
            yield Figure(f"lost when {name}", lost - before, "")
        yield Figure("missing in the cluster at the end", count - json.loads(client.communicate()[0])["left"], "")
