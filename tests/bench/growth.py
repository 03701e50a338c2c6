"""The tables of `tools/dev bench` for large stores and long runs, with the load of objects.py."""

import os
import re
import shutil
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

import objects
import real_pods
import testenv
from api import Api, grpc, rpc_pb2
from cluster import Cluster
from load import TURN, Figure, resident_mib
from ports import free_port
from server import Server, ServerFailed
from waiting import wait_until

HOUR = 3600  # seconds; the limit of each operation
OVERWRITES = 6000  # more than the entries that either server keeps for slow followers, so that a new member gets a snapshot
ETCD_HAS_DATA = re.compile(r'"msg":"applied snapshot"|finished applying incoming snapshot')
PERIODS = 6  # of a long run


def timed(name: str, work: Callable[[], object]) -> Figure:
    began = time.monotonic()
    work()
    return Figure(name, time.monotonic() - began, "s")


def megabytes_on_disk(server: Server) -> float:
    listed = subprocess.run(["du", "-s", "-B1", server.data_dir], capture_output=True, check=False)  # files vanish meanwhile
    return int(listed.stdout.split()[0]) / 1e6


def kvctl(server: Server, *words) -> None:
    command = [testenv.binary("kvctl"), "--endpoints", server.endpoint, f"--command-timeout={HOUR}s", *words]
    subprocess.run(command, stdout=subprocess.DEVNULL, env=testenv.environment(), check=True)


def destroy(server: Server) -> None:
    server.kill()
    shutil.rmtree(server.data_dir)


def revision_of(server: Server, timeout: float = 5) -> int:
    with Api(server.endpoint) as api:
        try:
            return api.range(b"any", timeout, serializable=True).header.revision
        except grpc.RpcError:
            return 0


def peer_url(server: Server) -> str:
    return f"https://{server.ip_address}:{server.peer_port}"


def remove_follower(cluster: Cluster) -> None:
    follower = cluster.follower()
    with Api(follower.endpoint) as api:
        member = api.status().header.member_id
    kvctl(cluster.leader(), "member", "remove", f"{member:x}")
    destroy(follower)
    cluster.servers.remove(follower)


def new_member(cluster: Cluster, name: str) -> Server:
    """Returns a server that is neither added nor started."""
    others = cluster.running()
    new = replace(others[0], name=name, directory=cluster.directory / name, client_port=free_port(), peer_port=free_port(),
                  tls_port=free_port(), flags=tuple(dict.fromkeys((*others[0].flags, "--initial-cluster-state=existing"))), process=None)
    new.initial_cluster = ",".join(f"{server.name}={peer_url(server)}" for server in (*others, new))
    return new


def seconds_to_join(cluster: Cluster, name: str, seconds_max: float) -> float:
    """Returns the time until a learner has all data, or 0 if that takes too long. The learner is then removed."""
    leader, new = cluster.leader(), new_member(cluster, name)
    os.sync()
    kvctl(leader, "member", "add", new.name, "--learner", "--peer-urls", peer_url(new))
    revision = revision_of(leader)

    def has_all_data() -> bool:
        """After a snapshot, etcd may serve only when a timeout of 7 s has passed. That wait does not count."""
        time.sleep(0.05)
        if not new.is_running():
            raise ServerFailed(f"the new member has ended\n{new.log_tail()}")
        return (new.kind == "etcd" and ETCD_HAS_DATA.search(new.log()) is not None) or revision_of(new, 0.1) >= revision

    try:
        seconds = timed("", lambda: new.start() and wait_until(has_all_data, seconds=seconds_max)).value
    except AssertionError:
        seconds = 0
    destroy(new)
    with Api(leader.endpoint) as api:
        (added,) = (one for one in api.cluster.MemberList(rpc_pb2.MemberListRequest()).members if peer_url(new) in one.peerURLs)
    kvctl(leader, "member", "remove", f"{added.ID:x}")
    return seconds


def joins(cluster: Cluster, load: dict, settings) -> Iterator[Figure]:
    """The new members take the place of a follower, if there is one, so that the disk needs no more room."""
    name = f"a new member with {settings.gigabytes:g} GB"
    if len(cluster.servers) > 1:
        remove_follower(cluster)
    objects.wait_for_disks(cluster)
    yield TURN
    for number in range(settings.joins):
        yield Figure(name, seconds_to_join(cluster, f"new{number}", 30 + 30 * settings.gigabytes), "s")
        yield TURN
    yield Figure(f"{name}: CPU time of an uncompressed copy", objects.floor_seconds(cluster, **load) * load["objects"], "s",
                 is_context=True)


