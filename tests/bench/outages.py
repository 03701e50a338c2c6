#!/usr/bin/env python3
"""The table `outages` of `tools/dev bench`: what clients notice while one member is faulty, or the quorum is lost.

man/guides/performance.md describes the clients and the main faults. As a program, this measures one server, prints what each
client has noticed, and fails if a target is missed. It builds only its Go client. For example:

  tests/bench/outages.py --bin build/release/bin --cases 'follower, cut off, plain' --logs build/outages

It needs Go, nft, tc and strace, and either root or user namespaces.
"""

import argparse
import json
import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from dataclasses import asdict, dataclass
from fnmatch import fnmatchcase
from functools import cache
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import failover
import outage_case
import real_pods
import testenv
from load import TURN, Figure
from outage_case import ALL_SETUPS, QUORUM, QUORUM_SETUPS, SETTLING_SECONDS, SETUPS, Job
from outage_faults import FAULTS, VANISHED
from outage_records import COLUMNS, FAILED, LATE, LOST, QUORUM_COLUMNS, SLOWEST, STALE
from results import Result, header, label, number, row

QUORUM_LIMITS = {LATE: 0, LOST: 0}
LIMITS = QUORUM_LIMITS | {STALE: 5}
FURTHER_LIMITS = {"cut off": {STALE: 1.5}, VANISHED: {SLOWEST: 0.3}}
QUORUM_FAULTS = {f"lost for {seconds} s": seconds for seconds in (5, 25, 90)}
QUORUM_CASES_PER_PLACE = 3  # they need that much less CPU time than the others
FAULT_SECONDS_MIN = 2 * max(SETTLING_SECONDS.values())


@dataclass(frozen=True)
class Case:
    role: str
    fault: str
    setup: str

    def __str__(self) -> str:
        return f"{self.role}, {self.fault}, {self.setup}"

    @property
    def columns(self) -> dict[str, str]:
        return QUORUM_COLUMNS if self.role == QUORUM else COLUMNS


MEMBER_CASES = [Case(role, fault, setup) for setup in SETUPS for role in ("follower", "leader") for fault in FAULTS]
QUORUM_CASES = [Case(QUORUM, fault, setup) for fault in QUORUM_FAULTS for setup in QUORUM_SETUPS]
CASES = MEMBER_CASES + QUORUM_CASES


@dataclass(frozen=True)
class Options:
    fault_seconds: float = 15
    side_by_side: int = 1
    kubernetes: bool = False


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--fault-seconds", type=float, default=Options.fault_seconds, metavar="SECONDS",
                        help="of each fault of a member in the table outages (default: %(default)s)")
    parser.add_argument("--side-by-side", type=int, default=Options.side_by_side, metavar="N",
                        help=f"cases of the table outages that run at the same time; {QUORUM_CASES_PER_PLACE} times as many "
                             "without a quorum (default: %(default)s)")
    parser.add_argument("--kubernetes", action="store_true", help="include the cases of outages with an API server and a scheduler")


def options_of(parser: argparse.ArgumentParser, given: argparse.Namespace) -> Options:
    if given.fault_seconds < FAULT_SECONDS_MIN:
        parser.error(f"--fault-seconds must be at least {FAULT_SECONDS_MIN}")
    if given.side_by_side < 1:
        parser.error("--side-by-side must be at least 1")
    return Options(given.fault_seconds, given.side_by_side, given.kubernetes)


def chosen(patterns: tuple[str, ...], options: Options) -> list[Case]:
    return [case for case in CASES if any(fnmatchcase(str(case), pattern) for pattern in patterns)
            and (options.kubernetes or not ALL_SETUPS[case.setup].has_kubernetes)]


def missed_targets(case: Case, figures: dict[str, float]) -> list[str]:
    limits = QUORUM_LIMITS if case.role == QUORUM else LIMITS | FURTHER_LIMITS.get(case.fault, {})
    return [f"{column}: {number(figures[column])}, target {limit}" for column, limit in limits.items() if figures[column] > limit]


@cache
def go_client() -> Path:
    path = failover.BUILT / "outages"
    subprocess.run([testenv.tool("go", "golang"), "build", "-buildvcs=false", "-o", path, "./outages"], cwd=failover.CLIENTS, check=True)
    return path


def require_tools(cases: list[Case]) -> None:
    for name, package in (("nft", "nftables"), ("tc", "iproute2"), ("strace", "strace")):
        testenv.tool(name, package)
    if any(ALL_SETUPS[case.setup].has_kubernetes for case in cases):
        real_pods.program("kube-scheduler")


def start(job: Job) -> subprocess.Popen:
    """All processes, links and files of the case end with its first process."""
    unshare = [testenv.tool("unshare", "util-linux"), "--net", "--pid", "--mount-proc", "--kill-child"]
    if os.geteuid() != 0:
        unshare.append("--map-root-user")
    return subprocess.Popen([*unshare, sys.executable, "-B", outage_case.__file__, json.dumps(asdict(job))], text=True,
                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=os.environ | {"no_proxy": "*", "NO_PROXY": "*"})


