#!/usr/bin/env python3
"""Measures for how long clients cannot write after the leader of three members has failed, for kvd and for Debian's etcd.

Each client writes one key after the other. Its pause is the longest time between two writes that succeeded. All clients run at
the same time. The clients `api` and `python` are connected to one of the other members each, and the rest know all three:

  api      writes with gRPC, without a client library, and tries again after 0.2 s
  python   the Python package etcd3
  etcdctl  is started again for each write
  go       the Go client of etcd (tests/bench/clients/writer.go); needs Go and, once, a module proxy
  java     jetcd (tests/bench/clients/Writer.java); needs a JDK, Maven and, once, a Maven repository

To cut the leader off from the network, run this as root in a network namespace of its own:

  unshare --net python3 tests/bench/failover.py --faults cut
"""

import argparse
import atexit
import os
import re
import shutil
import subprocess
import sys
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from importlib.util import find_spec
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv  # noqa: E402
from api import Api, grpc  # noqa: E402
from cluster import Cluster  # noqa: E402
from server import Server, ServerFailed  # noqa: E402


def run_ip(*arguments: str) -> None:
    subprocess.run([testenv.tool("ip", "iproute2"), *arguments], check=True)


def create_hosts(count: int) -> dict:
    """Connects as many network namespaces to a bridge in the namespace of this process. Returns their names and addresses."""
    run_ip("link", "set", "lo", "up")
    run_ip("link", "add", BRIDGE, "type", "bridge")
    run_ip("address", "add", "10.9.9.254/24", "dev", BRIDGE)
    run_ip("link", "set", BRIDGE, "up")
    hosts = {f"kvd-{os.getpid()}-{i + 1}": f"10.9.9.{i + 1}" for i in range(count)}
    for name, address in hosts.items():
        run_ip("netns", "add", name)
        atexit.register(run_ip, "netns", "delete", name)
        run_ip("link", "add", name, "type", "veth", "peer", "name", "eth0", "netns", name)
        run_ip("-n", name, "address", "add", f"{address}/24", "dev", "eth0")
        run_ip("-n", name, "link", "set", "eth0", "up")
        run_ip("-n", name, "link", "set", "lo", "up")
        run_ip("link", "set", name, "up", "master", BRIDGE)
    return hosts


def disconnect(server: Server) -> None:
    run_ip("link", "set", server.namespace, "nomaster")


def reconnect(server: Server) -> None:
    run_ip("link", "set", server.namespace, "master", BRIDGE)


# What happens to the leader, and how it returns.
FAULTS = {
    "kill": (Server.kill, Server.start),
    "freeze": (Server.pause, Server.resume),
    "stop": (Server.terminate, Server.start),
    "cut": (disconnect, reconnect),
}
# Seconds after which the client `api` tries again. etcd does not answer a write that was lost with the leader, so a longer limit
# would measure the timeout, and not the cluster.
API_LIMIT = 0.2
WRITE_LIMIT = 5  # seconds for a write of the other clients, the default of etcdctl
START_LIMIT, PAUSE_LIMIT = 60, 60  # seconds
CLIENTS = Path(__file__).resolve().parent / "clients"
BUILT = testenv.ROOT / "build" / "failover"
BRIDGE = "kvd"


def api_writes(endpoint: str, stopped: threading.Event) -> Iterator[str]:
    with Api(endpoint) as api:
        while not stopped.is_set():
            try:
                api.put(b"failover", b"v", timeout=API_LIMIT)
                yield ""
            except grpc.RpcError as error:
                yield error.details()


def python_writes(endpoint: str, stopped: threading.Event) -> Iterator[str]:
    import etcd3

    host, port = endpoint.split(":")
    client = etcd3.client(host=host, port=int(port), timeout=WRITE_LIMIT)
    while not stopped.is_set():
        try:
            client.put("failover", "v")
            yield ""
        except etcd3.exceptions.Etcd3Exception as error:
            yield type(error).__name__


def etcdctl_writes(endpoints: str, stopped: threading.Event) -> Iterator[str]:
    command = [testenv.tool("etcdctl", "etcd-client"), f"--endpoints={endpoints}", "put", "failover", "v"]
    environment = testenv.environment(ETCDCTL_API="3")
    while not stopped.is_set():
        done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
        yield "" if done.returncode == 0 else done.stderr.strip().rpartition("\n")[2].removeprefix("Error: ")


