#!/usr/bin/env python3
"""The table `disks` of `tools/dev bench`: three members on models of block devices, of which one may be slow.

man/guides/performance.md describes the load. As a program, this measures one server, prints the latencies at each member, and fails
if a target is missed. A run of more than a minute also prints a row for each minute. It builds only its Go client. For example:

  python3 tests/bench/disks.py --bin build/release/bin --cases 'slow follower' --seconds 600 --logs build/disks

It needs Go, root, FUSE and loop devices.
"""

import argparse
import json
import os
import subprocess
import sys
from collections.abc import Iterable, Iterator
from dataclasses import asdict
from fnmatch import fnmatchcase
from functools import cache
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import block_devices
import disk_case
import failover
import real_pods
import testenv
from disk_case import CASES, Job
from disk_samples import FAILED, KINDS, MEMORY, PERCENTILES, UNITS, joined
from load import TURN, Figure
from results import Result, header, number, row

LIMITS = {"slow follower": {"put, p90": 10, "put, p99": 30}, "slow leader": {"put, p90": 10, "put, p99": 50}}  # ms
HEADER = header("case", "server", *(f"{kind}s, ms: {'; '.join(PERCENTILES)}" for kind in KINDS), FAILED, f"{MEMORY}, MiB")


def chosen(patterns: Iterable[str]) -> list[str]:
    return [case for case in CASES if any(fnmatchcase(case, pattern) for pattern in patterns)]


def missed_targets(case: str, figures: dict[str, float]) -> list[str]:
    limits = LIMITS.get(case, {}) | {FAILED: 0}
    return [f"{name}: {number(figures[name])}, target {limit}" for name, limit in limits.items() if figures[name] > limit]


@cache
def go_client() -> Path:
    path = failover.BUILT / "disks"
    subprocess.run([testenv.tool("go", "golang"), "build", "-buildvcs=false", "-o", path, "./disks"], cwd=failover.CLIENTS, check=True)
    return path


def require_tools(cases: list[str]) -> None:
    block_devices.require()
    go_client()
    if any(CASES[case].has_api_server for case in cases):
        real_pods.program("kube-apiserver")


def run(kind: str, etcd: str, case: str, seconds: float | None = None, logs: Path | None = None) -> dict:
    """Returns the figures and the details of one case. All its processes, mounts and devices end with its first process."""
    job = Job(kind, case, seconds or CASES[case].seconds, str(go_client()), etcd, str(logs / case) if logs else "")
    command = [testenv.tool("setpriv", "util-linux"), "--pdeathsig", "KILL", testenv.tool("unshare", "util-linux"), "--pid", "--mount-proc",
               "--kill-child", sys.executable, "-B", disk_case.__file__, json.dumps(asdict(job))]
    done = subprocess.run(command, stdout=subprocess.PIPE, text=True, env=os.environ | {"no_proxy": "*", "NO_PROXY": "*"}, check=False)
    if done.returncode != 0:
        raise SystemExit(f"{done.stdout}{kind}: {case}: the measurement has failed")
    return dict(json.loads(done.stdout))


@cache
def check_model() -> None:
    testenv.tool("fio", "fio")
    subprocess.run([sys.executable, "-B", Path(__file__).with_name("disk_check.py")], stdout=sys.stderr, check=True)


def measure(kind: str, etcd: str, patterns: Iterable[str]) -> Iterator[Figure]:
    """Reports a missed target in every round, because the median of several could hide it."""
    cases = chosen(patterns)
    require_tools(cases)
    for case in cases:
        check_model()
        found = run(kind, etcd, case)
        yield from (Figure(f"{case}: {name}", value, UNITS[name]) for name, value in found["figures"].items())
        if kind == "kvd" and (missed := missed_targets(case, found["figures"])):
            print(f"{case}: MISSED: {'; '.join(missed)}", *found["details"], sep="\n  ", file=sys.stderr, flush=True)
        yield TURN


def row_of(case: str, kind: str, figures: dict[str, float]) -> str:
    return row(case, kind, *(joined(figures[f"{call}, {name}"] for name in PERCENTILES) for call in KINDS),
               f"{figures[FAILED]:,.0f}", number(figures[MEMORY]))


def show(results: list[Result]) -> None:
    """Prints a row for each case and server."""
    found = {result.name: result for result in results}
    print(HEADER)
    for case in CASES:
        if f"{case}: {FAILED}" in found:
            print(row_of(case, "kvd", {name: found[f"{case}: {name}"].kvd for name in UNITS}))
            print(row_of("", "etcd", {name: found[f"{case}: {name}"].etcd for name in UNITS}))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=Path, metavar="DIR", help="where kvd is (default: build/release/bin)")
    parser.add_argument("--etcd", type=Path, metavar="FILE", help="measure this etcd instead of kvd")
    parser.add_argument("--cases", nargs="+", default=["*"], metavar="PATTERN", help=f"of: {', '.join(CASES)}. Default: all")
    parser.add_argument("--seconds", type=float, help="of each load (default: 15 or 30, by case)")
    parser.add_argument("--logs", type=Path, metavar="DIR", help="keep the members' logs, and the time of each call and event")
    given = parser.parse_args()
    if not (cases := chosen(given.cases)):
        parser.error(f"no case matches --cases; there are: {', '.join(CASES)}")
    if given.seconds is not None and given.seconds < 1:
        parser.error("--seconds must be at least 1")
    if given.bin:
        os.environ["KVD_BIN_DIR"] = str(given.bin.resolve())
    kind, etcd = ("etcd", str(given.etcd.resolve())) if given.etcd else ("kvd", "")
    try:
        require_tools(cases)
    except testenv.MissingTool as missing:
        raise SystemExit(str(missing)) from None
    has_missed = False
    for case in cases:
        found = run(kind, etcd, case, given.seconds, given.logs and given.logs.resolve())
        missed = [f"MISSED: {one}" for one in missed_targets(case, found["figures"])]
        print(HEADER, row_of(case, kind, found["figures"]), "", *found["details"], *missed, "", sep="\n", flush=True)
        has_missed |= bool(missed)
    return int(has_missed)


if __name__ == "__main__":
    sys.exit(main())