@contextmanager
def filled(members: int, kind: str, settings) -> Iterator[tuple[Cluster, dict]]:
    """Each 16 KiB of the size are one object. Transactions are small, because etcd keeps the last 5,000 in memory."""
    load = {"objects": int(settings.gigabytes * 1e9) >> 14, "size": 16 << 10}
    with objects.cluster_of(kind, members, settings) as cluster:
        objects.fill(cluster, batch=8, **load)
        objects.run(cluster, "overwrite", overwrites=OVERWRITES, **load)
        yield cluster, load


def only_joins(kind: str, settings) -> Iterator[Figure]:
    with filled(1, kind, settings) as (cluster, load):
        objects.compact(cluster)
        yield from joins(cluster, load, settings)


def restore(kind: str, backup: Path, settings) -> None:
    if kind == "kvd":
        program = [testenv.binary("kvsnap")]
    else:
        etcdutl = Path(settings.etcd or testenv.tool("etcd", "etcd-server")).with_name("etcdutl")
        program = [etcdutl if etcdutl.exists() else testenv.tool("etcdctl", "etcd-client"), "snapshot"]
    subprocess.run([*program, "restore", backup, "--data-dir", backup.with_name("restored")], capture_output=True,
                   env=testenv.environment(), check=True)


def large_store(members: int, kind: str, settings) -> Iterator[Figure]:
    """The disk needs room for as many copies as there are members, at least two, and for half a copy more, for each server."""
    size = f"{settings.gigabytes:g} GB"
    with filled(members, kind, settings) as (cluster, load):
        for server in cluster.servers:  # releases the memory of the large transactions
            server.terminate(HOUR)
            objects.seconds_to_start(server)
        yield from objects.updates(cluster, size, lists=1, duration=f"{5 * settings.seconds}s", **load)
        yield timed(f"physical compaction of {size}", lambda: objects.compact(cluster))
        server = cluster.leader()
        yield Figure(f"{size}: size on disk", megabytes_on_disk(server), "MB")
        server.kill()
        yield Figure(f"start with {size} after kill -9", objects.seconds_to_start(server), "s")
        yield from joins(cluster, load, settings)
        backup = cluster.directory / "backup"
        yield timed(f"backup of {size}", lambda: kvctl(cluster.leader(), "snapshot", "save", backup))
        for server in cluster.servers:
            destroy(server)
        yield timed(f"restore of {size}", lambda: restore(kind, backup, settings))


def many_pods(kind: str, settings) -> Iterator[Figure]:
    """One member is filled with real pods in three steps. The figures are by the GB of their values."""
    samples, size = real_pods.samples(), real_pods.mean_size()
    with objects.cluster_of(kind, 1, settings) as cluster:
        server, existing = cluster.servers[0], 0
        for percent in (10, 30, 100):
            gigabytes = settings.gigabytes * percent / 100
            count = int(gigabytes * 1e9 / size)
            created = objects.fill(cluster, batch=64, objects=count, existing=existing, samples=samples)
            yield Figure("pods", count, "", gigabytes)
            yield Figure("CPU time per new pod", 1e6 * created["cpu"] / (count - existing), "us", gigabytes)
            listed = objects.run(cluster, "namespace", objects=count)
            yield Figure("list of a namespace, for each pod", 1e6 * listed["seconds"] / listed["objects"], "us", gigabytes)
            yield Figure("peak memory", objects.peak_mib([server]), "MiB", gigabytes)
            yield Figure("size on disk", megabytes_on_disk(server), "MB", gigabytes)
            server.kill()
            yield Figure("start after kill -9", objects.seconds_to_start(server), "s", gigabytes)
            existing = count


def long_run(kind: str, settings) -> Iterator[Figure]:
    """Each period has five compactions. The figures are from its end, apart from the p99."""
    period = 60 * settings.minutes / PERIODS
    load = {"objects": objects.OBJECTS, "size": 16 << 10, "rate": 200, "duration": f"{period}s", "compact": f"{period / 5.1}s"}
    with objects.cluster_of(kind, 3, settings) as cluster:
        objects.run(cluster, "create", **load)
        for number in range(1, PERIODS + 1):
            yield Figure("p99", 1000 * objects.run(cluster, "update", **load)["p99"], "ms", number)
            yield Figure("size on disk", max(map(megabytes_on_disk, cluster.servers)), "MB", number)
            yield Figure("memory", max(map(resident_mib, cluster.servers)), "MiB", number)
