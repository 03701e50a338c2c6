#!/usr/bin/env python3
"""Measures the peak memory and the time of every command that reads many keys, on a store with values of mixed sizes.

Exits with 1 if a command fails, needs more than 150 MB, or prints something else than the programs in --baseline.
Needs about ten times the size of the store on disk.
"""

import argparse
import base64
import contextlib
import fnmatch
import os
import random
import shutil
import signal
import socket
import subprocess
import sys
import threading
import time
import zlib
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from cluster import Cluster
from lossy_proxy import LossyProxy
from ports import free_port

MB = 1_000_000
PEAK_MB_MAX = 150
COMMAND_SECONDS_MAX = 1800

# In these lines, {source} is the cluster with the keys, {empty} a new cluster, and {out} a path that does not exist.
# A command that contains {source} or {empty} uses the network.
COMMANDS = {
    "kvctl export": "kvctl --endpoints {source} export",
    "kvctl get --stream": "kvctl --endpoints {source} get store/ --prefix --stream",
    "kvctl get --stream -w json": "kvctl --endpoints {source} get store/ --prefix --stream -w json",
    "kvctl del --dry-run --prev-kv": "kvctl --endpoints {source} del store/ --prefix --dry-run --prev-kv",
    "kvctl ls -l": "kvctl --endpoints {source} ls -l store/b-releases/",
    "kvctl tree": "kvctl --endpoints {source} tree",
    "kvctl du": "kvctl --endpoints {source} du",
    "kvctl du --all-revisions": "kvctl --endpoints {source} du --all-revisions",
    "kvctl log --prefix": "kvctl --endpoints {source} log store/ --prefix --limit 1000",
    "kvctl watch --on-change": "kvctl --endpoints {source} watch store/ --prefix --on-change --once -- cat",
    "kvctl diff": "kvctl --endpoints {source} diff --to-endpoints {source}",
    "kvctl diff --snapshot": "kvctl --endpoints {source} diff --snapshot {snapshot}",
    "kvctl snapshot save": "kvctl --endpoints {source} snapshot save {out}",
    "kvctl import": "kvctl --endpoints {empty} import {lines}",
    "kvctl import of an array": "kvctl --endpoints {empty} import {array}",
    "kvctl restore-keys --snapshot": "kvctl --endpoints {empty} restore-keys store/ --snapshot {snapshot}",
    "kvctl make-mirror": "kvctl --endpoints {source} make-mirror {empty}",
    "kvsnap info": "kvsnap info {snapshot}",
    "kvsnap verify": "kvsnap verify {snapshot}",
    "kvsnap hash": "kvsnap hash {snapshot}",
    "kvsnap ls": "kvsnap ls {snapshot}",
    "kvsnap du": "kvsnap du {snapshot}",
    "kvsnap dump": "kvsnap dump {snapshot}",
    "kvsnap dump of a data directory": "kvsnap dump {data} -w jsonl",
    "kvsnap diff": "kvsnap diff {snapshot} {snapshot}",
    "kvsnap diff -w json": "kvsnap diff {snapshot} {snapshot} -w json",
    "kvsnap convert --format etcd": "kvsnap convert {snapshot} {out} --format etcd",
    "kvsnap salvage": "kvsnap salvage {snapshot} {out}",
    "kvsnap restore": "kvsnap restore {snapshot} --data-dir {out}",
    "kvwal dump": "kvwal dump {data}",
    "kvwal grep": "kvwal grep store/ {data}",
    "kvwal stat": "kvwal stat {data}",
    "kvwal verify": "kvwal verify {data}",
    "kvwal archive": "kvwal archive {data} --to {out}",
}
# Its output has a new cluster ID each time.
VARYING_OUTPUT = {"kvsnap restore"}


