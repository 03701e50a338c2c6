"""Puts real members of etcd and of kvd into the same trouble. Each of etcd's alert rules must fire for both or for neither."""

import json
import os
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from dataclasses import dataclass
from pathlib import Path

import grpc
import promtool
from api import Api
from cluster import Cluster
from expectations import FAILED, PASSED, Results
from sync_delay import delayed_syncs
from waiting import wait_until

SECONDS = 15  # between the scrapes
QUOTA_BYTES, VALUE_BYTES = 16 << 20, 64 << 10
# Only with extensive metrics does etcd measure the duration of requests. A busy machine must cause no election.
FLAGS = ("--metrics=extensive", f"--quota-backend-bytes={QUOTA_BYTES}", "--election-timeout=3000")


def slow_disk(cluster: Cluster) -> AbstractContextManager[None]:
    return delayed_syncs(cluster.servers[0], 1.1)


@contextmanager
def lost_peer(cluster: Cluster) -> Iterator[None]:
    cluster.follower().kill()
    yield


@contextmanager
def lost_quorum(cluster: Cluster) -> Iterator[None]:
    survivor = cluster.follower()
    for server in set(cluster.servers) - {survivor}:
        server.kill()
    wait_until(lambda: survivor.metric("etcd_server_has_leader") == 0, "the survivor has no leader")
    yield


@contextmanager
def full_store(cluster: Cluster) -> Iterator[None]:
    with Api(cluster.servers[0].endpoint) as api:
        for number in range(2 * QUOTA_BYTES // VALUE_BYTES):
            try:
                api.put(b"filler/%d" % number, os.urandom(VALUE_BYTES))
            except grpc.RpcError as error:
                if "database space exceeded" in error.details():
                    break
                raise
            time.sleep(0.02)  # the size is measured periodically
        else:
            raise RuntimeError("the store accepts twice its quota")
    yield


@dataclass(frozen=True)
class Situation:
    members: int
    trouble: Callable[[Cluster], AbstractContextManager[object]]
    sign: str = ""  # an alert that must fire for etcd, or else the situation tests nothing


SITUATIONS = {
    "healthy": Situation(3, nullcontext),
    "slow-disk": Situation(1, slow_disk, "etcdHighFsyncDurations/critical"),
    "lost-peer": Situation(3, lost_peer, "etcdMembersDown/warning"),
    "lost-quorum": Situation(3, lost_quorum, "etcdNoLeader/critical"),
    "full-store": Situation(1, full_store, "etcdDatabaseQuotaLowSpace/critical"),
}


def observe(kind: str, situation: Situation) -> list[promtool.History]:
    """There is no series `up`, because etcdMembersDown would then ignore what the members report about their peers."""
    with Cluster(kind, situation.members, FLAGS) as cluster:
        healthy = {server: promtool.scrape(server) for server in cluster.servers}
        with situation.trouble(cluster):
            first = {server: promtool.scrape(server) for server in cluster.running()}
            end = time.monotonic() + SECONDS
            with Api(cluster.running()[0].endpoint) as api:
                while time.monotonic() < end:
                    with suppress(grpc.RpcError):
                        api.put(b"key", b"value", timeout=30)
                    time.sleep(0.05)
            return [promtool.History(healthy[server], first[server], promtool.scrape(server)) for server in first]


def run(programs: Path, logs: Path) -> Results:
    rules = programs / "rules.json"
    alerts = [f"{rule['alert']}/{rule['labels']['severity']}"
              for group in json.loads(rules.read_bytes())["groups"] for rule in group["rules"]]
    results: Results = {}
    for name, situation in SITUATIONS.items():
        etcd, kvd = (promtool.firing(rules, observe(kind, situation), logs / f"{name}-{kind}.json") for kind in ("etcd", "kvd"))
        if situation.sign and situation.sign not in etcd:
            raise RuntimeError(f"{name}: {situation.sign} does not fire for etcd")
        for alert in sorted(etcd | kvd):
            servers = "etcd only" if alert not in kvd else "kvd only" if alert not in etcd else "both"
            print(f"  {name}/{alert} fires for {servers}", flush=True)
        results |= {f"{name}/{alert}": FAILED if alert in etcd ^ kvd else PASSED for alert in alerts}
    return results
