"""The tables `heavy`, `maintenance` and `tools` of `tools/dev bench`: large requests, TLS handshakes, and the commands of operators."""

import os
import signal
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path

import commands
import load
import memory
import objects
import results
import stores
import testenv
from api import Api, rpc_pb2
from load import TURN, Figure
from ports import free_port
from results import Result
from server import Server
from stores import PREFIX, Options, Store, key_of, require, value_of

READ = ": plain read"
HEAVY_TARGETS = {"range of 100,000 keys": 2, "range of 100,000 keys, sorted by revision": 2, "get 100,000 keys -w json": 2,
                 "transaction of 128 gets": 1.5, "put of 1 MiB": 2, "get of 1 MiB through the gateway": 1.5,
                 "TLS handshake": 1.5, "TLS handshake, resumed": 1, "get command with TLS": 1.5}
MAINTENANCE_TARGETS = {"hash of 100,000 keys": 1.5, "defragmentation of 100,000 keys": 1.5, "1,000,000 keys: snapshot save": 1.2,
                       "1,000,000 keys: stop": 1, "1,000,000 keys: restore with the first start": 3}


def median_ms(options: Options, action: Callable[[], float]) -> float:
    """Repeats an action that returns its own time."""
    end, times = time.monotonic() + options.seconds, [action()]
    while time.monotonic() < end:
        times.append(action())
    return statistics.median(times)


def elapsed_ms(action: Callable[[], object]) -> float:
    began = time.perf_counter()
    action()
    return 1000 * (time.perf_counter() - began)


def measure_requests(options: Options) -> Iterator[Figure]:
    """The load is clients/objects/heavy.go. With several callers, the time is the elapsed time divided by the number of calls."""
    keys = options.sized(100_000)
    objects.program()
    with stores.running(options, tls=True) as store:
        plain, secure, files = f"http://{store.leader.endpoint}", objects.tls_endpoints([store.leader]), store.leader.tls

        def calls(operation: str, endpoint: str = plain, callers: int = 1) -> Callable[[], float]:
            def measure() -> float:
                found = objects.run(store.cluster, "heavy", endpoints=endpoint, operation=operation, callers=callers, objects=keys,
                                    duration=f"{options.seconds}s")
                return 1000 * found["seconds"] / found["calls"]

            return measure

        def command(words: list[str], text: str, times: int) -> Callable[[], float]:
            return lambda: median_ms(options, lambda: store.time(words, text, times))

        get_with_tls = [commands.client_of(options.kind, options.etcd), f"--endpoints={secure}", f"--cacert={files.authority}",
                        f"--cert={files.certificate}", f"--key={files.key}", "get", key_of(0)]
        cases = {  # those that leave work behind come last
            f"range of {keys:,} keys": calls("range"),
            f"range of {keys:,} keys, sorted by revision": calls("sorted"),
            f"get {keys:,} keys -w json": command(store.own_client("get", "--prefix", PREFIX, "-w", "json"), '"value"', keys),
            "transaction of 128 gets": calls("txn"),
            "transaction of 128 gets, 16 callers": calls("txn", callers=16),
            "TLS handshake": calls("handshake", secure),
            "TLS handshake, 16 callers": calls("handshake", secure, 16),
            "TLS handshake, resumed": calls("resume", secure),
            "get command with TLS": command(get_with_tls, value_of(0), 1),
            "get of 1 MiB through the gateway": calls("gateway"),
            "put of 1 MiB": calls("put"),
        }
        store.fill(keys)
        os.sync()
        for case in filter(options.wants, cases):
            yield Figure(case, cases[case](), "ms")


def hash_and_defragment(options: Options) -> Iterator[Figure]:
    """Each key has two versions for the hash. The first ones are compacted before the defragmentation."""
    keys = options.sized(100_000)
    hashing, defragmenting = f"hash of {keys:,} keys", f"defragmentation of {keys:,} keys"
    if not (options.wants(hashing) or options.wants(defragmenting)):
        return
    with stores.running(options) as store, Api(store.leader.endpoint) as api:
        store.fill(keys)
        store.fill(keys)
        os.sync()
        hashes = []
        yield Figure(hashing, elapsed_ms(lambda: hashes.append(api.maintenance.HashKV(rpc_pb2.HashKVRequest(), timeout=60).hash)), "ms")
        require(hashes != [0], "the hash is 0")
        objects.compact(store.cluster)
        yield Figure(defragmenting, elapsed_ms(lambda: api.maintenance.Defragment(rpc_pb2.DefragmentRequest(), timeout=300)), "ms")
        store.expect_keys(keys)


