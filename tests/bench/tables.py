"""The tables of `tools/dev bench`: what each one measures, and how much better than etcd kvd should be."""

import json
import statistics
import subprocess
import time
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from functools import cache, partial
from typing import Callable, Iterator

import apiserver
import capacity
import commands
import disks
import distance
import failover
import fairness
import floods
import growth
import heavy
import leases
import libraries
import neighbours
import objects
import outages
import scale
import single
import stores
import testenv
from api import Api, rpc_pb2
from cluster import Cluster
from load import Figure, arguments, bench, cpu_seconds, fill, repeated, resident_mib
from objects import seconds_to_start
from server import Server

QUOTA = "--quota-backend-bytes=17179869184"  # 16 GiB: more than any table writes
SHAPES = ((1, 1), (8, 32), (64, 16))  # connections x concurrent requests on each
PAGE, RANGE = 500, 5000  # keys
EVENTS_PER_SECOND = 100_000  # for the latency of watches


@dataclass(frozen=True)
class Settings:
    """How much is measured."""

    seconds: float = 5  # of each load
    keys: int = 1_000_000  # of the table "large"
    objects: int = objects.OBJECTS  # of the table "objects"
    gigabytes: float = 5  # of the tables "size", "size3" and "pods"
    minutes: float = 30  # of the table "long"
    sizes: tuple = ()  # members of the clusters, instead of those that a table chooses
    scale: float = 1  # of the sizes in the tables of libraries.py and heavy.py
    etcd: str = ""  # path of another etcd than Debian's
    joins: int = 3  # of the tables "join", "size" and "size3"
    rate: int = 10000  # updates per second in the table "capacity"
    outage: outages.Options = outages.Options()
    cases: tuple = ("*",)  # patterns

    def wants(self, case: str) -> bool:
        return any(fnmatchcase(case, pattern) for pattern in self.cases)


@dataclass(frozen=True)
class Table:
    """`measure(kind, settings)` yields the figures of one server. `targets` has, by name of the figure, how many times better than
    etcd's it should be."""

    title: str
    measure: Callable[[str, Settings], Iterator[Figure]]
    targets: dict = field(default_factory=dict)
    is_long: bool = False  # only measured on request
    show: Callable[[list], None] | None = None  # prints the rows, instead of one for each figure
    part_of: str = ""  # the table under which its results are saved
    has_peer: bool = True  # otherwise, only kvd is measured


def cluster_of(kind: str, members: int, settings: Settings) -> Cluster:
    return Cluster(kind, members, flags=(QUOTA,), program=settings.etcd if kind == "etcd" else "")


def shape_text(connections: int, streams: int) -> str:
    return f"{connections} x {streams}"


def requests(kind: str, settings: Settings) -> Iterator[Figure]:
    keys = 20000
    for members in settings.sizes or (1, 3):
        cases = {f"{operation}, {members} member{'s' * (members > 1)}, {shape_text(*shape)}": (operation, *shape)
                 for operation in ("put", "get") for shape in SHAPES}
        if not any(map(settings.wants, cases)):
            continue
        with cluster_of(kind, members, settings) as cluster:
            fill(cluster, keys)
            for name in filter(settings.wants, cases):
                operation, connections, streams = cases[name]
                # A single connection goes to each member in turn, so that it does not matter which one is the leader.
                turns = cluster.endpoints.split(",") if connections == 1 else [cluster.endpoints]
                for endpoints in turns:
                    found = bench(cluster, operation, endpoints, connections=connections, streams=streams, key_space=keys,
                                  duration=f"{settings.seconds / len(turns):.3f}s")
                    yield Figure(f"{name}: requests", found["calls_per_second"], "/s")
                    yield Figure(f"{name}: p99", found["latency_ms"]["p99"], "ms")
                    yield Figure(f"{name}: CPU time per request", found["cpu_us"], "us")


