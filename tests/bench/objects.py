"""The tables of `tools/dev bench` with objects as large as Kubernetes' pods. The load is clients/objects, over mutual TLS."""

import json
import os
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from pathlib import Path

import failover
import real_pods
import testenv
from api import Api, rpc_pb2
from cluster import Cluster
from load import TURN, Figure, cpu_seconds
from waiting import wait_until

OBJECTS = 20000
LISTS = 5  # for a median
MODERATE_RATE = 1000  # updates per second
IDLE_BYTES = 256 << 10  # a second, which all members write to files and sockets
PATIENCE = 600  # seconds for a compaction or defragmentation


@cache
def program() -> Path:
    path = failover.BUILT / "objects"
    subprocess.run([testenv.tool("go", "golang"), "build", "-buildvcs=false", "-o", path, "./objects"], cwd=failover.CLIENTS, check=True)
    return path


def tls_endpoints(servers: list) -> str:
    return ",".join(f"https://{server.ip_address}:{server.tls_port}" for server in servers)


def command_line(cluster: Cluster, command: str, **options) -> list:
    files = cluster.servers[0].tls
    defaults = {"endpoints": tls_endpoints(cluster.servers), "cacert": files.authority, "cert": files.certificate, "key": files.key}
    return [program(), *(f"-{name}={value}" for name, value in (defaults | options).items()), command]


def run(cluster: Cluster, command: str, **options) -> dict:
    """Returns the client's result, with the processor time of all servers in `cpu`."""
    words = command_line(cluster, command, **options)
    used = cpu_seconds(cluster.servers)
    return json.loads(subprocess.check_output(words)) | {"cpu": cpu_seconds(cluster.servers) - used}


def fill(cluster: Cluster, **load) -> dict:
    """Creates the objects cheaply: in large transactions, at the leader, and without TLS."""
    return run(cluster, "fill", endpoints=f"http://{cluster.leader().endpoint}", **load)


def device_bytes(directory: Path) -> int:
    """Returns how much was written to the disk of a directory, by all processes. /proc/PID/io overstates small writes."""
    os.sync()
    device = directory.stat().st_dev
    counters = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
    return int(counters.read_text().split()[6]) * 512 if counters.exists() else 0


def peak_mib(servers: list) -> float:
    statuses = (Path(f"/proc/{server.process.pid}/status").read_text() for server in servers)
    return max(int(status.split("VmHWM:")[1].split()[0]) for status in statuses) / 1024


def reset_peak(server) -> float:
    """Returns the MiB that the server uses now, which become its peak."""
    Path(f"/proc/{server.process.pid}/clear_refs").write_text("5")
    return peak_mib([server])


def seconds_to_start(server) -> float:
    """Starts the server, and returns the time until it is healthy."""
    began = time.monotonic()
    server.start()
    while not server.is_healthy():
        time.sleep(0.002)
    return time.monotonic() - began


@contextmanager
def cluster_of(kind: str, members: int, settings) -> Iterator[Cluster]:
    with Cluster(kind, members, flags=(f"--quota-backend-bytes={1 << 40}",), tls=True,
                 program=settings.etcd if kind == "etcd" else "") as cluster:
        yield cluster


def updates(cluster: Cluster, name: str, lists: int = LISTS, **load) -> Iterator[Figure]:
    """Lists follow the updates, because objects that were written in the order of their keys are also adjacent on disk."""
    written = device_bytes(cluster.directory)
    found = run(cluster, "update", **load)
    listed = [run(cluster, "list", **load) for _ in range(lists)]
    written = device_bytes(cluster.directory) - written
    yield Figure(f"{name}: updates", found["updates"] / found["seconds"], "/s")
    yield Figure(f"{name}: CPU time per update", 1e6 * found["cpu"] / found["updates"], "us")
    yield Figure(f"{name}: client's CPU time per update", 1e6 * found["own_cpu"] / found["updates"], "us")
    yield Figure(f"{name}: disk writes per member and update", written / found["updates"] / len(cluster.servers) / 1000, "kB")
    for one in listed:
        yield Figure(f"{name}: full list", one["seconds"], "s")
        yield Figure(f"{name}: client's CPU time for the list", one["own_cpu"], "s")
    yield Figure(f"{name}: peak memory of a member", peak_mib(cluster.servers), "MiB")


def compact(cluster: Cluster) -> None:
    with Api(cluster.leader().endpoint) as api:
        everything = rpc_pb2.CompactionRequest(revision=api.range(b"any").header.revision, physical=True)
        api.kv.Compact(everything, timeout=PATIENCE)


def catch_up(cluster: Cluster, **load) -> None:
    """Returns when the members have done all the work that the updates have caused. Some of LevelDB's only begins with reads."""
    compact(cluster)
    run(cluster, "list", **load)
    wait_for_disks(cluster)


def wait_for_disks(cluster: Cluster) -> None:
    def written() -> int:
        return sum(int(Path(f"/proc/{server.process.pid}/io").read_text().split("wchar:")[1].split()[0]) for server in cluster.servers)

    def is_idle() -> bool:
        before = written()
        time.sleep(1)
        return written() - before < IDLE_BYTES

    wait_until(is_idle, "the members are idle", PATIENCE)


def database_megabytes(server) -> float:
    """Without the Raft log."""
    directory = server.data_dir / "member/snap"
    listed = subprocess.run(["du", "-s", "-B1", directory], capture_output=True, check=False)  # files vanish meanwhile
    return int(listed.stdout.split()[0]) / 1e6


