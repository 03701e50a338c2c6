"""Loads a cluster with `kvctl bench`, and measures what its servers use."""

import json
import os
import subprocess
from dataclasses import dataclass

import testenv

VALUE_BYTES = 256


@dataclass(frozen=True)
class Figure:
    """One measured number. Figures with an `x`, such as a number of keys, form a curve with the same `name`."""

    name: str
    value: float
    unit: str
    x: int | None = None
    spread: tuple | None = None  # the lowest and the highest value of several rounds

    @property
    def more_is_better(self) -> bool:
        return self.unit.endswith("/s") or self.unit == "nodes"


def cpu_seconds(servers: list) -> float:
    """Returns the processor time that the servers have used so far. More exact than /proc/PID/stat."""
    total = 0
    for server in servers:
        tasks = f"/proc/{server.process.pid}/task"
        for task in os.listdir(tasks):
            try:
                with open(f"{tasks}/{task}/schedstat", encoding="ascii") as file:
                    total += int(file.read().split()[0])
            except OSError:  # the thread has ended
                pass
    return total / 1e9


def arguments(operation: str, endpoints: str, options: dict) -> list:
    """Returns the command `kvctl bench`. The names of `options` are those of kvctl, with underscores."""
    given = {"val_size": VALUE_BYTES, **options}
    words = [testenv.binary("kvctl"), "bench", operation, "--endpoints", endpoints, "-w", "json", "--quiet"]
    for name, value in given.items():
        option = "--" + name.replace("_", "-")
        words += [option] if value is True else [option, str(value)]
    return words


def bench(cluster, operation: str, **options) -> dict:
    """Returns the result of kvctl as it prints it, with the servers' processor time for each call in `cpu_us`."""
    used = cpu_seconds(cluster.servers)
    command = arguments(operation, cluster.endpoints, options)
    done = subprocess.run(command, capture_output=True, text=True, env=testenv.environment(), check=False)
    if done.returncode not in (0, 1) or not done.stdout:
        raise SystemExit(f"{' '.join(command)}\n{done.stderr}")
    result = json.loads(done.stdout)
    if result["failures"]:
        print(f"\n{cluster.servers[0].kind}: {result['failures']} requests failed: {result['errors']}")
    calls = result.get("calls", result.get("events", 0))
    return result | {"cpu_us": (cpu_seconds(cluster.servers) - used) * 1e6 / max(calls, 1)}


def fill(cluster, keys: int, **options) -> None:
    """Writes the keys that the loads with the same `key_space` read."""
    bench(cluster, "put", sequential=True, total=keys, key_space=keys, connections=8, streams=64, warm_up="0s", **options)


def resident_mib(server) -> float:
    """Returns the memory that the server uses, with the pages of its files that are mapped."""
    with open(f"/proc/{server.process.pid}/status", encoding="ascii") as status:
        return int(status.read().split("VmRSS:")[1].split()[0]) / 1024


__all__ = ["Figure", "bench", "cpu_seconds", "fill", "resident_mib"]