def idle(kind: str, settings: Settings) -> Iterator[Figure]:
    """By default, each row lasts 10 s, which is the longest period of a member's regular work."""
    seconds = 2 * settings.seconds
    with cluster_of(kind, 3, settings) as cluster:

        def cpu_share(name: str, action: Callable[[], object]) -> Figure:
            used, began = cpu_seconds(cluster.servers), time.monotonic()
            action()
            return Figure(name, 100 * (cpu_seconds(cluster.servers) - used) / (time.monotonic() - began), "%")

        cluster.leader()
        time.sleep(settings.seconds)  # for the work that follows a start
        yield cpu_share("CPU of three idle members", lambda: time.sleep(seconds))
        yield cpu_share("CPU at 50 puts a second",
                        lambda: bench(cluster, "put", rate=50, connections=3, streams=1, warm_up="0s", duration=f"{seconds}s"))


def newest_revision(server: Server) -> int:
    with Api(server.endpoint) as api:
        return api.status(timeout=60).header.revision


def large(kind: str, settings: Settings) -> Iterator[Figure]:
    with cluster_of(kind, 1, settings) as cluster:
        server = cluster.servers[0]
        fill(cluster, settings.keys)
        yield Figure("memory after the writes", resident_mib(server), "MiB")
        revision = newest_revision(server)
        for operation in ("put", "create"):  # changes values, and adds keys
            bench(cluster, operation, total=20000, key_space=settings.keys, key_size=17 if operation == "create" else 16)
        for name, options in ((f"page of {PAGE} keys", {"limit": PAGE}),
                              (f"page of {PAGE} keys, older revision", {"limit": PAGE, "rev": revision}),
                              (f"range of {RANGE} keys", {"limit": 0, "span": RANGE})):
            found = bench(cluster, "range", connections=1, streams=1, key_space=settings.keys, duration=f"{settings.seconds}s",
                          **options)
            yield Figure(name, found["latency_ms"]["p50"], "ms")
            yield Figure(f"{name}: CPU time per request", found["cpu_us"] / 1000, "ms")
        yield Figure("memory after the reads", resident_mib(server), "MiB")
        server.terminate(60)
        yield Figure("start", seconds_to_start(server), "s")
        server.kill()
        yield Figure("start after a crash", seconds_to_start(server), "s")


def kubernetes(kind: str, settings: Settings) -> Iterator[Figure]:
    """The calls of the API server's storage layer. A new object has a new key."""
    with cluster_of(kind, 3, settings) as cluster:
        for connections, streams in ((1, 1), (8, 16)):
            for operation in ("create", "update", "get"):
                keys = {"key_space": 10**9, "sequential": True} if operation == "create" else {"key_space": 10000}
                found = bench(cluster, operation, connections=connections, streams=streams, val_size=1000, key_size=32,
                              duration=f"{settings.seconds}s", prefix=f"registry/{shape_text(connections, streams)}/", **keys)
                name = f"{operation}, {shape_text(connections, streams)}"
                yield Figure(name, found["calls_per_second"], "/s")
                yield Figure(f"{name}: p99", found["latency_ms"]["p99"], "ms")


def nodes(kind: str, settings: Settings) -> Iterator[Figure]:
    """By default, each step of the search takes a minute, and has two compactions."""
    with cluster_of(kind, 3, settings) as cluster:
        command = arguments("kubernetes", cluster.endpoints, {"find_max": True, "nodes": 1000, "command_timeout": "60s",
                                                              "duration": f"{12 * settings.seconds}s",
                                                              "compact_every": f"{5 * settings.seconds}s"})
        found = json.loads(subprocess.run(command, stdout=subprocess.PIPE, env=testenv.environment(), check=False).stdout)
        yield Figure("served with a p99 of 100 ms", found["nodes"] if found["served_well"] else 0, "nodes")


def leader_failures(kind: str, settings: Settings) -> Iterator[Figure]:
    """Each cluster fails once: a frozen leader returns at once, and kvd takes that for a false alarm."""
    for fault, text in (("kill", "killed"), ("freeze", "frozen"), ("stop", "stopped")):
        with cluster_of(kind, 3, settings) as cluster:
            results = failover.measure(cluster, fault, 1, {"api": []})
        pauses = [result.pause for result in results if result.pause is not None]
        yield Figure(f"no writes after the leader was {text}", 1000 * statistics.median(pauses), "ms")


def single_commands(kind: str, settings: Settings) -> Iterator[Figure]:
    return commands.measure(kind, settings.etcd, settings.seconds)


