"""Loads a cluster with `kvctl bench`, and measures what its servers use."""

import ctypes
import json
import os
import subprocess
import threading
import time
from collections.abc import Callable
from contextlib import contextmanager
from dataclasses import dataclass

import testenv

VALUE_BYTES = 256
WARM_UP = "0.5s"


@dataclass(frozen=True)
class Figure:
    """One measured number. Figures with an `x`, such as a number of keys, form a curve with the same `name`."""

    name: str
    value: float
    unit: str
    x: int | None = None
    spread: tuple | None = None  # the lowest and the highest value of several rounds
    is_context: bool = False  # measures the machine, not the server
    rounds: dict | None = None  # the median of each round, by its number


# A table yields this while its servers are idle, to let the other kind take a turn: the speed of a machine drifts within minutes.
TURN = Figure("", 0, "")


def cpu_seconds(servers: list) -> float:
    """Returns the CPU time that the servers have used so far, with that of threads that have ended. More exact than /proc/PID/stat."""
    total, clock = 0.0, ctypes.c_int()
    for server in servers:
        if error := ctypes.CDLL(None).clock_getcpuclockid(server.process.pid, ctypes.byref(clock)):
            raise OSError(error, os.strerror(error))
        total += time.clock_gettime(clock.value)
    return total


def arguments(operation: str, endpoints: str, options: dict) -> list:
    """Returns the command `kvctl bench`. The names of `options` are those of kvctl, with underscores."""
    given = {"val_size": VALUE_BYTES, **options}
    words = [testenv.binary("kvctl"), "bench", operation, "--endpoints", endpoints, "-w", "json", "--quiet"]
    for name, value in given.items():
        option = "--" + name.replace("_", "-")
        words += [option] if value is True else [option, str(value)]
    return words


def bench(cluster, operation: str, endpoints: str = "", **options) -> dict:
    """Returns the result of kvctl as it prints it, with the servers' processor time for each call in `cpu_us`."""
    options.setdefault("warm_up", WARM_UP)
    used = cpu_seconds(cluster.servers)
    command = arguments(operation, endpoints or cluster.endpoints, options)
    done = subprocess.run(command, capture_output=True, text=True, env=testenv.environment(), check=False)
    if done.returncode not in (0, 1) or not done.stdout:
        raise SystemExit(f"{' '.join(command)}\n{done.stderr}")
    result = json.loads(done.stdout)
    if result["failures"]:
        print(f"\n{cluster.servers[0].kind}: {result['failures']} requests failed: {result['errors']}")
    calls = result.get("calls", result.get("events", 0))
    if "duration" in options:  # the CPU time includes the warm-up, whose calls are not counted
        calls *= 1 + float(options["warm_up"].removesuffix("s")) / float(options["duration"].removesuffix("s"))
    return result | {"cpu_us": (cpu_seconds(cluster.servers) - used) * 1e6 / max(calls, 1)}


def fill(cluster, keys: int, **options) -> None:
    """Writes the keys that the loads with the same `key_space` read."""
    bench(cluster, "put", sequential=True, total=keys, key_space=keys, connections=8, streams=64, warm_up="0s", **options)


def resident_mib(server) -> float:
    """Returns the memory that the server uses, with the pages of its files that are mapped."""
    with open(f"/proc/{server.process.pid}/status", encoding="ascii") as status:
        return int(status.read().split("VmRSS:")[1].split()[0]) / 1024


__all__ = ["TURN", "Figure", "bench", "cpu_seconds", "fill", "resident_mib"]


@contextmanager
def repeated(action: Callable[[], None]):
    """Repeats the action on another thread until the block ends."""
    ended = threading.Event()

    def run() -> None:
        while not ended.is_set():
            action()

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()
