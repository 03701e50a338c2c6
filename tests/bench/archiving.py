#!/usr/bin/env python3
"""Measures what the backup service costs, and how many seconds are at risk at the highest rate of updates.

Three members get the load of the table `updates`, in turns with and without `kvsnap serve` at one of them. The service encrypts its
uploads, and its remote is a local folder.
"""

import argparse
import copy
import os
import re
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import objects
import testenv
from cluster import Cluster
from waiting import wait_until

RATE, RISK, CPU = "updates per second", "seconds at risk", "us of CPU time"


@contextmanager
def backup_service(cluster: Cluster, program: str = "", **settings: object) -> Iterator[int]:
    """Runs it at the first member, and yields its process ID. `backups` and the private `key` are in the cluster's directory."""
    keygen, key, file = testenv.tool("age-keygen", "age"), cluster.directory / "key", cluster.directory / "settings"
    subprocess.run([keygen, "-o", key], check=True, capture_output=True)
    settings |= {"DATA_DIR": cluster.servers[0].data_dir, "BACKUP_DIR": cluster.directory / "backups",
                 "ENCRYPT_TO": subprocess.check_output([keygen, "-y", key], text=True).strip()}
    file.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
    niceness = re.findall(r"(?m)^Nice=(\d+)", (testenv.ROOT / "tools/systemd/kvd-archive.service").read_text()) or ["0"]
    command = ["nice", "-n", *niceness, program or testenv.binary("kvsnap"), "serve", f"--config={file}"]
    with subprocess.Popen(command, env=testenv.environment(), stdout=subprocess.DEVNULL) as process:
        try:
            yield process.pid
        finally:
            process.terminate()


def metric(cluster: Cluster, series: str) -> float:
    found = re.search(rf"(?m)^{re.escape(series)} (\S+)", cluster.servers[0].http("/metrics", timeout=30)[1])
    return float(found[1]) if found else 0


def uploaded_until(cluster: Cluster) -> float:
    return metric(cluster, 'kvd_backup_complete_timestamp_seconds{place="remote"}')


def usage(cluster: Cluster, pid: int) -> dict[str, float]:
    """Returns what the service has used so far. The CPU time includes rclone and age."""
    ticks = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:15]
    return {CPU: 1e6 * sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK"),
            "bytes on the remote": int(subprocess.run(["du", "-sb", cluster.directory / "remote"], capture_output=True,
                                                      check=False).stdout.split()[0])}  # files may be renamed meanwhile


def start_tested(cluster: Cluster, program: str, stack: ExitStack) -> int:
    """Starts the service, and returns its process ID once it has uploaded and tested its first backup."""
    (cluster.directory / "remote").mkdir()
    pid = stack.enter_context(backup_service(cluster, program, REMOTE=cluster.directory / "remote"))
    tested = 'kvd_backup_step_success_timestamp_seconds{step="test"}'
    wait_until(lambda: uploaded_until(cluster) and metric(cluster, tested), "the first backup and its test", seconds=600)
    return pid


def measure(program: str, options: argparse.Namespace) -> dict[str, float]:
    """Returns the figures of one run, which ends when the last update is uploaded. Without a program, no service runs."""
    has_service = bool(program)
    load = {"objects": options.objects, "size": options.size}
    with objects.cluster_of("kvd", 3, options) as cluster, ExitStack() as stack, ThreadPoolExecutor() as pool:
        objects.run(cluster, "create", **load)
        if has_service:
            pid = start_tested(cluster, program, stack)
            before = usage(cluster, pid)
        updates = pool.submit(lambda: objects.run(cluster, "update", duration=f"{options.seconds}s", **load) | {"end": time.time()})
        worst = until = 0.0
        while not updates.done() or (has_service and until < updates.result()["end"]):
            until = uploaded_until(cluster)  # also without the service, as reading the metrics has a cost
            worst = max(worst, time.time() - until) if has_service else 0
            if worst > objects.PATIENCE:
                raise SystemExit("the service no longer uploads")
            time.sleep(0.25)
        count = updates.result()["updates"]
        figures = {RATE: count / updates.result()["seconds"]}
        if has_service:
            figures |= {f"{unit} per update": (used - before[unit]) / count for unit, used in usage(cluster, pid).items()}
            peak = int(Path(f"/proc/{pid}/status").read_text().split("VmHWM:")[1].split()[0]) / 1024
            figures |= {"MiB of memory at most, without rclone and age": peak, RISK: worst}
        return figures


def side_by_side(programs: list[str], options: argparse.Namespace) -> dict[str, float]:
    """Runs each program at another member during the same load. Returns its CPU time for one update."""
    load = {"objects": options.objects, "size": options.size}
    with objects.cluster_of("kvd", 3, options) as cluster, ExitStack() as stack:
        objects.run(cluster, "create", **load)
        services = {}
        for program, server in zip(programs, cluster.servers, strict=False):
            machine = copy.copy(cluster)
            machine.directory, machine.servers = server.directory, [server]
            services[program] = machine, start_tested(machine, program, stack)
        before = {program: usage(*service)[CPU] for program, service in services.items()}
        count, end = objects.run(cluster, "update", duration=f"{options.seconds}s", **load)["updates"], time.time()
        wait_until(lambda: all(uploaded_until(machine) >= end for machine, _ in services.values()), "the last upload", seconds=600)
        return {program: (usage(*service)[CPU] - before[program]) / count for program, service in services.items()}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=3, help="runs with and without the service (default: 3 of each)")
    parser.add_argument("--seconds", type=int, default=20, help="the length of a run (default: 20)")
    parser.add_argument("--objects", type=int, default=objects.OBJECTS, help="their number (default: %(default)s)")
    parser.add_argument("--size", type=int, default=4096, help="the bytes of an object (default: 4096)")
    parser.add_argument("--beside", metavar="KVSNAP", help="another build of kvsnap, which takes turns too")
    parser.add_argument("--together", action="store_true", help="with --beside: run both at once, which shows smaller differences")
    options = parser.parse_args()
    own = testenv.binary("kvsnap")
    if options.beside and options.together:
        orders = ([own, options.beside], [options.beside, own])
        for number in range(options.rounds):
            used = side_by_side(orders[number % 2], options)
            print(f"{used[own]:.1f} instead of {used[options.beside]:.1f} {CPU} per update", flush=True)
        return
    programs = [own, *([options.beside] if options.beside else []), ""]
    runs: dict[str, list[dict[str, float]]] = {program: [] for program in programs}
    for number in range(options.rounds):
        for program in programs if number % 2 == 0 else reversed(programs):
            runs[program].append(measure(program, options))
    for program, found in runs.items():
        print(f"with {program}:" if program else "without the service:")
        for unit in found[0]:
            values = [run[unit] for run in found]
            print(f"  {statistics.median(values):,.1f} {unit} ({min(values):,.1f} to {max(values):,.1f})")
    rates = {program: statistics.median(run[RATE] for run in found) for program, found in runs.items()}
    print(f"it costs {1 - rates[own] / rates['']:.1%} (target: 10%),"
          f" with at most {max(run[RISK] for run in runs[own]):.1f} s at risk (target: 10 s)")


if __name__ == "__main__":
    main()
