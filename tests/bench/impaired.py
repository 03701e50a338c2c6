"""Impairs one member of three, and measures what the clients of the other two notice, for kvd and for etcd.

Each of these members has a client that writes and reads linearizably, and retries; one that renews a lease; and a watch that
requires a leader. The links go through proxies (tests/support/peer_network.py), and strace delays the calls of the disks, for
which it must be allowed to attach to other processes. The cases of the leader and of a follower run at the same time,
but neither starts or removes its cluster while the other measures.
"""

import multiprocessing
import queue
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ProcessPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from functools import partial

import testenv
from api import Api, grpc, rpc_pb2
from cluster import Cluster
from load import Figure
from peer_network import Direction, PeerNetwork
from results import Result, header, label, number, row
from watch_stream import Ended, WatchStream

FAULT, SETTLED = 5.5, 3.0  # seconds of the fault, and of the fault until clients should be back
USUAL = FAULT - SETTLED  # seconds before the fault; two percentiles are only comparable with as many samples for each
LEASE_TTL = 3  # seconds; short enough to expire during the fault
ATTEMPTS = (0.25, 0.5, 1.0, 2.0)  # seconds for each attempt of a request; the last is repeated
PACE = 0.02  # seconds between the requests of a client
COLUMNS = {"longest pause": "ms", "usual p99": "ms", "p99 after 3 s": "ms", "leases lost": "", "watches lost": ""}


@contextmanager
def delayed_disk(part: str, seconds: float, server, _network, _other) -> Iterator[None]:
    """Delays each sync of the files of the log or the state. kvd does not sync its state, so there each write is delayed."""
    directory = server.data_dir / "member" / part
    calls = "fsync,fdatasync" + (",pwrite64" if (server.kind, part) == ("kvd", "snap") else "")
    files = [f"--trace-path={path}" for path in directory.rglob("*") if path.is_file()]
    command = [testenv.tool("strace", "strace"), "-f", "-o", "/dev/null", "-p", str(server.process.pid), *files,
               f"--trace={calls}", f"--inject={calls}:delay_enter={int(seconds * 1e6)}"]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as strace:
        try:
            if "attached" not in (line := strace.stderr.readline()):
                raise testenv.MissingTool(f"strace cannot delay the disk: {line}")
            yield
        finally:
            strace.kill()


@contextmanager
def slow_link(server, network, other) -> Iterator[None]:
    network.impair(server, bytes_per_second=10e6 / 8)
    with Api(other.endpoint) as api:
        large = api.kv.Put.future(rpc_pb2.PutRequest(key=b"large", value=bytes(1_400_000)), timeout=FAULT)
        yield
        large.cancel()


@contextmanager
def long_round_trip(server, network, _other) -> Iterator[None]:
    network.impair(server, delay=0.15)
    yield


@contextmanager
def silent_connections(server, network, _other) -> Iterator[None]:
    network.silence(server)
    yield


@contextmanager
def cut(direction: str, server, network, _other) -> Iterator[None]:
    getattr(network, direction)[server] = Direction(is_cut=True)
    yield


@contextmanager
def resets(server, network, _other) -> Iterator[None]:
    ended = threading.Event()

    def repeat() -> None:
        network.reset(server)
        while not ended.wait(0.5):
            network.reset(server)

    thread = threading.Thread(target=repeat)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()


@contextmanager
def frozen(server, _network, _other) -> Iterator[None]:
    server.pause()
    yield
    server.resume()


@contextmanager
def killed(server, _network, _other) -> Iterator[None]:
    server.kill()
    yield


FAULTS = {
    "log disk 0.9 s": partial(delayed_disk, "wal", 0.9),
    "log disk hung": partial(delayed_disk, "wal", 60),
    "state disk 0.9 s": partial(delayed_disk, "snap", 0.9),
    "state disk hung": partial(delayed_disk, "snap", 60),
    "10 Mbit/s, 1.4 MB": slow_link,
    "round trip 300 ms": long_round_trip,
    "silent connections": silent_connections,
    "cannot send": partial(cut, "outgoing"),
    "cannot receive": partial(cut, "incoming"),
    "resets every 0.5 s": resets,
    "frozen": frozen,
    "kill -9": killed,
}


def retry(request: Callable, stopped: threading.Event):
    """Calls request(timeout=...) until it succeeds. Returns None if `stopped` is set before."""
    attempts = iter(ATTEMPTS)
    while not stopped.is_set():
        try:
            return request(timeout=next(attempts, ATTEMPTS[-1]))
        except (grpc.RpcError, StopIteration):  # StopIteration: a stream has ended without a response
            time.sleep(PACE)
    return None