def run_together(jobs: list[Job]) -> list[dict]:
    """Returns what each job has found. No fault begins before all clusters and their clients have started."""
    with ExitStack() as stack:
        processes = [stack.enter_context(start(job)) for job in jobs]
        for process in processes:
            stack.callback(process.kill)
        first_lines = [process.stdout.readline() for process in processes]
        for process in processes:
            with suppress(BrokenPipeError):  # it has failed
                os.write(process.stdin.fileno(), b"\n")
        outputs = [process.stdout.read() for process in processes]
        for job, process, first_line, output in zip(jobs, processes, first_lines, outputs, strict=True):
            if process.wait() != 0:
                raise SystemExit(f"{first_line}{output}{job.kind}: {Case(job.role, job.fault, job.setup)}: the measurement has failed")
    return [json.loads(output) for output in outputs]


def groups(cases: list[Case], side_by_side: int) -> Iterator[list[Case]]:
    for kind, size in ((MEMBER_CASES, side_by_side), (QUORUM_CASES, QUORUM_CASES_PER_PLACE * side_by_side)):
        some = [case for case in cases if case in kind]
        yield from (some[first:first + size] for first in range(0, len(some), size))


def run(kind: str, etcd: str, cases: list[Case], options: Options, logs: Path | None = None) -> Iterator[dict[Case, dict]]:
    """Yields the findings of each group of cases that have run side by side."""
    require_tools(cases)
    for group in groups(cases, options.side_by_side):
        jobs = [Job(kind, case.role, case.fault, case.setup, QUORUM_FAULTS.get(case.fault, options.fault_seconds), str(go_client()), etcd,
                    str(logs / str(case)) if logs else "") for case in group]
        yield dict(zip(group, run_together(jobs), strict=True))


def measure(kind: str, etcd: str, patterns: tuple[str, ...], options: Options) -> Iterator[Figure]:
    """Reports a missed target in every round, because the median of several could hide it."""
    for group in run(kind, etcd, chosen(patterns, options), options):
        for case, found in group.items():
            yield from (Figure(f"{case}: {column}", found["figures"][column], unit) for column, unit in case.columns.items())
            if kind == "kvd" and (missed := missed_targets(case, found["figures"])):
                print(f"{case}: MISSED: {'; '.join(missed)}", *found["details"], sep="\n  ", file=sys.stderr, flush=True)
        yield TURN


def cell(value: float, unit: str) -> str:
    return number(value if not unit else float(f"{value:.2g}") if value < 1 else round(value, 1))


def show(results: list[Result]) -> None:
    """Prints a table for the faults of a member and one for a lost quorum, with the columns that all their rows have."""
    def names(case: Case) -> tuple[str, str]:
        if case.role == QUORUM:
            return case.fault, case.setup
        return case.role, case.fault if case.setup == "plain" else f"{case.fault}; {case.setup}"

    found, tables = {result.name: result for result in results}, []
    for titles, kind in ((("member", "fault"), MEMBER_CASES), ((QUORUM, "clients"), QUORUM_CASES)):
        if cases := [case for case in kind if f"{case}: {FAILED}" in found]:
            columns = {name: unit for name, unit in cases[0].columns.items() if all(f"{case}: {name}" in found for case in cases)}
            lines = [header(*titles, *(title for name, unit in columns.items() for title in (f"{label(name, unit)}: kvd", "etcd")))]
            for case in cases:
                pairs = [found[f"{case}: {name}"] for name in columns]
                lines.append(row(*names(case), *(cell(value, one.unit) for one in pairs for value in (one.kvd, one.etcd))))
            tables.append("\n".join(lines))
    print(*tables, sep="\n\n")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=Path, metavar="DIR", help="where kvd and kvctl are (default: build/release/bin)")
    parser.add_argument("--etcd", type=Path, metavar="FILE", help="measure this etcd, and the etcdctl beside it, instead of kvd")
    parser.add_argument("--cases", nargs="+", default=["*"], metavar="PATTERN",
                        help=f"a case is 'MEMBER, FAULT, SETUP'. Members: follower, leader. Faults: {', '.join(FAULTS)}. "
                             f"Setups: {', '.join(SETUPS)}. Or it is '{QUORUM}, FAULT, SETUP'. Faults: {', '.join(QUORUM_FAULTS)}. "
                             f"Setups: {', '.join(QUORUM_SETUPS)}. Default: all")
    parser.add_argument("--logs", type=Path, metavar="DIR", help="keep the logs of the members and the clients")
    add_options(parser)
    given = parser.parse_args()
    options = options_of(parser, given)
    if not (cases := chosen(tuple(given.cases), options)):
        parser.error("no case matches --cases; those with Kubernetes also need --kubernetes")
    if given.bin:
        os.environ["KVD_BIN_DIR"] = str(given.bin.resolve())
    kind, etcd = ("etcd", str(given.etcd.resolve())) if given.etcd else ("kvd", "")
    has_missed = False
    for group in run(kind, etcd, cases, options, given.logs and given.logs.resolve()):
        for case, found in group.items():
            summary = "; ".join(f"{label(name, unit)}: {cell(found['figures'][name], unit)}" for name, unit in case.columns.items())
            missed = [f"MISSED: {one}" for one in missed_targets(case, found["figures"])]
            print(f"{case}: {summary}", *found["details"], *missed, sep="\n  ", flush=True)
            has_missed |= bool(missed)
    return int(has_missed)


if __name__ == "__main__":
    sys.exit(main())