def restore_command(options: Options, snapshot: Path, server: Server) -> list[str]:
    peer = f"http://127.0.0.1:{server.peer_port}"
    if options.kind == "kvd":
        program = [testenv.binary("kvsnap")]
    else:
        program = [str(Path(options.etcd).with_name("etcdutl")) if options.etcd else testenv.tool("etcdutl", "etcd-client"), "snapshot"]
    return [*program, "restore", str(snapshot), f"--data-dir={server.data_dir}", f"--name={server.name}",
            f"--initial-cluster={server.name}={peer}", f"--initial-advertise-peer-urls={peer}", f"--initial-cluster-token={server.token}"]


def run_quietly(command: list[str], directory: Path) -> tuple[float, float]:
    """Returns the ms and the peak memory in MB."""
    began = time.perf_counter()
    usage = memory.run_measured(command, directory)
    require(not usage.error, f"{' '.join(command)}: {usage.error}")
    return 1000 * (time.perf_counter() - began), usage.peak_mb


def save_stop_and_restore(options: Options) -> Iterator[Figure]:
    """The snapshot is restored to a cluster of one member."""
    keys = options.sized(1_000_000)
    if not options.wants(case := f"{keys:,} keys"):
        return
    with stores.running(options) as store:
        store.fill(keys, 100)
        objects.wait_for_disks(store.cluster)
        os.sync()
        snapshot = store.directory / "snapshot"
        elapsed, peak = run_quietly(store.own_client("snapshot", "save", snapshot), store.directory)
        yield Figure(f"{case}: snapshot save", elapsed, "ms")
        yield Figure(f"{case}: memory of the saving command", peak, "MB")
        server = store.leader.process
        yield Figure(f"{case}: stop", elapsed_ms(lambda: (server.terminate(), server.wait())), "ms")  # a timeout would make it poll
        require(server.returncode in (0, -signal.SIGTERM), f"the server has stopped with {server.returncode}")
        for other in store.cluster.servers:
            other.kill()
        copy = replace(store.leader, directory=store.directory / "restored", client_port=free_port(), peer_port=free_port(),
                       initial_cluster="", process=None)
        store.cluster.servers.append(copy)
        copy.directory.mkdir()
        restore, _ = run_quietly(restore_command(options, snapshot, copy), store.directory)
        yield Figure(f"{case}: restore", restore, "ms")
        yield Figure(f"{case}: restore with the first start", restore + 1000 * objects.seconds_to_start(copy), "ms")
        store.expect_keys(keys, endpoint=copy.endpoint)


def measure_maintenance(options: Options) -> Iterator[Figure]:
    yield from hash_and_defragment(options)
    yield TURN
    yield from save_stop_and_restore(options)


def plain_read(store: Store, prefix: str, keys: int) -> float:
    return median_ms(store.options, lambda: store.time(store.kvctl("get", "--prefix", prefix), prefix, keys))


def beside(read: float, case: str, elapsed: float) -> Iterator[Figure]:
    yield Figure(case, elapsed, "ms", is_context=True)
    yield Figure(case + READ, read, "ms", is_context=True)


def with_leases(store: Store) -> Iterator[Figure]:
    keys, prefix = store.options.sized(5000), "/leased/"
    imported = store.time(store.kvctl("import", "--quiet", store.write_keys(keys, prefix=prefix, has_leases=True)))
    read = plain_read(store, prefix, keys)
    yield from beside(read, f"import of {keys:,} keys with leases", imported)
    yield from beside(read, f"export of {keys:,} keys with leases", store.time(store.kvctl("export", prefix), '"ttl":600', keys))
    yield from beside(read, f"ls -l of {keys:,} keys with leases", store.time(store.kvctl("ls", "-l", "--glob", prefix + "*"), "\n", keys))