def single_requests(kind: str, settings: Settings) -> Iterator[Figure]:
    return single.measure(kind, settings.etcd if kind == "etcd" else "", settings.seconds, filter(settings.wants, single.CASES))


def through_apiserver(kind: str, settings: Settings) -> Iterator[Figure]:
    return apiserver.measure(kind, settings.etcd if kind == "etcd" else "", settings.seconds, filter(settings.wants, apiserver.CASES))


def members_apart(kind: str, settings: Settings) -> Iterator[Figure]:
    return distance.measure(kind, settings.etcd if kind == "etcd" else "", settings.seconds, filter(settings.wants, distance.CASES))


def lease_capacity(kind: str, settings: Settings) -> Iterator[Figure]:
    return capacity.measure(kind, settings.etcd if kind == "etcd" else "", settings.rate, settings.seconds,
                            filter(settings.wants, capacity.CASES))


def faulty_member(kind: str, settings: Settings) -> Iterator[Figure]:
    return outages.measure(kind, settings.etcd, settings.cases, settings.outage)


def on_disks(kind: str, settings: Settings) -> Iterator[Figure]:
    return disks.measure(kind, settings.etcd, settings.cases)


def greedy_neighbour(kind: str, settings: Settings) -> Iterator[Figure]:
    return neighbours.measure(kind, settings.etcd if kind == "etcd" else "", 2 * settings.seconds, filter(settings.wants, neighbours.LOADS))


def briefly(measure: Callable, kind: str, settings: Settings, has_servers: bool = True) -> Iterator[Figure]:
    """For the tables of libraries.py and heavy.py, which have many rows: each is repeated for a third of a second by default."""
    options = stores.Options(kind, settings.seconds / 15, settings.scale, etcd=settings.etcd, wants=settings.wants)
    return stores.for_each_size(measure, options, settings.sizes or (1,)) if has_servers else measure(options)


@cache
def half_of_etcds_rate(settings: Settings) -> int:
    """Returns half of the highest rate of puts that three members of etcd reach."""
    with cluster_of("etcd", 3, settings) as cluster:
        return int(bench(cluster, "put", connections=8, streams=32, duration=f"{settings.seconds}s")["calls_per_second"] / 2)


def compact(api: Api) -> None:
    revision = api.status().header.revision
    api.kv.Compact(rpc_pb2.CompactionRequest(revision=revision, physical=True), timeout=60)
    time.sleep(0.5)


def save_snapshot(api: Api) -> None:
    for _ in api.maintenance.Snapshot(rpc_pb2.SnapshotRequest(), timeout=60):
        pass


def disturbances(kind: str, settings: Settings) -> Iterator[Figure]:
    """The load is the same for both servers."""
    keys = 100000
    load = {"connections": 8, "streams": 32, "key_space": keys, "rate": half_of_etcds_rate(settings),
            "duration": f"{settings.seconds}s"}
    with cluster_of(kind, 3, settings) as cluster, Api(cluster.leader().endpoint) as api:
        fill(cluster, keys)

        def figure(name: str) -> Figure:
            return Figure(f"p99 of puts, {name}", bench(cluster, "put", **load)["latency_ms"]["p99"], "ms")

        yield figure("undisturbed")
        with repeated(lambda: compact(api)):
            yield figure("during compactions")
        with repeated(lambda: save_snapshot(api)):
            yield figure("during snapshots")
        behind = cluster.follower()
        behind.kill()
        others = [server for server in cluster.servers if server is not behind]
        cluster.servers = others
        fill(cluster, 2 * keys)
        behind.start()
        yield figure("while a member catches up")
        cluster.servers = [*others, behind]


def flooded(kind: str, settings: Settings) -> Iterator[Figure]:
    for flood in floods.KINDS:
        found = fairness.measure(kind, flood, settings.seconds)
        yield Figure(f"p99 during the flood {flood}", 1000 * fairness.percentile(found.flooded, 0.99), "ms")


def curves(found: dict, x: int, *operations: str) -> Iterator[Figure]:
    for operation in operations:
        yield Figure(f"{operation}s", found[operation]["calls_per_second"], "/s", x)
        yield Figure(f"{operation}s: p99", found[operation]["latency_ms"]["p99"], "ms", x)