def steady_state(cluster: Cluster, name: str, **load) -> Iterator[Figure]:
    """Both servers get the same number of updates and compactions, and begin and end with no work left."""
    catch_up(cluster, **load)
    written, used = device_bytes(cluster.directory), cpu_seconds(cluster.servers)
    count = run(cluster, "update", passes=2, **load)["updates"]
    catch_up(cluster, **load)
    written, used = device_bytes(cluster.directory) - written, cpu_seconds(cluster.servers) - used
    yield Figure(f"{name}, steady: CPU time per update", 1e6 * used / count, "us")
    yield Figure(f"{name}, steady: disk writes per member and update", written / count / len(cluster.servers) / 1000, "kB")
    yield TURN
    for _ in range(LISTS):
        yield Figure(f"{name}, steady: full list", run(cluster, "list", **load)["seconds"], "s")
        yield Figure(f"{name}, steady: full list with RangeStream", run(cluster, "stream", **load)["seconds"], "s")
        yield TURN
    server = cluster.follower()
    yield Figure(f"{name}, steady: database size", database_megabytes(server), "MB")
    with Api(server.endpoint) as api:
        api.maintenance.Defragment(rpc_pb2.DefragmentRequest(), timeout=PATIENCE)
    yield Figure(f"{name}, steady: database size, defragmented", database_megabytes(server), "MB")


def with_values(kind: str, settings, name: str, **values) -> Iterator[Figure]:
    with cluster_of(kind, 3, settings) as cluster:
        load = {"objects": settings.objects, **values}
        run(cluster, "create", **load)
        yield from updates(cluster, name, duration=f"{5 * settings.seconds}s", **load)
        yield from steady_state(cluster, name, **load)


def real_values(kind: str, settings) -> Iterator[Figure]:
    return with_values(kind, settings, "pods", samples=real_pods.samples())


def other_values(kind: str, settings) -> Iterator[Figure]:
    """Values that no compression can shrink, and real ones."""
    if settings.wants("random"):
        yield from with_values(kind, settings, "random", size=4 << 10, incompressible=True)
    try:
        if settings.wants("pods"):
            yield from real_values(kind, settings)
    except testenv.MissingTool as missing:
        print(f"\nreal pods are not measured: {missing}", file=sys.stderr)


def floor_seconds(cluster: Cluster, **load) -> float:
    """The processor time of TLS, a write and a sync for one value, without a server (clients/objects/floor.go)."""
    found = run(cluster, "floor", **load | {"directory": cluster.directory, "duration": "1s"})
    return found["own_cpu"] / found["updates"]


def floor(cluster: Cluster, name: str, **load) -> Figure:
    seconds = len(cluster.servers) * floor_seconds(cluster, **load)
    return Figure(f"{name}: lower bound of the CPU time", 1e6 * seconds, "us", is_context=True)


def highest_rate(cluster: Cluster, kib: int, settings) -> Iterator[Figure]:
    name, load = f"{kib} KiB", {"objects": settings.objects, "size": kib << 10}
    run(cluster, "create", **load)
    yield from updates(cluster, name, duration=f"{5 * settings.seconds}s", **load)
    yield floor(cluster, name, **load)


def wanted_sizes(settings) -> list[int]:
    return [kib for kib in (4, 16) if settings.wants(f"{kib} KiB")]


def full_load(kind: str, settings) -> Iterator[Figure]:
    """Only the first rows of pods(), so that there is time for several rounds."""
    for kib in wanted_sizes(settings):
        with cluster_of(kind, 3, settings) as cluster:
            yield from highest_rate(cluster, kib, settings)


def pods(kind: str, settings) -> Iterator[Figure]:
    for kib in wanted_sizes(settings):
        with cluster_of(kind, 3, settings) as cluster:
            yield from highest_rate(cluster, kib, settings)
            load = {"objects": settings.objects, "size": kib << 10, "rate": MODERATE_RATE, "duration": f"{settings.seconds}s"}
            name = f"{kib} KiB, {MODERATE_RATE:,}/s"
            if kib == 4:
                found = run(cluster, "update", **load)
                yield Figure(f"{name}: CPU time per request", 1e6 * found["cpu"] / found["updates"], "us")
                yield floor(cluster, name, **load)
                yield Figure(f"{name}: p99", 1000 * found["p99"], "ms")
            yield Figure(f"{name}: full list", run(cluster, "update", list="0.5s", **load)["list"], "s")
            yield from steady_state(cluster, f"{kib} KiB", objects=settings.objects, size=kib << 10)
    yield from other_values(kind, settings)
    if not settings.wants("300 watchers of 6 x 500 kB"):
        return
    with cluster_of(kind, 1, settings) as cluster:
        run(cluster, "watch", watchers=300, objects=6, size=500_000)
        yield Figure("300 watchers of 6 x 500 kB: peak memory", peak_mib(cluster.servers), "MiB")


def application(kind: str, settings) -> Iterator[Figure]:
    """`settings.keys` are the kilobytes of the largest list."""
    for name, kilobytes, load in ((f"a list of {settings.keys / 1000:,.0f} MB", settings.keys, {}),
                                  ("an unread watch", settings.keys // 16, {"beside": "unread-watch"}),
                                  ("a list at 10 Mbit/s", settings.keys // 40, {"link": 1_250_000})):
        if not settings.wants(name):
            continue
        with cluster_of(kind, 1, settings) as cluster:
            run(cluster, "create", objects=kilobytes // 10, size=10_000)
            before = reset_peak(cluster.servers[0])
            found = run(cluster, "application", **load)
            yield Figure(f"{name}: lost leases", found["lost"], "")
            yield Figure(f"{name}: failed writes", found["failed"], "")
            yield Figure(f"{name}: longest write", 1000 * found["longest"], "ms")
            yield Figure(f"{name}: additional memory", peak_mib(cluster.servers) - before, "MiB")
            if "beside" not in load:
                yield Figure(f"{name}: duration", found["seconds"], "s")
