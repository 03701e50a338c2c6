"""Runs the scenarios of one situation on etcd and on kvd at the same time, and prints their outcomes as JSON.

usage: pair.py DIRECTORY SEED...
twin.py starts it in a mount namespace of its own. Calls that never return, and the volumes, end with this process.
"""

import json
import os
import resource
import sys
import time
from concurrent.futures import Future
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "support"))

import data
import meanwhile
from application import Application
from scenarios import scenario
from side import PATIENCE_SECONDS, Side, in_background

HEAD_START_SECONDS = 10  # of the applications before the operator
SLOW_SECONDS = 65


def play(side: Side, scenarios: list) -> dict:
    side.has_backup = any("snapshot" in one.calls for one in scenarios)
    applications = [Application(one, side) for one in scenarios]
    for started in [in_background(one.start) for one in applications]:
        started.result()
    side.step("write events", side.write, data.EARLY_EVENTS)
    slow_until = time.monotonic() + SLOW_SECONDS
    time.sleep(HEAD_START_SECONDS)
    meanwhile.procedure(side.situation.meanwhile)(side)
    time.sleep(max(0, slow_until - time.monotonic()))
    side.step("write the last event", side.write, data.LATE_EVENTS)
    side.note_progress()
    side.finishing.set()
    while not all(one.is_done() for one in applications) and time.monotonic() < side.last_progress + PATIENCE_SECONDS:
        time.sleep(0.5)
    side.step("members serve at the end", side.all_serve)
    return {"operator": side.steps} | {one.scenario.seed: one.outcomes() for one in applications}


def run(side: Side, scenarios: list) -> dict:
    try:
        side.start()
        return play(side, scenarios)
    finally:
        side.stop()


def main(directory: str, *seeds: str) -> None:
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    scenarios, disk_threshold = [scenario(int(seed)) for seed in seeds], Future()
    sides = [Side(kind, scenarios[0].situation, Path(directory, kind), disk_threshold) for kind in ("etcd", "kvd")]
    running = {side.kind: in_background(run, side, scenarios) for side in sides}
    print(json.dumps({kind: outcomes.result() for kind, outcomes in running.items()}), flush=True)
    os._exit(0)


if __name__ == "__main__":
    main(*sys.argv[1:])
