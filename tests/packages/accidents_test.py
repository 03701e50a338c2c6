#!/usr/bin/env python3
"""Applies operators' accidents in random order to the backup service, which runs from the packages under systemd.

Within a minute of each, either every configured destination restores all that `kvsnap status` promises, or that command and the alert
rules in a real Prometheus both complain. Once the accident is undone, both must stop. Each seed has a machine of its own.
"""

import argparse
import json
import os
import random
import subprocess
import sys
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from accidents import ACCIDENTS, Accident
from backup_machine import BackupMachine
from container import PATIENCE

MAX_LOSS = 60
PROMETHEUS = "127.0.0.1:9090"  # in the machine's own network
BACKUP_ALERTS = {"KvdArchiveBehind", "KvdBackupStepFailing"}
RESTORABLE, ALARM = "restorable", "alarm"


def start_prometheus(machine: BackupMachine) -> None:
    """It ends with the machine."""
    work = machine.root.parent
    (work / "prometheus.json").write_text(json.dumps({
        "global": {"scrape_interval": "2s", "evaluation_interval": "2s"},
        "rule_files": [str(machine.root / "usr/share/doc/kvd/alerts.yaml")],
        "scrape_configs": [{"job_name": "kvd", "static_configs": [{"targets": ["127.0.0.1:2379"]}]}]}))
    subprocess.Popen([testenv.tool("prometheus", "prometheus"), "--config.file=prometheus.json", "--storage.tsdb.path=prometheus",
                      f"--web.listen-address={PROMETHEUS}", "--log.level=error"], cwd=work)


def query(expression: str) -> list:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(f"http://{PROMETHEUS}/api/v1/query?query={expression}", timeout=PATIENCE) as response:
            return [series["metric"] for series in json.load(response)["data"]["result"]]
    except OSError:  # it is still starting
        return []


def observe(machine: BackupMachine, since: float) -> tuple:
    """Returns ALARM, RESTORABLE if that includes the writes before `since`, or None; and what was seen."""
    assert not machine.unencrypted_files(), f"not encrypted: {machine.unencrypted_files()}"
    status = machine.attempt("kvsnap status -w json")
    alerts = [alert for alert in query("ALERTS") if alert["alertname"] in BACKUP_ALERTS]
    seen = f"status exits with {status.returncode}: {status.stdout}{status.stderr}alerts: {alerts}"
    if status.returncode != 0 or alerts:
        return ALARM if status.returncode != 0 and any(alert["alertstate"] == "firing" for alert in alerts) else None, seen
    promised = {one["place"]: datetime.fromisoformat(one["complete_until"]).timestamp()
                for one in json.loads(status.stdout)["destinations"]}
    monitored = {series["place"] for series in query("kvd_backup_complete_timestamp_seconds")}
    if not set(promised) == monitored == set(machine.destinations()) or min(promised.values()) < since:
        return None, f"{seen}; monitored: {monitored}"
    lack = "".join(machine.lack(place, until) for place, until in promised.items())
    return None if lack else RESTORABLE, f"{seen}; {lack}"


def await_outcome(machine: BackupMachine, wanted: set, seconds: float) -> str:
    """Goes on writing meanwhile. Only an observation that began after the deadline counts as too late."""
    began, keys = time.time(), []
    while True:
        keys.append(machine.write())
        time.sleep(3)
        elapsed = time.time() - began
        if len(keys) == 1:
            continue  # a step that began before the accident may have taken that write along
        outcome, seen = observe(machine, machine.written[keys[1]])
        if outcome in wanted:
            return f"{outcome} after {elapsed:.0f} s"
        assert elapsed < seconds, f"not {' or '.join(sorted(wanted))} after {elapsed:.0f} s\n{machine.journal()}{seen}"


def suffer(machine: BackupMachine, accident: Accident, number: int, slack: float) -> str:
    before = {name: getattr(machine, name) for name in ("directory", "remote", "key")}
    machine.run(accident.cause.format(n=number, **before))
    vars(machine).update({name: value.format(n=number) for name, value in accident.changes.items()})
    outcome = await_outcome(machine, {ALARM} if accident.must_alarm else {ALARM, RESTORABLE}, MAX_LOSS + slack)
    if accident.undo:
        machine.run(accident.undo.format(n=number, **before))
        vars(machine).update(before)
    if accident.undo or outcome.startswith(ALARM):
        outcome += f", then {await_outcome(machine, {RESTORABLE}, 2 * MAX_LOSS + slack)}"
    return outcome


def plan(seed: int, count: int, names: list) -> list:
    """Consecutive seeds deal from one shuffled deck until it is used up, so a few of them cover all accidents."""
    places = (divmod(place, len(names)) for place in range((seed - 1) * count, seed * count))
    return [random.Random(deck).sample(names, len(names))[card] for deck, card in places]


def run_seed(options: argparse.Namespace) -> None:
    machine = BackupMachine(options.packages)
    start_prometheus(machine)
    machine.run(f"kvsnap setup --to {machine.directory} --remote {machine.remote} --encrypt-to $(age-keygen -y key) --identity key")
    await_outcome(machine, {RESTORABLE}, PATIENCE)
    for number, name in enumerate(plan(options.seed, options.accidents, options.only)):
        try:
            print(f"seed {options.seed}: {name}: {suffer(machine, ACCIDENTS[name], number, options.slack)}", flush=True)
        except AssertionError as error:
            sys.exit(f"seed {options.seed}: {name}: FAILED: {error}")


def run_seeds(options: argparse.Namespace) -> None:
    debian = [testenv.ROOT / "tests/documents/debian.sh", "--bare"]
    subprocess.run(debian, check=True)
    seeds = range(options.seed, options.seed + options.seeds)
    with ThreadPoolExecutor(options.jobs) as pool:
        codes = pool.map(lambda seed: subprocess.call([*debian, sys.executable, "-B", *sys.argv, f"--seed={seed}"]), seeds)
    if failed := [seed for seed, code in zip(seeds, codes, strict=True) if code != 0]:
        sys.exit(f"failed seeds: {failed}; to repeat one, give the same options with --seeds 1 --seed S")


def main() -> None:
    parser = argparse.ArgumentParser(prog="tools/dev accidents", description=__doc__)
    parser.add_argument("--packages", type=Path, default=testenv.ROOT / "build/packages", help="the directory of the Debian packages")
    parser.add_argument("--seed", type=int, default=1, help="the first seed (default: 1)")
    parser.add_argument("--seeds", type=int, default=1, help="how many seeds (default: 1)")
    parser.add_argument("--jobs", type=int, default=6, help="how many run side by side (default: 6)")
    parser.add_argument("--accidents", type=int, default=7, help=f"how many for each seed, of {len(ACCIDENTS)} (default: 7)")
    parser.add_argument("--only", nargs="+", choices=ACCIDENTS, default=list(ACCIDENTS), metavar="NAME", help="choose among: %(choices)s")
    parser.add_argument("--slack", type=float, default=5, help="seconds beyond the minute, for Prometheus and a busy machine (default: 5)")
    (run_seed if "MACHINES" in os.environ else run_seeds)(parser.parse_args())


if __name__ == "__main__":
    main()
