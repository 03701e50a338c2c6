#!/usr/bin/env python3
"""Measures what the backup service costs, and how many seconds are at risk at the highest rate of updates.

Three members get the load of the table `updates`, in turns with and without `kvsnap serve` at one of them. The service encrypts its
uploads, and its remote is a local folder.
"""

import argparse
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

import objects  # noqa: E402
import testenv  # noqa: E402
from cluster import Cluster  # noqa: E402
from waiting import wait_until  # noqa: E402


@contextmanager
def backup_service(cluster: Cluster, **settings: object) -> Iterator[None]:
    """Runs it at the first member. `backups` and the private `key` are in the cluster's directory."""
    keygen, key, file = testenv.tool("age-keygen", "age"), cluster.directory / "key", cluster.directory / "settings"
    subprocess.run([keygen, "-o", key], check=True, capture_output=True)
    settings |= {"DATA_DIR": cluster.servers[0].data_dir, "BACKUP_DIR": cluster.directory / "backups",
                 "ENCRYPT_TO": subprocess.check_output([keygen, "-y", key], text=True).strip()}
    file.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
    niceness = re.findall(r"(?m)^Nice=(\d+)", (testenv.ROOT / "tools/systemd/kvd-archive.service").read_text()) or ["0"]
    command = ["nice", "-n", *niceness, testenv.binary("kvsnap"), "serve", f"--config={file}"]
    with subprocess.Popen(command, env=testenv.environment(), stdout=subprocess.DEVNULL) as process:
        try:
            yield
        finally:
            process.terminate()


def metric(cluster: Cluster, series: str) -> float:
    found = re.search(rf"(?m)^{re.escape(series)} (\S+)", cluster.servers[0].http("/metrics", timeout=30)[1])
    return float(found[1]) if found else 0


def uploaded_until(cluster: Cluster) -> float:
    return metric(cluster, 'kvd_backup_complete_timestamp_seconds{place="remote"}')


def measure(has_service: bool, options: argparse.Namespace) -> tuple:
    """Returns the updates per second, and the most seconds at risk until the last update was uploaded."""
    load = {"objects": options.objects, "size": options.size}
    with objects.cluster_of("kvd", 3, options) as cluster, ExitStack() as stack, ThreadPoolExecutor() as pool:
        objects.run(cluster, "create", **load)
        if has_service:
            (cluster.directory / "remote").mkdir()
            stack.enter_context(backup_service(cluster, REMOTE=cluster.directory / "remote"))
            tested = 'kvd_backup_step_success_timestamp_seconds{step="test"}'
            wait_until(lambda: uploaded_until(cluster) and metric(cluster, tested), "the first backup and its test", seconds=600)
        updates = pool.submit(lambda: objects.run(cluster, "update", duration=f"{options.seconds}s", **load) | {"end": time.time()})
        worst = until = 0.0
        while not updates.done() or (has_service and until < updates.result()["end"]):
            until = uploaded_until(cluster)  # also without the service, as reading the metrics has a cost
            worst = max(worst, time.time() - until) if has_service else 0
            if worst > objects.PATIENCE:
                raise SystemExit("the service no longer uploads")
            time.sleep(0.25)
        return updates.result()["updates"] / updates.result()["seconds"], worst


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=3, help="runs with and without the service (default: 3 of each)")
    parser.add_argument("--seconds", type=int, default=20, help="the length of a run (default: 20)")
    parser.add_argument("--objects", type=int, default=objects.OBJECTS, help="their number (default: %(default)s)")
    parser.add_argument("--size", type=int, default=4096, help="the bytes of an object (default: 4096)")
    options = parser.parse_args()
    runs: dict = {False: [], True: []}
    for number in range(options.rounds):
        for has_service in (number % 2 == 0, number % 2 != 0):
            runs[has_service].append(measure(has_service, options))
    medians = {}
    for has_service, found in runs.items():
        rates = [rate for rate, _ in found]
        medians[has_service] = statistics.median(rates)
        print(f"{'with' if has_service else 'without':7} the service: {medians[has_service]:,.0f} updates per second"
              f" ({min(rates):,.0f} to {max(rates):,.0f})")
    print(f"it costs {1 - medians[True] / medians[False]:.1%} (target: 10%),"
          f" with at most {max(risk for _, risk in runs[True]):.1f} s at risk (target: 10 s)")


if __name__ == "__main__":
    main()