class Clients:
    """The clients of one member. Use it as a context manager."""

    def __init__(self, server):
        self.requests = []  # when each began and ended
        self._api, self._key = Api(server.endpoint), server.name.encode()
        self._stopped, self._stopped_renewing = threading.Event(), threading.Event()
        self._lease = self._api.lease.LeaseGrant(rpc_pb2.LeaseGrantRequest(TTL=LEASE_TTL), timeout=20).ID
        self._api.put(b"held/" + self._key, b"", lease=self._lease)
        self._watch = WatchStream(self._api.channel, metadata=(("hasleader", "true"),))
        self._watch.create(b"last/" + self._key)
        self._watch.next()
        self._threads = [threading.Thread(target=self._request), threading.Thread(target=self._renew)]

    def __enter__(self) -> "Clients":
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_) -> None:
        self._stopped.set()
        self._stopped_renewing.set()
        for thread in self._threads:
            thread.join()
        self._watch.close()
        self._api.channel.close()

    def _request(self) -> None:
        while not self._stopped.wait(PACE):
            for request in (partial(self._api.put, self._key, bytes(256)), partial(self._api.range, self._key)):
                began = time.monotonic()
                retry(request, self._stopped)
                self.requests.append((began, time.monotonic()))

    def _renew(self) -> None:
        def renew(timeout: float):
            return next(self._api.lease.LeaseKeepAlive(iter([rpc_pb2.LeaseKeepAliveRequest(ID=self._lease)]), timeout=timeout))

        while not self._stopped_renewing.wait(LEASE_TTL / 3):
            retry(renew, self._stopped_renewing)

    def losses(self) -> tuple:
        """Returns whether the lease and the watch were lost. What the cluster cannot confirm within 20 s counts as lost."""
        self._stopped.set()
        too_late = threading.Event()
        timer = threading.Timer(20, too_late.set)
        timer.start()
        retry(partial(self._api.put, b"last/" + self._key, b""), too_late)
        held = retry(partial(self._api.range, b"held/" + self._key), too_late)
        timer.cancel()
        has_event = False
        with suppress(Ended, queue.Empty):
            has_event = bool(self._watch.next(timeout=5).events)
        return not (held and held.kvs), not has_event


def p99(seconds: list) -> float:
    return 1000 * sorted(seconds)[int(len(seconds) * 0.99)]


def run(kind: str, program: str, fault: str, role: str, both: threading.Barrier) -> dict:
    """Returns a value for each of COLUMNS."""
    cluster = Cluster(kind, 3, program=program)
    with PeerNetwork(cluster) as network, cluster, ExitStack() as stack:
        impaired = cluster.leader() if role == "leader" else cluster.follower()
        others = [server for server in cluster.servers if server is not impaired]
        both.wait()
        clients = [stack.enter_context(Clients(server)) for server in others]
        time.sleep(USUAL)
        began = time.monotonic()
        with FAULTS[fault](impaired, network, others[0]):
            time.sleep(FAULT)
            ended = time.monotonic()
            both.wait()
        network.heal(impaired)
        leases, watches = zip(*(client.losses() for client in clients), strict=True)
    requests = [(start, min(end, ended)) for client in clients for start, end in client.requests if start < ended]
    return dict(zip(COLUMNS, (1000 * max(end - start for start, end in requests if end > began),
                              p99([end - start for start, end in requests if end <= began]),
                              p99([end - start for start, end in requests if end > began + SETTLED]),
                              sum(leases), sum(watches)), strict=True))


def measure(kind: str, program: str, faults=FAULTS) -> Iterator[Figure]:
    context = multiprocessing.get_context("spawn")
    with context.Manager() as manager, ProcessPoolExecutor(2, context) as pool:
        both = manager.Barrier(2, timeout=120)
        for fault in faults:
            results = {role: pool.submit(run, kind, program, fault, role, both) for role in ("leader", "follower")}
            for role, result in results.items():
                for column, value in result.result().items():
                    yield Figure(f"{role}: {fault}: {column}", value, COLUMNS[column])


def missed_targets(etcd: dict, kvd: dict) -> list:
    """A pause counts as worse if it is longer by more than the clients' first timeout, which limits the resolution."""
    checks = {"loses": kvd["leases lost"] + kvd["watches lost"] > 0,
              "not back": kvd["p99 after 3 s"] > 2 * kvd["usual p99"],
              "worse": kvd["longest pause"] > etcd["longest pause"] + 1000 * ATTEMPTS[0]}
    return [name for name, is_missed in checks.items() if is_missed]


def show(results: list[Result]) -> None:
    """Prints a row for each case."""
    cases = {}
    for result in results:
        case, _, column = result.name.rpartition(": ")
        etcd, kvd = cases.setdefault(case, ({}, {}))
        etcd[column], kvd[column] = result.etcd, result.kvd
    print(header("member", "fault", *(cell for column, unit in COLUMNS.items() for cell in (f"{label(column, unit)}: kvd", "etcd"))))
    for case, (etcd, kvd) in cases.items():
        print(row(*case.split(": "), *(number(round(values[column])) for column in COLUMNS for values in (kvd, etcd))))
    for case, (etcd, kvd) in cases.items():
        if missed := missed_targets(etcd, kvd):
            print(f"{case}: MISSED: {', '.join(missed)}", file=sys.stderr)