def with_files(store: Store) -> Iterator[Figure]:
    keys, source, exported = store.options.sized(1000), store.directory / "source", store.directory / "exported"
    source.mkdir()
    for number in range(keys):
        (source / f"setting_{number}").write_text(value_of(number))
    applied = store.time(store.kvctl("apply", "--quiet", source, "/files/"))
    read = plain_read(store, "/files/", keys)
    yield from beside(read, f"apply of {keys:,} files", applied)
    yield from beside(read, f"export of {keys:,} files", store.time(store.kvctl("export", "/files/", "--format=dir", "--to", exported)))
    require(len(list(exported.glob("setting_*"))) == keys, "the export lacks files")
    yield from beside(read, f"export of {keys:,} variables", store.time(store.kvctl("export", "/files/", "--format=env"), "setting_", keys))


def job_latency(store: Store) -> float:
    """Returns the median time from a put until a waiting `kvctl consume` has run its command."""
    command = store.kvctl("consume", "/jobs/", "--follow", "--", "echo")
    with Api(store.leader.endpoint) as api, subprocess.Popen(command, stdout=subprocess.PIPE, env=testenv.environment()) as worker:

        def run_job(number: int) -> float:
            time.sleep(0.02)  # for the worker to wait again
            began = time.perf_counter()
            api.put(b"/jobs/%d" % number, b"job %d" % number)
            require(worker.stdout.readline() == b"job %d\n" % number, "consume has run another job")
            return 1000 * (time.perf_counter() - began)

        try:
            return statistics.median(map(run_job, range(11)))
        finally:
            worker.kill()


def with_history(store: Store) -> Iterator[Figure]:
    """The quiet prefix was written before all others."""
    store.fill(10, prefix="/quiet/")
    for keys in sorted({store.options.sized(10_000), store.options.sized(100_000)}):
        store.fill(keys, prefix=(prefix := f"/{keys}/"))
        elapsed = store.time(store.kvctl("log", "--prefix", prefix, "--limit", keys), prefix, keys)
        yield from beside(plain_read(store, prefix, keys), f"log --prefix of {keys:,} keys", elapsed)
    read = plain_read(store, "/quiet/", 10)
    yield from beside(read, "log of one key", store.time(store.kvctl("log", key_of(0, "/quiet/")), value_of(0)[:20], 1))
    yield from beside(read, "log of a quiet prefix", store.time(store.kvctl("log", "--prefix", "/quiet/"), "/quiet/", 10))
    yield from beside(read, "a job for a waiting consume", job_latency(store))


def in_data_directory(store: Store) -> Iterator[Figure]:
    keys = store.options.sized(1_000_000)
    store.fill(keys, 100)
    read = plain_read(store, key_of(keys // 2), 1)
    store.leader.terminate(300)
    command = [testenv.binary("kvsnap"), "get", str(store.leader.data_dir), key_of(keys // 2)]
    yield from beside(read, f"kvsnap get among {keys:,} keys", store.time(command, value_of(keys // 2, 100), 1))


def in_log(store: Store) -> Iterator[Figure]:
    """The log is compacted at 100,000 entries."""
    entries = store.options.sized(90_000)
    load.fill(store.cluster, entries)
    with Api(store.leader.endpoint) as api:
        for number in range(10):
            api.put(key_of(number).encode(), value_of(number).encode())
    read = plain_read(store, PREFIX, 10)
    command = [testenv.binary("kvwal"), "dump", str(store.leader.data_dir), "--tail=10"]
    yield from beside(read, f"kvwal dump --tail 10 of {entries:,} entries", store.time(command, key_of(9), 1))


TOOL_CASES = {"leases": with_leases, "files": with_files, "log": with_history, "kvsnap": in_data_directory, "kvwal": in_log}


def measure_tools(options: Options) -> Iterator[Figure]:
    for case in filter(options.wants, TOOL_CASES):
        with stores.running(options) as store:
            yield from TOOL_CASES[case](store)


def show_tools(rows: list[Result]) -> None:
    times = {one.name: one.kvd for one in rows}
    print(results.header("", "ms", "plain read", "times as long"))
    for case in (name for name in times if not name.endswith(READ)):
        elapsed, read = times[case], times[case + READ]
        print(results.row(case, results.number(elapsed), results.number(read), results.ratio_text(elapsed / read)))
