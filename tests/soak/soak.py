#!/usr/bin/env python3
"""Runs clients, operators and faults against real members, all at once, and checks every success. A seed chooses what happens."""

import argparse
import dataclasses
import itertools
import os
import random
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

os.environ.setdefault("GRPC_ENABLE_FORK_SUPPORT", "0")  # no child uses grpc
sys.path.append(str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from disk import has_loop_devices
from faults.processes import FAKETIME
from faults.stalls import can_trace
from findings import classify
from operators.tls import set_up_peer_tls
from ports import release_ports
from run import Run
from schedule import CLIENTS, OPERATIONS, choose_settings, choose_steps, load_activities
from world import World

INSIDE = "KVD_SOAK_HAS_NAMESPACES"
LACKS = {"loops": "needs root and loop devices", "faketime": "needs libfaketime", "strace": "needs strace, and the right to attach"}


def positive(text: str) -> float:
    if not 0 < float(text) < float("inf"):
        raise argparse.ArgumentTypeError(f"{text} is not a positive number")
    return float(text)


def requirement(text: str) -> tuple:
    name, count = text.split("=")
    return name, int(count)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tools/dev soak", description=__doc__)
    add = parser.add_argument
    add("--seed", type=int, nargs="+", metavar="S", help="run these seeds; with --seeds or --minutes, the first one (default: random)")
    add("--seeds", type=int, metavar="N", help="run N seeds")
    add("--minutes", type=positive, metavar="M", help="begin new seeds for M minutes")
    add("--seconds", type=positive, default=45, help="length of the schedule of each seed (default: 45)")
    add("--bin", type=Path, metavar="DIR", help="directory of the programs under test (default: those of the release build)")
    add("--from", dest="old", type=Path, metavar="OLD_BUILD", help="upgrade from this kvd, or the one in this directory, and roll back")
    add("--peer-tls", action="store_true", help="mix http and https between members, change the schemes, and rotate the CA")
    add("--only", nargs="+", metavar="NAME", help="run all of these operations, and no others")
    add("--without", nargs="+", default=[], metavar="NAME", help="leave out these operations or clients")
    add("--require", nargs="+", default=[], type=requirement, metavar="NAME=N", help="go on until these have occurred N times")
    add("--strict", action="store_true", help="fail for known faults, too")
    add("--expect", metavar="KIND", help="for a broken build: a seed passes only if it has a finding of this kind")
    add("--keep-going", action="store_true", help="run the remaining seeds after a failure")
    add("--patience", type=positive, default=120 * testenv.time_scale(), metavar="SECONDS",
        help="how long anything may take after the last fault (default: 120)")
    add("--print", action="store_true", help="print the settings and schedules, and run nothing")
    add("--list", action="store_true", help="list the clients and operations")
    options = parser.parse_args()
    if unknown := {*(options.only or ())} - OPERATIONS.keys() | {*options.without} - OPERATIONS.keys() - CLIENTS.keys():
        parser.error(f"unknown name: {', '.join(sorted(unknown))}; see --list")
    if options.seeds is not None and options.seeds < 1:
        parser.error("--seeds must be at least 1")
    if len(options.seed or ()) > 1 and (options.seeds or options.minutes):
        parser.error("with --seeds or --minutes, --seed takes one number")
    if options.peer_tls and options.old:
        parser.error("--peer-tls and --from cannot be used together")
    if options.bin:
        os.environ["KVD_BIN_DIR"] = str(options.bin)
    os.environ["KVD_BIN_DIR"] = str(testenv.bin_dir().resolve())
    if options.old:
        options.old = (options.old / "kvd" if options.old.is_dir() else options.old).resolve()
    for program in [] if options.list or options.print else (testenv.bin_dir() / "kvd", testenv.bin_dir() / "kvctl", options.old):
        if program and not os.access(program, os.X_OK):
            parser.error(f"{program} is not a program")
    return options


def enter_namespaces() -> bool:
    """As root, restarts this program with its own mounts and network, so that nothing of them is left, however it ends."""
    unshare = [testenv.tool("unshare", "util-linux"), "--mount", "--net"]
    if os.environ.get(INSIDE):
        subprocess.run([testenv.tool("ip", "iproute2"), "link", "set", "lo", "up"], check=True)
        return True
    if subprocess.run([*unshare, "true"], capture_output=True).returncode == 0:
        os.execve(unshare[0], [*unshare, sys.executable, "-B", *sys.argv], {**os.environ, INSIDE: "1"})
    return False


def seeds(options):
    first = options.seed[0] if options.seed else random.randrange(1_000_000)
    if not options.seeds and not options.minutes:
        return options.seed or [first]
    ends = time.monotonic() + 60 * (options.minutes or float("inf"))
    return itertools.takewhile(lambda _: time.monotonic() < ends, itertools.islice(itertools.count(first), options.seeds))


def plan(seed: int, options, available: set) -> tuple:
    """Returns the settings, the clients and the steps."""
    settings = choose_settings(seed)
    has = available | ({"logins"} if settings.has_logins else set())

    def is_wanted(one) -> bool:
        return one.name not in options.without and has.issuperset(one.needs)

    operations = [one for one in OPERATIONS.values() if is_wanted(one) and one.name in (options.only or OPERATIONS)]
    return settings, list(filter(is_wanted, CLIENTS.values())), choose_steps(seed, operations, options.seconds, omits=not options.only)


def print_plan(seed: int, settings, steps: list) -> None:
    print(f"  settings of seed {seed}:", ", ".join(f"{name} {value}" for name, value in dataclasses.asdict(settings).items()))
    print("  schedule, in seconds:")
    for name in dict.fromkeys(step.name for step in steps):
        print(f"    {name:18}", *(step.at for step in steps if step.name == name))


def repetition(seed: int, options) -> str:
    words = ["--seed", seed, "--seconds", f"{options.seconds:g}", "--bin", testenv.bin_dir()]
    lists = {"--from": options.old and [options.old], "--only": options.only, "--without": options.without,
             "--require": [f"{name}={count}" for name, count in options.require], "--expect": options.expect and [options.expect]}
    for name, values in lists.items():
        words += [name, *values] if values else []
    words += ["--peer-tls"] if options.peer_tls else []
    return shlex.join(["tools/dev", "soak", *map(str, words), *(["--strict"] if options.strict else [])])


def passes(seed: int, options, available: set) -> bool:
    settings, clients, steps = plan(seed, options, available)
    began, directory = time.monotonic(), Path(tempfile.mkdtemp(prefix=f"kvd-soak-{seed}-"))
    has_loop_disks = any("loops" in OPERATIONS[step.name].needs for step in steps)
    world = World(settings, directory, options.patience, has_loop_disks, str(options.old or ""))
    if options.peer_tls:
        set_up_peer_tls(world)
    run = Run(world, seed, clients, steps, options)
    try:
        run.execute()
    except KeyboardInterrupt:
        shutil.rmtree(directory, ignore_errors=True)
        raise SystemExit(f"seed {seed}: interrupted") from None
    release_ports()
    new, known = classify(run.findings, set(run.begun))
    has_failed = all(one.kind != options.expect for one in new) if options.expect else bool(new or known and options.strict)
    calls = world.record.calls
    print(f"seed {seed}: {'FAILED' if has_failed else 'passed'} in {time.monotonic() - began:.0f} s; members: {settings.members}, "
          f"revisions: {world.history.revision}, calls: {len(calls)}, failed writes: {sum(one.done is None for one in calls)}")
    print("  completed of begun:", ", ".join(f"{name} {world.completed[name]}/{count}" for name, count in sorted(run.begun.items())))
    if answers := world.completed["sent-elsewhere"]:
        print(f"  sent elsewhere: {answers} attempts, {world.completed['watch-sent-elsewhere']} watches; "
              f"writes that got no other answer: {world.completed['write-given-up']}")
    if options.expect:
        print(f"  the expected finding '{options.expect}' is {'MISSING' if has_failed else 'there'}")
    if run.forgotten is not None:
        print(f"  the history has forked: {len(run.forgotten)} writes are lost, all of which a reverted member can have forgotten")
    for fault, finding in known.items():
        print(f"  known fault: {fault.seen}\n  {str(finding).splitlines()[0][:300]}")
    for finding in new:
        print(f"  {finding}")
    if has_failed:
        print_plan(seed, settings, steps)
        print(f"  the journal, the logs and the data stay in {directory}\n  to repeat it: {repetition(seed, options)}")
    else:
        shutil.rmtree(directory)
    return not has_failed


def main() -> int:
    load_activities()
    options = parse_options()
    sys.stdout.reconfigure(line_buffering=True)
    available = {"old-build"} if options.old else {"peer-tls"} if options.peer_tls else set()
    if options.list:
        for title, table in (("clients", CLIENTS), ("operations", OPERATIONS)):
            print(f"{title}:", *table)
        return 0
    if options.print:
        for seed in itertools.islice(seeds(options), 1000):
            settings, _, steps = plan(seed, options, available | LACKS.keys())
            print_plan(seed, settings, steps)
        return 0
    available |= {"loops"} if enter_namespaces() and has_loop_devices() else set()
    available |= {"faketime"} if FAKETIME else set()
    available |= {"strace"} if can_trace() else set()
    for one in OPERATIONS.values():
        for need in set(one.needs) & LACKS.keys() - available if one.name in set(options.only or OPERATIONS) - set(options.without) else ():
            print(f"{one.name} is left out: it {LACKS[need]}")
    sys.setswitchinterval(0.001)  # the members' messages pass through a thread of this process
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    failed = []
    for seed in seeds(options):
        if not passes(seed, options, available):
            failed.append(seed)
            if not options.keep_going:
                break
    if failed:
        print("failed seeds:", *failed)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