def program_writes(command: list, stopped: threading.Event) -> Iterator[str]:
    """The program prints a line for each write: ok, or the error. It is killed when the calling thread ends."""
    guard = [testenv.tool("setpriv", "util-linux"), "--pdeathsig", "KILL", "--"]
    with subprocess.Popen(guard + command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as program:
        for line in program.stdout:
            if stopped.is_set():
                break
            yield line.strip().removeprefix("ok")
        program.kill()


def installed(program: str) -> str:
    path = shutil.which(program)
    if path is None:
        raise testenv.MissingTool(f"{program} is not installed; choose other clients with --clients")
    return path


def find_python() -> list:
    if find_spec("etcd3") is None:
        raise testenv.MissingTool("the Python package etcd3 is not installed (tools/dev python installs it)")
    return []


def build_go() -> list:
    program = BUILT / "writer"
    subprocess.run([installed("go"), "build", "-o", program, "."], cwd=CLIENTS, check=True)
    return [program]


def build_java() -> list:
    classes = BUILT / "classpath"
    subprocess.run([installed("mvn"), "--quiet", "--batch-mode", "-Dstyle.color=never", f"--file={CLIENTS / 'pom.xml'}",
                    "dependency:build-classpath", f"-Dmdep.outputFile={classes}"], check=True)
    return [installed("java"), "-cp", classes.read_text(encoding="utf-8"), CLIENTS / "Writer.java"]


@dataclass
class Result:
    client: str
    pause: float | None  # None: the client did not recover
    errors: list


class Writer(threading.Thread):
    """Runs a client until stop()."""

    def __init__(self, client: str, writes: Callable, *target):
        super().__init__(daemon=True)
        self.has_written, self.has_recovered = threading.Event(), threading.Event()
        self._client, self._stopped = client, threading.Event()
        self._results = writes(*target, self._stopped)
        self._pause, self._errors, self._failed_at = 0.0, [], None
        self.start()

    def run(self) -> None:
        began = succeeded = time.monotonic()
        for error in self._results:
            now, failed_at = time.monotonic(), self._failed_at
            if error:
                self._errors.append(error)
            else:
                self.has_written.set()
                self._pause = max(self._pause, now - succeeded)
                if failed_at is not None and began > failed_at:
                    self.has_recovered.set()
                succeeded = now
            began = now

    def watch(self) -> None:
        """Begins a new result: the longest time between two successful writes, and the errors."""
        self._pause, self._errors = 0.0, []

    def leader_failed(self) -> None:
        """From now on, a successful write shows that the client has recovered."""
        self._failed_at = time.monotonic()

    def result(self) -> Result:
        result = Result(self._client, self._pause if self.has_recovered.is_set() else None, self._errors)
        self._failed_at = None
        self.has_recovered.clear()
        return result

    def stop(self) -> None:
        self._stopped.set()
        self.join()


def await_writes(writers: list) -> list:
    for writer in writers:
        if not writer.has_written.wait(START_LIMIT * testenv.time_scale()):
            raise ServerFailed("a client does not write")
    return writers


def start_clients(cluster: Cluster, programs: dict) -> list:
    """Starts the clients that know all members. `programs`: the clients, and the commands of those that are programs."""
    writers = [Writer(client, program_writes, [*programs[client], cluster.endpoints]) for client in ("go", "java")
               if client in programs]
    if "etcdctl" in programs:
        writers.append(Writer("etcdctl", etcdctl_writes, cluster.endpoints))
    return await_writes(writers)


def fail_leader(cluster: Cluster, fault: str, programs: dict, clients: list) -> list:
    """Returns the results of all clients after each of them could write again. The member is restored."""
    leader = cluster.leader()
    others = [server.endpoint for server in cluster.servers if server is not leader]
    local = [Writer("api", api_writes, endpoint) for endpoint in others if "api" in programs]
    local += [Writer("python", python_writes, endpoint) for endpoint in others if "python" in programs]
    writers = clients + await_writes(local)
    time.sleep(0.5)
    for writer in writers:
        writer.watch()
    fail, restore = FAULTS[fault]
    fail(leader)
    for writer in writers:
        writer.leader_failed()
    deadline = time.monotonic() + PAUSE_LIMIT * testenv.time_scale()
    for writer in writers:
        writer.has_recovered.wait(deadline - time.monotonic())
    results = [writer.result() for writer in writers]
    for writer in local:
        writer.stop()
    restore(leader)
    leader.wait_healthy()
    time.sleep(1)  # the member catches up, so that it can be elected
    return results


def measure(cluster: Cluster, fault: str, rounds: int, programs: dict) -> list:
    clients = start_clients(cluster, programs)
    results = [result for _ in range(rounds) for result in fail_leader(cluster, fault, programs, clients)]
    for client in clients:
        client.stop()
    return results


def describe(results: list) -> str:
    pauses = sorted(result.pause for result in results if result.pause is not None)
    errors = Counter(re.sub(r"\S+->\S+ ", "", error) for result in results for error in result.errors)  # without the ports
    if not pauses:
        return f"no write succeeded; {', '.join(errors)}"
    times = (pauses[0], pauses[len(pauses) // 2], pauses[-1])
    return (" ".join(f"{1000 * pause:8.0f}" for pause in times) + f" {len(results) - len(pauses):8} {errors.total():8}  "
            + ", ".join(f"{count} x {error}" for error, count in errors.most_common()))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", metavar="DIR", help="where kvd is (default: build/release/bin)")
    parser.add_argument("--rounds", type=int, default=10, help="failures of the leader of each kind (default: 10)")
    parser.add_argument("--servers", nargs="+", default=["etcd", "kvd"], choices=["etcd", "kvd"])
    parser.add_argument("--faults", nargs="+", default=["kill", "freeze", "stop"], choices=list(FAULTS))
    parser.add_argument("--clients", nargs="+", default=["api"], choices=["api", "python", "etcdctl", "go", "java"])
    options = parser.parse_args()
    if options.bin:
        os.environ["KVD_BIN_DIR"] = str(Path(options.bin).resolve())
    build = {"python": find_python, "go": build_go, "java": build_java}
    programs = {client: build.get(client, list)() for client in options.clients}
    hosts = create_hosts(3) if "cut" in options.faults else None
    print("time without writes in ms, and the errors that clients received; never: no write succeeded within a minute\n")
    print(f"{'fault':7} {'':5} {'client':8}{'min':>8} {'median':>8} {'max':>8} {'never':>8} {'errors':>8}")
    for fault in options.faults:
        for kind in options.servers:
            with Cluster(kind, 3, hosts=hosts) as cluster:
                results = measure(cluster, fault, options.rounds, programs)
            for client in programs:
                print(f"{fault:7} {kind:5} {client:8}{describe([one for one in results if one.client == client])}", flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
