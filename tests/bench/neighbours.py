#!/usr/bin/env python3
"""The table `neighbours` of `tools/dev bench`: the latency of a modest client beside a greedy one.

Each load gets a new member, with its data in TMPDIR. The clients are two processes (clients/objects/modest.go and greedy.go).
The modest one follows a fixed schedule. Its latency counts from the time at which a call was due, and a failure as the timeout.
As a program, this measures one server, and builds nothing but the client.
"""

import argparse
import json
import os
import subprocess
import sys
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import objects
from cluster import Cluster
from load import Figure
from server import KINDS

LOADS = {"lists": ("-load=lists",),
         "lists-one-connection": ("-load=lists", "-connections=1"),
         "writes": ("-load=writes", f"-size={256 << 10}"),
         "replays": ("-load=replays",)}
OPERATIONS = ("all", "gets", "puts", "lists", "events", "renewals")
TARGETS = {f"{load}: {name}": factor for load in LOADS for name, factor in (("p99 of all", 5), ("greedy client's calls", 1))}
FLAGS = (f"--quota-backend-bytes={1 << 40}", "--log-level=error")  # etcd would spend time on a warning for each slow request
WARM_UP_SECONDS = 1


@contextmanager
def prepared(*command: str | Path) -> Iterator[subprocess.Popen]:
    """Starts a client, and waits until it has written its keys and connected. A line of input then starts its load."""
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as client:
        try:
            if not client.stdout.readline():
                raise subprocess.CalledProcessError(client.wait(), command)
            yield client
        finally:
            client.kill()


def result_of(client: subprocess.Popen) -> dict[str, float]:
    """Closes the client's input, and waits for its result."""
    output, _ = client.communicate()
    if client.returncode:
        raise subprocess.CalledProcessError(client.returncode, client.args)
    return json.loads(output)


def run_clients(program: Path, endpoint: str, load: str, seconds: float) -> tuple[dict[str, float], dict[str, float]]:
    """Returns the results of the modest and the greedy client. The load lasts until the modest client has its last response."""
    # Without TLS: on a TLS port that also serves HTTP, etcd passes gRPC through Go's slower HTTP server.
    command = (program, f"-endpoints=http://{endpoint}", "-incompressible")
    with prepared(*command, *LOADS[load], "greedy") as greedy, prepared(*command, f"-duration={seconds}s", "modest") as modest:
        os.sync()
        greedy.stdin.write(b"\n")
        time.sleep(WARM_UP_SECONDS)
        modest.stdin.write(b"\n")
        return result_of(modest), result_of(greedy)


def measure(kind: str, program: str, seconds: float, loads: Iterable[str] = LOADS, client: Path | None = None) -> Iterator[Figure]:
    client = client or objects.program()
    for load in loads:
        with Cluster(kind, 1, flags=FLAGS, program=program) as cluster:
            modest, greedy = run_clients(client, cluster.endpoints, load, seconds)
        for name in OPERATIONS:
            yield Figure(f"{load}: p99 of {name}", 1000 * modest[name], "ms")
        yield Figure(f"{load}: p99 of the client's lag", 1000 * modest["late"], "ms", is_context=True)
        yield Figure(f"{load}: modest client's failures", modest["failed"], "")
        yield Figure(f"{load}: greedy client's calls", greedy["rate"], "/s")
        yield Figure(f"{load}: greedy client's failures", greedy["failed"], "")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("kind", choices=KINDS)
    parser.add_argument("program", type=Path, help="the server's executable")
    parser.add_argument("--loads", nargs="+", default=LOADS, choices=LOADS, help="of the greedy client (default: all)")
    parser.add_argument("--seconds", type=float, default=3, help="of each load (default: %(default)s)")
    parser.add_argument("--client", type=Path, metavar="FILE", help="an existing build of clients/objects")
    options = parser.parse_args()
    client = options.client and options.client.absolute()
    for figure in measure(options.kind, str(options.program.absolute()), options.seconds, options.loads, client):
        print(f"{figure.name:48} {figure.value:9,.{1 if figure.unit else 0}f} {figure.unit}", flush=True)


if __name__ == "__main__":
    main()
