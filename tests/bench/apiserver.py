"""The table `apiserver` of `tools/dev bench`: what the clients of a real API server wait for, while other objects change."""

import json
import random
import statistics
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager

from cluster import Cluster
from load import Figure, bench, cpu_seconds
from neighbours import FLAGS
from real_pods import ControlPlane

CASES = ("100 writes/s", "8,000 writes/s")
TARGETS = {f"{CASES[0]}: list, {name}": 10 for name in ("median", "p90")}
MAPS = "/api/v1/namespaces/default/configmaps"
LEASES = "/apis/coordination.k8s.io/v1/namespaces/default/leases"
RESOURCES = {"api/v1": "configmaps endpoints limitranges persistentvolumeclaims pods podtemplates replicationcontrollers resourcequotas "
                       "secrets serviceaccounts services",
             "apis/apps/v1": "controllerrevisions daemonsets deployments replicasets statefulsets",
             "apis/batch/v1": "cronjobs jobs", "apis/networking.k8s.io/v1": "ingresses networkpolicies"}
LISTS = [f"/{group}/namespaces/default/{name}?limit=500" for group, names in RESOURCES.items() for name in names.split()]
REQUESTS_PER_SECOND = 20
LISTS_PER_SECOND = 10  # of each resource, under the high load
SETTLING_SECONDS = 3  # for the API server to fill its caches


def percentiles(name: str, seconds: list[float]) -> Iterator[Figure]:
    yield Figure(f"{name}, median", 1000 * statistics.median(seconds), "ms")
    yield Figure(f"{name}, p90", 1000 * statistics.quantiles(seconds, n=10)[-1], "ms")


def timed(action: Callable[[], object]) -> float:
    began = time.monotonic()
    action()
    return time.monotonic() - began


def one_at_a_time(action: Callable[[], object], seconds: float) -> list[float]:
    """Pauses at random, so that the requests do not follow the rhythm of a timer."""
    taken = []
    for _ in range(int(seconds * REQUESTS_PER_SECOND)):
        time.sleep(random.expovariate(REQUESTS_PER_SECOND))
        taken.append(timed(action))
    return taken


@contextmanager
def lease_renewed(plane: ControlPlane) -> Iterator[None]:
    """Updates one lease 100 times a second."""
    ended = threading.Event()

    def renew() -> None:
        with closing(plane.connect()) as connection:
            due = time.monotonic()
            while not ended.wait(max(0, (due := due + random.expovariate(100)) - time.monotonic())):
                plane.send(connection, "PATCH", f"{LEASES}/one", json.dumps({"spec": {"holderIdentity": str(due)}})).read()

    with ThreadPoolExecutor(1) as thread:
        renewing = thread.submit(renew)
        try:
            yield
        finally:
            ended.set()
            renewing.result()


def light_load(name: str, plane: ControlPlane, seconds: float) -> Iterator[Figure]:
    with lease_renewed(plane), closing(plane.connect()) as connection, closing(plane.connect()) as watch:
        def update() -> None:
            plane.send(connection, "PATCH", f"{MAPS}/one", json.dumps({"data": {"time": str(time.monotonic())}})).read()

        yield from percentiles(f"{name}: list", one_at_a_time(lambda: plane.send(connection, "GET", LISTS[0]).read(), 1.5 * seconds))
        yield from percentiles(f"{name}: get", one_at_a_time(lambda: plane.send(connection, "GET", f"{MAPS}/one").read(), seconds / 2))
        yield from percentiles(f"{name}: update", one_at_a_time(update, seconds / 2))
        events = plane.send(watch, "GET", f"{MAPS}?watch=true&fieldSelector=metadata.name=one")
        events.readline()
        with ThreadPoolExecutor(1) as thread:
            count = int(seconds / 2 * REQUESTS_PER_SECOND)
            delays = thread.submit(lambda: [-float(json.loads(events.readline())["object"]["data"]["time"]) + time.monotonic()
                                            for _ in range(count)])
            one_at_a_time(update, seconds / 2)
            yield from percentiles(f"{name}: from an update to its event", delays.result())


def high_load(name: str, plane: ControlPlane, cluster: Cluster, seconds: float) -> Iterator[Figure]:
    """The writes go to the store directly, and the API server watches none of them. The lists follow a fixed schedule."""
    def read(path: str) -> list[float]:
        taken, numbers = [], random.Random(path)
        with closing(plane.connect()) as connection:
            for due in sorted(began + numbers.uniform(0, seconds) for _ in range(int(seconds * LISTS_PER_SECOND))):
                time.sleep(max(0, due - time.monotonic()))
                taken.append(timed(lambda: plane.send(connection, "GET", path).read()))
        return taken

    with ThreadPoolExecutor(len(LISTS)) as threads:
        used, began = [cpu_seconds(processes) for processes in (cluster.servers, [plane])], time.monotonic()
        readers = [threads.submit(read, path) for path in LISTS]
        found = bench(cluster, "put", rate=8000, connections=6, streams=64, key_space=10000, warm_up="0s", duration=f"{seconds}s")
        taken = [one for reader in readers for one in reader.result()]
    yield Figure(f"{name}: writes", found["calls_per_second"], "/s")
    yield from percentiles(f"{name}: list of {len(LISTS)} resources", taken)
    yield Figure(f"{name}: CPU time of the members", cpu_seconds(cluster.servers) - used[0], "s")
    yield Figure(f"{name}: CPU time of the API server", cpu_seconds([plane]) - used[1], "s")


def measure(kind: str, program: str, seconds: float, cases: Iterable[str]) -> Iterator[Figure]:
    flags = (*FLAGS, "--watch-progress-notify-interval=5s")  # as kubeadm sets it
    with Cluster(kind, 3, flags=flags, tls=True, program=program) as cluster, ExitStack() as processes:
        plane = ControlPlane(cluster.servers[0], processes, controllers=(), other_members=tuple(cluster.servers[1:]))
        for path in (MAPS, LEASES):
            plane.call("POST", path, json.dumps({"metadata": {"name": "one"}}))
        time.sleep(SETTLING_SECONDS)
        for case in cases:
            yield from light_load(case, plane, seconds) if case == CASES[0] else high_load(case, plane, cluster, 2 * seconds)