def sizes_of_values(megabytes: int, rng: random.Random) -> list[tuple[str, int]]:
    """Returns the keys with the sizes of their values. Many small values come directly before large ones, twice."""
    fifth = megabytes * MB // 5
    groups = {"a-leases": [50] * (50 * megabytes), "b-releases": [100_000] * (2 * fifth // 100_000),
              "c-pods": [4000] * (fifth // 4000), "d-images": [MB] * (fifth // MB), "e-mixed": []}
    while fifth > 0:
        groups["e-mixed"].append(int(10 ** rng.uniform(1, 6)))
        fifth -= groups["e-mixed"][-1]
    return [(f"store/{group}/{number:07}", size) for group, sizes in groups.items() for number, size in enumerate(sizes)]


def write_inputs(megabytes: int, lines: Path, array: Path) -> None:
    """Writes all keys as JSON Lines, in random order. The array has those of two fifths of the data, because of its limit of 1 GiB."""
    rng = random.Random(megabytes)
    text = base64.b64encode(rng.randbytes(6 * MB))
    keys = sizes_of_values(megabytes, rng)
    rng.shuffle(keys)
    with lines.open("wb") as all_keys, array.open("wb") as some_keys:
        for key, size in keys:
            begin = rng.randrange(len(text) - size)
            entry = b'{"key":"%s","value":"%s"}' % (key.encode(), text[begin:begin + size])
            all_keys.write(entry + b"\n")
            if key < "store/c":
                some_keys.write((b",\n" if some_keys.tell() else b"[") + entry)
        some_keys.write(b"]\n")


class SlowLink(LossyProxy):
    """A proxy whose connections share a rate in each direction."""

    def __init__(self, target_port: int, megabits: float):
        super().__init__(target_port, loss=0, seed=0, port=free_port())
        self.bytes_per_second = megabits * MB / 8
        self.free_at = {False: 0.0, True: 0.0}  # by direction; guarded by _lock

    def _forward(self, connection: tuple, source: socket.socket, to: socket.socket, lossy: bool) -> None:
        with contextlib.suppress(OSError):
            to.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while piece := source.recv(65536):
                with self._lock:
                    # The allowance of 5 ms makes up for a sleep that ends late.
                    begin = max(self.free_at[lossy], time.monotonic() - 0.005)
                    self.free_at[lossy] = end = begin + len(piece) / self.bytes_per_second
                time.sleep(max(0.0, end - time.monotonic()))
                to.sendall(piece)
        self._close(connection)


@dataclass(frozen=True)
class Usage:
    error: str  # empty if the command has succeeded
    peak_mb: float
    seconds: float
    cpu_seconds: float
    output: int  # a checksum


def run_measured(words: list[str], directory: Path) -> Usage:
    """GNU time starts the command, because the peak of a child of this process would include the memory of Python."""
    report, messages = directory / "usage", directory / "messages"
    timed = [testenv.tool("time", "time"), "-o", str(report), "-f", "%M %e %U %S", *words]
    is_mirror = "make-mirror" in words
    with messages.open("wb") as errors, subprocess.Popen(
            timed, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=errors, start_new_session=True,
            env=testenv.environment(TMPDIR=str(directory))) as process:
        limit = threading.Timer(COMMAND_SECONDS_MAX, os.killpg, (process.pid, signal.SIGKILL))
        limit.daemon = True
        limit.start()
        while is_mirror and process.poll() is None and "as of revision" not in messages.read_text():
            time.sleep(0.05)
        has_mirrored = is_mirror and process.poll() is None
        if has_mirrored:
            os.killpg(process.pid, signal.SIGINT)  # which time ignores
        checksum = 0
        while piece := process.stdout.read(1 << 20):
            checksum = zlib.crc32(piece, checksum)
    limit.cancel()
    error = "" if process.returncode == 0 or has_mirrored else f"exit code {process.returncode}: {messages.read_text().strip()[-300:]}"
    kilobytes, seconds, user, system = map(float, report.read_text().split()[-4:] or [0] * 4)
    return Usage(error, kilobytes * 1024 / MB, seconds, user + system, checksum)


class Store:
    """A server with the keys, and the files that the commands read."""

    def __init__(self, cluster: Cluster, megabytes: int):
        self.server, self.directory, self.megabytes = cluster.servers[0], cluster.directory, megabytes
        self.paths = {name: self.directory / name for name in ("lines", "array", "snapshot", "out")} | {"data": self.server.data_dir}
        write_inputs(megabytes, self.paths["lines"], self.paths["array"])
        for words in (["import", self.paths["lines"]], ["snapshot", "save", self.paths["snapshot"]]):
            subprocess.run([testenv.binary("kvctl"), "--endpoints", self.server.endpoint, "--timeout", "60s", "--quiet", *words],
                           check=True, stdout=subprocess.DEVNULL, env=testenv.environment())

    def measure(self, name: str, programs: Path, megabits: float = 0) -> Usage:
        """Runs one of COMMANDS, over a link of `megabits` a second unless that is 0."""
        with contextlib.ExitStack() as stack:
            servers = {"source": self.server}
            if "{empty}" in COMMANDS[name]:
                servers["empty"] = stack.enter_context(new_cluster("kvd", self.megabytes)).servers[0]
            places = {role: (stack.enter_context(SlowLink(server.client_port, megabits)) if megabits else server).endpoint
                      for role, server in servers.items()}
            program, *words = (word.format(**self.paths, **places) for word in COMMANDS[name].split())
            usage = run_measured([str(programs / program), *words], self.directory)
        shutil.rmtree(self.paths["out"], ignore_errors=True)
        self.paths["out"].unlink(missing_ok=True)
        return usage


def new_cluster(kind: str, megabytes: int) -> Cluster:
    return Cluster(kind, 1, flags=(f"--quota-backend-bytes={(4 * megabytes + 1000) * MB}",))


@contextlib.contextmanager
def filled_store(kind: str, megabytes: int) -> Iterator[Store]:
    with new_cluster(kind, megabytes) as cluster:
        yield Store(cluster, megabytes)


def faults_of(name: str, usage: Usage, baseline: Usage | None) -> list[str]:
    if usage.error:
        return [f"{name}: {usage.error}"]
    faults = [f"{name}: needs more than {PEAK_MB_MAX} MB"] if usage.peak_mb > PEAK_MB_MAX else []
    if baseline and not baseline.error and name not in VARYING_OUTPUT and baseline.output != usage.output:
        faults.append(f"{name}: the output differs from that of the baseline")
    return faults


def median_of(usages: tuple[Usage, ...]) -> Usage:
    return next((one for one in usages if one.error), sorted(usages, key=lambda one: one.seconds)[len(usages) // 2])


def cells_of(usage: Usage) -> str:
    return f"{usage.peak_mb:.0f} | {'fails' if usage.error else f'{usage.seconds:.2f}'} | {usage.cpu_seconds:.2f} |"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--megabytes", type=int, nargs="+", default=[200, 2000], help="sizes of the store (default: 200 2000)")
    parser.add_argument("--baseline", type=Path, help="directory with the programs of another build, to measure them too")
    parser.add_argument("--megabits", type=float, default=0, help="run only the commands that use the network, over a link of this rate")
    parser.add_argument("--commands", nargs="+", default=["*"], help="patterns for the names of the commands, such as 'kvsnap d*'")
    parser.add_argument("--server", choices=("kvd", "etcd"), default="kvd", help="with etcd, only the commands that read from it run")
    parser.add_argument("--rounds", type=int, default=1, help="report the round with the median time, or one that has failed")
    options = parser.parse_args()
    signal.signal(signal.SIGINT, signal.default_int_handler)  # in a background job, make-mirror would inherit that it is ignored
    names = [name for name, line in COMMANDS.items()
             if any(fnmatch.fnmatch(name, pattern) for pattern in options.commands)
             and (not options.megabits or "--endpoints" in line)
             and (options.server == "kvd" or ("{source}" in line and "{snapshot}" not in line))]
    builds = [testenv.bin_dir(), *([options.baseline] if options.baseline else [])]
    faults = []
    for megabytes in options.megabytes:
        print(f"\n| store of {megabytes} MB | peak, MB | time, s | CPU, s |" + " baseline: peak | time | CPU |" * (len(builds) - 1))
        print("|---|" + "---|---|---|" * len(builds), flush=True)
        with filled_store(options.server, megabytes) as store:
            for name in names:
                rounds = [[store.measure(name, build, options.megabits) for build in builds] for _ in range(options.rounds)]
                shown = [median_of(usages) for usages in zip(*rounds, strict=True)]
                print(f"| `{name}` |", *map(cells_of, shown), flush=True)
                faults += faults_of(name, shown[0], shown[1] if options.baseline else None)
    print(*faults, sep="\n", file=sys.stderr)
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
