"""The tables of `tools/dev bench` for large stores and long runs, with the load of objects.py."""

import base64
import json
import shutil
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path

import objects
import real_pods
import testenv
from api import Api, grpc, rpc_pb2
from cluster import Cluster
from load import Figure, resident_mib
from ports import free_port
from server import Server
from waiting import wait_until

HOUR = 3600  # seconds; the limit of each operation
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


def revision_of(server: Server) -> int:
    with Api(server.endpoint) as api:
        try:
            return api.range(b"any", serializable=True).header.revision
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


def join(cluster: Cluster, seconds_max: float) -> Figure:
    """Until a learner has all data. It takes the place of a follower, if there is one, so that the disk needs no more room."""
    if len(cluster.servers) > 1:
        remove_follower(cluster)
    leader = cluster.leader()
    new = replace(leader, name="new", directory=cluster.directory / "new", client_port=free_port(), peer_port=free_port(),
                  tls_port=free_port(), flags=(*leader.flags, "--initial-cluster-state=existing"), process=None)
    new.initial_cluster = ",".join(f"{server.name}={peer_url(server)}" for server in (*cluster.servers, new))
    kvctl(leader, "member", "add", new.name, "--learner", "--peer-urls", peer_url(new))
    revision = revision_of(leader)
    granted = 0.0

    def has_all_data() -> bool:
        """In a cluster without writes, a member of etcd may never begin to serve after a snapshot."""
        nonlocal granted
        if time.monotonic() > granted + 0.2:
            with Api(leader.endpoint) as api:
                api.lease.LeaseGrant(rpc_pb2.LeaseGrantRequest(TTL=HOUR), timeout=HOUR)
            granted = time.monotonic()
        return revision_of(new) >= revision

    try:
        return timed("a new member", lambda: new.start() and wait_until(has_all_data, seconds=seconds_max))
    except AssertionError:
        return Figure("a new member", 0, "s")  # printed as "no answer"
    finally:
        destroy(new)


def restore(kind: str, backup: Path, settings) -> None:
    if kind == "kvd":
        program = [testenv.binary("kvsnap")]
    else:
        etcdutl = Path(settings.etcd or testenv.tool("etcd", "etcd-server")).with_name("etcdutl")
        program = [etcdutl if etcdutl.exists() else testenv.tool("etcdctl", "etcd-client"), "snapshot"]
    subprocess.run([*program, "restore", backup, "--data-dir", backup.with_name("restored")], capture_output=True,
                   env=testenv.environment(), check=True)


def large_store(members: int, kind: str, settings) -> Iterator[Figure]:
    """Each 16 KiB of the size are one object. The disk needs room for as many copies as there are members, at least two,
    and for half a copy more: a new member keeps the compressed snapshot until it is complete."""
    load = {"objects": int(settings.gigabytes * 1e9) >> 14, "size": 16 << 10}
    with objects.cluster_of(kind, members, settings) as cluster:
        yield Figure("creation", objects.run(cluster, "create", **load)["seconds"], "s")
        yield from objects.updates(cluster, "16 KiB", duration=f"{5 * settings.seconds}s", **load)
        server = cluster.leader()
        with Api(server.endpoint) as api:
            everything = rpc_pb2.CompactionRequest(revision=revision_of(server), physical=True)
            yield timed("compaction", lambda: api.kv.Compact(everything, timeout=HOUR))
        yield Figure("size on disk", megabytes_on_disk(server), "MB")
        server.kill()
        yield Figure("start after kill -9", objects.seconds_to_start(server), "s")
        yield join(cluster, 30 + 30 * settings.gigabytes)
        yield Figure("its floor", objects.floor_seconds(cluster, **load) * load["objects"], "s")
        backup = cluster.directory / "backup"
        yield timed("backup", lambda: kvctl(cluster.leader(), "snapshot", "save", backup))
        for server in cluster.servers:
            destroy(server)
        yield timed("restore", lambda: restore(kind, backup, settings))


def many_pods(kind: str, settings) -> Iterator[Figure]:
    """One member is filled with real pods in three steps. The figures are by the GB of their values."""
    samples = real_pods.samples()
    size = statistics.mean(len(base64.b64decode(value)) for value in json.loads(samples.read_text()))
    with objects.cluster_of(kind, 1, settings) as cluster:
        server, existing = cluster.servers[0], 0
        for percent in (10, 30, 100):
            gigabytes = settings.gigabytes * percent / 100
            count = int(gigabytes * 1e9 / size)
            filled = objects.run(cluster, "fill", objects=count, existing=existing, samples=samples)
            yield Figure("pods", count, "", gigabytes)
            yield Figure("processor time for a new pod", 1e6 * filled["cpu"] / (count - existing), "us", gigabytes)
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