def by_keys(kind: str, settings: Settings) -> Iterator[Figure]:
    for keys in (10_000, 100_000, 1_000_000, 10_000_000):
        if keys > settings.keys:
            return
        with cluster_of(kind, 1, settings) as cluster:
            fill(cluster, keys)
            yield Figure("memory", resident_mib(cluster.servers[0]), "MiB", keys)
            load = {"key_space": keys, "duration": f"{settings.seconds}s"}
            yield from curves({name: bench(cluster, name, **load) for name in ("put", "get")}, keys, "put", "get")
            pages = bench(cluster, "range", limit=PAGE, connections=1, streams=1, **load)
            yield Figure(f"page of {PAGE} keys", pages["latency_ms"]["p50"], "ms", keys)
            cluster.servers[0].terminate(60)
            yield Figure("start", seconds_to_start(cluster.servers[0]), "s", keys)


def by_connections(kind: str, settings: Settings) -> Iterator[Figure]:
    with cluster_of(kind, 1, settings) as cluster:
        fill(cluster, 10000)
        for connections in (1, 10, 100, 1000, 5000):
            load = {"connections": connections, "streams": 1, "key_space": 10000, "duration": f"{settings.seconds}s"}
            yield from curves({name: bench(cluster, name, **load) for name in ("put", "get")}, connections, "put", "get")


def by_value_size(kind: str, settings: Settings) -> Iterator[Figure]:
    for size in (16, 256, 4096, 65536, 1 << 20):
        with cluster_of(kind, 1, settings) as cluster:
            load = {"connections": 8, "streams": 4, "key_space": 100, "val_size": size}
            fill(cluster, 100, val_size=size)
            found = {name: bench(cluster, name, duration=f"{settings.seconds}s", **load) for name in ("put", "get")}
            yield from curves(found, size, "put", "get")


