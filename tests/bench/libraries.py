"""The tables `node` and `client` of `tools/dev bench`: libraft and libkv beside Go libraries for the same jobs.

The load runs within a worker that uses the library: node_bench.cc and client_bench.cc, or a program in peers. A worker reads requests
from standard input, and answers each with a line of NAME=NUMBER. It checks the result of every call.

A client's request is `OPERATION SIZE CALLERS MILLISECONDS`, and the reply has `calls` and `seconds`. A node's request also has the
greatest number of calls. Its operations are `read`, `write`, and `pace`, which begins CALLERS writes each second. Its reply also has
the `failed` calls, the longest `pause` between two answers, and the node's status.
"""

import select
import shutil
import subprocess
import tempfile
import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from functools import cache
from pathlib import Path

import results
import stores
import testenv
from load import TURN, Figure
from ports import free_port
from results import Result
from stores import Options, require
from waiting import wait_until

RAFT_PEERS = ("hashicorp/raft", "dragonboat")
PATIENCE = 120  # seconds for a reply
UNLIMITED = 1 << 30  # calls or milliseconds
MB = 1_000_000
# The operation, the bytes of a command, the callers, and whether they call a follower.
NODE_CASES = {
    "reads, 1 caller": ("read", 0, 1, False),
    "reads, 64 callers": ("read", 0, 64, False),
    "reads at a follower, 64 callers": ("read", 0, 64, True),
    "writes of 512 B, 1 caller": ("write", 512, 1, False),
    "writes of 16 B, 256 callers": ("write", 16, 256, False),
    "writes of 512 B, 256 callers": ("write", 512, 256, False),
    "writes of 512 B at a follower, 256 callers": ("write", 512, 256, True),
    "writes of 64 KiB, 256 callers": ("write", 65536, 256, False),
}
# The operation and the callers.
CALL_CASES = {"gets, 1 caller": ("get", 1), "gets, 32 callers": ("get", 32), "puts, 1 caller": ("put", 1),
              "puts, 32 callers": ("put", 32), "puts with their events": ("event", 1)}
LOCK_CASES = {"turns of a lock, 1 caller": ("lock", 1), "turns of a lock, 8 callers": ("lock", 8)}
NODE_TARGETS = {f"{case}: {peer}": 2 for case in NODE_CASES if "1 caller" not in case for peer in RAFT_PEERS}
CLIENT_TARGETS = {"open 200 watches": 2, "list 100,000 keys": 1.5, "turns of a lock, 1 caller": 1.5} | {
    f"embedded: {case}": 1 if operation == "get" else 1.5 for case, (operation, _) in CALL_CASES.items()}


@cache
def peer_program(name: str) -> Path:
    """Fetches the modules, and builds a program in peers. tools/dev lint fetches none of them, so go vet runs here."""
    source, built = Path(__file__).resolve().parent / "peers" / name, testenv.ROOT / "build/peers"
    built.mkdir(parents=True, exist_ok=True)
    modules = shutil.copy(source / "go.mod", built / f"{name}.mod")  # Go adds the indirect dependencies
    for command in (["build", "-buildvcs=false", "-o", built / name], ["vet"]):
        subprocess.run([testenv.tool("go", "golang"), *command, "-mod=mod", f"-modfile={modules}", "."], cwd=source, check=True)
    return built / name


class Worker:
    def __init__(self, process: subprocess.Popen):
        self.process = process

    def ask(self, *request: object) -> dict[str, float]:
        print(*request, file=self.process.stdin, flush=True)
        has_replied = select.select([self.process.stdout], [], [], PATIENCE * testenv.time_scale())[0]
        reply = self.process.stdout.readline() if has_replied else ""
        require(bool(reply), f"{self.process.args[0]} has not answered {request}")
        return {name: float(value) for name, value in (field.split("=") for field in reply.split())}

    def status(self) -> dict[str, float]:
        return self.ask("read", 0, 1, 0, 0)


@contextmanager
def started(*command: object) -> Iterator[Worker]:
    with subprocess.Popen(list(map(str, command)), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                          env=testenv.environment()) as process:
        try:
            yield Worker(process)
        finally:
            process.kill()


class Nodes:
    """Three nodes of one library."""

    def __init__(self, workers: list[Worker]):
        self.workers = workers
        wait_until(lambda: any(worker.status()["leads"] for worker in workers), "the nodes have a leader")
        self.leader, self.follower, _ = sorted(workers, key=lambda worker: -worker.status()["leads"])
        self.count = 0.0
        self.call(self.leader, "write", 16, 1, UNLIMITED, 20)

    def call(self, node: Worker, operation: str, *more: int) -> dict[str, float]:
        """Checks that all nodes then have the same state, in which each successful write was applied once."""
        reply = node.ask(operation, *more)
        require(reply["calls"] > 0, f"no {operation} has succeeded")
        if operation == "read":
            require(reply["failed"] == 0, "reads have failed")
            return reply
        count_min = self.count + reply["calls"]

        def agree() -> bool:
            states = {(status["count"], status["digest"]) for status in map(Worker.status, self.workers)}
            self.count = min(states)[0]
            return len(states) == 1 and self.count >= count_min

        wait_until(agree, f"all nodes have applied {count_min:.0f} commands")
        require(self.count <= count_min + reply["failed"], f"{self.count:.0f} commands were applied instead of {count_min:.0f}")
        return reply


@contextmanager
def nodes_of(library: str, state_bytes: int = MB, snapshot_entries: int = 100_000) -> Iterator[Nodes]:
    program = [peer_program("raft"), library] if library in RAFT_PEERS else [testenv.binary("node_bench")]
    ports = [free_port() for _ in range(3)]
    with tempfile.TemporaryDirectory() as directory, ExitStack() as stack:
        yield Nodes([stack.enter_context(started(*program, number, f"{directory}/{number}", state_bytes, snapshot_entries, *ports))
                     for number in (1, 2, 3)])


