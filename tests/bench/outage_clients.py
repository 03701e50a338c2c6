"""The clients of the table `outages`: etcd's Go client, kvctl or etcdctl, and Kubernetes. Each has the endpoints of all members."""

import base64
import http.client
import itertools
import json
import os
import random
import subprocess
import threading
import time
from collections.abc import Callable
from contextlib import ExitStack, closing, suppress
from functools import partial
from pathlib import Path

import real_pods
import testenv
from apiserver import LEASES, LISTS
from cluster import Cluster
from outage_records import COMMAND, Record, by_name
from waiting import wait_until

# These five are as in clients/outages/main.go.
WATCHED_KEY, HELD_PREFIX = "watched", "held/"
RANDOM_BYTES = 2000
CALL_SECONDS, TTL_SECONDS = 5, 10

COMMANDS_PER_SECOND = 1  # puts, and as many gets
API_CALLS_PER_SECOND = 3  # renewals, and as many lists
NODES = 30  # each has a Lease
REWATCH_SECONDS = 0.1
COMMAND_SECONDS_MAX = 30  # the commands have shorter timeouts of their own
SCHEDULER_LEASE = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-scheduler"


class Clients:
    """Runs clients on threads, and collects their `records`. The processes end with `processes`."""

    def __init__(self, cluster: Cluster, processes: ExitStack):
        self.records: list[Record] = []
        self._cluster, self._processes = cluster, processes
        self._stopped = threading.Event()
        self._callers: list[threading.Thread] = []
        self._go: subprocess.Popen | None = None

    def start_go(self, program: Path, endpoints: list[str], options: list[str]) -> None:
        def read() -> None:
            for line in self._go.stdout:
                self.records.append(Record(**json.loads(line)))

        self._go = self._launch("go", [program, f"--endpoints={','.join(endpoints)}", *options])
        self._callers.append(self._thread(read))

    def start_commands(self, program: str, endpoints: list[str], options: list[str]) -> None:
        """Each member is the first endpoint of one watch, of one lock, and of an equal share of the puts and gets."""
        def put(command: list[str]) -> str:
            return run([*command, "put", "written", base64.b64encode(os.urandom(RANDOM_BYTES)).decode()])

        orders = [[program, f"--endpoints={','.join(endpoints[at:] + endpoints[:at])}", *options] for at in range(len(endpoints))]
        for number, command in enumerate(orders, 1):
            self._note("watch", f"{COMMAND} watch {number}")
            self._thread(self._watch, f"{COMMAND} watch {number}", command)
            self._hold_lock(f"{COMMAND} lock {number}", command)
        self._repeat(f"{COMMAND} put", COMMANDS_PER_SECOND, put, orders)
        self._repeat(f"{COMMAND} get", COMMANDS_PER_SECOND, lambda command: run([*command, "get", WATCHED_KEY]), orders)

    def start_kubernetes(self) -> None:
        """Starts an API server and a scheduler, renews the Leases of nodes, and lists resources."""
        def renew(node: int) -> str:
            return request(plane, "PATCH", f"{LEASES}/node-{node}", json.dumps({"spec": {"holderIdentity": str(time.time())}}))

        first, *others = self._cluster.servers
        plane = real_pods.ControlPlane(first, self._processes, controllers=(), other_members=tuple(others))
        scheduler = self._launch("kube-scheduler", [real_pods.program("kube-scheduler"), f"--kubeconfig={first.directory / 'kubeconfig'}",
                                                    "--secure-port=0"])
        self._thread(self._await_exit, "kube-scheduler", scheduler)
        for node in range(NODES):
            plane.call("POST", LEASES, json.dumps({"metadata": {"name": f"node-{node}"}}))
        wait_until(lambda: not request(plane, "GET", SCHEDULER_LEASE), "the scheduler has its Lease", real_pods.START_SECONDS)
        self._repeat("API server renewal", API_CALLS_PER_SECOND, renew, list(range(NODES)))
        self._repeat("API server list", API_CALLS_PER_SECOND, partial(request, plane, "GET"), LISTS)

    def await_events(self) -> None:
        """Waits until every watch works. The Go client writes only once all its watches, leases and locks are in place."""
        def silent() -> set[str]:
            records = list(self.records)
            return by_name(records, "watch").keys() - by_name(records, "event").keys()

        wait_until(lambda: "go put" in by_name(list(self.records), "call"), "the first put")
        wait_until(lambda: not silent(), lambda: f"events at {sorted(silent())}")

    def stop(self) -> None:
        """Starts no further calls, and waits for those that have begun. The leases and locks of the commands stay."""
        self._stopped.set()
        self._go.stdin.close()
        for thread in self._callers:
            thread.join()
        if self._go.wait() != 0:
            raise subprocess.CalledProcessError(self._go.returncode, self._go.args)

    def check_held(self, keys: list[str]) -> None:
        """A lease or a lock without one of these keys has expired, even if its client has not noticed."""
        present = {key.removeprefix(HELD_PREFIX).partition("/")[0] for key in keys}
        for name in by_name(list(self.records), "held").keys() - present:
            self._note("lost", name, error="its key is gone")

    def _note(self, kind: str, name: str, began: float = 0, error: str = "") -> None:
        self.records.append(Record(kind, name, began, time.time(), error))

    @staticmethod
    def _thread(work: Callable[..., object], *arguments: object) -> threading.Thread:
        thread = threading.Thread(target=work, args=arguments, daemon=True)
        thread.start()
        return thread

    def _launch(self, name: str, command: list) -> subprocess.Popen:
        with (self._cluster.directory / f"{name}.log").open("ab") as log:
            process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True,
                                       env=testenv.environment())
        self._processes.callback(process.kill)
        return process

    def _repeat(self, name: str, per_second: float, call: Callable[..., str], arguments: list) -> None:
        """Calls with one of the `arguments` after the other, without waiting for the call before. `call` returns its error."""
        def once(argument: object) -> None:
            began = time.time()
            self._note("call", name, began, call(argument))

        def loop() -> None:
            calls, turns = [], itertools.cycle(arguments)
            while not self._stopped.wait(random.uniform(0.5, 1.5) / per_second):
                calls.append(self._thread(once, next(turns)))
            for thread in calls:
                thread.join()

        self._callers.append(self._thread(loop))

    def _watch(self, name: str, command: list[str]) -> None:
        """Starts the command again if it ends, as that of etcdctl does when its member has no leader."""
        while not self._stopped.wait(REWATCH_SECONDS):
            with self._launch(name, [*command, "watch", WATCHED_KEY]) as watch:
                for line in watch.stdout:
                    with suppress(ValueError):  # the lines with the type of the event and with the key
                        self._note("event", name, float(line.partition(" ")[0]))

    def _hold_lock(self, name: str, command: list[str]) -> None:
        lock = self._launch(name, [*command, "lock", f"--ttl={TTL_SECONDS}", HELD_PREFIX + name])
        if not lock.stdout.readline():
            raise subprocess.CalledProcessError(lock.wait(), lock.args)
        self._note("held", name)
        self._thread(self._await_exit, name, lock)

    def _await_exit(self, name: str, process: subprocess.Popen) -> None:
        self._note("lost", name, error=f"exit status {process.wait()}")


def run(command: list[str]) -> str:
    """Returns the error of the command, or an empty string."""
    try:
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, env=testenv.environment(),
                              timeout=COMMAND_SECONDS_MAX, check=False)
    except subprocess.TimeoutExpired:
        return f"it has not ended after {COMMAND_SECONDS_MAX} s"
    return "" if done.returncode == 0 else done.stderr.strip().rpartition("\n")[2] or f"exit status {done.returncode}"


def request(plane: real_pods.ControlPlane, method: str, path: str, body: str | None = None) -> str:
    """Returns the error of a request to the API server, or an empty string."""
    with closing(plane.connect()) as connection:
        connection.timeout = CALL_SECONDS
        try:
            plane.send(connection, method, path, body).read()
        except (OSError, http.client.HTTPException) as error:
            return repr(error)
    return ""