def by_watchers(kind: str, settings: Settings) -> Iterator[Figure]:
    for watchers in (1, 10, 100, 1000, 10000):
        with cluster_of(kind, 1, settings) as cluster:
            load = {"connections": min(watchers, 100), "streams": max(watchers // 100, 1), "writers": 1, "key_space": 1000,
                    "duration": f"{settings.seconds}s"}
            yield Figure("events", bench(cluster, "watch", **load)["events_per_second"], "/s", watchers)
            # At the same rate of events for both servers, because a faster one could otherwise fall behind its own puts.
            found = bench(cluster, "watch", rate=min(1000, EVENTS_PER_SECOND // watchers), **load)
            yield Figure("events: p99", found["latency_ms"]["p99"], "ms", watchers)


def faster(factor: float, *names: str) -> dict:
    return {name: factor for name in names}


OBJECTS_TARGETS = {f"{kib} KiB{name}": factors[at] for at, kib in enumerate((4, 16)) for name, factors in (
    (": updates", (3, 3)), (": CPU time per update", (3.5, 3)), (": full list", (1.5, 1.2)),
    (": disk writes per member and update", (1.8, 2)), (": peak memory of a member", (4, 6)),
    (", 1,000/s: full list", (2, 2)), (", 1,000/s: CPU time per request", (3, 3)))}
PODS_TARGETS = {"pods: updates": 3, "pods, steady: database size, defragmented": 4.5}
JOIN_TARGETS = {"a new member with 5 GB": 2}
# By table, the cases in which etcd is ahead or close.
CLOSEST = {"real": "pods", "requests": "get, 3 members, 1 x 1", "application": "a list at 10 Mbit/s", "neighbours": "writes"}

TABLES = {
    "objects": Table("Objects that 128 writers update at random; three members, mutual TLS, etcd's Go client", objects.pods,
                     OBJECTS_TARGETS | {"random: disk writes per member and update": 1.1} | PODS_TARGETS
                     | {"300 watchers of 6 x 500 kB: peak memory": 4}),
    "requests": Table("Puts and gets of 256-byte values; load: connections x concurrent requests on each", requests),
    "single": Table("The latency and the cost of one request; three members, no TLS, etcd's Go client", single_requests, single.TARGETS),
    "commands": Table("kvctl and etcdctl as whole processes, with the endpoints of three members", single_commands, commands.TARGETS),
    "kubernetes": Table("The storage layer of the API server of Kubernetes, three members, 1,000-byte objects", kubernetes,
                        faster(2, *(f"{name}, {shape}" for name in ("create", "update", "get") for shape in ("1 x 1", "8 x 16")))),
    "apiserver": Table("The clients of a real API server, which uses three members", through_apiserver, apiserver.TARGETS),
    "distance": Table("One request at a time, when three members are apart and each client is close to its member", members_apart),
    "idle": Table("Three members with little or no load, in percent of one CPU core", idle,
                  {"CPU of three idle members": 2, "CPU at 50 puts a second": 2.5}),
    "large": Table("A store with many keys", large,
                   {f"page of {PAGE} keys, older revision": 300, f"range of {RANGE} keys": 5, "memory after the writes": 4, "start": 10}),
    "failures": Table("Failures of the leader of three members", leader_failures),
    "disturbances": Table("Three members at half of the highest rate of puts of etcd", disturbances,
                          faster(2, "p99 of puts, during compactions", "p99 of puts, during snapshots",
                                 "p99 of puts, while a member catches up")),
    "neighbours": Table("A modest client beside a greedy one with 32 calls at once; one member, etcd's Go client", greedy_neighbour,
                        neighbours.TARGETS),
    "node": Table("Three nodes of libraft and of Raft libraries for Go, with fsync",
                  partial(briefly, libraries.measure_nodes, has_servers=False), libraries.NODE_TARGETS, is_long=True,
                  show=libraries.show_nodes),
    "client": Table("libkv's client and embedded member, and those of etcd", partial(briefly, libraries.measure_clients),
                    libraries.CLIENT_TARGETS, is_long=True, show=libraries.show_clients),
    "heavy": Table("Large requests and TLS handshakes", partial(briefly, heavy.measure_requests), heavy.HEAVY_TARGETS),
    "maintenance": Table("Hash, defragmentation, snapshot, stop and restore", partial(briefly, heavy.measure_maintenance),
                         heavy.MAINTENANCE_TARGETS),
    "tools": Table("Commands that etcd lacks, beside kvctl get of the same keys", partial(briefly, heavy.measure_tools),
                   show=heavy.show_tools, has_peer=False),
    "outages": Table("Clients while one member is faulty, or the quorum is lost", faulty_member, is_long=True, show=outages.show),
    "disks": Table("Three members on models of block devices, of which one may be slow", on_disks, is_long=True, show=disks.show),
    "size": Table("One member with many objects", partial(growth.large_store, 1),
                  JOIN_TARGETS | {"start with 5 GB after kill -9": 10, "restore of 5 GB": 1.1}, is_long=True),
    "join": Table("The row of the table size with a new member", growth.only_joins, JOIN_TARGETS, is_long=True, part_of="size"),
    "size3": Table("Three members with many objects", partial(growth.large_store, 3), is_long=True),
    "pods": Table("One member with real pods, by their size in GB", growth.many_pods, is_long=True),
    "updates": Table("The rows of the table objects at the highest rate", objects.full_load, OBJECTS_TARGETS, is_long=True,
                     part_of="objects"),
    "real": Table("The rows of the table objects with real pods", objects.real_values, PODS_TARGETS, is_long=True, part_of="objects"),
    "long": Table("Three members at 200 updates of 16 KiB per second with compaction, by period", growth.long_run, is_long=True),
    "nodes": Table("The largest cluster of Kubernetes that three members serve", nodes, is_long=True),
    "capacity": Table("Three members at a fixed rate of updates of node leases, watched and compacted", lease_capacity, is_long=True),
    "floods": Table("A client while others flood the server", flooded, is_long=True),
    "application": Table("A lease of 5 s and small writes on a connection that also carries much else", objects.application,
                         is_long=True),
    "leases": Table("One client keeps many leases of 20 s alive at three members", leases.measure, is_long=True),
    "scale": Table("CPU time for a call, key, version or lease, by their number", scale.measure, is_long=True),
    "keys": Table("By the number of keys", by_keys, is_long=True),
    "connections": Table("By the number of connections", by_connections, is_long=True),
    "values": Table("By the size of the values, in bytes", by_value_size, is_long=True),
    "watchers": Table("By the number of watchers of all keys", by_watchers, is_long=True),
}