def steady_calls(library: str, options: Options, at_followers: bool) -> Iterator[Figure]:
    """A node of hashicorp/raft serves nothing unless it is the leader."""
    cases = [case for case, (*_, is_follower) in NODE_CASES.items() if options.wants(case) and (at_followers or not is_follower)]
    if not cases:
        return
    with nodes_of(library) as nodes:
        for case in cases:
            operation, size, callers, is_follower = NODE_CASES[case]
            node = nodes.follower if is_follower else nodes.leader
            reply = nodes.call(node, operation, size, callers, round(1000 * options.seconds), UNLIMITED)
            yield Figure(case, reply["calls"] / reply["seconds"], "/s")


def with_snapshots(library: str, options: Options) -> Iterator[Figure]:
    """Writes until the leader has made a snapshot."""
    megabytes = max(round(200 * options.scale), 1)
    if not options.wants(case := f"snapshots of {megabytes} MB"):
        return
    with nodes_of(library, megabytes * MB, options.sized(20_000)) as nodes:
        before, replies = nodes.leader.status()["snapshots"], []
        while not replies or replies[-1]["snapshots"] == before:
            require(len(replies) < 100, "the leader makes no snapshot")
            replies.append(nodes.call(nodes.leader, "write", 512, 256, UNLIMITED, options.sized(50_000)))
    yield Figure(f"{case}: writes", sum(reply["calls"] for reply in replies) / sum(reply["seconds"] for reply in replies), "/s")
    yield Figure(f"{case}: longest pause", 1000 * max(reply["pause"] for reply in replies), "ms")


def with_killed_leader(library: str, options: Options) -> Iterator[Figure]:
    """A follower begins 2,000 writes a second for three seconds, which outlast an election."""
    if not options.wants(case := "leader killed"):
        return
    with nodes_of(library) as nodes:
        nodes.workers.remove(nodes.leader)
        threading.Timer(0.3, nodes.leader.process.kill).start()
        reply = nodes.call(nodes.follower, "pace", 512, 2000, 3000, UNLIMITED)
    yield Figure(f"{case}: longest pause", 1000 * reply["pause"], "ms")
    yield Figure(f"{case}: failed writes", reply["failed"], "")


def measure_nodes(options: Options) -> Iterator[Figure]:
    """Each row exists once for each peer that can run it, as `ROW: PEER`."""
    for library in ("libraft",) if options.kind == "kvd" else RAFT_PEERS:
        at_followers = library != "hashicorp/raft"
        for figure in (*steady_calls(library, options, at_followers), *with_snapshots(library, options),
                       *(with_killed_leader(library, options) if at_followers else ())):
            needs_follower = "follower" in figure.name or "killed" in figure.name
            for peer in RAFT_PEERS[needs_follower:]:
                if library in ("libraft", peer):
                    yield Figure(f"{figure.name}: {peer}", figure.value, figure.unit)


def show_nodes(rows: list[Result]) -> None:
    """The ratio is that to the better peer."""
    by_case: dict[str, dict[str, Result]] = {}
    for one in rows:
        case, _, peer = one.name.rpartition(": ")
        by_case.setdefault(case, {})[peer] = one
    print(results.header("", "libraft", *RAFT_PEERS, "times better"))
    for case, peers in by_case.items():
        closest = min(peers.values(), key=lambda one: one.ratio or 0)
        cells = (results.cell(peers[peer].etcd, closest.unit) if peer in peers else "" for peer in RAFT_PEERS)
        print(results.row(results.label(case, closest.unit), results.cell(closest.kvd, closest.unit), *cells,
                          results.ratio_text(closest.ratio) + results.range_text(closest)))


def client_program(kind: str) -> str | Path:
    return testenv.binary("client_bench") if kind == "kvd" else peer_program("etcd")


def repeat(client: Worker, options: Options, operation: str, callers: int = 1, size: int = 0) -> float:
    """Returns the calls per second."""
    reply = client.ask(operation, size, callers, round(1000 * options.seconds))
    return reply["calls"] / reply["seconds"]


def rates(client: Worker, options: Options, cases: dict[str, tuple[str, int]], prefix: str = "") -> Iterator[Figure]:
    client.ask("get", 0, 1, 0)  # connects
    for case, (operation, callers) in cases.items():
        if options.wants(prefix + case):
            yield Figure(prefix + case, repeat(client, options, operation, callers), "/s")


def measure_clients(options: Options) -> Iterator[Figure]:
    """Each client uses the server of its own project."""
    program = client_program(options.kind)
    with stores.running(options) as store, started(program, store.leader.endpoint) as client:
        yield from rates(client, options, CALL_CASES | LOCK_CASES)
        watches, keys = options.sized(200), options.sized(100_000)
        if options.wants(case := f"open {watches:,} watches"):
            yield Figure(case, 1000 / repeat(client, options, "watches", size=watches), "ms")
        if options.wants(case := f"list {keys:,} keys"):
            store.fill(keys)
            yield Figure(case, 1000 / repeat(client, options, "list", size=keys), "ms")
    yield TURN
    if options.members == 1:
        with tempfile.TemporaryDirectory() as directory, started(program, f"{directory}/data", f"http://127.0.0.1:{free_port()}") as client:
            yield from rates(client, options, CALL_CASES, "embedded: ")


def show_clients(rows: list[Result]) -> None:
    print(results.markdown(rows, ours="libkv"))
